//! Handles requests from the API that act on a folder or its history.

use std::path::Path;

use actix::{Context, Handler};
use kith_folders::FolderId;
use kith_folders::event::{Answer, Command, Event};
use kith_folders::index::FolderPath;
use kith_folders::restore::{FolderRefusal, Past, PathSet, RestoreReport, Versions};
use kith_folders::scan::WatchReport;
use kith_folders::switches::SwitchChanges;
use kith_store::folders::{AddError, Conflict, Folder, FolderStore};
use tokio::sync::oneshot;

use super::super::messages::{
    ConflictWanted, ControlFolder, FolderAction, FolderDone, PastWanted, Refused, ResolveConflict,
    RestoreFile, VersionsWanted,
};
use super::Folders;
use super::requests::{Later, later, refused};

pub(super) type Reply = Box<dyn FnOnce(Result<Answer, FolderRefusal>)>;

/// Who waits for the result of a request.
pub(super) struct Caller<T>(oneshot::Sender<Result<T, Refused>>);

impl<T: 'static> Caller<T> {
    pub fn new() -> (Caller<T>, Later<T>) {
        let (tell, told) = oneshot::channel();
        (Caller(tell), later(told))
    }

    pub fn answer(self, result: Result<T, Refused>) {
        // The caller may have stopped waiting.
        let _ = self.0.send(result);
    }
}

impl Folders {
    /// Finds the folder and the path that a request names, and goes on with them.
    pub(super) fn with_folder<T: 'static>(
        &mut self,
        named: &Path,
        ctx: &mut Context<Self>,
        then: impl FnOnce(&mut Self, Folder, FolderPath, Caller<T>, &mut Context<Self>) + 'static,
    ) -> Later<T> {
        let (caller, later) = Caller::new();
        let named = named.to_owned();
        self.ports.quick.lane(&named).run(
            ctx,
            move |store: &FolderStore| store.find(&named),
            |actor, found, ctx| match found {
                Ok((folder, path)) => then(actor, folder, path, caller, ctx),
                Err(error) => caller.answer(Err(refused(error))),
            },
        );
        later
    }

    pub(super) fn next_job(&mut self) -> u64 {
        self.last_job += 1;
        self.last_job
    }

    /// Hands the core a command. `result` turns its answer into the caller's.
    pub(super) fn command<T: 'static>(
        &mut self,
        folder: FolderId,
        command: Command,
        caller: Caller<T>,
        result: impl FnOnce(Answer) -> Option<T> + 'static,
        ctx: &mut Context<Self>,
    ) {
        let job = self.next_job();
        let reply =
            move |answer: Result<Answer, FolderRefusal>| {
                caller.answer(answer.map_err(refused).map(|answer| {
                    result(answer).expect("each command has its own kind of answer")
                }));
            };
        self.replies.insert(job, Box::new(reply));
        // What the user has just done comes before the command.
        self.with_disks_found(folder, ctx, move |actor, ctx| {
            actor.take_notices(ctx);
            let event = Event::Command { folder, job, command };
            match actor.opening.get_mut(&folder) {
                Some(waiting) => waiting.push(event),
                None => actor.handle_event(event, ctx),
            }
        });
    }

    pub(super) fn answer(&mut self, job: u64, answer: Result<Answer, FolderRefusal>) {
        if let Some(reply) = self.replies.remove(&job) {
            reply(answer);
        }
    }

    /// Makes a change in the store, and goes on if that has worked.
    fn change<T: Send + 'static>(
        &mut self,
        folder: FolderId,
        caller: Caller<FolderDone>,
        ctx: &mut Context<Self>,
        call: impl FnOnce(&FolderStore) -> Result<T, AddError> + Send + 'static,
        then: impl FnOnce(&mut Self, T, Caller<FolderDone>, &mut Context<Self>) + 'static,
    ) {
        self.ports.writer.lane(folder.0).run(ctx, call, |actor, changed, ctx| match changed {
            Ok(value) => then(actor, value, caller, ctx),
            Err(error) => caller.answer(Err(refused(error))),
        });
    }

    /// Hands the core a command whose answer is a count.
    fn count(
        &mut self,
        folder: FolderId,
        command: Command,
        done: FolderDone,
        caller: Caller<FolderDone>,
        ctx: &mut Context<Self>,
    ) {
        let result = move |answer: Answer| {
            if let Answer::Done(count) = answer { Some(FolderDone { count, ..done }) } else { None }
        };
        self.command(folder, command, caller, result, ctx);
    }

    fn control(
        &mut self,
        known: &Folder,
        path: FolderPath,
        action: FolderAction,
        caller: Caller<FolderDone>,
        ctx: &mut Context<Self>,
    ) {
        let folder = known.key.id();
        let done = FolderDone { name: known.name.clone(), path: known.root(), count: 0, bytes: 0 };
        let paused = self.store.options(&folder).paused;
        match action {
            FolderAction::Pause | FolderAction::Resume => {
                self.set_paused(folder, action == FolderAction::Pause, done, caller, ctx)
            }
            FolderAction::Rescan { verify } => {
                self.count(folder, Command::Rescan { verify }, done, caller, ctx)
            }
            FolderAction::CatchUp => {
                self.take_notices(ctx);
                self.count(folder, Command::CatchUp, done, caller, ctx)
            }
            FolderAction::Dismiss => self.count(folder, Command::Dismiss, done, caller, ctx),
            FolderAction::Confirm | FolderAction::Revert if paused => {
                caller.answer(Err(refused(FolderRefusal::NotRunning)))
            }
            FolderAction::Confirm if known.receive_only || !known.key.writes() => {
                caller.answer(Err(refused(FolderRefusal::ReceiveOnly)))
            }
            FolderAction::Confirm | FolderAction::Revert | FolderAction::TakeOrphans
                if !path.is_empty() =>
            {
                caller.answer(Err(refused(
                    "this command applies to a whole folder; name the folder itself",
                )));
            }
            FolderAction::Confirm => self.decide(folder, Command::Confirm, done, caller, ctx),
            FolderAction::Revert => self.decide(folder, Command::Revert, done, caller, ctx),
            FolderAction::TakeOrphans => {
                self.count(folder, Command::TakeOrphans, done, caller, ctx)
            }
            FolderAction::Move(_) if !path.is_empty() => {
                caller.answer(Err(refused("this command moves only a whole folder")))
            }
            FolderAction::Move(to) => self.relocate(folder, to, done, caller, ctx),
            FolderAction::Purge { dry_run } => {
                self.ports.long.lane(folder.0).run(
                    ctx,
                    move |store: &FolderStore| store.purge(&folder, &path, dry_run),
                    move |actor, purged, ctx| {
                        if !dry_run {
                            actor.tidy(folder, Default::default(), ctx);
                        }
                        caller.answer(
                            purged
                                .map(|(count, bytes)| FolderDone { count, bytes, ..done })
                                .map_err(refused),
                        );
                    },
                );
            }
            FolderAction::Set { switches, history_max_bytes } => {
                self.set(folder, switches, history_max_bytes, done, caller, ctx)
            }
        }
    }

    fn set_paused(
        &mut self,
        folder: FolderId,
        paused: bool,
        done: FolderDone,
        caller: Caller<FolderDone>,
        ctx: &mut Context<Self>,
    ) {
        if self.store.options(&folder).paused == paused {
            return caller.answer(Ok(done));
        }
        let call = move |store: &FolderStore| {
            store.set_options(&folder, |options| options.paused = paused)
        };
        self.change(folder, caller, ctx, call, move |actor, (), caller, ctx| {
            actor.handle_event(Event::Pause(folder), ctx);
            // Opening waits for the changes under way, so nothing is written after the answer to a pause.
            actor.open_then(folder, ctx, |_, _| caller.answer(Ok(done)));
        });
    }

    /// Confirms or reverts held changes.
    fn decide(
        &mut self,
        folder: FolderId,
        command: Command,
        done: FolderDone,
        caller: Caller<FolderDone>,
        ctx: &mut Context<Self>,
    ) {
        self.change(
            folder,
            caller,
            ctx,
            move |store| store.give_up_waiting(&folder),
            move |actor, recreated, caller, ctx| {
                let decide = move |actor: &mut Folders, ctx: &mut Context<Folders>| {
                    actor.count(folder, command, done, caller, ctx)
                };
                if recreated {
                    actor.handle_event(Event::Pause(folder), ctx);
                    actor.open_then(folder, ctx, decide);
                } else {
                    decide(actor, ctx);
                }
            },
        );
    }

    fn relocate(
        &mut self,
        folder: FolderId,
        to: std::path::PathBuf,
        done: FolderDone,
        caller: Caller<FolderDone>,
        ctx: &mut Context<Self>,
    ) {
        let may_overlap = self.may_overlap(self.core.is_only_backed_up(&folder));
        self.handle_event(Event::Pause(folder), ctx);
        self.ports.writer.lane(folder.0).run(
            ctx,
            move |store: &FolderStore| store.relocate(&folder, &to, &may_overlap),
            move |actor, moved, ctx| {
                let result =
                    moved.map(|moved| FolderDone { path: moved.root(), ..done }).map_err(refused);
                actor.open_then(folder, ctx, |_, _| caller.answer(result));
            },
        );
    }

    fn set(
        &mut self,
        folder: FolderId,
        changes: SwitchChanges,
        history_max_bytes: Option<u64>,
        done: FolderDone,
        caller: Caller<FolderDone>,
        ctx: &mut Context<Self>,
    ) {
        let before = self.store.switches(&folder);
        let call = move |store: &FolderStore| {
            if let Some(bytes) = history_max_bytes {
                store.set_options(&folder, |options| options.history_max_bytes = bytes)?;
            }
            store.set_switches(&folder, changes)
        };
        self.change(folder, caller, ctx, call, move |actor, conditions, caller, ctx| {
            let switches = actor.store.switches(&folder);
            actor.handle_event(Event::Switches { folder, switches }, ctx);
            if let Some(conditions) = conditions {
                actor.handle_event(Event::Conditions { folder, conditions }, ctx);
            }
            // Most switches decide what a scan finds.
            if switches != before {
                actor.handle_event(Event::Noticed { folder, paths: Vec::new(), rescan: true }, ctx);
            }
            if history_max_bytes.is_some() && !actor.store.options(&folder).paused {
                actor.tidy(folder, kith_folders::event::Tidy { full: true, complete: false }, ctx);
            }
            caller.answer(Ok(done));
        });
    }
}

impl Handler<ControlFolder> for Folders {
    type Result = Later<FolderDone>;

    fn handle(
        &mut self,
        ControlFolder { folder, action }: ControlFolder,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        self.with_folder(&folder, ctx, |actor, folder, path, caller, ctx| {
            actor.control(&folder, path, action, caller, ctx)
        })
    }
}

impl Handler<RestoreFile> for Folders {
    type Result = Later<RestoreReport>;

    fn handle(
        &mut self,
        RestoreFile { path, more, options }: RestoreFile,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        self.with_folder(&path, ctx, |actor, folder, path, caller, ctx| {
            let result = |answer: Answer| {
                if let Answer::Restored(report) = answer { Some(report) } else { None }
            };
            let command = Command::Restore(PathSet::new(path, more), options);
            actor.command(folder.key.id(), command, caller, result, ctx);
        })
    }
}

impl Handler<PastWanted> for Folders {
    type Result = Later<Past>;

    fn handle(&mut self, message: PastWanted, ctx: &mut Context<Self>) -> Self::Result {
        let PastWanted { path, query } = message;
        self.with_folder(&path, ctx, |actor, folder, path, caller, ctx| {
            let result = |answer| if let Answer::Past(past) = answer { Some(past) } else { None };
            actor.command(folder.key.id(), Command::Past(path, query), caller, result, ctx);
        })
    }
}

impl Handler<VersionsWanted> for Folders {
    type Result = Later<Versions>;

    fn handle(
        &mut self,
        VersionsWanted { path, search }: VersionsWanted,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        self.with_folder(&path, ctx, |actor, folder, path, caller, ctx| {
            let result = |answer: Answer| {
                if let Answer::Versions(versions) = answer { Some(versions) } else { None }
            };
            let command = match search {
                Some(search) => Command::Find(path, search),
                None => Command::Versions(path),
            };
            actor.command(folder.key.id(), command, caller, result, ctx);
        })
    }
}

impl Handler<ConflictWanted> for Folders {
    type Result = Later<Conflict>;

    fn handle(&mut self, message: ConflictWanted, ctx: &mut Context<Self>) -> Self::Result {
        self.with_folder(&message.path, ctx, |actor, folder, path, caller, ctx| {
            let folder = folder.key.id();
            let call = move |store: &FolderStore| store.conflict(&folder, &path);
            actor
                .ports
                .looks
                .lane(folder.0)
                .run(ctx, call, |_, found, _| caller.answer(found.map_err(refused)));
        })
    }
}

impl Handler<ResolveConflict> for Folders {
    type Result = Later<()>;

    fn handle(&mut self, message: ResolveConflict, ctx: &mut Context<Self>) -> Self::Result {
        let ResolveConflict { copy, state, resolution } = message;
        self.with_folder(&copy, ctx, |actor, folder, path, caller, ctx| {
            let folder = folder.key.id();
            let call =
                move |store: &FolderStore| store.resolve(&folder, &path, &state, &resolution);
            actor.ports.writer.lane(folder.0).run(ctx, call, move |actor, changed, ctx| {
                // A folder that is polled would notice the change only much later.
                if let Ok(paths) = &changed {
                    let notice = WatchReport { verify: false, finished: true };
                    let paths = paths.iter().map(|path| (path.clone(), notice)).collect();
                    actor.handle_event(Event::Noticed { folder, paths, rescan: false }, ctx);
                }
                caller.answer(changed.map(drop).map_err(refused));
            });
        })
    }
}
