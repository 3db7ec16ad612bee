//! Handles requests from the API that begin, change and end backups on disks.

use std::collections::BTreeSet;
use std::hash::Hash;

use actix::{Context, Handler};
use kith_folders::FolderId;
use kith_mesh::access::FolderRole;
use kith_store::folders::{Folder, FolderStore};
use kith_store::replicas::{
    DiskOutcome, DiskPlan, DiskRequest, DiskStore, RecoveryCode, resolved_destination,
};

use super::Folders;
use super::commands::Caller;
use super::requests::{Later, refused};
use crate::messages::{BeginDisk, EndDisk, PlanDisk, PurgeDisk, Refused, RenewDiskCode};

/// Two folders that had each other's backups would grow without end.
fn check_outside(
    store: &FolderStore,
    request: &DiskRequest,
    own: Option<FolderId>,
) -> Result<(), Refused> {
    let path = resolved_destination(&request.destination).map_err(refused)?;
    match store.overlapping(&path, own).into_iter().find(|(_, root)| path.starts_with(root)) {
        Some((_, root)) => Err(refused(format!("it lies in another folder, {}", root.display()))),
        None => Ok(()),
    }
}

impl Folders {
    /// Makes a change in the store of disks, and answers when the core knows of it. Changes with
    /// one subject take turns, or two folders could each make the first code of a destination.
    fn change_disks<T: Send + 'static>(
        &mut self,
        subject: impl Hash,
        caller: Caller<T>,
        ctx: &mut Context<Self>,
        change: impl FnOnce(&DiskStore, &FolderStore) -> Result<T, Refused> + Send + 'static,
    ) {
        let hosted = self.ports.hosted.clone();
        let call = move |store: &FolderStore| change(hosted.disks(), store);
        self.ports.writer.lane(subject).run(ctx, call, |actor, changed, ctx| {
            actor.tell_disks(ctx);
            caller.answer(changed);
        });
    }

    fn may_write(&self, folder: &Folder) -> bool {
        let me = self.ports.graph.borrow().me;
        folder.key.writes() && self.core.role(&folder.key.id(), &me) == FolderRole::Write
    }
}

impl Handler<PlanDisk> for Folders {
    type Result = Later<DiskPlan>;

    fn handle(
        &mut self,
        PlanDisk { dir, request }: PlanDisk,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        let (caller, later) = Caller::new();
        self.change_disks(request.destination.clone(), caller, ctx, move |disks, store| {
            check_outside(store, &request, None)?;
            let folders = BTreeSet::from_iter(store.folders().iter().map(|one| one.key.id()));
            disks.plan(&dir, &folders, &request).map_err(refused)
        });
        later
    }
}

impl Handler<BeginDisk> for Folders {
    type Result = Later<DiskOutcome>;

    fn handle(
        &mut self,
        BeginDisk { folder, request }: BeginDisk,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        self.with_folder(folder.as_ref(), ctx, |actor, folder, _, caller, ctx| {
            if !actor.may_write(&folder) {
                return caller
                    .answer(Err(refused("this device has read-only access to the folder")));
            }
            let user = actor.disk_user(&folder);
            actor.change_disks(request.destination.clone(), caller, ctx, move |disks, store| {
                check_outside(store, &request, Some(user.key.id()))?;
                disks.begin(&user, &request).map_err(refused)
            });
        })
    }
}

impl Handler<RenewDiskCode> for Folders {
    type Result = Later<RecoveryCode>;

    fn handle(
        &mut self,
        RenewDiskCode(id): RenewDiskCode,
        ctx: &mut Context<Self>,
    ) -> Self::Result {
        let (caller, later) = Caller::new();
        let folders = self.store.folders().into_iter().filter(|folder| self.may_write(folder));
        let users = Vec::from_iter(folders.map(|folder| self.disk_user(&folder)));
        self.change_disks(id, caller, ctx, move |disks, _| {
            disks.renew_code(&id, &users).map_err(refused)
        });
        later
    }
}

impl Handler<PurgeDisk> for Folders {
    type Result = Later<u64>;

    fn handle(&mut self, message: PurgeDisk, ctx: &mut Context<Self>) -> Self::Result {
        let PurgeDisk { folder, disk, since_ms, dry_run } = message;
        self.with_folder(folder.as_ref(), ctx, move |actor, folder, _, caller, ctx| {
            let user = actor.disk_user(&folder);
            actor.change_disks(disk, caller, ctx, move |disks, _| {
                let bytes = disks.purge(&disk, &user, since_ms, dry_run).map_err(refused)?;
                while !dry_run && disks.tidy(&disk, &user).map_err(refused)? {}
                Ok(bytes)
            });
        })
    }
}

impl Handler<EndDisk> for Folders {
    type Result = Later<()>;

    fn handle(&mut self, EndDisk(id): EndDisk, ctx: &mut Context<Self>) -> Self::Result {
        let (caller, later) = Caller::new();
        self.change_disks(id, caller, ctx, move |disks, _| disks.end(&id).map_err(refused));
        later
    }
}
