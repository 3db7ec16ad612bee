//! What a folder keeps beside its files: versions that lost a conflict, and the trash.

use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;

use kith_folders::index::Row;
use kith_folders::{FolderId, is_conflict, winner_of};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::FolderStore;
use super::history::History;
use super::site::Site;
use super::sources::open_live;
use crate::paths::path_text;

const LISTED_MAX: usize = Leftovers::LISTED_MAX;

/// A file on this machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FoundFile {
    /// Its path.
    pub path: String,
    /// Its length in bytes.
    pub bytes: u64,
    /// When it was last modified, Unix milliseconds.
    pub modified_ms: u64,
    /// The name of the node that wrote it; empty if unknown.
    pub by: String,
}

/// A version that lost a conflict, and the version that won.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LostVersion {
    /// The version that lost. It is kept as a file beside the winner.
    pub lost: FoundFile,
    /// The version that won, if it is still there.
    pub stayed: Option<FoundFile>,
}

/// A file in the trash of a folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TrashedFile {
    /// The path that it had. `POST folders/restore` with this path and `id` restores it.
    pub path: String,
    /// The id of this version.
    pub id: String,
    /// Its length in bytes.
    pub bytes: u64,
    /// When it was replaced or deleted, Unix milliseconds.
    pub replaced_ms: u64,
}

/// Response to `GET folders/leftovers`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Leftovers {
    /// Versions that lost a conflict, sorted by path.
    pub conflicts: Vec<LostVersion>,
    /// The trash: files that other nodes have replaced or deleted, the latest first. If the trash has several versions
    /// of a file, only the newest is listed.
    pub trash: Vec<TrashedFile>,
    /// Whether there are more files than are listed. At most 1,000 conflicts and 1,000 files of the trash are listed.
    pub more: bool,
}

impl Leftovers {
    /// Maximum number of files of each kind that are listed.
    pub const LISTED_MAX: usize = 1_000;
}

impl FoundFile {
    fn new(site: &Site, path: &str, row: &Row) -> FoundFile {
        let seen = row.seen();
        let by = if row.local_change.is_some() { String::new() } else { row.entry.by.to_string() };
        let modified_ms = u64::try_from(seen.modified_ns / 1_000_000).unwrap_or(0);
        FoundFile { path: path_text(&site.path(path)), bytes: seen.kind.bytes(), modified_ms, by }
    }
}

impl FolderStore {
    /// What a folder keeps beside its files.
    pub fn leftovers(&self, id: &FolderId) -> io::Result<Leftovers> {
        let site = self.site_or_error(id)?;
        site.open_marked()
            .map_err(|_| io::Error::other(format!("{} is missing", site.root.display())))?;
        let mut conflicts = conflicts(&site, "", LISTED_MAX + 1)?;
        let mut trash = trash(&site)?;
        let more = conflicts.len().max(trash.len()) > LISTED_MAX;
        conflicts.truncate(LISTED_MAX);
        trash.truncate(LISTED_MAX);
        Ok(Leftovers { conflicts, trash, more })
    }

    /// All conflicts below a directory of a folder.
    pub fn conflicts_below(&self, id: &FolderId, directory: &str) -> io::Result<Vec<LostVersion>> {
        conflicts(&*self.site_or_error(id)?, directory, usize::MAX)
    }
}

fn conflicts(site: &Site, directory: &str, most: usize) -> io::Result<Vec<LostVersion>> {
    let mut copies = BTreeMap::new();
    let visited = site.tables().visit_rows(&site.id, directory, |path, row| {
        if is_conflict(path) && row.kind().has_content() && copies.len() < most {
            copies.insert(path.to_owned(), row);
        }
    });
    visited.map_err(io::Error::other)?;
    // The index follows a resolution only with the next scan.
    copies.retain(|path, _| {
        !open_live(site, path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
            || !matches!(super::git::packed::value(site, path), Ok(None))
    });
    let describe = |(path, copy): (String, Row)| {
        let winner = winner_of(&path).unwrap_or_default();
        let row = site.tables().row(&site.id, &winner).map_err(io::Error::other)?;
        let stayed = row
            .filter(|row| row.kind().has_content())
            .map(|row| FoundFile::new(site, &winner, &row));
        Ok(LostVersion { lost: FoundFile::new(site, &path, &copy), stayed })
    };
    copies.into_iter().map(describe).collect()
}

/// The newest stored version of each path, the latest first.
fn trash(site: &Site) -> io::Result<Vec<TrashedFile>> {
    History(site).reconcile_if_needed()?;
    let newest_first = |file: &TrashedFile| std::cmp::Reverse(file.replaced_ms);
    let mut files: Vec<TrashedFile> = Vec::new();
    let visited = site.tables().visit_records(&site.id, "", ("", 0), |path, row| {
        if let Some(stored) = row.stored {
            let path = path_text(&site.path(path));
            // The records of a path come one after the other, the newest last.
            if files.pop_if(|last| last.path == path).is_none() && files.len() > 2 * LISTED_MAX {
                files.sort_by_key(newest_first);
                files.truncate(LISTED_MAX + 1);
            }
            let id = format!("{:016x}", row.record.seen.id());
            files.push(TrashedFile {
                path,
                id,
                bytes: stored.bytes,
                replaced_ms: row.record.until_ms,
            });
        }
        ControlFlow::Continue(())
    });
    visited.map_err(io::Error::other)?;
    files.sort_by_key(newest_first);
    Ok(files)
}
