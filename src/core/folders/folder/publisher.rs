//! Decides which local changes are published, and when.
//!
//! A change that is not published yet is the [`Row::stray`] of its row. Every deletion, older version, and rewrite in a
//! mass change or checkout first settles there for a moment, and is published only if a second scan still finds it. A change
//! stays held there while its directory is in doubt, or while a mass change waits for confirmation.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use super::wants::{Origin, Stage};
use super::{Folder, Turn, view};
use crate::folders::burst::Burst;
use crate::folders::entry::{Entry, Kind};
use crate::folders::event::RowUpdate;
use crate::folders::index::{FolderPath, Row, Seen, Stamp, above, fnv1a};
use crate::folders::problem::FolderProblem;
use crate::folders::scan::Found;
use crate::folders::state::Health;
use crate::folders::status::{Hold, HoldReason, PATHS_SHOWN};
use crate::mesh::Time;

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

    /// Waits for further changes after one from `old` to `new`. Removing or overwriting a folder takes long because of the
    /// files that it had before. So each of them counts once, and those that a busy program has written since do not.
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

/// What becomes of a local change.
enum Decision {
    /// The disk has what the entry says, except perhaps for the date.
    Agrees,
    Publish(Entry),
    /// It is not published for now.
    Withhold,
}

impl Folder {
    /// Counts the deletions and rewrites in a batch before any of them is decided, so that none of a mass change is
    /// published early.
    pub(super) fn count_local_changes(&mut self, found: &[Found], turn: &mut Turn) {
        let deleted = Seen::deleted(turn.unix_ms);
        for Found { path, known, now, .. } in found.iter().filter(|found| found.damage.is_none()) {
            let new = now.as_ref().map_or(&deleted, |(seen, _)| seen);
            let row = self.index.get(path).filter(|row| row.stamp == *known);
            if row.as_ref().is_some_and(|row| row.kind().is_like(&new.kind))
                || self.wants.is_applying(path)
            {
                continue;
            }
            // A file that is written again while it settles loses only what it had a moment ago.
            let is_again = |row: &Row| row.kind().has_content() && new.kind.has_content();
            let old = row.map_or_else(Entry::unknown, |row| match is_again(&row) {
                true => Entry { kind: row.kind().clone(), ..row.entry },
                false => row.entry,
            });
            self.note_local_change(path, &old, new, turn);
        }
    }

    fn note_local_change(&mut self, path: &str, old: &Entry, new: &Seen, turn: &Turn) {
        if !self.receive_only
            && !self.is_doubted(path)
            && self.alerts.count_local(path, old, new, &view!(self), turn)
            && (!new.kind.has_content() || self.is_mass_rewrite())
        {
            self.settling.mass = true;
            self.settling.extend(path, (old, &new.kind), turn);
        }
    }

    fn is_mass_rewrite(&self) -> bool {
        self.alerts.local.as_ref().is_some_and(Burst::is_mass_rewrite)
    }

    /// Lets changes settle again that an earlier run did not get to publish.
    pub(super) fn resume_settling(&mut self, turn: &mut Turn) {
        for path in self.index.strays().clone() {
            let Some(row) = self.index.get(&path).filter(|_| !self.damage.has(&path)) else {
                continue;
            };
            self.note_local_change(&path, &row.entry, &row.seen(), turn);
            self.settling.extend(&path, (&row.entry, row.kind()), turn);
        }
        // The files that took the place of these were not counted. A recorder would seem to delete more than it adds.
        self.alerts.local.iter_mut().for_each(Burst::forget_series);
    }

    /// The disk reports what is at a path.
    pub(super) fn found(&mut self, found: Found, turn: &mut Turn) {
        let Found { path, known, now, parked, damage } = found;
        // This report may be about the change that the disk is making.
        if let Some(Stage::Applying { look, .. }) =
            self.wants.get_mut(&path).map(|want| &mut want.stage)
        {
            return *look = true;
        }
        let row = self.index.get(&path);
        if row.as_ref().and_then(|row| row.stamp) != known {
            return self.look(&path, turn);
        }
        let stamp = now.as_ref().map(|(_, stamp)| *stamp);
        let seen = now.map_or_else(|| Seen::deleted(turn.unix_ms), |(seen, _)| seen);
        let ripe = self.settling.ripe.remove(&path);
        if row.as_ref().map_or(!seen.kind.is_live(), |row| is_unchanged(row, &seen)) {
            return row.map_or((), |row| self.found_unchanged(&path, row, stamp, ripe, turn));
        }
        let is_directory = seen.kind == Kind::Directory;
        if self.conditions.iter().any(|known| known.filter.ignores(&path, is_directory)) {
            return row.map_or((), |_| self.park(&path, turn));
        }
        if let Some(row) = &row
            && self.holds_as_damaged(&path, row, (&seen, stamp), damage, turn)
        {
            return;
        }
        if seen.kind == Kind::Directory && self.is_left_by_deletion(&path, turn)
            || row.is_none() && !self.has_room(turn)
        {
            return;
        }
        // A directory has taken the place of a file, whose deletion must be published with it.
        if let Some(file) = self.index.file_above(&path).filter(|_| seen.kind.is_live()) {
            return [file, path].iter().for_each(|path| self.look(path, turn));
        }
        // A damaged file that is renamed is published with its sound content, and is repaired under its new name.
        let damaged = self.damage.recognize(&seen);
        let meant = damaged.as_ref().map_or(&seen, |(sound, _)| sound);
        let decision = match &row {
            None => self.decide_new(meant, parked, turn),
            Some(row) => self.decide(&path, row, meant, turn),
        };
        if row.is_none() && seen.kind.has_content() {
            self.ripen_rotated(&path, turn);
        }
        let entry = row.map_or_else(Entry::unknown, |row| row.entry);
        let arrived = meant.kind.has_content().then(|| meant.kind.fingerprint());
        let damaged = damaged.map(|(_, damage)| (seen.clone(), damage));
        match decision {
            Decision::Agrees => {
                let is_misdated = seen.kind.content().is_some() && !seen.is_as(&entry);
                self.put(&path, Row::new(entry.clone(), stamp), turn);
                if is_misdated && damaged.is_none() && self.wants.get(&path).is_none() {
                    self.wants.insert(path.clone(), entry, Vec::new(), Origin::Date);
                }
            }
            Decision::Publish(entry) => self.put(&path, Row::new(entry, stamp), turn),
            Decision::Withhold => {
                self.withhold(&path, Row { entry, stamp, stray: Some(Box::new(seen)) }, turn)
            }
        }
        if let Some(fingerprint) = arrived {
            self.publish_move(fingerprint, &path, turn);
        }
        self.publish_displaced(&path, turn);
        if let Some((seen, damage)) = damaged
            && let Some(row) = self.index.get(&path)
        {
            self.holds_as_damaged(&path, &row, (&seen, stamp), Some(damage), turn);
        }
    }

    fn found_unchanged(
        &mut self,
        path: &FolderPath,
        row: Row,
        stamp: Option<Stamp>,
        ripe: bool,
        turn: &mut Turn,
    ) {
        if ripe && row.stray.is_some() && !self.is_held(path) {
            let was = row.entry.kind.fingerprint();
            if !row.kind().is_live() && self.settling.returning.contains(&was) {
                // It is published together with the other half of its move.
                self.settling.departed.entry(was).or_default().push_back(path.clone());
                return self.settling.begin(turn);
            }
            let entry = turn.successor(Some(&row), row.seen());
            self.put(path, Row::new(entry, stamp), turn);
            if self.settling.returning.contains(&row.kind().fingerprint()) {
                self.publish_move(row.kind().fingerprint(), path, turn);
            }
        } else if row.stamp != stamp {
            self.put(path, Row { stamp, ..row }, turn);
        }
    }

    /// Decides about a path that has no row.
    fn decide_new(&self, seen: &Seen, parked: Option<Box<Entry>>, turn: &Turn) -> Decision {
        let returning = parked.is_some();
        match parked {
            // Nobody has touched the file since it was last synced, so its version still holds.
            Some(entry) if entry.kind == seen.kind && entry.version.authors() > 0 => {
                Decision::Publish(*entry)
            }
            _ if self.receive_only => Decision::Withhold,
            // The file came after this node had applied the deletion, so it is no leftover.
            Some(entry) if !entry.kind.is_live() && !self.state.adopting => {
                Decision::Publish(turn.entry(&entry.version, seen.clone()))
            }
            // Deleted content has come back while the folder was left. It is no leftover, but may be from a backup.
            Some(entry)
                if self.state.adopting
                    && self.damage.indexed_until_ms() == Health::UNTIL_LEFT
                    && entry.version.supersedes(&seen.kind) =>
            {
                Decision::Publish(turn.successor(None, seen.clone()))
            }
            _ if returning || self.state.adopting => {
                Decision::Publish(turn.entry_of_unknown_origin(seen.clone()))
            }
            _ => Decision::Publish(turn.successor(None, seen.clone())),
        }
    }

    /// Decides about a path that differs from its row.
    fn decide(&mut self, path: &str, row: &Row, seen: &Seen, turn: &Turn) -> Decision {
        let old = &row.entry;
        let doubted = self.is_doubted(path);
        // A copy may have lost its dates.
        if seen.is_as(old) || doubted && seen.kind == old.kind {
            return Decision::Agrees;
        }
        if self.receive_only || !seen.kind.is_live() || row.stray.is_some() && self.is_held(path) {
            return Decision::Withhold;
        }
        // A slow copy may overwrite files long after the doubt arose.
        let backdated = seen.modified_ns < old.modified_ns;
        let suspect = self.suspect_until.is_some() || self.suspects.contains(path);
        if doubted && (suspect || backdated) {
            // The file may come from a backup or an unfinished copy, so it need not descend from the entry. What looks
            // like that is held. Anything else is concurrent with the entry, so that both are kept.
            let looks_old = match old.kind {
                _ if old.version.supersedes(&seen.kind) => true,
                Kind::Deleted => backdated,
                _ => seen.modified_ns <= old.modified_ns || seen.kind.bytes() < old.kind.bytes(),
            };
            return if looks_old {
                Decision::Withhold
            } else {
                Decision::Publish(turn.entry_of_unknown_origin(seen.clone()))
            };
        }
        let rewritten = old.kind.has_content() && !old.kind.is_like(&seen.kind);
        if rewritten && self.settling.mass && self.is_mass_rewrite()
            || is_step_back(old, seen)
            || self.alerts.awaits_git(path, old, seen, &view!(self))
        {
            return Decision::Withhold;
        }
        // A file that was only touched keeps its version, so every edit replaces it. Of equal versions the later date wins.
        if seen.kind == old.kind && seen.modified_ns > old.modified_ns && row.is_shared() {
            return Decision::Publish(Entry { modified_ns: seen.modified_ns, ..old.clone() });
        }
        Decision::Publish(turn.successor(Some(row), seen.clone()))
    }

    fn withhold(&mut self, path: &FolderPath, row: Row, turn: &mut Turn) {
        // A revert discards the changes that were there when the user asked for it, and no later ones.
        if row.kind().has_content() && self.is_reverting(path) {
            self.drop_want(path, turn);
        }
        if !self.receive_only {
            let deleted = !row.kind().is_live();
            let first = !self.index.strays().contains(path);
            if deleted {
                self.upkeep.deleted_here(path, turn.now);
            }
            if deleted && row.entry.kind.has_content() {
                self.settling
                    .departed
                    .entry(row.entry.kind.fingerprint())
                    .or_default()
                    .push_back(path.clone());
            }
            // Neither a recorder nor a file that is saved again and again must keep other changes from settling.
            let is_rotated = self.alerts.local.as_ref().is_some_and(|burst| burst.is_rotated(path));
            if deleted && is_rotated {
                self.settling.rotated.push(path.clone());
            }
            self.settling.begin(turn);
            if deleted && !is_rotated || is_step_back(&row.entry, &row.seen()) && first {
                self.settling.extend(path, (&row.entry, row.kind()), turn);
            }
        }
        self.put(path, row, turn);
    }

    /// A new file has appeared. If a recorder has made it, its directory is not being removed, so the recorder's deletions
    /// need not wait for others to end.
    fn ripen_rotated(&mut self, new: &str, turn: &Turn) {
        if !self.alerts.local.as_ref().is_some_and(|burst| burst.is_rotated(new)) {
            return;
        }
        let is_beside = |old: &mut FolderPath| above(old).next() == above(new).next();
        for old in self.settling.rotated.extract_if(.., is_beside) {
            self.schedule.look(old.clone(), turn.now);
            self.settling.ripe.insert(old);
        }
    }

    /// Content has appeared at `to`. If a file with that content has just gone, it was moved, and that is evidence
    /// enough. Its deletion is published with the new path, so that other members can rename it.
    fn publish_move(&mut self, fingerprint: u64, to: &FolderPath, turn: &mut Turn) {
        if self.index.strays().contains(to) {
            return;
        }
        while let Some(from) =
            self.settling.departed.get_mut(&fingerprint).and_then(VecDeque::pop_front)
        {
            let is_gone =
                |row: &Row| !row.kind().is_live() && row.entry.kind.fingerprint() == fingerprint;
            let Some(row) = self.index.get(&from).filter(is_gone) else { continue };
            if self.is_doubted(&from) || self.wants.get(&from).is_some() {
                continue;
            }
            let row = Row::new(turn.successor(Some(&row), row.seen()), None);
            self.save(&from, RowUpdate::Moved(row.clone()), turn);
            return self.set(&from, row, &[], turn);
        }
    }

    /// If a directory has taken the place of a file, the deletion of the file is published with the first path in the
    /// directory. Otherwise, other members would move their copies aside as conflicts.
    fn publish_displaced(&mut self, path: &str, turn: &mut Turn) {
        let is_published = |row: Row| row.stray.is_none() && row.kind().is_live();
        let may_be_held = self.settling.mass && self.confirm_deletes;
        if may_be_held || !self.index.get(path).is_some_and(is_published) {
            return;
        }
        for file in above(path) {
            let is_gone = |row: &Row| row.entry.kind.has_content() && !row.kind().is_live();
            if let Some(row) = self.index.get(file).filter(is_gone)
                && !self.is_held(file)
                && self.wants.get(file).is_none()
            {
                self.put(
                    &file.into(),
                    Row::new(turn.successor(Some(&row), row.seen()), None),
                    turn,
                );
            }
        }
    }

    /// Whether an unpublished change at this path waits for the user.
    pub(super) fn is_held(&self, path: &str) -> bool {
        self.receive_only
            || self.state.awaiting_confirmation
            || self.is_doubted(path)
            || self.damage.has(path)
    }

    /// Whether an edit at this path is about to be published. A member's change is compared with it only afterwards.
    pub(super) fn is_settling_edit(&self, path: &str) -> bool {
        self.index.strays().contains(path)
            && (self.settling.is_pending() || self.settling.ripe.contains(path))
            && !self.is_held(path)
            && self.index.get(path).is_some_and(|row| row.kind().has_content())
    }

    /// Has the changes that have settled scanned once more.
    pub(super) fn settle_local_changes(&mut self, turn: &mut Turn) {
        if self.index.strays().is_empty() && std::mem::take(&mut self.state.awaiting_confirmation) {
            self.state_changed(turn.now);
        }
        let may_be_moves = self.settling.mass
            && !self.settling.departed.is_empty()
            && self.schedule.setbacks.may_hide_moves();
        let due = match Vec::from_iter(self.settling.times())[..] {
            // Further deletions, or the new names of moved files, may be among the files that are being read.
            [quiet, latest] => {
                latest <= turn.now
                    || quiet <= turn.now && self.schedule.has_read(quiet) && !may_be_moves
            }
            _ => false,
        };
        if !due {
            return;
        }
        self.settling = Settling { warned: self.settling.warned, ..Settling::default() };
        if self.confirm_deletes
            && self.alerts.is_alarming(&view!(self))
            && !self.index.strays().is_empty()
        {
            self.state.awaiting_confirmation = true;
            self.save_state_now(turn);
        }
        let free = self
            .index
            .strays()
            .iter()
            .filter(|path| !self.is_held(path) && !self.is_reverting(path));
        self.settling.ripe = free.cloned().collect();
        for path in &self.settling.ripe {
            self.schedule.look(path.clone(), turn.now);
            let is_back = |row: &Row| !row.entry.kind.is_live() && row.kind().has_content();
            let back = self.index.get(path).filter(is_back);
            self.settling.returning.extend(back.map(|row| row.kind().fingerprint()));
        }
        let mut holds = self.holds();
        holds.retain(|hold| hold.reason != HoldReason::Damaged);
        if !std::mem::replace(&mut self.settling.warned, !holds.is_empty()) && !holds.is_empty() {
            self.view().warn(FolderProblem::Held(holds, 0), turn);
        }
    }

    /// A path has lost the change that was coming for it. If it has a local change, that must settle again.
    pub(super) fn settle_again(&mut self, path: &str, turn: &Turn) {
        if !self.receive_only && self.index.strays().contains(path) {
            self.settling.begin(turn);
        }
    }

    pub(super) fn is_reverting(&self, path: &str) -> bool {
        self.wants.get(path).is_some_and(|want| want.origin == Origin::Revert)
    }

    /// Why local changes wait for the user.
    pub(super) fn holds(&self) -> Vec<Hold> {
        // If nobody delivers what a revert asks for, the user must decide again.
        let open = self.index.strays().len() > self.wants.reverting()
            || self.wants.troubles().take(PATHS_SHOWN).any(|(path, _)| self.is_reverting(path));
        let undecided = !self.receive_only && open;
        let holding = |doubt: &&Hold| {
            doubt.reason == HoldReason::Unmounted
                || undecided && self.has_strays_within(&doubt.path)
        };
        let mass = Hold { path: String::new(), reason: HoldReason::MassChange };
        self.doubts()
            .filter(holding)
            .cloned()
            .chain((undecided && self.state.awaiting_confirmation).then_some(mass))
            .chain(self.damage.holds())
            .collect()
    }

    /// Publishes all held changes. Returns their number.
    pub(super) fn confirm(&mut self, turn: &mut Turn) -> u64 {
        let others_are_held =
            self.index.strays().iter().any(|path| self.is_held(path) && !self.damage.has(path));
        let mut count = 0;
        for path in self.index.strays().clone() {
            // Confirming other changes must not spread damage.
            if self.wants.is_applying(&path) || self.damage.has(&path) && others_are_held {
                continue;
            }
            if self.is_reverting(&path) {
                self.drop_want(&path, turn);
            }
            let Some(row) = self.index.get(&path) else { continue };
            let row = Row::new(turn.successor(Some(&row), row.seen()), row.stamp);
            self.end_damage(&path, false, turn);
            self.put(&path, row, turn);
            count += 1;
        }
        // Unlike a revert, this also accepts unreadable files. Those that wait to be hashed stay suspect.
        self.suspects.accept_unreadable();
        if others_are_held {
            self.dismiss_confirmed(turn);
        }
        self.dismiss_alerts(turn);
        self.end_hold(turn);
        count
    }

    /// Fetches the members' state of every path with a held change. Returns their number. Changes that are only
    /// settling stay, because the user has not been asked about them.
    pub(super) fn revert(&mut self, turn: &mut Turn) -> u64 {
        let strays = self.index.strays().iter();
        let held: Vec<FolderPath> = strays.filter(|path| self.is_held(path)).cloned().collect();
        for path in &held {
            // A remote change that is on its way ends the local one anyway.
            if let Some(row) = self.index.get(path).filter(|_| self.wants.get(path).is_none()) {
                self.wants.insert(path.clone(), row.entry, self.sources(), Origin::Revert);
            }
        }
        if self.state.awaiting_confirmation {
            self.dismiss_alerts(turn);
        }
        self.end_hold(turn);
        held.len() as u64
    }

    fn end_hold(&mut self, turn: &Turn) {
        if self.index.strays().iter().all(|path| self.is_held(path)) {
            self.settling = Settling::default();
            self.alerts.local = None;
        }
        self.suspect_until = self.suspect_until.map(|_| turn.now);
        self.trusting = false;
    }
}

/// Whether a file looks like an earlier version. A backup may be on its way into the folder, which shows only when its
/// `.kith` arrives, so such a change settles like a deletion.
fn is_step_back(old: &Entry, seen: &Seen) -> bool {
    let other_content = seen.kind.has_content() && !old.kind.is_like(&seen.kind);
    let older = seen.modified_ns < old.modified_ns;
    other_content && older && (old.kind.has_content() || old.version.supersedes(&seen.kind))
}

/// Whether the disk is as the row says. Only the dates of files and links count.
fn is_unchanged(row: &Row, seen: &Seen) -> bool {
    if seen.kind.has_content() { row.seen() == *seen } else { *row.kind() == seen.kind }
}
