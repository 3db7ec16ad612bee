//! Hands the user's commands to the parts of a folder, and does what restores and alerts need.

use std::collections::BTreeSet;

use kith_mesh::NodeId;

use super::alerts::Occasion;
use super::restoring::{Ended, Surroundings};
use super::wants::Origin;
use super::{Folder, Turn, view};
use crate::Holder;
use crate::attributes::AttributeReport;
use crate::contact::Urgency;
use crate::event::{Answer, Command, Reader};
use crate::history::HistoryPage;
use crate::index::{FolderPath, Row};
use crate::restore::{FolderRefusal, PathSet, RestoreOptions};
use crate::state::Dismissal;
use crate::status::MassChange;

/// Maximum number of commands that are under way in one folder.
const COMMANDS_MAX: usize = 64;

impl Folder {
    pub fn command(&mut self, job: u64, command: Command, turn: &mut Turn) {
        if self.restores.len() + self.after_scan.len() >= COMMANDS_MAX {
            return turn.answer(job, Err(FolderRefusal::TooMany));
        }
        match command {
            Command::Dismiss => {
                let dismissed = self.dismiss_everywhere(|_| true, turn)
                    + self.damage.dismiss_repairs(turn.unix_ms)
                    + self.accept_all(&self.view().all_late_changes());
                // Only if there is no other report can the user mean the orphans.
                let orphans = if dismissed == 0 { self.copies.dismiss_orphans() } else { 0 };
                if orphans > 0 {
                    self.recheck(turn);
                }
                let dismissed = self.dismiss_incidents(dismissed + orphans);
                turn.answer(job, Ok(Answer::Done(dismissed)));
            }
            _ if !self.view().is_active() => turn.answer(job, Err(FolderRefusal::NotRunning)),
            Command::Confirm if self.rights.is_receive_only() => {
                turn.answer(job, Err(FolderRefusal::ReceiveOnly))
            }
            Command::Replica(id, command) => self.replicas.command(job, &id, command, turn),
            Command::TakeOrphans => {
                let count = self.copies.take_orphans();
                // The copies answer with what they had before the writer was removed.
                self.members.keys().for_each(|id| self.removals.compare(self.id, *id, false, turn));
                self.recheck(turn);
                turn.answer(job, Ok(Answer::Done(count)));
            }
            Command::Versions(path) => self.begin_job(job, path.into(), None, turn),
            Command::Find(path, search) => {
                self.await_members(Urgency::Job, turn);
                self.restores.begin_search(job, path, search, turn.now);
            }
            Command::Past(path, query) => {
                self.await_members(Urgency::Job, turn);
                self.restores.begin_past(job, path, query, turn.now);
            }
            Command::Restore(paths, options) => self.begin_job(job, paths, Some(options), turn),
            Command::Rescan { .. } | Command::CatchUp | Command::Confirm | Command::Revert => {
                self.replicas.hurry();
                self.scan_for(job, command, turn)
            }
        }
    }

    fn begin_job(
        &mut self,
        number: u64,
        paths: PathSet,
        options: Option<RestoreOptions>,
        turn: &mut Turn,
    ) {
        self.await_members(Urgency::Job, turn);
        if options.is_some() {
            self.schedule.pacing.release_all(turn.now);
        }
        self.restores.begin(number, paths, options, turn.now);
    }

    /// Takes each restore to its next step, if it is ready for that.
    pub(super) fn advance_jobs(&mut self, turn: &mut Turn) {
        for number in self.restores.numbers() {
            let around = Surroundings {
                folder: view!(self),
                replicas: &self.replicas,
                alerts: &self.alerts,
                is_behind: self.is_behind()
                    || self.contacts.all.values().any(|contact| contact.is_awaited()),
            };
            let work = self.restores.advance(number, &around, turn);
            self.adopt(work.adopted, turn);
            for (path, entry, holders) in work.wanted {
                if self.puller.wants.get(&path).is_some() {
                    self.drop_want(&path, turn);
                    self.recheck(turn);
                }
                self.puller.wants.insert(path, entry, holders, Origin::Restore(number));
            }
            work.ended.into_iter().for_each(|ended| self.end_job(ended, turn));
        }
    }

    /// A page of a history has come. `now_ms`: the clock of the node that has read it.
    pub fn page(
        &mut self,
        reader: Reader,
        now_ms: u64,
        page: Result<HistoryPage, String>,
        turn: &mut Turn,
    ) {
        let asked = (reader.peer.map(Holder::Member), reader.query);
        let page = page.map(|page| (page.records.into_vec(), page.next));
        self.restores.listed(asked, (now_ms, page), &view!(self), &mut self.replicas, turn);
    }

    /// If a restore wants this path, it has got it, or is told why not.
    pub(super) fn end_restore_of(
        &mut self,
        path: &str,
        replaced: Result<bool, &str>,
        turn: &mut Turn,
    ) {
        if let Some(ended) = self.restores.end_item(path, replaced, &self.puller.wants) {
            self.end_job(ended, turn);
        }
    }

    /// The disk has put the attributes of a restore back.
    pub fn attributes_restored(&mut self, job: u64, report: AttributeReport, turn: &mut Turn) {
        if let Some(ended) = self.restores.attributed(job, report) {
            self.end_job(ended, turn);
        }
    }

    /// Answers a job. The mass changes that it has undone are no alert any more, and neither is the
    /// restore itself.
    fn end_job(&mut self, Ended { number, answer, undone_ms }: Ended, turn: &mut Turn) {
        if let Some((at_ms, begun_ms)) = undone_ms {
            self.dismiss_everywhere(|change| (at_ms..begun_ms).contains(&change.before_ms), turn);
            let own =
                Dismissal { by: turn.label.clone(), from_ms: begun_ms, until_ms: turn.unix_ms };
            self.add_dismissals(&[own], turn);
        }
        turn.answer(number, answer);
    }

    /// Records the mass changes among the bursts that are due, or among all of them.
    pub(super) fn review_bursts(&mut self, occasion: Occasion, turn: &mut Turn) {
        if let Some(burst) = &mut self.alerts.local {
            burst.is_incomplete = self.schedule.setbacks.may_hide_moves()
                || !self.schedule.has_read(burst.judged_until());
        }
        if self.alerts.review(occasion, self.publisher.settling.is_mass(), &view!(self), turn) {
            self.save_state_now(turn);
        }
    }

    /// Ends the alerts on this node.
    pub(super) fn dismiss_alerts(&mut self, turn: &mut Turn) {
        self.review_bursts(Occasion::Dismissal, turn);
        self.alerts.end(|_| true, turn);
        self.state_changed(turn.now);
    }

    /// Tells all members that the user has confirmed the changes that this turn publishes.
    pub(super) fn dismiss_confirmed(&mut self, turn: &mut Turn) {
        let by = turn.label.clone();
        self.dismiss_everywhere(|change| change.by == *by, turn);
        self.add_dismissals(
            &[Dismissal { by, from_ms: turn.unix_ms, until_ms: turn.unix_ms }],
            turn,
        );
    }

    /// Ends the selected alerts on all members. Returns their number.
    fn dismiss_everywhere(
        &mut self,
        selects: impl Fn(&MassChange) -> bool,
        turn: &mut Turn,
    ) -> u64 {
        self.review_bursts(Occasion::Dismissal, turn);
        let (count, dismissals) = self.alerts.end(selects, turn);
        self.state_changed(turn.now);
        self.add_dismissals(&dismissals, turn);
        count
    }

    pub fn member_dismissed(&mut self, peer: &NodeId, dismissals: &[Dismissal], turn: &mut Turn) {
        if self.members.contains_key(peer) && self.view().may_write(peer) {
            self.add_dismissals(dismissals, turn);
        }
    }

    fn add_dismissals(&mut self, dismissals: &[Dismissal], turn: &mut Turn) {
        if !self.alerts.dismiss(dismissals, turn.unix_ms) {
            return;
        }
        self.state_changed(turn.now);
        self.contacts.request_all(Urgency::Change, turn.now);
        self.members.keys().for_each(|peer| self.alerts.tell(self.id, *peer, turn));
    }

    /// Ends the reports about removed replicas and failed storage, and adds their number to that of
    /// the other dismissed reports.
    fn dismiss_incidents(&mut self, count: u64) -> u64 {
        let count = count + self.replicas.removed(&self.view()).len() as u64;
        self.state.replicas.retain(|id, _| {
            self.rights
                .access
                .roster
                .iter()
                .all(|roster| roster.lost_replica(self.id.0, id).is_none())
        });
        self.replicas.dismiss_incidents(count, &view!(self))
    }

    /// Publishes these paths as they are, which ends their report on all members.
    pub(super) fn adopt(&mut self, paths: BTreeSet<FolderPath>, turn: &mut Turn) {
        for path in paths {
            if let Some(row) =
                self.index.get(&path).filter(|_| self.puller.wants.get(&path).is_none())
            {
                self.put(&path, Row::new(turn.successor(Some(&row), row.seen()), row.stamp), turn);
            }
        }
    }
}
