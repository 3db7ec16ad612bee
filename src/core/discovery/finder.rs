//! Runs the searches for a set of devices. The daemon uses it, and so does a device that joins.

use std::net::SocketAddr;
use std::time::Duration;

use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::{Calendar, NodeId, Time};

use crate::Effect;
use crate::dht::Dht;
use crate::record::Pairing;
use crate::search::{Search, Turn};

/// The known addresses get this long before strangers are contacted.
const BEGIN_AFTER: Duration = Duration::from_secs(2);
/// Searches begin this far apart, because a burst of packets can fill the table of a home router.
const STAGGER: Duration = Duration::from_secs(1);
/// The longest wait between two polls, by default and in low-power mode.
const POLL_EVERY: Duration = Duration::from_secs(30);
const LOW_POWER_POLL_EVERY: Duration = Duration::from_mins(5);
/// For each further group of this many devices, the wait grows by as much, so that the traffic does
/// not.
const POLLED_TOGETHER: usize = 4;

/// A device to find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Target {
    pub pairing: Pairing,
    /// None for whoever has an invitation.
    pub peer: Option<NodeId>,
}

#[derive(Debug)]
pub struct Finder {
    me: NodeId,
    /// The port on which this device listens.
    port: u16,
    /// The addresses at which it knows itself to listen, the best first.
    pub addrs: Vec<SocketAddr>,
    pub low_power: bool,
    pub calendar: Calendar,
    now: Time,
    rng: SeededRng,
    /// For IPv4 and IPv6.
    dhts: [Dht; 2],
    searches: Vec<Search>,
}

impl Finder {
    /// `start_ms`: the time of day at [`Time`] 0. Strangers must not be able to guess `seed`.
    pub fn new(me: NodeId, port: u16, start_ms: u64, seed: u64) -> Finder {
        let mut rng = SeededRng::new(seed);
        Finder {
            me,
            port,
            addrs: Vec::new(),
            low_power: false,
            calendar: Calendar::new(start_ms),
            now: Time(0),
            dhts: [(); 2].map(|()| Dht::new(rng.below(u64::MAX))),
            rng,
            searches: Vec::new(),
        }
    }

    pub fn is_searching(&self) -> bool {
        !self.searches.is_empty()
    }

    /// Whether no node of the DHT answers.
    pub fn is_failing(&self) -> bool {
        self.is_searching() && self.searches.iter().all(Search::is_failing)
    }

    /// Searches for these devices from now on, the most urgent first.
    pub fn seek(&mut self, now: Time, targets: &[Target], out: &mut Vec<Effect>) {
        let was_searching = self.is_searching();
        self.searches.retain(|search| targets.contains(&search.target));
        if !was_searching && !targets.is_empty() {
            self.dhts.iter_mut().for_each(Dht::begin_anew);
            out.push(Effect::ResolveHosts);
        }
        let mut begins = now + BEGIN_AFTER;
        for target in targets {
            if self.searches.iter().all(|search| search.target != *target) {
                self.searches.push(Search::new(*target, self.calendar.unix_ms(now), begins));
                begins = begins + STAGGER;
            }
        }
        for dht in &mut self.dhts {
            dht.retain(|slot| self.searches.iter().any(|search| search.has_slot(slot)));
        }
        if was_searching && targets.is_empty() {
            out.push(Effect::CloseSockets);
        }
    }

    /// Begins all searches again, because this device may be elsewhere.
    pub fn begin_anew(&mut self, now: Time, out: &mut Vec<Effect>) {
        let targets = Vec::from_iter(self.searches.iter().map(|search| search.target));
        self.seek(now, &[], out);
        self.seek(now, &targets, out);
    }

    /// Forgets all nodes and hosts, because the user has chosen another DHT.
    pub fn change_dht(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.dhts.iter_mut().for_each(Dht::leave);
        self.begin_anew(now, out);
    }

    /// Adds an address of a host through which the DHT is entered.
    pub fn add_host(&mut self, addr: SocketAddr) {
        self.dhts[usize::from(addr.is_ipv6())].add_host(addr);
    }

    /// Takes a packet that has arrived at our port `local_port`.
    pub fn receive(&mut self, now: Time, from: SocketAddr, local_port: u16, packet: &[u8]) {
        let dht = &mut self.dhts[usize::from(from.is_ipv6())];
        if let Some(item) = dht.receive(now, from, local_port, packet) {
            let searches = self.searches.iter_mut().filter(|search| search.has_slot(&item.target));
            searches.for_each(|search| search.take(now, &item));
        }
    }

    /// Does what is due. It must follow each of the calls above.
    pub fn advance(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.now = now;
        let unix_ms = self.calendar.unix_ms(now);
        if self.searches.iter().any(|search| search.is_outdated(unix_ms)) {
            self.begin_anew(now, out);
        }
        self.dhts.iter_mut().for_each(|dht| dht.advance(now, out));
        let groups = self.searches.len().div_ceil(POLLED_TOGETHER) as u32;
        let usual = if self.low_power { LOW_POWER_POLL_EVERY } else { POLL_EVERY * groups };
        let Finder { me, port, addrs, dhts, rng, searches, .. } = self;
        let mut turn = Turn { now, unix_ms, me: *me, port: *port, addrs, dhts, rng, out };
        for search in searches {
            // A person waits for a join.
            let poll_every = if search.target.peer.is_none() { POLL_EVERY } else { usual };
            search.advance(poll_every, &mut turn);
        }
    }

    pub fn next_wake(&self) -> Option<Time> {
        let dhts = self.dhts.iter().filter_map(|dht| dht.next_wake(self.now));
        self.searches.iter().map(Search::next_wake).chain(dhts).min()
    }
}
