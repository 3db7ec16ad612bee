//! The rows of `status` that summarise devices, folders, messages and files.

use std::collections::BTreeMap;

use kith_api::folders::{Folders, quantity};
use kith_api::op;
use kith_api::shapes::{Deliveries, Delivery, NodeState, Peer};
use kith_pieces::deliveries::DeliveryState;
use kith_store::unix_ms;
use kith_text::escape;
use kith_text::program::KITH;

use crate::cli::base::client::Client;
use crate::cli::base::error::CliError;
use crate::cli::files::receive::unreceived;

/// Maximum number of names in a list of devices.
const NAMES_MAX: usize = 5;
/// How long after it was sent a failed file is counted.
const FAILURE_MS: u64 = 30 * 24 * 3600 * 1000;

/// The rows as pairs of key and escaped text. A part that the daemon cannot report shows the reason and hides no other.
pub fn rows(client: &Client, version: &str) -> Vec<(&'static str, String)> {
    let conversations = client.call(&op::letters().with("limit", 1)).map(|all| all.conversations);
    let unread = conversations.map(|all| all.iter().map(|with| with.unread).sum());
    let deliveries = client.call(&op::deliveries());
    let rows = [
        ("devices", devices_row(client)),
        ("folders", client.call(&op::folders()).map(|all| folders(&all))),
        ("messages", unread.map(|unread| pending(unread, "unread", "inbox"))),
        ("files", deliveries.map(|all| files(&all))),
    ];
    let rows = rows.into_iter().map(|(key, text)| (key, text.unwrap_or_else(unavailable)));
    rows.chain(pending_restart(client, version).map(|text| ("restart", text))).collect()
}

/// What a restart of a daemon of this version would apply.
fn pending_restart(client: &Client, version: &str) -> Option<String> {
    let installed = env!("CARGO_PKG_VERSION");
    if version != installed {
        return Some(format!("this command is version {installed}; to run that: {KITH} restart"));
    }
    match client.call(&op::pending_restart()) {
        Ok(pending) if pending.settings.is_empty() => None,
        Ok(pending) => {
            let settings = quantity(pending.settings.len() as u64, "changed setting");
            Some(format!("to apply {settings}: {KITH} restart"))
        }
        Err(error) => Some(unavailable(error)),
    }
}

fn unavailable(error: CliError) -> String {
    format!("unavailable: {}", escape(&error.in_short()))
}

fn devices_row(client: &Client) -> Result<String, CliError> {
    let peers = client.call(&op::peers())?.peers;
    let is_removed =
        !peers.iter().any(Peer::is_online) && client.call(&op::list_members())?.is_removed();
    Ok(if is_removed { "none".into() } else { devices(&peers) })
}

fn devices(peers: &[Peer]) -> String {
    // A stranger that was refused has neither a name nor a state.
    let is_device = |peer: &Peer| !peer.label.is_empty() || peer.state != NodeState::Unknown;
    let known = peers.iter().filter(|peer| peer.id.is_some() && !peer.banned && is_device(peer));
    let (online, offline): (Vec<&Peer>, Vec<&Peer>) = known.partition(|peer| peer.is_online());
    let hint = if offline.is_empty() {
        String::new()
    } else {
        format!("; if one is switched on, see {KITH} doctor")
    };
    let groups = [("online", online), ("offline", offline)];
    let groups = groups.iter().filter(|(_, peers)| !peers.is_empty());
    let parts: Vec<String> = groups
        .map(|(state, peers)| format!("{} {state} ({})", peers.len(), names(peers)))
        .collect();
    if parts.is_empty() {
        format!("none; add one with {KITH} invite")
    } else {
        parts.join(", ") + &hint
    }
}

fn names(peers: &[&Peer]) -> String {
    let names: Vec<String> = peers.iter().take(NAMES_MAX).map(|peer| escape(&peer.label)).collect();
    names.join(", ") + if peers.len() > NAMES_MAX { ", …" } else { "" }
}

fn folders(all: &Folders) -> String {
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    for folder in &all.folders {
        *counts.entry(folder.label()).or_default() += 1;
    }
    let mut parts: Vec<String> =
        counts.iter().map(|(state, count)| format!("{count} {state}")).collect();
    if !all.replicas.is_empty() {
        parts.push(quantity(all.replicas.len() as u64, "encrypted replica"));
    }
    let conflicts = all.folders.iter().map(|folder| folder.conflicts).sum();
    if conflicts > 0 {
        parts.push(format!("{} ({KITH} folder conflicts)", quantity(conflicts, "conflict")));
    }
    if !all.offers.is_empty() {
        parts.push(format!("{} ({KITH} folder list)", quantity(all.offers.len() as u64, "offer")));
    }
    if !all.inherited.is_empty() {
        parts.push(format!("{} only on a replica ({KITH} folder list)", all.inherited.len()));
    }
    if parts.is_empty() { "none".into() } else { parts.join(", ") }
}

fn files(all: &Deliveries) -> String {
    let now_ms = unix_ms();
    let incoming = unreceived(&all.incoming);
    let waiting = incoming.iter().filter(|file| file.state != DeliveryState::Failed).count();
    let mut parts = vec![pending(waiting as u64, "waiting", "receive")];
    let failed = recent_failures(&all.incoming, now_ms);
    if failed > 0 {
        parts.push(pending(failed as u64, "failed", "receive --list"));
    }
    let under_way = all.sent.iter().filter(|file| !file.state.is_over()).count();
    if under_way > 0 {
        parts.push(pending(under_way as u64, "sent and not yet received", "transfers"));
    }
    let unsent = recent_failures(&all.sent, now_ms);
    if unsent > 0 {
        parts.push(pending(unsent as u64, "sent and failed", "transfers"));
    }
    parts.join(", ")
}

/// Number of recent files that have failed, and that no later message has replaced.
fn recent_failures(files: &[Delivery], now_ms: u64) -> usize {
    files
        .iter()
        .filter(|file| file.state == DeliveryState::Failed)
        .filter(|file| now_ms.saturating_sub(file.at_ms) < FAILURE_MS)
        .filter(|file| !file.superseded)
        .count()
}

fn pending(count: u64, state: &str, command: &str) -> String {
    match count {
        0 => format!("none {state}"),
        count => format!("{count} {state} ({KITH} {command})"),
    }
}
