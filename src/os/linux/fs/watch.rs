//! Watches each directory with inotify.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::io::Errno;

use crate::watch::Inbox;

/// Bytes of notices that are read at once.
const READ_BYTES: usize = 64 << 10;
/// Received files are renamed into place by the hundred. With this pause, they share a wake-up.
const AFTER_RENAME: Duration = Duration::from_millis(1);

#[derive(Debug, Default)]
struct State {
    /// The first half of the latest rename of a file, with the number that its second half repeats.
    leaving: Option<(u32, PathBuf)>,
    /// Watched directories, by the number that the system has given to the watch.
    directories: BTreeMap<i32, Arc<Path>>,
    /// The reverse of `directories`.
    numbers: BTreeMap<Arc<Path>, i32>,
    /// Number of watches that were ended.
    removals: u64,
    /// Whether a thread reads notices.
    reads: bool,
    ended: bool,
}

#[derive(Debug)]
struct Shared {
    /// The connection to inotify. It is created with the first watch, because the system allows each user only a few
    /// connections.
    inotify: OnceLock<OwnedFd>,
    state: Mutex<State>,
    inbox: Arc<Inbox>,
}

#[derive(Debug)]
pub(crate) struct Backend(Arc<Shared>);

impl Backend {
    pub(crate) fn new(inbox: Arc<Inbox>) -> Backend {
        Backend(Arc::new(Shared { inotify: OnceLock::new(), state: Mutex::default(), inbox }))
    }

    pub(crate) fn watch(&self, directory: &Path, follow: bool) -> io::Result<()> {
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
        let (inotify, removals) = {
            let state = self.0.state.lock();
            (self.0.inotify()?, state.removals)
        };
        // The disk may hang, so this holds no lock. Notices count from the moment that the directory is in the map.
        let mut number = inotify::add_watch(inotify, directory, wanted | how)?;
        let mut state = self.0.state.lock();
        if state.removals != removals {
            // The watch may have been removed under an earlier path of the directory.
            number = inotify::add_watch(inotify, directory, wanted | how)?;
        }
        // A moved directory keeps its watch, and the directory that had this path before loses its own.
        state.remove(number);
        let directory = Arc::<Path>::from(directory);
        if let Some(replaced) = state.numbers.insert(Arc::clone(&directory), number) {
            state.directories.remove(&replaced);
            state.end_watch(inotify, replaced);
        }
        state.directories.insert(number, directory);
        if !state.reads {
            let shared = Arc::clone(&self.0);
            thread::Builder::new().name("notices".into()).spawn(move || shared.read())?;
            state.reads = true;
        }
        Ok(())
    }

    pub(crate) fn forget(&self, root: &Path) {
        let mut state = self.0.state.lock();
        let Some(inotify) = self.0.inotify.get() else { return };
        let below =
            state.numbers.range(Arc::from(root)..).take_while(|(path, _)| path.starts_with(root));
        for number in below.map(|(_, number)| *number).collect::<Vec<i32>>() {
            state.remove(number);
            state.end_watch(inotify, number);
        }
    }
}

impl Drop for Backend {
    fn drop(&mut self) {
        self.0.state.lock().ended = true;
        let Some(inotify) = self.0.inotify.get() else { return };
        // Adds a watch and removes it at once. The removal causes a notice, which wakes the reader, and the reader then
        // ends.
        if let Ok(number) = inotify::add_watch(inotify, "/", WatchFlags::DELETE_SELF) {
            let _ = inotify::remove_watch(inotify, number);
        }
    }
}

impl Shared {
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
                    let mut state = self.state.lock();
                    if state.ended {
                        return;
                    }
                    state.note(event.wd(), (event.events(), event.cookie()), name, &self.inbox);
                    drop(state);
                    if event.events().contains(ReadFlags::MOVED_TO) && reader.is_buffer_empty() {
                        thread::sleep(AFTER_RENAME);
                    }
                }
                Err(Errno::INTR) => {}
                Err(error) => {
                    log::error!("the file watcher has stopped: {error}");
                    return self.inbox.lose();
                }
            }
        }
    }
}

impl State {
    fn end_watch(&mut self, inotify: &OwnedFd, number: i32) {
        self.removals += 1;
        // The watch is gone already if its directory was deleted.
        let _ = inotify::remove_watch(inotify, number);
    }

    fn remove(&mut self, number: i32) {
        if let Some(path) = self.directories.remove(&number) {
            self.numbers.remove(&path);
        }
    }

    fn note(
        &mut self,
        number: i32,
        (events, cookie): (ReadFlags, u32),
        name: Option<&OsStr>,
        inbox: &Inbox,
    ) {
        if events.contains(ReadFlags::QUEUE_OVERFLOW) {
            inbox.lose();
        }
        let Some(directory) = self.directories.get(&number) else { return };
        let path = name.map_or_else(|| directory.to_path_buf(), |name| directory.join(name));
        if events.contains(ReadFlags::IGNORED) {
            self.remove(number);
        }
        if events.contains(ReadFlags::MOVED_FROM) && !events.contains(ReadFlags::ISDIR) {
            self.leaving = Some((cookie, path.clone()));
        } else if events.contains(ReadFlags::MOVED_TO)
            && let Some((_, from)) = self.leaving.take_if(|(first, _)| *first == cookie)
        {
            inbox.note_rename(from, path.clone());
        }
        inbox.note(path, |change| {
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
        });
    }
}
