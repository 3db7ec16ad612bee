//! Follows the disks to which folders are backed up, and does their housekeeping after each use.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, fut};
use futures_util::future::join_all;
use kith_folders::event::Event;
use kith_folders::replica::disk::Disks;
use kith_folders::status::MemberStatus;
use kith_folders::{FolderId, FolderRow};
use kith_mesh::NodeId;
use kith_net::cadence::{SHORT, TICK};
use kith_store::folders::Folder;
use kith_store::replicas::{DiskError, DiskUser, ReplicaStore};

use super::Folders;
use crate::timer::run_after;

/// How long a command waits for a look at a disk. A network mount may hang.
const LOOK_AWAITED: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct DiskBackups {
    /// Whether the member list is known. It decides whose charters are believed.
    pub has_access: bool,
    has_timer: bool,
    /// What the core was last told.
    told: BTreeMap<FolderId, Disks>,
    /// The disks that are away, and for which changes wait.
    needed: BTreeSet<NodeId>,
    /// The disks that could be unplugged at the last check.
    idle: BTreeSet<NodeId>,
    /// The regular looks under way. None stands for the one for other members' disks.
    looking: BTreeSet<Option<NodeId>>,
    /// The disks that are being tidied, and whether each needs another round.
    tidying: BTreeMap<NodeId, bool>,
}

impl DiskBackups {
    pub fn has(&self, folder: &FolderId, id: &NodeId) -> bool {
        self.told.get(folder).is_some_and(|disks| disks.contains_key(id))
    }

    /// Takes the status of all folders. Returns whether another disk can now be unplugged.
    pub fn follow(&mut self, rows: &[FolderRow]) -> bool {
        let all = || rows.iter().flat_map(|row| row.members.iter().map(move |one| (row, one)));
        let is_needed = |one: &MemberStatus| {
            one.disk().is_some_and(|disk| disk.attachment.is_none()) && one.backlog != Some(0)
        };
        self.needed = all().filter(|(_, one)| is_needed(one)).map(|(_, one)| one.id).collect();
        let idle = all().filter(|(row, one)| row.can_unplug(one)).map(|(_, one)| one.id).collect();
        !std::mem::replace(&mut self.idle, idle).is_superset(&self.idle)
    }
}

/// What fails here is tried again, and a disk's faults are reported by the jobs that use it.
pub(super) fn log_failure<T>(result: Result<T, DiskError>) -> Option<T> {
    result.inspect_err(|error| log::debug!("a backup on a disk: {error}")).ok()
}

impl Folders {
    pub(super) fn disk_user(&self, folder: &Folder) -> DiskUser {
        DiskUser {
            key: folder.key,
            name: folder.name.clone(),
            root: folder.root(),
            device: self.ports.device.clone(),
            access: self.hosting.access.borrow().clone(),
        }
    }

    pub(super) fn disk_user_of(&self, id: &FolderId) -> Option<DiskUser> {
        let folder = self.store.folders().into_iter().find(|folder| folder.key.id() == *id)?;
        Some(self.disk_user(&folder))
    }

    /// Tells the core what has changed about the disks.
    pub(super) fn tell_disks(&mut self, ctx: &mut Context<Self>) {
        let mut old = std::mem::take(&mut self.disk_backups.told);
        let store = self.ports.hosted.disks();
        let all = self.store.folders().into_iter().map(|one| (one.key.id(), store.disks(&one.key)));
        let all = BTreeMap::from_iter(all.filter(|(_, disks)| !disks.is_empty()));
        let changed = all.iter().filter(|(id, disks)| old.remove(id).as_ref() != Some(disks));
        let mut changes = Vec::from_iter(changed.map(|(id, disks)| (*id, disks.clone())));
        changes.extend(old.into_keys().map(|id| (id, Disks::new())));
        self.disk_backups.told = all;
        for (folder, disks) in changes {
            self.handle_event(Event::Disks { folder, disks }, ctx);
        }
        self.plan_disk_watch(ctx);
    }

    /// A node without disks, and whose members have none, sets no timer.
    pub(super) fn plan_disk_watch(&mut self, ctx: &mut Context<Self>) {
        let has_disks = !self.disk_backups.told.is_empty() || !self.core.disk_hints().is_empty();
        if has_disks && !std::mem::replace(&mut self.disk_backups.has_timer, true) {
            run_after(ctx, self.cadence.wait(TICK, SHORT), |actor, ctx| {
                actor.disk_backups.has_timer = false;
                actor.watch_disks(ctx);
            });
        }
    }

    /// Looks for all disks, now and regularly.
    pub(super) fn watch_disks(&mut self, ctx: &mut Context<Self>) {
        self.plan_disk_watch(ctx);
        if !self.disk_backups.has_access {
            return;
        }
        for (folder, disks) in self.disk_backups.told.clone() {
            let Some(user) = self.disk_user_of(&folder) else { continue };
            for id in disks.into_keys() {
                let (user, is_needed) = (user.clone(), self.disk_backups.needed.contains(&id));
                self.look_once(Some(id), ctx, move |store| {
                    store.disks().look(&id, &user, is_needed)
                });
            }
        }
        let hints = self.core.disk_hints().into_iter();
        let hints = Vec::from_iter(
            hints.filter_map(|(key, hint)| Some((self.disk_user_of(&key.id())?, hint))),
        );
        if !hints.is_empty() || !self.disk_backups.told.is_empty() {
            self.look_once(None, ctx, move |store| {
                store.disks().look_for_carried(&hints).and(store.disks().save_ages())
            });
        }
    }

    /// A look that hangs is not started again.
    fn look_once(
        &mut self,
        key: Option<NodeId>,
        ctx: &mut Context<Self>,
        look: impl FnOnce(&ReplicaStore) -> Result<(), DiskError> + Send + 'static,
    ) {
        if self.disk_backups.looking.insert(key) {
            self.ports.hosts.lane(key).run(ctx, look, move |actor, looked, ctx| {
                log_failure(looked);
                actor.disk_backups.looking.remove(&key);
                actor.tell_disks(ctx);
            });
        }
    }

    /// Goes on after a look for the disks of a folder, so that a command finds one that was just
    /// plugged in.
    pub(super) fn with_disks_found(
        &mut self,
        folder: FolderId,
        ctx: &mut Context<Self>,
        then: impl FnOnce(&mut Self, &mut Context<Self>) + 'static,
    ) {
        let disks = self.disk_backups.told.get(&folder).filter(|_| self.disk_backups.has_access);
        let Some((disks, user)) =
            disks.and_then(|disks| Some((disks, self.disk_user_of(&folder)?)))
        else {
            return then(self, ctx);
        };
        let looks = join_all(disks.iter().map(|(id, disk)| {
            let (id, user, is_away) = (*id, user.clone(), disk.attachment.is_none());
            let look =
                move |store: &ReplicaStore| log_failure(store.disks().look(&id, &user, is_away));
            self.ports.hosts.lane(Some(id)).call(look)
        }));
        let looks = fut::wrap_future::<_, Self>(tokio::time::timeout(LOOK_AWAITED, looks));
        ctx.spawn(looks.map(|_, actor, ctx| {
            actor.tell_disks(ctx);
            then(actor, ctx);
        }));
    }

    /// Does the housekeeping of a disk. It has no timer, so that an idle disk can sleep.
    pub(super) fn tidy_disk(&mut self, folder: FolderId, id: NodeId, ctx: &mut Context<Self>) {
        let Some(user) = self.disk_user_of(&folder) else { return };
        if *self.disk_backups.tidying.entry(id).and_modify(|again| *again = true).or_default() {
            return;
        }
        let tidy = move |store: &ReplicaStore| log_failure(store.disks().tidy(&id, &user));
        self.ports.hosts.lane(id).run(ctx, tidy, move |actor, has_more, ctx| {
            if actor.disk_backups.tidying.remove(&id) == Some(true) || has_more == Some(true) {
                actor.tidy_disk(folder, id, ctx);
            }
            actor.plan_check(ctx);
        });
    }

    /// Adds to a status what the disks are doing.
    pub(super) fn add_disk_activity(&self, row: &mut FolderRow) {
        for MemberStatus { id, replica, .. } in &mut row.members {
            if let Some(replica) = replica
                && let Some(disk) = &mut replica.disk
                && let Some((is_busy, bytes)) = self.ports.hosted.disks().activity(id)
            {
                disk.is_busy = is_busy || self.disk_backups.tidying.contains_key(id);
                if let Some((summary, bytes)) = replica.summary.as_mut().zip(bytes) {
                    summary.bytes = bytes;
                }
            }
        }
    }
}
