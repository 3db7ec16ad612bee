//! The table of devices on a terminal. Reasons go below it, where they are never cut.

use kith_api::shapes::Peer;
use kith_text::escape;

use super::{notes, relay_names};
use crate::cli::base::layout::{Cell, Color, Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::vocabulary::{connection, device_state};
use crate::cli::base::words::{ago, label, rtt};

const DEVICES: [Column; 7] = [
    Column::new("NAME").cut(6),
    Column::new("ID"),
    Column::new("STATE"),
    Column::new("CONNECTION").cut(10),
    Column::new("RTT ms").spare(1),
    Column::new("ADDRESS").spare(2),
    Column::new("LAST SEEN").spare(0),
];

pub fn devices(peers: &[Peer], now_ms: u64, style: TerminalStyle) -> String {
    let mut table = Table::new(&DEVICES, style);
    for peer in peers {
        let color = if peer.is_online() { Color::Green } else { Color::Grey };
        let route = match relay_names(peer, || peers.iter()) {
            Some(relays) => format!("relayed via {}", escape(&relays)),
            None => connection(peer).into(),
        };
        // Nothing answers at the address of a relayed device.
        let addr = peer.addr.filter(|_| peer.over.is_empty());
        table.row([
            label(&peer.label).into(),
            peer.id.map_or("-".into(), |id| id.0.short()).into(),
            Cell::colored(device_state(peer), color),
            route.into(),
            Cell::number(peer.rtt_us.map_or("-".into(), rtt)),
            addr.map_or("-".into(), |addr| addr.to_string()).into(),
            last_seen(peer, now_ms).into(),
        ]);
    }
    let notes: String = peers.iter().filter_map(note).collect();
    if notes.is_empty() { table.lines() } else { format!("{}\n{notes}", table.lines()) }
}

fn last_seen(peer: &Peer, now_ms: u64) -> String {
    if peer.is_online() {
        "now".into()
    } else if peer.id.is_none() || peer.since_ms == 0 {
        "never".into()
    } else {
        format!("{} ago", ago(peer.since_ms, now_ms))
    }
}

fn note(peer: &Peer) -> Option<String> {
    let text = Some(notes(peer)).filter(|text| !text.is_empty())?;
    let name = match (peer.label.as_str(), peer.id, peer.addr) {
        ("", Some(id), _) => id.0.short(),
        ("", None, Some(addr)) => addr.to_string(),
        (name, ..) => label(name),
    };
    Some(format!("{name}: {text}\n"))
}
