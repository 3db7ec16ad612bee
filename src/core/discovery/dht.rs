//! A client of the DHT of one IP version. The two versions are separate networks.
//!
//! It answers no request and keeps no routing table, so it is silent unless it is given work. It
//! remembers which nodes hold each target, and watching one then takes three packets, not a lookup.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use kith_mesh::Time;
use kith_mesh::ip_scope::is_public;
use kith_mesh::seeded_rng::SeededRng;

use crate::Effect;
use crate::krpc::{Answer, Contact, DhtId, Item, Query, Response, Transaction};
use crate::lookup::{HOLDERS, Holder, Lookup};
use crate::votes::{Outside, Votes};

/// How long an answer may take.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Number of holders that one poll asks.
pub const POLLED: usize = 3;
/// How long a token is used. Nodes accept one for five to ten minutes.
const TOKEN_LASTS: Duration = Duration::from_mins(4);
/// Maximum number of nodes at which a lookup begins.
const CONTACTS_MAX: usize = 64;
/// After this time without an answer, those nodes may all be gone.
const CONTACTS_LAST: Duration = Duration::from_mins(10);
/// Maximum number of first hosts.
const HOSTS_MAX: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    /// To learn first nodes from a host.
    Entry,
    Lookup,
    Poll,
}

#[derive(Debug)]
struct Request {
    to: SocketAddr,
    target: DhtId,
    purpose: Purpose,
    until: Time,
}

/// The result of a lookup.
#[derive(Debug)]
struct Holders {
    /// The next ones to poll first.
    nodes: VecDeque<Holder>,
    tokens_until: Time,
    /// The number of the item that they were last given.
    stored: Option<i64>,
}

/// An item that a node has returned. Anybody may have made it.
#[derive(Debug)]
pub struct Returned {
    pub target: DhtId,
    pub seq: i64,
    pub value: Vec<u8>,
}

#[derive(Debug)]
pub struct Dht {
    rng: SeededRng,
    id: DhtId,
    hosts: VecDeque<SocketAddr>,
    /// The nodes that have answered, the latest first.
    contacts: VecDeque<Contact>,
    contacts_until: Time,
    requests: BTreeMap<Transaction, Request>,
    lookups: BTreeMap<DhtId, Lookup>,
    holders: BTreeMap<DhtId, Holders>,
    votes: Votes,
}

impl Dht {
    pub fn new(seed: u64) -> Dht {
        Dht {
            rng: SeededRng::new(seed),
            id: DhtId::default(),
            hosts: VecDeque::new(),
            contacts: VecDeque::new(),
            contacts_until: Time(0),
            requests: BTreeMap::new(),
            lookups: BTreeMap::new(),
            holders: BTreeMap::new(),
            votes: Votes::default(),
        }
    }

    fn random<const N: usize>(&mut self) -> [u8; N] {
        std::array::from_fn(|_| self.rng.below(256) as u8)
    }

    /// Forgets what depends on where this device is. The new id keeps nodes from recognizing it.
    pub fn begin_anew(&mut self) {
        self.id = self.random();
        self.votes = Votes::default();
        self.retain(|_| false);
    }

    /// Forgets all nodes, because the user has chosen another DHT.
    pub fn leave(&mut self) {
        self.hosts.clear();
        self.contacts.clear();
    }

    /// Ends all work on other targets.
    pub fn retain(&mut self, is_wanted: impl Fn(&DhtId) -> bool) {
        self.requests.retain(|_, request| is_wanted(&request.target));
        self.lookups.retain(|target, _| is_wanted(target));
        self.holders.retain(|target, _| is_wanted(target));
    }

    /// Adds a host through which the DHT is entered.
    pub fn add_host(&mut self, addr: SocketAddr) {
        self.hosts.retain(|known| *known != addr);
        self.hosts.push_front(addr);
        self.hosts.truncate(HOSTS_MAX);
    }

    pub fn outside(&self) -> Option<Outside> {
        self.votes.outside
    }

    pub fn is_looking_up(&self, target: &DhtId) -> bool {
        self.lookups.contains_key(target)
    }

    /// The number of a target's holders that still answer.
    pub fn holders(&self, target: &DhtId) -> usize {
        self.holders.get(target).map_or(0, |holders| holders.nodes.len())
    }

    /// Finds the holders of a target again, and reads their items.
    pub fn look_up(&mut self, now: Time, target: DhtId, out: &mut Vec<Effect>) {
        self.retain(|other| *other != target);
        let mut lookup = Lookup::new(target);
        self.contacts.iter().for_each(|node| lookup.add(*node));
        self.lookups.insert(target, lookup);
        if self.contacts.len() < HOLDERS || now >= self.contacts_until {
            for host in self.hosts.clone() {
                self.ask(now, host, target, Purpose::Entry, Query::FindNode(target), out);
            }
        }
        self.advance(now, out);
    }

    /// Asks the next few holders for an item that is newer than `known`.
    pub fn poll(&mut self, now: Time, target: DhtId, known: Option<i64>, out: &mut Vec<Effect>) {
        let Some(Holders { nodes, .. }) = self.holders.get_mut(&target) else { return };
        let next = Vec::from_iter(nodes.iter().take(POLLED).map(|holder| holder.addr));
        nodes.rotate_left(next.len());
        for addr in next {
            self.ask(now, addr, target, Purpose::Poll, Query::Get { target, known }, out);
        }
    }

    /// Gives an item to the holders that lack it. Returns false if that needs a new lookup.
    pub fn store(&mut self, now: Time, target: DhtId, item: &Item, out: &mut Vec<Effect>) -> bool {
        let holders = self.holders.get_mut(&target);
        let Some(holders) = holders.filter(|holders| holders.stored != Some(item.seq)) else {
            return true;
        };
        if now >= holders.tokens_until {
            return false;
        }
        holders.stored = Some(item.seq);
        // The answers are not needed: the next round repairs any loss.
        for Holder { addr, token } in holders.nodes.clone() {
            let packet = Query::Put { token: &token, item }.encode(self.random(), &self.id);
            out.push(Effect::Send { to: addr, packet });
        }
        true
    }

    fn ask(
        &mut self,
        now: Time,
        to: SocketAddr,
        target: DhtId,
        purpose: Purpose,
        query: Query,
        out: &mut Vec<Effect>,
    ) {
        let transaction = self.random();
        self.requests.insert(transaction, Request { to, target, purpose, until: now + TIMEOUT });
        out.push(Effect::Send { to, packet: query.encode(transaction, &self.id) });
    }

    /// Takes a packet that has arrived at our port `local_port`.
    pub fn receive(
        &mut self,
        now: Time,
        from: SocketAddr,
        local_port: u16,
        packet: &[u8],
    ) -> Option<Returned> {
        let Response { transaction, seen_at, answer } = Response::decode(packet, from)?;
        self.requests.get(&transaction).filter(|request| request.to == from)?;
        let request = self.requests.remove(&transaction)?;
        if let Some(seen_at) = seen_at {
            self.count_vote(from, seen_at, local_port);
        }
        let Some(Answer { id, nodes, token, item }) = answer else {
            self.failed(&request);
            return None;
        };
        let sender = Contact { id, addr: from };
        if token.is_some() {
            self.contacts.retain(|known| known.addr != from);
            self.contacts.push_front(sender);
            self.contacts.truncate(CONTACTS_MAX);
            self.contacts_until = now + CONTACTS_LAST;
        }
        if let Some(lookup) = self.lookups.get_mut(&request.target) {
            if request.purpose == Purpose::Lookup {
                lookup.ended(from, token);
            }
            let named = nodes.into_iter().filter(|node| may_name(from, node.addr));
            named.chain([sender]).for_each(|node| lookup.add(node));
        }
        item.map(|(seq, value)| Returned { target: request.target, seq, value })
    }

    fn count_vote(&mut self, from: SocketAddr, seen_at: SocketAddr, local_port: u16) {
        let before = self.outside();
        self.votes.add(from.ip(), seen_at, local_port);
        if before.is_some() && self.outside() != before {
            // A token is valid only for the address that has asked for it.
            self.holders.values_mut().for_each(|holders| holders.tokens_until = Time(0));
        }
    }

    fn failed(&mut self, Request { to, target, purpose, .. }: &Request) {
        self.contacts.retain(|known| known.addr != *to);
        match (purpose, self.lookups.get_mut(target), self.holders.get_mut(target)) {
            (Purpose::Lookup, Some(lookup), _) => lookup.ended(*to, None),
            (Purpose::Poll, _, Some(holders)) => holders.nodes.retain(|holder| holder.addr != *to),
            _ => {}
        }
    }

    /// Gives up late requests, and takes each lookup a step further.
    pub fn advance(&mut self, now: Time, out: &mut Vec<Effect>) {
        let late = self.requests.extract_if(.., |_, request| request.until <= now);
        for (_, request) in Vec::from_iter(late) {
            self.failed(&request);
        }
        for (target, mut lookup) in std::mem::take(&mut self.lookups) {
            while let Some(addr) = lookup.ask_next(now) {
                self.ask(
                    now,
                    addr,
                    target,
                    Purpose::Lookup,
                    Query::Get { target, known: None },
                    out,
                );
            }
            let is_awaiting = self.requests.values().any(|request| request.target == target);
            match lookup.holders(now).filter(|nodes| nodes.len() == HOLDERS || !is_awaiting) {
                Some(nodes) if nodes.is_empty() => self.contacts_until = Time(0),
                Some(nodes) => {
                    let tokens_until = now + TOKEN_LASTS;
                    let holders = Holders { nodes: nodes.into(), tokens_until, stored: None };
                    self.holders.insert(target, holders);
                }
                None => _ = self.lookups.insert(target, lookup),
            }
        }
    }

    /// When [`Dht::advance`] has work, if it was last called at `now`.
    pub fn next_wake(&self, now: Time) -> Option<Time> {
        let slow = self.lookups.values().flat_map(|lookup| lookup.awaited(now));
        self.requests.values().map(|request| request.until).chain(slow).min()
    }
}

/// Whether a node may send us to an address. A stranger must not aim our packets at the LAN.
fn may_name(node: SocketAddr, addr: SocketAddr) -> bool {
    // An IPv4 address in the form of IPv6 belongs to the other DHT.
    let is_plain = addr.ip().to_canonical() == addr.ip() && !addr.ip().is_multicast();
    addr.port() != 0 && is_plain && (is_public(addr.ip()) || !is_public(node.ip()))
}
