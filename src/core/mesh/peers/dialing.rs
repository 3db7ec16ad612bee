//! Which nodes are dialled, and when.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use sha2::{Digest, Sha256};

use super::addresses::is_dialable;
use super::backoff::Backoff;
use super::connections::DialLimits;
use super::known_peers::{KnownPeer, KnownPeers, LinkState};
use super::race::DialRace;
use super::reasons::NEEDS_UPGRADE;
use super::seeds::{OWN_ADDRESS, SeedTiming};
use super::{CloseReason, ConnectionEnd, Effect, LanEvent, LinkDownReason, Peers};
use crate::access::Access;
use crate::address_book::AddressBook;
use crate::graph::NodeChange;
use crate::neighbor_selection::MeshMode;
use crate::record::Record;
use crate::view::NodeState;
use crate::{NodeId, Time, trust};

/// How many nodes in each part of a split network dial lost nodes at the same time.
const HEALERS: usize = 3;
/// With nobody to dial, the timer only ends old warnings, and waits this much longer.
const COMPLETE_REST: Duration = Duration::from_secs(60);
/// After a link broke, the peer is dialled at once. If this dial is reset, the next one follows after this wait.
const DYING: Duration = Duration::from_millis(20);
/// After this time, a young node knows how large the network is. Until then, in mode auto, it makes no more links than
/// it needs in a large network.
const SIZE_KNOWN_AFTER: Duration = Duration::from_secs(1);
/// After its first link, a node in a partial mesh dials no seeds for this long. Meanwhile it learns from the graph
/// which seeds need no dial.
const NEWS_WITHIN: Duration = Duration::from_secs(10);

/// Whether the seeds of the node `id` need no dial, because the node is alive in the graph, linked, being dialled, or
/// not allowed to link. If the node said goodbye, its seeds are still dialled: when it comes back, it may know no other
/// node and wait for us.
fn is_settled(known: &KnownPeers, book: &AddressBook, id: &NodeId) -> bool {
    let settled = |peer: &KnownPeer| {
        peer.alive || peer.up().is_some() || peer.held || !peer.dials.race.is_over()
    };
    known.get(id).is_some_and(settled) || book.banned.contains_key(id)
}

/// Whether a node should be dialled at the addresses that it announces on the local network. This is the case if the
/// node is not alive in the graph, or if dials to its known addresses have failed.
fn is_sought_on_lan(known: &KnownPeers, access: &Access, book: &AddressBook, id: &NodeId) -> bool {
    let lost = |peer: &KnownPeer| {
        let dials = &peer.dials;
        let unreached = !peer.alive || dials.backoff.fails() > 0;
        peer.is_idle() && !peer.held && !dials.rebuffed && unreached
    };
    trust::admit(access, book, id, known.label(id)).is_ok() && known.get(id).is_none_or(lost)
}

/// Events that decide which nodes are dialled.
impl Peers {
    /// Records the states and cards of nodes from the graph, and plans dials to these nodes.
    pub(super) fn graph_changed(&mut self, now: Time, nodes: &[NodeChange], out: &mut Vec<Effect>) {
        for record in nodes.iter().filter_map(|node| node.card.as_ref()) {
            if let Some(card) = record.card() {
                self.apply_successions(now, &record.id(), card, out);
            }
        }
        let (young, partial) = (self.status.is_young(now), self.status.partial);
        let is_alive = |node: &NodeChange| node.state.is_online();
        for node in nodes.iter().filter(|node| is_alive(node)) {
            if let Some(peer) = self.known.get_mut(&node.id) {
                peer.dormant = false;
            }
            if self.known.take_sought(&node.id)
                && self.known.get_or_add(now, node.id, &self.policy, partial).is_some()
            {
                self.need_link(now, node.id, Vec::new());
            }
        }
        let mut begun = self.known.links() + self.dials_begun(now);
        let most = self.links_at_start(nodes);
        let (me, mut given_up) = (self.home.me, Vec::new());
        for node in nodes.iter().filter(|node| node.id != me) {
            let alive = is_alive(node);
            // The graph may know a node whose card has not arrived yet.
            let card = node.card.as_ref().and_then(Record::card);
            let wait = match young {
                true if begun >= most => self.rng.between(SIZE_KNOWN_AFTER, 2 * SIZE_KNOWN_AFTER),
                true => Duration::ZERO,
                false => self.rng.between(Duration::from_millis(50), Duration::from_millis(300)),
            };
            if alive
                && partial
                && let Some(card) = card
            {
                self.seeds.card_seen(now, card, &mut self.rng);
            }
            let persists = self.persists(now, &node.id);
            let peer = match partial {
                // In a partial mesh, nodes that are not in `known` are not added to it.
                true => self.known.get_mut(&node.id),
                false => self.known.get_or_add(now, node.id, &self.policy, partial),
            };
            let Some(peer) = peer else { continue };
            let moved = card.is_some_and(|card| peer.learn(card));
            if alive && !peer.alive && partial {
                // Cancels a dial that was planned while the node was lost.
                peer.dials.next = None;
            }
            if alive && (moved || !peer.alive) {
                peer.left = false;
                peer.dials.rebuffed = false;
                peer.dials.backoff = Backoff::new(self.policy.peers.delay);
                if persists && matches!(peer.link, LinkState::Down) && !peer.held {
                    peer.dials.next = Some(now + wait);
                    begun += 1;
                }
                // A dial may have hung since the network was split. It is given up, because the kernel repeats the
                // first packet of a dial only after seconds.
                let hangs = |conn| self.conns.is_hanging(now, conn);
                if peer.dials.race.dialing().is_some_and(hangs) {
                    given_up.extend(peer.dials.race.stop());
                }
            }
            if node.state == NodeState::Left {
                peer.left = true;
                if !peer.awaited && self.access.roster.is_none() {
                    peer.dials.next = None;
                }
            }
            peer.was_online |= alive;
            if peer.alive != alive {
                peer.alive = alive;
                peer.alive_changed = now;
                peer.referred = false;
                peer.dials.forget_full();
                let text = if alive { "now online" } else { "now offline" };
                self.known.note(now, node.id, text);
            }
            if moved {
                self.remember_addrs(&node.id, out);
            }
        }
        self.conns.abandon(given_up, out);
        self.expel_impostors(now, out);
    }

    /// How many links a young node makes before it knows how large the network is.
    fn links_at_start(&self, nodes: &[NodeChange]) -> usize {
        let plan = &self.policy.plan;
        let alive = self.known.iter().filter(|(_, peer)| peer.alive).count();
        match plan.mode {
            MeshMode::Auto if alive.max(nodes.len()) <= plan.most() => plan.most(),
            MeshMode::Auto => plan.at_once(),
            MeshMode::Full | MeshMode::Partial => usize::MAX,
        }
    }

    /// Dials a node at once because a service needs a link with it. The node is not dialled if a person closed the
    /// link, one end refused the other, or the node said goodbye and is not a member.
    pub(super) fn need_link(&mut self, now: Time, id: NodeId, mut addrs: Vec<SocketAddr>) {
        addrs.retain(is_dialable);
        if id == self.home.me {
            return;
        }
        let dormant = self.absent.card(&id).cloned();
        if addrs.is_empty() && dormant.is_none() && self.known.get(&id).is_none() {
            return self.known.seek(id);
        }
        let partial = self.status.partial;
        let Some(peer) = self.known.get_or_add(now, id, &self.policy, partial) else { return };
        if let Some(card) = dormant {
            peer.dormant = !peer.alive;
            peer.learn(&card);
        }
        peer.addrs.suggest(&addrs);
        peer.demand.request(now, peer.up().is_some());
        if now < peer.dials.full_until {
            peer.demand.dial_failed();
        }
        let has_gone = peer.left && self.access.roster.is_none();
        if peer.is_idle() && !peer.held && !has_gone && !peer.dials.rebuffed {
            peer.dials.next = Some(now);
        }
    }

    /// Handles a change in the announcements on the local network.
    pub(super) fn lan_event(&mut self, now: Time, event: LanEvent) {
        let (me, shortest) = (&self.home.me, self.policy.peers.delay);
        let is_known = |id: &NodeId| {
            let near = |peer: &KnownPeer| peer.alive || !matches!(peer.link, LinkState::Down);
            self.known.get(id).is_some_and(near)
        };
        if self.lan.handle(now, event, me, shortest, &mut self.rng, is_known) {
            self.conns.counts.add("sighted");
        }
    }

    /// Dials a node that cannot dial us and has asked to be dialled.
    pub(super) fn dial_back_requested(&mut self, now: Time, record: &Record) {
        let (id, Some(card)) = (record.id(), record.card()) else { return };
        if id == self.home.me || self.status.leaving {
            return;
        }
        let admitted = trust::admit(&self.access, &self.book, &id, &card.label).is_ok();
        let Some(peer) = self.known.get_mut(&id).filter(|_| admitted) else { return };
        if !peer.demand.may_answer(now) || !peer.may_be_dialled() {
            return;
        }
        peer.addrs.learn(&card.addrs);
        peer.demand.answer(now);
        peer.dials.next = Some(now);
        let text =
            "it cannot connect to this node, and requested a reverse connection through a neighbor";
        self.known.note(now, id, text);
    }

    /// Records the changed addresses of this machine. If there is a new address and no link, all known nodes are
    /// dialled, because they may be reachable again.
    pub(super) fn interfaces_changed(
        &mut self,
        now: Time,
        addrs: BTreeSet<IpAddr>,
        out: &mut Vec<Effect>,
    ) {
        if self.local_addrs.set_interfaces(addrs.clone()) {
            self.close_stranded_links(now, &addrs, out);
            self.public.forget();
            self.forget_answers();
            if self.known.links() == 0 {
                self.network_changed(now);
            }
        }
        self.update_local_addrs(None, out);
    }

    /// Dials all known nodes, with short waits between the dials.
    pub(super) fn network_changed(&mut self, now: Time) {
        for (_, peer) in self.known.iter_mut() {
            peer.dials.backoff.shorten(self.policy.peers.delay);
        }
        self.seeds.network_changed(now);
        self.status.network_changed(now);
        self.wake_everyone(now);
    }

    /// Moves planned dials to now. Called when other nodes can probably be reached again: this node has its first link
    /// after a time without links, or a new address. A dial stays as planned if one end closed the last link or dial
    /// between the two nodes on purpose.
    pub(super) fn wake_everyone(&mut self, now: Time) {
        if !self.status.may_wake_everyone(now) {
            return;
        }
        for (_, peer) in self.known.iter_mut() {
            if peer.dials.next.is_some() && !peer.dials.rebuffed {
                peer.dials.next = Some(now);
            }
        }
        self.seeds.dial_soon(now);
    }

    /// Plans immediate dials to nodes that refused a link, were refused, or had no planned dial. Called after the rules
    /// or the kind of mesh have changed.
    pub(super) fn reconsider(&mut self, now: Time) {
        self.seeds.retry_refused(now);
        if self.status.partial {
            return;
        }
        for (id, peer) in self.known.iter_mut() {
            let idle = peer.up().is_none() && peer.dials.race.is_over();
            if idle
                && !self.access.is_removed(id)
                && !peer.held
                && !peer.left
                && !peer.dormant
                && peer.addrs.first().is_some()
            {
                let planned = peer.dials.next.filter(|_| !peer.dials.rebuffed);
                peer.dials.next = planned.or(Some(now));
            }
        }
    }

    /// Updates the seeds to the addresses that the configured names lead to.
    pub(super) fn follow_seed_names(&mut self, now: Time) {
        self.seeds.follow_names(now, |id| is_settled(&self.known, &self.book, id));
    }

    /// Forgets which node answered at which address.
    pub(super) fn forget_answers(&mut self) {
        for (_, peer) in self.known.iter_mut() {
            peer.addrs.clear_avoided();
        }
        self.seeds.forget_myself();
    }
}

/// What follows from a failed dial.
impl Peers {
    /// Handles a failed dial to a peer. The other addresses of the peer are tried, unless the peer itself ended the
    /// dial.
    pub(super) fn dial_failed(
        &mut self,
        now: Time,
        id: NodeId,
        addr: SocketAddr,
        how: ConnectionEnd,
        out: &mut Vec<Effect>,
    ) {
        if let ConnectionEnd::WrongIdentity { found } = how {
            self.answered_by_another(now, id, addr, found);
        }
        let Some(peer) = self.known.get_mut(&id) else { return };
        peer.demand.dial_failed();
        let answered = matches!(
            how,
            ConnectionEnd::Said(..) | ConnectionEnd::WrongNetwork | ConnectionEnd::Outdated { .. }
        );
        let broken = peer.broken_until().is_some();
        let dying = broken && how == ConnectionEnd::Lost;
        if peer.dials.race.is_over() || answered || dying {
            self.conns.abandon(peer.dials.race.stop(), out);
            self.all_dials_failed(now, id, addr, how, out);
        } else if broken && is_gone(&how) {
            self.broken_link_gone(now, id, &self.explain(&how, addr), out);
        }
    }

    /// Plans the next dial after all dials to a peer have failed.
    fn all_dials_failed(
        &mut self,
        now: Time,
        id: NodeId,
        addr: SocketAddr,
        how: ConnectionEnd,
        out: &mut Vec<Effect>,
    ) {
        let text = match how {
            ConnectionEnd::WrongIdentity { found } if found == self.home.me => {
                format!(
                    "its address {addr} is also this node's own, so it has to connect to this node"
                )
            }
            _ => self.explain(&how, addr),
        };
        if self.known.is_linked(&id) {
            // A link came up in another way while this address was silent.
            return;
        }
        if matches!(how, ConnectionEnd::Said(CloseReason::Full | CloseReason::Surplus, _)) {
            self.rest(now, id);
        }
        // A refusal is evidence also after other failures, but only once.
        let is_new_refusal = how.is_on_purpose()
            && self.known.get(&id).is_some_and(|peer| peer.problem.as_ref() != Some(&text));
        match how {
            ConnectionEnd::Said(bye, _) if bye.is_decision() => {
                self.turned_away(id, bye, &text, out)
            }
            ConnectionEnd::Outdated { .. } => self.found_outdated(now, id),
            _ => {}
        }
        let Some(peer) = self.known.get_mut(&id) else { return };
        peer.dials.backoff.fail();
        peer.dials.rebuffed = how.is_on_purpose();
        peer.problem = match how {
            ConnectionEnd::Said(CloseReason::Duplicate | CloseReason::Leaving, _) => None,
            // A peer that said goodbye is expected not to answer.
            _ if peer.left && !how.is_on_purpose() => None,
            _ => Some(text.clone()),
        };
        let broken = peer.broken_until().is_some();
        if broken && is_gone(&how) {
            self.broken_link_gone(now, id, &text, out);
        } else if broken && how == ConnectionEnd::Lost {
            // When a process ends, it closes its links before its listening socket. Another dial in a moment shows
            // whether the process has ended.
            peer.dials.next = Some(now + DYING);
            return;
        } else if is_new_refusal || peer.dials.backoff.fails() == 1 && text != NEEDS_UPGRADE {
            self.known.note(now, id, format!("connection failed: {text}"));
        }
        let shortest = self.policy.peers.delay;
        self.retry_later(now, id, if how.is_on_purpose() { shortest * 100 } else { shortest });
    }

    /// Reports a broken link as gone, because the redial showed that the node does not listen any more.
    fn broken_link_gone(&mut self, now: Time, id: NodeId, text: &str, out: &mut Vec<Effect>) {
        if let Some(peer) = self.known.get_mut(&id) {
            peer.link = LinkState::Down;
        }
        self.known.note(now, id, format!("reconnecting immediately: {text}"));
        self.down(id, LinkDownReason::Gone, out);
    }

    /// Handles an answer from the wrong node: `found` answered at an address of the peer `id`. The address is not
    /// dialled for `id` for a while. If `found` is known and has no link, it is dialled at this address, which may
    /// belong to it now.
    fn answered_by_another(&mut self, now: Time, id: NodeId, addr: SocketAddr, found: NodeId) {
        let own = found == self.home.me && self.known.links() > 0;
        let wait = if own { OWN_ADDRESS } else { self.policy.peers.delay_max };
        if let Some(peer) = self.known.get_mut(&id) {
            peer.addrs.avoid(addr, now + wait);
        }
        let persists = self.persists(now, &found);
        let Some(peer) = self.known.get_mut(&found) else { return };
        if persists
            && peer.up().is_none()
            && trust::admit(&self.access, &self.book, &found, &peer.label).is_ok()
            && peer.addrs.found_at(now, addr)
            && peer.may_be_dialled()
            && !peer.dials.rebuffed
        {
            peer.dials.next = Some(now);
        }
    }

    /// Plans the next dial to a peer after the wait from [`Backoff::next_for_node`].
    pub(super) fn retry_later(&mut self, now: Time, id: NodeId, at_least: Duration) {
        let pinned = self.book.trusted.contains(&id) || self.seeds.contains(&id);
        let persists = self.persists(now, &id);
        let has_gone = self.known.get(&id).is_some_and(|peer| self.has_gone(peer));
        let is_off = !pinned && self.is_long_off(now, &id);
        let Some(peer) = self.known.get_mut(&id) else { return };
        let backoff = &mut peer.dials.backoff;
        if is_off {
            backoff.slow_down(&self.policy);
        }
        let urgent = pinned || peer.awaited;
        let next = now + backoff.next_for_node(&self.policy, urgent, at_least, &mut self.rng);
        let dial = persists && !peer.held && (!has_gone || peer.awaited) && !self.status.leaving;
        peer.dials.next = dial.then_some(next);
        peer.dials.rests_until = peer.dials.rests_until.max(Some(next));
    }
}

fn is_gone(how: &ConnectionEnd) -> bool {
    matches!(how, ConnectionEnd::Refused | ConnectionEnd::WrongIdentity { .. })
}

/// Dials and requests that are due.
impl Peers {
    /// Begins the dials that are due, as far as the limits allow. Peers with fewer failed dials go first. Among peers
    /// with equally many, the order is random.
    pub(super) fn dial_due(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.status.leaving {
            return;
        }
        let limits = self.dial_limits();
        self.seeds.dial_due(
            self.seed_timing(now),
            |id| is_settled(&self.known, &self.book, id),
            &mut self.rng,
            |addr| {
                // The dial expects no particular node: in another home network, the same private address belongs to
                // another machine.
                let may = self.conns.may_dial(now, limits);
                may.then(|| self.conns.dial(now, addr, None, None, out))
            },
        );
        for (_, peer) in self.known.iter_mut() {
            peer.addrs.expire_avoided(now);
        }
        self.dial_next_addresses(now, limits, out);
        self.dial_peers(now, limits, out);
        self.lan.dial_due(
            now,
            &mut self.rng,
            |id| is_sought_on_lan(&self.known, &self.access, &self.book, id),
            |addr, id, again| {
                let may = !again || self.conns.has_place(now, limits.for_retries());
                let may = may && self.conns.may_dial(now, limits);
                may.then(|| self.conns.dial(now, addr, Some(id), None, out))
            },
        );
    }

    /// Dials the next address of every peer to which the last dial has failed or is unanswered.
    fn dial_next_addresses(&mut self, now: Time, limits: DialLimits, out: &mut Vec<Effect>) {
        for id in self.known.ids(|peer| peer.next_address_at().is_some_and(|at| at <= now)) {
            if !self.conns.may_dial(now, limits) {
                return;
            }
            self.dial_next_address(now, id, out);
        }
    }

    fn dial_next_address(&mut self, now: Time, id: NodeId, out: &mut Vec<Effect>) {
        if let Some(peer) = self.known.get_mut(&id)
            && let Some(addr) = peer.dials.race.next()
        {
            let conn = self.conns.dial(now, addr, Some(id), None, out);
            peer.dials.race.begun(now, conn);
        }
    }

    fn dial_peers(&mut self, now: Time, limits: DialLimits, out: &mut Vec<Effect>) {
        let mut ids = self.known.ids(|peer| {
            let due = peer.dials.due_at().is_some_and(|at| now >= at);
            due && peer.up().is_none() && peer.dials.race.is_over()
        });
        self.rng.shuffle(&mut ids);
        ids.sort_by_key(|id| self.known.get(id).map_or(0, |peer| peer.dials.backoff.fails()));
        for id in ids {
            let Some(peer) = self.known.get_mut(&id) else { continue };
            if trust::admit(&self.access, &self.book, &id, &peer.label).is_err() {
                // A link to this peer would be refused after the handshake.
                peer.dials.next = None;
                continue;
            }
            if peer.dials.times_full > 0 && self.carried.link(&id).is_some() {
                // The new link would replace the carried one before the peer refuses it.
                self.retry_later(now, id, self.policy.peers.delay_max);
                continue;
            }
            let again = peer.dials.backoff.fails() > 0;
            if again && !self.conns.has_place(now, limits.for_retries())
                || !self.conns.may_dial(now, limits)
            {
                return;
            }
            if !self.dial_peer(now, id, out)
                && let Some(peer) = self.known.get_mut(&id)
            {
                peer.dials.next = peer.addrs.next_allowed_at();
                if self.has_host(&id) {
                    // The name may have no address at the moment.
                    self.retry_later(now, id, self.policy.peers.delay);
                }
            }
        }
    }

    /// Dials this peer now. Returns false if the peer has no address to dial.
    pub(super) fn dial_peer(&mut self, now: Time, id: NodeId, out: &mut Vec<Effect>) -> bool {
        self.look_up_hosts(now, id, out);
        let Some(peer) = self.known.get_mut(&id) else { return false };
        let race = DialRace::over(peer.addrs.to_dial());
        if race.is_over() {
            return false;
        }
        peer.dials.race = race;
        peer.dials.next = None;
        self.dial_next_address(now, id, out);
        true
    }

    pub(super) fn dial_limits(&self) -> DialLimits {
        let free = || self.links_max().saturating_sub(self.known.links());
        let free_links = self.status.partial.then(free);
        DialLimits { dials_max: self.policy.outgoing.dials_max, free_links }
    }

    fn seed_timing(&self, now: Time) -> SeedTiming {
        let alone = self.known.links() == 0;
        // In a large network, one link to any node is enough at first. Dials to seeds wait until news of the seeds has
        // had time to arrive over this link.
        let joining = self.status.first_link.filter(|_| self.status.partial && !alone);
        SeedTiming {
            now,
            alone,
            not_before: joining.map_or(Time(0), |at| at + NEWS_WITHIN),
            all_at_once: self.policy.plan.mode == MeshMode::Full,
        }
    }

    /// When to ask a peer to dial us, if a service needs the peer and dials to it fail or hang.
    fn dial_back_at(&self, peer: &KnownPeer) -> Option<Time> {
        let unwanted = peer.held || peer.left || peer.dials.rebuffed;
        if unwanted || !matches!(peer.link, LinkState::Down) {
            return None;
        }
        let dialing = peer.dials.race.dialing().and_then(|conn| self.conns.get(conn));
        peer.demand.dial_back_due(!peer.addrs.to_dial().is_empty(), dialing.map(|c| c.since))
    }

    /// Asks peers to dial us if a service needs them and they cannot be dialled. Neighbors pass the requests on.
    pub(super) fn ask_for_dial_backs(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.status.leaving {
            return;
        }
        for id in self.known.ids(|peer| self.dial_back_at(peer).is_some_and(|at| now >= at)) {
            let Some(peer) = self.known.get_mut(&id) else { continue };
            if trust::admit(&self.access, &self.book, &id, &peer.label).is_err() {
                // A link from this peer would be refused after the handshake.
                peer.demand.end_request();
                continue;
            }
            peer.demand.ask_for_dial_back(now);
            let text = "not reachable; requesting a reverse connection through a neighbor";
            self.known.note(now, id, text);
            out.push(Effect::RequestDialBack(id));
        }
    }

    /// Plans a dial to a random lost peer if this node is one of the [`HEALERS`] in its part of the network. Every
    /// minute, other nodes take this role.
    pub(super) fn heal(&mut self, now: Time, out: &mut Vec<Effect>) {
        if !self.status.heals(now, self.policy.low_power) {
            return;
        }
        let alone = self.known.links() == 0;
        self.forget_expired(now, out);
        self.dial_dormant(now, alone, out);
        // In a partial mesh, the core `Topology` advises which lost node to dial.
        if self.status.partial {
            return;
        }
        let minute = self.known.calendar.unix_ms(now) / 60_000;
        let rank = |id: &NodeId| {
            let sha = Sha256::new().chain_update(id.0).chain_update(minute.to_le_bytes());
            <[u8; 32]>::from(sha.finalize())
        };
        let mine = rank(&self.home.me);
        let alive = self.known.iter().filter(|(_, peer)| peer.alive);
        if alive.filter(|(id, _)| rank(id) < mine).take(HEALERS).count() >= HEALERS {
            return;
        }
        let mut lost: Vec<_> = self.known.iter().collect();
        lost.retain(|(id, peer)| {
            !peer.alive
                && !peer.dials.rebuffed
                && peer.is_idle()
                && !peer.held
                && self.may_heal(peer, alone)
                && !peer.addrs.to_dial().is_empty()
                && trust::admit(&self.access, &self.book, id, &peer.label).is_ok()
        });
        let pick = lost.get(self.rng.index(lost.len())).map(|(id, _)| **id);
        if let Some(peer) = pick.and_then(|id| self.known.get_mut(&id)) {
            peer.dials.next = Some(now);
        }
    }

    pub(super) fn next_due(&self) -> Option<Time> {
        let broken = self.known.iter().filter_map(|(_, peer)| peer.broken_until()).min();
        let rest = if self.misses_nobody() { COMPLETE_REST } else { Duration::ZERO };
        let heal = self.status.next_heal().map(|at| self.status.now.max(at + rest));
        let requests = self.requests.next_due();
        if self.status.leaving {
            return [broken, requests].into_iter().flatten().min();
        }
        let dial_back = self.known.iter().filter_map(|(_, peer)| self.dial_back_at(peer)).min();
        let lookup = self.seeds.names.next_lookup(self.known.links() == 0);
        let ways = self.known.iter().filter_map(|(id, peer)| self.carriers_due(id, peer)).min();
        let carried = self.carried.next_due();
        let dial = self.next_dial();
        let meeting = self.meetings.next_due().into_iter().chain(self.next_punch()).min();
        let contact = self.no_contact_due();
        let all =
            [broken, heal, requests, dial, dial_back, lookup, ways, carried, meeting, contact];
        all.into_iter().flatten().min()
    }

    /// When the next dial may begin. None if a dial under way has to end first; its end is an event.
    fn next_dial(&self) -> Option<Time> {
        let (now, limits) = (self.status.now, self.dial_limits());
        let place = self.conns.next_dial_at(now, limits)?;
        let retry = self.conns.next_dial_at(now, limits.for_retries());
        let next = |peer: &KnownPeer| match peer.dials.backoff.fails() {
            0 => peer.dials.due_at(),
            _ => peer.dials.due_at().zip(retry).map(|(at, place)| at.max(place)),
        };
        let idle = |peer: &KnownPeer| peer.up().is_none() && peer.dials.race.is_over();
        let peers = self.known.iter().filter(|(_, peer)| idle(peer));
        let peers = peers.filter_map(|(_, peer)| next(peer));
        let addresses = self.known.iter().filter_map(|(_, peer)| peer.next_address_at());
        let settled = |id: &NodeId| is_settled(&self.known, &self.book, id);
        let seed = self.seeds.next_dial(self.seed_timing(now), settled);
        let retries = self.conns.has_place(now, limits.for_retries());
        let sought = |id: &NodeId| is_sought_on_lan(&self.known, &self.access, &self.book, id);
        let lan = self.lan.next_dial(retries, sought);
        peers.chain(addresses).chain(seed).chain(lan).min().map(|at| at.max(place))
    }
}
