//! The members of a folder, and the exchange of entries with them.

use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use super::wants::Origin;
use super::{Folder, Phase, Turn};
use crate::folders::event::Effect;
use crate::folders::frame::{Absence, FolderFrame, MEMBERS_MAX, NamedEntry, Progress};
use crate::folders::member::{Member, Outlook};
use crate::folders::status::Presence;
use crate::mesh::NodeId;
use crate::wire::bounded::List;

/// How often [`Folder::join`] sends a `Join` to peers that are not members yet, and requests links to members.
const JOIN_EVERY: Duration = Duration::from_secs(300);
/// How soon that happens after the link to a member was lost.
const REJOIN_AFTER: Duration = Duration::from_secs(10);
/// Number of members to which a folder keeps links.
const LINKS: usize = 4;
/// Maximum number of members to which links are requested at once.
const SOUGHT_MAX: usize = 16;
/// How old the saved time of the last contact with a connected member may be, milliseconds.
const CONTACT_SAVED_MS: u64 = 30 * 60_000;

impl Folder {
    /// Sends a `Join` to peers that are not members yet, and requests links to members. Does nothing before `join_at`.
    pub(super) fn join(&mut self, turn: &mut Turn) {
        if turn.now < self.join_at {
            return;
        }
        self.join_at = turn.now + JOIN_EVERY;
        let peers = turn.peers;
        for peer in peers.keys().filter(|peer| !self.members.contains_key(peer)) {
            self.greet(*peer, false, turn);
        }
        // Each member keeps links to the members whose ids follow its own, so that all members are connected. If none
        // of these members is online, links to the members after them are requested.
        let me = *turn.me;
        let after = self.writers.range((Excluded(me), Unbounded)).chain(self.writers.range(..me));
        if !self.members.is_empty() {
            self.sought = 0;
        }
        let first = self.sought % self.writers.len().max(1);
        self.sought += SOUGHT_MAX;
        let mut linked = 0;
        for peer in after.cycle().skip(first).take(self.writers.len().min(SOUGHT_MAX)) {
            turn.out.push(Effect::NeedLink { peer: *peer });
            linked += usize::from(self.members.contains_key(peer));
            if linked >= LINKS {
                return;
            }
        }
    }

    /// Requests links to the members that are not connected, because the user may be waiting for them.
    pub(super) fn seek_members(&self, turn: &mut Turn) {
        let absent = self.member_ids().into_iter().filter(|id| !turn.peers.contains_key(id));
        turn.out.extend(absent.take(SOUGHT_MAX).map(|peer| Effect::NeedLink { peer }));
    }

    /// Whether a member may change the folder. A node with a `Read` key cannot check another member's proof. It trusts
    /// the members in its ticket, and each member that a trusted member names.
    pub fn may_write(&self, member: &NodeId) -> bool {
        self.writers.contains(member)
    }

    /// Learns of another member that may change the folder.
    pub fn meet(&mut self, member: NodeId, turn: &mut Turn) {
        if member == *turn.me || self.writers.len() >= MEMBERS_MAX || !self.writers.insert(member) {
            return;
        }
        let folder = self.id;
        turn.out.push(Effect::Remember { folder, member });
        if let Some(linked) = self.members.get_mut(&member) {
            // The entries of this member were ignored before.
            linked.unverified = false;
            linked.recheck(turn.now);
        }
        for peer in self.members.keys().filter(|peer| **peer != member) {
            let frame = FolderFrame::Members { folder, members: List::first_of([member]) };
            turn.out.push(Effect::Send { peer: *peer, frame });
        }
        // The new member may have no link yet, so `join` requests one.
        self.join_at = turn.now;
    }

    /// Proves to a peer that this node has the ticket. `known`: whether the peer has already sent its own proof.
    pub fn greet(&self, peer: NodeId, known: bool, turn: &mut Turn) {
        if self.phase != Phase::Running {
            return;
        }
        let proof = self.key.proof(turn.me, &peer);
        let writer = self.key.writer_proof(turn.me, &peer);
        turn.out.push(Effect::Send {
            peer,
            frame: FolderFrame::Join { folder: self.id, proof, known, writer },
        });
    }

    /// Handles a peer's [`FolderFrame::Join`]. `proof` shows that the peer has the ticket, `writer` that it may change
    /// the folder.
    pub fn greeted(
        &mut self,
        peer: NodeId,
        (proof, writer): (&[u8; 32], Option<&[u8; 32]>),
        known: bool,
        turn: &mut Turn,
    ) {
        if !self.key.is_proved_by(proof, &peer, turn.me) {
            return;
        }
        match self.phase {
            Phase::Running => {}
            Phase::Starting => return,
            Phase::Paused => return self.say_gone(peer, Absence::Paused, turn),
            Phase::Stopped { .. } => return self.say_gone(peer, Absence::Stopped, turn),
        }
        if !known {
            self.greet(peer, true, turn);
        } else if self.members.contains_key(&peer) {
            return;
        }
        if writer.is_some_and(|proof| self.key.is_writer_proved_by(proof, &peer, turn.me)) {
            self.meet(peer, turn);
        }
        // A peer that does not know this node has started afresh, so this side does, too.
        let modern = turn.peers.get(&peer) == Some(&true);
        let mut member = Member::new(modern, self.joining, turn.now);
        member.unverified = writer.is_some() && !self.may_write(&peer);
        self.members.insert(peer, member);
        self.state_changed(turn.now);
        for (_, want) in self.wants.iter_mut().filter(|(_, want)| want.origin == Origin::Revert) {
            want.add_holder(peer);
        }
        self.name_writers(peer, turn);
    }

    fn name_writers(&self, peer: NodeId, turn: &mut Turn) {
        let members = List::first_of(self.writers.iter().copied().filter(|other| *other != peer));
        if !members.is_empty() {
            turn.out.push(Effect::Send {
                peer,
                frame: FolderFrame::Members { folder: self.id, members },
            });
        }
    }

    /// Compares a member's digest with the index.
    pub fn digest(&mut self, peer: &NodeId, buckets: &[u64], turn: &mut Turn) {
        if let Some(member) = self.members.get_mut(peer) {
            member.digest(&self.index, buckets, turn.now);
            // The list may have been lost, and a member with a `Read` key ignores writers that nobody has named.
            self.name_writers(*peer, turn);
        } else {
            self.repeat_gone(*peer, turn);
        }
    }

    /// Handles entries that a member has sent.
    pub fn entries(&mut self, peer: &NodeId, entries: Vec<NamedEntry>, turn: &mut Turn) {
        for (path, entry) in entries {
            self.offered(peer, &path, entry, turn);
        }
        if self.may_write(peer)
            && let Some(member) = self.members.get_mut(peer)
        {
            member.has_spoken();
            self.joining = false;
        }
    }

    /// Takes a member's report.
    pub fn reported(&mut self, peer: &NodeId, progress: Progress, turn: &mut Turn) {
        let Some(member) = self.members.get_mut(peer) else {
            // Its `Join` may have been lost, and what it has confirmed earlier need not hold any more.
            let behind = !progress.compared || progress.wanted > 0;
            if let Some(record) = self.state.members.get_mut(peer).filter(|_| behind) {
                record.backlog = None;
                self.join_at = self.join_at.min(turn.now + REJOIN_AFTER);
            }
            return self.repeat_gone(*peer, turn);
        };
        member.reported(progress, turn.now);
        let caught_up = member.backlog() == Some(0);
        let record = self.state.members.get(peer);
        if caught_up
            && record.is_none_or(|record| {
                record.backlog != Some(0)
                    || record.changes != self.state.changes
                    || record.partial != progress.partial
            })
        {
            self.state_changed(turn.now);
        }
    }

    /// Has all members send the entries that this node lacks, because it has forgotten or refused some.
    pub(super) fn recheck(&mut self, turn: &Turn) {
        self.members.values_mut().for_each(|member| member.recheck(turn.now));
    }

    /// Sends members what is due.
    pub(super) fn talk(&mut self, turn: &mut Turn) {
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let progress = Progress {
            wanted: count(self.wanted_here()),
            failing: count(self.wants.troubles().len()),
            differing: count(self.index.strays().len()),
            partial: self.conditions.iter().any(|known| !known.filter.excluded.is_empty()),
            ..Progress::default()
        };
        let outlook = Outlook {
            folder: self.id,
            index: &self.index,
            progress,
            awaits_rules: self.wants.awaits_rules(),
        };
        let mut stale = false;
        for (peer, member) in &mut self.members {
            member.send(*peer, &outlook, turn.now, turn.out);
            stale |= self.state.members.get(peer).is_some_and(|record| {
                record.last_contact_ms.abs_diff(turn.unix_ms) > CONTACT_SAVED_MS
            });
        }
        if stale {
            self.state_changed(turn.now);
        }
    }

    /// Copies what is known about the connected members into the state.
    pub(super) fn record_members(&mut self, turn: &Turn) {
        for (id, member) in &self.members {
            if self.state.members.len() >= 2 * MEMBERS_MAX && !self.state.members.contains_key(id) {
                let oldest =
                    self.state.members.iter().min_by_key(|(_, record)| record.last_contact_ms);
                oldest.map(|(id, _)| *id).and_then(|id| self.state.members.remove(&id));
            }
            let record = self.state.members.entry(*id).or_default();
            record.last_contact_ms = turn.unix_ms;
            record.presence = Presence::Offline;
            record.left = false;
            record.legacy = !member.modern;
            record.partial = member.progress.map_or(record.partial, |progress| progress.partial);
            if member.backlog().is_some() || !member.modern {
                record.backlog = member.backlog();
                record.changes = self.state.changes;
            }
        }
    }

    /// A member has stopped syncing. `why`: its reason; none if its link is down or it gave none.
    pub fn parted(&mut self, peer: &NodeId, why: Option<Absence>, turn: &mut Turn) {
        let connected = self.members.contains_key(peer);
        if connected {
            self.record_members(turn);
        }
        if let Some(record) = self.state.members.get_mut(peer) {
            let before = *record;
            record.left |= why == Some(Absence::Left);
            record.presence = match why {
                Some(Absence::Paused) => Presence::Paused,
                Some(Absence::Stopped) => Presence::Stopped,
                _ => Presence::Offline,
            };
            if *record != before {
                self.state_changed(turn.now);
            }
        }
        if self.members.remove(peer).is_none() {
            return;
        }
        self.save_state_now(turn);
        if why.is_none() {
            self.join_at = self.join_at.min(turn.now + REJOIN_AFTER);
        }
        let mut lost = Vec::new();
        for (path, want) in self.wants.iter_mut() {
            if want.remove_holder(peer)
                && want.holders.is_empty()
                && want.origin == Origin::Remote
                && !want.is_applying()
            {
                lost.push(path.clone());
            }
        }
        // These entries are offered again when a member that has them is linked. Meanwhile, other members may have
        // entries that had to give way to them.
        lost.iter().for_each(|path| self.drop_want(path, turn));
        if !lost.is_empty() {
            self.recheck(turn);
        }
    }

    /// Tells all members that this node stops syncing.
    pub(super) fn part_from_all(&mut self, why: Absence, turn: &mut Turn) {
        self.record_members(turn);
        for peer in std::mem::take(&mut self.members).into_keys() {
            self.say_gone(peer, why, turn);
        }
    }

    /// A member that still talks to a halted folder may have missed that it has halted.
    fn repeat_gone(&self, peer: NodeId, turn: &mut Turn) {
        match self.phase {
            _ if !self.state.members.contains_key(&peer) => {}
            Phase::Paused => self.say_gone(peer, Absence::Paused, turn),
            Phase::Stopped { .. } => self.say_gone(peer, Absence::Stopped, turn),
            Phase::Starting | Phase::Running => {}
        }
    }

    fn say_gone(&self, peer: NodeId, why: Absence, turn: &mut Turn) {
        let folder = self.id;
        let modern = turn.peers.get(&peer) == Some(&true);
        let frame =
            if modern { FolderFrame::Gone { folder, why } } else { FolderFrame::Leave { folder } };
        turn.out.push(Effect::Send { peer, frame });
    }
}
