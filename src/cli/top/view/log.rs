//! The panel with the daemon's log.

use kith_api::shapes::{Level, LogLine};
use kith_base::text::variant_name;
use ratatui::text::{Line, Span};
use ratatui::widgets::Paragraph;
use unicode_width::UnicodeWidthStr;

use super::PanelFrame;
use super::words::{Theme, broken, escaped, time_of_day};
use crate::cli::top::model::Model;

/// Widths of time and level.
const TIME: usize = 8;
const LEVEL: usize = 5;
/// Maximum width of the source of a log line, in columns.
const TARGET_COLUMNS_MAX: usize = 24;
/// Maximum number of rows for a line when the panel fills the screen.
const ROWS_MAX: usize = 8;

/// Draws the panel. The newest line is at the bottom.
pub fn draw(place: &mut PanelFrame, model: &Model) {
    // The matching lines with their numbers.
    let oldest = model.logged.saturating_sub(model.log.len() as u64) + 1;
    let numbered = (oldest..).zip(&model.log);
    let fit: Vec<(u64, &LogLine)> = numbered.filter(|(_, line)| shows(place, line)).collect();
    let (columns, theme) = (place.columns(), place.theme);
    // If the panel fills the screen, long lines are wrapped.
    let most = if place.screen.alone { ROWS_MAX } else { 1 };
    let row = |(number, line): &(u64, &LogLine)| {
        let number = *number;
        rows(line, columns, most, theme).into_iter().map(move |row| (number, row))
    };
    let all: Vec<(u64, Line)> = fit.iter().flat_map(row).collect();
    let page = place.page(0);
    let newer = |than: u64| all.len() - all.partition_point(|(number, _)| *number <= than);
    let seen = place.screen.log_window(all.len(), page, model.logged, newer);
    let rows: Vec<Line> =
        all.get(seen.clone()).unwrap_or_default().iter().map(|(_, row)| row.clone()).collect();
    let note =
        if all.len() > fit.len() { "times are UTC; long lines wrap" } else { "times are UTC" };
    let inner = place.titled(note, &seen, fit.len(), model.log.len());
    if rows.is_empty() {
        return place.say(inner, "the log is empty");
    }
    place.frame.render_widget(Paragraph::new(rows), inner);
}

fn shows(place: &PanelFrame, line: &LogLine) -> bool {
    place.screen.shows([variant_name(line.level), &line.target, &line.text])
}

/// A log line, wrapped to at most `most` rows.
fn rows(line: &LogLine, columns: usize, most: usize, theme: Theme) -> Vec<Line<'static>> {
    let style = match line.level {
        Level::Error => theme.bad(),
        Level::Warn => theme.warn(),
        Level::Info => theme.good(),
        Level::Debug | Level::Trace => theme.quiet(),
    };
    // The last part of a source such as `kith::actors::exchange` is enough.
    let target = line.target.rsplit("::").next().unwrap_or_default();
    let target = format!("{}:", escaped(target, TARGET_COLUMNS_MAX));
    let indent = TIME + LEVEL + target.width() + 3;
    let room = columns.saturating_sub(indent);
    let mut pieces =
        broken(&escaped(&line.text, room.saturating_mul(most)), room, most).into_iter();
    let mut rows = vec![Line::from(vec![
        Span::styled(time_of_day(line.at_ms), theme.quiet()),
        Span::styled(format!(" {:LEVEL$} ", variant_name(line.level)), style),
        Span::styled(target, theme.quiet()),
        Span::raw(format!(" {}", pieces.next().unwrap_or_default())),
    ])];
    rows.extend(pieces.map(|piece| Line::raw(format!("{:indent$}{piece}", ""))));
    rows
}
