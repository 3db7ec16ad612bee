//! Runs the scans of a folder, and follows the conditions that they report.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use kith_mesh::Time;

use super::publisher::Unread;
use super::view::view;
use super::wants::{Origin, Stage};
use super::{Folder, Phase, Turn};
use crate::browsing::{DiskTask, Release};
use crate::cause::Cause;
use crate::contact::Urgency;
use crate::entry::{Entry, Kind};
use crate::event::{Answer, Command, Effect, RowUpdate};
use crate::filter::PathState;
use crate::frame::Absence;
use crate::git::shows_git;
use crate::index::{FolderPath, Row, Seen, Stamp, above};
use crate::member::Untaken;
use crate::problem::FolderProblem;
use crate::scan::{Found, ScanConditions, ScanReport, Scope, WatchReport};
use crate::status::{HoldReason, StopReason};

/// How often a stopped folder, or a missing file system, is checked.
const PROBE_EVERY: Duration = Duration::from_secs(3);
/// A restore that is noticed while the folder runs may still be under way. The folder stays
/// unverified for this long.
const RESTORE_TAKES: Duration = Duration::from_secs(30);

/// A command that waits for a scan.
#[derive(Debug)]
pub(super) struct AfterScan {
    pub job: u64,
    command: Command,
    given_at: Time,
    /// The first scan that began after the command, and is enough for it.
    scan: Option<u64>,
}

impl Folder {
    /// The system has reported changes.
    pub fn noticed(
        &mut self,
        paths: Vec<(FolderPath, WatchReport)>,
        rescan: bool,
        turn: &mut Turn,
    ) {
        if !self.view().is_active() {
            return;
        }
        for (path, notice) in paths {
            // A change may have waited for the program that has closed the file.
            if notice.verify
                && self.puller.wants.get(&path).is_some_and(|want| want.error().is_some())
            {
                self.puller.wants.set_stage(&path, Stage::Ready);
            }
            self.schedule.noticed(path, notice, turn.now);
        }
        if rescan {
            self.schedule.rescan(turn.now);
        }
    }

    /// Scans a path soon.
    pub fn look(&mut self, path: &FolderPath, turn: &Turn) {
        self.schedule.look(path.clone(), turn.now);
    }

    /// Scans a file soon even if it is paced, because its published version is of no use.
    pub fn demand(&mut self, path: &FolderPath, turn: &Turn) {
        self.schedule.demand(path.clone(), turn.now);
    }

    /// The files that a scan must not read now. An unverified directory is read whole.
    fn paced(&self, now: Time) -> BTreeSet<FolderPath> {
        let held = self.schedule.pacing.held(now).chain(self.puller.moves.pinned.keys());
        held.filter(|path| !self.view().is_unverified(path)).cloned().collect()
    }

    pub(super) fn scan_for(&mut self, job: u64, mut command: Command, turn: &mut Turn) {
        if command == Command::CatchUp && !self.schedule.catch_up(turn.now) {
            command = Command::Rescan { verify: false };
        }
        if command != Command::CatchUp {
            self.schedule.rescan_now(command == Command::Rescan { verify: true }, turn.now);
        }
        self.after_scan.push(AfterScan { job, command, given_at: turn.now, scan: None });
        self.copies.ask_to_flush();
        self.seek_members(Urgency::Change, turn);
    }

    pub(super) fn begin_scans(&mut self, turn: &mut Turn) {
        let folder = self.id;
        if let Phase::Stopped { probe_at, .. } = &mut self.phase
            && probe_at.take_if(|at| *at <= turn.now).is_some()
        {
            turn.out.push(Effect::Scan {
                folder,
                scan: PROBE,
                scope: Scope::Probe,
                paced: BTreeSet::new(),
                reads_attributes: false,
            });
        }
        while self.view().is_active()
            && let Some(scope) = self.schedule.begin(*turn.numbers + 1, turn.now)
        {
            let scan = turn.next_number();
            for after in &mut self.after_scan {
                if matches!(
                    (&scope, &after.command),
                    (Scope::Full { .. }, _) | (Scope::Mapped, Command::CatchUp)
                ) {
                    after.scan.get_or_insert(scan);
                }
            }
            let is_awaited = self.after_scan.iter().any(|after| after.scan == Some(scan));
            let reads_attributes = self.attributes.begin(scan, &scope, is_awaited);
            let paced = self.paced(turn.now);
            turn.out.push(Effect::Scan { folder, scan, scope, paced, reads_attributes });
        }
    }

    /// A scan reports what is at some paths. `is_freeing`: whether the disk is removing files.
    pub fn found_all(
        &mut self,
        scan: u64,
        mut found: Vec<Found>,
        is_freeing: bool,
        turn: &mut Turn,
    ) {
        let Some(begun) = self.schedule.begun(scan) else { return };
        let is_new = |one: &Found| one.known.is_none() && one.now.is_some();
        // A file without a row may be freed by now. With a new row, it would count as deleted.
        if is_freeing || scan <= self.publisher.freed_during {
            found.extract_if(.., |one| is_new(one)).for_each(|one| self.look(&one.path, turn));
        }
        found.retain(|one| !is_new(one) || !self.exclusions.may_exclude(&one.path));
        // A repository that is new to the index may explain the other findings.
        let signs = found.extract_if(.., |one| one.known.is_none() && shows_git(&one.path));
        for batch in [signs.collect(), found] {
            self.publisher.count_local_changes(&batch, &mut self.alerts, &view!(self), turn);
            for found in batch {
                self.count_version(&found, begun, turn.now);
                let found = if self.follows_objects(&found) {
                    self.publisher.departures.hold(view!(self).git(), found)
                } else {
                    Some(found)
                };
                found.into_iter().for_each(|found| self.found(found, turn));
            }
        }
    }

    /// Whether a finding is about one of git's files, and its new entry must follow the objects.
    fn follows_objects(&self, Found { path, now, known, .. }: &Found) -> bool {
        // What explains a checkout must not come after it, or members would raise an alert.
        if shows_git(path)
            && (known.is_none() || self.alerts.local.as_ref().is_some_and(|burst| burst.is_mass()))
        {
            return false;
        }
        let is_new = |(seen, _): &(Seen, Stamp)| {
            self.index.get(path).is_none_or(|row| *row.kind() != seen.kind)
        };
        !self.rights.is_receive_only()
            && self.view().git().file(path).is_some()
            && !self.puller.wants.is_applying(path)
            && (self.publisher.settling.is_ripe(path) || now.as_ref().is_some_and(is_new))
    }

    /// Whether local changes may exist that are not in the index yet.
    pub(super) fn is_behind(&self) -> bool {
        self.schedule.is_behind()
            || self.publisher.frees > 0
            || self.publisher.departures.are_pending(&self.schedule)
    }

    /// Counts a finding for the pacing, if the index is going to take it as an edit.
    fn count_version(&mut self, found: &Found, read_at: Time, now: Time) {
        let Found { path, known, .. } = found;
        let Some((seen, stamp)) = &found.now else { return self.schedule.pacing.end_wait(path) };
        if known.is_none_or(|known| known == *stamp)
            || self.view().git().file(path).is_some()
            || self.puller.wants.is_applying(path)
        {
            return;
        }
        let is_edit = |row: Row| row.stamp == *known && !row.kind().is_like(&seen.kind);
        if let Some(content) = seen.kind.content()
            && self.index.get(path).is_some_and(is_edit)
        {
            self.schedule.pacing.end_wait(path);
            if self.schedule.pacing.count(path, content, read_at) {
                self.replicas.release(path, now);
            }
        }
    }

    pub fn scanned(&mut self, scan: u64, report: Result<ScanReport, StopReason>, turn: &mut Turn) {
        let probed = scan == PROBE && matches!(self.phase, Phase::Stopped { .. });
        if !probed && !self.schedule.is_running(scan) {
            return;
        }
        let mut report = match report {
            Ok(report) => report,
            Err(why) => return self.stop(why, turn),
        };
        if let Phase::Stopped { probe_at, .. } = &mut self.phase {
            // If the folder cannot be opened, it is probed again.
            *probe_at = Some(turn.now + PROBE_EVERY * 10);
            return turn.out.push(Effect::Reopen(self.id));
        }
        self.attributes.end(scan);
        report.paced.retain(|target| !self.puller.moves.pinned.contains_key(&target.path));
        for path in &report.companions {
            self.retire_companion(path, turn);
        }
        let put_off = report.moving.iter().chain(&report.large);
        let put_off = put_off.map(|target| target.path.clone()).collect();
        let unreadable = report.unreadable.iter().cloned().collect();
        self.schedule.is_lone = self.is_only_backed_up();
        let scope = self.schedule.end(scan, report, turn.now);
        let full = matches!(scope, Some(Scope::Full { .. }));
        for found in self.publisher.departures.release(&mut self.schedule, turn.now) {
            // The snapshot of the old version is not needed any more.
            if self.view().git().is_index(&found.path) {
                self.upkeep.tidy_soon(turn.now);
            }
            self.found(found, turn);
        }
        let all_suspect = self.publisher.suspect_until.is_some();
        let unread = Unread { put_off, unreadable, full, all_suspect };
        self.publisher.suspects.scanned(unread, |path| self.schedule.is_put_off(path));
        if full && self.phase == Phase::Starting {
            self.phase = Phase::Running;
            for path in self.damage.resume(&self.index) {
                self.repair(&path, turn);
            }
            self.publisher.resume_settling(&mut self.alerts, &view!(self), turn);
        }
        if let Some(Scope::Scrub(paths)) = &scope {
            self.damage.end_step(paths, turn.now);
            self.state_changed(turn.now);
        }
        if self.view().unverified().any(|hold| hold.reason == HoldReason::Unmounted) {
            self.schedule.poll_within(PROBE_EVERY, turn.now);
        }
    }

    /// Ends the entry of a database's log or journal. Its author publishes a deletion, so that
    /// backups drop their copies. Any other node must not: the author may still be writing
    /// to it.
    fn retire_companion(&mut self, path: &FolderPath, turn: &mut Turn) {
        let row = self.index.get(path).filter(|_| !self.puller.wants.is_applying(path));
        let Some(row) = row.filter(|row| !row.is_tombstone()) else { return };
        let is_own = row.entry.version.is_by(turn.me).unwrap_or(row.entry.by == *turn.label);
        if is_own && !self.rights.is_receive_only() {
            let entry = turn.successor(Some(&row), Seen::deleted(turn.unix_ms));
            self.put(path, Row::new(entry, None), turn);
        } else {
            self.park(path, turn);
        }
    }

    fn stop(&mut self, why: StopReason, turn: &mut Turn) {
        if !matches!(&self.phase, Phase::Stopped { why: known, .. } if *known == why) {
            self.view().warn(FolderProblem::Stopped(why.clone()), turn);
        }
        if self.view().is_active() {
            self.halt(Absence::Stopped, turn);
        }
        self.phase = Phase::Stopped { why, probe_at: Some(turn.now + PROBE_EVERY) };
    }

    /// Ends what has waited for the whole folder to be read.
    pub(super) fn end_survey(&mut self, turn: &mut Turn) {
        let surveyed =
            !self.schedule.is_surveying() && !self.publisher.departures.are_pending(&self.schedule);
        let is_due = |after: &mut AfterScan| {
            let scanned = after.scan.is_some_and(|scan| !self.schedule.is_running(scan));
            scanned
                && match after.command {
                    Command::Rescan { .. } => true,
                    Command::CatchUp => self.schedule.has_read(after.given_at),
                    _ => surveyed,
                }
        };
        let due: Vec<AfterScan> = self.after_scan.extract_if(.., is_due).collect();
        for AfterScan { job, command, .. } in due {
            let count = match command {
                Command::Confirm => self.confirm(turn),
                Command::Revert => {
                    // The links that were opened for the command may have closed during the scan.
                    self.contacts.request_all(Urgency::Change, turn.now);
                    self.revert(turn)
                }
                _ => 0,
            };
            turn.answer(job, Ok(Answer::Done(count)));
        }
        if !surveyed {
            return;
        }
        if std::mem::take(&mut self.state.adopting) {
            self.state_changed(turn.now);
        }
        // The packed references must have entries of their own first.
        if self.phase == Phase::Running
            && self.publisher.departures.is_empty()
            && !self.schedule.setbacks.leave_files_unread()
        {
            self.retire_git_files(turn);
        }
        self.publisher.surveyed(&view!(self), turn);
    }

    /// Follows new conditions. Returns whether they replace earlier ones.
    pub fn conditions(&mut self, new: Arc<ScanConditions>, turn: &mut Turn) -> bool {
        if !self.view().is_active()
            || self.conditions.as_ref().is_some_and(|known| known.epoch >= new.epoch)
        {
            return false;
        }
        let old = self.conditions.replace(Arc::clone(&new));
        self.publisher.trusting = false;
        // A directory that is unverified already may have been replaced or restored once more.
        for hold in &new.unverified {
            let under_way = hold.reason == HoldReason::Restored && old.is_some();
            let until = if under_way { turn.now + RESTORE_TAKES } else { turn.now };
            self.publisher.suspect_until = self.publisher.suspect_until.max(Some(until));
            if old.is_some() {
                self.schedule.rescan(turn.now);
            }
        }
        if old.as_ref().is_none_or(|old| old.filter != new.filter) {
            self.puller.declines = false;
            self.puller.wants.follow_repositories(&new.filter.git);
            let selection = old.as_ref().map(|old| &old.filter.selection);
            self.copies.follow_selection(selection, &new.filter.selection);
            if self.exclusions.follow_filter(&view!(self)) {
                self.state_changed(turn.now);
            }
            self.replicas.touch_all();
            self.park_left_out(turn);
            if old.is_some() {
                self.schedule.rescan(turn.now);
                self.recheck(turn);
            }
        }
        self.follow_gitignore(turn);
        old.is_some()
    }

    /// Takes ignored paths out of the index. From then on nothing that happens to them counts, and when they are
    /// included again, missing files are fetched.
    pub(super) fn park_left_out(&mut self, turn: &mut Turn) {
        let is_left_out =
            |path: &str, entry: &Entry| self.view().state_for(path, entry) != PathState::Kept;
        let wants = self
            .puller
            .wants
            .iter()
            .filter(|(path, want)| !want.is_applying() && is_left_out(path, &want.entry));
        let wants: Vec<FolderPath> = wants.map(|(path, _)| path.clone()).collect();
        let rows = self.index.iter().filter(|(path, row)| {
            is_left_out(path, &row.entry) && !self.puller.wants.is_applying(path)
        });
        let rows: Vec<FolderPath> = rows.map(|(path, _)| path).collect();
        for path in &wants {
            self.end_restore_of(path, Err("it is not synced here any more"), turn);
            self.drop_want(path, turn);
        }
        for path in rows {
            if self.view().git().is_retired(&path)
                && self.view().writes()
                && self.view().keeps(above(&path).next().unwrap_or_default(), true)
            {
                self.publisher.retired.insert(path);
            } else {
                self.park(&path, turn);
            }
        }
    }

    /// Ends the entries of git's files that only older versions sync, so that no backup keeps an
    /// outdated one. All members make the same deletion, and the files stay.
    pub(super) fn retire_git_files(&mut self, turn: &mut Turn) {
        for path in std::mem::take(&mut self.publisher.retired) {
            if let Some(Row { entry, .. }) = self.index.get(&path).filter(|row| !row.is_tombstone())
            {
                let version = entry.version.with_fingerprint(&Kind::Deleted);
                self.put(
                    &path,
                    Row::new(Entry { kind: Kind::Deleted, version, ..entry }, None),
                    turn,
                );
            }
        }
    }

    /// Lets the selection follow renames.
    pub(super) fn follow_renames(&mut self, turn: &mut Turn) {
        let mut actions = self.exclusions.advance(&view!(self), &self.replicas, turn.now);
        let is_busy = self.exclusions.is_pending()
            || self.publisher.settling.is_pending()
            || self.replicas.owed() > 0;
        let pending = self.inclusions.len();
        self.inclusions.advance(&mut actions, is_busy, &view!(self), turn.now);
        if actions.rescan {
            self.schedule.rescan(turn.now);
        }
        if actions.rescan || pending != self.inclusions.len() {
            self.state_changed(turn.now);
        }
        if self.puller.wants.len() == 0 {
            self.puller.departed.expire(turn.now);
        }
        if actions.recheck {
            self.replicas.touch_all();
            self.recheck(turn);
        }
        if !actions.rules.is_empty() {
            turn.out.push(Effect::Select { folder: self.id, rules: actions.rules });
        }
    }

    /// Gives up the members' changes that an exclusion may be about to cover, and saves that.
    pub(super) fn drop_held_wants(&mut self, turn: &mut Turn) {
        self.save_at = Some(turn.now);
        let held = self.puller.wants.iter().filter(|(path, want)| {
            want.origin == Origin::Remote && !want.is_applying() && self.exclusions.holds(path)
        });
        for path in Vec::from_iter(held.map(|(path, _)| path.clone())) {
            self.drop_want(&path, turn);
        }
    }

    pub(super) fn park(&mut self, path: &FolderPath, turn: &mut Turn) {
        if let Some(row) = self.index.get(path).filter(Row::is_shared) {
            let is_unselected =
                self.view().selection().is_some_and(|all| all.state(path) != PathState::Kept)
                    && self.view().state_of(path, false) != PathState::Ignored;
            self.copies.dropped(is_unselected && row.entry.kind.has_content());
        }
        self.save(path, RowUpdate::Park, turn);
        self.index.remove(path);
        self.removals.forget(path);

        self.replicas.touch(path);
        self.end_damage(path, false, turn);
        for member in self.members.values_mut() {
            member.contested.remove(path);
        }
    }

    /// Does its part of freeing files that are synced.
    pub fn release(&mut self, release: Release, turn: &mut Turn) {
        match release {
            Release::Remove(number, files) => {
                self.publisher.frees += 1;
                for path in files.iter().map(|file| &file.path) {
                    if let Some(row) = self.index.get(path) {
                        self.puller.departed.forget(&row.entry);
                    }
                    self.park(path, turn);
                    for member in self.members.values_mut() {
                        member.receipt.note(path, Some(Untaken::Unselected), &self.index);
                    }
                }
                self.save_copies(turn);
                turn.out.push(Effect::AskDisk {
                    folder: self.id,
                    number,
                    task: DiskTask::Remove(files),
                });
            }
            Release::Removed(files) => {
                self.publisher.frees = self.publisher.frees.saturating_sub(1);
                self.publisher.freed_during = *turn.numbers;
                for (path, is_gone) in files {
                    if is_gone
                        && self.index.get(&path).is_none()
                        && !self.puller.wants.is_applying(&path)
                    {
                        // Whatever is saved here later is a new file.
                        self.save(&path, RowUpdate::Remove, turn);
                        self.log(&path, Cause::Freed, turn);
                        if let Some(directory) = above(&path).next() {
                            self.upkeep.emptied(directory, turn.now);
                        }
                    } else {
                        self.demand(&path, turn);
                        self.publisher.unfreed.insert(path);
                    }
                }
            }
            // The members have stopped counting on the files that they were asked about.
            Release::Ended => self.recheck(turn),
        }
    }

    /// Begins the next step of the scrub, if it is due and nothing else needs the disk.
    pub(super) fn scrub(&mut self, turn: &mut Turn) {
        if !self.damage.is_scrub_due(self.state.tracked_since_ms, turn.now, turn.unix_ms)
            || turn.graph.node(turn.me).is_none_or(|me| me.card.is_low_power())
        {
            return;
        }
        if self.puller.wants.active() > 0 || self.schedule.is_surveying() {
            return self.damage.postpone_scrub(turn.now);
        }
        let Some(paths) = self.damage.begin_step(&self.index, turn.now, turn.unix_ms) else {
            return self.state_changed(turn.now);
        };
        self.verify(paths, turn);
    }

    /// Hashes files whatever their stamps say, to find damage.
    pub fn verify(&mut self, paths: Vec<FolderPath>, turn: &mut Turn) {
        let (scan, scope) = (turn.next_number(), Scope::Scrub(paths));
        self.schedule.add(scan, scope.clone(), turn.now);
        turn.out.push(Effect::Scan {
            folder: self.id,
            scan,
            scope,
            paced: self.paced(turn.now),
            reads_attributes: false,
        });
    }
}

/// The number of every probe. Other scans count from 1.
const PROBE: u64 = 0;
