//! Calls that write to the store of folders, and the events that follow from their answers.

use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, fut};
use kith_folders::FolderId;
use kith_folders::browsing::DiskTask;
use kith_folders::event::{Apply, Event, Reader, RowUpdate, Tidy};
use kith_folders::filter::PathState;
use kith_folders::history::Cursor;
use kith_folders::index::FolderPath;
use kith_folders::removal::Removed;
use kith_folders::replica::job::ReplicaJob;
use kith_folders::state::FolderState;
use kith_store::folders::FolderStore;
use kith_store::unix_ms;

use super::scans::Checkpoint;
use super::write_ahead::WriteAhead;
use super::{Folders, FoldersDriver};

/// Wait before rows are written again after the disk was full.
const SAVE_AGAIN_AFTER: Duration = Duration::from_secs(10);
/// While frames wait for rows, a transaction ends after this many, so that members can begin with the first ones.
const COMMIT_ROWS: usize = 1_024;

/// What is saved in one transaction: all rows of some events, and the state after them.
#[derive(Debug, Default)]
pub(super) struct Commit {
    pub rows: Vec<(FolderPath, RowUpdate, u64)>,
    /// The number of the last of them.
    pub last_row: Option<u64>,
    pub state: Option<Box<FolderState>>,
}

/// What is written for one folder at once, in the order of the fields.
#[derive(Debug, Default)]
pub(super) struct Batch {
    closed: Vec<Commit>,
    pub open: Commit,
    pub changes: Vec<Apply>,
    pub prune: Vec<FolderPath>,
    pub trust: Option<u64>,
    /// Pages of the history, which are read once the rows before them are saved.
    pub pages: Vec<(Reader, FolderPath, Cursor)>,
    /// Tasks for browsing, with their numbers. They begin then, too.
    pub tasks: Vec<(u64, DiskTask)>,
    /// Records for replicas, which are appended once the rows before them are saved.
    pub appends: Vec<ReplicaJob>,
    /// The scans that wait for this batch.
    pub checkpoints: Vec<Checkpoint>,
}

impl Batch {
    /// Does what follows the rows and the state.
    fn write(self, store: &FolderStore, folder: FolderId) -> Vec<Event> {
        let mut events =
            if self.changes.is_empty() { Vec::new() } else { store.apply(&folder, self.changes) };
        if !self.prune.is_empty() {
            store.prune(&folder, &self.prune);
            events.push(Event::Pruned(folder));
        }
        let conditions = self.trust.and_then(|epoch| store.trust(&folder, epoch));
        events.extend(conditions.map(|conditions| Event::Conditions { folder, conditions }));
        events
    }
}

impl Folders {
    /// Adds to the next batch of a folder. The batch begins after the current turn, so that all effects of one event share
    /// their syncs.
    pub(super) fn enqueue(
        &mut self,
        folder: FolderId,
        ctx: &mut Context<Self>,
        add: impl FnOnce(&mut Batch),
    ) {
        add(self.batches.entry(folder).or_default());
        if self.writing.insert(folder) {
            ctx.spawn(
                fut::ready(()).map(move |(), actor: &mut Self, ctx| actor.write(folder, ctx)),
            );
        }
    }

    /// Ends the large transactions that frames wait for. It must be called between events.
    pub(super) fn close_commits(&mut self) {
        let FoldersDriver { batches, unsaved, .. } = &mut **self;
        for (folder, batch) in batches {
            if batch.open.rows.len() >= COMMIT_ROWS
                && unsaved.get(folder).is_some_and(WriteAhead::has_frames)
            {
                batch.closed.push(std::mem::take(&mut batch.open));
            }
        }
    }

    /// Saves the rows and the state of a batch, ahead of later calls in the folder's lane.
    pub(super) fn save(&mut self, folder: FolderId, batch: &mut Batch, ctx: &mut Context<Self>) {
        for commit in batch.closed.drain(..).chain([std::mem::take(&mut batch.open)]) {
            self.commit(folder, commit, ctx);
        }
    }

    fn commit(&mut self, folder: FolderId, commit: Commit, ctx: &mut Context<Self>) {
        let Commit { rows, last_row, state } = commit;
        let call = move |store: &FolderStore| {
            let known = store.save_error().is_some();
            if let Err(error) = store.save(&folder, rows, state.as_deref())
                && !known
            {
                log::error!("cannot save a folder's index; will retry: {error}");
            }
        };
        self.ports.writer.lane(folder.0).run(ctx, call, move |actor, (), ctx| {
            // A node whose disk is full must still be able to send its files.
            last_row.into_iter().for_each(|row| actor.release_frames(folder, row, ctx));
        });
    }

    /// Writes the waiting batch of a folder. What comes meanwhile is written afterwards.
    fn write(&mut self, folder: FolderId, ctx: &mut Context<Self>) {
        let Some(mut batch) = self.batches.remove(&folder) else {
            self.writing.remove(&folder);
            return;
        };
        if !batch.closed.is_empty() || !batch.open.rows.is_empty() || !batch.changes.is_empty() {
            self.changed_ms.insert(folder, unix_ms());
        }
        self.save(folder, &mut batch, ctx);
        for job in batch.appends.drain(..) {
            self.ports.writer.lane(folder.0).run(
                ctx,
                |_| (),
                |actor, (), ctx| actor.run_replica_job(job, ctx),
            );
        }
        if !batch.changes.iter().all(|change| change.urgent) {
            let urgent = batch.changes.extract_if(.., |change| change.urgent).collect();
            self.apply_ahead(folder, urgent, ctx);
        }
        let pages = std::mem::take(&mut batch.pages);
        let tasks = std::mem::take(&mut batch.tasks);
        let call = move |store: &FolderStore| batch.write(store, folder);
        self.ports.writer.lane(folder.0).run(ctx, call, move |actor, events, ctx| {
            // The disk works on the next batch while the core handles the results of this one.
            actor.write(folder, ctx);
            if !events.is_empty() {
                actor.handle_event(Event::Results(events), ctx);
            }
            pages.into_iter().for_each(|page| actor.read_history(folder, page, ctx));
            tasks.into_iter().for_each(|task| actor.run_disk_task(folder, task, ctx));
            if actor.store.save_error().is_some()
                && !std::mem::replace(&mut actor.saving_again, true)
            {
                ctx.run_later(SAVE_AGAIN_AFTER, Folders::save_again);
            }
        });
    }

    /// Makes a few changes with syncs of their own, so that they do not wait for the rest of their batch.
    fn apply_ahead(&mut self, folder: FolderId, changes: Vec<Apply>, ctx: &mut Context<Self>) {
        if changes.is_empty() {
            return;
        }
        let call = move |store: &FolderStore| store.apply(&folder, changes);
        self.ports.writer.lane(folder.0).run(ctx, call, |actor, events, ctx| {
            actor.handle_event(Event::Results(events), ctx);
        });
    }

    /// With every batch, even an empty one, the store also writes the rows that it could not write before.
    fn save_again(&mut self, ctx: &mut Context<Self>) {
        self.saving_again = false;
        let mut folders = self.store.folders().into_iter().map(|folder| folder.key.id());
        if let Some(idle) = folders.find(|folder| !self.writing.contains(folder)) {
            self.enqueue(idle, ctx, |_| {});
        }
    }

    fn read_history(
        &mut self,
        folder: FolderId,
        (reader, path, cursor): (Reader, FolderPath, Cursor),
        ctx: &mut Context<Self>,
    ) {
        let call = move |store: &FolderStore| {
            store.history(&folder, &path, &cursor, reader.peer.is_some())
        };
        self.ports.looks.lane(folder.0).run(ctx, call, move |actor, page, ctx| {
            actor.handle_event(
                Event::History { folder, reader, page: page.map_err(|error| error.to_string()) },
                ctx,
            );
        });
    }

    pub(super) fn follow_renames(
        &mut self,
        folder: FolderId,
        rules: Vec<(String, PathState)>,
        ctx: &mut Context<Self>,
    ) {
        let call = move |store: &FolderStore| store.follow_renames(&folder, &rules);
        self.ports.writer.lane(folder.0).run(ctx, call, move |actor, changed, ctx| match changed {
            Ok(conditions) => actor.handle_event(Event::Conditions { folder, conditions }, ctx),
            Err(error) => {
                log::warn!("cannot select a renamed path of {}: {error}", actor.name_of(folder))
            }
        });
    }

    pub(super) fn follow_gitignore(
        &mut self,
        folder: FolderId,
        applies: bool,
        ctx: &mut Context<Self>,
    ) {
        let call = move |store: &FolderStore| store.follow_gitignore(&folder, applies);
        self.ports.writer.lane(folder.0).run(ctx, call, move |actor, changed, ctx| match changed {
            Ok(conditions) => actor.handle_event(Event::Conditions { folder, conditions }, ctx),
            Err(error) => log::warn!(
                "{} sends nothing until it can save that git's rules have changed: {error}",
                actor.name_of(folder)
            ),
        });
    }

    pub(super) fn review(&mut self, folder: FolderId, removed: Removed, ctx: &mut Context<Self>) {
        let call = move |store: &FolderStore| (store.review(&folder, &removed), removed);
        self.ports.looks.lane(folder.0).run(ctx, call, move |actor, (accepted, removed), ctx| {
            if let Err(error) = &accepted {
                log::warn!("cannot read the index of {}: {error}", actor.name_of(folder));
            }
            actor.handle_event(Event::Reviewed { folder, removed, accepted: accepted.ok() }, ctx);
        });
    }

    pub(super) fn tidy(&mut self, folder: FolderId, tidy: Tidy, ctx: &mut Context<Self>) {
        self.ports.long.lane(folder.0).run(
            ctx,
            move |store: &FolderStore| store.tidy(&folder, &tidy),
            move |actor, tidied, ctx| {
                let tidied = tidied
                    .inspect_err(|error| {
                        log::warn!("cannot prune the history of {}: {error}", actor.name_of(folder))
                    })
                    .ok();
                let open = tidied.is_some_and(|(_, open)| open);
                actor.handle_event(
                    Event::Tidied { folder, usage: tidied.map(|(usage, _)| usage), open },
                    ctx,
                );
            },
        );
    }
}
