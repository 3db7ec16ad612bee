//! Receives the system's notices of changed files. A directory is watched before it is listed. So no new file is
//! missed: it is in the list, or the system reports it.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io;
use std::mem::{MaybeUninit, take};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;

use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::io::Errno;
use tokio::sync::Notify;

/// Maximum number of changed paths that are noted. If more have changed, all folders are scanned instead.
const PATHS_MAX: usize = 65_536;
/// Bytes of notices that are read at once.
const READ_BYTES: usize = 64 << 10;

/// What has happened to a path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Change {
    /// A program that had the file open for writing has closed it.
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

#[derive(Debug, Default)]
struct State {
    /// Watched directories, by the number that the system has given to the watch.
    directories: BTreeMap<i32, Arc<Path>>,
    /// The reverse of `directories`.
    numbers: BTreeMap<Arc<Path>, i32>,
    notices: Notices,
    /// Whether a thread reads notices.
    reads: bool,
    ended: bool,
}

#[derive(Debug, Default)]
struct Shared {
    /// The connection to inotify. It is created with the first watch, because the system allows each user only a few
    /// connections.
    inotify: OnceLock<OwnedFd>,
    state: Mutex<State>,
    changed: Notify,
}

/// Watches directories.
#[derive(Debug, Default)]
pub struct Watcher(Arc<Shared>);

impl Watcher {
    /// Watches a directory, but not the directories in it. `follow`: whether the path may end in a symbolic link.
    pub fn watch(&self, directory: &Path, follow: bool) -> io::Result<()> {
        let wanted = WatchFlags::ATTRIB
            | WatchFlags::CLOSE_WRITE
            | WatchFlags::CREATE
            | WatchFlags::DELETE
            | WatchFlags::DELETE_SELF
            | WatchFlags::MODIFY
            | WatchFlags::MOVE
            | WatchFlags::MOVE_SELF;
        let mut how = WatchFlags::EXCL_UNLINK | WatchFlags::ONLYDIR;
        how.set(WatchFlags::DONT_FOLLOW, !follow);
        // The lock makes the reader wait until the new directory is in the map.
        let mut state = self.0.lock();
        let inotify = self.0.inotify()?;
        let number = inotify::add_watch(inotify, directory, wanted | how)?;
        // A moved directory keeps its watch, and the directory that had this path before loses its own.
        state.remove(number);
        let directory = Arc::<Path>::from(directory);
        if let Some(replaced) = state.numbers.insert(Arc::clone(&directory), number) {
            state.directories.remove(&replaced);
            remove_watch(inotify, replaced);
        }
        state.directories.insert(number, directory);
        if !state.reads {
            let shared = Arc::clone(&self.0);
            thread::Builder::new().name("notices".into()).spawn(move || shared.read())?;
            state.reads = true;
        }
        Ok(())
    }

    /// Forgets a directory and all below it.
    pub fn forget(&self, root: &Path) {
        let mut state = self.0.lock();
        let Some(inotify) = self.0.inotify.get() else { return };
        let below =
            state.numbers.range(Arc::from(root)..).take_while(|(path, _)| path.starts_with(root));
        for number in below.map(|(_, number)| *number).collect::<Vec<i32>>() {
            state.remove(number);
            remove_watch(inotify, number);
        }
    }

    /// Takes all notices.
    pub fn take(&self) -> Notices {
        take(&mut self.0.lock().notices)
    }

    /// Whether [`Watcher::take`] has notices about a directory, or about anything below it.
    pub fn has_notices(&self, root: &Path) -> bool {
        let Notices { paths, lost } = &self.0.lock().notices;
        *lost
            || paths.range(root.to_owned()..).next().is_some_and(|(path, _)| path.starts_with(root))
    }

    /// Waits until there are notices.
    pub fn changed(&self) -> impl Future<Output = ()> + use<> {
        let shared = Arc::clone(&self.0);
        async move { shared.changed.notified().await }
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.0.lock().ended = true;
        let Some(inotify) = self.0.inotify.get() else { return };
        // Adds a watch and removes it at once. The removal causes a notice, which wakes the reader, and the reader then
        // ends.
        if let Ok(number) = inotify::add_watch(inotify, "/", WatchFlags::DELETE_SELF) {
            let _ = inotify::remove_watch(inotify, number);
        }
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn inotify(&self) -> io::Result<&OwnedFd> {
        if let Some(made) = self.inotify.get() {
            return Ok(made);
        }
        let made = inotify::init(CreateFlags::CLOEXEC)?;
        Ok(self.inotify.get_or_init(|| made))
    }

    fn read(&self) {
        let Some(inotify) = self.inotify.get() else { return };
        let mut buffer = vec![MaybeUninit::uninit(); READ_BYTES];
        let mut reader = inotify::Reader::new(inotify, &mut buffer);
        loop {
            match reader.next() {
                Ok(event) => {
                    let name = event.file_name().map(|name| OsStr::from_bytes(name.to_bytes()));
                    let mut state = self.lock();
                    if state.ended {
                        return;
                    }
                    state.note(event.wd(), event.events(), name);
                }
                Err(Errno::INTR) => continue,
                Err(error) => {
                    log::error!("the file watcher has stopped: {error}");
                    self.lock().notices.lost = true;
                    return self.changed.notify_one();
                }
            }
            self.changed.notify_one();
        }
    }
}

fn remove_watch(inotify: &OwnedFd, number: i32) {
    // The watch is gone already if its directory was deleted.
    let _ = inotify::remove_watch(inotify, number);
}

impl State {
    fn remove(&mut self, number: i32) {
        if let Some(path) = self.directories.remove(&number) {
            self.numbers.remove(&path);
        }
    }

    fn note(&mut self, number: i32, events: ReadFlags, name: Option<&OsStr>) {
        if events.contains(ReadFlags::QUEUE_OVERFLOW) {
            self.notices.lost = true;
        }
        let Some(directory) = self.directories.get(&number) else { return };
        let path = name.map_or_else(|| directory.to_path_buf(), |name| directory.join(name));
        if events.contains(ReadFlags::IGNORED) {
            self.remove(number);
        }
        let change = self.notices.paths.entry(path).or_default();
        change.closed |= events.contains(ReadFlags::CLOSE_WRITE);
        if events.intersects(
            ReadFlags::CLOSE_WRITE
                | ReadFlags::MOVED_FROM
                | ReadFlags::MOVED_TO
                | ReadFlags::DELETE,
        ) {
            change.open = false;
        } else if events.intersects(ReadFlags::CREATE | ReadFlags::MODIFY)
            && !events.contains(ReadFlags::ISDIR)
        {
            change.open = true;
        }
        if self.notices.paths.len() > PATHS_MAX {
            self.notices = Notices { lost: true, ..Notices::default() };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs;
    use std::io::Write;

    use super::*;

    #[tokio::test]
    async fn changes_in_watched_directories_are_noticed() {
        let home = tempfile::tempdir().expect("a directory");
        let (dir, moved) = (home.path().join("a"), home.path().join("b"));
        fs::create_dir(&dir).expect("made");
        let watcher = Watcher::default();
        watcher.watch(&dir, false).expect("watched");
        let mut seen = BTreeSet::new();
        fs::write(dir.join("x"), "one").expect("written");
        while !seen.contains(&dir.join("x")) {
            watcher.changed().await;
            seen.extend(watcher.take().paths.into_keys());
        }
        // A moved directory keeps its watch. Watching the directory again gives this watch the new path.
        fs::rename(&dir, &moved).expect("moved");
        watcher.watch(&moved, false).expect("watched");
        fs::write(moved.join("y"), "two").expect("written");
        while !seen.contains(&moved.join("y")) {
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
            watcher.watch(dir, false).expect("watched");
        }
        fs::write(changed.join("x"), "one").expect("written");
        while !watcher.has_notices(&changed) {
            watcher.changed().await;
        }
        assert!(watcher.has_notices(home.path()) && !watcher.has_notices(&quiet));
    }

    #[tokio::test]
    async fn a_file_is_finished_once_its_program_has_closed_it() {
        let home = tempfile::tempdir().expect("a directory");
        let path = |name| home.path().join(name);
        let watcher = Watcher::default();
        watcher.watch(home.path(), false).expect("watched");
        let mut open = fs::File::create(path("open")).expect("made");
        open.write_all(b"one").expect("written");
        fs::write(path("closed"), "two").expect("written");
        let change = |name| watcher.0.lock().notices.paths.get(&path(name)).copied();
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
