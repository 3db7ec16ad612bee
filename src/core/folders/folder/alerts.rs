//! Follows the bursts of changes, raises alerts for mass changes, and ends them on all members.

use super::wants::Wants;
use super::{Folder, Turn};
use crate::folders::area::GIT_HEADS;
use crate::folders::burst::{Burst, Review};
use crate::folders::contact::Urgency;
use crate::folders::entry::{Entry, Kind};
use crate::folders::event::Effect;
use crate::folders::frame::{FolderFrame, MEMBERS_MAX};
use crate::folders::index::{Index, Row, Seen};
use crate::folders::problem::FolderProblem;
use crate::folders::state::Dismissal;
use crate::folders::status::MassChange;
use crate::mesh::NodeId;
use crate::wire::bounded::{List, Text};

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
    move |git| old_ns < new_ns && GIT_HEADS.iter().any(|name| is_later(format!("{git}/{name}")))
}

impl Folder {
    pub(super) fn bursts(&self) -> impl Iterator<Item = &Burst> {
        self.local_burst.iter().chain(self.remote_bursts.values())
    }

    /// Counts a change on this disk. Returns whether it adds to a mass change.
    pub(super) fn count_local_change(
        &mut self,
        path: &str,
        old: &Entry,
        new: &Seen,
        turn: &Turn,
    ) -> bool {
        let (dates, old, new) = ((old.modified_ns, new.modified_ns), &old.kind, &new.kind);
        if self.receive_only || self.is_doubted(path) {
            return false;
        }
        let mut is_mass = false;
        if Burst::is_loss(old, new) {
            let files = self.index.totals().files;
            let begin = || Burst::new(turn.now, turn.unix_ms, files, turn.label);
            let burst = self.local_burst.get_or_insert_with(begin);
            burst.is_among(files);
            let exists = |path: &str| shares(&self.index, path);
            if burst.count(path, (old, new), turn.now, exists) {
                burst.recall_git_move(path, exists, has_moved(&self.index, &self.wants, dates));
                burst.authored_ms = turn.unix_ms;
                is_mass = burst.is_mass();
            }
        }
        if let Some(burst) = self.local_burst.as_mut().filter(|_| new.has_content()) {
            burst.arrived(path, new, !old.has_content(), turn.now);
        }
        is_mass
    }

    /// Whether a rewrite on this disk should settle, because git may be about to explain it.
    pub(super) fn awaits_git(&mut self, path: &str, old: &Entry, new: &Seen) -> bool {
        let has_moved = has_moved(&self.index, &self.wants, (old.modified_ns, new.modified_ns));
        let burst = self.local_burst.as_mut().filter(|_| Burst::is_loss(&old.kind, &new.kind));
        burst.is_some_and(|burst| {
            burst.awaits_git(path, |path| shares(&self.index, path), has_moved)
        })
    }

    /// Counts a member's change.
    pub(super) fn count_remote_change(&mut self, path: &str, entry: &Entry, turn: &Turn) {
        // Replacing a late change of a removed node is a repair. An alert would offer to bring the damage back.
        let row = self.index.get(path).filter(|row| self.late_author(row).is_none());
        let old = row.as_ref().map_or(&Kind::Deleted, Row::kind);
        let bursts = &mut self.remote_bursts;
        // A member chooses the names in its entries, so those beyond the limit share one burst.
        let has_room = bursts.len() < MEMBERS_MAX || bursts.contains_key(&entry.by);
        let by = if has_room { entry.by.clone() } else { Text::default() };
        if let Some(row) = row.as_ref().filter(|_| Burst::is_loss(old, &entry.kind)) {
            let files = self.index.totals().files;
            let authored_ms = entry.version.latest_beyond(&row.entry.version);
            let prelude = self.preludes.get(&by).copied();
            let prelude = prelude
                .filter(|prelude| prelude.authored_ms.abs_diff(authored_ms) <= SETTLED_WITHIN_MS);
            let begin = || Burst::new(turn.now, turn.unix_ms, files, &entry.by).after(prelude);
            let burst = bursts.entry(by.clone()).or_insert_with(begin);
            burst.is_among(files);
            let exists = |path: &str| shares(&self.index, path) || self.wants.get(path).is_some();
            if burst.count(path, (old, &entry.kind), turn.now, exists) {
                let dates = (row.entry.modified_ns, entry.modified_ns);
                burst.recall_git_move(path, exists, has_moved(&self.index, &self.wants, dates));
                burst.authored_ms = burst.authored_ms.max(authored_ms);
            }
        }
        if let Some(burst) = bursts.get_mut(&by).filter(|_| entry.kind.has_content()) {
            burst.arrived(path, &entry.kind, !old.has_content(), turn.now);
        }
    }

    /// Records the mass changes among the bursts that are due, or among all of them.
    pub(super) fn review_bursts(&mut self, all: bool, turn: &mut Turn) {
        let (settling, fetching) = (self.settling.is_mass(), self.wants.active() > 0);
        let mut reviews = Vec::new();
        let mut goes_on = |burst: &mut Burst, busy: bool| {
            if !all && burst.review_at() > turn.now {
                return true;
            }
            if busy && burst.is_mass() {
                burst.extend(turn.now);
            }
            let review = burst.review(turn.now, turn.unix_ms, all);
            reviews.extend(review.map(|review| (review, burst.authored_ms)));
            !burst.is_over(turn.now)
        };
        self.local_burst.take_if(|burst| !goes_on(burst, settling));
        self.remote_bursts.retain(|by, burst| {
            let goes_on = goes_on(burst, fetching);
            if burst.is_mass() {
                self.preludes.remove(by);
            } else if !goes_on && self.preludes.len() < MEMBERS_MAX {
                self.preludes.extend(burst.as_prelude().map(|prelude| (by.clone(), prelude)));
            }
            goes_on
        });
        for (Review { mut change, has_grown }, authored_ms) in reviews {
            change.dismissed |= self.state.alerts.is_dismissed(&change.by, authored_ms);
            if self.state.record(change.clone(), authored_ms, has_grown) {
                self.warn(FolderProblem::MassChange(change), turn);
            }
            self.save_state_now(turn);
        }
    }

    pub(super) fn alerts(&self, unix_ms: u64) -> impl Iterator<Item = &MassChange> {
        self.state.mass_changes.iter().rev().filter(move |change| {
            !change.dismissed && unix_ms.saturating_sub(change.until_ms) < ALERT_MS
        })
    }

    /// Ends the alerts on this node. Returns their number.
    pub(super) fn dismiss_alerts(&mut self, turn: &mut Turn) -> u64 {
        self.review_bursts(true, turn);
        let count = self.alerts(turn.unix_ms).count();
        self.state.mass_changes.iter_mut().for_each(|change| change.dismissed = true);
        self.state_changed(turn.now);
        count as u64
    }

    /// Ends the selected alerts on all members. Returns their number.
    pub(super) fn dismiss_everywhere(
        &mut self,
        selects: impl Fn(&MassChange) -> bool,
        turn: &mut Turn,
    ) -> u64 {
        self.review_bursts(true, turn);
        let dismissal = |change: &MassChange| {
            let authored_ms = self.state.alerts.authored_ms(change)?;
            let is_own = change.by == **turn.label;
            Some(Dismissal {
                by: Text::first_of(&change.by),
                from_ms: authored_ms.saturating_sub(SETTLED_WITHIN_MS),
                until_ms: if is_own { turn.unix_ms.max(authored_ms) } else { authored_ms },
            })
        };
        let selected = Vec::from_iter(self.alerts(turn.unix_ms).filter(|change| selects(change)));
        let count = selected.len() as u64;
        let dismissals = Vec::from_iter(selected.into_iter().filter_map(dismissal));
        for change in self.state.mass_changes.iter_mut().filter(|change| selects(change)) {
            change.dismissed = true;
        }
        self.state_changed(turn.now);
        self.add_dismissals(&dismissals, turn);
        count
    }

    /// A restore that began at `begun_ms` has brought back the state at `at_ms`. The changes since then are no alert any
    /// more, and neither is the restore itself.
    pub(super) fn dismiss_undone(&mut self, at_ms: u64, begun_ms: u64, turn: &mut Turn) {
        self.dismiss_everywhere(|change| (at_ms..begun_ms).contains(&change.before_ms), turn);
        let own = Dismissal { by: turn.label.clone(), from_ms: begun_ms, until_ms: turn.unix_ms };
        self.add_dismissals(&[own], turn);
    }

    /// Handles a member's [`FolderFrame::Dismissed`].
    pub fn member_dismissed(&mut self, peer: &NodeId, dismissals: &[Dismissal], turn: &mut Turn) {
        if self.members.contains_key(peer) && self.may_write(peer) {
            self.add_dismissals(dismissals, turn);
        }
    }

    fn add_dismissals(&mut self, dismissals: &[Dismissal], turn: &mut Turn) {
        if !self.state.dismiss(dismissals, turn.unix_ms) {
            return;
        }
        self.state_changed(turn.now);
        self.contact_all(Urgency::Change, turn.now);
        for peer in self.members.keys() {
            self.tell_dismissals(*peer, turn);
        }
    }

    pub(super) fn tell_dismissals(&self, peer: NodeId, turn: &mut Turn) {
        let dismissals = List::first_of(self.state.alerts.recent(turn.unix_ms).cloned());
        if !dismissals.is_empty() && turn.peers.get(&peer).is_some_and(|peer| peer.removals) {
            let frame = FolderFrame::Dismissed { folder: self.id, dismissals };
            turn.out.push(Effect::Send { peer, frame });
        }
    }
}
