//! Global discovery: devices that cannot reach each other exchange their addresses through the
//! BitTorrent DHT. A record is only a hint, because TLS decides who answers at an address.
//!
//! PURE: nothing here opens a socket, reads a clock, touches a disk or draws randomness of its own.
//!
//! Read in this order: `record` (what is published, and its keys), `search` (when), `finder` (all
//! searches), and this file (whether, and for whom). `dht`, `lookup`, `votes` and `krpc` are the
//! client of the DHT. [`kith_mesh::peers`] does the dialling.
#![forbid(unsafe_code)]

mod dht;
mod finder;
mod first_contact;
mod krpc;
mod lookup;
mod record;
mod search;
#[cfg(test)]
mod tests;
mod votes;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use kith_mesh::access::Access;
use kith_mesh::peers::{DiscoveryState, Location};
use kith_mesh::record::TEMPORARY;
use kith_mesh::view::{NodeView, View};
use kith_mesh::{ClockReading, Core, NodeId, Time};

pub use self::finder::{Finder, Target};
pub use self::first_contact::{BadFirstContact, FirstContact};
pub use self::record::Pairing;

/// Maximum number of offline devices that are sought: those that were online last.
const DEVICES_MAX: usize = 32;
/// Maximum number of invitations that are watched: the latest ones.
const INVITATIONS_MAX: usize = 8;

/// X25519 with this device's key; none if the other key is invalid.
pub type KeyAgreement = Box<dyn Fn(&[u8; 32]) -> Option<[u8; 32]>>;

pub struct LocalNode {
    pub me: NodeId,
    pub listen: SocketAddr,
    /// The wall clock at [`Time`] 0, in Unix milliseconds.
    pub start_ms: u64,
    pub agree: KeyAgreement,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// Whether the user of this device wants it; none to follow the member list.
    pub choice: Option<bool>,
    /// The hosts through which the DHT is entered, each as `host:port`.
    pub hosts: Vec<String>,
    pub first_contact: Option<FirstContact>,
    pub has_proxy: bool,
    pub low_power: bool,
}

/// An invitation of this device whose newcomer has not connected yet.
#[derive(Clone, Copy, PartialEq, Eq, derive_more::Debug)]
#[debug("Invited({newcomer:?})")]
pub struct Invited {
    pub token: [u8; 16],
    /// None until it is used.
    pub newcomer: Option<NodeId>,
}

#[derive(Clone, Debug)]
pub enum Event {
    Graph(Arc<View>),
    Access(Arc<Access>),
    /// The latest first.
    Invitations(Vec<Invited>),
    Configure(Policy),
    /// The addresses of this machine that others may be able to dial, the best first.
    Addresses(Vec<SocketAddr>),
    /// An answer to [`Effect::ResolveHosts`]: the addresses of one host.
    Resolved(Vec<SocketAddr>),
    Packet {
        from: SocketAddr,
        /// The port at which it has arrived.
        local_port: u16,
        packet: Vec<u8>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send a UDP packet, from the same port as the earlier ones of its IP version.
    Send {
        to: SocketAddr,
        packet: Vec<u8>,
    },
    /// No answer is expected any more.
    CloseSockets,
    /// Resolve each of [`Policy::hosts`].
    ResolveHosts,
    Located(Location),
    State(DiscoveryState),
}

pub struct GlobalDiscovery {
    home: LocalNode,
    policy: Policy,
    finder: Finder,
    graph: Arc<View>,
    /// None until it has arrived. Nobody is sought before that.
    access: Option<Arc<Access>>,
    invitations: Vec<Invited>,
    machine_addrs: Vec<SocketAddr>,
    /// The devices that are sought, so that each key agreement is done once.
    pairings: BTreeMap<NodeId, Pairing>,
    has_slept: bool,
    told: Option<DiscoveryState>,
}

impl GlobalDiscovery {
    /// Strangers must not be able to guess `seed`.
    pub fn new(home: LocalNode, policy: Policy, seed: u64) -> GlobalDiscovery {
        GlobalDiscovery {
            finder: Finder::new(home.me, home.listen.port(), home.start_ms, seed),
            home,
            policy,
            graph: Arc::new(View::nothing()),
            access: None,
            invitations: Vec::new(),
            machine_addrs: Vec::new(),
            pairings: BTreeMap::new(),
            has_slept: false,
            told: None,
        }
    }

    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// The inviter, if this device has met no other since it joined.
    fn first_contact(&self) -> Option<FirstContact> {
        let has_met = self.graph.nodes.iter().any(|node| node.id != self.home.me && has_key(node));
        let access = self.access.as_ref()?;
        let is_barred = |id| access.is_removed(id) || access.banned.contains(id);
        self.policy
            .first_contact
            .as_ref()
            .filter(|one| !has_met && !is_barred(&one.inviter))
            .copied()
    }

    fn state(&self) -> DiscoveryState {
        let roster = self.access.as_ref().and_then(|access| access.roster.as_ref());
        // Until the member list arrives, the invitation speaks for it.
        let is_wanted =
            roster.is_some_and(|roster| roster.global_discovery) || self.first_contact().is_some();
        match self.policy.choice {
            Some(false) => DiscoveryState::Refused,
            None if !is_wanted => DiscoveryState::Off,
            _ if self.home.listen.ip().to_canonical().is_loopback() => DiscoveryState::Loopback,
            // The DHT's packets would bypass the proxy.
            _ if self.policy.has_proxy => DiscoveryState::Proxied,
            _ if self.finder.is_failing() => DiscoveryState::Blocked,
            _ if self.finder.is_searching() => DiscoveryState::Searching,
            _ => DiscoveryState::Idle,
        }
    }

    /// The devices that this one cannot reach, and those that it has invited.
    fn targets(&mut self) -> Vec<Target> {
        let me = self.home.me;
        let is_on = self.state().is_on();
        let Some(access) = self.access.as_ref().filter(|access| is_on && !access.is_removed(&me))
        else {
            return Vec::new();
        };
        let mut offline = Vec::from_iter(self.graph.nodes.iter().filter(|node| {
            let may_return = has_key(node) && !node.card.has_word(TEMPORARY);
            node.id != me && !node.state.is_online() && may_return && access.permits(&node.id)
        }));
        offline.sort_by_key(|node| Reverse(node.since_ms));
        let known = std::mem::take(&mut self.pairings);
        let mut targets = Vec::from_iter(self.first_contact().map(|one| one.target(one.inviter)));
        for node in offline.into_iter().take(DEVICES_MAX) {
            let agree =
                || Some(Pairing::of_members(&(self.home.agree)(&node.card.key)?, me, node.id));
            if let Some(pairing) = known.get(&node.id).copied().or_else(agree) {
                self.pairings.insert(node.id, pairing);
                targets.push(Target { pairing, peer: Some(node.id) });
            }
        }
        let invited = self.invitations.iter().map(|Invited { token, newcomer }| match newcomer {
            Some(newcomer) => FirstContact::new(token, me, *newcomer).target(*newcomer),
            None => Target { pairing: Pairing::of_invitation(token, true), peer: None },
        });
        targets.extend(invited.take(INVITATIONS_MAX));
        targets
    }

    /// Follows a change of the settings, the network or this machine.
    fn reconsider(&mut self, now: Time, out: &mut Vec<Effect>) {
        // The card has the port that the router forwards, but only those other addresses that
        // connections have used.
        let card = self.graph.node(&self.home.me).map(|own| &own.card);
        let told = card.iter().flat_map(|card| card.addrs.iter());
        let forwarded = told.filter(|addr| {
            kith_mesh::ip_scope::is_public(addr.ip()) && !self.machine_addrs.contains(addr)
        });
        self.finder.addrs = forwarded.chain(&self.machine_addrs).copied().collect();
        self.finder.low_power = self.policy.low_power;
        let targets = self.targets();
        self.finder.seek(now, &targets, out);
    }
}

/// Whether the card of a node is known, and not only its name.
fn has_key(node: &NodeView) -> bool {
    node.card.id() == node.id
}

impl Core for GlobalDiscovery {
    type Event = Event;
    type Effect = Effect;

    fn handle(&mut self, now: Time, event: Event, out: &mut Vec<Effect>) {
        match event {
            Event::Packet { from, local_port, packet } => {
                self.finder.receive(now, from, local_port, &packet);
                return self.wake(now, out);
            }
            Event::Resolved(addrs) => addrs.into_iter().for_each(|addr| self.finder.add_host(addr)),
            Event::Graph(graph) => self.graph = graph,
            Event::Access(access) => self.access = Some(access),
            Event::Invitations(invitations) => self.invitations = invitations,
            Event::Configure(policy) => {
                if policy.hosts != std::mem::replace(&mut self.policy, policy.clone()).hosts {
                    self.finder.change_dht(now, out);
                }
            }
            Event::Addresses(addrs) => {
                if addrs != std::mem::replace(&mut self.machine_addrs, addrs.clone()) {
                    self.finder.begin_anew(now, out);
                }
            }
        }
        self.reconsider(now, out);
        self.wake(now, out);
    }

    fn next_wake(&self) -> Option<Time> {
        self.finder.next_wake()
    }

    fn wake(&mut self, now: Time, out: &mut Vec<Effect>) {
        if std::mem::take(&mut self.has_slept) {
            self.finder.begin_anew(now, out);
        }
        self.finder.advance(now, out);
        let state = self.state();
        if self.told.replace(state) != Some(state) {
            out.push(Effect::State(state));
        }
    }

    fn read_clock(&mut self, now: Time, reading: ClockReading) {
        self.has_slept |= self.finder.calendar.read(now, reading).slept;
    }

    fn resume(&mut self, _: Time, _: Duration) {
        self.has_slept = true;
    }
}
