//! The members of a folder, and the exchange of entries with them.

use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use super::copies::statement_for;
use super::wants::Origin;
use super::{Folder, Phase, Turn, view};
use crate::folders::contact::{Sighting, Urgency};
use crate::folders::copies::{Intake, Statement};
use crate::folders::event::Effect;
use crate::folders::filter::is_rules_file;
use crate::folders::frame::{Absence, FolderFrame, MEMBERS_MAX, NamedEntry, Progress};
use crate::folders::holder::Holder;
use crate::folders::member::{Member, Outlook, Stamps};
use crate::folders::outbox::FRESH_MAX;
use crate::folders::status::Presence;
use crate::mesh::NodeId;
use crate::mesh::access::FolderRole;

/// While this many wants are under way, further entries are dropped, and requested again later. Only older versions, or
/// many members at once, send that many.
pub const WANTS_MAX: usize = 1 << 17;
/// A message with at most this many entries is taken for a single edit. Its files go first, and are not bundled.
const EDIT_MAX: usize = 16;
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
        for peer in turn.peers.keys() {
            if !self.members.contains_key(peer) {
                self.linked(*peer, turn);
            }
        }
        // Each member keeps its direct links to the members whose ids follow its own, and dials those that the mesh
        // does not reach. If none of them answers, the members after them are tried.
        let me = *turn.me;
        let after = self.writers.range((Excluded(me), Unbounded)).chain(self.writers.range(..me));
        let after: Vec<NodeId> = after.copied().filter(|id| !self.view().is_excluded(id)).collect();
        if !self.members.is_empty() {
            self.sought = 0;
        }
        let first = self.sought % after.len().max(1);
        self.sought += SOUGHT_MAX;
        let mut linked = 0;
        for peer in after.iter().cycle().skip(first).take(after.len().min(SOUGHT_MAX)) {
            let direct = turn.direct.contains(peer);
            if direct || !turn.peers.contains_key(peer) && Sighting::of(turn.graph, peer).is_none()
            {
                turn.out.push(Effect::NeedLink { peer: *peer });
            }
            linked += usize::from(self.members.contains_key(peer));
            if linked >= LINKS {
                return;
            }
        }
    }

    /// Requests links to the members that are not connected, because the user may be waiting for them.
    pub(super) fn seek_members(&mut self, urgency: Urgency, turn: &mut Turn) {
        self.await_members(urgency, turn);
        let unreachable =
            self.view().member_ids().into_iter().filter(|id| {
                !turn.peers.contains_key(id) && Sighting::of(turn.graph, id).is_none()
            });
        turn.out.extend(unreachable.take(SOUGHT_MAX).map(|peer| Effect::NeedLink { peer }));
    }

    /// The connected members and replicas.
    pub(super) fn sources(&self) -> Vec<Holder> {
        self.members.keys().copied().map(Holder::Member).chain(self.replicas.sources()).collect()
    }

    /// Greets a linked peer. A known member is expected to answer.
    pub fn linked(&mut self, peer: NodeId, turn: &mut Turn) {
        let greets = self.is_talking() && self.talks_to(&peer);
        if let Some(contact) = self.contacts.get_mut(&peer).filter(|_| greets) {
            contact.greeted(turn.now);
        }
        self.greet(peer, false, turn);
    }

    /// Proves to a peer that this node has the ticket. `known`: whether the peer has already sent its own proof.
    /// Only a peer that knows the folder's id is sent that id.
    pub fn greet(&self, peer: NodeId, known: bool, turn: &mut Turn) {
        let Some(link) = turn.peers.get(&peer) else { return };
        if !self.is_talking() || !self.talks_to(&peer) {
            return;
        }
        let proof = self.key.proof(turn.me, &peer);
        let writer = self.key.writer_proof(turn.me, &peer);
        let frame = if known || self.view().knows(&peer) || link.has_named(&self.id) {
            FolderFrame::Join { folder: self.id, proof, known, writer }
        } else if link.sharing {
            FolderFrame::BlindJoin { proof, writer }
        } else {
            // If an older version has the ticket, it greets all its peers itself.
            return;
        };
        turn.out.push(Effect::Send { peer, frame });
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
        if !self.talks_to(&peer) || !self.key.is_proved_by(proof, &peer, turn.me) {
            return;
        }
        match self.phase {
            Phase::Starting if !self.is_talking() => return,
            Phase::Starting | Phase::Running => {}
            Phase::Paused => return self.say_gone(peer, Absence::Paused, turn),
            Phase::Stopped { .. } => return self.say_gone(peer, Absence::Stopped, turn),
        }
        if !known {
            self.greet(peer, true, turn);
        }
        self.check_writer(peer, writer, turn);
        if known && self.members.contains_key(&peer) {
            return;
        }
        // A peer that does not know this node has started afresh, so this side does, too.
        let modern = turn.peers.get(&peer).is_some_and(|peer| peer.history);
        let mut member = Member::new(modern, self.joining, turn.now);
        member.makes_statements = turn.peers.get(&peer).is_some_and(|peer| peer.copies);
        member.unverified = writer.is_some()
            && !self.view().has_write_key(&peer)
            && self.view().role(&peer) == FolderRole::Write;
        self.members.insert(peer, member);
        self.contact(peer, turn).met();
        self.state_changed(turn.now);
        self.wants.offer_reverts(Holder::Member(peer));
        self.name_writers(peer, turn);
        self.compare_removals(peer, false, turn);
    }

    /// Compares a member's digest with the index.
    pub fn digest(&mut self, peer: &NodeId, buckets: &[u64], turn: &mut Turn) {
        if let Some(member) = self.members.get_mut(peer) {
            member.digest(&self.index, buckets, turn.now);
            let digest = buckets.iter().copied().fold(0, u64::wrapping_add);
            self.copies.compared(*peer, digest, member, turn.unix_ms);
            if digest == self.index.digest()
                && member.progress.is_some_and(|one| one.differing == 0)
            {
                self.copies.has_all(*peer);
            }
            // The list may have been lost, and a member with a `Read` key ignores writers that nobody has named.
            self.name_writers(*peer, turn);
            self.compare_removals(*peer, true, turn);
            self.alerts.tell(self.id, *peer, turn);
        } else {
            self.repeat_gone(*peer, turn);
        }
    }

    /// Handles entries that a member has sent.
    pub fn entries(
        &mut self,
        peer: &NodeId,
        number: u32,
        entries: Vec<NamedEntry>,
        turn: &mut Turn,
    ) {
        if let Some(member) = self.members.get_mut(peer) {
            if !member.has_announced(number) {
                self.copies.surprised_by(*peer, turn.unix_ms);
            }
            member.supplies = true;
            member.is_midway = member.modern;
        }
        let is_edit = entries.len() <= EDIT_MAX;
        let room = if entries.len() <= FRESH_MAX { 2 * WANTS_MAX } else { WANTS_MAX };
        if !is_edit {
            self.moves.expect_more(turn.now);
        }
        for (path, entry) in entries {
            let full =
                self.wants.under_way() >= if is_rules_file(&path) { 3 * WANTS_MAX } else { room };
            if full && self.wants.get(&path).is_none() {
                self.overrun = true;
                continue;
            }
            self.offered(&Holder::Member(*peer), &path, entry, turn);
            if is_edit {
                self.expedite(&path);
            }
        }
        if self.view().may_write(peer)
            && let Some(member) = self.members.get_mut(peer)
        {
            member.has_spoken();
            self.joining = false;
        }
    }

    /// Asks for the entries that were dropped for lack of room, once most wants are done.
    pub(super) fn recover_from_overrun(&mut self, turn: &Turn) {
        if self.overrun && self.wants.under_way() <= WANTS_MAX / 8 {
            self.overrun = false;
            self.recheck(turn);
        }
    }

    /// Takes a member's report.
    pub fn reported(
        &mut self,
        peer: &NodeId,
        progress: Progress,
        statement: Option<Statement>,
        turn: &mut Turn,
    ) {
        let Some(member) = self.members.get_mut(peer) else {
            // Its `Join` may have been lost, and what it has confirmed earlier need not hold any more.
            let behind = !progress.compared || progress.wanted > 0;
            if let Some(record) = self.state.members.get_mut(peer).filter(|_| behind) {
                record.backlog = None;
                self.news.other = true;
                self.join_at = self.join_at.min(turn.now + REJOIN_AFTER);
            }
            return self.repeat_gone(*peer, turn);
        };
        let was_behind = member.backlog() != Some(0);
        member.reported(progress, turn.now);
        let caught_up = member.backlog() == Some(0);
        match statement {
            Some(statement) => self.stated(peer, statement, turn),
            None => self.copies.reported(*peer, member, &self.index, turn.unix_ms),
        }
        self.confirmations += u64::from(was_behind && caught_up);
        if caught_up && !self.settling.is_pending() {
            self.upkeep.confirmed_by(*peer, turn.now);
        }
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

    fn stated(&mut self, peer: &NodeId, mut statement: Statement, turn: &Turn) {
        statement.convert_times(turn.unix_ms);
        let has_dropped = self.copies.stated(*peer, &statement, &view!(self), &mut self.replicas);
        let Some(member) = self.members.get_mut(peer) else { return };
        member.announced = Some(statement.last_entries);
        // It may no longer have what this device has left there.
        if has_dropped && member.receipt.intake(0) != Intake::All {
            member.recheck(turn.now);
        }
        if statement.flush > member.flushes.theirs {
            member.flushes.theirs = statement.flush;
            self.schedule.flush(turn.now);
        }
    }

    /// Has all members send the entries that this node lacks, because it has forgotten or refused some.
    pub(super) fn recheck(&mut self, turn: &Turn) {
        self.copies.interrupt();
        self.members.values_mut().for_each(|member| member.recheck(turn.now));
        self.contact_all(Urgency::Retry, turn.now);
    }

    /// Whether entries are on their way to a member.
    pub fn is_sending(&self) -> bool {
        self.members.values().any(Member::is_sending)
    }

    /// Sends members what is due.
    pub(super) fn talk(&mut self, turn: &mut Turn) {
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let progress = Progress {
            // Files that have not been read yet may lack what the member has.
            wanted: count(self.wanted_here().max((self.phase == Phase::Starting).into())),
            failing: count(self.wants.troubles().len()),
            differing: count(self.index.strays().len()),
            partial: self.is_partial(),
            ..Progress::default()
        };
        let mut common =
            self.copies.statement(self.declines, &self.view(), &self.replicas, turn.unix_ms);
        common.has_rest = self.has_noted_all();
        let stamps = Stamps::of(&common, (progress.differing, progress.partial));
        self.news.set_stamps(stamps);
        let outlook = Outlook {
            folder: self.id,
            index: &self.index,
            progress,
            stamps,
            statement: &|member| statement_for(&common, member, &self.index, &self.wants),
            awaits_rules: self.wants.awaits_rules(),
            crowded: turn.sending > usize::from(self.is_sending()),
        };
        let mut stale = false;
        for (peer, member) in &mut self.members {
            if turn.graph.saves_power_with(peer) {
                member.postpone_digest(turn.now);
            }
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

    /// The link to a peer is down.
    pub fn unlinked(&mut self, peer: &NodeId, turn: &mut Turn) {
        self.disconnect_replica(peer, turn);
        if let Some(contact) = self.contacts.get_mut(peer) {
            contact.unlinked(turn.now);
        }
        if self.members.contains_key(peer) {
            self.record_members(turn);
        }
        if let Some(member) = self.members.remove(peer) {
            self.plan_contact(peer, &member, turn);
            self.end_conversation(&Holder::Member(*peer), turn);
            if turn.direct.contains(peer) {
                self.join_at = self.join_at.min(turn.now + REJOIN_AFTER);
            }
        }
    }

    /// A member has stopped syncing. `why`: its reason; none if it gave none.
    pub fn parted(&mut self, peer: &NodeId, why: Option<Absence>, turn: &mut Turn) {
        if self.members.contains_key(peer) {
            self.record_members(turn);
        }
        if let Some(contact) = self.contacts.get_mut(peer) {
            contact.declined(turn.now);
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
        self.end_conversation(&Holder::Member(*peer), turn);
        if why.is_none() {
            self.join_at = self.join_at.min(turn.now + REJOIN_AFTER);
        }
    }

    /// Drops the wants that only a former member of `members` could deliver.
    pub(super) fn end_conversation(&mut self, peer: &Holder, turn: &mut Turn) {
        let is_unfinished = self.wants.depend_on(peer) || self.wants.held_by(peer).next().is_some();
        self.copies.parted(&peer.device(), is_unfinished, turn.unix_ms);
        self.save_state_now(turn);
        let mut lost = Vec::new();
        for (path, want) in self.wants.iter_mut() {
            if want.remove_holder(peer)
                && want.holders.is_empty()
                && want.origin == Origin::Remote
                && !want.is_applying()
                && !want.pinned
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
        let apart = self.state.members.iter().filter(|(id, _)| !self.members.contains_key(id));
        for (id, _) in apart.filter(|(_, record)| !record.left && !record.legacy) {
            turn.farewells.add(self.id, *id, why, turn.now);
        }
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
        let modern = turn.peers.get(&peer).is_some_and(|peer| peer.history);
        let frame =
            if modern { FolderFrame::Gone { folder, why } } else { FolderFrame::Leave { folder } };
        turn.out.push(Effect::Send { peer, frame });
    }
}
