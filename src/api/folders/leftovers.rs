//! What a folder keeps beside its files: versions that lost a conflict, and the trash.

use actix_web::web;
use kith_actors::messages::LeftoversWanted;
use kith_store::folders;
use serde::{Deserialize, Serialize};

use crate::common::answers::{Answer, answer, ask_patiently};
use crate::common::context::ApiContext;
use crate::common::failure::Failure;
use crate::common::local_path::{absolute, portable};
use crate::operation::operations;

operations! {
    /// Lists a folder's conflict copies and trash
    folder_leftovers: get "/api/v1/folders/leftovers" -> Leftovers, patient;
        [tag = "files", params(OfFolder)] 200 "the conflict copies and the trash",
        409 "there is no such folder, or it cannot be read";
}

/// Response to `GET folders/leftovers`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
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
    pub const LISTED_MAX: usize = folders::Leftovers::LISTED_MAX;
}

/// A version that lost a conflict, and the version that won.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct LostVersion {
    /// The version that lost. It is kept as a file beside the winner.
    pub lost: FoundFile,
    /// The version that won, if it is still there.
    pub stayed: Option<FoundFile>,
}

/// A file on this machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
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

/// A file in the trash of a folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct TrashedFile {
    /// The path that it had. `POST folders/restore` with this path restores it.
    pub path: String,
    /// Its length in bytes.
    pub bytes: u64,
    /// When it was replaced or deleted, Unix milliseconds.
    pub replaced_ms: u64,
}

impl From<folders::FoundFile> for FoundFile {
    fn from(found: folders::FoundFile) -> FoundFile {
        let folders::FoundFile { path, bytes, modified_ms, by } = found;
        FoundFile { path: portable(&path), bytes, modified_ms, by }
    }
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct OfFolder {
    /// The absolute path of the folder.
    folder: String,
}

async fn folder_leftovers(
    context: web::Data<ApiContext>,
    query: web::Query<OfFolder>,
) -> Answer<Leftovers> {
    let message = LeftoversWanted { root: absolute(&query.folder)? };
    let found = ask_patiently(&context, "folders", &context.services.leftovers, message).await?;
    let why = |why| Failure::refused(&format!("cannot read {}", query.folder), why);
    let folders::Leftovers { conflicts, trash, more } = found.map_err(why)?;
    let conflict = |one: folders::LostVersion| LostVersion {
        lost: one.lost.into(),
        stayed: one.stayed.map(FoundFile::from),
    };
    let trashed = |one: folders::TrashedFile| TrashedFile {
        path: portable(&one.path),
        bytes: one.bytes,
        replaced_ms: one.replaced_ms,
    };
    answer(Leftovers {
        conflicts: conflicts.into_iter().map(conflict).collect(),
        trash: trash.into_iter().map(trashed).collect(),
        more,
    })
}
