//! Which connections become links, and what follows when a link ends.

use std::net::SocketAddr;
use std::time::Duration;

use super::known_peers::{EstablishedLink, KnownPeer, LinkState};
use super::reasons::{NEEDS_UPGRADE, in_words, refused_here};
use super::{AddressFrame, CloseReason, ConnectionEnd, Effect, LinkDownReason, Peers};
use crate::address_book::AddressBookEntry;
use crate::ip_scope::is_link_local;
use crate::neighbor_selection::prefix;
use crate::record::{Card, Direction, Record};
use crate::trust;
use crate::{ConnId, NodeId, Time};

/// How long this node tries to restore a broken link before it reports the link as down.
const BROKEN_FOR: Duration = Duration::from_millis(300);
/// A link that was up for this long is stable. When a stable link ends, the waits between dials begin with a short one
/// again.
const STABLE: Duration = Duration::from_secs(60);
/// Minimum wait before the next planned dial after one end has closed a link on purpose. If the maximum wait in the
/// settings is shorter, the maximum counts.
pub(super) const LEFT_ALONE: Duration = Duration::from_secs(300);

pub(super) struct Contender {
    pub(super) dir: Direction,
    /// The epoch of the peer. A later boot has a higher one.
    pub(super) epoch: u64,
}

impl Contender {
    /// Whether this new connection between `me` and `peer` replaces the connection `up`. Both ends come to the same
    /// result.
    pub(super) fn replaces(
        &self,
        up: &Contender,
        me: NodeId,
        peer: NodeId,
    ) -> Result<(), CloseReason> {
        let dialler = if self.dir == Direction::Out { me } else { peer };
        match () {
            () if self.epoch < up.epoch => Err(CloseReason::Superseded),
            () if self.epoch > up.epoch => Ok(()),
            // If this node dialled both connections, the first one stays. If the peer dialled both, the new one
            // replaces the first: the peer keeps a second connection only if its first one is dead.
            () if self.dir == up.dir && self.dir == Direction::Out => Err(CloseReason::Duplicate),
            () if self.dir == up.dir || dialler == me.min(peer) => Ok(()),
            () => Err(CloseReason::Duplicate),
        }
    }
}

impl Peers {
    pub(super) fn handshaken(
        &mut self,
        now: Time,
        conn: ConnId,
        record: Record,
        rtt_us: u32,
        local: Option<SocketAddr>,
        out: &mut Vec<Effect>,
    ) {
        self.conns.greeted(now, conn, record.id(), local);
        if self.enter_lobby(now, conn, &record, rtt_us) {
            return out.push(Effect::Wait(conn));
        }
        self.decide(now, conn, record, rtt_us, out);
    }

    /// Makes a connection the link to its peer, or refuses it.
    pub(super) fn decide(
        &mut self,
        now: Time,
        conn: ConnId,
        record: Record,
        rtt_us: u32,
        out: &mut Vec<Effect>,
    ) {
        let id = record.id();
        let Some(connection) = self.conns.get_mut(conn) else { return };
        let (dir, addr, local) = (connection.dir, connection.addr, connection.local);
        let ticket = connection.ticket.take();
        let proxied = connection.proxy.is_some();
        let Some(card) = record.card().cloned() else { return };
        self.seeds.answered(now, conn, id, self.home.me, &mut self.rng);
        self.lan.dial_ended(now, conn, None, &self.policy, &mut self.rng);
        if let Some(peer) = self.known.get_mut(&id)
            && peer.dials.race.ended(now, conn)
        {
            self.conns.abandon(peer.dials.race.stop(), out);
        }
        let verdict = self.judge(now, id, &card, (dir, addr), ticket.is_some());
        let verdict = match verdict {
            Err(CloseReason::Full) if dir == Direction::In && self.make_room(now, &id, out) => {
                Ok(())
            }
            verdict => verdict,
        };
        if let Some(ticket) = ticket {
            let (dial, conns) = ((ticket, conn), &mut self.conns);
            match verdict {
                // If this connection is a duplicate, there is a link already, as the person wanted.
                Ok(()) | Err(CloseReason::Duplicate) => {
                    self.requests.connected(now, dial, (id, addr), conns, out);
                }
                Err(bye) => self.requests.failed(
                    now,
                    dial,
                    refused_here(&id, bye, &self.access),
                    conns,
                    out,
                ),
            }
        }
        if let Err(bye) = verdict {
            if bye == CloseReason::Superseded {
                // From this card the newer daemon learns that another one runs with its key.
                out.push(Effect::Learned(record));
            }
            if bye == CloseReason::Duplicate
                && dir == Direction::Out
                && !self.conns.is_punched(conn)
            {
                self.remember_other_address(id, addr, out);
            }
            return self.refuse(now, conn, &card, addr, bye, out);
        }
        out.push(Effect::Keep(conn));
        // A connection to a proxy on this machine says nothing about where others can dial this node.
        let local = local.filter(|local| !(proxied && local.ip().to_canonical().is_loopback()));
        self.update_local_addrs(local, out);
        let one_way = proxied || ticket.is_some() || is_link_local(addr.ip());
        let epoch = card.ver.epoch;
        let link = EstablishedLink { conn, dir, addr, rtt_us, since: now, epoch, one_way };
        self.link_up(now, link, record, out);
    }

    /// Records that a linked peer has also answered at `addr`.
    fn remember_other_address(&mut self, id: NodeId, addr: SocketAddr, out: &mut Vec<Effect>) {
        let Some(peer) = self.known.get_mut(&id) else { return };
        peer.addrs.answered_at(addr);
        if trust::pin(&mut self.book, id, &peer.label, Some(addr)) {
            out.push(Effect::Remember { urgent: true });
        }
        self.remember_addrs(&id, out);
    }

    /// Whether a connection may be the link to `id`. `requested` means that a person asked for it.
    fn judge(
        &mut self,
        now: Time,
        id: NodeId,
        card: &Card,
        (dir, addr): (Direction, SocketAddr),
        requested: bool,
    ) -> Result<(), CloseReason> {
        let full = !self.has_room(&id, dir, &addr);
        let me = self.home.me;
        // Only the dialler can decline in time: the other end of an accepted connection has already switched to it.
        let pinned = dir == Direction::Out && !requested && self.is_relay_pinned(&id);
        let peer = self.admit(now, id, card, requested)?;
        let new = Contender { dir, epoch: card.ver.epoch };
        match peer.up() {
            None if pinned => Err(CloseReason::Duplicate),
            None if full => Err(CloseReason::Full),
            None => Ok(()),
            Some(up) => new.replaces(&Contender { dir: up.dir, epoch: up.epoch }, me, id),
        }
    }

    /// The peer, if it may link at all. `requested` means that a person asked for the link.
    pub(super) fn admit(
        &mut self,
        now: Time,
        id: NodeId,
        card: &Card,
        requested: bool,
    ) -> Result<&KnownPeer, CloseReason> {
        if id == self.home.me {
            return Err(CloseReason::Myself);
        }
        if self.status.leaving {
            return Err(CloseReason::Leaving);
        }
        self.claim_name(now, &id, &card.label);
        trust::admit(&self.access, &self.book, &id, &card.label).map_err(CloseReason::from)?;
        let partial = self.status.partial;
        let peer = self.known.get_or_add(now, id, &self.policy, partial);
        let peer = peer.ok_or(CloseReason::Full)?;
        if requested {
            peer.held = false;
        }
        if peer.held { Err(CloseReason::Disconnected) } else { Ok(peer) }
    }

    fn refuse(
        &mut self,
        now: Time,
        conn: ConnId,
        card: &Card,
        addr: SocketAddr,
        bye: CloseReason,
        out: &mut Vec<Effect>,
    ) {
        let id = card.id();
        self.conns.close(conn, bye, out);
        if bye.is_decision() {
            self.seeds.refused_here(now, id, &mut self.rng);
        }
        if let Some(peer) = self.known.get_mut(&id)
            && peer.up().is_none()
            && peer.dials.race.is_over()
        {
            // If this node only has no room, it may still dial the peer later.
            peer.dials.rebuffed = bye != CloseReason::Full;
            if peer.dials.rebuffed || !self.status.partial {
                self.retry_later(now, id, LEFT_ALONE);
            }
        }
        match bye {
            CloseReason::Myself => self.seeds.found_myself_at(addr),
            CloseReason::LabelTaken => self.refuse_label(now, id, &card.label, out),
            CloseReason::Superseded => {
                let text =
                    "an older instance of it tried to connect: are two daemons using one key?";
                let last = self.known.get(&id).and_then(|peer| peer.evidence().next_back());
                if last.is_none_or(|seen| seen.text != text) {
                    self.known.note(now, id, text);
                }
            }
            CloseReason::Banned | CloseReason::NotNamed => self.refuse_denied(now, card, out),
            CloseReason::Full => {
                self.conns.counts.add("links_refused_full");
                self.dial_refused_newcomer(now, card, addr);
            }
            _ => {}
        }
    }

    fn link_up(&mut self, now: Time, link: EstablishedLink, record: Record, out: &mut Vec<Effect>) {
        let (id, Some(card)) = (record.id(), record.card()) else { return };
        let EstablishedLink { conn, dir, addr, rtt_us, .. } = link;
        // A peer that refuses us will soon close this link, so the link is no sign that other nodes can be reached.
        let wakes = self.known.links() == 0 && !self.refuses_us(&id);
        let Some(peer) = self.known.get_mut(&id) else { return };
        if let Some(old) = peer.take_link()
            && self.conns.remove(old.conn).is_some()
        {
            out.push(Effect::Close { conn: old.conn, bye: CloseReason::Duplicate });
        }
        peer.link = LinkState::Up(link);
        self.carried.retire(now, &id, out);
        peer.since = now;
        peer.label = card.label.to_string();
        peer.left = false;
        peer.was_online = true;
        peer.dormant = false;
        peer.referred = false;
        peer.awaited = false;
        peer.problem = None;
        peer.demand.end_request();
        peer.dials.race.finish();
        peer.dials.next = None;
        peer.dials.rebuffed = false;
        peer.dials.backoff.succeed();
        peer.learn(card);
        let met = self.conns.is_punched(conn);
        match dir {
            _ if met => {}
            Direction::Out => peer.addrs.dialled(addr),
            Direction::In => peer.addrs.came_from(addr.ip()),
        }
        let entry = AddressBookEntry {
            label: card.label.to_string(),
            addrs: peer.addrs.list(),
            seen_ms: self.known.calendar.unix_ms(now),
            anchor: true,
        };
        let known = self.book.entries.insert(id, entry).is_some();
        let dialled = (dir == Direction::Out && !met).then_some(addr);
        self.seeds.linked(id, dialled);
        self.successors.inherit(id, &card.label, out);
        self.apply_successions(now, &id, card, out);
        if !known && let Some(addr) = dialled {
            self.warn_of_newcomer(id, addr, out);
        }
        let pinned = trust::pin_card(&mut self.book, id, card, dialled);
        self.book.trim(self.policy.peers.book_max, |id| self.known.is_linked(id));
        self.refusals.remove(&id);
        self.refusals.remove_foreign(addr);
        out.push(Effect::Remember { urgent: pinned || !known });
        let how = if dir == Direction::Out { "connected to" } else { "connected from" };
        self.conns.counts.link_up(dir);
        self.known.note(now, id, format!("{how} {addr}"));
        out.push(Effect::Up { peer: id, conn, dir, rtt_us, addr, card: record });
        // Devices that have met through global discovery have nobody else to tell them.
        if dir == Direction::In || met {
            out.push(Effect::Tell { peer: id, frame: AddressFrame::Seen(addr) });
        }
        self.meetings.met(&id);
        self.local_addrs.linked(&self.home, addr, self.known.links() == 1, out);
        self.status.first_link.get_or_insert(now);
        if wakes {
            self.wake_everyone(now);
        }
    }

    /// Warns of an unknown node at a public address where another node answered first. The unknown node may be an
    /// impostor. There is no warning for private addresses, because many homes use the same ones.
    fn warn_of_newcomer(&self, id: NodeId, addr: SocketAddr, out: &mut Vec<Effect>) {
        if let Some(first) = self.book.addr_pins.get(&addr)
            && *first != id
            && prefix(&addr).is_some()
        {
            out.push(Effect::Notice(format!(
                "the unknown node {} now answers at {addr}, which {} used before; it was accepted like any \
                 new node (network.secret or network.trust = \"pinned-only\" keeps strangers out)",
                id.short(),
                first.short()
            )));
        }
    }

    pub(super) fn closed(
        &mut self,
        now: Time,
        conn: ConnId,
        how: ConnectionEnd,
        out: &mut Vec<Effect>,
    ) {
        let Some(c) = self.conns.remove(conn) else { return };
        self.meeting_failed(now, conn);
        if c.dir == Direction::Out && !c.greeted {
            self.conns.counts.failed_dial(&how);
        }
        let how = match (&c.proxy, how) {
            (Some(proxy), ConnectionEnd::TimedOut) if !c.greeted => {
                ConnectionEnd::Broken(format!("timed out through the proxy {proxy}"))
            }
            (_, how) => how,
        };
        if let Some(ticket) = c.ticket {
            let text = self.explain(&how, c.addr);
            let named = text.contains(&c.addr.to_string());
            let why = if named { text } else { format!("{}: {text}", c.addr) };
            self.requests.failed(now, (ticket, conn), why, &mut self.conns, out);
        }
        let mut offered = Vec::new();
        // Cards are taken only from a node that this node dialled: its identity is proven, and it was asked for a link.
        if let ConnectionEnd::Said(CloseReason::Full | CloseReason::Surplus, cards) = &how
            && c.greeted
            && c.dir == Direction::Out
        {
            out.extend(cards.iter().cloned().map(Effect::Learned));
            offered.clone_from(cards);
        }
        let eager = self.status.first_link.is_none();
        let why = self.explain(&how, c.addr);
        if self.seeds.dial_failed(now, conn, (&how, why), eager, &mut self.rng, out) {
            self.follow_seed_names(now);
        }
        if let Some(id) = c.peer {
            let link = self.known.link(&id).filter(|link| link.conn == conn);
            let stable = link.is_some_and(|link| now.since(link.since) >= STABLE);
            self.seeds.link_ended(now, id, &how, stable, &mut self.rng);
        }
        self.lan.dial_ended(now, conn, Some(&how), &self.policy, &mut self.rng);
        if let Some(id) = c.peer {
            let dial = |peer: &mut KnownPeer| peer.dials.race.ended(now, conn);
            if self.known.get_mut(&id).is_some_and(dial) {
                self.dial_failed(now, id, c.addr, how, out);
            } else if self.known.link(&id).is_some_and(|link| link.conn == conn) {
                self.link_lost(now, id, how, out);
            }
        } else if c.dir == Direction::In {
            self.conns.counts.add("handshakes_failed");
            match how {
                ConnectionEnd::Outdated { found } if self.known.get(&found).is_some() => {
                    self.found_outdated(now, found);
                }
                ConnectionEnd::Outdated { .. }
                | ConnectionEnd::WrongNetwork
                | ConnectionEnd::Said(CloseReason::WrongNetwork, _) => {
                    self.refusals.add_foreign(now, c.addr, &in_words(&how, c.addr), out);
                }
                _ => {}
            }
        }
        self.others_offered(now, &offered);
    }

    /// Records that a peer needs an upgrade. It is dialled at the usual pace, so that it connects
    /// soon after the upgrade.
    pub(super) fn found_outdated(&mut self, now: Time, id: NodeId) {
        let Some(peer) = self.known.get_mut(&id).filter(|peer| peer.up().is_none()) else { return };
        peer.left = false;
        peer.problem = Some(NEEDS_UPGRADE.into());
        if peer.evidence().next_back().is_none_or(|last| last.text != NEEDS_UPGRADE) {
            self.known.note(now, id, NEEDS_UPGRADE);
        }
    }

    fn link_lost(&mut self, now: Time, id: NodeId, how: ConnectionEnd, out: &mut Vec<Effect>) {
        let text = self.explain(&how, self.home.listen);
        self.known.note(now, id, format!("connection closed: {text}"));
        match &how {
            ConnectionEnd::Said(bye, _) => self.turned_away(id, *bye, &text, out),
            _ => {
                if let Some(peer) = self.known.get_mut(&id) {
                    peer.turned_away = None;
                }
            }
        }
        let shortest = self.policy.peers.delay;
        let last_link = self.known.links() == 1;
        let Some(peer) = self.known.get_mut(&id) else { return };
        let Some(up) = peer.take_link() else { return };
        peer.since = now;
        if now.since(up.since) >= STABLE {
            peer.dials.backoff.shorten(shortest);
        }
        if !matches!(how, ConnectionEnd::Said(CloseReason::Full, _)) {
            peer.dials.forget_full();
        }
        match how {
            ConnectionEnd::Said(CloseReason::Leaving, _) => {
                // If a newer boot of the peer is known, this is a late goodbye of the earlier one.
                peer.left = peer.epoch <= up.epoch;
                // A peer that comes back normally dials us, or we hear of it over other links. If neither can be
                // relied on, we keep dialling. Seeds are dialled in any case.
                let is_seed = self.seeds.addrs().any(|seed| seed == up.addr);
                peer.awaited = up.dir == Direction::Out && (up.one_way || last_link) && !is_seed;
                if !peer.left || peer.awaited {
                    self.retry_later(now, id, shortest);
                }
                self.down(id, LinkDownReason::Left, out);
            }
            ConnectionEnd::Lost
            | ConnectionEnd::Said(CloseReason::Duplicate, _)
            | ConnectionEnd::Broken(_)
                if !self.status.leaving =>
            {
                // Most broken links are made again at once, so the end of the link is not reported yet.
                peer.link = LinkState::Broken(now + BROKEN_FOR);
                // If the peer closed this link as a duplicate, the handshake of the other connection may still be under
                // way.
                let redial = !matches!(how, ConnectionEnd::Said(..))
                    && !peer.held
                    && peer.dials.race.dialing().is_none();
                self.conns.counts.add("links_broken");
                if redial && !self.dial_peer(now, id, out) {
                    self.broken_link_lost(now, id, out);
                }
            }
            ConnectionEnd::Said(bye, _) => {
                let on_purpose = !matches!(
                    bye,
                    CloseReason::Silent | CloseReason::Stalled | CloseReason::Protocol
                );
                let no_room = matches!(bye, CloseReason::Full | CloseReason::Surplus);
                peer.dials.rebuffed = on_purpose && !no_room;
                if bye == CloseReason::Superseded {
                    self.duplicate.record(now, out);
                }
                if no_room {
                    self.rest(now, id);
                }
                self.retry_later(now, id, if on_purpose { LEFT_ALONE } else { shortest });
                self.down(id, LinkDownReason::Closed, out);
                if bye == CloseReason::Full {
                    self.peer_was_full(now, id, out);
                }
            }
            _ => {
                self.retry_later(now, id, shortest);
                let reason =
                    if self.status.leaving { LinkDownReason::Closed } else { LinkDownReason::Lost };
                self.down(id, reason, out);
            }
        }
    }

    /// Records the reason with which the other end closed the link.
    pub(super) fn turned_away(
        &mut self,
        id: NodeId,
        bye: CloseReason,
        text: &str,
        out: &mut Vec<Effect>,
    ) {
        let Some(peer) = self.known.get_mut(&id) else { return };
        let harmless =
            matches!(bye, CloseReason::Surplus | CloseReason::Duplicate | CloseReason::Leaving);
        peer.problem = (!harmless).then(|| text.to_owned());
        let before = peer.turned_away.replace(bye);
        if bye.is_on_purpose() {
            out.push(Effect::LinkDenied { peer: id, why: text.to_owned() });
        }
        if bye.is_decision() && before != Some(bye) {
            let name = self.known.name(&id);
            out.push(Effect::Notice(format!("{name} refuses this node: {text}")));
        }
    }

    /// Reports links that could not be made again in time.
    pub(super) fn end_broken_links(&mut self, now: Time, out: &mut Vec<Effect>) {
        for id in self.known.ids(|peer| peer.broken_until().is_some_and(|until| now >= until)) {
            self.broken_link_lost(now, id, out);
        }
    }

    /// Reports a broken link that could not be made again.
    pub(super) fn broken_link_lost(&mut self, now: Time, id: NodeId, out: &mut Vec<Effect>) {
        let Some(peer) = self.known.get_mut(&id) else { return };
        peer.link = LinkState::Down;
        if peer.dials.race.is_over() {
            self.retry_later(now, id, self.policy.peers.delay);
        }
        self.down(id, LinkDownReason::Lost, out);
    }

    /// Reports that the link to a peer is gone.
    pub(super) fn down(&mut self, id: NodeId, why: LinkDownReason, out: &mut Vec<Effect>) {
        self.conns.counts.link_down(why);
        if self.known.links() == 0 {
            // This machine may have moved to another network, where the known addresses belong to other nodes.
            self.forget_answers();
        }
        self.update_local_addrs(None, out);
        out.push(Effect::Down { peer: id, why });
        out.push(Effect::Remember { urgent: false });
    }

    /// Closes the link to a peer that the failure detector has given up. `vouched` means that other nodes still hear
    /// the peer.
    pub(super) fn silent(
        &mut self,
        now: Time,
        id: NodeId,
        silent: Duration,
        vouched: bool,
        out: &mut Vec<Effect>,
    ) {
        let whose = if vouched {
            "other devices can reach it, so only this connection is affected"
        } else {
            "no other device can reach it either"
        };
        self.known.note(now, id, format!("no response for {:.1} s; {whose}", silent.as_secs_f64()));
        let Some(peer) = self.known.get(&id) else { return };
        if peer.up().is_none() {
            return self.carried_silent(now, id, out);
        }
        self.conns.counts.add(if vouched { "verdicts_vouched" } else { "verdicts_silent" });
        let reason = if vouched { LinkDownReason::Lost } else { LinkDownReason::Silent };
        self.close_dead_link(now, id, reason, out);
    }

    /// Closes a direct link on which nothing arrives any more, and plans the next dial.
    pub(super) fn close_dead_link(
        &mut self,
        now: Time,
        id: NodeId,
        reason: LinkDownReason,
        out: &mut Vec<Effect>,
    ) {
        let Some(peer) = self.known.get_mut(&id) else { return };
        let Some(link) = peer.take_link() else { return };
        peer.since = now;
        if now.since(link.since) >= STABLE || reason == LinkDownReason::Lost {
            peer.dials.backoff.shorten(self.policy.peers.delay);
        }
        self.conns.close(link.conn, CloseReason::Silent, out);
        self.retry_later(now, id, self.policy.peers.delay);
        self.down(id, reason, out);
    }

    /// Closes the link to a peer, if there is one, and cancels the next dial to it.
    pub(super) fn close_link(
        &mut self,
        now: Time,
        id: NodeId,
        bye: CloseReason,
        out: &mut Vec<Effect>,
    ) {
        if bye.is_on_purpose() && self.carries_streams(&id) {
            let why = match self.access.check(&id) {
                Ok(()) | Err(trust::DenialReason::Banned) => {
                    "one of the two devices has banned or disconnected the other".into()
                }
                Err(reason) => format!("{} no longer has access: {reason}", self.known.name(&id)),
            };
            out.push(Effect::LinkDenied { peer: id, why });
        }
        self.close_carried(id, bye, out);
        let Some(peer) = self.known.get_mut(&id) else { return };
        peer.dials.next = None;
        let Some(up) = peer.take_link() else { return };
        peer.since = now;
        self.conns.close(up.conn, bye, out);
        self.down(id, LinkDownReason::Closed, out);
    }

    /// Announces the addresses at which this node can be dialled, if they have changed. `found` is the address of our
    /// end of a new link.
    pub(super) fn update_local_addrs(&mut self, found: Option<SocketAddr>, out: &mut Vec<Effect>) {
        self.local_addrs.set_seen(self.public.agreed());
        self.local_addrs.update(&self.home, found, |ip| self.conns.uses(ip), out);
    }

    /// Updates the addresses of a node in the address book, if the node is in the book.
    pub(super) fn remember_addrs(&mut self, id: &NodeId, out: &mut Vec<Effect>) {
        let Some(entry) = self.book.entries.get_mut(id) else { return };
        let addrs = self.known.get(id).map(|peer| peer.addrs.list()).unwrap_or_default();
        if !addrs.is_empty() && entry.addrs != addrs {
            // The first known address is saved as urgently as a new entry.
            let urgent = entry.addrs.is_empty();
            entry.addrs = addrs;
            out.push(Effect::Remember { urgent });
        }
    }
}
