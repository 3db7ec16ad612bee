//! Reads one page of a directory in a synced folder. Memory use and `stat` calls depend only on the page size.

use std::borrow::Cow;
use std::collections::BinaryHeap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use kith_folders::OWN_DIRECTORY;
use kith_folders::filter::TEMPORARY_PREFIX;
use kith_os::{Dir, Faults, FileType, Meta, name, unless_gone};
use kith_pieces::names;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An entry's place in the listing: directories first, then by name, ignoring case.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LocalPosition {
    is_file: bool,
    lowercase: String,
    name: Vec<u8>,
}

impl LocalPosition {
    fn new(is_file: bool, name: Vec<u8>) -> LocalPosition {
        LocalPosition { is_file, lowercase: String::from_utf8_lossy(&name).to_lowercase(), name }
    }

    /// The text for the parameter `after`. It stays valid if the entry is deleted.
    pub fn cursor(&self) -> String {
        format!("{}{}", if self.is_file { 'f' } else { 'd' }, HEXLOWER.encode(&self.name))
    }

    /// Parses the text that [`LocalPosition::cursor`] made.
    pub fn from_cursor(cursor: &str) -> Option<LocalPosition> {
        let name = HEXLOWER.decode(cursor.strip_prefix(['f', 'd'])?.as_bytes()).ok()?;
        Some(LocalPosition::new(cursor.starts_with('f'), name))
    }
}

pub struct LocalSelection {
    /// The last entry of the previous page.
    pub after: Option<LocalPosition>,
    /// The page size.
    pub limit: usize,
    /// Text that names must contain, ignoring case.
    pub search: String,
}

/// The type of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = FolderEntryKind)]
pub enum LocalItemKind {
    /// A regular file.
    File,
    /// A directory.
    Directory,
    /// A symbolic link.
    Symlink,
}

pub struct LocalItem {
    /// Its absolute path.
    pub path: PathBuf,
    pub kind: LocalItemKind,
    /// The size of a file; otherwise 0.
    pub bytes: u64,
    pub modified_ms: u64,
}

impl LocalItem {
    fn new(path: PathBuf, meta: &Meta) -> Option<LocalItem> {
        let (kind, bytes) = match meta.kind {
            FileType::File => (LocalItemKind::File, meta.bytes),
            FileType::Directory => (LocalItemKind::Directory, 0),
            FileType::Link => (LocalItemKind::Symlink, 0),
            FileType::Special => return None,
        };
        let modified_ms = u64::try_from(meta.modified_ns() / 1_000_000).unwrap_or(0);
        Some(LocalItem { path, kind, bytes, modified_ms })
    }
}

pub struct LocalPage {
    /// The entries in order.
    pub entries: Vec<LocalItem>,
    /// The number of matching entries on all pages.
    pub total: u64,
    /// The last entry of this page, if more follow.
    pub next: Option<LocalPosition>,
}

/// Lists the directory at `parts` below `root`. No symbolic link below `root` is followed: a file or link in place of
/// a directory is [`ErrorKind::NotFound`].
pub fn read(root: &Path, parts: &[String], selection: &LocalSelection) -> io::Result<LocalPage> {
    let (dir, path) = unless_gone(open(root, parts))?.ok_or(ErrorKind::NotFound)?;
    let search = selection.search.to_lowercase();
    let mut first = BinaryHeap::with_capacity(selection.limit + 1);
    let mut total = 0;
    let mut more = false;
    for entry in fs::read_dir(&path)? {
        let entry = entry?;
        let Some(kind) = unless_gone(entry.file_type())? else { continue };
        let name = name::of_relative(entry.file_name().as_ref()).into_owned();
        if is_internal(&name) || !(kind.is_file() || kind.is_dir() || kind.is_symlink()) {
            continue;
        }
        let position = LocalPosition::new(!kind.is_dir(), name);
        if !position.lowercase.contains(&search) {
            continue;
        }
        total += 1;
        if selection.after.as_ref().is_none_or(|after| position > *after) {
            first.push(position);
        }
        if first.len() > selection.limit {
            first.pop();
            more = true;
        }
    }
    let next = first.peek().filter(|_| more).cloned();
    let mut entries = Vec::new();
    for position in first.into_sorted_vec() {
        // Asks the open directory, so a link that has replaced `path` meanwhile reveals no entry outside the folder.
        if let Some(meta) = unless_gone(dir.stat(&position.name))? {
            entries.extend(LocalItem::new(name::join(&path, &position.name), &meta));
        }
    }
    Ok(LocalPage { entries, total, next })
}

fn open(root: &Path, parts: &[String]) -> io::Result<(Dir, PathBuf)> {
    let mut dir = Dir::open(root, &Faults::default())?;
    let mut path = root.to_owned();
    for part in parts {
        let literal = unless_gone(dir.stat(part.as_bytes()))?.is_some();
        let name = if literal { Cow::from(part.as_bytes()) } else { names::real(part) };
        if is_internal(&name) {
            return Err(ErrorKind::NotFound.into());
        }
        dir = dir.child(&name)?;
        path = name::join(&path, &name);
    }
    Ok((dir, path))
}

fn is_internal(name: &[u8]) -> bool {
    name.eq_ignore_ascii_case(OWN_DIRECTORY.as_bytes())
        || name.starts_with(TEMPORARY_PREFIX.as_bytes())
}
