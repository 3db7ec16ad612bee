//! Routes that act on a synced folder.

use actix_web::web;
use kith_actors::messages::{ControlFolder, FolderAction, FolderDone};
use serde::{Deserialize, Serialize};

use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::{absolute, name_or_path};
use crate::base::operation::operations;

operations! {
    /// Pauses a folder, also across restarts
    pause_folder: post "/api/v1/folders/pause" (AskAboutFolder) -> FolderResult, patient;
        [tag = "files"] 200 "done", 409 "the request was refused";
    /// Resumes a paused folder
    resume_folder: post "/api/v1/folders/resume" (AskAboutFolder) -> FolderResult, patient;
        [tag = "files"] 200 "done", 409 "the request was refused";
    /// Scans a folder, and responds after the scan
    rescan_folder: post "/api/v1/folders/rescan" (AskRescan) -> FolderResult, patient;
        [tag = "files"] 200 "done", 409 "the request was refused";
    /// Dismisses the alerts of a folder
    ///
    /// Alerts about mass changes end on all members, changes of removed devices are accepted, and `repaired` is cleared.
    dismiss_folder: post "/api/v1/folders/dismiss" (AskAboutFolder) -> FolderResult, patient;
        [tag = "files"] 200 "done", 409 "the request was refused";
    /// Downloads the files that only read-only copies have, as after the loss of the last writer
    restore_from_read_only: post "/api/v1/folders/restore-from-read-only" (AskAboutFolder) -> FolderResult, patient;
        [tag = "files"] 200 "the downloads have begun", 409 "the request was refused";

    /// Moves a folder's directory, or uses the copy that is already at the new path
    move_folder: post "/api/v1/folders/move" (AskMoveFolder) -> FolderResult, patient;
        [tag = "files"] 200 "done", 409 "the request was refused";
}

/// Body of the routes that need only a folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskAboutFolder {
    /// The folder's name, its absolute path, or the absolute path of anything in it.
    pub folder: String,
}

/// Body of the routes that need only a folder, and have a preview.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskWithPreview {
    /// The folder's name, or an absolute path.
    pub folder: String,
    /// Whether to change nothing, and only to return the consequences.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// Body of `POST folders/rescan`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskRescan {
    /// The folder's name, its absolute path, or the absolute path of anything in it.
    pub folder: String,
    /// Whether to hash every file, even if its size and times are unchanged, to find and repair damage.
    #[serde(default)]
    pub verify: bool,
}

/// Body of `POST folders/move`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskMoveFolder {
    /// The folder's name, its absolute path, or the absolute path of anything in it.
    pub folder: String,
    /// The new absolute path of its directory.
    pub to: String,
}

/// Response of the routes that act on a folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderResult {
    /// The folder's name.
    pub name: String,
    /// The folder's directory.
    pub path: String,
    /// Number of confirmed, reverted or restored changes, or of purged versions.
    pub count: u64,
    /// Size of the purged versions in bytes.
    pub bytes: u64,
    /// In a dry run, what the operation would lose or publish. Untrusted text until it is escaped.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub consequences: Vec<String>,
}

async fn pause_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskAboutFolder>,
) -> Answer<FolderResult> {
    control(&context, "pause", &body.folder, FolderAction::Pause).await
}

async fn resume_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskAboutFolder>,
) -> Answer<FolderResult> {
    control(&context, "resume", &body.folder, FolderAction::Resume).await
}

async fn rescan_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskRescan>,
) -> Answer<FolderResult> {
    control(&context, "scan", &body.folder, FolderAction::Rescan { verify: body.verify }).await
}

async fn dismiss_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskAboutFolder>,
) -> Answer<FolderResult> {
    control(&context, "dismiss the alerts of", &body.folder, FolderAction::Dismiss).await
}

async fn restore_from_read_only(
    context: web::Data<ApiContext>,
    body: web::Json<AskAboutFolder>,
) -> Answer<FolderResult> {
    control(&context, "restore", &body.folder, FolderAction::TakeOrphans).await
}

async fn move_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskMoveFolder>,
) -> Answer<FolderResult> {
    control(&context, "move", &body.folder, FolderAction::Move(absolute(&body.to)?)).await
}

async fn control(
    context: &ApiContext,
    verb: &str,
    folder: &str,
    action: FolderAction,
) -> Answer<FolderResult> {
    answer(act(context, verb, folder, action).await?.into())
}

/// Sends an action to the folder. `verb` names the action in errors.
pub(super) async fn act(
    context: &ApiContext,
    verb: &str,
    folder: &str,
    action: FolderAction,
) -> Result<FolderDone, Failure> {
    let message = ControlFolder { folder: name_or_path(folder)?, action };
    let done = context.ask_patiently(message).await?;
    done.map_err(|why| Failure::refused(&format!("cannot {verb} {folder}"), why))
}

impl From<FolderDone> for FolderResult {
    fn from(FolderDone { name, path, count, bytes, .. }: FolderDone) -> FolderResult {
        let path = path.display().to_string();
        FolderResult { name, path, count, bytes, consequences: Vec::new() }
    }
}
