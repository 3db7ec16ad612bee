//! Files that a browser uploads in parts. They are in a hidden directory until they are complete.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use kith_os::space::Space;
use kith_os::sync::sync_dir_of;
use kith_os::{File, Meta, Open, canonical, name, path_bytes, path_from, rename};
use kith_pieces::names::{BadFileName, NAME_BYTES_MAX, check_sent, numbered, portable, real};
use parking_lot::{Mutex, MutexGuard};

/// Maximum number of uploads at once.
pub const UPLOADS_MAX: usize = 64;
/// How long an upload may wait for its next part. After this time the upload is removed.
pub const IDLE: Duration = Duration::from_secs(1_800);
/// Maximum number of names that are tried for a file whose own name is taken.
const NAMES_MAX: u32 = 10_000;
/// An extended attribute of each uploaded file. It tells an untouched file from one that a person has changed, moved or
/// copied.
const MARK: &str = "user.kith.upload";
const MARK_BYTES_MAX: usize = 1024;

/// Why an upload does not begin or go on.
#[derive(Debug, thiserror::Error)]
pub enum UploadError {
    /// There is no directory for uploads.
    #[error("this daemon has no state directory; start it with one")]
    NoPlace,
    /// The file cannot have this name on this machine.
    #[error("its name cannot be used here: {0}")]
    Name(#[from] BadFileName),
    /// This operating system does not allow the name.
    #[error("its name cannot be used here: {0}")]
    Unsupported(#[from] name::Unsupported),
    #[error("the limit of {UPLOADS_MAX} concurrent uploads is reached")]
    TooMany,
    /// The file does not fit on the disk.
    #[error("it has {bytes} bytes, but only {free} are free in {}", dir.display())]
    NoRoom {
        bytes: u64,
        /// Bytes that can be used.
        free: u64,
        dir: PathBuf,
    },
    /// The upload is unknown, perhaps because it has ended.
    #[error("the upload has expired: it was idle for 30 minutes, or the daemon restarted")]
    Gone,
    /// A part leaves a gap after the received bytes or goes beyond the end of the file, or the upload is finished
    /// before all bytes came.
    #[error("a part at offset {at} does not fit: {received} of {bytes} bytes have been received")]
    Misplaced {
        /// Where the part begins.
        at: u64,
        /// Bytes received so far.
        received: u64,
        bytes: u64,
    },
    #[error("{} cannot be written: {source}", path.display())]
    Disk { path: PathBuf, source: io::Error },
}

pub type UploadId = u64;

/// All uploads of this run.
#[derive(Debug, Default)]
pub struct Uploads {
    /// The directory for complete files.
    dir: Option<PathBuf>,
    /// The directory for incomplete files.
    hidden: PathBuf,
    table: Mutex<Table>,
}

#[derive(Debug, Default)]
struct Table {
    last: UploadId,
    running: BTreeMap<UploadId, Upload>,
}

#[derive(Debug)]
struct Upload {
    file: Arc<File>,
    /// The name that the complete file gets, unless another file has it.
    name: PathBuf,
    bytes: u64,
    received: u64,
    used: Instant,
}

impl Uploads {
    /// Creates an empty list of uploads. Complete files will go into `dir`. `owner` distinguishes daemons that use the
    /// same directory. Incomplete files that are there already are removed.
    pub fn new(dir: Option<PathBuf>, owner: &str) -> Uploads {
        let hidden = dir.as_ref().map(|dir| dir.join(format!(".uploads-{owner}")));
        let hidden = hidden.unwrap_or_default();
        if dir.is_some()
            && let Err(error) = fs::remove_dir_all(&hidden)
            && error.kind() != ErrorKind::NotFound
        {
            log::warn!("unfinished uploads in {} cannot be removed: {error}", hidden.display());
        }
        Uploads { dir, hidden, table: Mutex::default() }
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock()
    }

    fn part(&self, id: UploadId) -> PathBuf {
        self.hidden.join(id.to_string())
    }

    pub fn begin(&self, name: &str, bytes: u64, now: Instant) -> Result<UploadId, UploadError> {
        let dir = self.dir.as_ref().ok_or(UploadError::NoPlace)?;
        // The file must have a name with which it can be shared.
        let shared = portable(name.as_bytes())?;
        check_sent(&shared)?;
        let name = real(&shared);
        name::check(&name)?;
        if name.len() > NAME_BYTES_MAX {
            return Err(name::Unsupported("it has more than 255 bytes").into());
        }
        let name = path_from(&name).into_owned();
        fs::create_dir_all(&self.hidden).map_err(|source| disk(&self.hidden, source))?;
        let mut table = self.table();
        if table.running.len() >= UPLOADS_MAX {
            return Err(UploadError::TooMany);
        }
        let space = Space::at(dir).map_err(|source| disk(dir, source))?;
        let promised = table.running.values().map(|other| other.bytes - other.received);
        let free = space.usable().saturating_sub(promised.sum());
        if bytes > free {
            return Err(UploadError::NoRoom { bytes, free, dir: dir.clone() });
        }
        table.last += 1;
        let (id, part) = (table.last, self.part(table.last));
        let file = OpenOptions::new().write(true).create_new(true).open(&part);
        let file = Arc::new(File::from(file.map_err(|source| disk(&part, source))?));
        table.running.insert(id, Upload { file, name, bytes, received: 0, used: now });
        Ok(id)
    }

    /// Writes a part. It may overlap the received bytes, because a browser repeats a part whose answer was lost.
    /// Returns the number of bytes of the file received so far.
    pub fn write(
        &self,
        id: UploadId,
        at: u64,
        part: &[u8],
        now: Instant,
    ) -> Result<u64, UploadError> {
        let end = at.saturating_add(part.len() as u64);
        let file = {
            let mut table = self.table();
            let upload = table.running.get_mut(&id).ok_or(UploadError::Gone)?;
            let Upload { received, bytes, .. } = *upload;
            if at > received || end > bytes {
                return Err(UploadError::Misplaced { at, received, bytes });
            }
            upload.used = now;
            Arc::clone(&upload.file)
        };
        file.write_at(part, at).map_err(|source| disk(&self.part(id), source))?;
        let mut table = self.table();
        let upload = table.running.get_mut(&id).ok_or(UploadError::Gone)?;
        upload.received = upload.received.max(end);
        Ok(upload.received)
    }

    /// Moves a complete file into the directory, under its name or a similar one. The file is synced when this returns.
    pub fn finish(&self, id: UploadId) -> Result<PathBuf, UploadError> {
        let dir = self.dir.as_ref().ok_or(UploadError::NoPlace)?;
        let (file, name) = {
            let table = self.table();
            let upload = table.running.get(&id).ok_or(UploadError::Gone)?;
            let Upload { received, bytes, .. } = *upload;
            if received < bytes {
                return Err(UploadError::Misplaced { at: bytes, received, bytes });
            }
            (Arc::clone(&upload.file), upload.name.clone())
        };
        let part = self.part(id);
        file.sync_all().map_err(|source| disk(&part, source))?;
        let path = free_name(dir, &name).map_err(|source| disk(&dir.join(&name), source))?;
        let marked =
            mark_of(&path, &file).and_then(|mark| file.set_attribute(MARK, mark.as_bytes()));
        if let Err(error) = marked {
            log::debug!("{} will not be deleted when it is forgotten: {error}", path.display());
        }
        if let Err(source) = rename::replace(&part, &path) {
            // The name was reserved with an empty file.
            if let Err(error) = fs::remove_file(&path) {
                log::warn!("cannot remove the empty file {}: {error}", path.display());
            }
            return Err(disk(&path, source));
        }
        self.table().running.remove(&id);
        sync_dir_of(&path).map_err(|source| disk(&path, source))?;
        Ok(path)
    }

    /// Whether this is an uploaded file that was not changed, moved or copied since. Only such a file may be deleted
    /// together with its share.
    pub fn is_untouched(&self, path: &Path) -> bool {
        let same = |dir: &Path, parent: &Path| {
            let mut mark = [0; MARK_BYTES_MAX];
            let file = File::open(path, Open::Read)?;
            let found = file.attribute(MARK, &mut mark)?;
            let in_place = canonical(parent)? == canonical(dir)?;
            io::Result::Ok(in_place && mark[..found] == *mark_of(path, &file)?.as_bytes())
        };
        let places = self.dir.as_deref().zip(path.parent());
        places.is_some_and(|(dir, parent)| same(dir, parent).unwrap_or(false))
    }

    /// Ends an upload, and removes its file. Returns whether there was such an upload.
    pub fn cancel(&self, id: UploadId) -> Result<bool, UploadError> {
        let there = self.table().running.remove(&id).is_some();
        if there {
            let part = self.part(id);
            fs::remove_file(&part).map_err(|source| disk(&part, source))?;
        }
        Ok(there)
    }

    /// Ends uploads that have received nothing for [`IDLE`]. Returns how many are left.
    pub fn tidy(&self, now: Instant) -> usize {
        let idle: Vec<UploadId> = {
            let table = self.table();
            let idle = table.running.iter().filter(|(_, one)| now.duration_since(one.used) >= IDLE);
            idle.map(|(id, _)| *id).collect()
        };
        for id in idle {
            if let Err(error) = self.cancel(id) {
                log::warn!("cannot remove an aborted upload: {error}");
            }
        }
        self.table().running.len()
    }
}

/// A text that identifies an untouched file: its name, its inode, and the time of the last write.
fn mark_of(path: &Path, file: &File) -> io::Result<String> {
    let Meta { inode, modified: (at, ns), .. } = file.meta()?;
    let name = path.file_name().unwrap_or_default();
    Ok(format!("{inode} {at}.{ns} {}", name.display()))
}

fn disk(path: &Path, source: io::Error) -> UploadError {
    UploadError::Disk { path: path.to_owned(), source }
}

/// Reserves a free name in this directory with an empty file: `film.mkv`, `film (2).mkv` and so on.
fn free_name(dir: &Path, name: &Path) -> io::Result<PathBuf> {
    for number in 1..=NAMES_MAX {
        let path = dir.join(&*path_from(&numbered(path_bytes(name), number)));
        match OpenOptions::new().write(true).create_new(true).open(&path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            taken => return taken.map(|_| path),
        }
    }
    Err(ErrorKind::AlreadyExists.into())
}

#[cfg(test)]
mod tests {
    use rustix::fs::{XattrFlags, fsetxattr, getxattr};

    use super::*;

    fn names(dir: &Path) -> Vec<String> {
        let entries = fs::read_dir(dir).unwrap();
        let mut names: Vec<String> =
            entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    #[test]
    fn parts_become_a_file_whose_name_is_free() {
        let dir = tempfile::tempdir().unwrap();
        let (uploads, now) = (Uploads::new(Some(dir.path().into()), "a"), Instant::now());
        for (text, name) in [("one", "x.tar"), ("two", "x (2).tar"), ("", "x (3).tar")] {
            let id = uploads.begin("x.tar", text.len() as u64, now).unwrap();
            let (first, rest) = text.as_bytes().split_at(text.len() / 2);
            uploads.write(id, 0, first, now).unwrap();
            // The browser repeats the first part, because the answer was lost.
            uploads.write(id, 0, first, now).unwrap();
            assert_eq!(
                uploads.write(id, first.len() as u64, rest, now).unwrap(),
                text.len() as u64
            );
            let path = uploads.finish(id).unwrap();
            assert_eq!(
                (path.clone(), fs::read_to_string(path).unwrap()),
                (dir.path().join(name), text.into())
            );
            assert!(matches!(uploads.finish(id), Err(UploadError::Gone)));
        }
    }

    #[test]
    fn a_file_that_somebody_has_touched_is_theirs() {
        let dir = tempfile::tempdir().unwrap();
        let (uploads, now) = (Uploads::new(Some(dir.path().into()), "a"), Instant::now());
        let handed = |name: &str| {
            let id = uploads.begin(name, 3, now).unwrap();
            uploads.write(id, 0, b"abc", now).unwrap();
            uploads.finish(id).unwrap()
        };
        let [same, changed, renamed, moved] = ["same", "changed", "renamed", "moved"].map(handed);
        if getxattr(&same, MARK, &mut [0; MARK_BYTES_MAX]).is_err() {
            return kith_os::testing::skipped("this disk has no extended attributes");
        }
        assert!([&same, &changed, &renamed, &moved].iter().all(|path| uploads.is_untouched(path)));
        let (copy, mark) =
            (dir.path().join("copy/same"), mark_of(&same, &File::open(&same, Open::Read).unwrap()));
        fs::create_dir(dir.path().join("copy")).unwrap();
        fs::copy(&same, &copy).unwrap();
        // `cp -a` copies the mark, too.
        let of = fs::File::open(&copy).unwrap();
        fsetxattr(&of, MARK, mark.unwrap().as_bytes(), XattrFlags::empty()).unwrap();
        fs::write(&changed, "abd").unwrap();
        fs::rename(&renamed, dir.path().join("mine")).unwrap();
        fs::rename(&moved, dir.path().join("copy/moved")).unwrap();
        fs::write(dir.path().join("other"), "abc").unwrap();
        for theirs in ["copy/same", "copy/moved", "changed", "mine", "other", "missing"] {
            assert!(!uploads.is_untouched(&dir.path().join(theirs)), "{theirs}");
        }
        assert!(uploads.is_untouched(&same));
    }

    #[test]
    fn what_does_not_fit_is_refused_and_harms_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let (uploads, now) = (Uploads::new(Some(dir.path().into()), "a"), Instant::now());
        for name in ["", ".", "..", "../x", "/etc/x", "a/b", "a\0b", "\u{202e}gpj.exe"] {
            assert!(matches!(uploads.begin(name, 1, now), Err(UploadError::Name(_))), "{name:?}");
        }
        assert!(matches!(
            uploads.begin(&"x".repeat(256), 1, now),
            Err(UploadError::Unsupported(_))
        ));
        assert!(matches!(uploads.begin("x", u64::MAX, now), Err(UploadError::NoRoom { .. })));
        assert!(matches!(Uploads::default().begin("x", 1, now), Err(UploadError::NoPlace)));
        let id = uploads.begin("x", 4, now).unwrap();
        for (at, part) in [(1, "a"), (0, "abcde"), (u64::MAX, "a")] {
            let wrong = uploads.write(id, at, part.as_bytes(), now);
            assert!(matches!(wrong, Err(UploadError::Misplaced { received: 0, .. })), "{at}");
        }
        assert!(matches!(uploads.finish(id), Err(UploadError::Misplaced { .. })), "not whole");
        uploads.write(id, 0, b"abcd", now).unwrap();
        assert_eq!(fs::read(uploads.finish(id).unwrap()).unwrap(), b"abcd");
    }

    #[test]
    fn unfinished_ones_are_bounded_and_removed() {
        let dir = tempfile::tempdir().unwrap();
        let (uploads, now) = (Uploads::new(Some(dir.path().into()), "a"), Instant::now());
        let first = uploads.begin("x", 1, now).unwrap();
        for _ in 1..UPLOADS_MAX {
            uploads.begin("x", 1, now).unwrap();
        }
        assert!(matches!(uploads.begin("x", 1, now), Err(UploadError::TooMany)));
        assert!(uploads.cancel(first).unwrap() && !uploads.cancel(first).unwrap());
        let busy = uploads.begin("y", 2, now).unwrap();
        uploads.write(busy, 0, b"a", now + IDLE).unwrap();
        assert_eq!(uploads.tidy(now + IDLE), 1);
        assert_eq!(names(&dir.path().join(".uploads-a")), [busy.to_string()]);
        Uploads::new(Some(dir.path().into()), "another");
        assert_eq!(names(dir.path()), [".uploads-a"]);
        Uploads::new(Some(dir.path().into()), "a");
        assert_eq!(names(dir.path()), [""; 0]);
    }
}
