//! The panel of shares and downloads.

use kith_api::shapes::Transfer;
use kith_pieces::rows::TransferPhase;
use kith_text::program::KITH;
use kith_text::size;
use ratatui::text::{Line, Span};
use ratatui::widgets::Row;

use super::words::{Theme, bar, foreign, or_dash, right};
use super::{PanelFrame, rest};
use crate::cli::base::vocabulary::activity;
use crate::cli::files::table::{eta, getting_names, moving_rate, percent, rate};
use crate::cli::top::model::Model;

/// Column widths. Those of name and reason depend on the screen.
const NUMBER: usize = 3;
const PHASE: usize = 11;
const PERCENT: usize = 5;
const SIZE: usize = 8;
const RATE: usize = 10;
const ETA: usize = 7;
/// Widths of the short and the long progress bar, and the panel width from which the long bar is used.
const BAR: usize = 8;
const LONG_BAR: usize = 20;
const WIDE: usize = 110;

pub fn draw(place: &mut PanelFrame, model: &Model) {
    // The newest transfer comes first, because the user is most likely waiting for it.
    let all = model.transfers.values().rev();
    let fit: Vec<&Transfer> = all.filter(|t| shows(place, t)).collect();
    let seen = place.window(fit.len());
    let running = model.transfers.values().filter(|t| !t.phase.is_over()).count();
    let note = if running > 0 { format!("{running} active") } else { String::new() };
    let inner = place.titled(&note, &seen, fit.len(), model.transfers.len());
    let columns = Columns::of(place.columns());
    let theme = place.theme;
    let rows = fit.get(seen).unwrap_or_default().iter().map(|t| columns.row(t, theme)).collect();
    let empty = &format!("no shares or downloads yet; {KITH} share PATH shares a file");
    place.table(inner, &columns.names(), rows, empty);
}

fn shows(place: &PanelFrame, t: &Transfer) -> bool {
    let number = t.transfer.to_string();
    let says =
        [number.as_str(), &t.name, &t.path, activity(t), t.bottleneck.as_deref().unwrap_or("")];
    place.screen.shows(says)
}

struct Columns {
    name: usize,
    bar: usize,
    /// Whether the size is shown.
    size: bool,
    why: usize,
}

impl Columns {
    fn of(columns: usize) -> Columns {
        let wide = columns >= WIDE;
        let bar = if wide { LONG_BAR } else { BAR };
        let mut taken = vec![NUMBER, PHASE, bar, PERCENT, RATE, ETA];
        taken.extend(wide.then_some(SIZE));
        // Two more columns share this width, with a space between them.
        let left = rest(columns, &taken).saturating_sub(1);
        let name = left * 9 / 20;
        Columns { name, bar, size: wide, why: left - name }
    }

    fn names(&self) -> Vec<(&'static str, usize)> {
        let mut names = vec![
            (" NR", NUMBER),
            ("NAME", self.name),
            ("PHASE", PHASE),
            ("DONE", self.bar),
            ("", PERCENT),
        ];
        names.extend(self.size.then_some(("    SIZE", SIZE)));
        names.extend([("      RATE", RATE), ("    ETA", ETA), ("LIMITED BY", self.why)]);
        names
    }

    fn row(&self, t: &Transfer, theme: Theme) -> Row<'static> {
        let style = match t.phase {
            TransferPhase::Done => theme.good(),
            TransferPhase::Failed | TransferPhase::Full => theme.bad(),
            TransferPhase::Stopped => theme.quiet(),
            _ => theme.busy(),
        };
        let rate = if moving_rate(t) > 0 { rate(moving_rate(t)) } else { "-".into() };
        let to = getting_names(t).join(", ");
        let to = if to.is_empty() { "-".into() } else { format!("to {to}") };
        let (why, why_style) = match (&t.problem, &t.bottleneck) {
            (Some(problem), _) => (problem.as_str(), theme.bad()),
            (None, Some(bottleneck)) => (bottleneck.as_str(), theme.quiet()),
            (None, None) => (to.as_str(), theme.quiet()),
        };
        let mut cells = vec![
            Line::raw(right(&t.transfer.to_string(), NUMBER)),
            Line::raw(or_dash(&t.name, self.name)),
            Line::styled(activity(t), style),
            Line::from(bar(t.bytes_done, t.bytes, self.bar, theme)),
            Line::raw(right(&format!("{} %", percent(t)), PERCENT)),
        ];
        cells.extend(self.size.then(|| Line::raw(right(&size(t.bytes), SIZE))));
        cells.extend([
            Line::raw(right(&rate, RATE)),
            Line::raw(right(&t.eta_s.map_or("-".into(), eta), ETA)),
            Line::from(Span::styled(foreign(why, self.why), why_style)),
        ]);
        Row::new(cells)
    }
}
