//! Routes that act on a synced folder.

use actix_web::web;
use kith_actors::messages::{ControlFolder, FolderAction, FolderDone};
use serde::{Deserialize, Serialize};

use crate::base::amounts::Amount;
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
    /// Publishes the held changes of a folder, and dismisses its alerts
    confirm_folder: post "/api/v1/folders/confirm" (AskAboutFolder) -> FolderResult, patient;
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
    /// Deletes stored versions from this machine's history, irreversibly
    ///
    /// If `folder` is a path in a folder, only versions at or below that path are deleted.
    purge_folder: post "/api/v1/folders/purge" (AskAboutFolder) -> FolderResult, patient;
        [tag = "files"] 200 "done", 409 "the request was refused";
    /// Changes the options of a folder
    set_folder: post "/api/v1/folders/set" (AskFolderOptions) -> FolderResult, patient;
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

/// Body of `POST folders/set`. A missing option stays as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskFolderOptions {
    /// The folder's name, its absolute path, or the absolute path of anything in it.
    pub folder: String,
    /// Whether mass deletions and rewrites wait for confirmation.
    #[serde(default)]
    pub confirm_deletes: Option<bool>,
    /// The size cap of the history in bytes; 0 selects the default, a tenth of the disk.
    #[serde(default)]
    pub history_max_bytes: Option<Amount>,
    /// Whether `.gitignore` files apply, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gitignore: Option<bool>,
    /// Whether system litter is ignored, such as `.DS_Store`, `Thumbs.db` and the lock files of editors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ignore_litter: Option<bool>,
    /// Whether `~/.cache` and the directories with a `CACHEDIR.TAG` are left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exclude_caches: Option<bool>,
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

async fn confirm_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskAboutFolder>,
) -> Answer<FolderResult> {
    control(&context, "confirm the changes in", &body.folder, FolderAction::Confirm).await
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

async fn purge_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskAboutFolder>,
) -> Answer<FolderResult> {
    control(&context, "purge the history of", &body.folder, FolderAction::Purge).await
}

async fn set_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskFolderOptions>,
) -> Answer<FolderResult> {
    let history_max_bytes = body.history_max_bytes.as_ref().map(Amount::limit_bytes).transpose()?;
    if body.gitignore.is_some() || body.ignore_litter.is_some() {
        let action = FolderAction::Ignore { gitignore: body.gitignore, litter: body.ignore_litter };
        act(&context, "change", &body.folder, action).await?;
    }
    if let Some(on) = body.exclude_caches {
        act(&context, "change", &body.folder, FolderAction::ExcludeCaches(on)).await?;
    }
    let action = FolderAction::Set { confirm_deletes: body.confirm_deletes, history_max_bytes };
    control(&context, "change", &body.folder, action).await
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
        FolderResult { name, path: path.display().to_string(), count, bytes }
    }
}
