//! Connections that have not ended, with the limits on dials and handshakes.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use super::admission::{Admission, Admitted};
use super::counts::EventCounts;
use super::{CloseReason, Effect, Policy};
use crate::proxy::Proxy;
use crate::record::Direction;
use crate::seeded_rng::SeededRng;
use crate::token_bucket::TokenBucket;
use crate::{ConnId, NodeId, Time};

/// How long a dial may be unanswered before it counts as hanging. A hanging dial has probably lost its first packet,
/// which the kernel repeats after 1 s, 3 s and 7 s.
pub(super) const HANGING: Duration = Duration::from_secs(1);
/// The maximum number of dials in a full mesh, hanging ones included, as a multiple of [`DialLimits::dials_max`].
const HANGING_MAX: usize = 4;

/// A connection that has not ended.
#[derive(Debug)]
pub(super) struct Connection {
    pub(super) dir: Direction,
    pub(super) addr: SocketAddr,
    pub(super) since: Time,
    /// The node at the other end: expected before the handshake, proven after it.
    pub(super) peer: Option<NodeId>,
    /// The handshake is complete.
    pub(super) greeted: bool,
    /// Our own address; known after the handshake.
    pub(super) local: Option<SocketAddr>,
    /// The ticket of the request, if a person asked for this dial.
    pub(super) ticket: Option<u64>,
    /// The proxy that the connection goes through.
    pub(super) proxy: Option<Arc<Proxy>>,
    /// Whether both ends dial it. The address of such a connection cannot be dialled again.
    pub(super) is_punched: bool,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct DialLimits {
    /// Maximum number of dials under way. In a full mesh, dials older than [`HANGING`] do not count.
    pub(super) dials_max: usize,
    /// How many more links there may be. In a full mesh this is `None`, because the limit does not apply there.
    pub(super) free_links: Option<usize>,
}

impl DialLimits {
    /// The limits for dials that repeat a failed one. They leave some places to other nodes. Otherwise a few addresses
    /// that never answer would occupy all places.
    pub(super) fn for_retries(self) -> DialLimits {
        DialLimits { dials_max: (self.dials_max * 3 / 4).max(1), ..self }
    }
}

#[derive(Debug)]
pub(super) struct Connections {
    by_id: BTreeMap<ConnId, Connection>,
    next_id: ConnId,
    dial_rate: TokenBucket,
    admission: Admission,
    proxy: Option<Arc<Proxy>>,
    pub(super) counts: EventCounts,
}

impl Connections {
    pub(super) fn new(dials_per_second: u32) -> Connections {
        Connections {
            by_id: BTreeMap::new(),
            next_id: 1,
            dial_rate: TokenBucket::new(dials_per_second, dials_per_second),
            admission: Admission::default(),
            proxy: None,
            counts: EventCounts::default(),
        }
    }

    pub(super) fn set_dials_per_second(&mut self, dials: u32) {
        self.dial_rate = TokenBucket::new(dials, dials);
    }

    pub(super) fn set_proxy(&mut self, proxy: Option<Arc<Proxy>>) {
        self.proxy = proxy;
    }

    pub(super) fn new_id(&mut self) -> ConnId {
        self.next_id += 1;
        self.next_id - 1
    }

    pub(super) fn get(&self, conn: ConnId) -> Option<&Connection> {
        self.by_id.get(&conn)
    }

    pub(super) fn is_punched(&self, conn: ConnId) -> bool {
        self.get(conn).is_some_and(|c| c.is_punched)
    }

    pub(super) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether a connection uses this address of ours.
    pub(super) fn uses(&self, ip: IpAddr) -> bool {
        self.by_id.values().any(|c| c.local.is_some_and(|local| local.ip().to_canonical() == ip))
    }

    pub(super) fn dial(
        &mut self,
        now: Time,
        addr: SocketAddr,
        expect: Option<NodeId>,
        ticket: Option<u64>,
        out: &mut Vec<Effect>,
    ) -> ConnId {
        let conn = self.new_id();
        self.counts.add("dials_begun");
        let proxy = self.proxy.clone().filter(|proxy| proxy.applies_to(addr));
        self.insert(now, conn, Direction::Out, addr, expect, ticket).proxy.clone_from(&proxy);
        out.push(Effect::Dial { conn, addr, expect, proxy });
        conn
    }

    /// Adds a connection that both ends dial at the same moment.
    pub(super) fn meet(
        &mut self,
        now: Time,
        peer: NodeId,
        addr: SocketAddr,
        dir: Direction,
    ) -> ConnId {
        let conn = self.new_id();
        self.insert(now, conn, dir, addr, Some(peer), None).is_punched = true;
        conn
    }

    fn insert(
        &mut self,
        since: Time,
        conn: ConnId,
        dir: Direction,
        addr: SocketAddr,
        peer: Option<NodeId>,
        ticket: Option<u64>,
    ) -> &mut Connection {
        let new = Connection {
            dir,
            addr,
            since,
            peer,
            greeted: false,
            local: None,
            ticket,
            proxy: None,
            is_punched: false,
        };
        self.by_id.entry(conn).or_insert(new)
    }

    /// Takes in an incoming connection, unless there are too many from its address.
    pub(super) fn accept(
        &mut self,
        now: Time,
        (conn, from): (ConnId, SocketAddr),
        policy: &Policy,
        rng: &mut SeededRng,
        out: &mut Vec<Effect>,
    ) {
        let ip = from.ip().to_canonical();
        let same = || self.by_id.values().filter(|c| c.addr.ip().to_canonical() == ip).count();
        if !ip.is_loopback() && same() >= policy.incoming.per_address_max {
            return self.refuse(conn, out);
        }
        self.insert(now, conn, Direction::In, from, None, None);
        self.admission.arrived(conn);
        self.admit(now, policy, rng, out);
    }

    /// Begins the handshakes of incoming connections for which there is room now, and closes those that lose their
    /// place.
    pub(super) fn admit(
        &mut self,
        now: Time,
        policy: &Policy,
        rng: &mut SeededRng,
        out: &mut Vec<Effect>,
    ) {
        let Admitted { begin, evicted } =
            self.admission.admit(now, policy.incoming.pending_max, rng);
        for conn in evicted {
            self.counts.add("handshakes_evicted");
            self.close(conn, CloseReason::Full, out);
        }
        out.extend(begin.into_iter().map(Effect::Admit));
    }

    /// When a handshake may lose its place to a waiting connection. None if no connection waits.
    pub(super) fn next_admission(&self) -> Option<Time> {
        self.admission.next_at()
    }

    /// Whether this is an incoming connection without a complete handshake.
    pub(super) fn is_arriving(&self, conn: ConnId) -> bool {
        self.admission.contains(conn)
    }

    /// Closes an incoming connection before its handshake.
    pub(super) fn refuse(&mut self, conn: ConnId, out: &mut Vec<Effect>) {
        self.counts.add("connections_refused");
        out.push(Effect::Close { conn, bye: CloseReason::Full });
    }

    /// Records that the handshake has proven `peer` to be at the other end. `local` is the address of our end.
    pub(super) fn greeted(
        &mut self,
        now: Time,
        conn: ConnId,
        peer: NodeId,
        local: Option<SocketAddr>,
    ) {
        let Some(connection) = self.by_id.get_mut(&conn) else { return };
        self.admission.succeeded(now, conn);
        connection.peer = Some(peer);
        connection.greeted = true;
        connection.local = local;
    }

    pub(super) fn get_mut(&mut self, conn: ConnId) -> Option<&mut Connection> {
        self.by_id.get_mut(&conn)
    }

    pub(super) fn remove(&mut self, conn: ConnId) -> Option<Connection> {
        self.admission.ended(conn);
        self.by_id.remove(&conn)
    }

    pub(super) fn close(&mut self, conn: ConnId, bye: CloseReason, out: &mut Vec<Effect>) {
        self.remove(conn);
        out.push(Effect::Close { conn, bye });
    }

    /// Closes dials that are not needed.
    pub(super) fn abandon(&mut self, conns: Vec<ConnId>, out: &mut Vec<Effect>) {
        for conn in conns {
            self.close(conn, CloseReason::Duplicate, out);
        }
    }

    /// Whether a connection has had no complete handshake for [`HANGING`].
    pub(super) fn is_hanging(&self, now: Time, conn: ConnId) -> bool {
        self.get(conn).is_some_and(|c| !c.greeted && now.since(c.since) >= HANGING)
    }

    /// When one more dial may begin. None while a dial under way has to end first.
    fn place_at(&self, now: Time, limits: DialLimits) -> Option<Time> {
        // Hole punching has its own limits, and must not hold up any other dial.
        let is_open = |c: &&Connection| c.dir == Direction::Out && !c.greeted && !c.is_punched;
        let open = self.by_id.values().filter(is_open);
        let mut until: Vec<Time> = open.map(|c| c.since + HANGING).collect();
        let DialLimits { dials_max, free_links } = limits;
        let most = free_links.map_or(dials_max * HANGING_MAX, |free| dials_max.min(free));
        if until.len() >= most {
            return None;
        }
        until.retain(|until| free_links.is_some() || *until > now);
        if until.len() < dials_max {
            return Some(Time(0));
        }
        until.sort_unstable();
        Some(until[until.len() - dials_max])
    }

    /// When the limits and the rate allow the next dial. None while a dial under way has to end first.
    pub(super) fn next_dial_at(&self, now: Time, limits: DialLimits) -> Option<Time> {
        self.place_at(now, limits).map(|at| at.max(self.dial_rate.next_at(1)))
    }

    /// Whether the limits leave a place for one more dial.
    pub(super) fn has_place(&self, now: Time, limits: DialLimits) -> bool {
        self.place_at(now, limits).is_some_and(|at| at <= now)
    }

    /// Whether one more dial may begin. If so, the dial is counted for the rate.
    pub(super) fn may_dial(&mut self, now: Time, limits: DialLimits) -> bool {
        self.has_place(now, limits) && self.dial_rate.take(now, 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_dial_leaves_its_place_to_others_in_a_full_mesh_only() {
        let start = Time::from_ms(1000);
        let addr = SocketAddr::from(([192, 0, 2, 1], 8100));
        let (mut conns, mut out) = (Connections::new(64), Vec::new());
        let full = DialLimits { dials_max: 2, free_links: None };
        let partial = DialLimits { dials_max: 2, free_links: Some(8) };
        for _ in 0..2 {
            assert!(conns.may_dial(start, full));
            conns.dial(start, addr, None, None, &mut out);
        }
        assert!(!conns.may_dial(start, full) && !conns.may_dial(start, partial));
        assert_eq!(conns.next_dial_at(start, full), Some(start + HANGING));
        assert_eq!(conns.next_dial_at(start, partial), None);
        let later = start + HANGING;
        assert!(conns.may_dial(later, full) && !conns.may_dial(later, partial));
    }

    #[test]
    fn few_links_left_allow_few_dials() {
        let addr = SocketAddr::from(([192, 0, 2, 1], 8100));
        let (mut conns, mut out) = (Connections::new(64), Vec::new());
        let limits = DialLimits { dials_max: 16, free_links: Some(1) };
        assert!(conns.may_dial(Time(0), limits));
        conns.dial(Time(0), addr, None, None, &mut out);
        assert!(!conns.may_dial(Time(0), limits));
    }
}
