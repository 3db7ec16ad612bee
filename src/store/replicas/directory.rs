//! The directory of a replica. Files are opened for each call, so a directory that was replaced or unmounted is noticed.

use std::collections::VecDeque;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use data_encoding::HEXLOWER;
use kith_base::wire::bounded::Text;
use kith_folders::FolderId;
use kith_folders::replica::FORMAT;
use kith_folders::replica::host::{Host, HostState};
use kith_folders::replica::packs::Storage;
use kith_folders::replica::protocol::{
    Denial, ReplicaConversation, ReplicaError, ReplicaRequest, ReplicaResponse, Right,
};
use kith_os::space::Space;
use kith_os::sync::sync_dir_of;
use kith_os::{File, Open, private};

use crate::unix_ms;

/// The file that says which folder the directory stores, and in which format.
const MARKER: &str = "kith-replica";
const MARKER_BYTES_MAX: usize = 256;
/// A new file system may have this directory, and still counts as empty.
pub(super) const LOST_AND_FOUND: &str = "lost+found";

#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    /// It has no marker.
    #[error("its directory is missing, emptied or not mounted")]
    Missing,
    /// It has other files.
    #[error("the directory is not empty, and is no replica of this folder")]
    Occupied,
    /// Deleting another replica would delete it.
    #[error("the directory is inside that of another replica")]
    Nested,
    /// It has no packs.
    #[error("the directory is not that of a replica")]
    NoReplica,
    /// Its format is unknown.
    #[error("a newer version of kith has written the directory")]
    Newer,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A replica's files.
#[derive(Clone)]
pub struct ReplicaDirectory(pub PathBuf);

pub(super) fn disk_denial(error: impl ToString) -> Denial {
    Denial::Disk(Text::first_of(&error.to_string()))
}

fn denial(error: io::Error) -> Denial {
    match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => Denial::Full,
        _ => disk_denial(error),
    }
}

pub(super) fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn names_in(directory: &Path) -> io::Result<Vec<String>> {
    directory
        .read_dir()?
        .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
        .collect()
}

fn marker_of(folder: &FolderId) -> String {
    format!("kith replica {FORMAT}\n{}\n", HEXLOWER.encode(&folder.0))
}

fn write_marker(path: &Path, how: Open, folder: &FolderId) -> io::Result<()> {
    let marker = File::open(path, how)?;
    marker.write_at(marker_of(folder).as_bytes(), 0)?;
    marker.sync_all()?;
    sync_dir_of(path)
}

impl ReplicaDirectory {
    /// Fails unless the directory stores this folder. Returns false if the marker is damaged, which
    /// does not affect the packs.
    pub(super) fn check(&self, folder: &FolderId) -> Result<bool, DirectoryError> {
        let file = unless_missing(File::open(&self.0.join(MARKER), Open::Read))?
            .ok_or(DirectoryError::Missing)?;
        let Ok(bytes) = file.read_at_most(MARKER_BYTES_MAX) else { return Ok(false) };
        let expected = marker_of(folder).into_bytes();
        let differing = bytes.iter().zip(&expected).filter(|(found, wanted)| found != wanted);
        let is_close = bytes.len() == expected.len() && differing.count() <= 1;
        let text = String::from_utf8_lossy(&bytes);
        let mut lines = text.lines();
        let format =
            lines.next().and_then(|line| line.strip_prefix("kith replica ")?.parse::<u32>().ok());
        if format > Some(FORMAT.into()) && !(is_close && Host::recognizes(self)) {
            return Err(DirectoryError::Newer);
        }
        let marked =
            lines.next().and_then(|id| HEXLOWER.decode(id.as_bytes()).ok()?.try_into().ok());
        if !is_close && marked.is_some_and(|id| FolderId(id) != *folder) {
            return Err(DirectoryError::Occupied);
        }
        Ok(bytes == expected)
    }

    /// Replaces a damaged marker.
    pub(super) fn repair_marker(&self, folder: &FolderId) -> Result<(), DirectoryError> {
        if !self.check(folder)? {
            let new = self.0.join(format!("{MARKER}.new"));
            write_marker(&new, Open::Make, folder)?;
            fs::rename(new, self.0.join(MARKER))?;
        }
        Ok(())
    }

    /// Fails unless a recovery can read the directory. Each record names its format, so the marker
    /// does not matter.
    pub fn check_readable(&self) -> Result<(), DirectoryError> {
        let is_replica =
            names_in(&self.0)?.iter().any(|name| name == MARKER || name.ends_with(".pack"));
        is_replica.then_some(()).ok_or(DirectoryError::NoReplica)
    }

    /// Reads the directory without a daemon. Nothing is written to it.
    pub fn converse(self) -> Result<impl ReplicaConversation + Send, Denial> {
        // Its running time is unknown, so any of its history may have expired.
        let state = HostState { age_s: u32::MAX, ..HostState::default() };
        Ok(Offline(Host::open(Arc::new(self), state)?, VecDeque::new()))
    }

    /// Whether the records are those of another folder.
    fn has_other_folder(&self, folder: &FolderId) -> io::Result<bool> {
        let mut replica = self.clone().converse().map_err(io::Error::other)?;
        let request = ReplicaRequest::Records { from: 0, only_keys: false };
        let answer = replica.send(request).and_then(|()| replica.receive());
        let ReplicaResponse::Records(page) = answer.map_err(io::Error::other)? else {
            return Err(io::Error::other("its records cannot be read"));
        };
        Ok(page.iter().any(|dated| dated.record.header.folder != *folder))
    }

    /// Marks a new or empty directory. One that stores this folder already is used as it is.
    pub(super) fn claim(&self, folder: &FolderId) -> Result<(), DirectoryError> {
        if self.0.ancestors().skip(1).any(|above| above.join(MARKER).is_file()) {
            return Err(DirectoryError::Nested);
        }
        private::create_dir_all(&self.0)?;
        match self.check(folder) {
            Err(DirectoryError::Missing)
                if names_in(&self.0)?.iter().all(|name| name == LOST_AND_FOUND) => {}
            Err(DirectoryError::Missing) => return Err(DirectoryError::Occupied),
            Ok(false) if self.has_other_folder(folder)? => return Err(DirectoryError::Occupied),
            result => return result.map(drop),
        }
        write_marker(&self.0.join(MARKER), Open::MakeNew, folder)?;
        Ok(sync_dir_of(&self.0)?)
    }

    fn open(&self, file: &str, how: Open) -> Result<File, Denial> {
        File::open(&self.0.join(file), how).map_err(denial)
    }
}

impl Storage for ReplicaDirectory {
    fn list(&self) -> Result<Vec<String>, Denial> {
        names_in(&self.0).map_err(denial)
    }

    fn length(&self, file: &str) -> Result<Option<u64>, Denial> {
        unless_missing(fs::metadata(self.0.join(file)).map(|meta| meta.len())).map_err(denial)
    }

    fn read(&self, file: &str, offset: u64, bytes: usize) -> Result<Vec<u8>, Denial> {
        let mut buffer = vec![0; bytes];
        self.open(file, Open::Read)?.read_at(&mut buffer, offset).map_err(denial)?;
        Ok(buffer)
    }

    fn write(&self, file: &str, offset: u64, bytes: &[u8]) -> Result<(), Denial> {
        let file = self.open(file, if offset == 0 { Open::Make } else { Open::Write })?;
        file.write_at(bytes, offset).map_err(denial)?;
        file.begin_write_back();
        Ok(())
    }

    fn sync(&self, file: &str) -> Result<(), Denial> {
        let open = self.open(file, Open::Write)?;
        // After a failed sync, the cache would still show what the disk has lost.
        open.sync().inspect_err(|_| open.drop_cached()).map_err(denial)?;
        sync_dir_of(&self.0.join(file)).map_err(denial)
    }

    fn remove(&self, file: &str) -> Result<(), Denial> {
        unless_missing(fs::remove_file(self.0.join(file))).map(drop).map_err(denial)
    }

    fn room(&self) -> Result<u64, Denial> {
        Space::at(&self.0).map(|space| space.usable()).map_err(denial)
    }
}

/// A conversation with a directory, and its open requests.
struct Offline(Host, VecDeque<ReplicaRequest>);

impl ReplicaConversation for Offline {
    fn send(&mut self, request: ReplicaRequest) -> Result<(), ReplicaError> {
        self.1.push_back(request);
        Ok(())
    }

    fn receive(&mut self) -> Result<ReplicaResponse, ReplicaError> {
        Ok(self.0.answer(
            self.1.pop_front().ok_or(ReplicaError::Protocol)?,
            Right::Recover,
            unix_ms(),
        ))
    }
}
