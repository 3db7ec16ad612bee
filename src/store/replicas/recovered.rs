//! Writes a recovered folder into an empty directory. No link is followed, and no incomplete file has its final name.

use std::io::{self, ErrorKind};
use std::path::Path;

use serde::Serialize;

use crate::folders::OWN_DIRECTORY;
use crate::folders::entry::{Content, Entry, Kind};
use crate::folders::filter::TEMPORARY_PREFIX;
use crate::folders::index::is_within;
use crate::folders::replica::recovery::RecoveryTarget;
use crate::folders::status::PATHS_SHOWN;
use crate::os::{Dir, Faults, File};
use crate::pieces::names::real;

/// What was written so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RecoveryTally {
    /// Number of files and links.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// Number of paths that could not be recovered.
    pub failed: u64,
    /// The first of them, each with the reason. Untrusted text.
    pub failures: Vec<(String, String)>,
}

/// The directory that receives the files.
pub struct RecoveredTree {
    /// What was written so far.
    pub tally: RecoveryTally,
    /// Learns the length of each piece.
    pub on_progress: Box<dyn Fn(u64)>,
    root: Dir,
    /// Whether the file system cannot be synced as a whole.
    syncs_each: bool,
    /// The directory of the last path.
    entered: Option<(String, Dir)>,
    /// The file that is being written there.
    partial: Option<File>,
    /// The error that has ended the recovery.
    fatal: Option<io::Error>,
}

fn partial_name() -> Vec<u8> {
    format!("{TEMPORARY_PREFIX}recovering").into_bytes()
}

impl RecoveredTree {
    /// Fails unless the directory is missing or empty.
    pub fn check_vacant(path: &Path) -> io::Result<()> {
        match path.read_dir().map(|mut entries| {
            entries.all(|entry| entry.is_ok_and(|entry| entry.file_name() == "lost+found"))
        }) {
            Ok(false) => Err(io::Error::other("it is not empty")),
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    /// Creates the directory if it is missing.
    pub fn create(path: &Path) -> io::Result<RecoveredTree> {
        std::fs::create_dir_all(path)?;
        let root = Dir::open(path, &Faults::from_environment())?;
        Ok(RecoveredTree {
            tally: RecoveryTally::default(),
            on_progress: Box::new(drop),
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
        if self.partial.take().is_some() {
            self.dir().remove_file(&partial_name())?;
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
                self.dir().make_link(name, target.as_bytes())?;
                self.dir().set_modified(name, entry.modified_ns)?;
            }
            Kind::File { content, executable } => {
                let Some(file) = self.write_piece(content, piece, bytes)? else { return Ok(()) };
                file.set_modified(entry.modified_ns)?;
                let access = self.dir().access_for_new()?;
                self.partial.iter().try_for_each(|file| file.set_access(&access, *executable))?;
                if self.syncs_each {
                    self.partial.iter().try_for_each(File::sync)?;
                }
                self.dir().rename(&partial_name(), self.dir(), name)?;
                self.partial = None;
            }
        }
        self.tally.files += 1;
        self.tally.bytes += entry.kind.bytes();
        Ok(())
    }

    /// Returns the file after its last piece.
    fn write_piece(
        &mut self,
        content: &Content,
        piece: u32,
        bytes: &[u8],
    ) -> io::Result<Option<&File>> {
        if piece == 0 {
            self.partial = Some(self.dir().create_file(&partial_name())?);
            self.partial.iter().try_for_each(|file| file.set_len(content.bytes))?;
        }
        self.partial
            .iter()
            .try_for_each(|file| file.write_sparse(bytes, content.piece_start(piece), false))?;
        Ok(self.partial.as_ref().filter(|_| piece + 1 >= content.pieces()))
    }
}

impl RecoveryTarget for RecoveredTree {
    fn put(&mut self, path: &str, entry: &Entry, piece: u32, bytes: Option<&[u8]>) -> bool {
        (self.on_progress)(bytes.map_or(0, <[u8]>::len) as u64);
        let has_failed = piece > 0 && self.partial.is_none();
        if has_failed || is_within(&path.to_ascii_lowercase(), OWN_DIRECTORY) {
            return true;
        }
        let bytes = bytes.ok_or_else(|| io::Error::other("it is damaged on the replica"));
        let Err(error) = bytes.and_then(|bytes| self.write(path, entry, piece, bytes)) else {
            return true;
        };
        self.tally.failed += 1;
        if self.tally.failures.len() < PATHS_SHOWN {
            self.tally.failures.push((path.to_owned(), error.to_string()));
        }
        let affects_all = matches!(
            error.kind(),
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::ReadOnlyFilesystem
        );
        self.fatal = self.discard().err().or(affects_all.then_some(error));
        self.fatal.is_none()
    }
}
