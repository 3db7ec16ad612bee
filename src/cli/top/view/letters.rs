//! The panel of sent letters, with the number of received ones.

use kith_api::shapes::Letter;
use kith_base::text::variant_name;
use kith_mail::rows::LetterState;
use kith_text::program::KITH;
use ratatui::text::Line;
use ratatui::widgets::Row;

use super::words::{Theme, foreign, or_dash, right};
use super::{PanelFrame, rest};
use crate::cli::base::words::ago;
use crate::cli::top::model::Model;

/// Column widths. Those of reader and reason depend on the screen.
const LETTER: usize = 8;
const STATE: usize = 9;
const TRIES: usize = 5;
const WRITTEN: usize = 7;

pub fn draw(place: &mut PanelFrame, model: &Model, now_ms: u64) {
    let shows = |letter: &&Letter| {
        let (id, to) = (letter.id.0.to_string(), letter.to.0.to_string());
        place.screen.shows([&id, &to, &letter.label, variant_name(letter.state), &letter.why])
    };
    let fit: Vec<&Letter> = model.letters.iter().filter(shows).collect();
    let seen = place.window(fit.len());
    let open = model.letters.iter().filter(|letter| !letter.state.is_over()).count();
    let mut note = Vec::new();
    if model.unread > 0 {
        note.push(format!("{} unread: {KITH} inbox", model.unread));
    }
    if open > 0 {
        note.push(format!("{open} pending"));
    }
    let inner = place.titled(&note.join(", "), &seen, fit.len(), model.letters.len());
    let columns = Columns::of(place.columns());
    let theme = place.theme;
    let seen = fit.get(seen).unwrap_or_default();
    let rows = seen.iter().map(|letter| columns.row(letter, theme, now_ms)).collect();
    place.table(
        inner,
        &columns.names(),
        rows,
        &format!("none sent; send one with {KITH} msg WHO TEXT"),
    );
}

struct Columns {
    to: usize,
    why: usize,
}

impl Columns {
    fn of(columns: usize) -> Columns {
        // Two more columns share this width, with a space between them.
        let left = rest(columns, &[LETTER, STATE, TRIES, WRITTEN]).saturating_sub(1);
        let to = left / 2;
        Columns { to, why: left - to }
    }

    fn names(&self) -> Vec<(&'static str, usize)> {
        vec![
            ("MESSAGE", LETTER),
            ("TO", self.to),
            ("STATE", STATE),
            ("TRIES", TRIES),
            ("CREATED", WRITTEN),
            ("WHY", self.why),
        ]
    }

    fn row(&self, letter: &Letter, theme: Theme, now_ms: u64) -> Row<'static> {
        let style = match letter.state {
            LetterState::Delivered | LetterState::Read => theme.good(),
            LetterState::Failed | LetterState::Expired => theme.bad(),
            LetterState::Queued => theme.warn(),
            LetterState::Sent | LetterState::Stored => theme.busy(),
        };
        let short = letter.to.0.short();
        let room = self.to.saturating_sub(short.len() + 3);
        let to = match letter.label.as_str() {
            "" => short,
            label => format!("{} ({short})", foreign(label, room)),
        };
        Row::new([
            Line::raw(letter.id.0.short()),
            Line::raw(to),
            Line::styled(variant_name(letter.state), style),
            Line::raw(right(&letter.tries.to_string(), TRIES)),
            Line::raw(right(&ago(letter.created_ms, now_ms), WRITTEN)),
            Line::raw(or_dash(&letter.why, self.why)),
        ])
    }
}
