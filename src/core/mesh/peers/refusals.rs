//! Nodes that were refused here, with the reasons. `node peers` shows them.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use super::Effect;
use crate::{NodeId, Time};

/// Maximum number of refused nodes that are shown.
const NODES_MAX: usize = 64;
/// Maximum number of refused nodes of other networks that are shown.
const FOREIGN_MAX: usize = 4;
/// How long a refusal is shown after the last attempt.
const SHOWN_FOR: Duration = Duration::from_mins(15);
/// Minimum time between two lines in the log about nodes of other networks.
const FOREIGN_LOGGED_EVERY: Duration = Duration::from_secs(60);

/// The nodes that were refused lately.
#[derive(Debug, Default)]
pub(super) struct Refusals {
    /// Refused nodes, with the time of the last attempt and the reason.
    nodes: BTreeMap<NodeId, (Time, String)>,
    /// Nodes of other networks or protocols by address, with the last attempt and the reason.
    foreign: BTreeMap<IpAddr, (Time, SocketAddr, String)>,
}

impl Refusals {
    /// Records that a node was refused. While the node keeps trying, the log does not repeat the reason.
    pub(super) fn add(&mut self, now: Time, id: NodeId, text: String, out: &mut Vec<Effect>) {
        let before = self.nodes.get_mut(&id);
        let is_new = before.is_none();
        if let Some((at, reason)) = before
            && *reason == text
        {
            *at = now;
            return;
        }
        if self.nodes.len() >= NODES_MAX && is_new {
            let oldest = self.nodes.iter().min_by_key(|(_, (at, _))| *at).map(|(id, _)| *id);
            oldest.and_then(|id| self.nodes.remove(&id));
        }
        out.push(Effect::Notice(text.clone()));
        self.nodes.insert(id, (now, text));
    }

    /// Records a connection from a node with another network name, secret or protocol.
    pub(super) fn add_foreign(
        &mut self,
        now: Time,
        from: SocketAddr,
        why: &str,
        out: &mut Vec<Effect>,
    ) {
        let ip = from.ip().to_canonical();
        let text = format!("a device at {ip} was refused: {why}");
        if self.foreign.len() >= FOREIGN_MAX && !self.foreign.contains_key(&ip) {
            let oldest = self.foreign.iter().min_by_key(|(_, (at, ..))| *at).map(|(ip, _)| *ip);
            oldest.and_then(|ip| self.foreign.remove(&ip));
        }
        let newest = self.foreign.values().map(|(at, ..)| *at).max();
        if newest.is_none_or(|at| now.since(at) >= FOREIGN_LOGGED_EVERY) {
            out.push(Effect::Notice(text.clone()));
        }
        self.foreign.insert(ip, (now, from, text));
    }

    /// Forgets the refusal of a node that has been let in.
    pub(super) fn remove(&mut self, id: &NodeId) {
        self.nodes.remove(id);
    }

    /// Forgets that a node at this host had another network name or secret, because the host has connected now. A
    /// loopback address says nothing, since all nodes of this machine share it.
    pub(super) fn remove_foreign(&mut self, from: SocketAddr) {
        let ip = from.ip().to_canonical();
        if !ip.is_loopback() {
            self.foreign.remove(&ip);
        }
    }

    /// Forgets why nodes were refused, because the pins have changed.
    pub(super) fn clear(&mut self) {
        self.nodes.clear();
    }

    /// Forgets nodes that have stopped trying.
    pub(super) fn expire(&mut self, now: Time) {
        self.nodes.retain(|_, (at, _)| now.since(*at) < SHOWN_FOR);
        self.foreign.retain(|_, (at, ..)| now.since(*at) < SHOWN_FOR);
    }

    pub(super) fn reason(&self, id: &NodeId) -> Option<&String> {
        self.nodes.get(id).map(|(_, text)| text)
    }

    /// Refused nodes with the last attempt and the reason.
    pub(super) fn nodes(&self) -> impl Iterator<Item = (&NodeId, Time, &String)> {
        self.nodes.iter().map(|(id, (at, text))| (id, *at, text))
    }

    /// Nodes of other networks: address, last attempt and reason.
    pub(super) fn foreign(&self) -> impl Iterator<Item = (SocketAddr, Time, String)> {
        self.foreign.values().map(|(at, from, text)| (*from, *at, text.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_has_a_refusal_once_and_again_when_the_reason_changes() {
        let (mut refusals, mut out) = (Refusals::default(), Vec::new());
        let (eve, start) = (NodeId([2; 32]), Time::from_ms(1000));
        refusals.add(start, eve, "banned".into(), &mut out);
        refusals.add(start + Duration::from_secs(1), eve, "banned".into(), &mut out);
        assert_eq!(out.len(), 1);
        refusals.add(start + Duration::from_secs(2), eve, "label taken".into(), &mut out);
        assert_eq!((out.len(), refusals.reason(&eve).map(|r| &**r)), (2, Some("label taken")));
        refusals.expire(start + SHOWN_FOR);
        assert_eq!(refusals.nodes().count(), 1, "it tried again meanwhile");
        refusals.expire(start + Duration::from_secs(2) + SHOWN_FOR);
        assert_eq!(refusals.nodes().count(), 0);
    }

    #[test]
    fn few_nodes_of_other_networks_are_kept_and_the_newest_stay() {
        let (mut refusals, mut out) = (Refusals::default(), Vec::new());
        for n in 1..=6 {
            let from = SocketAddr::from(([192, 0, 2, n], 8100));
            refusals.add_foreign(Time::from_ms(u64::from(n)), from, "why", &mut out);
        }
        assert_eq!((refusals.foreign().count(), out.len()), (FOREIGN_MAX, 1));
        assert!(refusals.foreign().all(|(_, at, _)| at > Time::from_ms(2)));
    }

    #[test]
    fn a_wrong_secret_is_forgotten_once_the_host_has_connected() {
        let mut refusals = Refusals::default();
        for host in ["192.0.2.1", "192.0.2.2", "127.0.0.1"] {
            let from = SocketAddr::new(host.parse().unwrap(), 50_000);
            refusals.add_foreign(Time(0), from, "why", &mut Vec::new());
        }
        refusals.remove_foreign("[::ffff:192.0.2.1]:8100".parse().unwrap());
        refusals.remove_foreign("127.0.0.1:8100".parse().unwrap());
        let left: Vec<String> =
            refusals.foreign().map(|(from, ..)| from.ip().to_string()).collect();
        assert_eq!(left, ["127.0.0.1", "192.0.2.2"]);
    }
}
