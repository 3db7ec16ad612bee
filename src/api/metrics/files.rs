//! Metrics of files and transfers.

use kith_actors::messages::File;
use kith_base::text::variant_name;
use kith_pieces::rows::{self, TransferPhase};

use super::Scrape;
use super::sheet::{CounterFamily, MetricSheet, bytes, one, plain, several};

const PHASES: [TransferPhase; 9] = [
    TransferPhase::Waiting,
    TransferPhase::Hashing,
    TransferPhase::Seeking,
    TransferPhase::Fetching,
    TransferPhase::Full,
    TransferPhase::Finishing,
    TransferPhase::Done,
    TransferPhase::Stopped,
    TransferPhase::Failed,
];

/// The counters of [`kith_pieces::exchange`].
const COUNTED: [CounterFamily; 7] = [
    one(bytes("pieces_received", "File bytes received, valid or not"), "bytes_received"),
    one(bytes("pieces_given", "File bytes sent"), "bytes_given"),
    one(plain("pieces_verified", "Pieces received, verified and stored"), "pieces_verified"),
    one(plain("pieces_wrong", "Pieces and manifests received with a wrong hash"), "pieces_wrong"),
    one(
        plain("pieces_not_stored", "Pieces received that could not be written to disk"),
        "pieces_not_stored",
    ),
    one(
        plain("pieces_asks_refused", "Requests from peers that could not be served"),
        "asks_refused",
    ),
    several(
        plain("transfers_ended", "Finished downloads"),
        "phase",
        &[("done", "gets_done"), ("stopped", "gets_stopped"), ("failed", "gets_failed")],
    ),
];

pub(super) fn add_to(sheet: &mut MetricSheet, seen: &Scrape) {
    let (transfers, files) = (&seen.pieces.transfers, &seen.pieces.files);
    let kinds = [("get", false), ("share", true)];
    let rows = kinds.into_iter().flat_map(|(kind, share)| {
        PHASES.map(|phase| {
            let such = |row: &rows::TransferRow| row.share == share && phase == row.phase;
            let count = transfers.iter().filter(|t| such(&t.row)).count();
            let labels = vec![("kind", kind.to_owned()), ("phase", variant_name(phase).to_owned())];
            (labels, count as f64)
        })
    });
    let about = "Active transfers, and the last 64 that ended";
    sheet.gauges_of(plain("transfers", about), rows);
    let gets = transfers.iter().filter(|t| !t.row.share);
    let rate: u64 = gets.map(|t| t.row.bytes_per_second).sum();
    let about = "Smoothed total download rate, in bytes per second";
    sheet.gauge(plain("transfers_receiving_bytes_per_second", about), rate as f64);
    let count = |such: &dyn Fn(&&File) -> bool| files.iter().filter(such).count() as f64;
    sheet.gauge(plain("files", "Known files"), files.len() as f64);
    let about = "Files being served";
    sheet.gauge(plain("files_served", about), count(&|file| file.row.served));
    let about = "Files with a problem, such as a change since they were shared; see kith pieces";
    sheet.gauge(plain("files_with_problem", about), count(&|file| !file.problem.is_empty()));
    let sum = |of: fn(&rows::FileRow) -> u64| files.iter().map(|f| of(&f.row)).sum::<u64>() as f64;
    sheet.gauge(
        bytes("files", "Total size of all known files, stored here or not"),
        sum(|row| row.bytes),
    );
    sheet.gauge(plain("pieces", "Pieces of all known files"), sum(|row| row.pieces.into()));
    sheet.gauge(
        plain("pieces_held", "Pieces stored on this node"),
        sum(|row| row.pieces_held.into()),
    );
    sheet.counted(COUNTED, &seen.pieces.counters);
}
