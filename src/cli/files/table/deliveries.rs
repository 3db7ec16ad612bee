//! The table of sent files, and a line about each for a user who waits.

use std::collections::BTreeSet;

use kith_api::shapes::{Delivery, Kind, Transfers};
use kith_base::text::variant_name;
use kith_pieces::deliveries::DeliveryState;
use kith_pieces::rows::TransferPhase;
use kith_text::{escape, size};

use super::transfers;
use crate::cli::base::layout::{Cell, Color, Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::{ago, sentence};

const SENT: [Column; 6] = [
    Column::new("SENT FILE").cut(12),
    Column::new("SIZE").spare(1),
    Column::new("TO").cut(8),
    Column::new("AGE").spare(0),
    Column::new("STATE"),
    Column::new("DETAIL").cut(16),
];

/// `kith transfers`: the shares and downloads, then the sent files.
pub fn all_transfers(all: &Transfers, now_ms: u64, style: TerminalStyle) -> String {
    let mut shown = all.transfers.clone();
    if style.is_for_people() {
        // Such a share is done once the file is read, which a person takes for its arrival.
        let sent = BTreeSet::from_iter(all.sent.iter().map(|file| Some(file.file_id)));
        shown.retain(|one| {
            let is_read = one.kind == Kind::Share && one.phase == TransferPhase::Done;
            !(is_read
                && one.problem.is_none()
                && one.left_out.is_empty()
                && sent.contains(&one.file_id))
        });
    }
    match (&shown[..], &all.sent[..]) {
        (running, []) => transfers(running, style),
        ([], sent) => sent_files(sent, now_ms, style),
        (running, sent) => transfers(running, style) + "\n" + &sent_files(sent, now_ms, style),
    }
}

fn sent_files(files: &[Delivery], now_ms: u64, style: TerminalStyle) -> String {
    let mut table = Table::new(&SENT, style);
    for file in files {
        let color = match file.state {
            DeliveryState::Received => Color::Green,
            DeliveryState::Failed => Color::Red,
            DeliveryState::Waiting | DeliveryState::Transferring => Color::Yellow,
        };
        table.row([
            sentence(&file.name).into(),
            Cell::number(size(file.bytes)),
            other_end(file).into(),
            Cell::number(ago(file.at_ms, now_ms)),
            Cell::colored(variant_name(file.state), color),
            detail(file).unwrap_or_else(|| "-".into()).into(),
        ]);
    }
    table.lines()
}

/// The escaped name of the sender or recipient.
pub fn other_end(file: &Delivery) -> String {
    if file.label.is_empty() { file.with.0.short() } else { escape(&file.label) }
}

fn detail(file: &Delivery) -> Option<String> {
    match file.state {
        DeliveryState::Transferring => {
            Some(format!("{} %", file.bytes_done.saturating_mul(100) / file.bytes.max(1)))
        }
        _ => (!file.why.is_empty()).then(|| sentence(&file.why)),
    }
}

/// The state of a file with its reason or progress: `waiting (desk is offline)`.
pub fn delivery_state(file: &Delivery) -> String {
    let state = variant_name(file.state);
    detail(file).map_or_else(|| state.into(), |detail| format!("{state} ({detail})"))
}
