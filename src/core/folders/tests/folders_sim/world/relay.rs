//! The relay through which members behind NAT reach each other, and the peer registry that asks it for links.

use std::collections::BTreeSet;

use super::network::pair;
use super::{Message, Next, SECOND, World};

/// How long the registry tries to get a requested link, once a second.
const REQUEST_LASTS: u64 = 10 * SECOND;

#[derive(Debug, Default)]
pub struct Relay {
    /// Number of links that it carries for nodes outside the folder.
    pub foreign: usize,
    /// The pairs, lower number first, whose link carries a stream.
    pub streams: BTreeSet<(usize, usize)>,
    /// The pairs, lower number first, that it refuses to link.
    pub refused: BTreeSet<(usize, usize)>,
    /// Number of links that it has opened.
    pub opened: usize,
    /// The highest number of links between members at one time.
    pub peak: usize,
    /// The ends that have closed their link, each with the other end.
    pub(super) closing: BTreeSet<(usize, usize)>,
}

impl World {
    /// A direct dial gets a head start, and the handshake takes a few round trips.
    pub(super) fn request_link(&mut self, from: usize, to: usize) {
        let at = self.now + SECOND / 10 + self.rng.below(SECOND / 5);
        self.at(at, Next::Dial(from, to, self.now + REQUEST_LASTS));
    }

    pub(super) fn dial(&mut self, from: usize, to: usize, until: u64) {
        if self.machines[from].core.is_none() || self.links.contains_key(&pair(from, to)) {
            return;
        }
        let full = Some(self.links.len() + self.relay.foreign) >= self.setup.relay;
        let reachable = self.can_meet(from, to);
        if reachable && !full && !self.relay.refused.contains(&pair(from, to)) {
            self.link(from, to, true);
            self.relay.opened += 1;
            self.relay.peak = self.relay.peak.max(self.links.len());
        } else if self.now + SECOND < until {
            self.at(self.now + SECOND, Next::Dial(from, to, until));
        }
    }

    /// One end closes a link. It sends and reads nothing more.
    pub(super) fn close(&mut self, from: usize, to: usize) {
        assert!(self.setup.relay.is_some(), "member {from} closes a direct link");
        assert!(!self.relay.streams.contains(&pair(from, to)), "member {from} cuts a stream");
        self.send(from, to, Message::Bye);
        self.relay.closing.insert((from, to));
    }

    /// Cuts a running machine off from the network, or connects it again.
    pub fn set_offline(&mut self, i: usize, offline: bool) {
        self.machines[i].offline = offline;
        if offline {
            self.all().for_each(|other| self.link(i, other, false));
            self.unlink_replicas(i);
        }
        self.spread_graph();
    }
}
