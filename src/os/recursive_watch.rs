//! Watches whole trees with the `notify` crate: ReadDirectoryChangesW on Windows, FSEvents on macOS. A watch for each
//! directory would keep its parents from being renamed on Windows.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use notify::event::ModifyKind;
use notify::{Event, EventKind, RecommendedWatcher, RecursiveMode, Watcher};
use parking_lot::Mutex;

use crate::sys::fs::name::may_be_short;
use crate::watch::Inbox;
use crate::{Meta, path_bytes};

#[derive(Debug, Default)]
struct Watched {
    /// The roots whose watches work, with the ids that they had when the watches began.
    roots: BTreeMap<PathBuf, (u64, u64)>,
    /// The directories whose changes are of interest.
    directories: BTreeSet<PathBuf>,
}

#[derive(Debug)]
struct Shared {
    watched: Mutex<Watched>,
    inbox: Arc<Inbox>,
}

#[derive(Debug)]
pub(crate) struct Backend {
    /// Calls of a watcher wait for its thread, so they must not be made while [`Shared::watched`] is locked.
    watchers: Mutex<BTreeMap<PathBuf, RecommendedWatcher>>,
    shared: Arc<Shared>,
}

impl Backend {
    pub(crate) fn new(inbox: Arc<Inbox>) -> Backend {
        Backend {
            watchers: Mutex::default(),
            shared: Arc::new(Shared { watched: Mutex::default(), inbox }),
        }
    }

    pub(crate) fn watch(&self, directory: &Path, root: bool) -> io::Result<()> {
        self.shared.watched.lock().directories.insert(directory.to_owned());
        if !root {
            return Ok(());
        }
        let mut watchers = self.watchers.lock();
        let id = Meta::of_target(directory)?.id();
        if self.shared.watched.lock().roots.insert(directory.to_owned(), id) == Some(id) {
            return Ok(());
        }
        watchers.remove(directory);
        let watcher = self.start(directory).inspect_err(|_| self.shared.invalidate(directory))?;
        watchers.insert(directory.to_owned(), watcher);
        Ok(())
    }

    fn start(&self, root: &Path) -> io::Result<RecommendedWatcher> {
        let shared = Arc::clone(&self.shared);
        let own_root = root.to_owned();
        let started = notify::recommended_watcher(move |event| shared.receive(&own_root, event))
            .and_then(|mut watcher| {
                watcher.watch(root, RecursiveMode::Recursive).map(|()| watcher)
            });
        started.map_err(|error| match error.kind {
            notify::ErrorKind::Io(error) => error,
            notify::ErrorKind::PathNotFound => ErrorKind::NotFound.into(),
            _ => io::Error::other(error),
        })
    }

    pub(crate) fn forget(&self, top: &Path) {
        let mut watchers = self.watchers.lock();
        watchers.retain(|root, _| !root.starts_with(top));
        let mut watched = self.shared.watched.lock();
        watched.roots.retain(|root, _| !root.starts_with(top));
        let below =
            watched.directories.range(top.to_owned()..).take_while(|path| path.starts_with(top));
        for directory in below.cloned().collect::<Vec<PathBuf>>() {
            watched.directories.remove(&directory);
        }
    }
}

impl Shared {
    /// Makes the next scan of a root watch it again.
    fn invalidate(&self, root: &Path) {
        self.watched.lock().roots.remove(root);
    }

    fn receive(&self, root: &Path, event: notify::Result<Event>) {
        match event {
            Ok(event) if event.need_rescan() => self.inbox.note(root.to_owned(), |_| {}),
            Ok(event) => event.paths.iter().for_each(|path| self.note(root, path, event.kind)),
            Err(error) => {
                log::debug!("the watch of {} has failed: {error}", root.display());
                self.invalidate(root);
                self.inbox.note(root.to_owned(), |_| {});
            }
        }
    }

    fn note(&self, root: &Path, path: &Path, kind: EventKind) {
        let Ok(inside) = path.strip_prefix(root) else { return self.inbox.lose() };
        let writes = match kind {
            EventKind::Access(_) => return,
            EventKind::Modify(ModifyKind::Name(_)) | EventKind::Remove(_) => false,
            // A directory counts as modified whenever a name in it changes, which has a notice of its own.
            EventKind::Modify(_) if Meta::of_path(path).is_ok_and(|meta| meta.is_dir()) => return,
            _ => true,
        };
        if path == root {
            self.invalidate(root);
        }
        // The real name behind an 8.3 alias may be gone, so the directory that has the alias is scanned.
        let mut changed = root.to_owned();
        changed.extend(inside.iter().take_while(|name| !may_be_short(path_bytes(name.as_ref()))));
        let directory =
            if changed == path && path != root { path.parent() } else { Some(&*changed) };
        if directory.is_some_and(|directory| self.is_watched(root, directory)) {
            self.inbox.note(changed, |change| change.open = writes);
        }
    }

    fn is_watched(&self, root: &Path, directory: &Path) -> bool {
        let directories = &self.watched.lock().directories;
        // Directories are registered under their shared names, which macOS may spell differently.
        directories.contains(directory)
            || directory.strip_prefix(root).is_ok_and(|inside| {
                directories.contains(&crate::name::join(root, &crate::name::of_relative(inside)))
            })
    }
}
