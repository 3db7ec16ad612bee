//! The replicas of this node's own folders in directories of this device, usually on disks that
//! come and go.
//!
//! `destination` reads the directory that the user names, `beginning` adds a backup there, and
//! `finding` follows its disk. `attached` runs the host while the disk is there. Only
//! [`DiskStore::disks`], [`DiskStore::activity`] and [`DiskStore::unreadable`] never block.

mod attached;
mod beginning;
mod destination;
mod finding;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use kith_folders::replica::charter::{Charter, CodeKeys, Signer};
use kith_folders::replica::disk::{AWAY, DISKS_MAX, Disk, Disks};
use kith_folders::replica::host::{HostState, PurgeError};
use kith_folders::replica::keys::{SecretKey, public_keys};
use kith_folders::replica::protocol::{Denial, ReplicaError};
use kith_folders::{FolderId, FolderKey};
use kith_mesh::NodeId;
use kith_mesh::access::{Access, FolderRole};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use self::attached::Attached;
pub use self::attached::DiskSession;
pub use self::beginning::{DiskOutcome, DiskPlan, DiskRequest, resolved_destination};
pub(crate) use self::destination::is_backup_of;
pub use self::destination::{BackupOnDisk, USUAL_NAME, backups_in, destinations_for};
use self::finding::Location;
use super::DirectoryError;
use super::directory::disk_denial;
use crate::checked;
use crate::state_dir::{Durability, StateDir, StateError};

/// The name of the list in the state directory.
const LIST_FILE: &str = "disks";
const HEADER: &[u8] = b"kith disks 1\n";

/// A folder of this device, and what is needed to act for it.
#[derive(Clone)]
pub struct DiskUser {
    pub key: FolderKey,
    pub name: String,
    pub root: PathBuf,
    pub device: SecretKey,
    pub access: Arc<Access>,
}

impl DiskUser {
    fn signer(&self) -> Signer<'_> {
        Signer { folder: &self.key, device: &self.device }
    }

    /// Whether a charter is the work of a device that may change the folder.
    fn trusts(&self, charter: &Charter) -> bool {
        let signer = charter.signed_by();
        let may_write = self.access.folder_role(&self.key.id().0, &signer) == FolderRole::Write;
        charter.is_of(&self.key) && (may_write || signer == self.signer().id())
    }
}

/// Why a backup on a disk cannot be begun or changed.
#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    /// The list cannot be read. It is then never overwritten.
    #[error("{0}")]
    List(String),
    #[error(transparent)]
    State(#[from] StateError),
    #[error("{}: {}", .0.display(), .1)]
    Directory(PathBuf, DirectoryError),
    #[error(transparent)]
    Denied(#[from] Denial),
    #[error(transparent)]
    Purge(#[from] PurgeError),
    #[error("{} does not exist; if it is on a disk, plug that in and mount it", .0.display())]
    NoParent(PathBuf),
    #[error("no disk is mounted at {}, where a backup disk was before; plug it in and mount it", .0.display())]
    NotMounted(PathBuf),
    #[error("no disk is mounted in {}; plug it in and mount it, or keep an undo elsewhere", .0.display())]
    NeverMounted(PathBuf),
    /// The backup would take the files that are not written yet for deleted.
    #[error("its recovery is unfinished; repeat that command first, and delete {} only if damage keeps it incomplete", .0.display())]
    Unrecovered(PathBuf),
    #[error("this is not the current recovery code of the backups there")]
    WrongCode,
    #[error("{AWAY}")]
    Away,
    #[error("the folder has no such disk")]
    Unknown,
    #[error("a folder can have at most {DISKS_MAX} disks")]
    TooMany,
}

impl DiskError {
    fn at(path: &Path) -> impl FnOnce(io::Error) -> DiskError {
        move |error| DiskError::Directory(path.to_owned(), error.into())
    }
}

impl From<DiskError> for ReplicaError {
    fn from(error: DiskError) -> ReplicaError {
        match error {
            DiskError::Denied(denial) => denial.into(),
            DiskError::Away | DiskError::Unknown => ReplicaError::Connection(error.to_string()),
            other => disk_denial(other).into(),
        }
    }
}

/// What is saved about a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Backup {
    /// It repairs the copies on the disk.
    charter: Charter,
    location: Location,
    /// Tells the disks apart that take turns at one path. The first has 1.
    number: u32,
    /// The policy is that of the charter. The age also grows while the disk is away.
    state: HostState,
}

impl Backup {
    fn folder(&self) -> FolderId {
        self.charter.terms().folder
    }

    fn name(&self) -> String {
        let destination = self.location.destination();
        match self.number {
            1 => destination.display().to_string(),
            number => format!("{} ({number})", destination.display()),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct List {
    backups: BTreeMap<NodeId, Backup>,
    /// The codes that were made or entered here, while a backup has them.
    codes: Vec<CodeKeys>,
    /// The backups that the user has ended here. They are not taken up again by themselves.
    ended: BTreeSet<NodeId>,
}

/// What is known about the disk of a backup in this run.
#[derive(Default)]
struct Sighting {
    attached: Option<Arc<Attached>>,
    /// [`Disk::attachment`]. It is 0 for a disk that was there at the start.
    attachment: u64,
    /// A hash of the mounts among which it was last sought.
    sought_in: Option<u64>,
}

struct State {
    list: List,
    sightings: BTreeMap<NodeId, Sighting>,
    /// The time up to which the ages are counted.
    counted: Instant,
    /// When they were last saved.
    ages_saved: Instant,
    /// A hash of the mounts and hints with which other members' disks were last sought.
    hints_sought_in: Option<u64>,
}

impl State {
    fn count_ages(&mut self) {
        let seconds = self.counted.elapsed().as_secs();
        self.counted += Duration::from_secs(seconds);
        for Backup { state, .. } in self.list.backups.values_mut() {
            state.age_s = state.age_s.saturating_add(seconds as u32);
        }
    }
}

/// The backups of this node's folders on its disks.
pub struct DiskStore {
    directory: Option<Arc<StateDir>>,
    unreadable: Option<String>,
    state: Mutex<State>,
    /// Held while the list is changed and written.
    saving: Mutex<()>,
}

fn read_list(path: &Path) -> Result<List, String> {
    let list = match std::fs::read(path) {
        Ok(bytes) => checked::decode(HEADER, &bytes).map_err(str::to_owned),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(List::default()),
        Err(error) => Err(error.to_string()),
    };
    let remedy = "delete it, restart kith, and back up each folder to its disk again";
    list.map_err(|why| format!("cannot read {}: {why}; {remedy}", path.display()))
}

impl DiskStore {
    /// Reads the list. Without a state directory, it is only in memory.
    pub(super) fn open(directory: Option<Arc<StateDir>>) -> DiskStore {
        let path = directory.as_ref().map(|directory| directory.path().join(LIST_FILE));
        let list = path.map_or(Ok(List::default()), |path| read_list(&path));
        let unreadable = list.as_ref().err().cloned();
        let state = State {
            list: list.unwrap_or_default(),
            sightings: BTreeMap::new(),
            counted: Instant::now(),
            ages_saved: Instant::now(),
            hints_sought_in: None,
        };
        DiskStore { directory, unreadable, state: Mutex::new(state), saving: Mutex::default() }
    }

    /// Why the list cannot be read, if it cannot.
    pub fn unreadable(&self) -> Option<&str> {
        self.unreadable.as_deref()
    }

    /// The disks of a folder, for the core.
    pub fn disks(&self, key: &FolderKey) -> Disks {
        let state = self.state.lock();
        let folder = key.id();
        let own = state.list.backups.iter().filter(|(_, backup)| backup.folder() == folder);
        let disks = own.map(|(id, backup)| {
            let sighting = state.sightings.get(id).filter(|one| one.attached.is_some());
            let disk = Disk {
                path: backup.location.destination(),
                name: backup.name(),
                keys: public_keys(key, backup.charter.terms().recovery),
                made_by: backup.charter.terms().made_by,
                attachment: sighting.map(|one| one.attachment),
                is_beside: backup.location.is_beside,
                hint: backup.location.hint(),
                is_busy: false,
            };
            (*id, disk)
        });
        disks.collect()
    }

    /// For an attached disk, whether it is in use, and the size of its replica once that is read.
    pub fn activity(&self, id: &NodeId) -> Option<(bool, Option<u64>)> {
        Some(self.attached(id)?.activity())
    }

    fn attached(&self, id: &NodeId) -> Option<Arc<Attached>> {
        self.state.lock().sightings.get(id)?.attached.clone()
    }

    fn backup(&self, id: &NodeId) -> Result<Backup, DiskError> {
        let mut state = self.state.lock();
        state.count_ages();
        state.list.backups.get(id).cloned().ok_or(DiskError::Unknown)
    }

    /// Changes the list, once that is saved. The change is made twice, because the ages go on
    /// meanwhile.
    fn save(&self, change: impl Fn(&mut List)) -> Result<(), DiskError> {
        self.unreadable.clone().map_or(Ok(()), |why| Err(DiskError::List(why)))?;
        let change = |list: &mut List| {
            change(list);
            let List { backups, codes, .. } = list;
            codes.retain(|code| backups.values().any(|backup| backup.charter.has_code(code)));
        };
        let _one_at_a_time = self.saving.lock();
        let mut list = self.state.lock().list.clone();
        change(&mut list);
        if let Some(directory) = &self.directory {
            let bytes = checked::encode(HEADER, &list);
            directory.write_atomic(LIST_FILE, &bytes, 0o600, Durability::Synced)?;
        }
        let State { list, sightings, .. } = &mut *self.state.lock();
        change(list);
        sightings.retain(|id, _| list.backups.contains_key(id));
        Ok(())
    }

    fn change_backup(&self, id: &NodeId, change: impl Fn(&mut Backup)) -> Result<(), DiskError> {
        self.save(|list| list.backups.get_mut(id).into_iter().for_each(&change))
    }

    /// Saves the running time now and then. A restart loses the rest, which only delays expiry.
    pub fn save_ages(&self) -> Result<(), DiskError> {
        let mut state = self.state.lock();
        let every = Duration::from_secs(super::AGE_SAVED_EVERY_S.into());
        if state.list.backups.is_empty() || state.ages_saved.elapsed() < every {
            return Ok(());
        }
        state.ages_saved = Instant::now();
        state.count_ages();
        drop(state);
        self.save(|_| {})
    }

    /// Ends a backup. Its directory stays.
    pub fn end(&self, id: &NodeId) -> Result<(), DiskError> {
        self.backup(id)?;
        self.save(|list| {
            list.backups.remove(id);
            list.ended.insert(*id);
        })
    }

    /// Forgets the backups of a folder that was left.
    pub fn remove(&self, folder: &FolderId) -> Result<(), DiskError> {
        let is_other = |backup: &Backup| backup.folder() != *folder;
        if self.state.lock().list.backups.values().all(is_other) {
            return Ok(());
        }
        self.save(|list| list.backups.retain(|_, backup| is_other(backup)))
    }
}
