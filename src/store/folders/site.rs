//! One folder on this machine: what its scanner, applier and history share.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use kith_folders::event::RowUpdate;
use kith_folders::filter::{Ignoring, Selection};
use kith_folders::git::GitDirs;
use kith_folders::safety::Safety;
use kith_folders::state::FolderState;
use kith_folders::switches::Switches;
use kith_folders::{FolderId, OWN_DIRECTORY};
use kith_mesh::NodeId;
use kith_os::watch::Watcher;
use kith_os::{Activity, Dir, Faults, Op};
use kith_pieces::names::{portable_path, real};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::applier::Unfinished;
use super::editors::Editors;
use super::git::local::Hidden;
use super::git::packed::LastPacked;
use super::git::private::PrivateIds;
use super::guard::{Guard, resolved};
use super::history::{History, HistoryState};
use super::listers::Listers;
use super::mapped::MappedFiles;
use super::partial::Partials;
use super::root::Abilities;
use super::scanner::Rewrites;
use super::skipped::Skipped;
use super::snapshots::SnapshotState;
use super::tables::{Change, Folder, Item, Tables, named_item};
use super::vanished::Vanished;
use crate::boot_ms;
use crate::database::{DbError, encode};
use crate::paths;

/// The user's choices for a folder on this machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Options {
    pub paused: bool,
    /// Whether mass changes wait for confirmation.
    pub confirm_deletes: bool,
    /// The size cap of the history; 0 for the default.
    pub history_max_bytes: u64,
    /// What is kept here.
    pub selection: Selection,
    /// Whether each exclusion was made to free space. Version 0.5 did not save that.
    #[serde(skip)]
    pub frees_space: BTreeMap<String, bool>,
    #[serde(skip)]
    pub backup: BackupOptions,
    /// Read them with [`Site::switches`].
    #[serde(skip)]
    pub(super) switches: Switches,
}

/// The options of a folder that exists for its backups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupOptions {
    /// Whether [`OWN_DIRECTORY`] is in the state directory, because the root is read-only.
    pub is_detached: bool,
    /// Whether `~/.cache` and the directories with a `CACHEDIR.TAG` are left out.
    pub excludes_caches: bool,
}

impl Options {
    pub(super) fn load(tables: &Tables, id: &FolderId) -> Result<Options, DbError> {
        let mut options: Options = tables.item(id, Item::Options)?.unwrap_or_default();
        let Selection { included, on_demand, excluded, freed } = &mut options.selection;
        (*on_demand, *included) = tables.item(id, Item::Selection)?.unwrap_or_default();
        (*freed, options.frees_space) = tables.item(id, Item::Freed)?.unwrap_or_default();
        options.backup = tables.item(id, Item::Backup)?.unwrap_or_default();
        options.switches = tables.json_item(id, Item::Switches)?.unwrap_or_default();
        // An older version may have excluded a path since.
        included.retain(|path| !excluded.contains(path));
        freed.retain(|path| !excluded.contains(path) && !included.contains(path));
        Ok(options)
    }

    /// The items that must be saved together.
    pub(super) fn items(&self) -> [(Item, Vec<u8>); 5] {
        let Selection { included, on_demand, freed, .. } = &self.selection;
        [
            (Item::Options, encode(self)),
            (Item::Selection, encode(&(on_demand, included))),
            (Item::Freed, encode(&(freed, &self.frees_space))),
            (Item::Backup, encode(&self.backup)),
            (Item::Switches, serde_json::to_vec(&self.switches).expect("it has only booleans")),
        ]
    }
}

/// What all folders of a node share.
#[derive(Debug)]
pub(super) struct Shared {
    pub tables: Tables,
    pub watcher: Watcher,
    pub faults: Faults,
    /// kith's own state and configuration, which no folder may sync.
    pub private: Vec<PathBuf>,
    pub listers: Listers,
    pub mapped: MappedFiles,
    /// This node. While it is unknown, no file counts as another node's.
    pub me: OnceLock<NodeId>,
}

/// A folder on this machine. It holds no file open, so that its disk can be unmounted.
#[derive(Debug)]
pub(super) struct Site {
    pub id: FolderId,
    pub folder: Folder,
    pub root: PathBuf,
    /// The directory that has [`OWN_DIRECTORY`], if that is not the root.
    pub detached: Option<PathBuf>,
    /// `root` with its links resolved, when its own lane last looked. Other folders must not wait for this disk.
    pub real_root: Mutex<PathBuf>,
    pub shared: Arc<Shared>,
    /// The calls on its disk.
    pub activity: Arc<Activity>,
    pub options: Mutex<Options>,
    /// Held while they are saved, for which their readers must not wait.
    saving_options: Mutex<()>,
    pub guard: Mutex<Guard>,
    /// The device of the root, and what it can do. Finding that out may write to it.
    pub abilities: Mutex<Option<(u64, Abilities)>>,
    /// Held while changes are applied, until their rows are saved. A scan waits for it first, so that it never compares
    /// the disk with an index that lags behind.
    pub applying: Mutex<()>,
    pub unfinished: Mutex<Unfinished>,
    /// Set once the files are back that an earlier run has left aside while it freed them.
    pub recovered: OnceLock<()>,
    pub partials: Partials,
    pub history: HistoryState,
    pub skipped: Skipped,
    /// Files that were saved at excluded paths.
    pub unselected: Skipped,
    /// The files in each path that was excluded to free its space.
    pub unfreed: Mutex<BTreeMap<String, Safety>>,
    /// The space that was usable when a file last did not fit.
    pub usable_bytes: Mutex<u64>,
    pub snapshots: SnapshotState,
    pub packed: LastPacked,
    pub hidden: Hidden,
    pub private_ids: PrivateIds,
    pub vanished: Mutex<Vanished>,
    pub editors: Editors,
    pub rewrites: Rewrites,
    /// The first withheld paths. Reading this never waits for the disk, as the guard may.
    pub withheld: Mutex<Vec<String>>,
    /// The first of them at which the last full scan has found something.
    pub occupied: Mutex<Vec<String>>,
    /// The guard's options. Reading this never waits either.
    pub ignoring: Mutex<Ignoring>,
    /// Which paths are git's. It changes under the lock of the guard.
    pub git: Mutex<Arc<GitDirs>>,
    /// The folder's running time when this was made, and the machine's.
    age_at_start: (u64, u64),
}

/// Opens a directory below another. `make`: whether missing directories are created, and if so, whether they are private.
pub(crate) fn descend(mut dir: Dir, path: &str, make: Option<bool>) -> io::Result<Dir> {
    for name in path.split('/').filter(|name| !name.is_empty()).map(real) {
        dir = match make {
            Some(private) => dir.child_or_new(&name, private)?,
            None => dir.child(&name)?,
        };
    }
    Ok(dir)
}

/// Where a folder with a read-only root has its [`OWN_DIRECTORY`]. None without a state directory.
pub(super) fn detached_home(tables: &Tables, id: &FolderId) -> Option<PathBuf> {
    Some(tables.directory()?.join("read-only").join(data_encoding::HEXLOWER.encode(&id.0)))
}

/// The listed name of the file that `name` opens, if that is another one.
fn listed_alias(dir: &Dir, name: &[u8]) -> io::Result<Option<Vec<u8>>> {
    let id = dir.stat(name)?.id();
    let listed = dir.list()?;
    if listed.iter().any(|other| other == name) {
        return Ok(None);
    }
    // Some FUSE file systems give each spelling its own id.
    let lowercase = |name: &[u8]| String::from_utf8_lossy(name).to_lowercase();
    let by_case = listed.iter().find(|other| lowercase(other) == lowercase(name));
    let by_id = || listed.iter().find(|other| dir.stat(other).is_ok_and(|meta| meta.id() == id));
    Ok(by_case.or_else(by_id).cloned())
}

impl Site {
    /// How long this run of the daemon has had the folder.
    pub fn running_for(&self) -> Duration {
        Duration::from_millis(boot_ms().saturating_sub(self.age_at_start.1))
    }

    pub fn load(folder: Folder, shared: Arc<Shared>) -> Result<Site, DbError> {
        let id = folder.key.id();
        let tables = &shared.tables;
        let state = tables.state(&id)?;
        let guard = Guard::load(tables, &id)?;
        let options = Options::load(tables, &id)?;
        let site = Site {
            id,
            detached: detached_home(tables, &id).filter(|_| options.backup.is_detached),
            root: folder.root(),
            real_root: Mutex::new(folder.root()),
            folder,
            activity: Arc::default(),
            options: Mutex::new(options),
            saving_options: Mutex::default(),
            ignoring: Mutex::new(guard.privacy.ignoring),
            guard: Mutex::new(guard),
            abilities: Mutex::default(),
            applying: Mutex::default(),
            unfinished: Mutex::default(),
            recovered: OnceLock::new(),
            partials: Partials::default(),
            history: HistoryState::default(),
            skipped: Skipped::default(),
            unselected: Skipped::default(),
            unfreed: Mutex::default(),
            occupied: Mutex::default(),
            usable_bytes: Mutex::default(),
            snapshots: SnapshotState::default(),
            packed: LastPacked::default(),
            hidden: Hidden::default(),
            private_ids: PrivateIds::default(),
            git: Mutex::default(),
            vanished: Mutex::default(),
            editors: Editors::default(),
            rewrites: Rewrites::default(),
            withheld: Mutex::default(),
            age_at_start: (tables.item(&id, Item::Age)?.unwrap_or(0), boot_ms()),
            shared,
        };
        site.history.protect(state.protected());
        Ok(site)
    }

    pub fn tables(&self) -> &Tables {
        &self.shared.tables
    }

    pub fn git(&self) -> Arc<GitDirs> {
        Arc::clone(&self.git.lock())
    }

    /// Changes the options. Nothing changes unless they are saved.
    pub fn change_options(&self, change: impl FnOnce(&mut Options)) -> Result<(), DbError> {
        let _saving = self.saving_options.lock();
        let mut options = self.options.lock().clone();
        change(&mut options);
        self.tables().put_items(&self.id, &options.items())?;
        *self.options.lock() = options;
        Ok(())
    }

    /// The first switches have places of their own in released formats. This does not block.
    pub fn switches(&self) -> Switches {
        let Ignoring { gitignore, litter } = *self.ignoring.lock();
        let options = self.options.lock();
        let mut switches = options.switches;
        switches.confirm_deletes = options.confirm_deletes;
        switches.exclude_caches = options.backup.excludes_caches;
        (switches.gitignore, switches.ignore_litter) = (gitignore, litter);
        switches
    }

    /// For how many milliseconds daemons have run with this folder. Setting the clock does not change this.
    pub fn age_ms(&self) -> u64 {
        self.age_at_start.0 + boot_ms().saturating_sub(self.age_at_start.1)
    }

    /// The absolute path of a path in the folder.
    pub fn path(&self, path: &str) -> PathBuf {
        paths::below(&self.root, path)
    }

    /// Brings [`Site::real_root`] up to date.
    pub fn resolve_root(&self) {
        let _call = self.activity.begin(Op::Stat);
        let real = resolved(&self.root);
        *self.real_root.lock() = real;
    }

    /// Opens the root, without checking that it is this folder.
    pub fn open_root(&self) -> io::Result<Dir> {
        Dir::open(&self.root, &self.shared.faults.counted_in(self.activity.clone()))
    }

    /// Spells the names of a typed path as the disk lists them, as far as the path exists. The index only knows that
    /// spelling, but the disk may accept another case or a short name.
    pub fn spell(&self, mut names: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
        let is_exact = self.abilities.lock().is_some_and(|(_, abilities)| abilities.case);
        let is_excluded = |path: String| self.options.lock().selection.excluded.contains(&path);
        if is_exact || portable_path(&names.join(&b'/')).is_ok_and(is_excluded) {
            return names;
        }
        let mut next = self.open_root();
        for name in &mut names {
            let Ok(dir) = next else { break };
            if let Ok(Some(listed)) = listed_alias(&dir, name) {
                *name = listed;
            }
            next = dir.child(name);
        }
        names
    }

    /// The directory that has [`OWN_DIRECTORY`], given the open root.
    pub fn home(&self, root: &Dir) -> io::Result<Dir> {
        self.detached
            .as_ref()
            .map_or_else(|| root.reopen(), |home| Dir::open(home, &self.shared.faults))
    }

    /// Opens [`OWN_DIRECTORY`], given the open root.
    pub fn own_of(&self, root: &Dir) -> io::Result<Dir> {
        let home = self.detached.is_some().then(|| self.home(root)).transpose()?;
        home.as_ref().unwrap_or(root).child(OWN_DIRECTORY.as_bytes())
    }

    /// Opens a directory in [`OWN_DIRECTORY`], which must exist itself.
    pub fn open_own(&self, path: &str, make: bool) -> io::Result<Dir> {
        descend(self.own_of(&self.open_root()?)?, path, make.then_some(true))
    }

    /// Saves changes of the index and the state of the core. If this fails, the next call writes them, too.
    pub fn save(&self, changes: Vec<Change>, state: Option<&FolderState>) -> Result<(), DbError> {
        let mut items = Vec::new();
        if let Some(state) = state {
            self.history.protect(state.protected());
            items.push((Item::State, encode(state)));
            items.push((Item::Alerts, encode(&state.alerts)));
            items.push((Item::Health, encode(&state.health)));
            items.push((Item::Replicas, encode(&state.replicas)));
            items.push((Item::Copies, encode(&state.copies)));
            items.push((Item::Renames, encode(&state.renames)));
            items.push((Item::PendingRenames, encode(&state.pending_renames)));
            items.push((Item::Emptied, encode(&state.emptied)));
            items.push(named_item(state));
            if !state.removals.is_empty() {
                items.push((Item::Removals, encode(&state.removals)));
            }
        }
        if !changes.is_empty() {
            items.push((Item::Age, encode(&self.age_ms())));
            match self.advance_generation() {
                Ok(generation) => items.push((Item::Generation, encode(&generation))),
                // A backup of this moment is then not recognised by its generation, but nothing else is lost.
                Err(error) => {
                    log::debug!("cannot advance the generation of {}: {error}", self.root.display())
                }
            }
        }
        History(self).recording(&changes);
        let parks = changes.iter().any(|change| matches!(change.update, RowUpdate::Park));
        let saved = self.tables().save(&self.id, changes, items);
        // Counted afterwards, so that no state has the new number and the old rows.
        if parks {
            self.count_exclusion();
        }
        saved
    }
}
