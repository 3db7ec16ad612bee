//! Says whom an upgrade to another protocol cuts off, before the daemon is replaced. Afterwards,
//! the user's session may be gone with its connections.

use kith_api::op;
use kith_api::shapes::{NodeState, Peer};
use kith_mesh::record::is_outdated;
use kith_text::escape;

use crate::cli::base::daemon;
use crate::cli::base::output::print_note;
use crate::cli::base::own_node::OwnNode;

/// Names the devices that will be out of reach, if the running daemon speaks protocol 1. No failure
/// here may prevent the upgrade.
pub fn announce(node: &OwnNode) {
    let Some(client) = daemon::answering(&node.flags) else { return };
    if !client.call(&op::status()).is_ok_and(|status| is_outdated(&status.version)) {
        return;
    }
    match client.call(&op::peers()) {
        Ok(all) => lines(&all.peers).iter().for_each(|line| print_note(line)),
        Err(error) => print_note(&format!(
            "{PROTOCOLS_DIFFER}, and cannot list the devices that run it: {}",
            error.in_short()
        )),
    }
}

const PROTOCOLS_DIFFER: &str = "this version cannot connect to kith 0.6 or older";

/// A device that the old daemon reaches is old, too. An offline one may have had its upgrade.
fn lines(peers: &[Peer]) -> Vec<String> {
    let names = |online: bool| {
        let known = peers.iter().filter(|peer| !peer.banned);
        let chosen = known
            .filter(|peer| matches!(peer.state, NodeState::Alive | NodeState::Suspect) == online);
        let mut names = Vec::from_iter(chosen.filter_map(name));
        names.sort();
        (!names.is_empty()).then(|| names.join(", "))
    };
    let online = names(true).map(|names| format!("out of reach until they are upgraded: {names}"));
    let offline = names(false)
        .map(|names| format!("offline now; those that are upgraded already will connect: {names}"));
    let mut lines =
        Vec::from_iter(online.into_iter().chain(offline).map(|line| format!("  {line}")));
    if !lines.is_empty() {
        lines.insert(
            0,
            format!("{PROTOCOLS_DIFFER}; changes and messages for such devices will wait"),
        );
    }
    lines
}

fn name(peer: &Peer) -> Option<String> {
    let id = peer.id?.0;
    Some(if peer.label.is_empty() { id.short() } else { escape(&peer.label) })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A row as version 0.6 sends it.
    fn peer(label: &str, state: &str, banned: bool) -> Peer {
        let row = json!({
            "id": "ab".repeat(32), "label": label, "state": state, "link": "down", "direction": null,
            "rtt_us": null, "addr": null, "since_ms": 0, "pinned": false, "banned": banned,
            "problem": null, "over": [], "indirect": null, "low_power": false, "hosts": [], "listens": [],
        });
        serde_json::from_value(row).unwrap()
    }

    #[test]
    fn each_device_that_will_be_out_of_reach_is_named() {
        let peers = [
            peer("nas", "alive", false),
            peer("attic", "left", false),
            peer("desk\x1b", "suspect", false),
            peer("", "failed", false),
            peer("banned", "failed", true),
            Peer { id: None, ..peer("seed.example:8100", "unknown", false) },
        ];
        let said = lines(&peers);
        assert!(
            said[1].ends_with(&format!("until they are upgraded: {}, nas", escape("desk\x1b")))
        );
        assert!(said[2].ends_with("already will connect: abababab, attic"), "{said:?}");
        assert_eq!(lines(&[]), [""; 0]);
    }

    #[test]
    fn only_the_versions_before_0_7_are_outdated() {
        assert!(["0.1.0", "0.6.0", "0.6.12"].into_iter().all(is_outdated));
        assert!(
            !["0.7.0", "0.10.0", "1.0.0", "", env!("CARGO_PKG_VERSION")]
                .into_iter()
                .any(is_outdated)
        );
    }
}
