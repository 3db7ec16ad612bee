//! Lists directories of the daemon's machine, so that people can choose what to share.

use std::path::Path;

use actix_web::web;
use kith_actors::messages::Refused;
use kith_store::local_files;
use kith_store::paths::path_text;
use serde::{Deserialize, Serialize};

use crate::base::answers::{Answer, answer, on_disk};
use crate::base::failure::Failure;
use crate::base::local_path::{absolute, home};
use crate::base::operation::operations;

operations! {
    /// Lists a directory on the daemon's machine
    ///
    /// Every directory that the daemon can read is allowed, because the daemon could share its files anyway.
    browse: get "/api/v1/browse" -> Directory;
        [tag = "files", params(BrowseQuery)] 200 "files and directories", 409 "the directory cannot be read";
}

/// Response to `GET browse`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Directory {
    /// Its path.
    pub path: String,
    /// The directory above it; none at the root.
    pub parent: Option<String>,
    /// Directories, sorted by name, and then files, sorted by name.
    pub entries: Vec<DirectoryEntry>,
    /// Whether there are more entries than the 10,000 that are listed.
    pub more: bool,
}

/// A file or directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DirectoryEntry {
    /// Its name.
    pub name: String,
    /// Its path.
    pub path: String,
    /// Whether it is a directory.
    pub directory: bool,
    /// The length in bytes; 0 for a directory.
    pub bytes: u64,
    /// When it was last modified, Unix milliseconds.
    pub modified_ms: u64,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct BrowseQuery {
    /// The directory's path, absolute or starting with `~`; the daemon's home directory by default.
    path: Option<String>,
}

async fn browse(query: web::Query<BrowseQuery>) -> Answer<Directory> {
    let dir = match &query.path {
        Some(path) => absolute(path)?,
        None => home().unwrap_or_else(|| "/".into()),
    };
    let (path, parent) = (path_text(&dir), dir.parent().map(path_text));
    let listed = on_disk(move || local_files::list(&dir)).await;
    let listing = listed.map_err(|error| {
        Failure::refused(&format!("cannot open {path}"), Refused { why: error.to_string() })
    })?;
    let name = |path: &Path| path.file_name().map(|name| path_text(Path::new(name)));
    let entry = |entry: local_files::DirEntry| DirectoryEntry {
        name: name(&entry.path).unwrap_or_default(),
        path: path_text(&entry.path),
        directory: entry.directory,
        bytes: entry.bytes,
        modified_ms: entry.modified_ms,
    };
    let mut entries: Vec<DirectoryEntry> = listing.entries.into_iter().map(entry).collect();
    entries.sort_by_cached_key(|entry| (!entry.directory, entry.name.to_lowercase()));
    answer(Directory { path, parent, entries, more: listing.more })
}
