//! Adds, finds, moves and leaves folders, and changes their options.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::io::{self, ErrorKind};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use kith_folders::filter::{Ignoring, Selection};
use kith_folders::index::FolderPath;
use kith_folders::scan::ScanConditions;
use kith_folders::state::{DamageState, FolderState};
use kith_folders::status::StopReason;
use kith_folders::switches::{SwitchChanges, Switches};
use kith_folders::{FOLDERS_MAX, FolderId, FolderKey};
use kith_os::{Dir, canonical, is_writable, name, path_bytes, private, rename, unless_gone};
use kith_pieces::names::{check_path, portable_path};

use super::FolderStore;
use super::guard::{MARKER, Privacy, marker_text, read_marker, resolved, write_marker};
use super::root::holds_state;
use super::site::{BackupOptions, Options, Site, detached_home};
use super::tables::{Folder, Item};
use crate::database::{DbError, encode};
use crate::unix_ms;

/// Maximum number of excluded and included paths of a folder.
pub(super) const EXCLUDED_MAX: usize = 4_096;

/// Why a request about a folder is refused. Nothing has changed.
#[derive(Debug, thiserror::Error)]
pub enum AddError {
    /// The directory cannot be used.
    #[error("{} cannot be used: {source}", path.display())]
    Unusable { path: PathBuf, source: io::Error },
    #[error("the daemon cannot find the directory {}", .0.display())]
    Missing(PathBuf),
    /// The directory is in a folder, or has a folder in it.
    #[error("{} is inside a synced folder, or contains one: {}", path.display(), other.display())]
    Nested {
        /// The directory.
        path: PathBuf,
        /// The folder.
        other: PathBuf,
    },
    /// The directory belongs to kith.
    #[error("{} holds kith's own state or configuration, which is never synced", .0.display())]
    Private(PathBuf),
    /// The directory has the marker of another folder.
    #[error(
        "{0} is marked as another folder. To sync with its members again, join it with the ticket that one of them \
         prints; to start a new folder, first delete {0}/.kith/folder"
    )]
    Marked(String),
    /// The directory for another device's folder has files.
    #[error(
        "{} is not empty, and its files would be sent to all members. Choose another directory, or add --merge",
        .0.display()
    )]
    NotEmpty(PathBuf),
    /// This node has the folder already.
    #[error("this folder is already synced here, at {}", .0.display())]
    Here(PathBuf),
    #[error("the limit of {FOLDERS_MAX} folders is reached")]
    Full,
    /// No folder has this name or path.
    #[error("there is no folder {0}")]
    Unknown(String),
    /// Several folders have this name.
    #[error("several folders have this name; use its path")]
    Ambiguous,
    /// The path cannot be in a folder.
    #[error("this path is never synced")]
    BadPath,
    /// The target of a move exists.
    #[error("{} exists, and is not a copy of this folder with its .kith directory", .0.display())]
    Occupied(PathBuf),
    /// The target of a move is on another file system.
    #[error(
        "it is on another file system. Pause the folder, move its directory there including .kith, repeat this command \
         and resume the folder"
    )]
    OtherDisk,
    /// The root itself cannot be excluded.
    #[error("this is the whole folder; name paths in it, or pause or leave it instead")]
    WholeFolder,
    /// The path is not excluded.
    #[error("it is not excluded or withheld; ignore rules are changed in .kithignore")]
    NotExcluded,
    /// A directory above the path is withheld.
    #[error("{0} is kept private as a whole; include that first")]
    WithheldAbove(String),
    /// Freeing the path would publish its files.
    #[error(
        "{0} is excluded or private, and its files here would be sent; to remove those that a member has, use exclude --free"
    )]
    WouldPublish(String),
    /// A pattern may have matched an exclusion.
    #[error("{0} is excluded; to end that exclusion, free this path alone")]
    ExcludedAmong(String),
    /// Too many paths are excluded.
    #[error(
        "the limit of {EXCLUDED_MAX} excluded, included and freed paths is reached; name their directory instead"
    )]
    TooManyExcluded,
    /// The list of folders cannot be written.
    #[error(transparent)]
    Database(#[from] DbError),
}

#[derive(Clone, Debug)]
pub struct NewFolder {
    pub key: FolderKey,
    pub path: PathBuf,
    /// Whether this node publishes no changes.
    pub receive_only: bool,
    /// Whether mass changes wait for confirmation.
    pub confirm_deletes: bool,
    /// Whether `.gitignore` files apply.
    pub gitignore: bool,
    /// What is kept here from the start.
    pub selection: Selection,
    /// Whether a missing directory is created.
    pub create: bool,
    /// Whether it may have files that are no copy of this folder. They are then published.
    pub merge: bool,
    /// Whether it is made for a backup. It may then be read-only.
    pub is_backup: bool,
    pub excludes_caches: bool,
    /// The folders that it may contain or lie in.
    pub may_overlap: BTreeSet<FolderId>,
}

pub(super) fn unusable(path: &Path) -> impl Fn(io::Error) -> AddError {
    move |source| AddError::Unusable { path: path.to_owned(), source }
}

impl FolderStore {
    /// Turns a directory into a folder.
    pub fn add(&self, new: &NewFolder) -> Result<Folder, AddError> {
        let _placing = self.0.placing.lock();
        let id = new.key.id();
        let path = resolved(&new.path);
        if let Some(site) = self.site(&id) {
            return Err(AddError::Here(site.root.clone()));
        }
        if self.folders().len() >= FOLDERS_MAX {
            return Err(AddError::Full);
        }
        if new.selection.len() > EXCLUDED_MAX {
            return Err(AddError::TooManyExcluded);
        }
        self.check_place(&path, &id, &new.may_overlap)?;
        if new.create {
            std::fs::create_dir_all(&path).map_err(unusable(&path))?;
        }
        let path = canonical(&path).map_err(|error| {
            if error.kind() == ErrorKind::NotFound {
                AddError::Missing(path.clone())
            } else {
                unusable(&path)(error)
            }
        })?;
        self.check_place(&path, &id, &new.may_overlap)?;
        let root = Dir::open(&path, &self.0.shared.faults).map_err(unusable(&path))?;
        if holds_state(&root).map_err(unusable(&path))? {
            return Err(AddError::Private(path));
        }
        if !new.merge && !self.is_vacant_or_copy(&root, &path, &id).map_err(unusable(&path))? {
            return Err(AddError::NotEmpty(path));
        }
        let tables = &self.0.shared.tables;
        let detached = detached_home(tables, &id).filter(|_| new.is_backup && !is_writable(&path));
        let backup =
            BackupOptions { is_detached: detached.is_some(), excludes_caches: new.excludes_caches };
        let home = match &detached {
            Some(home) => {
                private::create_dir_all(home).and_then(|()| Dir::open(home, &self.0.shared.faults))
            }
            None => Ok(root),
        };
        let home = home.map_err(unusable(&path))?;
        mark(&home, &path, &id)?;
        let name = path.file_name().unwrap_or(path.as_os_str()).to_string_lossy().into_owned();
        let folder = Folder {
            key: new.key,
            name,
            root: path_bytes(&path).to_vec(),
            receive_only: new.receive_only,
            added_ms: unix_ms(),
        };
        // A folder that was here before keeps its history, and what was kept private stays so.
        let earlier = Options::load(tables, &id)?;
        let selection = new.selection.without(&earlier.selection.excluded);
        let options = Options {
            paused: false,
            confirm_deletes: new.confirm_deletes,
            selection,
            backup,
            ..earlier
        };
        let earlier: FolderState = tables.item(&id, Item::State)?.unwrap_or_default();
        let state = FolderState { mass_changes: earlier.mass_changes, ..FolderState::joining() };
        let mut guard: super::guard::Saved = tables.item(&id, Item::Guard)?.unwrap_or_default();
        let was_trusted = std::mem::take(&mut guard.anchors).unverified().is_empty();
        let is_new = tables.item::<Options>(&id, Item::Options)?.is_none();
        let mut privacy =
            if is_new { Privacy::of_new_folder() } else { Privacy::load(tables, &id)? };
        privacy.ignoring.gitignore |= new.gitignore;
        let synced_ms = super::guard::last_synced_ms(&home).map_err(unusable(&path))?;
        let indexed_until_ms = match tables.item::<u64>(&id, Item::Generation)? {
            _ if is_new => synced_ms,
            Some(left_ms @ 1..) if left_ms == synced_ms && was_trusted => DamageState::UNTIL_LEFT,
            _ => 0,
        };
        let items = [
            (Item::Health, encode(&DamageState { indexed_until_ms, ..DamageState::default() })),
            (Item::State, encode(&state)),
            (Item::Safety, encode(&state.safety)),
            (Item::PendingRenames, encode(&state.pending_renames)),
            (Item::Emptied, encode(&state.emptied)),
            super::tables::named_item(&state),
            (Item::Guard, encode(&guard)),
            (Item::Privacy, encode(&privacy)),
            (Item::WorkTrees, encode(&BTreeMap::<String, BTreeSet<String>>::new())),
            (Item::SyncsRecords, encode(&true)),
            (Item::Generation, encode(&0u64)),
        ];
        tables.put_folder(&folder, &[&options.items()[..], &items].concat())?;
        self.install(folder)
    }

    pub(super) fn install(&self, folder: Folder) -> Result<Folder, AddError> {
        let site = Site::load(folder.clone(), Arc::clone(&self.0.shared))?;
        self.0.sites.write().insert(site.id, Arc::new(site));
        Ok(folder)
    }

    /// The other folders that a directory contains or lies in, with their roots. This does not
    /// block.
    pub fn overlapping(&self, path: &Path, own: Option<FolderId>) -> Vec<(FolderId, PathBuf)> {
        let others = self.sites().into_iter().filter(|site| Some(site.id) != own);
        let roots = others.map(|site| (site.id, site.real_root.lock().clone()));
        roots.filter(|(_, other)| path.starts_with(other) || other.starts_with(path)).collect()
    }

    /// Checks that a directory overlaps with no other folders than these, and is not kith's own.
    fn check_place(
        &self,
        path: &Path,
        id: &FolderId,
        may_overlap: &BTreeSet<FolderId>,
    ) -> Result<(), AddError> {
        if self.0.shared.private.iter().any(|private| path.starts_with(resolved(private))) {
            return Err(AddError::Private(path.to_owned()));
        }
        let mut others = self.overlapping(path, Some(*id)).into_iter();
        match others.find(|(other, root)| root == path || !may_overlap.contains(other)) {
            Some((_, other)) => Err(AddError::Nested { path: path.to_owned(), other }),
            None => Ok(()),
        }
    }

    pub(super) fn stop_watching(&self, site: &Site) {
        self.0.shared.watcher.forget(&site.root);
        // The other folder has used some of those watches.
        if !self.overlapping(&site.root, Some(site.id)).is_empty() {
            self.0.shared.watcher.ask_for_scans();
        }
    }

    /// Forgets a folder. Its files and their history stay.
    pub fn remove(&self, id: &FolderId) -> Result<(), DbError> {
        self.0.shared.tables.leave_folder(id, unix_ms())?;
        let Some(site) = self.0.sites.write().remove(id) else {
            return Ok(());
        };
        self.stop_watching(&site);
        if site.open_marked().is_ok()
            && let Err(error) = site.open_own("", false).and_then(|own| own.remove_file(MARKER))
        {
            log::warn!("cannot remove the marker of a folder that was left: {error}");
        }
        Ok(())
    }

    /// The folder that has this name or contains this absolute path, and the path in it. The path need not exist, and
    /// links inside the folder are not followed.
    pub fn find(&self, name_or_path: &Path) -> Result<(Folder, FolderPath), AddError> {
        let sites = self.sites();
        let unknown = || AddError::Unknown(name_or_path.display().to_string());
        if !name_or_path.is_absolute() {
            let mut named =
                sites.iter().filter(|site| Path::new(&site.folder.name) == name_or_path);
            let site = named.next().ok_or_else(unknown)?;
            return if named.next().is_none() {
                Ok((site.folder.clone(), "".into()))
            } else {
                Err(AddError::Ambiguous)
            };
        }
        let roots: Vec<(PathBuf, &Site)> = sites
            .iter()
            .flat_map(|site| {
                [site.root.clone(), site.real_root.lock().clone()].map(|root| (root, &**site))
            })
            .collect();
        let containing = |path: &Path| {
            let around = roots.iter().filter(|(root, _)| path.starts_with(root));
            around.max_by_key(|(root, _)| root.as_os_str().len())
        };
        let mut path = PathBuf::new();
        // The names below a root. They may be ones that this system's paths cannot hold.
        let mut names: Vec<&OsStr> = Vec::new();
        for component in name_or_path.components() {
            match component {
                Component::Normal(name) if containing(&path).is_some() => names.push(name),
                Component::ParentDir if names.pop().is_some() => {}
                Component::ParentDir => _ = path.pop(),
                other => path.push(other),
            }
            if containing(&path).is_none() && !roots.iter().any(|(root, _)| root.starts_with(&path))
            {
                path = resolved(&path);
            }
        }
        // The names may lead into a folder inside that one.
        let mut names = &names[..];
        while let Some((name, rest)) = names.split_first()
            && leads_to_root(&roots, &path, names)
        {
            path.push(name);
            names = rest;
        }
        let (root, site) = containing(&path).ok_or_else(unknown)?;
        let below =
            path.strip_prefix(root).map_err(|_| unknown())?.iter().chain(names.iter().copied());
        let names =
            site.spell(below.map(|name| name::of_relative(name.as_ref()).into_owned()).collect());
        let inside = portable_path(&names.join(&b'/')).map_err(|_| AddError::BadPath)?;
        if !inside.is_empty()
            && (check_path(&inside).is_err()
                || site.guard.lock().conditions().filter.is_private(&inside))
        {
            return Err(AddError::BadPath);
        }
        Ok((site.folder.clone(), inside.into()))
    }

    pub(super) fn existing(&self, id: &FolderId) -> Result<Arc<Site>, AddError> {
        self.site(id).ok_or_else(|| AddError::Unknown("any more".to_owned()))
    }

    /// Moves a folder's directory, or points the folder at a copy. The folder must be opened again afterwards.
    pub fn relocate(
        &self,
        id: &FolderId,
        to: &Path,
        may_overlap: &BTreeSet<FolderId>,
    ) -> Result<Folder, AddError> {
        let site = self.existing(id)?;
        let to = resolved(to);
        let _applying = site.applying.lock();
        let _placing = self.0.placing.lock();
        self.check_place(&to, id, may_overlap)?;
        let from = resolved(&site.root);
        let target = unless_gone(Dir::open(&to, &self.0.shared.faults)).map_err(unusable(&to))?;
        let marker = target.as_ref().map(read_marker).transpose().map_err(unusable(&to))?.flatten();
        let exists = target.is_some();
        drop(target);
        // A read-only directory has no marker, and is often replaced by a later snapshot.
        let renames =
            if site.detached.is_some() { !exists } else { marker != Some(marker_text(id)) };
        if renames {
            if site.open_marked().is_err() {
                return Err(if exists { AddError::Occupied(to) } else { AddError::Missing(to) });
            }
            // This replaces an empty directory, and fails for anything else.
            rename::replace(&from, &to).map_err(|error| match error.kind() {
                ErrorKind::CrossesDevices => AddError::OtherDisk,
                ErrorKind::DirectoryNotEmpty
                | ErrorKind::AlreadyExists
                | ErrorKind::NotADirectory => AddError::Occupied(to.clone()),
                ErrorKind::NotFound => AddError::Missing(to.parent().unwrap_or(&to).to_owned()),
                _ => unusable(&to)(error),
            })?;
        }
        let folder = Folder { root: path_bytes(&to).to_vec(), ..site.folder.clone() };
        if let Err(error) =
            site.tables().put_folder(&folder, &[(Item::Age, encode(&site.age_ms()))])
        {
            if renames {
                rename::replace(&to, &from).map_err(unusable(&from))?;
            }
            return Err(error.into());
        }
        self.stop_watching(&site);
        self.install(folder)
    }

    /// Stops waiting for a missing root or file system, before the user's decision is carried out. Returns whether the
    /// root was created; the folder must then be opened again.
    pub fn give_up_waiting(&self, id: &FolderId) -> Result<bool, AddError> {
        let site = self.existing(id)?;
        let missing = matches!(site.open_marked(), Err(StopReason::RootMissing));
        if missing {
            std::fs::create_dir_all(&site.root).map_err(unusable(&site.root))?;
            let home = site.open_root().and_then(|root| site.home(&root));
            mark(&home.map_err(unusable(&site.root))?, &site.root, id)?;
        }
        site.change_anchors(|anchors, _| {
            if missing {
                anchors.distrust_root();
            }
            anchors.give_up_mounts();
            true
        });
        Ok(missing)
    }

    pub fn options(&self, id: &FolderId) -> Options {
        self.site(id).map(|site| site.options.lock().clone()).unwrap_or_default()
    }

    /// Changes the options of a folder. Nothing changes unless they are saved.
    pub fn set_options(
        &self,
        id: &FolderId,
        change: impl FnOnce(&mut Options),
    ) -> Result<(), AddError> {
        Ok(self.existing(id)?.change_options(change)?)
    }

    /// This does not block.
    pub fn switches(&self, id: &FolderId) -> Switches {
        self.site(id).map(|site| site.switches()).unwrap_or_default()
    }

    /// Returns the new conditions for scans, if what is ignored was set.
    pub fn set_switches(
        &self,
        id: &FolderId,
        changes: SwitchChanges,
    ) -> Result<Option<Arc<ScanConditions>>, AddError> {
        let switches = self.switches(id).with(changes);
        self.set_options(id, |options| {
            options.switches = switches;
            options.confirm_deletes = switches.confirm_deletes;
            options.backup.excludes_caches = switches.exclude_caches;
        })?;
        let SwitchChanges { gitignore, ignore_litter, .. } = changes;
        // A member may have set `gitignore` meanwhile.
        let change = |ignoring: &mut Ignoring| {
            ignoring.gitignore = gitignore.unwrap_or(ignoring.gitignore);
            ignoring.litter = ignore_litter.unwrap_or(ignoring.litter);
        };
        gitignore.or(ignore_litter).map(|_| self.set_ignoring(id, change)).transpose()
    }

    /// Changes what a folder ignores besides its rules. Nothing changes unless it is saved.
    pub(super) fn set_ignoring(
        &self,
        id: &FolderId,
        change: impl FnOnce(&mut Ignoring),
    ) -> Result<Arc<ScanConditions>, AddError> {
        Ok(self.existing(id)?.set_ignoring(change)?)
    }

    /// Follows another member's choice whether git's rules apply.
    pub fn follow_gitignore(
        &self,
        id: &FolderId,
        applies: bool,
    ) -> Result<Arc<ScanConditions>, AddError> {
        Ok(self.existing(id)?.follow_gitignore(applies)?)
    }
}

/// Whether a root is below a directory, on the way that these names take from there.
fn leads_to_root(roots: &[(PathBuf, &Site)], directory: &Path, names: &[&OsStr]) -> bool {
    let mut below = roots.iter().filter_map(|(root, _)| root.strip_prefix(directory).ok());
    below.any(|way| !way.is_empty() && names.starts_with(&Vec::from_iter(way)))
}

/// Gives a directory the marker of a folder, unless it has another's.
fn mark(root: &Dir, path: &Path, id: &FolderId) -> Result<(), AddError> {
    match read_marker(root).map_err(unusable(path))? {
        None => write_marker(root, id).map_err(unusable(path)),
        Some(marker) if marker == marker_text(id) => Ok(()),
        Some(_) => Err(AddError::Marked(path.display().to_string())),
    }
}
