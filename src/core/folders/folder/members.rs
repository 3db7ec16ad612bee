//! The members of a folder, and the exchange of entries with them.

use std::time::Duration;

use kith_base::wire::bounded::List;
use kith_mesh::access::FolderRole;
use kith_mesh::{NodeId, Time};

use super::contacts::SOUGHT_MAX;
use super::copies::statement_for;
use super::wants::Origin;
use super::{Folder, Phase, Turn, view};
use crate::browsing::NamedKind;
use crate::contact::{Sighting, Urgency};
use crate::copies::{Intake, SHORT_DIGEST, Statement};
use crate::event::Effect;
use crate::filter::is_rules_file;
use crate::frame::{Absence, FolderFrame, MEMBERS_MAX, NamedEntry, Progress};
use crate::holder::Holder;
use crate::link_budget::Need;
use crate::member::{Member, Outlook, Stamps};
use crate::outbox::FRESH_MAX;
use crate::status::Presence;

/// While this many wants are under way, further entries are dropped, and requested again later.
/// Only many members at once send that many.
pub const WANTS_MAX: usize = 1 << 17;
/// A message with at most this many entries is taken for a single edit. Its files go first, and are not bundled.
const EDIT_MAX: usize = 16;
/// How often [`Folder::join`] sends a `Join` to peers that are not members yet, and requests links to members.
const JOIN_EVERY: Duration = Duration::from_secs(300);
/// How soon that happens after the link to a member was lost.
const REJOIN_AFTER: Duration = Duration::from_secs(10);
/// If there are more wants than this, they are searched for a member at most once in
/// [`SEARCH_EVERY`].
const SEARCHED_AT_ONCE: usize = 256;
const SEARCH_EVERY: Duration = Duration::from_millis(500);
/// How old the saved time of the last contact with a connected member may be, milliseconds.
const CONTACT_SAVED_MS: u64 = 30 * 60_000;

impl Folder {
    /// Sends a `Join` to peers that are not members yet, and requests links to members. Does nothing before `join_at`.
    pub(super) fn join(&mut self, turn: &mut Turn) {
        if turn.now < self.contacts.join_at {
            return;
        }
        self.contacts.join_at = turn.now + JOIN_EVERY;
        for peer in turn.peers.iter() {
            if !self.members.contains_key(peer) {
                self.linked(*peer, turn);
            }
        }
        self.contacts.request_links(&view!(self), turn);
    }

    /// Requests links to the members that are not connected, because the user may be waiting for them.
    pub(super) fn seek_members(&mut self, urgency: Urgency, turn: &mut Turn) {
        self.await_members(urgency, turn);
        let unreachable = self
            .view()
            .member_ids()
            .into_iter()
            .filter(|id| !turn.peers.contains(id) && Sighting::of(turn.graph, id).is_none());
        turn.out.extend(unreachable.take(SOUGHT_MAX).map(|peer| Effect::NeedLink { peer }));
    }

    /// The connected members and replicas.
    pub(super) fn sources(&self) -> Vec<Holder> {
        self.members.keys().copied().map(Holder::Member).chain(self.replicas.sources()).collect()
    }

    /// Greets a linked peer. A known member is expected to answer.
    pub fn linked(&mut self, peer: NodeId, turn: &mut Turn) {
        let greets = self.view().is_talking() && self.view().talks_to(&peer);
        if let Some(contact) = self.contacts.all.get_mut(&peer).filter(|_| greets) {
            contact.greeted(turn.now);
        }
        self.greet(peer, false, turn);
    }

    /// Proves to a peer that this node has the ticket. `known`: whether the peer has already sent its own proof.
    /// Only a peer that knows the folder's id is sent that id.
    pub fn greet(&self, peer: NodeId, known: bool, turn: &mut Turn) {
        if !turn.peers.contains(&peer) || !self.view().is_talking() || !self.view().talks_to(&peer)
        {
            return;
        }
        let proof = self.key.proof(turn.me, &peer);
        let writer = self.key.writer_proof(turn.me, &peer);
        let folder = (known || self.view().knows(&peer)).then_some(self.id);
        let frame = FolderFrame::Join { folder, proof, known, writer };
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
        if !self.view().talks_to(&peer) || !self.key.is_proved_by(proof, &peer, turn.me) {
            return;
        }
        match self.phase {
            Phase::Starting if !self.view().is_talking() => return,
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
        let mut member = Member::new(self.contacts.joining, turn.now);
        member.unverified = writer.is_some()
            && !self.view().has_write_key(&peer)
            && self.view().role(&peer) == FolderRole::Write;
        self.members.insert(peer, member);
        self.contacts.of(peer, turn).met();
        self.state_changed(turn.now);
        self.puller.wants.offer_reverts(Holder::Member(peer));
        self.name_writers(peer, turn);
        self.tell_gitignore(peer, turn);
        self.tell_disks(peer, turn);
        self.removals.compare(self.id, peer, false, turn);
    }

    /// Compares a member's digest with the index.
    pub fn digest(&mut self, peer: &NodeId, buckets: &[u64], turn: &mut Turn) {
        if let Some(member) = self.members.get_mut(peer) {
            member.digest(&self.index, buckets, turn.now);
            let digest = buckets.iter().copied().fold(0, u64::wrapping_add);
            self.copies.compared(*peer, turn.unix_ms);
            if digest == self.index.digest()
                && member.progress.is_some_and(|one| one.differing == 0)
            {
                self.copies.has_all(*peer);
            }
            // The list may have been lost, and a member with a `Read` key ignores writers that nobody has named.
            self.name_writers(*peer, turn);
            self.tell_gitignore(*peer, turn);
            self.tell_disks(*peer, turn);
            self.removals.compare(self.id, *peer, true, turn);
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
            member.is_midway = true;
        }
        let is_edit = entries.len() <= EDIT_MAX;
        let room = if entries.len() <= FRESH_MAX { 2 * WANTS_MAX } else { WANTS_MAX };
        if !is_edit {
            self.puller.moves.expect_more(turn.now);
        }
        for (path, entry) in entries {
            let full = self.puller.wants.under_way()
                >= if is_rules_file(&path) { 3 * WANTS_MAX } else { room };
            if full && self.puller.wants.get(&path).is_none() {
                self.puller.overrun = true;
                continue;
            }
            self.offered(&Holder::Member(*peer), &path, entry, turn);
            if is_edit {
                self.puller.expedite(&path, &self.index);
            }
        }
        if self.view().may_write(peer)
            && let Some(member) = self.members.get_mut(peer)
        {
            member.has_spoken();
            self.contacts.joining = false;
        }
    }

    /// Asks for the entries that were dropped for lack of room, once most wants are done.
    pub(super) fn recover_from_overrun(&mut self, turn: &Turn) {
        if self.puller.overrun && self.puller.wants.under_way() <= WANTS_MAX / 8 {
            self.puller.overrun = false;
            self.recheck(turn);
        }
    }

    /// Takes a member's report.
    pub fn reported(
        &mut self,
        peer: &NodeId,
        progress: Progress,
        statement: Statement,
        turn: &mut Turn,
    ) {
        let Some(member) = self.members.get_mut(peer) else {
            // Its `Join` may have been lost, and what it has confirmed earlier need not hold any more.
            let behind = !progress.compared || progress.wanted > 0;
            if let Some(record) = self.state.members.get_mut(peer).filter(|_| behind) {
                record.backlog = None;
                self.contacts.news.other = true;
                self.contacts.join_at = self.contacts.join_at.min(turn.now + REJOIN_AFTER);
            }
            return self.repeat_gone(*peer, turn);
        };
        let was_behind = member.backlog() != Some(0);
        member.reported(progress, turn.now);
        // A read-only copy takes this node's side of a conflict, and does not send it back. If its
        // own side was already on the way, only the digest shows that the conflict is over.
        if statement.summary.digest == Some(self.index.digest() & SHORT_DIGEST) {
            member.contested.clear();
            member.refused.clear();
        }
        let caught_up = member.backlog() == Some(0);
        self.stated(peer, statement, turn);
        self.contacts.confirmations += u64::from(was_behind && caught_up);
        if caught_up && !self.publisher.settling.is_pending() {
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

    fn stated(&mut self, peer: &NodeId, mut statement: Statement, turn: &mut Turn) {
        let Some(member) = self.members.get_mut(peer) else { return };
        let sent_ms = member.clock.convert(statement.summary.heard_ms, turn.unix_ms, turn.now);
        statement.convert_times(sent_ms);
        let has_dropped = self.copies.stated(*peer, &statement, &view!(self), &mut self.replicas);
        let Some(member) = self.members.get_mut(peer) else { return };
        member.announced = Some(statement.last_entries);
        // It may no longer have what this device has left there.
        if has_dropped && member.receipt.intake(0) != Intake::All {
            member.recheck();
        }
        if statement.flush > member.flushes.theirs {
            member.flushes.theirs = statement.flush;
            self.schedule.flush(turn.now);
        }
        if has_dropped {
            self.withdraw_blocked(&Holder::Member(*peer), turn);
        }
    }

    /// Has all members send the entries that this node lacks, because it has forgotten or refused some.
    pub(super) fn recheck(&mut self, turn: &Turn) {
        self.copies.interrupt();
        self.members.values_mut().for_each(Member::recheck);
        self.contacts.request_all(Urgency::Retry, turn.now);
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
            wanted: count(self.status().wanted_here().max((self.phase == Phase::Starting).into())),
            failing: count(self.puller.wants.errors().len()),
            differing: count(self.index.local_changes().len()),
            partial: self.status().is_partial(),
            ..Progress::default()
        };
        let mut common =
            self.copies.statement(self.puller.declines, &self.view(), &self.replicas, turn.unix_ms);
        common.has_rest = self.status().has_noted_all();
        let stamps = Stamps::of(&common, (progress.differing, progress.partial));
        self.contacts.news.set_stamps(stamps);
        let awaits_rules = self.awaits_gitignore() || self.puller.wants.awaits_rules();
        let outlook = Outlook {
            folder: self.id,
            index: &self.index,
            progress,
            stamps,
            statement: &|member| statement_for(&common, member, &self.index, &self.puller.wants),
            awaits_rules,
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
            record.legacy = false;
            record.partial = member.progress.map_or(record.partial, |progress| progress.partial);
            if member.backlog().is_some() {
                record.backlog = member.backlog();
                record.changes = self.state.changes;
            }
        }
    }

    /// The link to a peer is down.
    pub fn unlinked(&mut self, peer: &NodeId, turn: &mut Turn) {
        self.disconnect_replica(peer, turn);
        if let Some(contact) = self.contacts.all.get_mut(peer) {
            contact.unlinked(turn.now);
        }
        if self.members.contains_key(peer) {
            self.record_members(turn);
        }
        if let Some(member) = self.members.remove(peer) {
            self.contacts.link_closed(peer, &member, &view!(self), turn);
            self.end_conversation(&Holder::Member(*peer), turn);
            if turn.direct.contains(peer) {
                self.contacts.join_at = self.contacts.join_at.min(turn.now + REJOIN_AFTER);
            }
        }
    }

    /// A member has stopped syncing.
    pub fn parted(&mut self, peer: &NodeId, why: Absence, turn: &mut Turn) {
        if self.members.contains_key(peer) {
            self.record_members(turn);
        }
        if let Some(contact) = self.contacts.all.get_mut(peer) {
            contact.declined(turn.now);
        }
        if let Some(record) = self.state.members.get_mut(peer) {
            let before = *record;
            record.left |= why == Absence::Left;
            record.presence = match why {
                Absence::Paused => Presence::Paused,
                Absence::Stopped => Presence::Stopped,
                Absence::Left | Absence::Unshared => Presence::Offline,
            };
            if *record != before {
                self.state_changed(turn.now);
            }
        }
        if self.members.remove(peer).is_none() {
            return;
        }
        self.end_conversation(&Holder::Member(*peer), turn);
        if why == Absence::Unshared {
            self.contacts.join_at = self.contacts.join_at.min(turn.now + REJOIN_AFTER);
        }
    }

    /// Drops the wants that only a former member of `members` could deliver.
    pub(super) fn end_conversation(&mut self, peer: &Holder, turn: &mut Turn) {
        let is_unfinished =
            self.puller.wants.depend_on(peer) || self.puller.wants.held_by(peer).next().is_some();
        self.copies.parted(&peer.device(), is_unfinished, turn.unix_ms);
        self.save_state_now(turn);
        let lost = self.puller.wants.remove_holder(peer);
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
        for (id, _) in apart.filter(|(_, record)| !record.left) {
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

    pub(super) fn say_gone(&self, peer: NodeId, why: Absence, turn: &mut Turn) {
        turn.out.push(Effect::Send { peer, frame: FolderFrame::Gone { folder: self.id, why } });
    }

    /// How much the folder needs the link to a peer; none if it has nothing to do with the peer.
    pub fn need(&mut self, peer: &NodeId, now: Time) -> Option<Need> {
        let Some(member) = self.members.get_mut(peer) else {
            let Some(contact) = self.contacts.all.get(peer) else {
                return self.replicas.need(peer, !self.restores.is_empty(), &self.view(), now);
            };
            let greeted = contact.is_greeted() && self.view().is_talking();
            return Some(if greeted { Need::Sync } else { Need::Nothing });
        };
        if self.restores.are_gathering() {
            return Some(Need::Job);
        }
        let holder = Holder::Member(*peer);
        if self.puller.wants.len() <= SEARCHED_AT_ONCE || member.searched_at + SEARCH_EVERY <= now {
            member.searched_at = now;
            member.supplies = self.puller.wants.depend_on(&holder);
            member.restores = !self.restores.is_empty()
                && (self.puller.wants.held_by(&holder))
                    .any(|(_, want)| matches!(want.origin, Origin::Restore(_)));
        }
        Some(if member.restores {
            Need::Job
        } else if member.supplies || !member.has_exchanged() {
            Need::Sync
        } else {
            Need::Nothing
        })
    }

    /// Tells each linked member that has the whole index which other members have it, too.
    pub(super) fn pass_on_confirmations(&mut self, turn: &mut Turn) {
        let stamp = (self.state.changes, self.contacts.confirmations);
        let is_due =
            |member: &Member| member.informed != Some(stamp) && member.backlog() == Some(0);
        let writes = self.key.writes() && self.rights.own_role == FolderRole::Write;
        if !writes || self.phase != Phase::Running || !self.members.values().any(is_due) {
            return;
        }
        let syncing =
            |id: &&NodeId| self.members.contains_key(id) || self.contacts.is_idle(id, &self.view());
        let synced = self.contacts.all.keys().filter(syncing).filter(|id| {
            self.view().backlog_of(id) == Some(0) && self.copies.confirms_all(id, &self.index)
        });
        let synced: Vec<NodeId> = synced.copied().collect();
        let digest = self.index.digest();
        for (peer, member) in self.members.iter_mut().filter(|(_, member)| is_due(member)) {
            member.informed = Some(stamp);
            let members = List::first_of(synced.iter().copied().filter(|id| id != peer));
            if !members.is_empty() {
                let frame = FolderFrame::Synced { folder: self.id, digest, members };
                turn.out.push(Effect::Send { peer: *peer, frame });
            }
        }
    }

    /// A writer reports that these members have applied an index with this digest.
    pub fn synced(&mut self, peer: &NodeId, digest: u64, members: &[NodeId], turn: &Turn) {
        let trusted = self.members.contains_key(peer) && self.view().may_write(peer);
        if !trusted || digest != self.index.digest() {
            return;
        }
        for id in members {
            if !self.contacts.is_idle(id, &self.view()) || self.view().backlog_of(id) == Some(0) {
                continue;
            }
            // Only a partial member itself can say which files it has.
            let Some(record) = self.state.members.get_mut(id).filter(|one| !one.partial) else {
                continue;
            };
            self.copies.has_all(*id);
            record.backlog = Some(0);
            record.changes = self.state.changes;
            self.contacts.confirmations += 1;
            self.state_changed(turn.now);
            let has_news = self.contacts.has_news_for(id, &self.copies, turn);
            let contact = self.contacts.of(*id, turn);
            contact.progress.failing = 0;
            if !has_news {
                contact.confirmed(turn.now);
            }
        }
    }

    /// Follows the graph.
    pub fn graph_changed(&mut self, turn: &mut Turn) {
        self.follow_replicas(turn);
        self.contacts.follow_graph(&view!(self), turn);
    }

    /// Gets a fresh report from each reachable member, because the user waits for it.
    pub(super) fn await_members(&mut self, urgency: Urgency, turn: &Turn) {
        self.replicas.refresh(None);
        for id in self.view().member_ids() {
            if !self.members.contains_key(&id) {
                self.contacts.of(id, turn).await_report(urgency, turn.now);
            }
        }
    }

    /// The members and replicas that must be contacted now.
    pub fn demands(&self, now: Time) -> Vec<(NodeId, Urgency)> {
        let folder = self.view();
        [self.replicas.demands(&folder, now), self.contacts.demands(&folder, now)].concat()
    }

    /// The members that are reachable through the mesh.
    pub fn reachable(&self) -> impl Iterator<Item = NodeId> {
        self.contacts.reachable()
    }

    /// A member is freeing these files, so it no longer counts as their copy.
    pub fn left_with(&mut self, peer: &NodeId, files: &[NamedKind], turn: &Turn) {
        if files.is_empty() {
            return;
        }
        if let Some(progress) = self.members.get_mut(peer).and_then(|one| one.progress.as_mut()) {
            progress.partial = true;
        }
        self.state.members.entry(*peer).and_modify(|record| record.partial = true);
        files.iter().for_each(|(path, _)| self.copies.frees(peer, path, &self.index, turn.unix_ms));
        self.state_changed(turn.now);
    }
}
