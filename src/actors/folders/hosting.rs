//! The encrypted replicas on this node: their housekeeping, their news for members, and the user's commands.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actix::{AsyncContext, Context, Handler, MessageResult};
use kith_core::wire::Frame;
use kith_folders::FolderId;
use kith_folders::frame::FolderFrame;
use kith_folders::replica::inheritance::{self, Inheritance};
use kith_folders::replica::protocol::Denial;
use kith_health::Kind;
use kith_mesh::NodeId;
use kith_mesh::access::Access;
use kith_store::replicas::ReplicaStore;
use kith_text::escape;
use tokio::sync::{Semaphore, watch};

use super::Folders;
use super::commands::Caller;
use super::requests::{Later, refused};
use super::serving::{Mark, Served, Server, Users};
use crate::alarms::Topic;
use crate::messages::{ChangeHosting, HostedWanted, ReplicaCalled, ShownReplica, ShownReplicas};
use crate::send::to;

/// Interval of the housekeeping while nobody uses a replica.
const TIDY_EVERY: Duration = Duration::from_secs(60);
/// Maximum number of conversations with members, and of those with callers from outside the network.
const CONVERSATIONS_MAX: [usize; 2] = [256, 16];

pub(super) struct Hosting {
    pub access: watch::Sender<Arc<Access>>,
    /// What was last said to each heir on its present link.
    pub heirs: BTreeMap<NodeId, Inheritance>,
    users: Users,
    slots: [Arc<Semaphore>; 2],
    /// The replicas that are being tidied, and whether each needs another round.
    tidying: BTreeMap<FolderId, bool>,
    has_timer: bool,
}

impl Default for Hosting {
    fn default() -> Hosting {
        let slots = CONVERSATIONS_MAX.map(|max| Arc::new(Semaphore::new(max)));
        Hosting {
            access: watch::Sender::default(),
            heirs: BTreeMap::new(),
            users: Users::default(),
            slots,
            tidying: BTreeMap::new(),
            has_timer: false,
        }
    }
}

impl Folders {
    /// Tidies all replicas, now and regularly. A node without any sets no timer.
    pub(super) fn tend_hosted(&mut self, ctx: &mut Context<Self>) {
        self.report_hosted();
        self.tell_heirs();
        for row in self.ports.hosted.rows().iter().filter(|row| row.hosted.directory().is_some()) {
            self.tidy_hosted(row.folder, ctx);
            if !std::mem::replace(&mut self.hosting.has_timer, true) {
                ctx.run_later(TIDY_EVERY, |actor, ctx| {
                    actor.hosting.has_timer = false;
                    actor.tend_hosted(ctx);
                });
            }
        }
    }

    fn tidy_hosted(&mut self, folder: FolderId, ctx: &mut Context<Self>) {
        if *self.hosting.tidying.entry(folder).and_modify(|again| *again = true).or_default() {
            return;
        }
        self.ports.hosts.lane(folder).run(
            ctx,
            move |store: &ReplicaStore| store.tidy(folder),
            move |actor, has_more, ctx| {
                actor.report_hosted();
                if actor.hosting.tidying.remove(&folder) == Some(true) || has_more {
                    actor.tidy_hosted(folder, ctx);
                }
            },
        );
    }

    /// Tells each linked device which replicas it has inherited, if that has changed.
    pub(super) fn tell_heirs(&mut self) {
        let Some(roster) = self.hosting.access.borrow().roster.clone() else { return };
        let heirs = roster.successors.values().chain(roster.retiring.values());
        let rows = self.ports.hosted.rows();
        for heir in heirs.filter(|_| !rows.is_empty()) {
            let stored = rows.iter().filter(|row| row.hosted.directory().is_some());
            let stored = stored.map(|row| (row.folder, &*row.hosted.name, row.hosted.from));
            if self.links.contains_key(heir)
                && let Some(folders) = inheritance::for_peer(heir, &roster, stored)
                && self.hosting.heirs.insert(*heir, folders.clone()).as_ref() != Some(&folders)
            {
                self.tell_peer(
                    heir,
                    "replicas",
                    &Frame::Folders(FolderFrame::Inheritance(folders)),
                );
            }
        }
    }

    /// Tells linked members of changes, and the user of failures.
    fn report_hosted(&mut self) {
        let store = &self.ports.hosted;
        self.hosting.users.lock().retain(|(folder, peer, conn), told| {
            let mark = Mark::of(store, folder);
            let is_linked = self.is_current(peer, *conn);
            if is_linked && std::mem::replace(told, mark) != mark {
                self.tell_peer(
                    peer,
                    "replicas",
                    &Frame::Folders(FolderFrame::ReplicaChanged { folder: *folder }),
                );
            }
            is_linked
        });
        let failures = store.rows().into_iter().filter_map(|row| {
            let lack =
                "some of its data is missing or damaged, so it deletes nothing; check its disk";
            let advised = |kind: Kind, denial| (kind, format!("{denial}; {}", kind.remedy()));
            let (kind, why) = match row.condition?.err() {
                Some(denial) if denial != Denial::Full => advised(Kind::ReplicaStorage, denial),
                None if row.report.lacks_recent => (Kind::ReplicaStorage, lack.to_owned()),
                None if !row.is_full => return None,
                _ => advised(Kind::ReplicaFull, Denial::Full),
            };
            let name = escape(&row.hosted.name);
            let directory = row.hosted.directory()?;
            Some((kind, format!("encrypted replica {name} in {}: {why}", directory.display())))
        });
        let unreadable = [store.unreadable(), store.disks().unreadable()].into_iter().flatten();
        let unreadable = unreadable.map(|why| (Kind::ReplicaStorage, why.to_owned()));
        self.ports.alarms.set(Topic::Replicas, failures.chain(unreadable));
    }
}

impl Handler<ReplicaCalled> for Folders {
    type Result = ();

    fn handle(&mut self, call: ReplicaCalled, ctx: &mut Context<Self>) {
        let Ok(slot) =
            self.hosting.slots[usize::from(call.member().is_none())].clone().try_acquire_owned()
        else {
            return log::debug!("a conversation with a replica was refused: too many are open");
        };
        let server = Server {
            me: self.ports.graph.borrow().me,
            access: self.hosting.access.subscribe(),
            store: self.ports.hosted.clone(),
            workers: self.ports.hosts.clone(),
            users: self.hosting.users.clone(),
            hooks: self.ports.hooks.clone(),
            throttle: self.throttle.clone(),
            served: to(&ctx.address()),
            _slot: slot,
        };
        if !self.ports.net.spawn(server.serve(call)) {
            log::error!("the thread for replicas has ended");
        }
    }
}

impl Handler<Served> for Folders {
    type Result = ();

    fn handle(&mut self, Served(folder): Served, ctx: &mut Context<Self>) {
        self.report_hosted();
        self.tidy_hosted(folder, ctx);
    }
}

impl Handler<HostedWanted> for Folders {
    type Result = MessageResult<HostedWanted>;

    fn handle(&mut self, _: HostedWanted, _: &mut Context<Self>) -> Self::Result {
        let me = self.ports.graph.borrow().me;
        let access = self.hosting.access.borrow();
        let shown = self.ports.hosted.rows().into_iter().map(|row| ShownReplica {
            is_shared: access.replicas().any(|(folder, id, _)| folder == row.folder.0 && id == me),
            from_removed: access
                .roster
                .as_ref()
                .is_some_and(|roster| roster.removed.contains(&row.hosted.from)),
            row,
        });
        MessageResult(ShownReplicas {
            stored: shown.collect(),
            inherited: self.core.inherited_replicas(),
        })
    }
}

impl Handler<ChangeHosting> for Folders {
    type Result = Later<u64>;

    fn handle(
        &mut self,
        ChangeHosting { folder, change }: ChangeHosting,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        let (caller, later) = Caller::new();
        let call = move |store: &ReplicaStore| {
            store.change(folder, change).inspect(|_| _ = store.tidy(folder))
        };
        self.ports.hosts.lane(folder).run(ctx, call, |actor, changed, ctx| {
            actor.tend_hosted(ctx);
            caller.answer(changed.map_err(refused));
        });
        later
    }
}
