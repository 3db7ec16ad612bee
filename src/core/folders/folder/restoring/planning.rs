//! Plans a job's restore from the gathered histories, and reports what it cannot bring back.

use std::collections::BTreeSet;

use super::job::Job;
use super::unkept::not_kept;
use crate::folder::{FolderView, Turn};
use crate::index::is_within;
use crate::restore::catalog::Catalog;
use crate::restore::plan::{Planned, RestorePlan, add_to_plan};
use crate::restore::{EXPIRED, FolderRefusal, RestoreOptions, RestoreReport, Select};
use crate::retention::KEPT_MS;

pub(super) struct Planner<'a> {
    pub job: &'a Job,
    pub folder: &'a FolderView<'a>,
    pub catalog: &'a Catalog,
    pub turn: &'a Turn<'a>,
}

impl Planner<'_> {
    fn expired_ms(&self) -> u64 {
        self.turn.unix_ms.saturating_sub(KEPT_MS)
    }

    /// Since when this node has a history.
    pub fn tracked_since_ms(&self) -> u64 {
        self.folder.state.tracked_since_ms.max(self.expired_ms())
    }

    /// Whether the histories of a path are too short for the requested time.
    pub fn is_expired(&self, path: &str) -> bool {
        let snapshot = self.catalog.snapshot.as_ref();
        snapshot.is_some_and(|one| one.at_ms < self.expired_ms() && !one.is_complete_for(path))
    }

    pub fn plan(&self, options: &RestoreOptions) -> Result<Planned, FolderRefusal> {
        let mut all = Planned {
            plan: RestorePlan::empty(self.catalog, self.folder.index, self.job.paths.top()),
            report: RestoreReport::default(),
            undone: BTreeSet::new(),
        };
        match options.select {
            Select::BeforeRemoval => self.add_late_changes(&mut all, options)?,
            _ => self.add_paths(&mut all, options)?,
        }
        for (path, refusal) in &self.job.refused {
            all.report.failed(path, &refusal.to_string());
        }
        let why = not_kept(self.folder, self.turn).to_string();
        self.job.unkept.iter().for_each(|path| all.report.failed(shown(path), &why));
        if let RestoreOptions { select: Select::At(at_ms), to: Some(_), .. } = options {
            self.report_absent(&mut all, *at_ms);
        }
        Ok(all)
    }

    /// A path that is refused stops no other. If it is the only one, the whole restore is refused.
    fn add_paths(&self, all: &mut Planned, options: &RestoreOptions) -> Result<(), FolderRefusal> {
        let (index, since_ms) = (self.folder.index, self.tracked_since_ms());
        for path in self.job.paths.iter() {
            let scope = (path, &self.job.paths);
            let added = add_to_plan(all, self.catalog, index, scope, options, since_ms);
            match added.map_err(|refusal| self.cause_of(refusal, path)) {
                Err(refusal) if path == self.job.paths.top() => return Err(refusal),
                Err(refusal) => all.report.failed(path, &refusal.to_string()),
                Ok(()) if self.is_expired(path) => all.report.failed(shown(path), EXPIRED),
                Ok(()) => {}
            }
        }
        Ok(())
    }

    /// Why no version of a path was found, if one may exist all the same.
    fn cause_of(&self, refusal: FolderRefusal, path: &str) -> FolderRefusal {
        let overlaps = |unkept: &String| is_within(unkept, path) || is_within(path, unkept);
        match refusal {
            FolderRefusal::NoVersion | FolderRefusal::NothingAtThatTime
                if self.job.unkept.iter().any(overlaps) =>
            {
                not_kept(self.folder, self.turn)
            }
            FolderRefusal::NoVersion if !self.job.unasked.is_empty() => {
                FolderRefusal::NoVersionInReach
            }
            other => other,
        }
    }

    /// Plans the undo of what removed nodes have changed.
    fn add_late_changes(
        &self,
        undo: &mut Planned,
        options: &RestoreOptions,
    ) -> Result<(), FolderRefusal> {
        let Planner { job, folder, catalog, turn } = self;
        let changes =
            || folder.late_changes(job.paths.top()).filter(|one| job.paths.covers(one.path));
        let exports = options.to.is_some();
        if folder.receive_only && !exports && changes().next().is_some() {
            return Err(FolderRefusal::ReceiveOnly);
        }
        for change in changes() {
            // What is on its way may be the later work of a member.
            if folder.wants.get(change.path).is_some() {
                undo.report.failed(change.path, "it is being changed; try again");
            } else {
                undo.add_undo(&change, catalog, (job.unasked.is_empty(), exports), turn.unix_ms);
            }
        }
        for path in folder.edited_late_changes(catalog) {
            undo.report.edited(path);
        }
        if exports || options.dry_run {
            undo.undone.clear();
        }
        Ok(())
    }

    /// Reports the files that a copy at a time lacks, because they have not arrived.
    fn report_absent(&self, Planned { plan, report, .. }: &mut Planned, at_ms: u64) {
        const ABSENT: &str = "it has not arrived on this device";
        let FolderView { wants, index, .. } = self.folder;
        for (path, why) in wants.errors().filter(|(path, _)| self.job.paths.covers(path)) {
            let existed = wants.get(path).is_some_and(|want| {
                want.entry.kind.has_content()
                    && want.entry.modified_ns / 1_000_000 <= at_ms.cast_signed()
            });
            let is_here = index.get(path).is_some_and(|row| row.kind().is_live());
            if plan.absent.remove(path) || existed && !is_here && !plan.items.contains_key(path) {
                report.failed(path, &format!("{ABSENT}: {why}"));
            }
        }
        plan.absent.iter().for_each(|path| report.failed(path, ABSENT));
    }
}

/// The root has a name in a report.
fn shown(path: &str) -> &str {
    if path.is_empty() { "." } else { path }
}
