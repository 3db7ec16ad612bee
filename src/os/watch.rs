//! Receives the system's notices of changed files. A directory is watched before it is listed. So no new file is
//! missed: it is in the list, or the system reports it.

use std::collections::BTreeMap;
use std::io;
use std::mem::take;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::sys::fs::watch::Backend;

/// Maximum number of changed paths that are noted. If more have changed, all folders are scanned instead.
const PATHS_MAX: usize = 65_536;
/// Maximum number of renames that are remembered.
#[cfg(target_os = "linux")]
const RENAMES_MAX: usize = 4_096;
/// How long a rename is remembered.
const RENAMES_KEPT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Change {
    /// A program that had the file open for writing has closed it. Only Linux reports this.
    pub closed: bool,
    /// The file was created or written to, and not closed since.
    pub open: bool,
}

/// What has changed since the last call of [`Watcher::take`].
#[derive(Debug, Default)]
pub struct Notices {
    /// Changed files, links and directories.
    pub paths: BTreeMap<PathBuf, Change>,
    /// Whether some changes are missing here, so that all folders must be scanned.
    pub lost: bool,
}

/// Collects the notices of a backend.
#[derive(Debug, Default)]
pub(crate) struct Inbox {
    notices: Mutex<Notices>,
    changed: Notify,
    /// The renamed files, by their new paths.
    renames: Mutex<BTreeMap<PathBuf, Rename>>,
}

#[derive(Debug)]
struct Rename {
    from: PathBuf,
    at: Instant,
    /// The roots of the trees that were told. One tree may lie in another.
    told: Vec<PathBuf>,
}

impl Inbox {
    /// Notes where a file has come from. That must precede the notice of its new path.
    #[cfg(target_os = "linux")]
    pub(crate) fn note_rename(&self, from: PathBuf, to: PathBuf) {
        let mut renames = self.renames.lock();
        if renames.len() >= RENAMES_MAX {
            renames.retain(|_, rename| rename.told.is_empty());
            if renames.len() >= RENAMES_MAX / 2 {
                renames.clear();
            }
        }
        renames.insert(to, Rename { from, at: Instant::now(), told: Vec::new() });
    }

    pub(crate) fn note(&self, path: PathBuf, update: impl FnOnce(&mut Change)) {
        let mut notices = self.notices.lock();
        update(notices.paths.entry(path).or_default());
        if notices.paths.len() > PATHS_MAX {
            *notices = Notices { lost: true, ..Notices::default() };
        }
        drop(notices);
        self.changed.notify_one();
    }

    /// Notes that changes were missed.
    pub(crate) fn lose(&self) {
        self.notices.lock().lost = true;
        self.changed.notify_one();
    }
}

#[derive(Debug)]
pub struct Watcher {
    inbox: Arc<Inbox>,
    backend: Backend,
}

impl Default for Watcher {
    fn default() -> Watcher {
        let inbox = Arc::default();
        Watcher { backend: Backend::new(Arc::clone(&inbox)), inbox }
    }
}

impl Watcher {
    /// Watches a directory, but not the directories in it. It must be the `root` of a tree, or be below one that is
    /// watched. Only the path of a root may end in a symbolic link.
    pub fn watch(&self, directory: &Path, root: bool) -> io::Result<()> {
        self.backend.watch(directory, root)
    }

    /// Forgets a directory and all below it.
    pub fn forget(&self, root: &Path) {
        self.backend.forget(root);
    }

    pub fn take(&self) -> Notices {
        take(&mut self.inbox.notices.lock())
    }

    /// The path from which a file was just renamed. Only Linux tells, and the tree at `root` is
    /// told each rename once.
    pub fn take_origin(&self, path: &Path, root: &Path) -> Option<PathBuf> {
        let mut renames = self.inbox.renames.lock();
        let Rename { from, at, told } = renames.get_mut(path)?;
        let is_news = at.elapsed() < RENAMES_KEPT && !told.iter().any(|other| other == root);
        is_news.then(|| {
            told.push(root.to_owned());
            from.clone()
        })
    }

    /// Reports that changes may have been missed, so that all trees are scanned and watched again.
    pub fn ask_for_scans(&self) {
        self.inbox.lose();
    }

    /// Whether [`Watcher::take`] has notices about a directory, or about anything below it.
    pub fn has_notices(&self, root: &Path) -> bool {
        let Notices { paths, lost } = &*self.inbox.notices.lock();
        *lost
            || paths.range(root.to_owned()..).next().is_some_and(|(path, _)| path.starts_with(root))
    }

    /// Waits until there are notices.
    pub fn changed(&self) -> impl Future<Output = ()> + use<> {
        let inbox = Arc::clone(&self.inbox);
        async move { inbox.changed.notified().await }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs;

    use super::*;

    /// Wine only reports changes in subdirectories that have been opened.
    fn watch_as_a_scan_does(watcher: &Watcher, dir: &Path) {
        crate::Dir::open_no_follow(dir).expect("opened");
        watcher.watch(dir, false).expect("watched");
    }

    #[tokio::test]
    async fn changes_in_watched_directories_are_noticed() {
        let home = tempfile::tempdir().expect("a directory");
        let (dir, moved) = (home.path().join("a"), home.path().join("b"));
        fs::create_dir(&dir).expect("made");
        let watcher = Watcher::default();
        watcher.watch(home.path(), true).expect("watched");
        watch_as_a_scan_does(&watcher, &dir);
        let mut seen = BTreeSet::new();
        fs::write(dir.join("x"), "one").expect("written");
        while !seen.contains(&dir.join("x")) {
            watcher.changed().await;
            seen.extend(watcher.take().paths.into_keys());
        }
        // A moved directory keeps its watch. Watching the directory again gives this watch the new path.
        fs::rename(&dir, &moved).expect("moved");
        watch_as_a_scan_does(&watcher, &moved);
        fs::write(moved.join("y"), "two").expect("written");
        // Wine goes on reporting the old path.
        let expected =
            |path: &PathBuf| *path == moved.join("y") || cfg!(windows) && *path == dir.join("y");
        while !seen.iter().any(expected) {
            watcher.changed().await;
            seen.extend(watcher.take().paths.into_keys());
        }
        watcher.forget(home.path());
        watcher.take();
        fs::write(moved.join("z"), "three").expect("written");
        assert!(watcher.take().paths.is_empty());
    }

    #[tokio::test]
    async fn notices_belong_to_the_directory_of_the_change() {
        let home = tempfile::tempdir().expect("a directory");
        let (changed, quiet) = (home.path().join("a"), home.path().join("b"));
        let watcher = Watcher::default();
        for dir in [&changed, &quiet] {
            fs::create_dir(dir).expect("made");
            watcher.watch(dir, true).expect("watched");
        }
        fs::write(changed.join("x"), "one").expect("written");
        while !watcher.has_notices(&changed) {
            watcher.changed().await;
        }
        assert!(watcher.has_notices(home.path()) && !watcher.has_notices(&quiet));
    }

    #[tokio::test]
    async fn only_changes_in_watched_directories_of_a_tree_are_noticed() {
        let home = tempfile::tempdir().expect("a directory");
        let [deep, ignored] =
            ["a/b", "ignored"].map(|path| crate::name::join(home.path(), path.as_bytes()));
        fs::create_dir_all(&deep).expect("made");
        fs::create_dir(&ignored).expect("made");
        let watcher = Watcher::default();
        watcher.watch(home.path(), true).expect("watched");
        for dir in [deep.parent().expect("a parent"), &deep] {
            watch_as_a_scan_does(&watcher, dir);
        }
        fs::write(ignored.join("x"), "one").expect("written");
        fs::write(deep.join("x"), "two").expect("written");
        while !watcher.has_notices(&deep) {
            watcher.changed().await;
        }
        assert_eq!(Vec::from_iter(watcher.take().paths.into_keys()), [deep.join("x")]);
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_file_is_finished_once_its_program_has_closed_it() {
        use std::io::Write;

        let home = tempfile::tempdir().expect("a directory");
        let path = |name| home.path().join(name);
        let watcher = Watcher::default();
        watcher.watch(home.path(), false).expect("watched");
        let mut open = fs::File::create(path("open")).expect("made");
        open.write_all(b"one").expect("written");
        fs::write(path("closed"), "two").expect("written");
        let change = |name| watcher.inbox.notices.lock().paths.get(&path(name)).copied();
        while change("closed") != Some(Change { closed: true, open: false }) {
            watcher.changed().await;
        }
        assert_eq!(
            change("open"),
            Some(Change { closed: false, open: true }),
            "notices come in order"
        );
        fs::rename(path("open"), path("moved")).expect("moved");
        while change("moved") != Some(Change::default()) {
            watcher.changed().await;
        }
    }
}
