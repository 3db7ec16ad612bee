//! Writes a recovered folder into a directory. No link is followed, no file is overwritten, and no
//! incomplete file has its final name.

use std::ffi::OsStr;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use kith_folders::OWN_DIRECTORY;
use kith_folders::attributes::AttributeReport;
use kith_folders::entry::{Content, Entry, Kind};
use kith_folders::filter::TEMPORARY_PREFIX;
use kith_folders::index::is_within;
use kith_folders::layout::Part;
use kith_folders::replica::recovery::{Present, RecoveryTarget, hash_of_pieces};
use kith_os::{Dir, Faults, File, path_bytes, private};
use kith_pieces::names::{real, real_target};
use kith_text::typed::composed;
use serde::Serialize;
use sha2::{Digest, Sha256};

use super::directory::unless_missing;
use crate::folders::descend;
use crate::pieces::place::split;

/// Number of pieces of a file after which its writing to the disk begins.
const WRITTEN_BACK_EVERY: u32 = 32;

/// What was written so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RecoveryTally {
    /// Number of files and links.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// Number of paths that could not be recovered.
    pub failed: u64,
    /// These paths, each with the reason. Untrusted text.
    pub failures: Vec<(String, String)>,
    pub attributes: AttributeReport,
}

/// The directory that receives the files.
pub struct RecoveredTree {
    pub tally: RecoveryTally,
    /// Learns the length of each piece.
    pub on_progress: Box<dyn FnMut(u64) + Send>,
    /// Whether an earlier attempt has written to the directory.
    pub resumes: bool,
    root: Dir,
    /// Whether the file system cannot be synced as a whole.
    syncs_each: bool,
    /// The directory of the last path.
    entered: Option<(String, Dir)>,
    /// The file that is being written there, and its temporary name.
    partial: Option<(File, Vec<u8>)>,
    /// The error that has ended the recovery.
    fatal: Option<io::Error>,
}

fn partial_name(name: &[u8]) -> Vec<u8> {
    format!("{TEMPORARY_PREFIX}{}", HEXLOWER.encode(&Sha256::digest(name)[..8])).into_bytes()
}

/// Whether a path of a folder is at or below one of these relative paths, or there are none.
pub fn is_below_any(path: &str, scopes: &[PathBuf]) -> bool {
    scopes.is_empty()
        || scopes.iter().any(|scope| {
            let mut names = path.split('/');
            let mut wanted = scope.iter().filter(|name| *name != ".");
            wanted.all(|wanted| names.next().is_some_and(|name| is_named(name, wanted)))
        })
}

/// Whether the user has typed a name, in any Unicode form.
fn is_named(name: &str, typed: &OsStr) -> bool {
    let is_equivalent = |typed: &str| !name.is_ascii() && composed(typed) == composed(name);
    typed == name
        || *real(name) == *path_bytes(typed.as_ref())
        || typed.to_str().is_some_and(is_equivalent)
}

/// The hashes of the whole pieces that a file has.
fn piece_hashes(file: &File, content: &Content) -> io::Result<Vec<[u8; 32]>> {
    let length = file.meta()?.bytes;
    let mut hashes = Vec::new();
    let mut bytes = Vec::new();
    for piece in 0..content.pieces() {
        bytes.resize(content.part_bytes(Part::Piece(piece)) as usize, 0);
        if content.piece_start(piece) + bytes.len() as u64 > length {
            break;
        }
        file.read_at(&mut bytes, content.piece_start(piece))?;
        hashes.push(Sha256::digest(&bytes).into());
    }
    Ok(hashes)
}

fn is_own(path: &str) -> bool {
    is_within(&path.to_ascii_lowercase(), OWN_DIRECTORY)
}

impl RecoveredTree {
    /// Creates the directory if it is missing.
    pub fn create(path: &Path) -> io::Result<RecoveredTree> {
        private::create_dir_all(path)?;
        let root = Dir::open(path, &Faults::from_environment())?;
        Ok(RecoveredTree {
            tally: RecoveryTally::default(),
            on_progress: Box::new(drop),
            resumes: false,
            syncs_each: !root.sync_file_system()?,
            root,
            entered: None,
            partial: None,
            fatal: None,
        })
    }

    /// Removes an incomplete file, and syncs the rest.
    pub fn finish(mut self) -> io::Result<RecoveryTally> {
        self.discard()?;
        self.fatal.map_or(Ok(()), Err)?;
        self.root.sync_file_system()?;
        Ok(self.tally)
    }

    fn dir(&self) -> &Dir {
        self.entered.as_ref().map_or(&self.root, |(_, dir)| dir)
    }

    fn enter(&mut self, directory: &str) -> io::Result<()> {
        if self.entered.as_ref().is_some_and(|(entered, _)| entered == directory) {
            return Ok(());
        }
        self.entered = None;
        let mut dir = None;
        for name in directory.split_terminator('/') {
            dir = Some(dir.as_ref().unwrap_or(&self.root).child_or_new(&real(name), false)?);
        }
        self.entered = dir.map(|dir| (directory.to_owned(), dir));
        Ok(())
    }

    fn discard(&mut self) -> io::Result<()> {
        if let Some((_, name)) = self.partial.take() {
            self.dir().remove_file(&name)?;
        }
        Ok(())
    }

    fn write(&mut self, path: &str, entry: &Entry, piece: u32, bytes: &[u8]) -> io::Result<()> {
        let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
        let name = &real(name);
        self.enter(directory)?;
        match &entry.kind {
            Kind::Deleted => return Ok(()),
            Kind::Directory => return self.enter(path),
            Kind::Link { target } => {
                self.dir().make_link(name, &real_target(target))?;
                self.dir().set_modified(name, entry.modified_ns)?;
            }
            Kind::File { content, executable } => {
                if self.partial.is_none() {
                    self.begin(partial_name(name), content, piece)?;
                }
                let Some((file, temporary)) = &self.partial else { return Ok(()) };
                file.write_sparse(bytes, content.piece_start(piece), false)?;
                let is_last = piece + 1 >= content.pieces();
                // Otherwise the disk would be idle now, and the last sync would wait for it.
                if piece > 0 && (is_last || piece.is_multiple_of(WRITTEN_BACK_EVERY)) {
                    file.begin_write_back();
                }
                if !is_last {
                    return Ok(());
                }
                file.set_modified(entry.modified_ns)?;
                file.set_access(&self.dir().access_for_new()?, *executable)?;
                if self.syncs_each {
                    file.sync()?;
                }
                self.dir().rename(temporary, self.dir(), name)?;
                self.partial = None;
            }
        }
        self.count(entry);
        Ok(())
    }

    /// Opens a temporary file that has only the pieces before this one.
    fn begin(&mut self, name: Vec<u8>, content: &Content, piece: u32) -> io::Result<()> {
        let earlier = self.resumes.then(|| unless_missing(self.dir().open_writable(&name)));
        let file = match earlier.transpose()?.flatten() {
            Some(file) => file.set_len(content.piece_start(piece)).map(|()| file)?,
            None if piece == 0 => self.dir().create_file(&name)?,
            None => return Err(ErrorKind::NotFound.into()),
        };
        (self.on_progress)(content.piece_start(piece));
        self.partial.insert((file, name)).0.set_len(content.bytes)
    }

    fn make_hard_link(&mut self, path: &str, twin: &str) -> io::Result<()> {
        let ((directory, name), (twin_directory, twin)) = (split(path), split(twin));
        let from = descend(self.root.reopen()?, twin_directory, None)?;
        self.enter(directory)?;
        from.make_hard_link(&real(twin), self.dir(), &real(name))
    }

    fn count(&mut self, entry: &Entry) {
        self.tally.files += 1;
        self.tally.bytes += entry.kind.bytes();
    }

    /// Compares what is at a path by its content, because a power failure can leave only its size.
    fn examine(&mut self, path: &str, entry: &Entry) -> io::Result<Present> {
        let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
        let name = &real(name);
        self.enter(directory)?;
        let is_right = match (&entry.kind, unless_missing(self.dir().stat(name))?) {
            (Kind::Link { target }, Some(_)) => self.dir().read_link(name)? == *real_target(target),
            (Kind::File { content, .. }, Some(meta)) => {
                let hash = || {
                    Ok::<_, io::Error>(hash_of_pieces(&piece_hashes(
                        &self.dir().open_file(name)?,
                        content,
                    )?))
                };
                meta.bytes == content.bytes && (content.bytes == 0 || hash()? == content.hash)
            }
            (Kind::File { content, .. }, None) => {
                let partial = unless_missing(self.dir().open_file(&partial_name(name)))?;
                return partial
                    .map_or(Ok(Vec::new()), |file| piece_hashes(&file, content))
                    .map(Present::Pieces);
            }
            _ => return Ok(Present::Pieces(Vec::new())),
        };
        if !is_right {
            return Err(io::Error::other(
                "another version is there; move it away to recover this one",
            ));
        }
        (self.on_progress)(entry.kind.bytes());
        self.count(entry);
        Ok(Present::Settled)
    }

    fn fail(&mut self, path: &str, error: &io::Error) {
        self.tally.failed += 1;
        self.tally.failures.push((path.to_owned(), error.to_string()));
    }
}

impl RecoveryTarget for RecoveredTree {
    fn present(&mut self, path: &str, entry: &Entry) -> Present {
        if !self.resumes || is_own(path) {
            return Present::Pieces(Vec::new());
        }
        self.examine(path, entry).unwrap_or_else(|error| {
            self.fail(path, &error);
            Present::Settled
        })
    }

    fn link(&mut self, path: &str, entry: &Entry, twin: &str) -> bool {
        if is_own(path) || self.tally.failures.iter().any(|(failed, _)| failed == twin) {
            return false;
        }
        let linked = self.make_hard_link(path, twin);
        // The path is then written like any other, and reports its own failure.
        let is_linked =
            linked.inspect_err(|error| log::debug!("cannot link {path}: {error}")).is_ok();
        if is_linked {
            (self.on_progress)(entry.kind.bytes());
            self.count(entry);
        }
        is_linked
    }

    fn put(&mut self, path: &str, entry: &Entry, piece: u32, bytes: Option<&[u8]>) -> bool {
        (self.on_progress)(bytes.map_or(0, <[u8]>::len) as u64);
        if self.tally.failures.last().is_some_and(|(failed, _)| failed == path) || is_own(path) {
            return true;
        }
        let bytes = bytes.ok_or_else(|| io::Error::other("it is damaged on the replica"));
        let Err(error) = bytes.and_then(|bytes| self.write(path, entry, piece, bytes)) else {
            return true;
        };
        self.fail(path, &error);
        let affects_all = matches!(
            error.kind(),
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::ReadOnlyFilesystem
        );
        self.fatal = self.discard().err().or(affects_all.then_some(error));
        self.fatal.is_none()
    }
}
