//! The directory that the user names. It has a subdirectory for each folder, and may have anything
//! else beside them.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use kith_folders::FolderId;
use kith_folders::FolderKey;
use kith_folders::entry::Kind;
use kith_folders::replica::archive::{Archive, Moment};
use kith_folders::replica::charter::{Charter, Terms};
use kith_folders::replica::code::RecoveryCode;
use kith_folders::replica::protocol::ReplicaError;
use kith_folders::replica::recovery::RecoveryError;
use kith_os::Meta;
use kith_os::mounts::{Mount, MountKind, Mounts};
use kith_os::space::Space;

use crate::paths;
use crate::replicas::ReplicaDirectory;
use crate::replicas::directory::unless_missing;

/// The name that is suggested for a destination.
pub const USUAL_NAME: &str = "kith";
/// Where systems mount what is their own.
const SYSTEM_MOUNTS: [&str; 8] =
    ["/boot", "/efi", "/etc", "/run/user", "/snap", "/System", "/usr", "/var/lib"];
/// Number of bytes of the id in the name of a subdirectory.
const ID_BYTES: usize = 4;
const NAME_CHARACTERS_MAX: usize = 40;
/// Number of files by which a recovered directory is recognized.
const COMPARED_MAX: usize = 1_000;
/// The coarsest times of any disk, those of FAT.
const TIME_STEP_NS: u64 = 2_000_000_000;

/// The replica of one folder in a destination.
#[derive(Clone, Debug)]
pub struct BackupOnDisk {
    pub directory: PathBuf,
    /// Nobody has vouched for it yet.
    pub charter: Charter,
}

/// The name of a replica's directory. No other disk has it, so a write cannot reach the wrong disk
/// or an empty mount point, whenever they are swapped.
pub(super) fn directory_name(terms: &Terms) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() { c } else { '_' };
    let name = String::from_iter(terms.name.chars().take(NAME_CHARACTERS_MAX).map(plain));
    format!("{name}-{}", HEXLOWER.encode(&terms.id.0[..ID_BYTES]))
}

fn may_be_backup(name: &[u8]) -> bool {
    let ending = name.split_last_chunk::<{ 2 * ID_BYTES }>();
    ending.is_some_and(|(rest, id)| rest.ends_with(b"-") && id.iter().all(u8::is_ascii_hexdigit))
}

/// Whether a directory with this name is a backup of a folder, which must not back it up in turn.
pub(crate) fn is_backup_of(folder: &FolderId, name: &[u8], path: impl Fn() -> PathBuf) -> bool {
    may_be_backup(name) && ReplicaDirectory(path()).check(folder).is_ok()
}

/// The backups in a destination, by their directories; none if it is missing.
pub fn backups_in(destination: &Path) -> io::Result<Vec<BackupOnDisk>> {
    let mut all = Vec::new();
    for entry in unless_missing(destination.read_dir())?.into_iter().flatten() {
        let entry = entry?;
        if may_be_backup(entry.file_name().as_encoded_bytes()) && entry.file_type()?.is_dir() {
            // One that another user has made must not pass for none.
            entry.path().read_dir()?;
            all.extend(BackupOnDisk::read(entry.path()));
        }
    }
    all.sort_by(|a, b| a.directory.cmp(&b.directory));
    Ok(all)
}

/// A destination on each disk that could keep a second copy of a directory, with its free space.
/// Network mounts are not touched, because they may hang.
pub fn destinations_for(dir: &Path) -> io::Result<Vec<(PathBuf, Option<u64>)>> {
    let (dir, mounts) = (kith_os::canonical(dir)?, Mounts::list()?);
    let is_system = |mount: &Mount| {
        mount.point == Path::new("/")
            || SYSTEM_MOUNTS.iter().any(|path| mount.point.starts_with(path))
    };
    let mut all = BTreeMap::new();
    for mount in mounts.0.iter().filter(|mount| !is_system(mount) && !dir.starts_with(&mount.point))
    {
        let free = match mount.kind {
            MountKind::Network => None,
            // One that cannot be examined is of no use either.
            MountKind::Drive
                if mount.point.is_dir()
                    && let Ok(false) = mounts.share_a_disk(&dir, &mount.point)
                    && let Ok(space @ Space { read_only: false, .. }) = Space::at(&mount.point) =>
            {
                space.size.map(|_| space.free)
            }
            MountKind::Drive | MountKind::Other => continue,
        };
        all.insert(mount.point.join(USUAL_NAME), free);
    }
    Ok(all.into_iter().collect())
}

impl BackupOnDisk {
    /// None unless the directory has a charter.
    pub fn read(directory: PathBuf) -> Option<BackupOnDisk> {
        let charter = Charter::read(&ReplicaDirectory(directory.clone()))?;
        Some(BackupOnDisk { directory, charter })
    }

    pub fn name(&self) -> &str {
        &self.charter.terms().name
    }

    /// The folder's key, if a directory was recovered from this backup. The name alone would take
    /// the `Documents` of two people for one folder.
    pub(super) fn key_if_recovered_into(
        &self,
        dir: &Path,
        code: RecoveryCode,
    ) -> Result<Option<FolderKey>, RecoveryError> {
        let Some(code) = self.charter.admit(code) else { return Ok(None) };
        let replica = ReplicaDirectory(self.directory.clone()).converse();
        let mut replica = replica.map_err(ReplicaError::from)?;
        let archive = match Archive::open(&mut replica, &code) {
            Err(RecoveryError::Empty) => return Ok(None),
            opened => opened?,
        };
        let key = archive.folder_key();
        let recovery = archive.state(&mut replica, Moment::Latest)?;
        let files = || recovery.paths().filter(|(_, stored)| stored.entry.kind != Kind::Directory);
        let (mut compared, mut present, mut unchanged) = (0, 0, 0);
        for (path, stored) in files().step_by(files().count().div_ceil(COMPARED_MAX).max(1)) {
            compared += 1;
            let Ok(meta) = Meta::of_path(paths::below(dir, &path)) else { continue };
            present += 1;
            unchanged +=
                usize::from(meta.modified_ns().abs_diff(stored.entry.modified_ns) <= TIME_STEP_NS);
        }
        // The user may have edited all of a few files since, or recovered an earlier state.
        let has_name = dir.file_name().is_some_and(|name| name == self.name());
        let is_recovered =
            2 * present > compared && unchanged > 0 || has_name && present == compared;
        Ok(key.filter(|_| is_recovered))
    }
}
