//! Decides which local changes are published, and when.
//!
//! A change that is not published yet is the [`Row::local_change`] of its row. Every deletion,
//! older version, and rewrite in a mass change or checkout first settles there for a moment, and is
//! published only if a second scan still finds it. A change stays held there while its directory is
//! unverified, or while a mass change waits for confirmation.

mod holds;
mod rules;
mod suspects;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use kith_mesh::Time;

pub(super) use self::rules::{Action, Scanned, Triage};
use self::suspects::Suspects;
pub(super) use self::suspects::Unread;
use super::{Alerts, FolderView, Turn};
use crate::burst::Burst;
use crate::entry::{Entry, Kind};
use crate::event::Effect;
use crate::git::order::Departures;
use crate::index::{FolderPath, Row, Seen, above, fnv1a};
use crate::problem::FolderProblem;
use crate::scan::Found;
use crate::status::HoldReason;

/// Changes settle until no further one has come for the first time, and at most for the second.
const SETTLE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));
/// The same for a mass change. Removing a large folder from a slow disk takes minutes, with pauses.
const SETTLE_MASS: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(1_800));

/// Local changes that are about to be published.
#[derive(Debug, Default)]
pub(super) struct Settling {
    /// When the first and the last of them were found.
    span: Option<(Time, Time)>,
    /// When the first was found, Unix milliseconds.
    begun_ms: u64,
    mass: bool,
    /// Hashes of the changes that have prolonged the wait.
    awaited: BTreeSet<u64>,
    /// Changes that have settled, and are published when a scan confirms them.
    ripe: BTreeSet<FolderPath>,
    /// The deleted files by their fingerprint, to recognise moves. Identical files of a renamed
    /// directory appear in the order in which they have gone.
    departed: BTreeMap<u64, VecDeque<FolderPath>>,
    /// The fingerprints of ripe files that are back at a deleted path, as when a rename is undone.
    returning: BTreeSet<u64>,
    /// The files that a recorder has deleted since it began its last one.
    rotated: Vec<FolderPath>,
    /// Whether the log says that changes are held.
    warned: bool,
}

impl Settling {
    fn begin(&mut self, turn: &Turn) {
        if self.span.is_none() {
            (self.span, self.begun_ms) = (Some((turn.now, turn.now)), turn.unix_ms);
        }
    }

    /// Waits for further changes after one from `old` to `new`. Removing or overwriting a folder
    /// takes long because of the files that it had before. So each of them counts once, and those
    /// that a busy program has written since do not.
    fn extend(&mut self, path: &str, (old, new): (&Entry, &Kind), turn: &Turn) {
        let is_first = self.awaited.insert(fnv1a(path.bytes()) ^ u64::from(new.is_live()));
        let is_young = (self.begun_ms..=turn.unix_ms).contains(&old.version.latest());
        match &mut self.span {
            None => self.begin(turn),
            Some((_, last)) if is_first && !is_young => *last = turn.now,
            Some(_) => {}
        }
    }

    /// When the changes have settled, and when they are published at the latest.
    pub fn times(&self) -> impl Iterator<Item = Time> {
        let (quiet, longest) = if self.mass { SETTLE_MASS } else { SETTLE };
        self.span.into_iter().flat_map(move |(first, last)| [last + quiet, first + longest])
    }

    pub fn is_pending(&self) -> bool {
        self.span.is_some()
    }

    pub fn is_ripe(&self, path: &str) -> bool {
        self.ripe.contains(path)
    }

    pub fn is_mass(&self) -> bool {
        self.mass
    }
}

/// The local changes of a folder that are on their way to the index.
#[derive(Debug, Default)]
pub(super) struct Publisher {
    pub settling: Settling,
    pub departures: Departures,
    /// Git's files that an older version has published, and that stay on their device now.
    pub retired: BTreeSet<FolderPath>,
    /// Set while changed files may be older copies, because a directory has just become unverified.
    /// It ends with a full scan, but not before this time.
    pub suspect_until: Option<Time>,
    /// The directories stay unverified until these paths are read.
    pub suspects: Suspects,
    /// Whether the store was asked to trust them under the current conditions.
    pub trusting: bool,
    /// Number of running tasks that free files. Those files are in no index, but may stay.
    pub frees: usize,
    /// The scans up to this number may have seen files that are freed by now.
    pub freed_during: u64,
    /// The files that have left the index to be freed, and have stayed.
    pub unfreed: BTreeSet<FolderPath>,
}

impl Publisher {
    /// Counts the deletions and rewrites in a batch before any of them is decided, so that none of
    /// a mass change is published early.
    pub fn count_local_changes(
        &mut self,
        found: &[Found],
        alerts: &mut Alerts,
        folder: &FolderView,
        turn: &Turn,
    ) {
        let deleted = Seen::deleted(turn.unix_ms);
        for Found { path, known, now, .. } in found.iter().filter(|found| found.damage.is_none()) {
            let new = now.as_ref().map_or(&deleted, |(seen, _)| seen);
            let row = folder.index.get(path).filter(|row| row.stamp == *known);
            if row.as_ref().is_some_and(|row| row.kind().is_like(&new.kind))
                || folder.wants.is_applying(path)
            {
                continue;
            }
            // A file that is written again while it settles loses only what it had a moment ago.
            let is_again = |row: &Row| row.kind().has_content() && new.kind.has_content();
            let old = row.map_or_else(Entry::unknown, |row| match is_again(&row) {
                true => Entry { kind: row.kind().clone(), ..row.entry },
                false => row.entry,
            });
            self.note_local_change(path, (&old, new), alerts, folder, turn);
        }
    }

    fn note_local_change(
        &mut self,
        path: &str,
        (old, new): (&Entry, &Seen),
        alerts: &mut Alerts,
        folder: &FolderView,
        turn: &Turn,
    ) {
        if !folder.receive_only
            && !folder.is_unverified(path)
            && alerts.count_local(path, old, new, folder, turn)
            && (!new.kind.has_content() || is_mass_rewrite(alerts))
        {
            self.settling.mass = true;
            self.settling.extend(path, (old, &new.kind), turn);
        }
    }

    /// Lets changes settle again that an earlier run did not get to publish.
    pub fn resume_settling(&mut self, alerts: &mut Alerts, folder: &FolderView, turn: &Turn) {
        for path in folder.index.local_changes().clone() {
            let Some(row) = folder.index.get(&path).filter(|_| !folder.damage.has(&path)) else {
                continue;
            };
            self.note_local_change(&path, (&row.entry, &row.seen()), alerts, folder, turn);
            self.settling.extend(&path, (&row.entry, row.kind()), turn);
        }
        // The files that took the place of these were not counted. A recorder would seem to delete
        // more than it adds.
        alerts.local.iter_mut().for_each(Burst::forget_series);
    }

    pub fn abandon_settling(&mut self) {
        self.settling = Settling::default();
    }

    /// Lets a change settle whose row is about to come into the index.
    pub fn settle(
        &mut self,
        path: &FolderPath,
        row: &Row,
        alerts: &Alerts,
        folder: &FolderView,
        turn: &Turn,
    ) {
        let deleted = !row.kind().is_live();
        if deleted && row.entry.kind.has_content() {
            self.await_move(path, row, turn);
        }
        // Neither a recorder nor a file that is saved again and again must delay other changes.
        let is_rotated = alerts.local.as_ref().is_some_and(|burst| burst.is_rotated(path));
        if deleted && is_rotated {
            self.settling.rotated.push(path.clone());
        }
        self.settling.begin(turn);
        let first = !folder.index.local_changes().contains(path);
        if deleted && !is_rotated || is_step_back(&row.entry, &row.seen()) && first {
            self.settling.extend(path, (&row.entry, row.kind()), turn);
        }
    }

    /// Remembers a deleted file, in case it appears at another path.
    pub fn await_move(&mut self, path: &FolderPath, row: &Row, turn: &Turn) {
        self.settling
            .departed
            .entry(row.entry.kind.fingerprint())
            .or_default()
            .push_back(path.clone());
        self.settling.begin(turn);
    }

    /// The file with this content that has just gone, and whose deletion may be published.
    pub fn take_departed(
        &mut self,
        fingerprint: u64,
        folder: &FolderView,
    ) -> Option<(FolderPath, Row)> {
        let paths = self.settling.departed.get_mut(&fingerprint)?;
        std::iter::from_fn(|| paths.pop_front()).find_map(|from| {
            let row = folder.index.get(&from)?;
            let is_gone = !row.kind().is_live() && row.entry.kind.fingerprint() == fingerprint;
            (is_gone && !folder.is_unverified(&from) && folder.wants.get(&from).is_none())
                .then_some((from, row))
        })
    }

    /// A scan has reported a path, which ends its wait for one.
    pub fn scanned(&mut self, path: &str) {
        self.settling.ripe.remove(path);
    }

    /// A new file has appeared. If a recorder has made it, its directory is not being removed, so
    /// the recorder's deletions need not wait for others. Returns the paths to scan.
    pub fn ripen_rotated(&mut self, new: &str, alerts: &Alerts) -> Vec<FolderPath> {
        if !alerts.local.as_ref().is_some_and(|burst| burst.is_rotated(new)) {
            return Vec::new();
        }
        let beside =
            self.settling.rotated.extract_if(.., |old| above(old).next() == above(new).next());
        beside.inspect(|old| _ = self.settling.ripe.insert(old.clone())).collect()
    }

    /// Whether an edit is about to be published. A member's change is compared with it afterwards.
    pub fn is_settling_edit(&self, path: &str, folder: &FolderView) -> bool {
        folder.index.local_changes().contains(path)
            && (self.settling.is_pending() || self.settling.is_ripe(path))
            && !folder.is_held(path)
            && folder.index.get(path).is_some_and(|row| row.kind().has_content())
    }

    /// Further deletions, or the new names of moved files, may be among the files that are unread.
    pub fn has_settled(&self, folder: &FolderView, now: Time) -> bool {
        let [quiet, latest] = Vec::from_iter(self.settling.times())[..] else { return false };
        let may_be_moves = self.settling.mass
            && !self.settling.departed.is_empty()
            && folder.schedule.setbacks.may_hide_moves();
        latest <= now || quiet <= now && folder.schedule.has_read(quiet) && !may_be_moves
    }

    /// Ends the settling. Returns the paths that a second scan must confirm.
    pub fn ripen(&mut self, folder: &FolderView, turn: &mut Turn) -> &BTreeSet<FolderPath> {
        let mut holds = folder.holds();
        holds.retain(|hold| hold.reason != HoldReason::Damaged);
        let warned = !holds.is_empty();
        if warned && !self.settling.warned {
            folder.warn(FolderProblem::Held(holds, 0), turn);
        }
        let mut ripe = folder.index.local_changes().clone();
        ripe.retain(|path| !folder.is_held(path) && !folder.is_reverting(path));
        let rows = ripe.iter().filter_map(|path| folder.index.get(path));
        let back = rows.filter(|row| !row.entry.kind.is_live() && row.kind().has_content());
        let returning = back.map(|row| row.kind().fingerprint()).collect();
        self.settling = Settling { warned, ripe, returning, ..Settling::default() };
        &self.settling.ripe
    }

    /// A path has lost the change that was coming for it, so its local change must settle again.
    pub fn settle_again(&mut self, path: &str, folder: &FolderView, turn: &Turn) {
        if !folder.receive_only && folder.index.local_changes().contains(path) {
            self.settling.begin(turn);
        }
    }

    /// The user has confirmed or reverted the held changes.
    pub fn end_hold(&mut self, alerts: &mut Alerts, folder: &FolderView, now: Time) {
        if folder.index.local_changes().iter().all(|path| folder.is_held(path)) {
            self.abandon_settling();
            alerts.local = None;
        }
        self.suspect_until = self.suspect_until.map(|_| now);
        self.trusting = false;
    }

    /// The whole folder is read. If it agrees with the index, its directories are trusted again.
    pub fn surveyed(&mut self, folder: &FolderView, turn: &mut Turn) {
        self.suspect_until.take_if(|until| *until <= turn.now);
        if folder.unverified().any(|hold| hold.reason != HoldReason::Unmounted)
            && !self.trusting
            && self.suspect_until.is_none()
            && self.suspects.is_empty()
            && !folder.has_unverified_changes()
            && let Some(conditions) = folder.conditions
        {
            self.trusting = true;
            turn.out.push(Effect::Trust { folder: folder.id, epoch: conditions.epoch });
        }
    }
}

fn is_mass_rewrite(alerts: &Alerts) -> bool {
    alerts.local.as_ref().is_some_and(Burst::is_mass_rewrite)
}

/// Whether a file looks like an earlier version. A backup may be on its way into the folder, which
/// shows only when its `.kith` arrives, so such a change settles like a deletion.
fn is_step_back(old: &Entry, seen: &Seen) -> bool {
    let other_content = seen.kind.has_content() && !old.kind.is_like(&seen.kind);
    let older = seen.modified_ns < old.modified_ns;
    other_content && older && (old.kind.has_content() || old.version.supersedes(&seen.kind))
}
