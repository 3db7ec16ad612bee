//! The routes that publish or discard local changes, and delete old versions. Each has a preview.

use actix_web::web;
use kith_actors::messages::{FolderAction, FoldersWanted, Refused, ShownFolder};
use kith_folders::status::Action;
use kith_text::{first_few, quantity};
use serde::{Deserialize, Serialize};

use super::consequences::{of_confirming, of_purging, of_reverting};
use super::control::{AskWithPreview, FolderResult, act};
use super::list::{described, named};
use super::shapes::{Folder, LocalChange};
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::operation::operations;

operations! {
    /// Publishes the held changes of a folder, and dismisses its alerts
    ///
    /// If its directory is missing, that deletes its files on all members.
    confirm_folder: post "/api/v1/folders/confirm" (AskConfirm) -> FolderResult, uninterrupted;
        [tag = "files"] 200 "done", 404 "in a dry run: there is no such folder",
        409 "the request was refused";
    /// Deletes stored versions from this machine's history, irreversibly
    ///
    /// If `folder` is a path in a folder, only versions at or below that path are deleted.
    purge_folder: post "/api/v1/folders/purge" (AskWithPreview) -> FolderResult, patient;
        [tag = "files"] 200 "done", 409 "the request was refused";
    /// Discards held changes, or the local changes of a receive-only folder
    ///
    /// The members' files are downloaded again. Local files go to the history.
    revert_folder: post "/api/v1/folders/revert" (AskRevert) -> Reverted, uninterrupted;
        [tag = "files"] 200 "the discarded changes", 404 "in a dry run: there is no such folder",
        409 "the request was refused";
}

/// Body of `POST folders/confirm`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskConfirm {
    /// The folder's name or its absolute path.
    pub folder: String,
    /// Whether to change nothing, and only to return the consequences.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The `consequences` that the user has seen. The request is refused if they are others now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shown: Option<Vec<String>>,
}

/// Body of `POST folders/revert`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskRevert {
    /// The folder's name or its absolute path.
    pub folder: String,
    /// Whether to report the changes without discarding them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The `changes` that the user has seen. The request is refused if another file has been added or modified since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shown: Option<Vec<LocalChange>>,
    /// The `count` that the user has seen. It protects new edits that are not among the first 100 changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shown_count: Option<u64>,
}

/// Response to `POST folders/revert`: what is discarded, or would be in a dry run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Reverted {
    /// The folder, and the number of changes.
    #[serde(flatten)]
    pub result: FolderResult,
    /// The first 100 changes: added and modified files first, the newest first.
    pub changes: Vec<LocalChange>,
}

async fn confirm_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskConfirm>,
) -> Answer<FolderResult> {
    const VERB: &str = "confirm the changes in";
    if body.dry_run || body.shown.is_some() {
        let folder = after_a_scan(&context, VERB, &body.folder).await?;
        let consequences = of_confirming(&folder);
        if body.dry_run {
            return answer(preview(folder, consequences));
        } else if body.shown.as_ref() != Some(&consequences) {
            let why = "the folder has changed since the preview".into();
            return Err(outdated(VERB, &body.folder, why));
        }
    }
    answer(act(&context, VERB, &body.folder, FolderAction::Confirm).await?.into())
}

async fn purge_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskWithPreview>,
) -> Answer<FolderResult> {
    let action = FolderAction::Purge { dry_run: body.dry_run };
    let done = act(&context, "purge the history of", &body.folder, action).await?;
    let consequences = if body.dry_run { of_purging(done.count, done.bytes) } else { Vec::new() };
    answer(FolderResult { consequences, ..done.into() })
}

async fn revert_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskRevert>,
) -> Answer<Reverted> {
    let folder = after_a_scan(&context, "revert", &body.folder).await;
    if body.dry_run {
        let folder = folder?;
        let (changes, consequences) = (folder.local_paths.clone(), of_reverting(&folder));
        return answer(Reverted { result: preview(folder, consequences), changes });
    }
    let (count, changes) = match folder {
        Ok(folder) => (folder.local_changes, folder.local_paths),
        // The folders know more spellings of a path, and refuse it themselves.
        Err(failure) if matches!(failure.code(), Code::NotFound | Code::Ambiguous) => {
            (0, Vec::new())
        }
        Err(failure) => return Err(failure),
    };
    let mut unseen = body.shown.as_ref().map(|shown| unseen(&changes, shown)).unwrap_or_default();
    let is_cut = count > changes.len() as u64
        && changes.last().is_some_and(|last| last.action != Action::Deleted);
    let more = body.shown_count.map_or(0, |shown| count.saturating_sub(shown));
    if unseen.is_empty() && is_cut && more > 0 {
        unseen.push(quantity(more, "file"));
    }
    if !unseen.is_empty() {
        let why = format!("it would also discard new changes to {}", first_few(&unseen));
        return Err(outdated("revert", &body.folder, why));
    }
    let result = act(&context, "revert", &body.folder, FolderAction::Revert).await?.into();
    answer(Reverted { result, changes })
}

/// The answer of a dry run about the local changes of a folder.
fn preview(folder: Folder, consequences: Vec<String>) -> FolderResult {
    let Folder { name, path, local_changes: count, .. } = folder;
    FolderResult { name, path, count, bytes: 0, consequences }
}

/// The refusal of a request that would do more than its preview has said.
fn outdated(verb: &str, folder: &str, why: String) -> Failure {
    Failure::refused(&format!("cannot {verb} {folder}"), Refused { why })
        .trying("review the changes again")
}

/// The added and modified files that the user has not seen. Reverting a deletion discards nothing.
fn unseen(changes: &[LocalChange], shown: &[LocalChange]) -> Vec<String> {
    let edits = changes.iter().filter(|change| change.action != Action::Deleted);
    edits.filter(|change| !shown.contains(change)).map(|change| change.path.clone()).collect()
}

/// The status of a folder after a scan. One that is paused or missing cannot be scanned, and its
/// status says so.
pub(super) async fn after_a_scan(
    context: &ApiContext,
    verb: &str,
    text: &str,
) -> Result<Folder, Failure> {
    match scanned(context, text).await? {
        Some(shown) => Ok(described(shown, &context.view())),
        None => named(context, verb, text).await,
    }
}

/// Scans the folder that a text names. Returns its status; none if it cannot be scanned.
pub(super) async fn scanned(
    context: &ApiContext,
    text: &str,
) -> Result<Option<ShownFolder>, Failure> {
    let scan = act(context, "scan", text, FolderAction::Rescan { verify: false }).await;
    let Ok(done) = scan else { return Ok(None) };
    Ok(context.ask(FoldersWanted).await?.into_iter().find(|shown| shown.path == done.path))
}
