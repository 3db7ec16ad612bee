//! Emits the events of folders for hooks. The folders are checked only after something has happened
//! in the core, and while their disks are at work.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::{Discriminant, discriminant};

use actix::{ActorFutureExt, AsyncContext, Context, fut};
use kith_folders::copies::Reason;
use kith_folders::event::{Apply, Event as CoreEvent};
use kith_folders::index::FolderPath;
use kith_folders::problem::FolderProblem;
use kith_folders::sharing::OfferRow;
use kith_folders::stall::StallWatch;
use kith_folders::status::StopReason;
use kith_folders::{FolderId, FolderRow, is_conflict, winner_of};
use kith_health::FolderCase;
use kith_store::folders::Folder;
use kith_text::tame;

use super::Folders;
use crate::hooks::folders::{FolderTracker, Problem, QUIET};
use crate::hooks::{Event, FolderRef};

const PROBLEM_COLUMNS_MAX: usize = 400;

/// What is needed to tell which events are new.
#[derive(Default)]
pub(super) struct Events {
    trackers: BTreeMap<FolderId, FolderTracker>,
    /// The unfinished changes that are more, or less, than a change of one path.
    special: BTreeMap<(FolderId, FolderPath), Special>,
    /// The waiting offers that are not new, each with its number.
    offers: BTreeSet<(FolderId, u64)>,
    check_planned: bool,
    /// The kinds of each folder's problems at the last check.
    problems: BTreeMap<FolderId, Vec<ProblemKind>>,
    /// The reads and the writes on each folder's disk.
    disks: BTreeMap<FolderId, [StallWatch; 2]>,
    /// Number of scans under way.
    pub scans: usize,
}

/// The variant of a problem, and its reason, which tells a replica's open offer from a fault.
type ProblemKind = (Discriminant<FolderProblem>, Option<&'static str>);

enum Special {
    /// A file is written outside the folder.
    Export,
    /// The local file loses a conflict, and is kept at this path.
    Loses(FolderPath),
    /// The conflict copy of another member arrives.
    NewCopy,
}

impl Folders {
    /// Notes a change that is about to be made on the disk.
    pub(super) fn expect_change(&mut self, change: &Apply) {
        let is_new_file = change.row.kind().has_content() && !change.old.has_content();
        let special = match &change.keep {
            _ if change.export.is_some() => Special::Export,
            Some((copy, _)) => Special::Loses(copy.clone()),
            None if is_new_file && is_conflict(&change.path) => Special::NewCopy,
            None => return,
        };
        self.events.special.insert((change.folder, change.path.clone()), special);
    }

    /// Sees an event before the core does.
    pub(super) fn observe(&mut self, event: &CoreEvent, ctx: &mut Context<Self>) {
        match event {
            // These come regularly, and change nothing that is reported.
            CoreEvent::Graph(_) | CoreEvent::Elsewhere { .. } => return,
            CoreEvent::Results(events) => events.iter().for_each(|one| self.observe(one, ctx)),
            CoreEvent::Applied { folder, path, kept, .. } => {
                self.applied(*folder, path, kept.is_some());
            }
            CoreEvent::NotApplied { folder, path, .. } => {
                self.events.special.remove(&(*folder, path.clone()));
            }
            CoreEvent::SharesLoaded(_) => {
                ctx.spawn(fut::ready(()).map(|(), actor: &mut Self, _| {
                    actor.events.offers = actor.core.offers().iter().map(offer_key).collect();
                }));
            }
            _ => {}
        }
        self.plan_check(ctx);
    }

    /// Logs a new problem. A mass change stays on record across restarts, so hooks are told of it only here.
    pub(super) fn warn(&mut self, id: FolderId, problem: &FolderProblem, ctx: &mut Context<Self>) {
        let text = problem.to_string();
        log::warn!("{}: {}", self.name_of(id), tame(&text, PROBLEM_COLUMNS_MAX));
        if let (FolderProblem::MassChange(_), Some(reason)) =
            (problem, FolderCase::of(problem).reason)
            && let Some(folder) = self.folder_ref(id)
        {
            self.ports.hooks.emit(Event::folder_problem(&folder, reason, &text));
        }
        self.plan_check(ctx);
    }

    fn applied(&mut self, id: FolderId, path: &FolderPath, kept: bool) {
        let conflict = match self.events.special.remove(&(id, path.clone())) {
            Some(Special::Export) => return,
            Some(Special::Loses(copy)) if kept => Some((path.to_string(), copy)),
            Some(Special::NewCopy) => winner_of(path).map(|file| (file, path.clone())),
            Some(Special::Loses(_)) | None => None,
        };
        if let Some((file, copy)) = conflict
            && let Some(folder) = self.folder_ref(id)
        {
            self.ports.hooks.emit(Event::folder_conflict(&folder, &file, &copy));
        }
        let now = self.now();
        self.events.trackers.entry(id).or_default().changed(now, path);
    }

    fn folder_ref(&self, id: FolderId) -> Option<FolderRef> {
        let folder = self.store.folders().into_iter().find(|folder| folder.key.id() == id)?;
        Some(FolderRef { path: folder.root(), name: folder.name })
    }

    pub(super) fn plan_check(&mut self, ctx: &mut Context<Self>) {
        if !std::mem::replace(&mut self.events.check_planned, true) {
            ctx.run_later(QUIET, Folders::check);
        }
    }

    /// The status of a folder: its row among those of the core, and what only the actor knows.
    pub(super) fn row_of(&self, folder: &Folder, rows: &[FolderRow]) -> FolderRow {
        let id = folder.key.id();
        let row = rows.iter().find(|row| row.folder == id).cloned();
        let mut row = row.unwrap_or_else(|| FolderRow::unread(id, folder.receive_only));
        row.stopped = self.unreadable.get(&id).cloned().map(StopReason::Disk).or(row.stopped);
        self.store.add_excluded_files(&id, &mut row.safety);
        row.usable_bytes = self.store.usable_bytes(&id);
        row.private = self.store.private_paths(&id);
        row.stalled = self.events.disks.get(&id).into_iter().flatten().any(StallWatch::is_stalled);
        self.add_disk_activity(&mut row);
        row
    }

    /// Samples the calls on a folder's disk, without making any.
    fn watch_disk(&mut self, id: FolderId, ctx: &mut Context<Self>) {
        let now = self.now();
        let samples = self.store.activity(&id);
        for (watch, ended) in self.events.disks.entry(id).or_default().iter_mut().zip(samples) {
            watch.sample(ended, now);
        }
        // Work that is between two calls may hang in the next one, and then causes no event.
        if samples.iter().any(Option::is_some)
            || self.events.scans > 0
            || self.writing.contains(&id)
        {
            self.plan_check(ctx);
        }
    }

    fn check(&mut self, ctx: &mut Context<Self>) {
        self.events.check_planned = false;
        let now = self.now();
        let hooks = self.ports.hooks.clone();
        let rows = self.core.rows(now);
        let mut old = std::mem::take(&mut self.events.trackers);
        let known = std::mem::take(&mut self.events.problems);
        let mut checked = Vec::new();
        for stored in self.store.folders() {
            let id = stored.key.id();
            self.watch_disk(id, ctx);
            let row = self.row_of(&stored, &rows);
            let folder = FolderRef { path: stored.root(), name: stored.name };
            let mut tracker = old.remove(&id).unwrap_or_default();
            // Only changes that are known to be missing hold the hook back.
            let has_all = !row
                .unreceived()
                .iter()
                .any(|one| matches!(one, Reason::Wanted(_) | Reason::Missing(..)));
            if let Some(changes) = tracker.take_synced(now, row.scanned && has_all) {
                hooks.emit(Event::folder_synced(&folder, changes.count, changes.paths));
            }
            let problems = row.problems(self.store.save_error());
            let kinds = problems
                .iter()
                .map(|problem| (discriminant(problem), FolderCase::of(problem).reason));
            self.events.problems.insert(id, kinds.collect());
            for problem in tracker.new_problems(now, problems.iter().filter_map(lasting).collect())
            {
                hooks.emit(Event::folder_problem(&folder, problem.reason, &problem.text));
            }
            if tracker.is_waiting(now) {
                self.plan_check(ctx);
            }
            self.events.trackers.insert(id, tracker);
            checked.push(row);
        }
        if self.disk_backups.follow(&checked) || self.events.problems != known {
            self.ports.alarms.recheck();
        }
        let Events { trackers, special, disks, .. } = &mut self.events;
        disks.retain(|id, _| trackers.contains_key(id));
        special.retain(|(id, _), _| trackers.contains_key(id));
        self.check_offers();
    }

    fn check_offers(&mut self) {
        let offers = self.core.offers();
        let hooks = &self.ports.hooks;
        for row in offers.iter().filter(|row| !self.events.offers.contains(&offer_key(row))) {
            hooks.emit(Event::folder_offered(&hooks.node(row.from), &row.offer.name));
        }
        self.events.offers = offers.iter().map(offer_key).collect();
    }
}

fn offer_key(row: &OfferRow) -> (FolderId, u64) {
    (row.offer.key.id(), row.offer.number)
}

/// A problem that hooks are told of if it lasts.
fn lasting(problem: &FolderProblem) -> Option<Problem> {
    let reason = FolderCase::of(problem)
        .reason
        .filter(|_| !matches!(problem, FolderProblem::MassChange(_)))?;
    Some(Problem { reason, text: problem.to_string() })
}
