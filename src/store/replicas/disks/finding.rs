//! Follows the disks as they come and go. An attached disk is looked at only when the mounts have
//! changed, so that it can sleep.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kith_base::wire::bounded::Text;
use kith_folders::replica::disk::DiskHint;
use kith_mesh::NodeId;
use kith_os::mounts::{MountKind, Mounts};
use kith_os::{path_bytes, path_from};
use kith_pieces::names::check_path;
use serde::{Deserialize, Serialize};

use super::attached::Attached;
use super::{Backup, BackupOnDisk, DiskError, DiskStore, DiskUser};
use crate::paths;
use crate::replicas::{DirectoryError, ReplicaDirectory};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Medium {
    Drive,
    Network,
    Other,
}

impl From<MountKind> for Medium {
    fn from(kind: MountKind) -> Medium {
        match kind {
            MountKind::Drive => Medium::Drive,
            MountKind::Network => Medium::Network,
            MountKind::Other => Medium::Other,
        }
    }
}

/// Where a replica was last seen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Location {
    mount_point: Vec<u8>,
    /// Its directory, below the mount point.
    relative: Vec<u8>,
    medium: Medium,
    /// [`kith_os::mounts::Mount::identity`].
    identity: Option<u64>,
    pub is_beside: bool,
}

impl Location {
    /// Of a directory without links in its path. `root`: that of its folder.
    pub fn of(directory: &Path, root: &Path, mounts: &Mounts) -> io::Result<Location> {
        let mount = mounts.of(directory);
        // Windows has no mount for the path of a share.
        let point = mount.map_or(Path::new(""), |mount| &mount.point);
        let relative = directory.strip_prefix(point).unwrap_or(directory);
        // A folder whose disk is gone shares none with its backup.
        let root = crate::replicas::directory::unless_missing(kith_os::canonical(root))?;
        Ok(Location {
            mount_point: path_bytes(point).to_vec(),
            relative: path_bytes(relative).to_vec(),
            medium: mount.map_or(Medium::Network, |mount| mount.kind.into()),
            identity: mount.and_then(|mount| mount.identity()),
            is_beside: root.map_or(Ok(false), |root| mounts.share_a_disk(&root, directory))?,
        })
    }

    pub fn mount_point(&self) -> PathBuf {
        path_from(&self.mount_point).into_owned()
    }

    pub fn directory(&self) -> PathBuf {
        self.mount_point().join(path_from(&self.relative))
    }

    pub fn destination(&self) -> PathBuf {
        let mut directory = self.directory();
        directory.pop();
        directory
    }

    pub fn is_on_network(&self) -> bool {
        self.medium == Medium::Network
    }

    pub fn hint(&self) -> Option<DiskHint> {
        let relative = paths::shared(path_from(&self.relative)).ok()?;
        (self.medium == Medium::Drive && !self.is_beside).then(|| Text::first_of(&relative))
    }

    /// Whether something is mounted where it was.
    pub fn is_mounted(&self, mounts: &Mounts) -> bool {
        let point = self.mount_point();
        point.is_empty()
            || mounts.of(&point).is_some_and(|mount| {
                mount.point == point && Medium::from(mount.kind) == self.medium
            })
    }

    /// Whether the very file system is there, so that a missing directory was deleted.
    pub fn has_its_disk(&self, mounts: &Mounts) -> bool {
        let identity = || mounts.of(&self.mount_point())?.identity();
        self.is_mounted(mounts)
            && (self.is_beside || self.identity.is_some() && self.identity == identity())
    }
}

fn hash_of(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

pub(super) fn list_mounts() -> Result<Mounts, DiskError> {
    Mounts::list().map_err(DiskError::at("the list of mounts".as_ref()))
}

/// Whether a directory is there. One that this user cannot use is, so that this is reported.
fn has_replica(directory: &Path, backup: &Backup) -> bool {
    match ReplicaDirectory(directory.to_owned()).check(&backup.folder()) {
        Err(DirectoryError::Missing) => false,
        Err(DirectoryError::Io(error)) => error.kind() == ErrorKind::PermissionDenied,
        _ => true,
    }
}

impl DiskStore {
    /// Finds out whether a disk is attached, and where. `is_needed`: whether something waits for
    /// it. Only then is it worth waking the disk, or having it mounted on demand.
    pub fn look(&self, id: &NodeId, user: &DiskUser, is_needed: bool) -> Result<(), DiskError> {
        let mounts = list_mounts()?;
        let seen = Some(hash_of((&mounts, &user.root)));
        let backup = self.backup(id)?;
        let sought_in = std::mem::replace(
            &mut self.state.lock().sightings.entry(*id).or_default().sought_in,
            seen,
        );
        if sought_in == seen && !is_needed {
            return Ok(());
        }
        let last = &backup.location;
        let others = mounts.0.iter().filter(|mount| Medium::from(mount.kind) == last.medium);
        let others = others.map(|mount| mount.point.join(path_from(&last.relative)));
        let own = (is_needed || last.is_mounted(&mounts)).then(|| last.directory());
        let mut candidates = own.into_iter().chain(others.filter(|_| sought_in != seen));
        let Some(directory) = candidates.find(|directory| has_replica(directory, &backup)) else {
            // A deleted backup stays attached, so that each use of it fails and is reported.
            let deleted = last.has_its_disk(&mounts).then_some(last);
            self.attach(id, deleted, &mounts, sought_in.is_none());
            return Ok(());
        };
        // Looking may have mounted it.
        let mounts = list_mounts()?;
        let location =
            Location::of(&directory, &user.root, &mounts).map_err(DiskError::at(&directory))?;
        if location != *last {
            let number = self.number_for(id, &backup.folder(), &location);
            self.change_backup(id, |backup| {
                backup.location = location.clone();
                backup.number = number;
            })?;
        }
        self.attach(id, Some(&location), &mounts, sought_in.is_none());
        Ok(())
    }

    /// Notes where a disk is now, if anywhere. Nothing that was read of it outlasts its mount.
    pub(super) fn attach(
        &self,
        id: &NodeId,
        at: Option<&Location>,
        mounts: &Mounts,
        is_start: bool,
    ) {
        let place = at.map(|at| (at.directory(), mounts.of(&at.directory()).cloned()));
        let mut state = self.state.lock();
        let sighting = state.sightings.entry(*id).or_default();
        if sighting.attached.as_ref().map(|old| &old.place) != place.as_ref() {
            sighting.attachment += u64::from(!is_start);
            sighting.attached = place.map(|place| Arc::new(Attached::new(place)));
        }
    }

    fn is_new(&self, id: &NodeId) -> bool {
        let list = &self.state.lock().list;
        !list.backups.contains_key(id) && !list.ended.contains(id)
    }

    /// Takes up the backups of other members whose disks are mounted here.
    pub fn look_for_carried(&self, hints: &[(DiskUser, DiskHint)]) -> Result<(), DiskError> {
        let mounts = list_mounts()?;
        let told = Vec::from_iter(hints.iter().map(|(user, hint)| (user.key.id().0, &**hint)));
        let seen = Some(hash_of((&mounts, told)));
        if std::mem::replace(&mut self.state.lock().hints_sought_in, seen) == seen {
            return Ok(());
        }
        for (user, hint) in hints.iter().filter(|(_, hint)| check_path(hint).is_ok()) {
            for mount in mounts.0.iter().filter(|mount| mount.kind == MountKind::Drive) {
                if let Some(found) = BackupOnDisk::read(paths::below(&mount.point, hint))
                    && self.is_new(&found.charter.terms().id)
                    && user.trusts(&found.charter)
                {
                    self.take_up(&found, user, None, &mounts)?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
impl Location {
    pub fn sample() -> Location {
        Location {
            mount_point: b"/media/usb".into(),
            relative: b"kith/notes-04040404".into(),
            medium: Medium::Network,
            identity: Some(6),
            is_beside: true,
        }
    }
}
