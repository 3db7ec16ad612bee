//! The applier brings changes to a folder. A new file is staged, synced and renamed into place. The old file goes to the
//! history, or stays in the folder as a conflict copy; it is never overwritten or removed.

mod change;
mod export;
pub(super) mod foreign;
mod git;
mod in_use;
mod journal;
mod litter;
mod pool;
mod read_only;
mod rename;
mod stage;
mod subtree;

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use kith_folders::event::{Apply, ApplyObstacle, Event, RowUpdate};
use kith_folders::history::Fate;
use kith_folders::index::{FolderPath, Row, Stamp};
use kith_folders::status::StopReason;
use kith_os::sync::Batch;
use kith_os::{Dir, is_gone, unless_gone};
use kith_pieces::names::real;

use self::git::GitRules;
pub(super) use self::in_use::{Outgoing, Programs};
use self::journal::Planned;
pub(super) use self::journal::Unfinished;
pub(super) use self::litter::remove_tree;
use self::rename::Route;
use self::subtree::Subtrees;
use super::git::packed;
use super::partial::Partial;
use super::root::{Place, Root};
use super::site::Site;
use super::staging::{NEW, relatives};
use super::tables::{Change, StoredFile};
use crate::pieces::place::split;

/// With at least this many files or directories, one sync of the whole disk is faster than one sync for each.
const SYNC_ALL: usize = 8;
/// Consecutive changes share the lookup of their directory. After this many it is looked up again, because the user may
/// have moved it.
const USES_MAX: usize = 64;

#[derive(Debug, Default)]
struct Done {
    stamp: Option<Stamp>,
    /// The stamp of the old file, if it stays as the planned conflict copy.
    kept: Option<Stamp>,
    /// The old file, if it went to the history.
    stored: Option<StoredFile>,
    /// The record whose file was taken out of the history.
    claimed: Option<(String, u64)>,
    /// Whether the old file was renamed to the path of the next change.
    moved: bool,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("the file has changed")]
    Changed,
    #[error("{0}")]
    Refused(&'static str),
    #[error("{0} has it open")]
    InUse(String),
    #[error("a commit may need it")]
    Needed,
    #[error(transparent)]
    Disk(#[from] io::Error),
}

impl Failure {
    /// An unknown program uses the file.
    fn in_use() -> Failure {
        Failure::InUse("another program".into())
    }
}

impl From<&Failure> for ApplyObstacle {
    fn from(failure: &Failure) -> ApplyObstacle {
        match failure {
            Failure::Changed => ApplyObstacle::Changed,
            Failure::Needed => ApplyObstacle::Needed,
            Failure::Disk(error) => ApplyObstacle::Failed(super::write_error(error)),
            other => ApplyObstacle::Failed(other.to_string().as_str().into()),
        }
    }
}

/// Applies one batch of changes.
pub(super) struct Applier<'a> {
    root: Root<'a>,
    site: &'a Site,
    /// The directory [`NEW`].
    staging: Dir,
    /// Directories whose entries have changed.
    touched: BTreeSet<String>,
    /// The time of the batch, which names its directory in the history.
    at_ms: u64,
    programs: Programs,
    git: GitRules,
    /// The directory of the last change, and how many changes have used it.
    entered: Option<(Arc<Place>, usize)>,
    route: Option<Route>,
}

impl<'a> Applier<'a> {
    fn new(site: &'a Site, at_ms: u64) -> Result<Applier<'a>, Failure> {
        let root = Root::open(site).map_err(|stop| match stop {
            StopReason::RootMissing => Failure::Refused("the folder is missing"),
            StopReason::Rules(why) | StopReason::Disk(why) => Failure::Disk(io::Error::other(why)),
        })?;
        let staging = site.own_of(&root.top.dir)?.child_or_new(NEW.as_bytes(), true)?;
        Ok(Applier {
            root,
            site,
            staging,
            touched: BTreeSet::new(),
            at_ms,
            programs: Programs::default(),
            git: GitRules::default(),
            entered: None,
            route: None,
        })
    }

    /// Applies changes, and returns the events for the core. The rows are in the index when this returns.
    pub fn run(site: &Site, changes: Vec<Apply>) -> Vec<Event> {
        let _applying = site.applying.lock();
        let at_ms = changes.iter().map(|change| change.at_ms).max().unwrap_or_default();
        changes.iter().for_each(|change| relatives::note_deletion(site, change));
        let mut planned: Vec<Planned> =
            changes.into_iter().map(|change| site.unfinished.lock().plan(change)).collect();
        let results = match Applier::new(site, at_ms) {
            Ok(mut applier) => {
                applier.git.prepare(&applier.root, &mut planned);
                applier.apply_all(&planned)
            }
            Err(why) => planned.iter().map(|_| Err(ApplyObstacle::from(&why))).collect(),
        };
        planned.iter().for_each(|planned| site.partials.release(&planned.change.path));
        // New rules must reach the core before it goes on with the files that they cover.
        site.observe_changes();
        site.follow_received_indexes(planned.iter().map(|one| &*one.change.path));
        let conditions = site
            .inspect()
            .ok()
            .map(|(_, conditions)| Event::Conditions { folder: site.id, conditions });
        let events = planned.into_iter().zip(results).map(|(Planned { change, .. }, result)| {
            let Apply { folder, path, .. } = change;
            match result {
                Ok(Done { stamp, kept, .. }) => Event::Applied { folder, path, stamp, kept },
                Err(why) => Event::NotApplied { folder, path, why },
            }
        });
        conditions.into_iter().chain(events).collect()
    }

    fn apply_all(&mut self, planned: &[Planned]) -> Vec<Result<Done, ApplyObstacle>> {
        if let Err(error) = self.write_journal(planned) {
            // The changes are made even without the journal. On a full disk, for example, files can still be deleted.
            log::debug!("applying changes without a journal: {error}");
        }
        if let Err(error) = self.site.expect_changes(planned.iter().map(|one| &*one.change.path)) {
            log::debug!("changes of the ignore rules are admitted one by one: {error}");
        }
        let synced = self.sync_staged(planned);
        let mut results: Vec<Result<Done, ApplyObstacle>> = Vec::with_capacity(planned.len());
        let mut subtrees = Subtrees::new(planned);
        let mut changes = planned.iter().zip(synced).peekable();
        while let Some((planned, synced)) = changes.next() {
            if let Some(moved) = subtrees.rename(self, results.len()) {
                changes.nth(moved.len() - 2);
                results.extend(moved.into_iter().map(Ok));
                continue;
            }
            if let Some((next, _)) = changes.peek()
                && let Some(both) = self.rename(&planned.change, &next.change)
            {
                results.extend(both);
                changes.next();
                continue;
            }
            let applied = synced.map_err(Failure::Disk).and_then(|()| self.apply_or_copy(planned));
            results.push(applied.map_err(|failure| ApplyObstacle::from(&failure)));
        }
        // The index should name a file only after its directory is synced. Otherwise a loss of power could remove the
        // file, and the next scan would report it as deleted. If the sync fails, the changes count all the same: a scan
        // would index the files anyway, but as edits of this node.
        if let Err(error) = self.sync_directories() {
            log::error!("cannot sync {}: {error}", self.site.root.display());
        }
        let applied =
            planned.iter().zip(&results).filter(|(planned, _)| planned.change.export.is_none());
        let rows = applied.filter_map(|(planned, result)| {
            Some(self.rows(&planned.change, result.as_ref().ok()?))
        });
        let saved = self.site.save(rows.flatten().collect(), None);
        // Until the rows are saved, the journal shows which files came from other members.
        self.site.unfinished.lock().keep_unsaved(saved.is_err().then_some(planned));
        if let Err(error) = self.write_journal(&[]) {
            log::debug!("cannot remove an outdated journal, which is harmless: {error}");
        }
        results
    }

    /// The rows with which the index records a change.
    fn rows(&self, change: &Apply, done: &Done) -> Vec<Change> {
        let put = |path: &FolderPath, row: &Row, stamp: Option<Stamp>| {
            Change::new(
                path.clone(),
                RowUpdate::Put(Row { stamp, ..row.clone() }),
                change.at_ms,
                self.site.age_ms(),
            )
        };
        let beside = change
            .keep
            .as_ref()
            .filter(|_| done.kept.is_some())
            .map(|(path, row)| put(path, row, done.kept));
        let here = put(&change.path, &change.row, done.stamp);
        beside
            .into_iter()
            .chain([Change {
                fate: Some(if done.moved { Fate::Moved } else { change.fate }),
                stored: done.stored,
                claimed: done.claimed.clone(),
                ..here
            }])
            .collect()
    }

    /// Syncs the staged files before they are renamed to their paths.
    fn sync_staged(&self, planned: &[Planned]) -> Vec<io::Result<()>> {
        let partial = |planned: &Planned| {
            let partial = self
                .site
                .partials
                .get(&planned.change.path, planned.change.row.kind().content()?)?;
            partial.claim.is_none().then_some(partial)
        };
        let partials: Vec<_> = planned.iter().map(partial).collect();
        let all = if partials.iter().flatten().count() >= SYNC_ALL {
            self.sync_file_system()
        } else {
            Ok(false)
        };
        let mut batch = Batch::default();
        let mut sync = |partial: &Partial| match &all {
            Ok(true) if !partial.is_written_early() => Ok(()),
            Ok(_) => self.staging.open_file(&partial.name)?.sync_in(&mut batch),
            Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
        };
        let mut results: Vec<_> = partials
            .into_iter()
            .map(|partial| partial.map_or(Ok(()), |partial| sync(&partial)))
            .collect();
        if let Err(error) = batch.finish() {
            results.fill_with(|| Err(io::Error::new(error.kind(), error.to_string())));
        }
        results
    }

    /// Returns false if the file system cannot be synced as a whole. A lost write is reported only once, and may be in any
    /// partial file. So after an error all downloads begin again, from what is really on the disk.
    fn sync_file_system(&self) -> io::Result<bool> {
        self.staging.sync_file_system().inspect_err(|_| {
            for name in self.site.partials.names() {
                match self.staging.open_file(&name) {
                    Ok(file) => file.drop_cached(),
                    Err(error) => log::debug!("a partial file has no cached data to drop: {error}"),
                }
            }
            self.site.partials.release_all();
        })
    }

    fn sync_directories(&mut self) -> io::Result<()> {
        let touched = std::mem::take(&mut self.touched);
        let all = touched.len() >= SYNC_ALL && self.sync_file_system()?;
        let mut batch = Batch::default();
        for path in touched {
            // A directory that is gone has nothing to sync.
            if let Some(place) =
                unless_gone(self.root.place(&path))?.filter(|place| place.submounted || !all)
            {
                place.dir.sync_in(&mut batch)?;
            }
        }
        batch.finish()
    }

    /// Removes these directories if they are empty.
    pub fn prune(site: &Site, directories: &[FolderPath]) {
        let _applying = site.applying.lock();
        // A folder that cannot be opened is stopped by its next scan.
        let Ok(root) = Root::open(site) else { return };
        for path in directories.iter().filter(|path| !root.conditions.filter.skips(path, true)) {
            let (above, name) = split(path);
            let remove = || {
                let place = root.place(above)?;
                let _opened = read_only::Opened::of(&place.dir)?;
                Ok(!packed::fills(site, path)? && place.dir.remove_dir(&real(name))?)
            };
            match remove()
                .and_then(|removed| Ok(removed || litter::sweep(&root, path)? && remove()?))
            {
                Err(error) if !is_gone(&error) => {
                    log::warn!(
                        "cannot remove the empty directory {}: {error}",
                        site.path(path).display()
                    )
                }
                _ => {}
            }
        }
    }
}
