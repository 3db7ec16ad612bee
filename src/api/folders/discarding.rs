//! The route that discards local changes. It scans first, and says what is at stake.

use actix_web::http::StatusCode;
use actix_web::web;
use kith_actors::messages::{FolderAction, FoldersWanted, ShownFolder};
use kith_folders::status::Action;
use kith_text::{first_few, quantity};
use serde::{Deserialize, Serialize};

use super::control::{FolderResult, act};
use super::list::{current, described};
use super::lookup::find;
use super::shapes::{Folder, LocalChange};
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::local_path::expand_home;
use crate::base::operation::operations;

operations! {
    /// Discards held changes, or the local changes of a receive-only folder
    ///
    /// The members' files are downloaded again. Local files go to the history.
    revert_folder: post "/api/v1/folders/revert" (AskRevert) -> Reverted, patient;
        [tag = "files"] 200 "the discarded changes", 404 "in a dry run: there is no such folder",
        409 "the request was refused";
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

async fn revert_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskRevert>,
) -> Answer<Reverted> {
    let what = format!("cannot revert {}", body.folder);
    let folder = match scanned(&context, &body.folder).await? {
        Some(shown) => Ok(described(shown, &context.view())),
        // A folder whose directory is missing cannot be scanned, but it can be reverted.
        None => find(&current(&context).await?, &expand_home(&body.folder)?).cloned(),
    };
    if body.dry_run {
        let Folder { name, path, local_changes: count, local_paths: changes, .. } =
            folder.map_err(|error| error.failure(what))?;
        return answer(Reverted { result: FolderResult { name, path, count, bytes: 0 }, changes });
    }
    let (count, changes) =
        folder.map(|folder| (folder.local_changes, folder.local_paths)).unwrap_or_default();
    let mut unseen = body.shown.as_ref().map(|shown| unseen(&changes, shown)).unwrap_or_default();
    let is_cut = count > changes.len() as u64
        && changes.last().is_some_and(|last| last.action != Action::Deleted);
    let more = body.shown_count.map_or(0, |shown| count.saturating_sub(shown));
    if unseen.is_empty() && is_cut && more > 0 {
        unseen.push(quantity(more, "file"));
    }
    if !unseen.is_empty() {
        let why = format!("it would also discard new changes to {}", first_few(&unseen));
        let remedy = "review the changes again";
        return Err(Failure::new(StatusCode::CONFLICT, Code::Refused, what, why, remedy));
    }
    let result = act(&context, "revert", &body.folder, FolderAction::Revert).await?.into();
    answer(Reverted { result, changes })
}

/// The added and modified files that the user has not seen. Reverting a deletion discards nothing.
fn unseen(changes: &[LocalChange], shown: &[LocalChange]) -> Vec<String> {
    let edits = changes.iter().filter(|change| change.action != Action::Deleted);
    edits.filter(|change| !shown.contains(change)).map(|change| change.path.clone()).collect()
}

/// Scans the folder that a text names. Returns its status; none if it cannot be scanned.
pub(super) async fn scanned(
    context: &ApiContext,
    text: &str,
) -> Result<Option<ShownFolder>, Failure> {
    let scan = act(context, "scan", text, FolderAction::Rescan { verify: false }).await;
    let Ok(done) = scan else { return Ok(None) };
    let rows = context.ask(FoldersWanted).await?;
    Ok(rows.into_iter().find(|shown| shown.path == done.path))
}
