//! Synced folders on this disk: their indexes, their files and their histories.
//!
//! Everything here blocks and may be called from several threads at once. All access to a folder
//! goes through [`kith_os::Dir`]. kith keeps its own files for a folder in [`OWN_DIRECTORY`]: the
//! marker that says which folder this is, its generation, files that are not complete yet, and the
//! history.
//!
//! - `guard` and `root` establish that the folder is the indexed one, and what is left out.
//! - `scanner` finds local changes. It reads a `database` as one file, and takes `snapshots` of files that are in use.
//! - `staging` collects new content in a `partial` file, where possible from a `delta`.
//! - `sources` reads what is here, and `applier` changes the folder.
//! - `history` keeps what was replaced, and `conflicts` resolves conflicts.
//! - `browsing` lists files, and `freeing` removes excluded ones. Both `walk` the disk.
//! - `tables` is the database, `site` what all of these share, and `admin` the user's commands.
//! - `offers` keeps the offers of folders, and `accept` finds a directory for one.

mod accept;
mod admin;
mod applier;
mod browsing;
mod caches;
mod conflicts;
mod consistent;
mod created;
mod database;
mod delta;
mod editors;
mod explaining;
mod freeing;
mod git;
mod guard;
mod hash;
mod held_back;
mod history;
mod leftovers;
mod listers;
mod mapped;
mod offers;
mod partial;
mod preview;
mod root;
mod rules_file;
mod scanner;
mod selecting;
mod site;
mod skipped;
mod snapshots;
mod sources;
mod spare;
mod staging;
mod stamp;
mod tables;
mod vanished;
mod walk;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kith_folders::attributes::{AttributeReport, WantedList};
use kith_folders::entry::Content;
use kith_folders::event::{
    Apply, ApplyObstacle, Event, FileState, OpenFolder, RowUpdate, Tidy, WriteError,
};
pub use kith_folders::filter::RULES_FILE;
pub use kith_folders::filter::TEMPORARY_PREFIX;
use kith_folders::history::{Cursor, HistoryPage};
use kith_folders::index::FolderPath;
use kith_folders::layout::Part;
use kith_folders::removal::{Accepted, Removed};
use kith_folders::safety::Safety;
use kith_folders::scan::{ScanConditions, ScanReport, Scope, WatchReport};
use kith_folders::state::FolderState;
use kith_folders::status::{HistoryUsage, LogEntry, StopReason};
use kith_folders::{FolderId, OWN_DIRECTORY};
use kith_mesh::NodeId;
pub use kith_os::watch::Notices;
use kith_os::watch::Watcher;
use kith_os::{CAPABILITIES, Dir, Faults, is_full, is_gone, path_from, unless_gone};
use kith_pieces::frame::Reject;
use kith_pieces::names::check_path;
use kith_pieces::sha256::{self, Method};
use parking_lot::{Mutex, RwLock};

pub use self::accept::{AcceptMode, Destination};
pub use self::admin::{AddError, NewFolder};
use self::applier::Applier;
pub use self::conflicts::{Conflict, ConflictError, MergeArea, NotText, Resolution, as_text};
pub use self::consistent::IncompleteDatabase;
pub use self::held_back::HeldBack;
use self::history::History;
pub use self::leftovers::{FoundFile, Leftovers, LostVersion, TrashedFile};
pub use self::offers::{OFFERS_FILE, OffersFile};
pub use self::preview::{Omission, Preview};
pub use self::rules_file::RulesFile;
use self::scanner::Scanner;
pub use self::selecting::Choice;
pub(crate) use self::site::descend;
pub use self::site::{BackupOptions, Options};
use self::site::{Shared, Site};
pub use self::skipped::SKIPPED_MAX;
use self::snapshots::Snapshots;
use self::sources::Opener;
use self::staging::Staging;
pub use self::staging::{Stored, UncheckedPart};
use self::tables::{Change, Item, Tables};
pub use self::tables::{FOLDERS_FILE, Folder, loss};
use super::database::DbError;
use crate::attributes::AttributeWriter;
use crate::paths;

impl Folder {
    pub fn root(&self) -> PathBuf {
        path_from(&self.root).into_owned()
    }
}

/// The folders of this node. Clones share one store.
#[derive(Clone, Debug)]
pub struct FolderStore(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    shared: Arc<Shared>,
    sites: RwLock<BTreeMap<FolderId, Arc<Site>>>,
    /// Held while a folder gets its directory, so that no two overlap unnoticed.
    placing: Mutex<()>,
}

/// What a folder leaves out, for people. Hostile text until it is escaped.
#[derive(Clone, Debug, Default)]
pub struct LeftOut {
    /// Files that cannot be synced, and why.
    pub skipped: Vec<(String, String)>,
    /// Paths that were ignored here until another member changed the rules.
    pub withheld: Vec<String>,
    /// Some of the files that were saved at excluded paths.
    pub unselected: Vec<String>,
}

impl FolderStore {
    /// Reads the list of folders from the state directory. Its file, [`FOLDERS_FILE`], is created with the first
    /// folder. Without a state directory the list is only in memory. `private`: absolute paths that no folder may sync.
    /// Also returns a line for the log if a damaged list was set aside.
    pub fn open(
        dir: Option<&Path>,
        private: Vec<PathBuf>,
        faults: Faults,
    ) -> Result<(FolderStore, Option<String>), DbError> {
        let (tables, folders, aside) = Tables::open(dir)?;
        let shared = Arc::new(Shared {
            tables,
            watcher: Watcher::default(),
            faults,
            private,
            listers: Default::default(),
            mapped: Default::default(),
            me: Default::default(),
        });
        let site = |(id, folder): (FolderId, Folder)| {
            Ok((id, Arc::new(Site::load(folder, Arc::clone(&shared))?)))
        };
        let sites = RwLock::new(folders.into_iter().map(site).collect::<Result<_, DbError>>()?);
        Ok((FolderStore(Arc::new(Inner { shared, sites, placing: Mutex::default() })), aside))
    }

    /// Says which node this is, so that its own files can be told from those of others.
    pub fn identify(&self, me: kith_mesh::NodeId) {
        self.0.shared.me.get_or_init(|| me);
    }

    /// Closes the list properly, so that it opens fast the next time.
    pub fn close(&self) {
        for site in self.sites() {
            if let Err(error) = site.tables().put_item(&site.id, Item::Age, &site.age_ms()) {
                log::debug!("old versions will be pruned later: {error}");
            }
        }
        self.0.shared.tables.close();
    }

    fn site(&self, id: &FolderId) -> Option<Arc<Site>> {
        self.0.sites.read().get(id).cloned()
    }

    fn sites(&self) -> Vec<Arc<Site>> {
        self.0.sites.read().values().cloned().collect()
    }

    fn site_or_error(&self, id: &FolderId) -> io::Result<Arc<Site>> {
        self.site(id).ok_or_else(left)
    }

    pub fn folders(&self) -> Vec<Folder> {
        self.sites().iter().map(|site| site.folder.clone()).collect()
    }

    /// Remembers nodes that may change a folder.
    pub fn remember(&self, id: &FolderId, members: &[NodeId]) -> Result<(), DbError> {
        self.0.shared.tables.put_members(id, members, true)
    }

    /// Remembers which key a member of a folder has.
    pub fn remember_key(&self, id: &FolderId, member: NodeId, writes: bool) -> Result<(), DbError> {
        self.0.shared.tables.put_members(id, &[member], writes)
    }

    /// Finishes the changes that an earlier run has begun, and returns the folder with its index.
    pub fn recall(&self, id: &FolderId) -> io::Result<OpenFolder> {
        let site = self.site_or_error(id)?;
        let tables = site.tables();
        let paused = self.options(id).paused;
        if tables.item::<Options>(id, Item::Options).map_err(io::Error::other)?.is_none()
            && let Err(error) = tables.put_item(id, Item::Options, &Options::default())
        {
            log::warn!("cannot save the options of {}: {error}", site.root.display());
        }
        site.resolve_root();
        site.partials.release_all();
        *site.abilities.lock() = None;
        site.history.reconcile_soon();
        // A folder that cannot be opened is stopped by its first scan, and recalled again when it is back.
        site.unfinished.lock().recovered = false;
        if !paused && let Err(error) = Applier::recover(&site) {
            log::debug!("interrupted changes in {} are not finished: {error}", site.root.display());
        }
        if !paused && let Err(error) = Snapshots(&site).tidy() {
            log::debug!("the snapshots in {} are taken again: {error}", site.root.display());
        }
        let read = || {
            let state = tables.state(id)?;
            let Folder { key, receive_only, .. } = site.folder;
            Ok(OpenFolder {
                key,
                name: site.folder.name.clone(),
                receive_only,
                paused,
                switches: site.switches(),
                index: tables.index(id)?,
                state,
                members: tables.members(id)?,
                readers: tables.readers(id)?,
            })
        };
        read().map_err(|error: DbError| io::Error::other(error))
    }

    /// Waits until the system reports changes. [`FolderStore::take_notices`] then returns them.
    pub fn noticed(&self) -> impl Future<Output = ()> + use<> {
        self.0.shared.watcher.changed()
    }

    /// Whether the system has reported changes in a folder that are not taken yet.
    pub fn has_notices(&self, folder: &Folder) -> bool {
        self.0.shared.watcher.has_notices(&folder.root())
    }

    /// The changes that the system has reported since the last call, as events for the core. This does not block.
    pub fn take_notices(&self) -> Vec<Event> {
        let Notices { paths: changed, lost } = self.0.shared.watcher.take();
        let noticed = |site: Arc<Site>| {
            let mut found = Vec::new();
            let mut rescan = lost;
            for (file, change) in changed
                .range(site.root.clone()..)
                .take_while(|(file, _)| file.starts_with(&site.root))
            {
                let inside = paths::shared(file.strip_prefix(&site.root).ok()?).ok();
                match inside.filter(|path| check_path(path).is_ok() && path != OWN_DIRECTORY) {
                    Some(path) => found.push((
                        path.into(),
                        WatchReport { verify: change.closed, finished: !change.open },
                    )),
                    // The root or its marker has changed, or a full scan must list a file that cannot be synced.
                    None => rescan = true,
                }
            }
            (rescan || !found.is_empty()).then(|| Event::Noticed {
                folder: site.id,
                paths: found,
                rescan,
            })
        };
        self.sites().into_iter().filter_map(noticed).collect()
    }

    /// Compares files with the index, and sends what it finds.
    pub fn scan(
        &self,
        id: &FolderId,
        number: u64,
        scope: Scope,
        paced: &BTreeSet<FolderPath>,
        reads_attributes: bool,
        mut send: impl FnMut(Event),
    ) -> Result<ScanReport, StopReason> {
        let site = self.site(id).ok_or(StopReason::RootMissing)?;
        if scope != Scope::Probe && !site.unfinished.lock().recovered {
            // A file that an interrupted change has displaced would count as deleted.
            site.inspect()?;
            return Err(StopReason::Disk("interrupted changes cannot be finished".to_owned()));
        }
        // Some scan runs every minute.
        self.0.shared.listers.expire();
        Scanner::run(&site, number, scope, paced, reads_attributes, &mut send)
    }

    /// Does [`Effect::RestoreAttributes`](kith_folders::event::Effect::RestoreAttributes).
    pub fn restore_attributes(
        &self,
        id: &FolderId,
        to: Option<&str>,
        dry_run: bool,
        wanted: &WantedList,
    ) -> AttributeReport {
        let write = || {
            let site = self.site_or_error(id)?;
            let _applying = site.applying.lock();
            let top = match to {
                // It is missing in a dry run, or if no file has arrived.
                Some(to) => unless_gone(Dir::open(&paths::from_text(to), &site.shared.faults))?,
                None => {
                    Some(site.open_marked().map_err(|stop| io::Error::other(stop.to_string()))?)
                }
            };
            let Some(top) = top.filter(|_| CAPABILITIES.modes) else {
                return Ok(AttributeReport::default());
            };
            let mut writer = AttributeWriter::new(&top, dry_run);
            writer.open_directories(&wanted.others);
            wanted.iter().for_each(|one| writer.write(&one));
            Ok(writer.report)
        };
        write().unwrap_or_else(|error: io::Error| {
            let mut report = AttributeReport::default();
            report.add_lack("", format!("attributes ({error})"));
            report
        })
    }

    /// Trusts a folder's directories again, unless its conditions have changed since `epoch`.
    pub fn trust(&self, id: &FolderId, epoch: u64) -> Option<Arc<ScanConditions>> {
        // Rows that are not saved would be compared with the disk again, and then as verified.
        let site = self.site(id).filter(|site| site.tables().save_error().is_none())?;
        Some(site.change_anchors(|anchors, conditions| {
            let current = conditions.epoch == epoch;
            if current {
                anchors.trust();
            }
            current
        }))
    }

    /// What a folder leaves out; at most 100 paths of each kind.
    pub fn left_out(&self, id: &FolderId) -> LeftOut {
        let Some(site) = self.site(id) else { return LeftOut::default() };
        LeftOut {
            skipped: site.skipped.all(&site.root),
            withheld: site.withheld.lock().clone(),
            unselected: site.unselected.all(&site.root).into_iter().map(|(path, _)| path).collect(),
        }
    }

    /// Adds the files in the paths that were excluded to free their space. This does not block.
    pub fn add_excluded_files(&self, id: &FolderId, safety: &mut Safety) {
        if let Some(site) = self.site(id) {
            site.unfreed.lock().values().for_each(|more| safety.add_excluded(more));
        }
    }

    /// The first withheld paths at which the last full scan has found something. This does not block.
    pub fn private_paths(&self, id: &FolderId) -> Vec<String> {
        self.site(id).map(|site| site.occupied.lock().clone()).unwrap_or_default()
    }

    /// The space that was usable when a file of a folder last did not fit. This does not block.
    pub fn usable_bytes(&self, id: &FolderId) -> u64 {
        self.site(id).map_or(0, |site| *site.usable_bytes.lock())
    }

    /// A [sample](kith_os::Activity::sample) of the calls on a folder's disk. It never blocks.
    pub fn activity(&self, id: &FolderId) -> [Option<u64>; 2] {
        self.site(id).map(|site| site.activity.sample()).unwrap_or_default()
    }

    /// Saves changes of the index, each with its time, and the state of the core.
    pub fn save(
        &self,
        id: &FolderId,
        rows: Vec<(FolderPath, RowUpdate, u64)>,
        state: Option<&FolderState>,
    ) -> Result<(), DbError> {
        let Some(site) = self.site(id) else { return Ok(()) };
        let age_ms = site.age_ms();
        site.save(
            rows.into_iter()
                .map(|(path, update, at_ms)| Change::new(path, update, at_ms, age_ms))
                .collect(),
            state,
        )
    }

    /// Why changes are not in the database, if some are not. The next [`FolderStore::save`] writes them, too.
    pub fn save_error(&self) -> Option<String> {
        self.0.shared.tables.save_error()
    }

    /// Prepares to fetch new content for files of a folder. Returns for each the parts that are not on this disk.
    pub fn prepare(
        &self,
        id: &FolderId,
        files: &[(FolderPath, Content)],
    ) -> Vec<io::Result<Vec<Part>>> {
        let Some(site) = self.site(id) else {
            return files.iter().map(|_| Err(left())).collect();
        };
        let staging = Staging::new(&site);
        let prepare = |(path, content): &(FolderPath, Content)| {
            // A file may stay open for days, and each attempt would read all that has arrived.
            if content.pieces() > 1 {
                Applier::check_unused(&site, path)?;
            }
            staging.prepare(path, *content)
        };
        files.iter().map(prepare).collect()
    }

    /// Forgets what was prepared for a path. This does not block.
    pub fn release(&self, id: &FolderId, path: &str) {
        if let Some(site) = self.site(id) {
            site.partials.release(path);
        }
    }

    /// Checks received parts, and writes them. This is faster for several parts together than for one by one.
    pub fn store(&self, parts: &[UncheckedPart]) -> Vec<Stored> {
        // The parts of a delta transfer are checked as the piece that they make.
        let is_checked = |part: &UncheckedPart| matches!(part.part, Part::List | Part::Piece(_));
        let bytes = Vec::from_iter(parts.iter().map(|p| if is_checked(p) { p.bytes } else { &[] }));
        let mut hashes = sha256::digests(Method::best(), &bytes).into_iter();
        let mut results = Vec::new();
        for parts in parts.chunk_by(|one, next| one.folder == next.folder) {
            let site = self.site(&parts[0].folder);
            let staging = site.as_deref().map(Staging::new);
            results.extend(parts.iter().zip(&mut hashes).map(|(part, hash)| {
                staging.as_ref().map_or(Stored::Wrong, |staging| staging.store(part, hash))
            }));
        }
        results
    }

    /// Applies changes to one folder. Their rows are in the index when this returns.
    pub fn apply(&self, id: &FolderId, changes: Vec<Apply>) -> Vec<Event> {
        let left = |Apply { folder, path, .. }: Apply| Event::NotApplied {
            folder,
            path,
            why: ApplyObstacle::Changed,
        };
        match self.site(id) {
            Some(site) => Applier::run(&site, changes),
            None => changes.into_iter().map(left).collect(),
        }
    }

    /// Removes these directories if they are empty.
    pub fn prune(&self, id: &FolderId, directories: &[FolderPath]) {
        if let Some(site) = self.site(id) {
            Applier::prune(&site, directories);
        }
    }

    /// Fills the buffer with the bytes of these parts, one after the other, from `offset` on.
    pub fn read(
        &self,
        parts: &[(FileState, Part)],
        offset: u32,
        buffer: &mut [u8],
    ) -> Result<(), Reject> {
        let sections = parts.iter().map(|part| (part, part.0.content.part_bytes(part.1) as usize));
        let mut opener = Opener::default();
        sources::for_each_section(
            sections,
            offset as usize,
            buffer,
            |(file, part), skip, buffer| {
                self.read_part(&mut opener, file, *part, skip as u32, buffer)
            },
        )
    }

    fn read_part(
        &self,
        opener: &mut Opener,
        file: &FileState,
        part: Part,
        offset: u32,
        buffer: &mut [u8],
    ) -> Result<(), Reject> {
        let site = self.site(&file.folder).ok_or(Reject::Absent)?;
        sources::read(&site, opener, file, part, offset, buffer).map_err(|error| {
            log::debug!("cannot serve {}: {error}", site.path(&file.path).display());
            if is_gone(&error) || error.kind() == io::ErrorKind::UnexpectedEof {
                Reject::Changed
            } else {
                Reject::Disk
            }
        })
    }

    /// Thins out the history and removes unused partial files and piece lists. Returns the disk use of the history, and
    /// whether the next tidying should come soon.
    pub fn tidy(&self, id: &FolderId, tidy: &Tidy) -> io::Result<(HistoryUsage, bool)> {
        let site = self.site_or_error(id)?;
        Applier::retry(&site);
        let (usage, open) = History(&site).tidy(tidy)?;
        Staging::new(&site).collect(tidy.complete)?;
        let has_spare_snapshot = Snapshots(&site).tidy()?;
        if tidy.full {
            site.tables().collect_lists(id, &site.partials.hashes()).map_err(io::Error::other)?;
        }
        Ok((usage, open || has_spare_snapshot || !site.unfinished.lock().is_empty()))
    }

    /// A page of the versions at and below a path. `member`: whether it is for another node.
    pub fn history(
        &self,
        id: &FolderId,
        path: &str,
        cursor: &Cursor,
        member: bool,
    ) -> io::Result<HistoryPage> {
        History(&*self.site_or_error(id)?).page(path, cursor, member)
    }

    /// The changes of a removed node that were on this disk before its removal.
    pub fn review(&self, id: &FolderId, removed: &Removed) -> Result<Accepted, DbError> {
        let mut accepted = Accepted::default();
        self.0.shared.tables.visit_rows_after(id, "", "", |_, row, since_ms| {
            removed.review(&row.entry, since_ms, &mut accepted);
            std::ops::ControlFlow::Continue(())
        })?;
        Ok(accepted)
    }

    /// Removes all stored versions at and below a path. Returns their number and size.
    pub fn purge(&self, id: &FolderId, path: &str, dry_run: bool) -> io::Result<(u64, u64)> {
        let site = self.site_or_error(id)?;
        spare::release(&site);
        History(&site).purge(path, dry_run)
    }

    /// The latest changes at and below a path, newest first.
    pub fn log(&self, id: &FolderId, path: &str, limit: usize) -> Result<Vec<LogEntry>, DbError> {
        self.0.shared.tables.log(id, path, limit)
    }
}

/// Describes a failed write for the core.
pub fn write_error(error: &io::Error) -> WriteError {
    WriteError { text: error.to_string(), is_full: is_full(error) }
}

fn left() -> io::Error {
    io::Error::other("the folder was left")
}

#[cfg(test)]
mod tests;
