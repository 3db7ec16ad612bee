//! Handles requests from the API that list, read, select and free files, and the disk's work for
//! them.

use std::io;

use actix::{Context, Handler};
use bytes::Bytes;
use kith_base::wire::bounded::Text;
use kith_folders::FolderId;
use kith_folders::browsing::listing::{ListQuery, Listing};
use kith_folders::browsing::{BrowseError, BrowseOutcome, DiskTask, FreeReport, Request, Silent};
use kith_folders::event::Event;
use kith_folders::explanation::Explanation;
use kith_folders::filter::Filter;
use kith_store::folders::{Folder, FolderStore};

use super::super::messages::{
    ExplainPath, FindPath, FolderListing, FoundPath, FreePath, ListFolder, ListingScope, PartRead,
    ReadPart, Refused, SelectPaths,
};
use super::Folders;
use super::commands::Caller;
use super::requests::{Later, refused};

/// Takes the result of a request.
pub(super) type Sequel =
    Box<dyn FnOnce(&mut Folders, Result<BrowseOutcome, BrowseError>, &mut Context<Folders>)>;

const MISMATCH: &str = "each request has its own kind of outcome";

impl Folders {
    /// Hands the core a request, and goes on with its outcome.
    fn browse<T: 'static>(
        &mut self,
        (folder, request): (FolderId, Request),
        caller: Caller<T>,
        ctx: &mut Context<Self>,
        then: impl FnOnce(&mut Self, BrowseOutcome, Caller<T>, &mut Context<Self>) + 'static,
    ) {
        let job = self.next_job();
        let sequel: Sequel = Box::new(|actor, outcome, ctx| match outcome {
            Ok(outcome) => then(actor, outcome, caller, ctx),
            Err(why) => caller.answer(Err(refused(why))),
        });
        self.sequels.insert(job, sequel);
        let event = Event::Browse { folder, job, request };
        match self.opening.get_mut(&folder) {
            Some(waiting) => waiting.push(event),
            None => self.handle_event(event, ctx),
        }
    }

    /// Does a task of the core, once the rows before it are saved.
    pub(super) fn run_disk_task(
        &mut self,
        folder: FolderId,
        (number, task): (u64, DiskTask),
        ctx: &mut Context<Self>,
    ) {
        let workers = match task {
            DiskTask::List(_) => &self.ports.looks,
            DiskTask::Untag(..) | DiskTask::Remove(_) | DiskTask::Defer(_) => &self.ports.writer,
            DiskTask::Check(..) | DiskTask::Inventory { .. } | DiskTask::Sweep(_) => {
                &self.ports.long
            }
        };
        let call = move |store: &FolderStore| store.browse(&folder, &task);
        workers.lane(folder.0).run(ctx, call, move |actor, result, ctx| {
            let result = result.map_err(|error| error.to_string());
            if let Err(why) = &result {
                log::warn!("cannot list or check the files of {}: {why}", actor.name_of(folder));
            }
            actor.handle_event(Event::DiskAnswered { number, result }, ctx);
        });
    }

    /// Ends the tasks of a batch that is not written. The core waits for their results.
    pub(super) fn abandon_disk_tasks(
        &mut self,
        folder: FolderId,
        tasks: Vec<(u64, DiskTask)>,
        why: &str,
        ctx: &mut Context<Self>,
    ) {
        for (number, task) in tasks {
            match task {
                DiskTask::Untag(..) => self.run_disk_task(folder, (number, task), ctx),
                _ => {
                    self.handle_event(Event::DiskAnswered { number, result: Err(why.into()) }, ctx)
                }
            }
        }
    }

    fn list(
        &mut self,
        (folder, known): (FolderId, Option<Folder>),
        query: ListQuery,
        caller: Caller<FolderListing>,
        ctx: &mut Context<Self>,
    ) {
        let request = Request::List(query.clone());
        self.browse((folder, request), caller, ctx, move |actor, outcome, caller, ctx| {
            let BrowseOutcome::Pages(pages, silent) = outcome else { unreachable!("{MISMATCH}") };
            let place = (folder, known, query.path.to_string());
            let read = move |store: &FolderStore| store.listing(&folder, &query, pages);
            actor.finish_listing(place, silent, read, caller, ctx);
        });
    }

    /// Answers with the page that `read` makes.
    fn finish_listing(
        &mut self,
        (folder, known, path): (FolderId, Option<Folder>, String),
        silent: Silent,
        read: impl FnOnce(&FolderStore) -> io::Result<(Listing, Filter)> + Send + 'static,
        caller: Caller<FolderListing>,
        ctx: &mut Context<Self>,
    ) {
        self.ports.looks.lane(folder.0).run(ctx, read, move |_, merged, _| {
            let root = known.map(|known| known.root());
            caller.answer(merged.map_err(refused).map(|(listing, filter)| FolderListing {
                root,
                path,
                listing,
                filter,
                silent,
            }));
        });
    }
}

impl Handler<ListFolder> for Folders {
    type Result = Later<FolderListing>;

    fn handle(&mut self, message: ListFolder, ctx: &mut Context<Self>) -> Self::Result {
        let ListFolder { scope, mut query } = message;
        let (named, is_ignored) = match scope {
            ListingScope::Offer(folder) => {
                let (caller, later) = Caller::new();
                self.list((folder, None), query, caller, ctx);
                return later;
            }
            ListingScope::Named(named) => (named, false),
            ListingScope::Ignored(named) => (named, true),
        };
        self.with_folder(&named, ctx, move |actor, known, path, caller, ctx| {
            let slash = if path.is_empty() || query.path.is_empty() { "" } else { "/" };
            query.path = Text::first_of(&format!("{path}{slash}{}", &*query.path));
            let folder = known.key.id();
            if !is_ignored {
                return actor.list((folder, Some(known)), query, caller, ctx);
            }
            let place = (folder, Some(known), query.path.to_string());
            let read = move |store: &FolderStore| store.ignored_listing(&folder, &query);
            actor.finish_listing(place, Silent::default(), read, caller, ctx);
        })
    }
}

impl Handler<FindPath> for Folders {
    type Result = Later<FoundPath>;

    fn handle(&mut self, FindPath(named): FindPath, ctx: &mut Context<Self>) -> Self::Result {
        self.with_folder(&named, ctx, |actor, known, path, caller, _| {
            let folder = known.key.id();
            let is_excluded = actor.store.excludes(&folder, &path);
            caller.answer(Ok(FoundPath {
                folder,
                root: known.root(),
                path,
                is_excluded,
                name: known.name,
            }));
        })
    }
}

impl Handler<ReadPart> for Folders {
    type Result = Later<PartRead>;

    fn handle(&mut self, message: ReadPart, ctx: &mut Context<Self>) -> Self::Result {
        let ReadPart { folder, wanted, may_be_here } = message;
        let (caller, later) = Caller::new();
        let (file, content, part) = ((folder, wanted.path.clone()), wanted.content, wanted.part);
        let fetch = move |actor: &mut Self, caller: Caller<PartRead>, ctx: &mut Context<Self>| {
            actor.browse(
                (folder, Request::Read(wanted)),
                caller,
                ctx,
                |actor, outcome, caller, _| {
                    caller.answer(Ok(match outcome {
                        BrowseOutcome::Part { peer, request, silent } => {
                            let buffer = actor.blocks.arrived.remove(&(peer, request));
                            let bytes = buffer.map(|buffer| Bytes::copy_from_slice(&buffer));
                            PartRead { bytes, from: Some(peer), silent }
                        }
                        BrowseOutcome::Unavailable(silent) => {
                            PartRead { bytes: None, from: None, silent }
                        }
                        _ => unreachable!("{MISMATCH}"),
                    }))
                },
            )
        };
        if !may_be_here {
            fetch(self, caller, ctx);
            return later;
        }
        let call = move |store: &FolderStore| store.read_content(file, content, part);
        self.ports.quick.lane(folder.0).run(ctx, call, |actor, found, ctx| match found {
            Some(bytes) => {
                caller.answer(Ok(PartRead { bytes: Some(bytes.into()), ..PartRead::default() }))
            }
            None => fetch(actor, caller, ctx),
        });
        later
    }
}

impl Handler<FreePath> for Folders {
    type Result = Later<FreeReport>;

    fn handle(
        &mut self,
        FreePath(folder, scope): FreePath,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        let (caller, later) = Caller::new();
        let paths = scope.on_demand.then(|| scope.paths.clone());
        let check = move |store: &FolderStore| {
            paths.map_or(Ok(()), |paths| store.check_freeing(&folder, &paths))
        };
        self.ports.looks.lane(folder.0).run(ctx, check, move |actor, checked, ctx| match checked {
            Err(why) => caller.answer(Err(refused(why))),
            Ok(()) => actor.browse(
                (folder, Request::Free(scope)),
                caller,
                ctx,
                |_, outcome, caller, _| {
                    let BrowseOutcome::Freed(report) = outcome else { unreachable!("{MISMATCH}") };
                    caller.answer(Ok(report));
                },
            ),
        });
        later
    }
}

impl Handler<SelectPaths> for Folders {
    type Result = Later<Vec<Option<Refused>>>;

    fn handle(&mut self, message: SelectPaths, ctx: &mut Context<Self>) -> Self::Result {
        let SelectPaths(folder, paths, choice) = message;
        let (caller, later) = Caller::new();
        let call = move |store: &FolderStore| store.select(&folder, &paths, choice);
        self.ports.writer.lane(folder.0).run(ctx, call, move |actor, selected, ctx| {
            caller.answer(selected.map_err(refused).map(|(conditions, refusals)| {
                actor.handle_event(Event::Conditions { folder, conditions }, ctx);
                // The purpose of an exclusion may have changed, which the conditions do not show.
                let rescan = refusals.iter().any(Option::is_none);
                actor.handle_event(Event::Noticed { folder, paths: Vec::new(), rescan }, ctx);
                refusals.into_iter().map(|why| why.map(refused)).collect()
            }))
        });
        later
    }
}

impl Handler<ExplainPath> for Folders {
    type Result = Later<Explanation>;

    fn handle(&mut self, message: ExplainPath, ctx: &mut Context<Self>) -> Self::Result {
        let ExplainPath(folder, path) = message;
        let (caller, later) = Caller::new();
        let call = move |store: &FolderStore| Ok((store.on_disk(&folder, &path)?, path));
        self.ports.looks.lane(folder.0).run(
            ctx,
            call,
            move |actor, seen: std::io::Result<_>, ctx| {
                actor.take_notices(ctx);
                caller.answer(seen.map_err(refused).and_then(|(disk, path)| {
                    actor.core.explain(&folder, &path, &disk, actor.now()).ok_or_else(|| {
                        refused("the folder's index has not been read; its status says more")
                    })
                }))
            },
        );
        later
    }
}
