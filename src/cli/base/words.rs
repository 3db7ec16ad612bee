//! Devices, paths and foreign text, as all output shows them.
//!
//! PURE.

use kith_api::folders::readable_path;
use kith_api::shapes::{Graph, HexId};
use kith_text::{escape, escape_to, written};

use super::layout::Cell;

/// The output of a hook, safe to print.
pub fn indented(output: &str) -> String {
    if output.is_empty() {
        return String::new();
    }
    written(output).iter().map(|line| format!("  {line}\n")).collect()
}

/// Maximum width of a sentence in a cell, in columns.
const SENTENCE_COLUMNS_MAX: usize = 1000;

/// Minimum width of a node: one letter of its label, `…` and its id.
pub const NODE_MIN: usize = 13;

pub fn label(label: &str) -> String {
    if label.is_empty() { "-".into() } else { escape(label) }
}

/// A node in a sentence: `bob (3f2a91bc)`. Includes the id, because labels are not unique.
pub fn name(graph: &Graph, id: HexId) -> String {
    let node = graph.nodes.iter().find(|node| node.id == id);
    match node.map(|node| node.label.as_str()) {
        None | Some("") => id.0.short(),
        Some(label) => format!("{} ({})", escape(label), id.0.short()),
    }
}

/// A node in a table. The id remains visible when the label is cut.
pub fn node(label: &str, id: HexId) -> Cell {
    match label {
        "" => Cell::with_tail("", id.0.short()),
        label => Cell::with_tail(escape(label), format!(" ({})", id.0.short())),
    }
}

/// A node in a table, looked up in the graph.
pub fn known(graph: &Graph, id: HexId) -> Cell {
    let found = graph.nodes.iter().find(|node| node.id == id);
    node(found.map_or("", |node| &node.label), id)
}

/// Escapes a path or a sentence, which may be longer than a label.
pub fn sentence(text: &str) -> String {
    escape_to(text, SENTENCE_COLUMNS_MAX)
}

/// The same for a path in a folder, with the bytes that its placeholders stand for.
pub fn folder_path(path: &str) -> String {
    sentence(&readable_path(path))
}

pub fn join(parts: impl Iterator<Item = String>, nothing: &str) -> String {
    let text = parts.collect::<Vec<_>>().join(", ");
    if text.is_empty() { nothing.into() } else { text }
}

/// A round-trip time in milliseconds; `-` if not measured.
pub fn rtt(rtt_us: u32) -> String {
    if rtt_us == 0 { "-".into() } else { milliseconds(rtt_us.into()) }
}

pub fn milliseconds(us: u64) -> String {
    format!("{}.{:02}", us / 1000, us % 1000 / 10)
}

/// The time since an event; `-` if it never happened.
pub fn ago(then_ms: u64, now_ms: u64) -> String {
    if then_ms == 0 { "-".into() } else { age(now_ms.saturating_sub(then_ms)) }
}

/// A duration in its largest unit.
pub fn age(ms: u64) -> String {
    match ms / 1000 {
        s @ 0..120 => format!("{s} s"),
        s @ 120..7_200 => format!("{} min", s / 60),
        s @ 7_200..172_800 => format!("{} h", s / 3_600),
        s => format!("{} d", s / 86_400),
    }
}
