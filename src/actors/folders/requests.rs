//! Handles requests from the API that add, leave and list folders.

use std::path::{Path, PathBuf};

use actix::{Context, Handler, MessageResult, ResponseFuture};
use kith_base::wire::bounded::{List, Text};
use kith_core::wiring::Signal;
use kith_folders::event::Event;
use kith_folders::filter::Selection;
use kith_folders::sharing::ShareError;
use kith_folders::status::LogEntry;
use kith_folders::ticket::FolderTicket;
use kith_folders::{FolderId, FolderKey};
use kith_mesh::access::FolderRole;
use kith_mesh::{NodeId, peers};
use kith_pieces::names::portable;
use kith_store::folders::{
    AddError, Folder, FolderStore, LeftOut, Leftovers, LostVersion, NewFolder, Preview,
};
use kith_store::random_secret;
use tokio::sync::oneshot;

use super::super::messages::{
    AddFolder, ConflictsWanted, FolderLogWanted, FoldersWanted, LeaveFolder, LeftoversWanted,
    LogScope, PreviewWanted, Refused, ShownFolder,
};
use super::Folders;
use super::commands::Caller;
use super::disk_backups::log_failure;

pub(super) fn refused(why: impl std::fmt::Display) -> Refused {
    Refused { why: why.to_string() }
}

/// The answer to a request that a worker thread handles.
pub(super) type Later<T> = ResponseFuture<Result<T, Refused>>;

pub(super) fn later<T: 'static>(told: oneshot::Receiver<Result<T, Refused>>) -> Later<T> {
    Box::pin(async { told.await.unwrap_or_else(|_| Err(refused("the daemon is stopping"))) })
}

impl Folders {
    /// The ticket of a folder. It names this node and other members, with their addresses.
    fn ticket(&self, folder: &Folder) -> FolderTicket {
        let graph = self.ports.graph.borrow();
        let id = folder.key.id();
        // The ticket also names other members, for when this node is away.
        let members = self.core.writers(&id).into_iter();
        let addrs = |id: NodeId, most: usize| {
            let addrs = graph.node(&id).map(|node| node.card.addrs.to_vec()).unwrap_or_default();
            addrs.into_iter().take(most).map(move |addr| (id, addr))
        };
        let others = members.flat_map(|member| addrs(member, 1));
        // Nodes that join take changes from the members in the ticket, so only members that can write are named.
        let writes = folder.key.writes() && self.core.role(&id, &graph.me) == FolderRole::Write;
        let own = addrs(graph.me, if writes { 2 } else { 0 });
        let hints = List::first_of(own.chain(others));
        // Tickets are only accepted with a portable name.
        let name = Text::first_of(
            &portable(folder.name.as_bytes()).unwrap_or_else(|_| "folder".to_owned()),
        );
        FolderTicket { key: folder.key, name, hints }
    }
}

impl Handler<AddFolder> for Folders {
    type Result = Later<FolderTicket>;

    fn handle(&mut self, message: AddFolder, ctx: &mut Context<Self>) -> Self::Result {
        let AddFolder {
            path,
            ticket,
            receive_only,
            confirm_deletes,
            gitignore,
            on_demand,
            create,
            merge,
            plain,
            is_backup,
            excludes_caches,
        } = message;
        let is_backup = is_backup && ticket.is_none();
        let may_overlap = self.may_overlap(is_backup);
        let merge = merge || ticket.is_none();
        let (caller, later) = Caller::new();
        let key = match &ticket {
            Some(ticket) => Ok(ticket.key),
            None => random_secret().map(FolderKey::Write),
        };
        let members = ticket.iter().flat_map(|ticket| ticket.hints.iter());
        let me = self.ports.graph.borrow().me;
        let members: Vec<NodeId> =
            members.map(|(member, _)| *member).filter(|member| *member != me).collect();
        if !plain && members.iter().any(|member| self.core.is_replica(member)) {
            caller.answer(Err(refused(ShareError::FromReplica)));
            return later;
        }
        let call = move |store: &FolderStore| {
            let folder = store
                .add(&NewFolder {
                    key: key.map_err(refused)?,
                    path,
                    receive_only,
                    confirm_deletes,
                    gitignore,
                    selection: Selection { on_demand, ..Selection::default() },
                    create,
                    merge,
                    is_backup,
                    excludes_caches,
                    may_overlap,
                })
                .map_err(refused)?;
            store.remember(&folder.key.id(), &members).map_err(refused)?;
            Ok(folder)
        };
        self.ports.writer.run(ctx, call, move |actor, added: Result<Folder, Refused>, ctx| {
            let folder = match added {
                Ok(folder) => folder,
                Err(why) => return caller.answer(Err(why)),
            };
            for (peer, addr) in ticket.into_iter().flat_map(|ticket| ticket.hints.into_vec()) {
                if actor.core.role(&folder.key.id(), &peer) == FolderRole::Excluded {
                    continue;
                }
                // If this event is lost, the peer is not dialled for this folder, and the folder waits for the next
                // link with the peer.
                let need = peers::Event::NeedLink { peer, addrs: vec![addr] };
                actor.ports.cores.tell([Signal::Peers(need)]);
            }
            actor.open_then(folder.key.id(), ctx, move |actor, _| {
                caller.answer(Ok(actor.ticket(&folder)))
            });
        });
        later
    }
}

impl Handler<LeaveFolder> for Folders {
    type Result = Later<PathBuf>;

    fn handle(
        &mut self,
        LeaveFolder { folder: named }: LeaveFolder,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        self.with_folder(Path::new(&named.clone()), ctx, |actor, folder, path, caller, ctx| {
            if !path.is_empty() {
                return caller.answer(Err(refused(AddError::Unknown(named))));
            }
            let id = folder.key.id();
            actor.handle_event(Event::Close(id), ctx);
            let mut batch = actor.batches.remove(&id).unwrap_or_default();
            actor.save(id, &mut batch, ctx);
            actor.abandon_disk_tasks(id, batch.tasks, "the folder was left", ctx);
            let hosted = actor.ports.hosted.clone();
            let call = move |store: &FolderStore| {
                store.remove(&id).map(|()| {
                    hosted.copies().remove(&id);
                    // An entry that stays has no effect while the folder is not here.
                    log_failure(hosted.disks().remove(&id));
                })
            };
            actor.ports.writer.lane(id.0).run(ctx, call, move |actor, removed, ctx| {
                actor.tell_disks(ctx);
                if removed.is_err() {
                    actor.open(id, ctx);
                }
                caller.answer(removed.map(|()| folder.root()).map_err(refused));
            });
        })
    }
}

impl Folders {
    fn read_log(
        &mut self,
        id: FolderId,
        path: String,
        limit: usize,
        caller: Caller<Vec<LogEntry>>,
        ctx: &mut Context<Self>,
    ) {
        let call = move |store: &FolderStore| store.log(&id, &path, limit);
        self.ports.quick.run(ctx, call, |_, lines, _| caller.answer(lines.map_err(refused)));
    }
}

impl Handler<FolderLogWanted> for Folders {
    type Result = Later<Vec<LogEntry>>;

    fn handle(
        &mut self,
        FolderLogWanted { scope, limit }: FolderLogWanted,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        match scope {
            LogScope::Named(name) => {
                self.with_folder(Path::new(&name), ctx, move |actor, folder, path, caller, ctx| {
                    actor.read_log(folder.key.id(), path.to_string(), limit, caller, ctx);
                })
            }
            LogScope::Folder(id) => {
                let (caller, later) = Caller::new();
                self.read_log(id, String::new(), limit, caller, ctx);
                later
            }
        }
    }
}

impl Handler<ConflictsWanted> for Folders {
    type Result = Later<Vec<LostVersion>>;

    fn handle(&mut self, message: ConflictsWanted, ctx: &mut Context<Self>) -> Self::Result {
        self.with_folder(&message.directory, ctx, move |actor, folder, path, caller, ctx| {
            let id = folder.key.id();
            let call = move |store: &FolderStore| store.conflicts_below(&id, &path);
            let looks = actor.ports.looks.lane(id.0);
            looks.run(ctx, call, |_, found, _| caller.answer(found.map_err(refused)));
        })
    }
}

impl Handler<PreviewWanted> for Folders {
    type Result = Later<Preview>;

    fn handle(&mut self, message: PreviewWanted, ctx: &mut Context<Self>) -> Self::Result {
        let PreviewWanted { directory, switches, excluded } = message;
        let (caller, later) = Caller::new();
        let lane = self.ports.long.lane(&directory);
        let call = move |store: &FolderStore| store.preview(&directory, switches, excluded);
        lane.run(ctx, call, |_, preview, _| caller.answer(preview.map_err(refused)));
        later
    }
}

impl Handler<LeftoversWanted> for Folders {
    type Result = Later<Leftovers>;

    fn handle(
        &mut self,
        LeftoversWanted { root }: LeftoversWanted,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        self.with_folder(&root.clone(), ctx, move |actor, folder, path, caller, ctx| {
            if !path.is_empty() {
                return caller.answer(Err(refused(AddError::Unknown(root.display().to_string()))));
            }
            let id = folder.key.id();
            let call = move |store: &FolderStore| store.leftovers(&id);
            actor
                .ports
                .looks
                .lane(id.0)
                .run(ctx, call, |_, found, _| caller.answer(found.map_err(refused)));
        })
    }
}

impl Handler<FoldersWanted> for Folders {
    type Result = MessageResult<FoldersWanted>;

    fn handle(&mut self, _: FoldersWanted, _: &mut Context<Self>) -> Self::Result {
        let rows = self.core.rows(self.now());
        let shown = |folder: Folder| {
            let id = folder.key.id();
            let mut row = self.row_of(&folder, &rows);
            row.scanning |= row.scanned && self.store.has_notices(&folder);
            let options = self.store.options(&id);
            if options.history_max_bytes > 0 {
                row.history.max_bytes = options.history_max_bytes;
            }
            let LeftOut { skipped, withheld, unselected } = self.store.left_out(&id);
            ShownFolder {
                path: folder.root(),
                ticket: self.ticket(&folder),
                unshareable: self.why_unshareable(&folder),
                backup: options.backup,
                changed_ms: self.changed_ms.get(&id).copied(),
                skipped,
                withheld,
                switches: self.store.switches(&id),
                selection: options.selection,
                unselected,
                unsaved: self.store.save_error(),
                shares: self.core.shares(&id),
                is_on_replica: self.core.is_on_replica(),
                name: folder.name,
                row,
            }
        };
        MessageResult(self.store.folders().into_iter().map(shown).collect())
    }
}
