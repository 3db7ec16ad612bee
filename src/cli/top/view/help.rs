//! The help: a footer, and a box with all keys.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Borders, Clear, Paragraph};
use unicode_width::UnicodeWidthStr;

use super::words::Theme;
use crate::cli::base::layout::fit;
use crate::cli::base::program_name::called;
use crate::cli::top::screen::Screen;

const KEYS: [(&str, &str); 12] = [
    ("q  Esc  Ctrl-C", "quit"),
    ("/", "filter by name, id, state or log text"),
    ("Esc", "clear the filter"),
    ("1 2 3 4  Tab", "select a panel"),
    ("Enter  z", "maximize or restore the panel"),
    ("arrows  j k", "scroll the selected panel"),
    ("PgUp PgDn", "scroll by a page"),
    ("Home End  g G", "go to the top or bottom"),
    ("s", "sort devices: name, state, round trip, last change"),
    ("p  Space", "pause the display; the daemon keeps running"),
    ("?", "this help"),
    ("", ""),
];
const NOTES: [&str; 3] = [
    "RTT HISTORY: one bar per second, up to 60, newest on the right;",
    "a device's highest bar is its slowest round trip.",
    "The log follows new lines until you scroll up.",
];
/// Width of the key names.
const NAMES: usize = 15;

pub fn footer(screen: &Screen, columns: usize, theme: Theme) -> Paragraph<'static> {
    if screen.typing {
        let keys = "   Enter applies, Esc clears";
        let filter = end_of(&screen.filter, columns.saturating_sub(keys.width() + 2));
        let typed = Span::styled(format!("/{filter}█"), theme.head());
        return Paragraph::new(Line::from(vec![typed, Span::styled(keys, theme.quiet())]));
    }
    if !screen.filter.is_empty() {
        let keys = "   Esc clears, / edits, ? help";
        let filter = end_of(&screen.filter, columns.saturating_sub(keys.width() + 12));
        let shown = Span::styled(format!("filter: \"{filter}\""), theme.head());
        return Paragraph::new(Line::from(vec![shown, Span::styled(keys, theme.quiet())]));
    }
    let keys = "? help  / filter  Tab 1-4 panel  Enter zoom  s sort devices  p pause  q quit";
    Paragraph::new(fit(keys, columns)).style(theme.quiet())
}

/// The end of the filter, as much as fits. It is escaped, because it may have been pasted.
fn end_of(filter: &str, columns: usize) -> String {
    let mut shown = kith_text::tame(filter, usize::MAX);
    while shown.width() > columns && !shown.is_empty() {
        shown.remove(0);
    }
    shown
}

/// The box with all keys.
pub fn draw(frame: &mut Frame, area: Rect, theme: Theme) {
    let key = |(key, does): &(&'static str, &'static str)| {
        let name = Span::styled(format!(" {key:NAMES$}  "), theme.head());
        Line::from(vec![name, Span::raw(*does)])
    };
    let lines: Vec<Line> =
        KEYS.iter().map(key).chain(NOTES.map(|note| Line::raw(format!(" {note}")))).collect();
    let columns = lines.iter().map(Line::width).max().unwrap_or(0);
    let size = |cells: usize| u16::try_from(cells).unwrap_or(u16::MAX);
    let middle = area.centered(
        ratatui::layout::Constraint::Length(size(columns + 3)),
        ratatui::layout::Constraint::Length(size(lines.len() + 2)),
    );
    let middle = middle.intersection(area);
    let block = Block::new()
        .borders(Borders::ALL)
        .title(format!(" {} top ", called()))
        .title_style(theme.head());
    frame.render_widget(Clear, middle);
    frame.render_widget(Paragraph::new(lines).block(block), middle);
}
