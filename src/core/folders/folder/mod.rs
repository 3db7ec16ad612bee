//! One folder: its index, its members, and the work between the two and the disk.
//!
//! - `scanning` runs the scans, and `publisher` turns what they find into entries, or holds it.
//! - `access` applies the member list, `writers` tracks who has which key, and `holding` who has which files.
//! - `members` exchanges entries with linked members, and `contacts` decides when the others need a link.
//! - `puller` brings their changes to this disk, with `fetcher` for the content and `conflicts` for what loses.
//! - `removals` reports what removed nodes have changed, and `upkeep` removes what is not needed
//!   any more.
//!
//! Six parts are types of their own. They read the folder through a [`FolderView`], and say what
//! it must do; `commands`, `replicating` and `scanning` do that.
//!
//! - [`Alerts`] reports mass changes.
//! - [`Damages`] finds damaged files.
//! - [`Exclusions`] lets exclusions follow renames.
//! - [`Copies`] collects the evidence of who has which files.
//! - [`Restores`] lists and restores versions.
//! - [`Replicas`] syncs with the encrypted replicas.
//!
//! A remote entry comes into the index only after its content is on this disk.

mod access;
mod alerts;
mod commands;
mod conflicts;
mod contacts;
mod copies;
mod damage;
mod exclusions;

mod fetcher;
mod holding;
mod members;
mod moves;
mod publisher;
mod puller;
mod removals;
mod replicas;
mod replicating;
mod repositories;
mod restoring;
mod scanning;
mod status;
mod suspects;
#[cfg(test)]
mod tests;
mod twins;
mod upkeep;
mod view;
mod wants;
mod writers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

pub(super) use self::access::{own_role, restriction};
use self::alerts::Alerts;
use self::contacts::News;
use self::copies::{Copies, Saving};
use self::damage::Damages;
use self::exclusions::Exclusions;
pub(super) use self::fetcher::Miss;
use self::moves::Moves;
use self::publisher::Settling;
use self::removals::Removals;
use self::replicas::Replicas;
use self::restoring::Restores;
use self::scanning::AfterScan;
use self::upkeep::Upkeep;
use self::view::{FolderView, view};
use self::wants::Wants;
pub use self::{
    conflicts::CONFLICT_COPIES_MAX, members::WANTS_MAX, upkeep::TOMBSTONES_MAX, wants::SMALL_BYTES,
};
use super::LocalNode;
use super::contact::Contact;
use super::entry::{Entry, Kind};
use super::event::{Answer, Effect, OpenFolder, RowUpdate};
use super::farewells::Farewells;
use super::frame::{Absence, MEMBERS_MAX};
use super::git::order::Departures;
use super::holder::Holder;
use super::index::{FolderPath, Index, Row, Seen};
use super::key::{FolderId, FolderKey};
use super::member::Member;
use super::peer::Peers;
use super::problem::FolderProblem;
use super::requests::Requests;
use super::restore::Refusal;
use super::scan::Conditions;
use super::schedule::Schedule;
use super::state::FolderState;
use super::status::Stop;
use super::version::{Author, Version};
use crate::mesh::access::{Access, FolderRole};
use crate::mesh::record::LABEL_BYTES_MAX;
use crate::mesh::seeded_rng::SeededRng;
use crate::mesh::view::View;
use crate::mesh::{NodeId, Time};
use crate::wire::bounded::Text;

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

    fn answer(&mut self, job: u64, answer: Result<Answer, Refusal>) {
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
        why: Stop,
        probe_at: Option<Time>,
    },
}

/// A folder.
#[derive(Debug)]
pub(super) struct Folder {
    id: FolderId,
    pub key: FolderKey,
    pub name: String,
    me: NodeId,
    /// The name of this node when the folder was opened.
    label: Text<LABEL_BYTES_MAX>,
    access: Arc<Access>,
    /// The most that the member list lets this node do.
    pub own_role: FolderRole,
    /// Whether the user's choice or the key keeps this node from publishing.
    never_publishes: bool,
    /// Whether that or `own_role` does.
    receive_only: bool,
    pub confirm_deletes: bool,
    pub index: Index,
    phase: Phase,
    /// The saved state, without what `alerts`, `damage` and `copies` keep.
    state: FolderState,
    /// When `state` is saved; none if it is unchanged.
    save_at: Option<Time>,
    saved_at: Option<Time>,
    /// None until the first scan has reported them.
    conditions: Option<Arc<Conditions>>,
    schedule: Schedule,
    after_scan: Vec<AfterScan>,
    /// Directories that have just come into doubt. Changed files in them may be older copies. None once they are
    /// scanned; the time is the earliest end.
    suspect_until: Option<Time>,
    /// The doubts stay until these paths are read.
    suspects: suspects::Suspects,
    /// Whether the doubts were asked to be dropped under the current conditions.
    trusting: bool,
    settling: Settling,
    departures: Departures,
    /// Whether a member has a file that the present rules ignore.
    declines: bool,
    moves: Moves,
    /// Whether paths were left out because the index is full.
    limit_reached: bool,
    /// Whether entries were dropped because there were too many wants.
    overrun: bool,
    pub members: BTreeMap<NodeId, Member>,
    /// All other nodes that have the `Write` key, linked or not. [`FolderView::may_write`] also
    /// checks their role.
    writers: BTreeSet<NodeId>,
    /// Nodes whose last greeting showed that they have only the `Read` key.
    readers: BTreeSet<NodeId>,
    /// When each known member is contacted while it is not in `members`.
    contacts: BTreeMap<NodeId, Contact>,
    news: News,
    /// Number of times that a member's backlog has become zero.
    confirmations: u64,
    /// Whether this node has just joined and has not heard from a member that may change the folder.
    joining: bool,
    /// The next request for links skips this many of `writers`. The number grows while no member is linked, so that
    /// other members are tried.
    sought: usize,
    /// When peers that are not members are greeted again.
    join_at: Time,
    wants: Wants,
    upkeep: Upkeep,
    removals: Removals,
    alerts: Alerts,
    damage: Damages,
    exclusions: Exclusions,
    copies: Copies,
    restores: Restores,
    pub replicas: Replicas,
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
            confirm_deletes,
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
            me: home.me,
            label: home.label.clone(),
            access,
            own_role,
            never_publishes,
            receive_only: never_publishes || own_role < FolderRole::Write,
            confirm_deletes,
            copies,
            index,
            phase: if paused { Phase::Paused } else { Phase::Starting },
            joining: state.members.is_empty(),
            alerts: Alerts::take_from(&mut state),
            damage: Damages::take_from(&mut state),
            exclusions: Exclusions::take_from(&mut state),
            state,
            save_at: first_start.then_some(now),
            saved_at: None,
            conditions: None,
            schedule: Schedule::new(now),
            after_scan: Vec::new(),
            suspect_until: None,
            suspects: suspects::Suspects::default(),
            trusting: false,
            settling: Settling::default(),
            departures: Departures::default(),
            declines: false,

            moves: Moves::default(),
            limit_reached: false,
            overrun: false,
            members: BTreeMap::new(),
            writers: members.into_iter().take(MEMBERS_MAX).collect(),
            readers: readers.into_iter().take(MEMBERS_MAX).collect(),
            contacts: BTreeMap::new(),
            news: News::default(),
            confirmations: 0,
            sought: 0,
            join_at: Time(0),
            wants: Wants::default(),
            restores: Restores::default(),
            upkeep: Upkeep::new(now),
            removals: Removals::default(),
            replicas: Replicas::default(),
        };
        folder.follow_removals(now);
        folder
    }

    pub fn view(&self) -> FolderView<'_> {
        view!(self)
    }

    /// Whether entries are exchanged. A new folder sends its files while they are being read, which may take hours.
    fn is_talking(&self) -> bool {
        let is_read = self.phase == Phase::Starting && self.state.adopting;
        self.phase == Phase::Running || is_read && self.conditions.is_some()
    }

    /// Gives up everything that is under way. The folder stays halted until it is opened again.
    pub fn halt(&mut self, why: Absence, turn: &mut Turn) {
        if why == Absence::Paused {
            self.phase = Phase::Paused;
        }
        self.review_bursts(true, turn);
        self.part_from_all(why, turn);
        self.halt_replicas(turn);
        self.copies.interrupt();
        let jobs = std::mem::take(&mut self.restores).numbers().into_iter();
        for job in jobs.chain(self.after_scan.drain(..).map(|after| after.job)) {
            turn.answer(job, Err(Refusal::NotRunning));
        }
        // Changes that the disk is making already must still come into the index.
        for path in self.wants.not_applying() {
            self.drop_want(&path, turn);
        }
        self.schedule.restart(turn.now);
        self.departures = Departures::default();
        self.damage.abandon_step();
        if why != Absence::Left {
            self.save_state_now(turn);
        }
    }

    /// Does everything that is due, as far as limits allow.
    pub fn settle(&mut self, turn: &mut Turn) {
        if self.phase == Phase::Running {
            self.end_survey(turn);
            self.review_bursts(false, turn);
            self.settle_local_changes(turn);
            self.join(turn);
            self.tend_replicas(turn);
            self.advance_jobs(turn);
            self.follow_exclusions(turn);
            self.save_copies(turn);
            self.pull(turn);
            self.recover_from_overrun(turn);
            self.keep_up(turn);
            self.scrub(turn);
        } else if self.is_talking() {
            self.join(turn);
        }
        self.review_copies(turn);
        if self.is_talking() {
            self.talk(turn);
            self.pass_on_confirmations(turn);
            self.keep_in_contact(turn);
        }
        self.begin_scans(turn);
        self.review_removals(turn);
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
                    .suspect_until
                    .into_iter()
                    .chain(self.settling.times())
                    .filter(|at| *at > now);
                let others = [
                    self.schedule.next_wake(),
                    self.wants.next_retry(now),
                    self.moves.next_wake(now),
                    self.exclusions.next_wake(now),
                    self.upkeep.next_wake(),
                    self.alerts.next_review(),
                    self.damage.next_wake(now),
                    self.restores.next_wake(),
                    self.replicas.next_wake(now),
                ];
                others.into_iter().flatten().chain(waiting).min()
            }
        };
        let talk = self.is_talking().then(|| {
            let members = self.members.values().map(Member::next_wake);
            members.chain(self.next_contact(now)).fold(self.join_at, Time::min)
        });
        [own, talk, self.save_at, self.removals.review_at].into_iter().flatten().min()
    }

    /// Saves a row and puts it into the index.
    fn put(&mut self, path: &FolderPath, row: Row, turn: &mut Turn) {
        // After a crash, no date would show that this entry is new.
        if row.stray.is_none() && row.entry.version.latest() < turn.unix_ms {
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
            for contact in self.contacts.values_mut() {
                let was_listed = contact.troubles.remove(path).is_some();
                contact.failing = contact.failing.saturating_sub(usize::from(was_listed));
            }
            // A member of version 0.2.0 does not open links for its changes.
            if but
                .iter()
                .filter_map(|id| self.members.get(&id.member()?))
                .any(|member| member.modern)
            {
                self.news.other = true;
            } else {
                self.news.own = true;
            }
            self.state.changes += 1;
            self.state_changed(turn.now);
        }
        self.note_author(path, &row);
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
        self.wants.unblock_around(path);
    }

    fn state_changed(&mut self, now: Time) {
        self.save_at.get_or_insert(self.saved_at.map_or(now, |at| now.max(at + SAVE_EVERY)));
    }

    fn save_state_now(&mut self, turn: &mut Turn) {
        self.record_members(turn);
        self.record_removals();
        let memos = self.replicas.memos(&self.view());
        self.state.replicas.extend(memos);
        self.state.digest = self.index.digest();
        self.save_at = None;
        self.saved_at = Some(turn.now);
        let mut state = Box::new(self.state.clone());
        self.alerts.save_to(&mut state);
        self.damage.save_to(&mut state);
        self.exclusions.save_to(&mut state);
        self.copies.save_to(&mut state, &view!(self), turn.unix_ms);
        turn.out.push(Effect::SaveState { folder: self.id, state });
    }

    /// Whether the index has room for another path. If not, the status says so.
    fn has_room(&mut self, turn: &mut Turn) -> bool {
        let full = self.index.len() + self.wants.len() >= PATHS_MAX;
        if full && !std::mem::replace(&mut self.limit_reached, true) {
            self.view().warn(FolderProblem::LimitReached, turn);
        }
        !full
    }
}
