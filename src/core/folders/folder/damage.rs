//! Finds and repairs damaged files: those whose content has changed while their metadata has not.
//!
//! A damaged file is a held local change, and its repair is a revert. The scrub reads all files about once a month.

use std::collections::BTreeMap;
use std::time::Duration;

use super::wants::Origin;
use super::{Folder, Turn};
use crate::folders::contact::Urgency;
use crate::folders::event::Effect;
use crate::folders::index::{FolderPath, Row, Seen, Stamp};
use crate::folders::problem::FolderProblem;
use crate::folders::scan::{Damage, Scope};
use crate::folders::status::{Hold, HoldReason, PATHS_SHOWN};
use crate::mesh::Time;
use crate::mesh::low_power::PowerMode;

/// Time from the beginning of one scrub to the next, and for which a repair is reported, milliseconds.
pub(super) const MONTH_MS: u64 = 30 * 24 * 3_600_000;
/// A step of the scrub ends with the file that reaches one of these limits.
const STEP_BYTES: u64 = 32 << 20;
const STEP_PATHS: usize = 256;
/// The scrub rests this many times as long as its last step took, and at least for `REST_MIN`.
const REST_FACTOR: u32 = 20;
const REST_MIN: Duration = Duration::from_secs(1);

/// The progress of the scrub in this run.
#[derive(Debug, Default)]
pub(super) struct Scrub {
    /// When the step that is under way began.
    begun: Option<Time>,
    rests_until: Time,
}

/// Damaged files by the fingerprint and date of their wrong content, to recognise them under another name.
pub(super) type DamagedFiles = BTreeMap<(u64, i64), DamagedFile>;

#[derive(Debug)]
pub(super) struct DamagedFile {
    /// Where it is; none if it has left its path.
    path: Option<FolderPath>,
    sound: Seen,
    damage: Damage,
}

fn key(seen: &Seen) -> (u64, i64) {
    (seen.kind.fingerprint(), seen.modified_ns)
}

fn hold(path: &str) -> Hold {
    Hold { path: path.to_owned(), reason: HoldReason::Damaged }
}

impl Folder {
    /// Handles a path that differs from its row, if it is or stays damaged. Returns whether it does.
    pub(super) fn holds_as_damaged(
        &mut self,
        path: &FolderPath,
        row: &Row,
        (seen, stamp): (&Seen, Option<Stamp>),
        damage: Option<Damage>,
        turn: &mut Turn,
    ) -> bool {
        let held = || Row { entry: row.entry.clone(), stamp, stray: Some(Box::new(seen.clone())) };
        if let Some(damage) = damage.filter(|_| row.stray.is_none()) {
            self.state.health.damaged.insert(path.to_string(), damage);
            // The row must not be saved without its mark, or the next run would publish it.
            self.save_state_now(turn);
            self.put(path, held(), turn);
            self.warn(FolderProblem::Damaged(vec![path.to_string()]), turn);
            self.repair(path, turn);
        } else if !self.is_damaged(path) {
            return false;
        } else if row.kind().is_like(&seen.kind)
            || damage.is_some() && !row.entry.kind.is_like(&seen.kind)
        {
            // Neither a new date nor other wrong bytes make it an edit.
            self.put(path, held(), turn);
        } else {
            if !seen.kind.is_live() {
                self.remember_damage(path, row, None);
            }
            if self.is_reverting(path) {
                self.drop_want(path, turn);
            }
            self.end_damage(path, false, turn);
        }
        self.remember_damage(path, &held(), Some(path));
        self.is_damaged(path)
    }

    /// Notes the wrong content in the row of a damaged path. `now_at`: where the file is.
    fn remember_damage(&mut self, path: &str, row: &Row, now_at: Option<&FolderPath>) {
        if let Some(damage) = self.state.health.damaged.get(path).copied() {
            let file = DamagedFile { path: now_at.cloned(), sound: Seen::of(&row.entry), damage };
            self.damaged_files.insert(key(&row.seen()), file);
        }
    }

    /// If this is a damaged file under another name: what it should be, and how certain the damage is.
    pub(super) fn known_damage(&self, seen: &Seen) -> Option<(Seen, Damage)> {
        let file = self.damaged_files.get(&key(seen))?;
        let is_open = file.path.as_ref().is_none_or(|path| self.is_damaged(path));
        is_open.then(|| (file.sound.clone(), file.damage))
    }

    pub(super) fn damage_holds(&self) -> impl Iterator<Item = Hold> {
        self.state.health.damaged.keys().take(PATHS_SHOWN).map(|path| hold(path))
    }

    /// Goes on with the repairs of an earlier run.
    pub(super) fn resume_repairs(&mut self, turn: &mut Turn) {
        self.state.health.damaged.retain(|path, _| self.index.strays().contains(path.as_str()));
        for path in self.state.health.damaged.clone().into_keys().map(FolderPath::from) {
            if let Some(row) = self.index.get(&path) {
                self.remember_damage(&path, &row, Some(&path));
            }
            self.repair(&path, turn);
        }
    }

    fn repair(&mut self, path: &FolderPath, turn: &mut Turn) {
        let is_certain = self.state.health.damaged.get(&**path) == Some(&Damage::Certain);
        if let Some(row) =
            self.index.get(path).filter(|_| is_certain && self.wants.get(path).is_none())
        {
            self.wants.insert(path.clone(), row.entry, self.sources(), Origin::Revert);
            self.replicas.refresh(None);
            self.contact_all(Urgency::Change, turn.now);
        }
    }

    pub(super) fn is_damaged(&self, path: &str) -> bool {
        self.state.health.damaged.contains_key(path)
    }

    /// A file is no longer damaged, because it was changed or accepted, or else `is_repaired`.
    pub(super) fn end_damage(&mut self, path: &str, is_repaired: bool, turn: &Turn) {
        let health = &mut self.state.health;
        if health.damaged.remove(path).is_none() {
            return;
        }
        if is_repaired {
            health.repaired.retain(|(_, known)| known != path);
            health.repaired.insert(0, (turn.unix_ms, path.to_owned()));
            health.repaired.truncate(PATHS_SHOWN);
        }
        self.state_changed(turn.now);
    }

    /// The files that were repaired lately, newest first.
    pub(super) fn repaired(&self, unix_ms: u64) -> impl Iterator<Item = &String> {
        let repaired = self.state.health.repaired.iter();
        let recent = repaired.filter(move |(at_ms, _)| unix_ms.saturating_sub(*at_ms) < MONTH_MS);
        recent.map(|(_, path)| path)
    }

    /// Ends the report of repairs. Returns 1 if there was one.
    pub(super) fn dismiss_repairs(&mut self, turn: &Turn) -> u64 {
        let was_reported = self.repaired(turn.unix_ms).next().is_some();
        self.state.health.repaired.clear();
        self.state_changed(turn.now);
        was_reported.into()
    }

    /// Begins the next step of the scrub, if it is due and nothing else needs the disk.
    pub(super) fn scrub(&mut self, turn: &mut Turn) {
        let health = &mut self.state.health;
        let since_ms = health.scrub_begun_ms.unwrap_or(self.state.tracked_since_ms);
        // A time far in the future comes from a wrong clock.
        let is_due = health.scrubbed_to.is_some() || since_ms.abs_diff(turn.unix_ms) >= MONTH_MS;
        if !is_due || self.scrub.begun.is_some() || turn.now < self.scrub.rests_until {
            return;
        }
        if turn.graph.node(turn.me).is_none_or(|me| PowerMode::of(&me.card) == PowerMode::Low) {
            return;
        }
        if self.wants.active() > 0 || self.schedule.is_surveying() {
            self.scrub.rests_until = turn.now + REST_MIN;
            return;
        }
        if health.scrubbed_to.is_none() {
            (health.scrub_begun_ms, health.scrubbed_to) = (Some(turn.unix_ms), Some(String::new()));
        }
        let after = health.scrubbed_to.as_deref().unwrap_or_default();
        let (mut paths, mut bytes) = (Vec::new(), 0);
        let files = self.index.after(after).filter(|(_, row)| row.kind().bytes() > 0);
        for (path, row) in files.take(STEP_PATHS) {
            paths.push(path);
            bytes += row.kind().bytes();
            if bytes >= STEP_BYTES {
                break;
            }
        }
        if paths.is_empty() {
            health.scrubbed_to = None;
            return self.state_changed(turn.now);
        }
        let (scan, scope) = (turn.next_number(), Scope::Scrub(paths));
        self.scrub.begun = Some(turn.now);
        self.schedule.add(scan, scope.clone(), turn.now);
        turn.out.push(Effect::Scan { folder: self.id, scan, scope });
    }

    /// A step of the scrub has ended.
    pub(super) fn scrubbed(&mut self, paths: &[FolderPath], now: Time) {
        let took = self.scrub.begun.take().map_or(Duration::ZERO, |begun| now.since(begun));
        self.scrub.rests_until = now + REST_MIN.max(took * REST_FACTOR);
        self.state.health.scrubbed_to = paths.last().map(ToString::to_string);
        self.state_changed(now);
    }

    /// When the scrub goes on. It begins, and resumes after the low-power mode, with any event, such as a routine scan.
    pub(super) fn next_scrub(&self, now: Time) -> Option<Time> {
        Some(self.scrub.rests_until).filter(|at| *at > now)
    }
}
