//! Opens folders, and runs the scans that the core asks for.

use std::collections::BTreeSet;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use actix::prelude::SendError;
use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, Recipient, fut};
use kith_folders::event::Event;
use kith_folders::index::FolderPath;
use kith_folders::scan::Scope;
use kith_folders::{FolderId, Folders as FoldersCore};
use kith_store::folders::FolderStore;
use kith_text::escape;

use super::super::messages::Tell;
use super::super::send::to;
use super::Folders;

/// Notices are collected for this long, because most programs write a file in several steps.
const COLLECT_FOR: Duration = Duration::from_millis(50);
/// Wait before a folder whose index cannot be read is opened again.
const OPEN_AGAIN_AFTER: Duration = Duration::from_secs(5);
/// A scan is at most twice this many paths ahead of the saved index. Rows that wait for the disk take memory.
const SAVED_EVERY: usize = 8_192;

/// Is dropped once the rows before it are written, which lets a scan go on.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(super) struct Checkpoint {
    folder: FolderId,
    _reached: mpsc::Sender<!>,
}

impl Handler<Checkpoint> for Folders {
    type Result = ();

    fn handle(&mut self, checkpoint: Checkpoint, ctx: &mut Context<Self>) {
        self.enqueue(checkpoint.folder, ctx, |batch| batch.checkpoints.push(checkpoint));
    }
}

impl Folders {
    /// Passes the notices of the operating system to the core, until the actor ends.
    pub(super) fn watch(&mut self, ctx: &mut Context<Self>) {
        let noticed = self.store.noticed();
        let collected = async move {
            noticed.await;
            tokio::time::sleep(COLLECT_FOR).await;
        };
        ctx.spawn(fut::wrap_future::<_, Self>(collected).map(|(), actor, ctx| {
            actor.take_notices(ctx);
            actor.watch(ctx);
        }));
    }

    pub(super) fn take_notices(&mut self, ctx: &mut Context<Self>) {
        for event in self.store.take_notices() {
            self.handle_event(event, ctx);
        }
    }

    /// Reads the index of a folder and hands it to the core. A folder that the core has already must be halted.
    pub(super) fn open(&mut self, folder: FolderId, ctx: &mut Context<Self>) {
        self.open_then(folder, ctx, |_, _| {});
    }

    /// As [`Folders::open`], and goes on afterwards.
    pub(super) fn open_then(
        &mut self,
        folder: FolderId,
        ctx: &mut Context<Self>,
        then: impl FnOnce(&mut Self, &mut Context<Self>) + 'static,
    ) {
        // Changes that have not begun are dropped, and members offer them again. Earlier ones are on the disk before the
        // index is read, because one lane does both.
        let mut batch = self.batches.remove(&folder).unwrap_or_default();
        self.opening.entry(folder).or_default();
        self.plan_check(ctx);
        let pages = std::mem::take(&mut batch.pages);
        self.enqueue(folder, ctx, |batch| batch.pages = pages);
        self.save(folder, &mut batch, ctx);
        self.abandon_disk_tasks(folder, batch.tasks, "the folder is paused or stopped", ctx);
        let call = move |store: &FolderStore| store.recall(&folder);
        self.ports.writer.lane(folder.0).run(ctx, call, move |actor, opened, ctx| {
            let exists = actor.store.folders().iter().any(|known| known.key.id() == folder);
            match opened {
                _ if !exists => drop(actor.unreadable.remove(&folder)),
                Ok(opened) => {
                    actor.unreadable.remove(&folder);
                    actor.handle_event(Event::Open(Box::new(opened)), ctx);
                    actor.plan_disk_watch(ctx);
                }
                Err(error) => {
                    if actor.unreadable.insert(folder, error.to_string()).is_none() {
                        log::error!(
                            "the index of {} cannot be read: {error}",
                            actor.name_of(folder)
                        );
                    }
                    ctx.run_later(OPEN_AGAIN_AFTER, move |actor, ctx| {
                        if actor.unreadable.contains_key(&folder) {
                            actor.open(folder, ctx);
                        }
                    });
                }
            }
            for command in actor.opening.remove(&folder).unwrap_or_default() {
                actor.handle_event(command, ctx);
            }
            then(actor, ctx);
        });
    }

    /// Runs a scan. Its events go through the mailbox, which keeps them in order. A fast scan waits for the writer.
    pub(super) fn scan(
        &mut self,
        folder: FolderId,
        scan: u64,
        scope: Scope,
        paced: BTreeSet<FolderPath>,
        reads_attributes: bool,
        ctx: &mut Context<Self>,
    ) {
        let workers = match scope {
            Scope::Paths(_) => &self.ports.looks,
            Scope::Large(_) | Scope::Scrub(_) => &self.ports.large,
            Scope::Full { .. } | Scope::Mapped | Scope::Probe => &self.ports.long,
        };
        let core: Recipient<Tell<FoldersCore>> = to(&ctx.address());
        let writer: Recipient<Checkpoint> = to(&ctx.address());
        let call = move |store: &FolderStore| {
            let (mut paths, mut earlier) = (0, None);
            let report = store.scan(&folder, scan, scope, &paced, reads_attributes, |event| {
                if let Event::Found { found, .. } = &event {
                    paths += found.len();
                }
                tell_slowly(&core, Tell::new(event));
                if paths >= SAVED_EVERY {
                    paths = 0;
                    let (_reached, checkpoint) = mpsc::channel();
                    tell_slowly(&writer, Checkpoint { folder, _reached });
                    if let Some(earlier) = earlier.replace(checkpoint) {
                        let Err(mpsc::RecvError) = earlier.recv();
                    }
                }
            });
            tell_slowly(&core, Tell::new(Event::Scanned { folder, scan, report }));
        };
        workers.lane(folder.0).run(ctx, call, |actor, (), _| actor.events.scans -= 1);
        self.events.scans += 1;
        self.plan_check(ctx);
    }

    /// The name of a folder, safe to print.
    pub(super) fn name_of(&self, id: FolderId) -> String {
        let folder = self.store.folders().into_iter().find(|folder| folder.key.id() == id);
        folder.map_or_else(
            || "a folder that was left".to_owned(),
            |folder| format!("folder {}", escape(&folder.name)),
        )
    }
}

/// Sends a message, and waits while the mailbox is full. A scan may send an event for every file.
fn tell_slowly<M: Message<Result = ()> + Send>(to: &Recipient<M>, mut message: M) {
    while let Err(SendError::Full(full)) = to.try_send(message) {
        message = full;
        thread::sleep(Duration::from_millis(5));
    }
}
