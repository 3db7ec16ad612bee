//! SQLite databases in a folder. A database is synced as one file, which includes the committed pages of its log. The
//! files beside it, its companions, stay on this disk.

use std::io::{self, ErrorKind};

use super::stamp::stamp;
use crate::folders::index::{Stamp, fnv1a};
use crate::folders::sqlite::{
    HEAD_BYTES, JOURNAL, LOG, LOG_INDEX, Log, database_of, is_database, is_hot_journal, is_log,
    may_be_database,
};
use crate::os::{Dir, File, FileType, Meta, unless_gone};
use crate::pieces::names::real;
use crate::store::pieces::place::split;

/// The endings of all companions.
pub(super) const COMPANIONS: [&str; 3] = [LOG, JOURNAL, LOG_INDEX];

/// A name in a directory, which may be a database.
#[derive(Clone, Copy)]
pub(super) struct Database<'a> {
    pub dir: &'a Dir,
    pub name: &'a [u8],
}

/// The metadata of a regular file. A name may be too long to have a companion.
fn regular(dir: &Dir, name: &[u8]) -> io::Result<Option<Meta>> {
    match dir.stat(name) {
        Err(error) if error.kind() == ErrorKind::InvalidFilename => Ok(None),
        meta => Ok(unless_gone(meta)?.filter(|meta| meta.kind == FileType::File)),
    }
}

/// The first bytes of a regular file.
fn head(dir: &Dir, name: &[u8]) -> io::Result<Option<Vec<u8>>> {
    match regular(dir, name)? {
        Some(_) => unless_gone(dir.open_file(name).and_then(|file| file.read_at_most(HEAD_BYTES))),
        None => Ok(None),
    }
}

/// Whether a file is a log or a hot journal.
pub(super) fn holds_pages(dir: &Dir, name: &[u8]) -> io::Result<bool> {
    Ok(head(dir, name)?.is_some_and(|head| is_log(&head) || is_hot_journal(&head)))
}

/// Whether the file at a path in this directory is or would be a companion. The name alone does not tell.
pub(super) fn is_companion(dir: &Dir, path: &str) -> io::Result<bool> {
    let name = split(path).1;
    let Some(database) = database_of(name).map(real) else { return Ok(false) };
    if holds_pages(dir, &real(name))? {
        return Ok(true);
    }
    match regular(dir, &database)? {
        // A new database is empty until its first commit, and a journal begins with zeros until it is synced.
        Some(meta) if meta.bytes == 0 => {
            let own = head(dir, &real(name))?.unwrap_or_default();
            Ok(own.iter().take(8).all(|byte| *byte == 0))
        }
        Some(meta) => Database { dir, name: &database }.is_one(&meta),
        None => Ok(false),
    }
}

impl Database<'_> {
    pub fn companion(self, ending: &str) -> Vec<u8> {
        [self.name, ending.as_bytes()].concat()
    }

    fn head_of(self, ending: &str) -> io::Result<Vec<u8>> {
        Ok(head(self.dir, &self.companion(ending))?.unwrap_or_default())
    }

    /// Whether the file with this metadata is a database. An encrypted one is recognised only by its companions.
    pub fn is_one(self, meta: &Meta) -> io::Result<bool> {
        Ok(meta.kind == FileType::File
            && may_be_database(meta.bytes)
            && (is_database(&self.head_of("")?) || self.has_pages_elsewhere()?))
    }

    /// Whether SQLite would change a file of this name when it opens it.
    pub fn has_pages_elsewhere(self) -> io::Result<bool> {
        Ok(holds_pages(self.dir, &self.companion(LOG))?
            || holds_pages(self.dir, &self.companion(JOURNAL))?)
    }

    /// The metadata of the log of the file with this metadata, unless it has none or an empty one.
    pub fn log(self, meta: &Meta) -> io::Result<Option<Meta>> {
        if meta.kind != FileType::File || !may_be_database(meta.bytes) {
            return Ok(None);
        }
        let log = regular(self.dir, &self.companion(LOG))?.filter(|log| log.bytes > 0);
        Ok(if log.is_some() && is_log(&self.head_of(LOG)?) { log } else { None })
    }

    /// The stamp of any file. That of a database also changes with its log.
    pub fn stamp(self, meta: &Meta) -> io::Result<Stamp> {
        Ok(stamp_with_log(meta, self.log(meta)?.as_ref()))
    }

    /// Whether a transaction has begun to change the file with this metadata, and has not ended.
    pub fn is_torn(self, meta: &Meta) -> io::Result<bool> {
        Ok(may_be_database(meta.bytes) && is_hot_journal(&self.head_of(JOURNAL)?))
    }

    /// The header of the log. It changes before SQLite overwrites any committed page in the log.
    pub fn log_header(self) -> io::Result<Vec<u8>> {
        self.head_of(LOG)
    }

    /// Writes the committed pages of the log into the database or a copy of it. Returns whether there are any.
    pub fn write_log_to(self, database: &File) -> io::Result<bool> {
        let file = self.dir.open_file(&self.companion(LOG))?;
        let Some(mut log) = Log::new(&file.read_at_most(HEAD_BYTES)?) else { return Ok(false) };
        let (end, mut frame) = (file.meta()?.bytes, vec![0; log.next_frame().1]);
        while log.next_frame().0 + frame.len() as u64 <= end {
            file.read_at(&mut frame, log.next_frame().0)?;
            if !log.push(&frame) {
                break;
            }
        }
        let Some(bytes) = log.database_bytes() else { return Ok(false) };
        // SQLite takes the same for corruption, apart from one page that it never writes.
        if bytes > database.meta()?.bytes + end + (1 << 16) {
            return Err(io::Error::other("its write-ahead log is corrupt"));
        }
        let page = &mut frame[..log.page_bytes()];
        for (from, to) in log.committed() {
            file.read_at(page, from)?;
            database.write_at(page, to)?;
        }
        database.set_len(bytes).map(|()| true)
    }
}

/// [`Database::stamp`], given the result of [`Database::log`].
pub(super) fn stamp_with_log(meta: &Meta, log: Option<&Meta>) -> Stamp {
    let both =
        |log: &Meta| [stamp(meta), stamp(log)].into_iter().flat_map(|one| one.0.to_be_bytes());
    log.map_or_else(|| stamp(meta), |log| Stamp(fnv1a(both(log))))
}
