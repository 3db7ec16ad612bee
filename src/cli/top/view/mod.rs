//! Draws the state of the daemon at any screen size.
//!
//! PURE: model and screen state in, cells out.

mod folders;
mod header;
mod help;
mod letters;
mod log;
mod peers;
mod transfers;
pub mod words;

use std::ops::Range;

use ratatui::Frame;
use ratatui::layout::{Alignment, Constraint, Layout, Rect};
use ratatui::style::{Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Borders, Paragraph, Row, Table};

use self::words::Theme;
use super::model::Model;
use super::screen::{Panel, Screen};
use crate::cli::base::layout;

/// Minimum size of a usable screen.
const COLUMNS_MIN: u16 = 60;
const ROWS_MIN: u16 = 16;
/// If the screen has at least this width, transfers and letters are side by side.
const WIDE_COLUMNS: u16 = 140;
/// Minimum height of each panel: title, header and one row, or two rows for peers.
const PANEL_ROWS_MIN: [u16; 4] = [4, 3, 3, 3];
/// Preferred height of the log.
const LOG_ROWS: u16 = 9;

pub fn draw(frame: &mut Frame, model: &Model, screen: &mut Screen, theme: Theme, now_ms: u64) {
    let area = frame.area();
    if area.width < COLUMNS_MIN || area.height < ROWS_MIN {
        return too_small(frame, area);
    }
    let mut head = header::lines(model, screen, area.width.into(), theme, now_ms);
    let room = usize::from((area.height - ROWS_MIN) / 4);
    head.extend(folders::lines(&model.folders, room, area.width.into(), theme));
    let rows = u16::try_from(head.len()).unwrap_or(1);
    let parts = [Constraint::Length(rows), Constraint::Fill(1), Constraint::Length(1)];
    let [top, body, bottom] = Layout::vertical(parts).areas(area);
    frame.render_widget(Paragraph::new(head), top);
    for (panel, area) in places(body, model, screen) {
        let mut place =
            PanelFrame { frame: &mut *frame, area, panel, screen, theme, met: model.met };
        match panel {
            Panel::Peers => peers::draw(&mut place, model, now_ms),
            Panel::Transfers => transfers::draw(&mut place, model),
            Panel::Letters => letters::draw(&mut place, model, now_ms),
            Panel::Log => log::draw(&mut place, model),
        }
    }
    if model.lost.is_some() {
        // Without a daemon, the data may be outdated, so it is shown in a quiet style.
        frame.buffer_mut().set_style(body, theme.quiet());
    }
    frame.render_widget(help::footer(screen, bottom.width.into(), theme), bottom);
    if screen.help {
        help::draw(frame, area, theme);
    }
}

fn too_small(frame: &mut Frame, area: Rect) {
    let text = format!(
        "{} x {} is too small:\nneeds {COLUMNS_MIN} x {ROWS_MIN}\n(q quits)",
        area.width, area.height
    );
    frame.render_widget(Paragraph::new(text).alignment(Alignment::Center), area);
}

/// The position of each visible panel.
fn places(body: Rect, model: &Model, screen: &Screen) -> Vec<(Panel, Rect)> {
    if screen.alone {
        return vec![(screen.focus, body)];
    }
    let wanted = |rows: usize| u16::try_from(rows).unwrap_or(u16::MAX).saturating_add(2);
    let few = |rows: usize| wanted(rows).min(body.height / 4);
    let (transfers, letters) = (few(model.transfers.len()), few(model.letters.len()));
    let peers = wanted(model.peers.len());
    if body.width < WIDE_COLUMNS {
        let heights = shared(body.height, PANEL_ROWS_MIN, [peers, transfers, letters, LOG_ROWS]);
        let areas = Layout::vertical(heights.map(Constraint::Length)).areas::<4>(body);
        return Panel::ALL.into_iter().zip(areas).collect();
    }
    let [least_peers, least, _, least_log] = PANEL_ROWS_MIN;
    let wants = [peers, transfers.max(letters), LOG_ROWS];
    let heights = shared(body.height, [least_peers, least, least_log], wants);
    let [top, middle, bottom] = Layout::vertical(heights.map(Constraint::Length)).areas::<3>(body);
    let halves = [Constraint::Fill(1), Constraint::Fill(1)];
    let [left, right] = Layout::horizontal(halves).spacing(2).areas(middle);
    vec![
        (Panel::Peers, top),
        (Panel::Transfers, left),
        (Panel::Letters, right),
        (Panel::Log, bottom),
    ]
}

/// Distributes rows in turn among the panels that need more. The last panel gets the rest.
fn shared<const N: usize>(rows: u16, least: [u16; N], wanted: [u16; N]) -> [u16; N] {
    let mut heights = least;
    let mut left = rows.saturating_sub(least.iter().sum());
    while left > 0 {
        let before = left;
        for (height, wanted) in heights.iter_mut().zip(wanted) {
            if *height < wanted && left > 0 {
                *height += 1;
                left -= 1;
            }
        }
        if left == before {
            heights[N - 1] += left;
            left = 0;
        }
    }
    heights
}

struct PanelFrame<'a, 'b> {
    frame: &'a mut Frame<'b>,
    area: Rect,
    panel: Panel,
    screen: &'a mut Screen,
    theme: Theme,
    /// Whether the daemon has sent the data. Until then, an empty panel says that nothing is known yet.
    met: bool,
}

impl PanelFrame<'_, '_> {
    fn columns(&self) -> usize {
        self.area.width.into()
    }

    /// The number of rows that fit under the title and the headers. The headers take `above` rows.
    fn page(&self, above: u16) -> usize {
        self.area.height.saturating_sub(1 + above).into()
    }

    /// The range of rows that are visible below the title and one row of headers.
    fn window(&mut self, total: usize) -> Range<usize> {
        let page = self.page(1);
        self.screen.window(self.panel, total, page)
    }

    /// Draws the title and returns the area below it.
    fn titled(&mut self, note: &str, seen: &Range<usize>, fit: usize, all: usize) -> Rect {
        let focused = self.screen.focus == self.panel;
        let style = if focused { self.theme.focus() } else { self.theme.head() };
        let clear = Style::new().remove_modifier(Modifier::DIM);
        let name = format!(" {} {} ", self.panel as usize + 1, self.panel.title());
        let mut title = vec![Span::styled(name, clear.patch(style))];
        if !note.is_empty() {
            title.push(Span::styled(format!(" {note} "), clear));
        }
        let mut count = match (fit, all) {
            (fit, all) if fit < all => format!(" {fit} of {all} match "),
            (_, 0) => String::new(),
            (_, all) => format!(" {all} "),
        };
        if seen.len() < fit {
            count += &format!(" {}-{} shown ", seen.start + 1, seen.end);
        }
        let block = Block::new()
            .borders(Borders::TOP)
            .border_style(self.theme.quiet())
            .title_top(Line::from(title))
            .title_top(Line::styled(count, clear).alignment(Alignment::Right));
        let inner = block.inner(self.area);
        self.frame.render_widget(block, self.area);
        inner
    }

    /// Draws a table, or the text `empty` if it has no rows.
    fn table(&mut self, inner: Rect, columns: &[(&str, usize)], rows: Vec<Row>, empty: &str) {
        if rows.is_empty() {
            return self.say(inner, empty);
        }
        let names = columns.iter().map(|(name, columns)| layout::fit(name, *columns));
        let header = Row::new(names).style(self.theme.head());
        let widths = columns.iter().map(|(_, columns)| length(*columns));
        let table = Table::new(rows, widths).header(header).column_spacing(SPACING);
        self.frame.render_widget(table, inner);
    }

    /// Draws a text in place of rows.
    fn say(&mut self, inner: Rect, empty: &str) {
        let text = match () {
            () if !self.met => "loading",
            () if self.screen.filter.is_empty() => empty,
            () => "nothing matches the filter",
        };
        let text = layout::fit(text, inner.width.into());
        self.frame.render_widget(Paragraph::new(text).style(self.theme.quiet()), inner);
    }
}

/// Spaces between two columns.
const SPACING: u16 = 1;

fn length(columns: usize) -> Constraint {
    Constraint::Length(u16::try_from(columns).unwrap_or(u16::MAX))
}

/// The width that remains after the columns in `taken` and the spaces between columns.
fn rest(columns: usize, taken: &[usize]) -> usize {
    let spaces = taken.len() * usize::from(SPACING);
    columns.saturating_sub(taken.iter().sum::<usize>() + spaces)
}

#[cfg(test)]
mod tests;
