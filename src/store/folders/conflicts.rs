//! Reads the two sides of a conflict, and resolves it.
//!
//! A resolution is a local change like any other, which the next scan finds. What it discards goes to the history.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::paths::path_text;
use kith_folders::event::RowUpdate;
use kith_folders::filter::TEMPORARY_PREFIX;
use kith_folders::git::GitFile;
use kith_folders::history::{Fate, HistoryRecord};
use kith_folders::index::{FolderPath, Row, Seen};
use kith_folders::{FolderId, OWN_DIRECTORY, is_conflict, winner_of};
use kith_os::{FileType, Meta, processes, unless_gone};
use kith_pieces::names::real;

use super::FolderStore;
use super::git::{self, packed};
use super::hash::kind_of;
use super::history::History;
use super::leftovers::FoundFile;
use super::root::{Place, Root};
use super::site::Site;
use super::stamp::{is_as_it_was, stamp};
use super::tables::{Change, HistoryRow};
use crate::pieces::place::split;
use crate::{paths, unix_ms};

/// Maximum size of a text that is compared or merged.
const TEXT_BYTES_MAX: usize = 1 << 20;
/// Maximum number of its lines. At worst, a comparison takes time in proportion to their square.
const TEXT_LINES_MAX: usize = 20_000;
/// The endings of the files that belong to an SQLite database.
const JOURNALS: [&str; 2] = ["-wal", "-journal"];

/// A conflict copy and the file that it belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflict {
    /// The directory of the folder.
    pub root: PathBuf,
    /// The path of the file, whether or not it exists.
    pub path: PathBuf,
    /// The file at that path.
    pub current: Option<FoundFile>,
    pub copy: FoundFile,
    pub copy_path: PathBuf,
    /// The conflict copy as the index knows it.
    pub lost: Seen,
    /// The texts of the current file and of the copy.
    pub texts: Result<[String; 2], NotText>,
    /// Differs after either file has changed.
    pub state: String,
}

/// Why two files cannot be compared or merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    /// Only the conflict copy is left.
    #[error("the original file no longer exists")]
    Missing,
    /// It is binary, has another encoding, or is not a regular file.
    #[error("it is not a UTF-8 text file")]
    Binary,
    #[error("it has more than 1 MiB or 20,000 lines")]
    Large,
}

/// What stays at the path of a file that has a conflict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resolution {
    Current,
    Copy,
    /// This text.
    Merged(String),
}

#[derive(Debug, thiserror::Error)]
pub enum ConflictError {
    /// The path is neither a conflict copy nor a file that has one.
    #[error("it has no conflict")]
    None,
    /// The file has several conflict copies.
    #[error("it has {0} conflict copies; name one of them")]
    Several(usize),
    /// One of the files differs from what the user has seen.
    #[error("one of the two files has changed since they were compared; compare them again")]
    Changed,
    /// A program is writing to a file that would be moved.
    #[error("a program has {0} open for writing; close it first")]
    Open(String),
    /// A database must not be parted from its journal.
    #[error("{0} is part of a database with a journal; open and close it with its program first")]
    Journal(String),
    /// A directory has taken the place of the file.
    #[error("{0} is now a directory or special file; rename the conflict copy instead")]
    Occupied(String),
    #[error(transparent)]
    Disk(#[from] io::Error),
}

/// One side of a conflict, as it is on the disk.
struct Side {
    path: String,
    meta: Meta,
    /// Its row, if that is up to date.
    row: Option<Row>,
}

impl Side {
    fn name(&self) -> Vec<u8> {
        real(split(&self.path).1).into_owned()
    }

    fn published(&self) -> Option<&Row> {
        self.row.as_ref().filter(|row| row.local_change.is_none())
    }
}

/// Both sides of a conflict, and their directory.
struct Pair<'a> {
    site: &'a Site,
    place: Arc<Place>,
    path: String,
    current: Option<Side>,
    copy: Side,
    lost: Seen,
}

impl FolderStore {
    /// Reads a conflict. `path` is a conflict copy, or a file that has exactly one.
    pub fn conflict(&self, id: &FolderId, path: &str) -> Result<Conflict, ConflictError> {
        let site = self.site_or_error(id)?;
        let copy = if is_conflict(path) { path.to_owned() } else { only_copy(&site, path)? };
        loosen_references(&site, &copy)?;
        let pair = Pair::open(&site, &copy)?;
        let texts = match &pair.current {
            Some(current) => {
                let copy = pair.text(&pair.copy)?;
                pair.text(current)?.and_then(|current| Ok([current, copy?]))
            }
            None => Err(NotText::Missing),
        };
        Ok(Conflict {
            root: site.root.clone(),
            path: site.path(&pair.path),
            current: pair.current.as_ref().map(|side| pair.describe(side)),
            copy: pair.describe(&pair.copy),
            copy_path: site.path(&pair.copy.path),
            state: pair.state(),
            lost: pair.lost,
            texts,
        })
    }

    /// Resolves the conflict of a copy, if its [`Conflict::state`] is still `state`. Returns the changed paths.
    pub fn resolve(
        &self,
        id: &FolderId,
        copy: &str,
        state: &str,
        resolution: &Resolution,
    ) -> Result<[FolderPath; 2], ConflictError> {
        let site = self.site_or_error(id)?;
        loosen_references(&site, copy)?;
        let _applying = site.applying.lock();
        let pair = Pair::open(&site, copy)?;
        pair.check_movable(*resolution != Resolution::Current)?;
        if pair.state() != state {
            return Err(ConflictError::Changed);
        }
        match resolution {
            Resolution::Current => pair.discard_copy()?,
            Resolution::Copy => pair.replace_current(&pair.copy.name())?,
            Resolution::Merged(text) => {
                pair.write_current(text)?;
                pair.discard_copy()?;
            }
        }
        pair.place.dir.sync()?;
        Ok([pair.path.as_str().into(), copy.into()])
    }
}

fn open_root(site: &Site) -> io::Result<Root<'_>> {
    Root::open(site).map_err(|_| io::Error::other("the folder has stopped"))
}

/// Makes ordinary files of both sides, if they are references that git has packed.
fn loosen_references(site: &Site, copy: &str) -> io::Result<()> {
    if !site.git().file(copy).is_some_and(GitFile::may_be_packed) {
        return Ok(());
    }
    let _applying = site.applying.lock();
    let mut sides = Vec::new();
    for path in winner_of(copy).into_iter().chain([copy.to_owned()]) {
        sides.extend(git::row(site, &path)?.map(|row| (path, row)));
    }
    let leaving = sides.iter().map(|(path, row)| packed::Leaving {
        path,
        kind: row.kind(),
        is_removed: true,
    });
    packed::loosen(&open_root(site)?, leaving).1.into_values().next().map_or(Ok(()), Err)
}

fn only_copy(site: &Site, path: &str) -> Result<String, ConflictError> {
    let mut copies = Vec::new();
    let directory = split(path).0;
    let visited = site.tables().visit_rows(&site.id, directory, |other, row| {
        if row.kind().has_content() && winner_of(other).is_some_and(|winner| winner == path) {
            copies.push(other.to_owned());
        }
    });
    visited.map_err(io::Error::other)?;
    if copies.len() > 1 {
        return Err(ConflictError::Several(copies.len()));
    }
    copies.pop().ok_or(ConflictError::None)
}

impl<'a> Pair<'a> {
    fn open(site: &'a Site, copy: &str) -> Result<Pair<'a>, ConflictError> {
        let path = winner_of(copy).filter(|path| !split(path).1.is_empty());
        let path = path.ok_or(ConflictError::None)?;
        let root = open_root(site)?;
        let place = unless_gone(root.place(split(copy).0))?.ok_or(ConflictError::None)?;
        let row = |path: &str| site.tables().row(&site.id, path).map_err(io::Error::other);
        let side = |path: &str| -> io::Result<Option<Side>> {
            let Some(meta) = unless_gone(place.dir.stat(&real(split(path).1)))? else {
                return Ok(None);
            };
            let row = row(path)?.filter(|row| row.stamp == Some(stamp(&meta)));
            Ok(Some(Side { path: path.to_owned(), meta, row }))
        };
        let lost = row(copy)?.map(|row| row.seen()).filter(|seen| seen.kind.has_content());
        let lost = lost.ok_or(ConflictError::None)?;
        let copy = side(copy)?.filter(|copy| !copy.meta.is_dir()).ok_or(ConflictError::None)?;
        let current = side(&path)?;
        Ok(Pair { site, place, path, current, copy, lost })
    }

    fn state(&self) -> String {
        let current = self.current.as_ref().map_or(0, |side| stamp(&side.meta).0);
        format!("{:016x}", current.rotate_left(1) ^ stamp(&self.copy.meta).0)
    }

    fn describe(&self, side: &Side) -> FoundFile {
        FoundFile {
            path: path_text(&self.site.path(&side.path)),
            bytes: side.meta.bytes,
            modified_ms: u64::try_from(side.meta.modified_ns() / 1_000_000).unwrap_or(0),
            by: side.published().map(|row| row.entry.by.to_string()).unwrap_or_default(),
        }
    }

    fn text(&self, side: &Side) -> io::Result<Result<String, NotText>> {
        if side.meta.kind != FileType::File {
            return Ok(Err(NotText::Binary));
        }
        Ok(as_text(self.place.dir.open_file(&side.name())?.read_at_most(TEXT_BYTES_MAX + 1)?))
    }

    /// Fails if moving the copy, and with `both` the current file, could harm a program or a database.
    fn check_movable(&self, both: bool) -> Result<(), ConflictError> {
        let open = processes::open_for_writing(&self.site.root);
        for side in self.current.iter().filter(|_| both).chain([&self.copy]) {
            if !matches!(side.meta.kind, FileType::File | FileType::Link) {
                return Err(ConflictError::Occupied(side.path.clone()));
            }
            if open.contains(&paths::below(Path::new(""), &side.path)) {
                return Err(ConflictError::Open(side.path.clone()));
            }
            self.place.dir.check_unlocked(&side.name())?;
        }
        let paths = [&self.path].into_iter().filter(|_| both).chain([&self.copy.path]);
        for path in paths {
            let name = split(path).1;
            for ending in JOURNALS {
                let partner =
                    name.strip_suffix(ending).map_or(format!("{name}{ending}"), Into::into);
                let found = match self.place.dir.stat(&real(&partner)) {
                    Err(error) if error.kind() == io::ErrorKind::InvalidFilename => None,
                    found => unless_gone(found)?,
                };
                if found.is_some_and(|meta| meta.kind == FileType::File && meta.bytes > 0) {
                    return Err(ConflictError::Journal(path.clone()));
                }
            }
        }
        Ok(())
    }

    fn discard_copy(&self) -> io::Result<()> {
        self.discard(&self.copy, &self.copy.name())
    }

    fn write_current(&self, text: &str) -> Result<(), ConflictError> {
        let current = self.current.as_ref().ok_or(ConflictError::Changed)?;
        let dir = &self.place.dir;
        let access = dir.open_file(&current.name())?.access()?;
        let name = format!("{TEMPORARY_PREFIX}merge-{}", unix_ms()).into_bytes();
        let file = dir.create_file(&name)?;
        let written = file
            .write_at(text.as_bytes(), 0)
            .and_then(|()| file.set_access(&access, current.meta.is_executable()))
            .and_then(|()| file.sync());
        drop(file);
        let written = written.and_then(|()| dir.stat(&name));
        let merged = written.or_else(|error| dir.remove_file(&name).and(Err(error)))?;
        let replaced = self.replace_current(&name);
        // The temporary name may also hold the old file, which must stay.
        if replaced.is_err()
            && dir
                .stat(&name)
                .is_ok_and(|meta| meta.inode == merged.inode && is_as_it_was(&merged, &meta))
        {
            dir.remove_file(&name)?;
        }
        Ok(replaced?)
    }

    /// Gives the file `new` the place of the current file. Where files can be exchanged, that place is never empty.
    fn replace_current(&self, new: &[u8]) -> io::Result<()> {
        let dir = &self.place.dir;
        let name = real(split(&self.path).1);
        let Some(current) = &self.current else { return dir.rename(new, dir, &name) };
        if !dir.exchange(new, dir, &name)? {
            self.discard(current, &name)?;
            return dir.rename(new, dir, &name);
        }
        self.discard(current, new).or_else(|error| dir.exchange(new, dir, &name).and(Err(error)))
    }

    /// Moves a side, which is under this name now, to the history. If a program writes to it after all, the history
    /// returns it as a conflict copy.
    fn discard(&self, side: &Side, name: &[u8]) -> io::Result<()> {
        let site = self.site;
        let dir = &self.place.dir;
        let kind = match &side.row {
            Some(row) => Some(row.kind().clone()),
            None => kind_of(dir, name, &side.meta)?,
        };
        let kind = kind.ok_or_else(|| io::Error::other("it cannot be stored in the history"))?;
        let until_ms = unix_ms();
        let stored = Some(History(site).put((dir, name, &side.meta), &side.path, until_ms)?);
        let modified_ns =
            side.row.as_ref().map_or(side.meta.modified_ns(), |row| row.seen().modified_ns);
        let record = HistoryRecord {
            seen: Seen { kind, modified_ns },
            by: side.published().map(|row| row.entry.by.clone()).unwrap_or_default(),
            since_ms: until_ms,
            until_ms,
            fate: Fate::Discarded,
        };
        let age_ms = site.age_ms();
        let row = HistoryRow { record, published: side.published().is_some(), age_ms, stored };
        let change = Change::new(side.path.as_str().into(), RowUpdate::Remove, until_ms, age_ms);
        History(site).recording(&[Change { stored, ..change }]);
        if let Err(error) =
            site.tables().edit_records(|records| records.add(&site.id, &side.path, row))
        {
            log::warn!("a discarded version of {} will be recorded later: {error}", side.path);
            site.history.reconcile_soon();
        }
        Ok(())
    }
}

/// The text of a file, if it can be compared and merged.
pub fn as_text(bytes: Vec<u8>) -> Result<String, NotText> {
    if bytes.contains(&0) {
        return Err(NotText::Binary);
    }
    if bytes.len() > TEXT_BYTES_MAX {
        return Err(NotText::Large);
    }
    let text = String::from_utf8(bytes).map_err(|_| NotText::Binary)?;
    if text.lines().count() > TEXT_LINES_MAX { Err(NotText::Large) } else { Ok(text) }
}

/// The directory into which the common version of a merge is restored. It is as private as the history.
#[derive(Clone, Debug)]
pub struct MergeArea(PathBuf);

impl MergeArea {
    /// The area of the folder at `root`, without anything that an interrupted merge has left.
    pub fn cleared(root: &Path) -> io::Result<MergeArea> {
        let area = root.join(OWN_DIRECTORY).join("merge");
        unless_gone(std::fs::remove_dir_all(&area))?;
        Ok(MergeArea(area))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Reads the restored version of the file at `path`, and removes the area.
    pub fn take(self, path: &Path) -> io::Result<Result<String, NotText>> {
        let bytes = std::fs::read(self.0.join(path.file_name().unwrap_or_default()))?;
        std::fs::remove_dir_all(&self.0)?;
        Ok(as_text(bytes))
    }
}

impl NotText {
    /// Fails if a file of this size is too large to be merged.
    pub fn check_size(bytes: u64) -> Result<(), NotText> {
        if bytes > TEXT_BYTES_MAX as u64 { Err(NotText::Large) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_small_utf8_files_count_as_text() {
        assert_eq!(as_text("é\r\n".into()).as_deref(), Ok("é\r\n"));
        assert_eq!(as_text(b"a\0b".into()), Err(NotText::Binary));
        assert_eq!(as_text(b"caf\xe9".into()), Err(NotText::Binary));
        assert_eq!(as_text(vec![b'a'; TEXT_BYTES_MAX + 1]), Err(NotText::Large));
        assert_eq!(as_text(vec![b'\n'; TEXT_LINES_MAX + 1]), Err(NotText::Large));
    }
}
