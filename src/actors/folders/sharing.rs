//! Handles requests from the API about offers of folders, and saves the offers.

use std::path::{Path, PathBuf};

use actix::{Context, Handler, MessageResult};
use kith_folders::FolderKey;
use kith_folders::event::Event;
use kith_folders::sharing::{FolderGrant, OfferRow, ShareBook, ShareError};
use kith_mesh::NodeId;
use kith_store::folders::{AcceptMode, AddError, Destination, FolderStore, OffersFile};

use super::super::messages::{
    AcceptFolder, ChangeSharing, FolderOffersWanted, PlanSharing, SharingPlan,
};
use super::Folders;
use super::commands::Caller;
use super::requests::{Later, refused};

impl Folders {
    pub(super) fn load_offers(&mut self, ctx: &mut Context<Self>) {
        self.ports.offers.run(ctx, OffersFile::read, |actor, book, ctx| {
            let book = book.map_err(|error| error.to_string());
            if let Err(why) = &book {
                log::error!("folders cannot be offered or accepted: {why}");
            }
            actor.handle_event(Event::SharesLoaded(book), ctx);
        });
    }

    pub(super) fn save_offers(&mut self, book: ShareBook, ctx: &mut Context<Self>) {
        let write = move |file: &OffersFile| file.write(&book).map_err(|error| error.to_string());
        self.ports.offers.run(ctx, write, |actor, saved, ctx| {
            if let Err(why) = &saved {
                log::warn!("cannot save the folder offers: {why}");
            }
            actor.handle_event(Event::SharesSaved(saved), ctx);
        });
    }

    pub(super) fn shared(&mut self, job: u64, result: Result<(), ShareError>) {
        if let Some(caller) = self.sharers.remove(&job) {
            caller.answer(result.map_err(refused));
        }
    }

    fn join_offered(
        &mut self,
        OfferRow { offer, from, from_replica, .. }: OfferRow,
        to: Destination,
        mode: AcceptMode,
        caller: Caller<PathBuf>,
        ctx: &mut Context<Self>,
    ) {
        let id = offer.key.id();
        let me = self.ports.graph.borrow().me;
        let writers: Vec<NodeId> = offer.writers.iter().copied().filter(|id| *id != me).collect();
        let may_overlap = self.may_overlap(false);
        let call = move |store: &FolderStore| {
            let folder = store.accept(&offer, &to, mode, may_overlap)?;
            store.remember(&id, &writers)?;
            Ok::<_, AddError>(folder.root())
        };
        self.ports.writer.run(ctx, call, move |actor, joined, ctx| match joined {
            Ok(root) => actor.open_then(id, ctx, move |actor, ctx| {
                if from_replica {
                    actor.handle_event(Event::AllowPlain { folder: id, replica: from }, ctx);
                }
                caller.answer(Ok(root))
            }),
            Err(error) => caller.answer(Err(refused(error))),
        });
    }

    /// Gives a read-only copy the `Write` key.
    fn upgrade(&mut self, key: FolderKey, caller: Caller<PathBuf>, ctx: &mut Context<Self>) {
        self.handle_event(Event::Pause(key.id()), ctx);
        let call = move |store: &FolderStore| store.upgrade(key);
        self.ports.writer.lane(key.id().0).run(ctx, call, move |actor, upgraded, ctx| {
            let result = upgraded.map(|folder| folder.root()).map_err(refused);
            actor.open_then(key.id(), ctx, |_, _| caller.answer(result));
        });
    }
}

impl Handler<PlanSharing> for Folders {
    type Result = Later<SharingPlan>;

    fn handle(&mut self, message: PlanSharing, ctx: &mut Context<Self>) -> Self::Result {
        let PlanSharing { folder: named, nodes, grant } = message;
        self.with_folder(Path::new(&named), ctx, move |actor, known, path, caller, _| {
            if !path.is_empty() {
                return caller.answer(Err(refused(
                    "only a whole folder can be shared; name the folder itself",
                )));
            }
            let adds_members = matches!(grant, FolderGrant::Read | FolderGrant::Write);
            if let Some(why) = actor.why_unshareable(&known).filter(|_| adds_members) {
                return caller.answer(Err(refused(why)));
            }
            let folder = known.key.id();
            let plans = nodes.iter().map(|node| actor.core.plan_sharing(&folder, node, grant));
            caller.answer(Ok(SharingPlan {
                key: known.key,
                name: known.name,
                plans: plans.collect(),
            }));
        })
    }
}

impl Handler<ChangeSharing> for Folders {
    type Result = Later<()>;

    fn handle(
        &mut self,
        ChangeSharing(command): ChangeSharing,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        let (caller, later) = Caller::new();
        let job = self.next_job();
        self.sharers.insert(job, caller);
        self.handle_event(Event::Share { job, command }, ctx);
        later
    }
}

impl Handler<FolderOffersWanted> for Folders {
    type Result = MessageResult<FolderOffersWanted>;

    fn handle(&mut self, _: FolderOffersWanted, _: &mut Context<Self>) -> Self::Result {
        MessageResult(self.core.offers())
    }
}

impl Handler<AcceptFolder> for Folders {
    type Result = Later<PathBuf>;

    fn handle(&mut self, message: AcceptFolder, ctx: &mut Context<Self>) -> Self::Result {
        let AcceptFolder { folder, to, mode, plain } = message;
        let (caller, later) = Caller::new();
        match self.core.offers().into_iter().find(|row| row.offer.key.id() == folder) {
            None => caller.answer(Err(refused(ShareError::NoOffer))),
            Some(row) if row.from_replica && !plain => caller.answer(Err(refused(ShareError::FromReplica))),
            Some(row) if !row.upgrade => self.join_offered(row, to, mode, caller, ctx),
            Some(_) if mode != AcceptMode::default() || matches!(to, Destination::At { .. }) => caller.answer(Err(refused(
                "this offer adds write access to an existing folder, so it takes no directory or options",
            ))),
            Some(row) => self.upgrade(row.offer.key, caller, ctx),
        }
        later
    }
}
