//! Begins a backup in a destination, goes on with one that is there, or changes its terms.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use kith_folders::replica::charter::{Charter, CodeKeys};
use kith_folders::replica::code::RecoveryCode;
use kith_folders::replica::disk::DISKS_MAX;
use kith_folders::replica::host::{Host, HostState};
use kith_folders::{FolderId, FolderKey};
use kith_mesh::NodeId;
use kith_os::mounts::{MountKind, Mounts};
use kith_os::sync::sync_dir_of;

use super::destination::directory_name;
use super::finding::{Location, list_mounts};
use super::{Backup, BackupOnDisk, DiskError, DiskStore, DiskUser, USUAL_NAME, backups_in};
use crate::random_secret;
use crate::replicas::directory::{disk_denial, unless_missing};
use crate::replicas::{ReplicaDirectory, unfinished};

/// The directories that systems keep for mount points.
const MOUNT_DIRECTORIES: [&str; 4] = ["/media", "/mnt", "/run/media", "/Volumes"];

/// What the user asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskRequest {
    /// An absolute path. Only its last name may be missing.
    pub destination: PathBuf,
    /// The recovery code of the backups that are there.
    pub code: Option<RecoveryCode>,
    /// How long history stays, in seconds.
    pub keep_s: Option<u32>,
    /// The quota; 0 for none.
    pub max_bytes: Option<u64>,
    /// Whether a shorter history takes effect without its day of grace.
    pub shortens_now: bool,
}

/// What a directory that is no folder yet must become.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskPlan {
    /// That depends on the recovery code.
    NeedsCode,
    New,
    /// It was recovered from the backup of this folder.
    Join(FolderKey),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskOutcome {
    /// The destination has backups whose code this device does not know. Nothing has changed.
    NeedsCode,
    /// It is the first backup there, with this code.
    Begun(NodeId, RecoveryCode),
    /// It is a new backup, with the code of the others there.
    Added(NodeId),
    /// The destination had a backup of the folder.
    Continued(NodeId),
}

/// A destination, and what is in it.
struct Surveyed {
    /// Without links.
    path: PathBuf,
    mounts: Mounts,
    backups: Vec<BackupOnDisk>,
    /// The code of these backups, if it was entered or is known here.
    code: Option<CodeKeys>,
}

fn random() -> Result<[u8; 32], DiskError> {
    Ok(random_secret().map_err(disk_denial)?)
}

/// A destination without links. Creating more than its last name could hide a missing mount.
pub fn resolved_destination(destination: &Path) -> Result<PathBuf, DiskError> {
    let canonical = |path| unless_missing(kith_os::canonical(path)).map_err(DiskError::at(path));
    if let Some(path) = canonical(destination)? {
        // A disk is often named instead of its destination, which must not begin a second backup.
        let usual = path.join(USUAL_NAME);
        let has_backups = |path: &Path| backups_in(path).is_ok_and(|all| !all.is_empty());
        return Ok(if has_backups(&usual) && !has_backups(&path) { usual } else { path });
    }
    let parent = destination.parent().unwrap_or(destination);
    let path = canonical(parent)?.zip(destination.file_name()).map(|(path, name)| path.join(name));
    path.ok_or_else(|| DiskError::NoParent(parent.to_owned()))
}

/// Whether a path, whose mount is at `mounted_at`, lies in a directory in which nothing is mounted
/// for it.
fn lacks_mount(path: &Path, mounted_at: &Path, directory: &Path) -> bool {
    path.starts_with(directory) && !mounted_at.starts_with(directory)
}

/// The directory for mount points in which a path should be on a disk, but is not.
pub(super) fn unmounted_directory(path: &Path, mounted_at: &Path) -> Option<&'static Path> {
    MOUNT_DIRECTORIES.map(Path::new).into_iter().find(|usual| lacks_mount(path, mounted_at, usual))
}

impl DiskStore {
    fn survey(&self, request: &DiskRequest) -> Result<Surveyed, DiskError> {
        let path = resolved_destination(&request.destination)?;
        let backups = backups_in(&path).map_err(DiskError::at(&path))?;
        let mounts = list_mounts()?;
        let list = self.state.lock().list.clone();
        let mounted_at = mounts.of(&path).map_or(&path, |mount| &mount.point);
        let mut known = list.backups.values().map(|backup| backup.location.mount_point());
        if let Some(point) = known.find(|point| lacks_mount(&path, mounted_at, point)) {
            return Err(DiskError::NotMounted(point));
        }
        if let Some(usual) = unmounted_directory(&path, mounted_at).filter(|_| backups.is_empty()) {
            return Err(DiskError::NeverMounted(usual.into()));
        }
        let fits = |code: &CodeKeys| backups.iter().any(|backup| backup.charter.has_code(code));
        let code = match request.code.as_ref().map(CodeKeys::of) {
            Some(code) if !fits(&code) => return Err(DiskError::WrongCode),
            Some(code) => Some(code),
            None => list.codes.into_iter().rfind(fits),
        };
        Ok(Surveyed { path, mounts, backups, code })
    }

    /// Checks a request for a directory that is no folder. `folders`: those of this device.
    pub fn plan(
        &self,
        dir: &Path,
        folders: &BTreeSet<FolderId>,
        request: &DiskRequest,
    ) -> Result<DiskPlan, DiskError> {
        let note = unfinished::note(dir);
        if note.exists() {
            return Err(DiskError::Unrecovered(note));
        }
        let Surveyed { backups, code: keys, .. } = self.survey(request)?;
        let mut others =
            backups.iter().filter(|one| !folders.contains(&one.charter.terms().folder));
        let Some(code) = request.code else {
            let may_be_recovered =
                others.any(|one| dir.file_name().is_some_and(|name| name == one.name()));
            let needs_code = may_be_recovered || keys.is_none() && !backups.is_empty();
            return Ok(if needs_code { DiskPlan::NeedsCode } else { DiskPlan::New });
        };
        for backup in others {
            let key = backup
                .key_if_recovered_into(dir, code)
                .map_err(|error| DiskError::at(&backup.directory)(std::io::Error::other(error)))?;
            if let Some(key) = key {
                return Ok(DiskPlan::Join(key));
            }
        }
        Ok(DiskPlan::New)
    }

    /// Backs a folder up to a destination.
    pub fn begin(&self, user: &DiskUser, request: &DiskRequest) -> Result<DiskOutcome, DiskError> {
        self.disks(&user.key).keys().try_for_each(|id| self.look(id, user, true))?;
        let surveyed = self.survey(request)?;
        let continued = self.go_on(user, request, &surveyed)?;
        continued.map_or_else(|| self.create(user, request, &surveyed), Ok)
    }

    /// None unless the destination has a backup of the folder that this device can use.
    fn go_on(
        &self,
        user: &DiskUser,
        request: &DiskRequest,
        Surveyed { path, mounts, backups, code }: &Surveyed,
    ) -> Result<Option<DiskOutcome>, DiskError> {
        // Two hosts must not write at once, which only the locks of a drive prevent.
        let is_shared = mounts.of(path).is_none_or(|mount| mount.kind == MountKind::Network);
        let is_free = |found: &&BackupOnDisk| {
            let is_own = found.charter.signed_by() == user.signer().id();
            found.charter.is_of(&user.key) && (!is_shared || is_own || !user.trusts(&found.charter))
        };
        let Some(found) = backups.iter().find(is_free) else { return Ok(None) };
        let id = found.charter.terms().id;
        let is_vouched = code.is_some_and(|code| found.charter.has_code(&code));
        let is_taken_over = !user.trusts(&found.charter);
        if is_taken_over && !(is_vouched && request.code.is_some()) {
            return request
                .code
                .map_or(Ok(Some(DiskOutcome::NeedsCode)), |_| Err(DiskError::WrongCode));
        }
        self.take_up(found, user, *code, mounts)?;
        self.set_policy(&id, user, request, is_taken_over)?;
        // The folder then reads it again, and tries at once what has failed or did not fit.
        self.state.lock().sightings.entry(id).or_default().attachment += 1;
        Ok(Some(DiskOutcome::Continued(id)))
    }

    fn create(
        &self,
        user: &DiskUser,
        request: &DiskRequest,
        Surveyed { path, mounts, backups, code }: &Surveyed,
    ) -> Result<DiskOutcome, DiskError> {
        let id = NodeId(random()?);
        let (keys, outcome) = match code {
            Some(keys) => (*keys, DiskOutcome::Added(id)),
            None if backups.is_empty() => {
                let code = RecoveryCode::new(&user.key, random()?);
                (CodeKeys::of(&code), DiskOutcome::Begun(id, code))
            }
            None => return Ok(DiskOutcome::NeedsCode),
        };
        let keep_s = request.keep_s.unwrap_or(HostState::default().keep_s);
        let policy = (keep_s, request.max_bytes.filter(|max| *max > 0));
        let charter = Charter::new(id, &user.name, &keys, policy, user.signer());
        let found = BackupOnDisk { directory: path.join(directory_name(charter.terms())), charter };
        let directory = ReplicaDirectory(found.directory.clone());
        directory.claim(&user.key.id()).map_err(|why| DiskError::Directory(path.clone(), why))?;
        let added = sync_dir_of(path)
            .map_err(DiskError::at(path))
            .and_then(|()| Ok(found.charter.write(&directory)?))
            .and_then(|()| self.take_up(&found, user, Some(keys), mounts));
        // Nobody has seen the code, so a charter that stayed would lock the destination.
        if added.is_err()
            && let Err(error) = std::fs::remove_dir_all(&found.directory)
        {
            log::warn!("cannot remove {}: {error}", found.directory.display());
        }
        added.map(|()| outcome)
    }

    /// Puts a backup on the list, in place of a deleted one in the same destination.
    pub(super) fn take_up(
        &self,
        BackupOnDisk { directory, charter }: &BackupOnDisk,
        user: &DiskUser,
        code: Option<CodeKeys>,
        mounts: &Mounts,
    ) -> Result<(), DiskError> {
        let (id, folder) = (charter.terms().id, user.key.id());
        let location =
            Location::of(directory, &user.root, mounts).map_err(DiskError::at(directory))?;
        let mut others = self.state.lock().list.backups.clone();
        others.retain(|other, backup| *other != id && backup.folder() == folder);
        let deleted = others.extract_if(.., |_, Backup { location: old, .. }| {
            old.destination() == location.destination()
                && old.has_its_disk(mounts)
                && !old.directory().exists()
        });
        for (deleted, _) in Vec::from_iter(deleted) {
            self.end(&deleted)?;
        }
        if others.len() >= DISKS_MAX {
            return Err(DiskError::TooMany);
        }
        let number = self.number_for(&id, &folder, &location);
        self.save(|list| {
            let known = list.backups.get(&id);
            let state = known.map_or(HostState::default(), |known| known.state);
            // An older copy of the disk must not bring a replaced code back.
            let charters = known.map(|known| &known.charter).into_iter().chain([charter]);
            let charter = charters.max_by_key(|one| one.terms().generation).unwrap_or(charter);
            let backup =
                Backup { charter: charter.clone(), location: location.clone(), number, state };
            list.backups.insert(id, backup);
            list.ended.remove(&id);
            list.codes.extend(code.filter(|code| !list.codes.contains(code)));
        })?;
        self.attach(&id, Some(&location), mounts, false);
        Ok(())
    }

    /// The number that gives a backup a name of its own in its folder.
    pub(super) fn number_for(&self, id: &NodeId, folder: &FolderId, at: &Location) -> u32 {
        let backups = &self.state.lock().list.backups;
        let alike = backups.iter().filter(|(other, backup)| {
            *other != id
                && backup.folder() == *folder
                && backup.location.destination() == at.destination()
        });
        let taken = BTreeSet::from_iter(alike.map(|(_, backup)| backup.number));
        let own = backups.get(id).filter(|own| own.location.destination() == at.destination());
        let mut numbers = own.map(|own| own.number).into_iter().chain(1..);
        numbers.find(|number| !taken.contains(number)).expect("numbers outlast disks")
    }

    /// `signs`: whether this device signs the charter even if the policy stays.
    fn set_policy(
        &self,
        id: &NodeId,
        user: &DiskUser,
        request: &DiskRequest,
        signs: bool,
    ) -> Result<(), DiskError> {
        if !signs && request.keep_s.is_none() && request.max_bytes.is_none() {
            return Ok(());
        }
        let session = self.session(id, user)?;
        // The directory must have the old policy, so that a shorter one waits for a day.
        session.with_host(Host::record_policy)?;
        session.amend(&self.backup(id)?.charter.amended(user.signer(), |terms| {
            terms.keep_s = request.keep_s.unwrap_or(terms.keep_s);
            terms.max_bytes = request.max_bytes.or(terms.max_bytes).filter(|max| *max > 0);
        }))?;
        if request.shortens_now {
            session.with_host(Host::shorten_now)?;
        }
        Ok(())
    }

    /// Gives a backup a new recovery code, and with it those of the other folders in its
    /// destination. `users`: all folders of this device.
    pub fn renew_code(&self, id: &NodeId, users: &[DiskUser]) -> Result<RecoveryCode, DiskError> {
        let user_of = |backup: &Backup| users.iter().find(|user| user.key.id() == backup.folder());
        let first = self.backup(id)?;
        let code = RecoveryCode::new(&user_of(&first).ok_or(DiskError::Unknown)?.key, random()?);
        let keys = CodeKeys::of(&code);
        let renew = |id: &NodeId| {
            let user = user_of(&self.backup(id)?).ok_or(DiskError::Unknown)?;
            let session = self.session(id, user)?;
            session.amend(&self.backup(id)?.charter.with_code(&keys, user.signer()))
        };
        renew(id)?;
        // From here on, no failure may lose the code.
        let all = self.state.lock().list.backups.clone();
        let siblings = all.iter().filter(|(other, backup)| {
            *other != id
                && backup.location.destination() == first.location.destination()
                && self.attached(other).is_some()
        });
        let results = siblings.map(|(other, _)| renew(other));
        for error in
            results.chain([self.save(|list| list.codes.push(keys))]).filter_map(Result::err)
        {
            log::warn!("the new recovery code is not that of all of {}: {error}", first.name());
        }
        Ok(code)
    }
}
