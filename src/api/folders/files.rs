//! The route that lists the files of a synced folder, one page of one directory at a time.

use std::io;
use std::path::{Path, PathBuf};

use actix_web::http::StatusCode;
use actix_web::web;
use kith_actors::messages::{FoldersWanted, Refused};
use kith_folders::is_conflict;
use kith_store::local_files::page::{
    self, LocalItem, LocalItemKind, LocalPosition, LocalSelection,
};
use kith_store::paths::path_text;
use serde::{Deserialize, Serialize};

use super::list::described;
use super::lookup::find;
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::local_path::expand_home;
use crate::base::operation::operations;

const LIMIT: usize = 200;
const LIMIT_MAX: usize = 1000;

operations! {
    /// Lists one page of a directory in a synced folder
    ///
    /// The entries are read from disk, so ignored files are included and files that have not arrived yet are not. Symbolic
    /// links are never followed. kith's own files (`.kith`), sockets, pipes and devices are omitted.
    folder_files: get "/api/v1/folders/files" -> FolderFiles, patient;
        [tag = "files", params(FilesQuery)] 200 "the page", 404 "no such folder or directory",
        409 "the name is ambiguous, or the directory cannot be read";
}

/// Response to `GET folders/files`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderFiles {
    /// The absolute path of the folder.
    pub folder: String,
    /// The listed directory, relative to the folder; empty for the folder itself.
    pub dir: String,
    /// One page of entries: directories first, then by name, ignoring case.
    pub entries: Vec<FolderEntry>,
    /// The number of matching entries on all pages.
    pub total: u64,
    /// The value of `after` for the next page; null on the last page.
    #[cfg_attr(test, schema(required))]
    pub next: Option<String>,
}

/// A file, directory or symbolic link in a synced folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderEntry {
    /// Its name.
    pub name: String,
    /// Its absolute path, for `GET folders/versions` and `POST save`.
    pub path: String,
    /// Its type.
    pub kind: LocalItemKind,
    /// The size of a file in bytes; otherwise 0.
    pub bytes: u64,
    /// When it was last modified, Unix milliseconds.
    pub modified_ms: u64,
    /// Whether it is a conflict copy.
    pub conflict: bool,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct FilesQuery {
    /// The folder's name or path.
    folder: String,
    /// The directory to list, relative to the folder; the folder itself by default.
    dir: Option<String>,
    /// The value of `next` from the previous page.
    after: Option<String>,
    /// The page size: 200 by default, 1,000 at most.
    limit: Option<usize>,
    /// Lists only the entries of this directory whose name contains this text, ignoring case.
    search: Option<String>,
}

impl FilesQuery {
    fn selection(&self) -> Result<LocalSelection, Failure> {
        let limit = self.limit.unwrap_or(LIMIT);
        if !(1..=LIMIT_MAX).contains(&limit) {
            let remedy = format!("use a number from 1 to {LIMIT_MAX}");
            return Err(Failure::usage("limit is out of range", &remedy));
        }
        let after = self.after.as_deref().filter(|cursor| !cursor.is_empty()).map(|cursor| {
            LocalPosition::from_cursor(cursor).ok_or_else(|| {
                Failure::usage("invalid cursor", "set after to the previous page's next")
            })
        });
        let search = self.search.clone().unwrap_or_default();
        Ok(LocalSelection { after: after.transpose()?, limit, search })
    }

    /// The components of `dir`.
    fn parts(&self) -> Result<Vec<String>, Failure> {
        let dir = self.dir.as_deref().unwrap_or_default();
        if dir.starts_with('/') || dir.contains('\0') || dir.split('/').any(|part| part == "..") {
            let remedy = "use a path relative to the folder, without ..";
            return Err(Failure::usage("dir is not a path inside the folder", remedy));
        }
        Ok(dir.split('/').filter(|part| !matches!(*part, "" | ".")).map(str::to_owned).collect())
    }
}

async fn folder_files(
    context: web::Data<ApiContext>,
    query: web::Query<FilesQuery>,
) -> Answer<FolderFiles> {
    let selection = query.selection()?;
    let parts = query.parts()?;
    let root = root_of(&context, &query.folder).await?;
    let folder = path_text(&root);
    let dir = parts.join("/");
    let page = on_disk(move || page::read(&root, &parts, &selection)).await;
    let page = page.map_err(|error| cannot_list(&Path::new(&folder).join(&dir), &error))?;
    answer(FolderFiles {
        folder,
        dir,
        entries: page.entries.iter().map(entry).collect(),
        total: page.total,
        next: page.next.as_ref().map(LocalPosition::cursor),
    })
}

/// The directory of a folder. It is taken from the actor's row, because the JSON shape loses bytes that are not UTF-8.
pub(super) async fn root_of(context: &ApiContext, text: &str) -> Result<PathBuf, Failure> {
    let rows = context.ask(FoldersWanted).await?;
    let roots: Vec<PathBuf> = rows.iter().map(|row| row.path.clone()).collect();
    let view = context.view();
    let folders: Vec<_> = rows.into_iter().map(|row| described(row, &view)).collect();
    let found = find(&folders, &expand_home(text)?)
        .map_err(|error| error.failure(format!("cannot find the folder {text}")))?;
    let mut pairs = folders.iter().zip(roots);
    let (_, root) = pairs.find(|(folder, _)| std::ptr::eq(*folder, found)).expect("one of them");
    Ok(root)
}

fn cannot_list(path: &Path, error: &io::Error) -> Failure {
    let what = format!("cannot list {}", path.display());
    if error.kind() == io::ErrorKind::NotFound {
        let why = "no such directory; symbolic links are not followed";
        return Failure::new(StatusCode::NOT_FOUND, Code::NotFound, what, why, "list its parent");
    }
    Failure::refused(&what, Refused { why: error.to_string() })
}

fn entry(entry: &LocalItem) -> FolderEntry {
    let name = path_text(entry.path.file_name().unwrap_or_default().as_ref());
    FolderEntry {
        conflict: is_conflict(&name),
        name,
        path: path_text(&entry.path),
        kind: entry.kind,
        bytes: entry.bytes,
        modified_ms: entry.modified_ms,
    }
}
