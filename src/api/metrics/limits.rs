//! Metrics of the configured limits. Alerts can compare them with the current values.

use super::Scrape;
use super::sheet::{FamilyInfo, MetricSheet, bytes, plain, seconds};

/// For each limit: the key of its setting, and its metric.
const LIMITS: [(&str, FamilyInfo); 12] = [
    ("network.graph.nodes_max", plain("nodes_max", "Maximum number of known nodes")),
    (
        "network.controller.incoming.max_conn_count",
        plain("links_in_max", "Maximum number of incoming connections"),
    ),
    ("pieces.transfers_max", plain("transfers_max", "Maximum number of concurrent downloads")),
    ("pieces.files_max", plain("files_max", "Maximum number of shared and downloading files")),
    (
        "mail.outbox_letters_max",
        plain("letters_under_way_max", "Maximum number of pending messages"),
    ),
    (
        "mail.inbox_letters_max",
        plain("inbox_letters_max", "Maximum number of messages in the inbox"),
    ),
    ("mail.inbox_bytes_max", bytes("inbox_max", "Maximum size of the inbox")),
    (
        "mail.history_letters_max",
        plain("sent_letters_max", "Maximum number of messages in the sent history"),
    ),
    (
        "relay.kept_bytes_max",
        bytes("kept_max", "Maximum size of the messages stored for other nodes"),
    ),
    (
        "relay.packets_per_second",
        plain(
            "packets_per_second_max",
            "Maximum number of packets accepted per second from all peers",
        ),
    ),
    (
        "network.controller.peers.heartbeat_period",
        seconds("heartbeat_period", "Base interval between heartbeats"),
    ),
    (
        "network.controller.peers.heartbeat_timeout",
        seconds("heartbeat_timeout", "Time without heartbeats after which a peer is disconnected"),
    ),
];

pub(super) fn add_to(sheet: &mut MetricSheet, seen: &Scrape) {
    let Some(settings) = &seen.settings else { return };
    for (key, about) in LIMITS {
        let row = settings.iter().find(|row| row.key == key);
        if let Some(value) = row.and_then(|row| row.value.as_f64()) {
            sheet.gauge(about, value);
        }
    }
}

/// The keys in [`LIMITS`]. A test checks that all these settings exist.
#[cfg(test)]
pub(super) fn keys() -> impl Iterator<Item = &'static str> {
    LIMITS.into_iter().map(|(key, _)| key)
}
