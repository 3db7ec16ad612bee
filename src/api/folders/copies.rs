//! Whether a copy of a folder is complete, as JSON, and the route that precedes a stop.

use std::time::Duration;

use actix_web::web;
use kith_actors::messages::FlushFolders;
use kith_folders::FolderRow;
use kith_folders::copies::Completeness;
use kith_mesh::view::View;
use serde::{Deserialize, Serialize};

use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::operation::operations;

/// How long a flush waits for the members.
const FLUSH_TIME: Duration = Duration::from_secs(8);

operations! {
    /// Sends the files that change often at once, and waits up to eight seconds for that
    ///
    /// `kith stop` calls this first.
    flush_folders: post "/api/v1/folders/flush" -> FoldersFlushed, patient;
        [tag = "files"] 200 "what is still only on this device";
}

/// Response to `POST folders/flush`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FoldersFlushed {
    /// A line for each shared folder with files that are only here. Untrusted text until it is
    /// escaped.
    pub left: Vec<String>,
}

/// What is known about a copy of a folder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderCopy {
    /// Whether it is complete.
    pub state: CopyState,
    /// If it is, when that was last confirmed, Unix milliseconds; none while it is being confirmed
    /// all the time.
    pub as_of_ms: Option<u64>,
    /// Otherwise, the reason. Untrusted text until it is escaped.
    pub why: Option<String>,
}

/// Whether a copy is complete.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum CopyState {
    /// It has all that this device has heard of.
    Complete,
    /// Something is missing.
    Incomplete,
    /// There is no evidence either way.
    #[default]
    #[serde(other)]
    Unknown,
}

impl FolderCopy {
    pub(super) fn of(copy: Completeness, row: &FolderRow, view: &View) -> FolderCopy {
        let (state, as_of_ms) = match copy {
            Completeness::Complete { as_of_ms } => (CopyState::Complete, Some(as_of_ms)),
            Completeness::Lacks(_) => (CopyState::Incomplete, None),
            Completeness::Unknown(_) => (CopyState::Unknown, None),
        };
        let why = copy.reason().map(|reason| reason.describe(&|id| row.name_of(&id, view)));
        FolderCopy { state, as_of_ms: as_of_ms.filter(|ms| (1..row.now_ms).contains(ms)), why }
    }
}

async fn flush_folders(context: web::Data<ApiContext>) -> Answer<FoldersFlushed> {
    let message = FlushFolders { within: FLUSH_TIME };
    let left = context.ask_patiently(message).await?;
    answer(FoldersFlushed { left: left.map_err(|why| Failure::refused("cannot flush", why))? })
}
