//! Follows the bursts of changes, raises alerts for mass changes, and ends them on all members.

use std::collections::BTreeMap;

use kith_base::wire::bounded::{List, Text};
use kith_mesh::record::LABEL_BYTES_MAX;
use kith_mesh::{NodeId, Time};

use super::repositories::Repositories;
use super::wants::Wants;
use super::{FolderView, Turn};
use crate::burst::{Burst, Prelude, Review};
use crate::entry::{Entry, Kind};
use crate::event::Effect;
use crate::frame::{FolderFrame, MEMBERS_MAX};
use crate::git::HEADS;
use crate::index::{Index, Row, Seen};
use crate::key::FolderId;
use crate::problem::FolderProblem;
use crate::setbacks::MOVES_AWAITED;
use crate::state::{self, DISMISSALS_MAX, Dismissal, FolderState};
use crate::status::MassChange;

/// Maximum number of remembered mass changes.
const MASS_CHANGES_MAX: usize = 1_024;
/// How long a mass change is an alert, milliseconds.
const ALERT_MS: u64 = 24 * 3_600_000;
/// The longest time from a change until it is published, milliseconds. Members know only the latter time.
const SETTLED_WITHIN_MS: u64 = 1_800_000;

/// Whether the members share a file at a path.
fn shares(index: &Index, path: &str) -> bool {
    index.get(path).is_some_and(|row| row.entry.kind.has_content())
}

/// Tells whether a repository has moved to another commit since a file in its work tree got a new date. Git never keeps or
/// lowers a date.
fn has_moved(index: &Index, wants: &Wants, (old_ns, new_ns): (i64, i64)) -> impl Fn(&str) -> bool {
    let is_later = move |path: String| {
        let here = index.get(&path).map(|row| row.seen());
        let coming = wants.get(&path).map(|want| Seen::of(&want.entry));
        here.iter().chain(&coming).any(|head| head.kind.has_content() && head.modified_ns >= new_ns)
    };
    move |git| old_ns < new_ns && HEADS.iter().any(|name| is_later(format!("{git}/{name}")))
}

/// Why bursts are reviewed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Occasion {
    /// Some of them may be due.
    Routine,
    /// The folder stops, so all mass changes must be recorded.
    Halt,
    /// The user ends the alerts, including those that wait for git.
    Dismissal,
}

/// The mass changes of a folder, and the bursts that may become one.
#[derive(Debug, Default)]
pub(super) struct Alerts {
    /// Deletions and rewrites on this disk, and those of other members.
    pub local: Option<Burst>,
    remote: BTreeMap<Text<LABEL_BYTES_MAX>, Burst>,
    preludes: BTreeMap<Text<LABEL_BYTES_MAX>, Prelude>,
    /// Oldest first.
    changes: Vec<MassChange>,
    agreed: state::Alerts,
    pub repositories: Repositories,
    /// The members that were last heard in the middle of their entries, and when.
    midway: BTreeMap<NodeId, Time>,
}

impl Alerts {
    /// Takes its share of a saved state.
    pub fn take_from(state: &mut FolderState) -> Alerts {
        let changes = std::mem::take(&mut state.mass_changes);
        let repositories = Repositories(std::mem::take(&mut state.renames.repositories));
        Alerts {
            changes,
            repositories,
            agreed: std::mem::take(&mut state.alerts),
            ..Alerts::default()
        }
    }

    /// Takes over the members' changes that were waiting for git when the folder stopped.
    pub fn resume(&mut self, before: Alerts, now: Time) {
        self.remote = before.remote;
        self.remote.retain(|_, burst| burst.is_undecided() && burst.may_be_git(now));
    }

    pub fn save_to(&self, state: &mut FolderState) {
        state.mass_changes = self.changes.clone();
        state.alerts = self.agreed.clone();
        state.renames.repositories = self.repositories.0.clone();
    }

    pub fn next_review(&self) -> Option<Time> {
        self.local.iter().chain(self.remote.values()).map(Burst::review_at).min()
    }

    /// When a member's mass change that is not recorded yet will be.
    pub fn unrecorded_until(&self) -> Option<Time> {
        self.remote.values().find(|burst| burst.is_unreported()).map(Burst::review_at)
    }

    /// Whether a mass change has begun just after this time.
    pub fn began_after(&self, unix_ms: u64) -> bool {
        self.changes.iter().any(|change| change.before_ms == unix_ms)
    }

    /// Counts a change on this disk. Returns whether it adds to a mass change.
    pub fn count_local(
        &mut self,
        path: &str,
        old: &Entry,
        new: &Seen,
        folder: &FolderView,
        turn: &Turn,
    ) -> bool {
        let (dates, old, new) = ((old.modified_ns, new.modified_ns), &old.kind, &new.kind);
        if old.has_content() || new.has_content() {
            let created_ns = if new.has_content() { dates.1 } else { dates.0 };
            self.repositories.note(path, created_ns, turn.unix_ms);
        }
        let mut is_mass = false;
        if Burst::is_loss(old, new) {
            let files = folder.index.totals().files;
            let begin = || Burst::new(turn.now, turn.unix_ms, files, turn.label);
            let burst = self.local.get_or_insert_with(begin);
            burst.is_among(files);
            let exists = |path: &str| {
                shares(folder.index, path) || self.repositories.was_head(path, dates.1, folder)
            };
            if burst.count(path, (old, new), dates, turn.now, exists) {
                burst.recall_git_move(path, exists, has_moved(folder.index, folder.wants, dates));
                burst.authored_ms = turn.unix_ms;
                is_mass = burst.is_mass();
            }
        }
        if let Some(burst) = self.local.as_mut().filter(|_| new.has_content()) {
            burst.arrived(path, new, !old.has_content(), turn.now);
        }
        is_mass
    }

    /// Whether a rewrite on this disk should settle, because git may be about to explain it.
    pub fn awaits_git(&mut self, path: &str, old: &Entry, new: &Seen, folder: &FolderView) -> bool {
        let has_moved = has_moved(folder.index, folder.wants, (old.modified_ns, new.modified_ns));
        let burst = self.local.as_mut().filter(|_| Burst::is_loss(&old.kind, &new.kind));
        burst.is_some_and(|burst| {
            burst.awaits_git(path, |path| shares(folder.index, path), has_moved)
        })
    }

    /// Counts a member's change.
    pub fn count_remote(&mut self, path: &str, entry: &Entry, folder: &FolderView, turn: &Turn) {
        // Replacing a late change of a removed node is a repair. An alert would offer to bring the damage back.
        let row = folder.index.get(path).filter(|row| folder.late_author(row).is_none());
        let old = row.as_ref().map_or(&Kind::Deleted, Row::kind);
        let mut versions = [entry].into_iter().chain(row.as_ref().map(|row| &row.entry));
        if let Some(file) = versions.find(|one| one.kind.has_content()) {
            self.repositories.note(path, file.modified_ns, turn.unix_ms);
        }
        // Later changes of a busy author would make a confirmed deletion part of a new alert.
        if !entry.kind.is_live() && self.agreed.is_dismissed(&entry.by, entry.version.latest()) {
            return;
        }
        let bursts = &mut self.remote;
        // A member chooses the names in its entries, so those beyond the limit share one burst.
        let has_room = bursts.len() < MEMBERS_MAX || bursts.contains_key(&entry.by);
        let by = if has_room { entry.by.clone() } else { Text::default() };
        if let Some(row) = row.as_ref().filter(|_| Burst::is_loss(old, &entry.kind)) {
            let files = folder.index.totals().files;
            let authored_ms = entry.version.latest_beyond(&row.entry.version);
            let prelude = self.preludes.get(&by).copied();
            let prelude = prelude
                .filter(|prelude| prelude.authored_ms.abs_diff(authored_ms) <= SETTLED_WITHIN_MS);
            let begin = || {
                let is_author = |id: &NodeId| entry.version.is_by(id) == Some(true);
                let author = folder.member_ids().into_iter().find(is_author);
                Burst::new(turn.now, turn.unix_ms, files, &entry.by).made_by(author).after(prelude)
            };
            let burst = bursts.entry(by.clone()).or_insert_with(begin);
            burst.is_among(files);
            let exists = |path: &str| {
                shares(folder.index, path)
                    || folder.wants.get(path).is_some()
                    || self.repositories.was_head(path, entry.modified_ns, folder)
            };
            let dates = (row.entry.modified_ns, entry.modified_ns);
            if burst.count(path, (old, &entry.kind), dates, turn.now, exists) {
                burst.recall_git_move(path, exists, has_moved(folder.index, folder.wants, dates));
                burst.authored_ms = burst.authored_ms.max(authored_ms);
                if entry.kind.has_content() {
                    burst.note_date(entry.modified_ns);
                }
            }
        }
        if let Some(burst) = bursts.get_mut(&by).filter(|_| entry.kind.has_content()) {
            burst.arrived(path, &entry.kind, !old.has_content(), turn.now);
        }
    }

    /// Counts a member's file that this device does not keep. A deleted one may have moved there.
    pub fn count_unselected(&mut self, path: &str, entry: &Entry, turn: &Turn) {
        // Old files come again on each link, and explain nothing.
        if let Some(burst) = self.remote.get_mut(&entry.by)
            && entry.kind.has_content()
            && burst.authored_ms.abs_diff(entry.version.latest()) <= SETTLED_WITHIN_MS
        {
            burst.arrived(path, &entry.kind, true, turn.now);
        }
    }

    /// Whether the changes on this disk are a mass change that nothing explains.
    pub fn is_alarming(&mut self, folder: &FolderView) -> bool {
        self.local.as_mut().is_some_and(|burst| {
            burst.follow_renames(|git, is_going| {
                self.repositories.is_renamed(git, is_going, folder)
            });
            burst.is_alarming()
        })
    }

    /// Records the mass changes among the bursts that are due, or among all of them.
    /// `settling`: whether a local mass change is settling. Returns whether any was recorded.
    pub fn review(
        &mut self,
        occasion: Occasion,
        settling: bool,
        folder: &FolderView,
        turn: &mut Turn,
    ) -> bool {
        let all = occasion != Occasion::Routine;
        let fetching = folder.wants.active() > 0;
        self.midway.retain(|id, at| {
            turn.now.since(*at) < MOVES_AWAITED
                && folder.members.get(id).is_none_or(|member| !member.has_sent_all(turn.now))
        });
        let midway = folder.members.iter().filter(|(_, member)| member.is_midway);
        self.midway.extend(midway.map(|(id, _)| (*id, turn.now)));
        let mut reviews = Vec::new();
        let mut goes_on = |burst: &mut Burst, busy: bool| {
            if !all && burst.review_at() > turn.now {
                return true;
            }
            burst.follow_renames(|git, is_going| {
                self.repositories.is_renamed(git, is_going, folder)
            });
            if busy && burst.is_mass() {
                burst.extend(turn.now);
            }
            let review = burst.review(turn.now, turn.unix_ms, all);
            reviews.extend(review.map(|review| (review, burst.authored_ms)));
            !burst.is_over(turn.now)
        };
        self.local.take_if(|burst| !goes_on(burst, settling));
        self.remote.retain(|by, burst| {
            burst.await_author(turn.now, |id| folder.members.contains_key(id));
            let awaits_git = occasion != Occasion::Dismissal && burst.may_be_git(turn.now);
            burst.is_incomplete = !self.midway.is_empty() || awaits_git;
            // Nothing arrives while the folder is stopped.
            if awaits_git && occasion == Occasion::Halt {
                burst.restart_wait();
            }
            let goes_on = goes_on(burst, fetching);
            if burst.is_mass() {
                self.preludes.remove(by);
            } else if !goes_on && self.preludes.len() < MEMBERS_MAX {
                self.preludes.extend(burst.as_prelude().map(|prelude| (by.clone(), prelude)));
            }
            goes_on
        });
        let has_recorded = !reviews.is_empty();
        for (Review { mut change, has_grown }, authored_ms) in reviews {
            change.dismissed |= self.agreed.is_dismissed(&change.by, authored_ms);
            if self.record(change.clone(), authored_ms, has_grown) {
                folder.warn(FolderProblem::MassChange(change), turn);
            }
        }
        has_recorded
    }

    /// Adds or updates a mass change. A dismissed alert returns only if it `has_grown`. Returns whether an alert begins.
    fn record(&mut self, change: MassChange, authored_ms: u64, has_grown: bool) -> bool {
        self.agreed.authored_ms.insert((change.before_ms, change.by.clone()), authored_ms);
        let same =
            |known: &&mut MassChange| known.before_ms == change.before_ms && known.by == change.by;
        if let Some(known) = self.changes.iter_mut().rev().find(same) {
            let was_dismissed = known.dismissed;
            let dismissed = change.dismissed || was_dismissed && !has_grown;
            *known = MassChange { dismissed, ..change };
            return was_dismissed && !dismissed;
        }
        if self.changes.len() >= MASS_CHANGES_MAX {
            let oldest = self.changes.remove(0);
            self.agreed.authored_ms.remove(&(oldest.before_ms, oldest.by));
        }
        let begins = !change.dismissed;
        self.changes.push(change);
        begins
    }

    /// The mass changes that are alerts, newest first.
    pub fn open(&self, unix_ms: u64) -> impl Iterator<Item = &MassChange> {
        self.changes.iter().rev().filter(move |change| {
            !change.dismissed && unix_ms.saturating_sub(change.until_ms) < ALERT_MS
        })
    }

    /// Ends the selected alerts on this node. Returns their number, and the dismissals that would
    /// end them on all members.
    pub fn end(
        &mut self,
        selects: impl Fn(&MassChange) -> bool,
        turn: &Turn,
    ) -> (u64, Vec<Dismissal>) {
        let dismissal = |change: &MassChange| {
            let authored_ms = self.agreed.authored_ms(change)?;
            let is_own = change.by == **turn.label;
            Some(Dismissal {
                by: Text::first_of(&change.by),
                from_ms: authored_ms.saturating_sub(SETTLED_WITHIN_MS),
                until_ms: if is_own { turn.unix_ms.max(authored_ms) } else { authored_ms },
            })
        };
        let selected = Vec::from_iter(self.open(turn.unix_ms).filter(|change| selects(change)));
        let count = selected.len() as u64;
        let dismissals = Vec::from_iter(selected.into_iter().filter_map(dismissal));
        self.changes.iter_mut().for_each(|change| change.dismissed |= selects(change));
        (count, dismissals)
    }

    /// Ends the selected alerts on this node, and drops the members' bursts that would raise them
    /// again.
    pub fn discard(&mut self, selects: impl Fn(&MassChange) -> bool) {
        self.remote.retain(|_, burst| !selects(burst.change()));
        self.changes.iter_mut().for_each(|change| change.dismissed |= selects(change));
    }

    /// Adds dismissals, and ends the alerts that they cover. Returns whether any is new.
    pub fn dismiss(&mut self, dismissals: &[Dismissal], unix_ms: u64) -> bool {
        let before = self.agreed.dismissals.clone();
        self.agreed.dismissals.extend(dismissals.iter().cloned());
        let recent = Vec::from_iter(self.agreed.recent(unix_ms).cloned());
        self.agreed.dismissals = recent.into_iter().rev().take(DISMISSALS_MAX).collect();
        for change in &mut self.changes {
            let authored_ms = self.agreed.authored_ms(change);
            change.dismissed |=
                authored_ms.is_some_and(|ms| self.agreed.is_dismissed(&change.by, ms));
        }
        !self.agreed.dismissals.is_subset(&before)
    }

    /// Tells a member the recent dismissals.
    pub fn tell(&self, folder: FolderId, peer: NodeId, turn: &mut Turn) {
        let dismissals = List::first_of(self.agreed.recent(turn.unix_ms).cloned());
        if !dismissals.is_empty() {
            turn.out
                .push(Effect::Send { peer, frame: FolderFrame::Dismissed { folder, dismissals } });
        }
    }
}
