//! Events about letters, and lines of the log.

use kith_actors::messages::{LetterEvent, MailView};
use kith_settings::logs::Lines;

use super::CHUNK_BYTES;
use super::shapes::LogLine;
use crate::base::shapes::{HexId, HexLetter};
use crate::base::state::streams::event;
use crate::messages::shapes::{CameEvent, DeletedEvent, Missed, OutboxEvent};

/// Writes the letter events after event number `told`, up to about `CHUNK_BYTES`. Returns the number of the last
/// written event. If `told` is higher than the number of the newest event, the numbers have started over, and all
/// events are written.
pub fn write_letter_events(mail: &MailView, told: u64, text: &mut String) -> u64 {
    let (Some(first), Some(last)) = (mail.news.front(), mail.news.back()) else { return told };
    let mut told = if last.number < told { first.number.saturating_sub(1) } else { told };
    if first.number > told + 1 {
        event("missed", Missed { count: first.number - told - 1 }, text);
        told = first.number - 1;
    }
    let begun = told;
    for news in mail.news.iter().filter(|news| news.number > begun) {
        let at_ms = news.at_ms;
        match &news.what {
            LetterEvent::Received { id, from } => {
                let (id, from) = (HexLetter(*id), HexId(*from));
                event("letter", CameEvent { id, from, at_ms }, text);
            }
            LetterEvent::Deleted { with } => {
                event("deleted", DeletedEvent { with: HexId(*with), at_ms }, text);
            }
            LetterEvent::StateChanged { id, to, state, why } => {
                let (id, to, why) = (HexLetter(*id), HexId(*to), why.clone());
                event("outbox", OutboxEvent { id, to, state: *state, why, at_ms }, text);
            }
        }
        told = news.number;
        if text.len() >= CHUNK_BYTES {
            break;
        }
    }
    told
}

/// Writes the log lines after line number `told`, up to about `CHUNK_BYTES`. Returns whether there are more lines.
pub fn write_log_lines(lines: &Lines, told: &mut u64, text: &mut String) -> bool {
    let begun = *told;
    for line in lines.iter().filter(|line| line.number > begun) {
        if text.len() >= CHUNK_BYTES {
            return true;
        }
        event("log", LogLine::from(line), text);
        *told = line.number;
    }
    false
}
