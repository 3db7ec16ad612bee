//! Does what the [`Publisher`](super::Publisher) decides.

use super::damage::Finding;
use super::publisher::{Action, Scanned, Triage};
use super::wants::{Origin, Stage};
use super::{Folder, Turn, view};
use crate::cause::Cause;
use crate::contact::Urgency;
use crate::entry::Entry;
use crate::event::RowUpdate;
use crate::index::{FolderPath, Row, Seen, Stamp, above};
use crate::problem::FolderProblem;
use crate::scan::{Damage, Found};

impl Folder {
    /// The disk reports what is at a path.
    pub(super) fn found(&mut self, found: Found, turn: &mut Turn) {
        let Found { path, known, now, parked, damage } = found;
        let row = self.index.get(&path);
        let stamp = now.as_ref().map(|(_, stamp)| *stamp);
        let seen = now.map_or_else(|| Seen::deleted(turn.unix_ms), |(seen, _)| seen);
        let change = Scanned {
            path: &path,
            seen: &seen,
            row: row.as_ref(),
            known,
            stamp,
            parked: parked.as_deref(),
        };
        let (triage, cause) = self.publisher.triage(change, &self.view());
        let is_current = cause != Cause::OutdatedScan;
        if is_current {
            self.publisher.scanned(&path);
        }
        if triage != Triage::Decide {
            self.log(&path, cause, turn);
        }
        match (triage, &row) {
            (Triage::ScanAfterApply, _) => {
                self.puller.wants.update(&path, |want| {
                    if let Stage::Applying { look, .. } = &mut want.stage {
                        *look = true;
                    }
                });
            }
            (Triage::ScanAgain, _) => self.look(&path, turn),
            (Triage::Decide, Some(row))
                if self.holds_as_damaged(&path, row, (&seen, stamp), damage, turn) =>
            {
                self.log(&path, Cause::Damaged, turn)
            }
            (Triage::Decide, _) => self.changed(&path, change, turn),
            (Triage::Repeat, _) | (_, None) => {}
            (Triage::Restamp, Some(row)) if row.stamp == stamp => {}
            (Triage::Restamp, Some(row)) => self.put(&path, Row { stamp, ..row.clone() }, turn),
            (Triage::AwaitMove, Some(row)) => self.publisher.await_move(&path, row, turn),
            (Triage::Publish { is_move }, Some(row)) => {
                self.put(&path, Row::new(turn.successor(Some(row), row.seen()), stamp), turn);
                if is_move {
                    self.publish_move(row.kind().fingerprint(), &path, turn);
                }
            }
            (Triage::Park, Some(_)) => self.park(&path, turn),
        }
        if is_current {
            self.publisher.unfreed.remove(&path);
        }
    }

    fn changed(&mut self, path: &FolderPath, change: Scanned, turn: &mut Turn) {
        let Scanned { seen, stamp, .. } = change;
        // A damaged file that is renamed is published with its sound content, and then repaired.
        let damaged = self.damage.recognize(seen);
        let meant = damaged.as_ref().map_or(seen, |(sound, _)| sound);
        let entry = change.row.map_or_else(Entry::unknown, |row| row.entry.clone());
        let folder = view!(self);
        let parts = (&self.alerts, &self.upkeep);
        let (action, cause) =
            match self.publisher.decide(Scanned { seen: meant, ..change }, parts, &folder, turn) {
                (Action::Rewrite(_), _) if self.alerts.awaits_git(path, &entry, meant, &folder) => {
                    (Action::Withhold, Cause::Settling)
                }
                decision => decision,
            };
        self.log(path, cause, turn);
        match action {
            Action::Skip => return,
            Action::ScanWith(other) => {
                self.upkeep.pruned.remove(path);
                return [&other, path].into_iter().for_each(|path| self.look(path, turn));
            }
            Action::ReportFullIndex => return self.report_full_index(turn),
            Action::Agree => {
                let is_misdated = seen.kind.content().is_some() && !seen.is_as(&entry);
                self.put(path, Row::new(entry.clone(), stamp), turn);
                if is_misdated && damaged.is_none() && self.puller.wants.get(path).is_none() {
                    self.puller.wants.insert(path.clone(), entry, Vec::new(), Origin::Date);
                }
            }
            Action::Publish(new) | Action::Rewrite(new) => {
                self.put(path, Row::new(new, stamp), turn)
            }
            Action::Withhold => self.withhold(
                path,
                Row { entry, stamp, local_change: Some(Box::new(seen.clone())) },
                turn,
            ),
        }
        if change.row.is_none() && seen.kind.has_content() {
            self.publisher
                .ripen_rotated(path, &self.alerts)
                .iter()
                .for_each(|old| self.look(old, turn));
        }
        if meant.kind.has_content() {
            self.publish_move(meant.kind.fingerprint(), path, turn);
        }
        self.publish_displaced(path, turn);
        if let Some((_, damage)) = damaged
            && let Some(row) = self.index.get(path)
        {
            self.holds_as_damaged(path, &row, (seen, stamp), Some(damage), turn);
        }
    }

    fn withhold(&mut self, path: &FolderPath, row: Row, turn: &mut Turn) {
        // A revert discards the changes that were there when the user asked, and no later ones.
        if row.kind().has_content() && self.view().is_reverting(path) {
            self.drop_want(path, turn);
        }
        if !self.rights.is_receive_only() {
            if !row.kind().is_live() {
                self.upkeep.deleted_here(path, turn.now);
            }
            self.publisher.settle(path, &row, &self.alerts, &view!(self), turn);
        }
        self.put(path, row, turn);
    }

    /// Has the changes that have settled scanned once more.
    pub(super) fn settle_local_changes(&mut self, turn: &mut Turn) {
        self.follow_restriction(turn);
        let has_changes = !self.index.local_changes().is_empty();
        if !has_changes && std::mem::take(&mut self.state.awaiting_confirmation) {
            self.state_changed(turn.now);
        }
        if !self.publisher.has_settled(&self.view(), turn.now) {
            return;
        }
        if self.switches.confirm_deletes && self.alerts.is_alarming(&view!(self)) && has_changes {
            self.state.awaiting_confirmation = true;
            self.save_state_now(turn);
        }
        for path in self.publisher.ripen(&view!(self), turn) {
            self.schedule.look(path.clone(), turn.now);
        }
    }

    /// Content has appeared at `to`. If a file with that content has just gone, it was moved, and
    /// that is evidence enough. Its deletion is published with the new path, so that other members
    /// can rename it.
    fn publish_move(&mut self, fingerprint: u64, to: &FolderPath, turn: &mut Turn) {
        if !self.index.local_changes().contains(to)
            && let Some((from, row)) = self.publisher.take_departed(fingerprint, &view!(self))
        {
            let row = Row::new(turn.successor(Some(&row), row.seen()), None);
            self.log(&from, Cause::Moved, turn);
            if let Some(selection) = view!(self).selection()
                && self.inclusions.note_move((&from, to), turn.unix_ms, selection, turn.now)
            {
                self.save_at = Some(turn.now);
            }
            self.save(&from, RowUpdate::Moved(row.clone()), turn);
            self.set(&from, row, &[], turn);
        }
    }

    /// If a directory has taken the place of a file, the deletion of the file is published with the
    /// first path in the directory. Otherwise, other members would move their copies aside as
    /// conflicts.
    fn publish_displaced(&mut self, path: &str, turn: &mut Turn) {
        let is_published = |row: Row| row.local_change.is_none() && row.kind().is_live();
        let may_be_held = self.publisher.settling.is_mass() && self.switches.confirm_deletes;
        if may_be_held || !self.index.get(path).is_some_and(is_published) {
            return;
        }
        for file in above(path) {
            let is_gone = |row: &Row| row.entry.kind.has_content() && !row.kind().is_live();
            if let Some(row) = self.index.get(file).filter(is_gone)
                && !self.view().is_held(file)
                && self.puller.wants.get(file).is_none()
            {
                self.put(
                    &file.into(),
                    Row::new(turn.successor(Some(&row), row.seen()), None),
                    turn,
                );
            }
        }
    }

    /// Publishes all held changes. Returns their number.
    pub(super) fn confirm(&mut self, turn: &mut Turn) -> u64 {
        let others_are_held = self
            .index
            .local_changes()
            .iter()
            .any(|path| self.view().is_held(path) && !self.damage.has(path));
        let mut count = 0;
        for path in self.index.local_changes().clone() {
            // Confirming other changes must not spread damage.
            if self.puller.wants.is_applying(&path) || self.damage.has(&path) && others_are_held {
                continue;
            }
            if self.view().is_reverting(&path) {
                self.drop_want(&path, turn);
            }
            let Some(row) = self.index.get(&path) else { continue };
            let row = Row::new(turn.successor(Some(&row), row.seen()), row.stamp);
            self.end_damage(&path, false, turn);
            self.put(&path, row, turn);
            count += 1;
        }
        // Unlike a revert, this also accepts unreadable files. Those that wait to be hashed stay
        // suspect.
        self.publisher.suspects.accept_unreadable();
        if others_are_held {
            self.dismiss_confirmed(turn);
        }
        self.dismiss_alerts(turn);
        self.publisher.end_hold(&mut self.alerts, &view!(self), turn.now);
        count
    }

    /// Fetches the members' state of every path with a held change. Returns their number. Changes
    /// that are only settling stay, because the user has not been asked about them.
    pub(super) fn revert(&mut self, turn: &mut Turn) -> u64 {
        let local_changes = self.index.local_changes().iter();
        let held: Vec<FolderPath> =
            local_changes.filter(|path| self.view().is_held(path)).cloned().collect();
        for path in &held {
            // A remote change that is on its way ends the local one anyway.
            if let Some(row) =
                self.index.get(path).filter(|_| self.puller.wants.get(path).is_none())
            {
                self.puller.wants.insert(path.clone(), row.entry, self.sources(), Origin::Revert);
            }
        }
        if self.state.awaiting_confirmation {
            self.dismiss_alerts(turn);
        }
        self.publisher.end_hold(&mut self.alerts, &view!(self), turn.now);
        held.len() as u64
    }

    /// Handles a path that differs from its row, if it is or stays damaged. Returns whether it
    /// does.
    pub(super) fn holds_as_damaged(
        &mut self,
        path: &FolderPath,
        row: &Row,
        (seen, stamp): (&Seen, Option<Stamp>),
        damage: Option<Damage>,
        turn: &mut Turn,
    ) -> bool {
        let held =
            || Row { entry: row.entry.clone(), stamp, local_change: Some(Box::new(seen.clone())) };
        match self.damage.examine(path, row, seen, damage) {
            Finding::Sound => {}
            Finding::Damaged => {
                // The row must not be saved without its mark, or the next run would publish it.
                self.save_state_now(turn);
                self.put(path, held(), turn);
                self.view().warn(FolderProblem::Damaged(vec![path.to_string()]), turn);
                self.repair(path, turn);
            }
            Finding::StillDamaged => self.put(path, held(), turn),
            Finding::Changed => {
                if self.view().is_reverting(path) {
                    self.drop_want(path, turn);
                }
                self.end_damage(path, false, turn);
            }
        }
        self.damage.has(path)
    }

    pub(super) fn repair(&mut self, path: &FolderPath, turn: &mut Turn) {
        let may_begin = self.damage.is_certain(path) && self.puller.wants.get(path).is_none();
        if let Some(row) = self.index.get(path).filter(|_| may_begin) {
            self.puller.wants.insert(path.clone(), row.entry, self.sources(), Origin::Revert);
            self.replicas.refresh(None);
            self.contacts.request_all(Urgency::Change, turn.now);
        }
    }

    pub(super) fn end_damage(&mut self, path: &str, is_repaired: bool, turn: &Turn) {
        if self.damage.end(path, is_repaired, turn.unix_ms) {
            self.state_changed(turn.now);
        }
    }
}
