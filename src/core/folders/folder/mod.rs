//! One folder: its index, its members, and the work between the two and the disk.
//!
//! A [`Folder`] takes the events, asks its parts, and does what they decide: in `scanning`,
//! `publishing`, `pulling`, `members`, `access`, `replicating`, `disks` and `commands`. The parts
//! own their state, and read the rest through a [`FolderView`]. [`Status`] describes the whole.
//!
//! - [`Publisher`] decides about local changes, and [`Puller`] about those of the members.
//! - [`Contacts`] decides when a member needs a link.
//! - [`Removals`] reports what removed nodes have changed.
//! - [`Upkeep`] removes what is not needed any more.
//! - [`Alerts`] reports mass changes.
//! - [`Damages`] finds damaged files.
//! - [`Exclusions`] and [`Inclusions`] let the selection follow renames.
//! - [`Copies`] collects the evidence of who has which files.
//! - [`Restores`] lists and restores versions.
//! - [`Replicas`] syncs with the encrypted replicas.
//!
//! A remote entry comes into the index only after its content is on this disk.

mod access;
mod alerts;
mod attributes;
mod commands;
mod conflicts;
mod contacts;
mod copies;
mod damage;
mod disks;
mod exclusions;
mod explaining;
mod following;
mod gitignore;
mod members;
mod publisher;
mod publishing;
mod puller;
mod pulling;
mod removals;
mod replicas;
mod replicating;
mod repositories;
mod restoring;
mod scanning;
mod status;

#[cfg(test)]
mod tests;
mod twins;
mod upkeep;
mod view;
mod wants;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::Text;
use kith_mesh::access::{Access, FolderRole};
use kith_mesh::record::LABEL_BYTES_MAX;
use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::view::View;
use kith_mesh::{NodeId, Time};

use self::access::Rights;
pub(super) use self::access::{own_role, restriction};
use self::alerts::{Alerts, Occasion};
use self::attributes::DiskAttributes;
use self::contacts::Contacts;
use self::copies::{Copies, Saving};
use self::damage::Damages;
use self::exclusions::Exclusions;
use self::following::Inclusions;
use self::publisher::Publisher;
pub(super) use self::puller::Miss;
use self::puller::Puller;
use self::removals::Removals;
use self::replicas::Replicas;
use self::restoring::Restores;
use self::scanning::AfterScan;
use self::status::Status;
use self::upkeep::Upkeep;
use self::view::{FolderView, view};
pub use self::{
    conflicts::CONFLICT_COPIES_MAX, members::WANTS_MAX, upkeep::TOMBSTONES_MAX, wants::SMALL_BYTES,
};
use super::LocalNode;
use super::cause::Cause;
use super::copies::Unpublished;
use super::entry::{Entry, Kind};
use super::event::{Answer, Effect, OpenFolder, RowUpdate};
use super::farewells::Farewells;
use super::frame::{Absence, MEMBERS_MAX};
use super::git::order::Departures;
use super::holder::Holder;
use super::index::{FolderPath, Index, Row, Seen};
use super::key::{FolderId, FolderKey};
use super::member::Member;
use super::problem::FolderProblem;
use super::requests::Requests;
use super::restore::FolderRefusal;
use super::scan::ScanConditions;
use super::schedule::Schedule;
use super::state::FolderState;
use super::status::StopReason;
use super::version::{Author, Version};
use crate::Peers;
use crate::switches::Switches;

/// Maximum number of paths of a folder, deleted ones included.
pub const PATHS_MAX: usize = 1 << 22;
/// Minimum interval at which the state is saved. The first change after a pause is saved at once.
const SAVE_EVERY: Duration = Duration::from_secs(1);

/// What a folder needs from outside while it handles an event.
pub(super) struct Turn<'a> {
    pub me: &'a NodeId,
    pub author: Author,
    pub label: &'a Text<LABEL_BYTES_MAX>,
    pub unix_ms: u64,
    pub now: Time,
    pub peers: &'a Peers,
    /// The peers whose link no relay carries.
    pub direct: &'a BTreeSet<NodeId>,
    pub graph: &'a View,
    pub farewells: &'a mut Farewells,
    pub rng: &'a mut SeededRng,
    pub requests: &'a mut Requests,
    /// The last number that a scan or a query has got.
    pub numbers: &'a mut u64,
    /// Number of folders that are sending entries.
    pub sending: usize,
    pub out: &'a mut Vec<Effect>,
}

impl Turn<'_> {
    fn next_number(&mut self) -> u64 {
        *self.numbers += 1;
        *self.numbers
    }

    fn answer(&mut self, job: u64, answer: Result<Answer, FolderRefusal>) {
        self.out.push(Effect::Answer { job, answer });
    }

    /// The entry for a change that was made here, on top of `base`.
    fn entry(&self, base: &Version, seen: Seen) -> Entry {
        let version = base.changed_by(self.author, self.unix_ms);
        Entry { kind: seen.kind, modified_ns: seen.modified_ns, by: self.label.clone(), version }
    }

    /// The entry for a file that need not descend from any version, not even from those of this run.
    fn entry_of_unknown_origin(&self, seen: Seen) -> Entry {
        Entry { version: Version::of_unknown_origin(&seen.kind), ..self.successor(None, seen) }
    }

    /// The entry that follows a row's entry.
    fn successor(&self, row: Option<&Row>, seen: Seen) -> Entry {
        match row.map(|row| &row.entry) {
            None => self.entry(&Version::default(), seen),
            Some(old) if seen.kind.is_live() || !old.kind.is_live() => {
                self.entry(&old.version, seen)
            }
            Some(old) => self.entry(&old.version.superseding(&old.kind), seen),
        }
    }
}

/// Whether a folder runs.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Phase {
    /// The first scan of this run is under way. Until it ends, nothing is fetched.
    Starting,
    Running,
    Paused,
    /// The folder cannot run. `probe_at`: when that is checked again; none while a check is under way.
    Stopped {
        why: StopReason,
        probe_at: Option<Time>,
    },
}

#[derive(Debug)]
pub(super) struct Folder {
    id: FolderId,
    pub key: FolderKey,
    pub name: String,
    pub rights: Rights,
    pub index: Index,
    phase: Phase,
    /// The saved state, without what the parts keep.
    state: FolderState,
    /// When `state` is saved; none if it is unchanged.
    save_at: Option<Time>,
    saved_at: Option<Time>,
    /// None until the first scan has reported them.
    conditions: Option<Arc<ScanConditions>>,
    following: gitignore::Following,
    schedule: Schedule,
    after_scan: Vec<AfterScan>,
    /// As the user has set them. For those about ignoring, `conditions` counts.
    pub switches: Switches,
    publisher: Publisher,
    pub puller: Puller,

    pub members: BTreeMap<NodeId, Member>,
    contacts: Contacts,
    pub upkeep: Upkeep,
    removals: Removals,
    alerts: Alerts,
    damage: Damages,
    exclusions: Exclusions,
    inclusions: Inclusions,
    copies: Copies,
    restores: Restores,
    pub replicas: Replicas,
    attributes: DiskAttributes,
}

impl Folder {
    pub fn new(
        opened: OpenFolder,
        home: &LocalNode,
        access: Arc<Access>,
        now: Time,
        unix_ms: u64,
    ) -> Folder {
        let OpenFolder {
            key,
            name,
            receive_only,
            paused,
            switches,
            index,
            mut state,
            members,
            readers,
        } = opened;
        let own_role = own_role(&access, &key.id(), &home.me);
        let never_publishes = receive_only || !key.writes();
        let copies = Copies::new(&mut state, &index, !members.is_empty() || !key.writes(), unix_ms);
        let first_start = state.tracked_since_ms == 0;
        if first_start {
            state.tracked_since_ms = unix_ms;
        }
        // After a crash, the index may have changes that the state has not counted.
        state.changes += u64::from(state.digest != index.digest());
        let mut folder = Folder {
            id: key.id(),
            key,
            name,
            rights: Rights {
                me: home.me,
                label: home.label.clone(),
                access,
                own_role,
                never_publishes,
                writers: members.into_iter().take(MEMBERS_MAX).collect(),
                readers: readers.into_iter().take(MEMBERS_MAX).collect(),
            },
            copies,
            index,
            phase: if paused { Phase::Paused } else { Phase::Starting },
            contacts: Contacts::new(state.members.is_empty()),
            removals: Removals::take_from(&mut state),
            alerts: Alerts::take_from(&mut state),
            damage: Damages::take_from(&mut state),
            exclusions: Exclusions::take_from(&mut state, now),
            inclusions: Inclusions::take_from(&mut state, now),
            upkeep: Upkeep::new(&state, now),
            state,
            save_at: first_start.then_some(now),
            saved_at: None,
            conditions: None,
            following: gitignore::Following::Done,
            schedule: Schedule::new(now),
            after_scan: Vec::new(),
            switches,
            publisher: Publisher::default(),
            puller: Puller::default(),
            members: BTreeMap::new(),

            restores: Restores::default(),
            replicas: Replicas::default(),
            attributes: DiskAttributes::default(),
        };
        folder.removals.follow(&folder.rights, &folder.index, now);
        folder
    }

    pub fn view(&self) -> FolderView<'_> {
        view!(self)
    }

    pub fn status(&self) -> Status<'_> {
        Status { folder: self, view: self.view() }
    }

    fn log(&self, path: &FolderPath, cause: Cause, turn: &mut Turn) {
        if cause != Cause::Unchanged {
            turn.out.push(Effect::Decided { folder: self.id, path: path.clone(), cause });
        }
    }

    fn report_full_index(&mut self, turn: &mut Turn) {
        if !std::mem::replace(&mut self.upkeep.limit_reached, true) {
            self.view().warn(FolderProblem::LimitReached, turn);
        }
    }

    /// Gives up everything that is under way. The folder stays halted until it is opened again.
    pub fn halt(&mut self, why: Absence, turn: &mut Turn) {
        if why == Absence::Paused {
            self.phase = Phase::Paused;
        }
        self.review_bursts(Occasion::Halt, turn);
        self.part_from_all(why, turn);
        self.halt_replicas(turn);
        self.copies.interrupt();
        let jobs = std::mem::take(&mut self.restores).numbers().into_iter();
        for job in jobs.chain(self.after_scan.drain(..).map(|after| after.job)) {
            turn.answer(job, Err(FolderRefusal::NotRunning));
        }
        // Changes that the disk is making already must still come into the index.
        for path in self.puller.wants.not_applying() {
            self.drop_want(&path, turn);
        }
        self.schedule.restart(turn.now);
        self.publisher.departures = Departures::default();
        self.damage.abandon_step();
        if why != Absence::Left {
            self.save_state_now(turn);
        }
    }

    /// Continues from the same folder, which was halted.
    pub fn resume(&mut self, halted: Folder, now: Time) {
        self.alerts.resume(halted.alerts, now);
    }

    /// Does everything that is due, as far as limits allow.
    pub fn settle(&mut self, turn: &mut Turn) {
        if self.phase == Phase::Running {
            self.end_survey(turn);
            self.review_bursts(Occasion::Routine, turn);
            self.settle_local_changes(turn);
            self.join(turn);
            self.tend_replicas(turn);
            self.advance_jobs(turn);
            self.follow_renames(turn);
            self.save_copies(turn);
            self.pull(turn);
            self.recover_from_overrun(turn);
            self.keep_up(turn);
            self.scrub(turn);
        } else if self.view().is_talking() {
            self.join(turn);
        }
        self.tend_removals(turn);
        self.review_copies(turn);
        if self.view().is_talking() {
            self.talk(turn);
            self.pass_on_confirmations(turn);
            for id in self.contacts.plan(&self.copies, &view!(self), turn) {
                self.greet(id, false, turn);
            }
        }
        self.begin_scans(turn);

        if self.save_at.is_some_and(|at| at <= turn.now) {
            self.save_state_now(turn);
        }
    }

    /// The next time at which the folder has something to do if no event comes before.
    pub fn next_wake(&self, now: Time) -> Option<Time> {
        let own = match &self.phase {
            Phase::Paused => None,
            Phase::Stopped { probe_at, .. } => *probe_at,
            Phase::Starting => self.schedule.next_wake(),
            Phase::Running => {
                // These wait for a scan once their time has come.
                let waiting = self
                    .publisher
                    .suspect_until
                    .into_iter()
                    .chain(self.publisher.settling.times())
                    .filter(|at| *at > now);
                let others = [
                    self.schedule.next_wake(),
                    self.puller.wants.next_retry(now),
                    self.puller.moves.next_wake(now),
                    self.exclusions.next_wake(now),
                    self.inclusions.next_wake(),
                    self.upkeep.next_wake(),
                    self.alerts.next_review(),
                    self.damage.next_wake(now),
                    self.restores.next_wake(),
                    self.replicas.next_wake(now),
                ];
                others.into_iter().flatten().chain(waiting).min()
            }
        };
        let talk = self.view().is_talking().then(|| {
            let members = self.members.values().map(Member::next_wake);
            members
                .chain(self.contacts.next_wake(&self.view(), now))
                .fold(self.contacts.join_at, Time::min)
        });
        [own, talk, self.save_at, self.removals.review_at].into_iter().flatten().min()
    }

    /// Saves a row and puts it into the index.
    fn put(&mut self, path: &FolderPath, row: Row, turn: &mut Turn) {
        // After a crash, no date would show that this entry is new.
        if row.local_change.is_none() && row.entry.version.latest() < turn.unix_ms {
            self.save_at = Some(turn.now);
        }
        self.save_row(path, &row, turn);
        self.set(path, row, &[], turn);
    }

    fn save_row(&self, path: &FolderPath, row: &Row, turn: &mut Turn) {
        self.save(path, RowUpdate::Put(row.clone()), turn);
    }

    fn save(&self, path: &FolderPath, update: RowUpdate, turn: &mut Turn) {
        turn.out.push(Effect::Save {
            folder: self.id,
            path: path.clone(),
            update,
            at_ms: turn.unix_ms,
        });
    }

    /// Puts a row into the index. If its entry is new, all members except those in `but` are told.
    fn set(&mut self, path: &FolderPath, row: Row, but: &[Holder], turn: &Turn) {
        let old = self.index.get(path).map(|old| old.entry);
        let is_new = row.is_shared() && old.as_ref() != Some(&row.entry);
        let kinds = (old.map_or(Kind::Deleted, |old| old.kind), row.entry.kind.clone());
        if is_new {
            for (id, member) in &mut self.members {
                member.contested.remove(path);
                member.refused.remove(path);
                if !but.contains(&Holder::Member(*id)) || member.has_forgotten() {
                    member.tell(path.clone(), &row.entry.kind);
                }
            }
            for contact in self.contacts.all.values_mut() {
                let was_listed = contact.errors.remove(path).is_some();
                contact.failing = contact.failing.saturating_sub(usize::from(was_listed));
            }
            // A member delivers its changes to the others itself.
            if but.iter().filter_map(|one| one.member()).any(|id| self.members.contains_key(&id)) {
                self.contacts.news.other = true;
            } else {
                self.contacts.news.own = true;
            }
            self.state.changes += 1;
            self.state_changed(turn.now);
        }
        self.removals.note_author(path, &row, &self.rights.access, &mut self.alerts);
        self.replicas.touch(path);
        if row.is_blank() {
            self.index.remove(path);
        } else {
            self.index.set(path.clone(), row);
        }
        if is_new {
            self.copies.changed(path, (&kinds.0, &kinds.1), but, &self.index, turn.unix_ms);
            self.members.values_mut().for_each(|member| member.receipt.remove(path, &self.index));
        }
        self.puller.wants.unblock_around(path);
        self.inclusions.note_kept(path, turn.now);
    }

    fn state_changed(&mut self, now: Time) {
        self.save_at.get_or_insert(self.saved_at.map_or(now, |at| now.max(at + SAVE_EVERY)));
    }

    fn save_state_now(&mut self, turn: &mut Turn) {
        self.record_members(turn);

        let memos = self.replicas.memos(&self.view());
        self.state.replicas.extend(memos);
        self.state.digest = self.index.digest();
        self.state.emptied = self.upkeep.leftovers().cloned().collect();
        self.save_at = None;
        self.saved_at = Some(turn.now);
        let mut state = Box::new(self.state.clone());
        self.alerts.save_to(&mut state);
        self.damage.save_to(&mut state);
        self.removals.save_to(&mut state);
        self.exclusions.save_to(&mut state);
        self.inclusions.save_to(&mut state);
        self.copies.save_to(&mut state, &view!(self), &self.replicas, turn.unix_ms);
        turn.out.push(Effect::SaveState { folder: self.id, state });
    }

    pub fn is_pacing(&self) -> bool {
        self.schedule.pacing.is_active() || self.schedule.is_moving() || self.replicas.are_pacing()
    }

    /// Ends the waits of paced files, and of the state.
    pub fn flush(&mut self, turn: &mut Turn) {
        self.schedule.pacing.release_all(turn.now);
        self.replicas.hurry();
        self.save_at = self.save_at.and(Some(turn.now));
    }

    /// Brings the evidence about copies up to date.
    fn review_copies(&mut self, turn: &mut Turn) {
        let is_unread = self.phase == Phase::Starting || self.state.adopting;
        let is_settling = self.publisher.settling.is_pending()
            && !self.rights.is_receive_only()
            && self.index.edited_files() > 0;
        let since = self.schedule.unread_since(turn.now);
        let since = since.or((is_unread || is_settling).then_some(turn.now));
        let is_flushed = !is_unread && !is_settling && self.schedule.has_caught_up(turn.now);
        let setbacks = &self.schedule.setbacks;
        let unpublished = Unpublished {
            since_ms: self.copies.date_unread(
                since,
                is_flushed && self.phase == Phase::Running && !self.schedule.has_overdue(),
                turn,
            ),
            is_unreadable: self.upkeep.limit_reached || setbacks.leave_files_unread(),
        };
        self.copies.set_unpublished(unpublished, &self.index);

        let is_idle = self.status().has_noted_all() && self.puller.wants.len() == 0;
        self.confirm_equal_members(turn);
        self.copies.review(is_idle, &view!(self), &self.replicas, turn);
        for (id, member) in &mut self.members {
            member.ask_to_flush(self.copies.flush_for(id), turn.now);
            if is_flushed {
                member.flushes.done = member.flushes.theirs;
            }
        }
        self.save_copies(turn);
    }

    /// A member that was last heard to have this very index lacks nothing, whoever has delivered
    /// it.
    fn confirm_equal_members(&mut self, turn: &Turn) {
        for id in self.copies.equal_members(&self.index) {
            if !self.members.contains_key(&id)
                && self.view().backlog_of(&id) > Some(0)
                && let Some(record) = self.state.members.get_mut(&id)
            {
                record.backlog = Some(0);
                record.changes = self.state.changes;
                self.copies.has_all(id);
                self.state_changed(turn.now);
            }
        }
    }

    fn save_copies(&mut self, turn: &mut Turn) {
        match self.copies.take_saving() {
            Saving::Needless => {}
            Saving::Soon => self.state_changed(turn.now),
            Saving::Now => self.save_state_now(turn),
        }
    }

    /// Removes what is not needed any more, and makes use of the room.
    fn keep_up(&mut self, turn: &mut Turn) {
        self.upkeep.advance(&self.alerts, &self.contacts, &view!(self), turn);
        if self.state.emptied.is_empty() != self.upkeep.leftovers().next().is_none() {
            self.state_changed(turn.now);
        }
        self.upkeep.unscanned.drain(..).for_each(|path| self.schedule.look(path, turn.now));
        let is_crowded = self.index.tombstones() >= TOMBSTONES_MAX;
        if is_crowded && !self.removals.are_reported() && self.is_confirmed_by_all() {
            self.collect_tombstones(turn);
        }
        if self.upkeep.limit_reached
            && self.index.len() + self.puller.wants.len() < PATHS_MAX - PATHS_MAX / 64
        {
            self.upkeep.limit_reached = false;
            self.replicas.touch_all();
            self.schedule.rescan(turn.now);
            self.recheck(turn);
        }
    }

    /// Forgets the oldest deletions. All members have applied them, so none has the files.
    fn collect_tombstones(&mut self, turn: &mut Turn) {
        let tombstones = self.index.tombstone_rows();
        let mut tombstones: Vec<(i64, FolderPath)> =
            tombstones.map(|(path, row)| (row.entry.modified_ns, path)).collect();
        tombstones.sort_unstable();
        tombstones.truncate(tombstones.len() - TOMBSTONES_MAX / 2);
        self.state.horizon_ns =
            self.state.horizon_ns.max(tombstones.last().map(|(deleted_ns, _)| *deleted_ns));
        self.state_changed(turn.now);
        for (_, path) in &tombstones {
            self.save(path, RowUpdate::Remove, turn);
            self.index.remove(path);
        }
    }

    /// Whether every known member has confirmed every change.
    fn is_confirmed_by_all(&self) -> bool {
        // An excluded node sees no members, and they have confirmed nothing.
        self.rights.own_role != FolderRole::Excluded
            && self.puller.wants.len() == 0
            && self.replicas.have_everything(&self.view())
            && self.view().member_ids().iter().all(|id| self.view().backlog_of(id) == Some(0))
    }
}
