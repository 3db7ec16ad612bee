//! Routes after which local files may be gone: `revert` and `exclude`. Both scan first, and say what is at stake.

use actix_web::http::StatusCode;
use actix_web::web;
use serde::{Deserialize, Serialize};

use super::control::{FolderResult, act};
use super::freeing::{Freed, free};
use super::list::described;
use super::{Folder, FolderMember, LocalChange, PathAction, current, find, quantity};
use crate::actors::messages::{FolderAction, FoldersWanted, ShownFolder};
use crate::api::common::answers::{Answer, answer, ask, on_disk};
use crate::api::common::context::ApiContext;
use crate::api::common::failure::{Code, Failure};
use crate::api::common::local_path::{absolute, expand_home};
use crate::api::operation::operations;
use crate::folders::FolderRow;
use crate::folders::index::is_within;
use crate::text::first_few;

operations! {
    /// Discards held changes, or the local changes of a receive-only folder
    ///
    /// The members' files are downloaded again. Local files go to the history.
    revert_folder: post "/api/v1/folders/revert" (AskRevert) -> Reverted, patient;
        [tag = "files"] 200 "the discarded changes", 404 "in a dry run: there is no such folder",
        409 "the request was refused";
    /// Stops syncing a path on this machine
    ///
    /// Deleting its local files no longer affects other members. They stay, unless `free` is set.
    exclude_folder: post "/api/v1/folders/exclude" (AskExclude) -> Excluded, patient;
        [tag = "files"] 200 "who else has the files", 409 "the request was refused";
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
    #[serde(default)]
    pub changes: Vec<LocalChange>,
}

/// Body of `POST folders/exclude`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskExclude {
    /// The absolute path of a file or directory in a folder.
    pub path: String,
    /// Whether to remove the unchanged local files that another member then finds on its disk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub free: bool,
}

/// Response to `POST folders/exclude`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Excluded {
    /// The folder.
    #[serde(flatten)]
    pub result: FolderResult,
    /// The members that have confirmed a copy of all synced files at the path; ignored files are not synced. If there
    /// is none, the local files may be the only copy.
    #[serde(default)]
    pub copies: Vec<FolderMember>,
    /// With `free`, what was removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub freed: Option<Freed>,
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
        && changes.last().is_some_and(|last| last.action != PathAction::Deleted);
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
    let edits = changes.iter().filter(|change| change.action != PathAction::Deleted);
    edits.filter(|change| !shown.contains(change)).map(|change| change.path.clone()).collect()
}

async fn exclude_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskExclude>,
) -> Answer<Excluded> {
    let path = absolute(&body.path)?;
    let rows = ask("folders", &context.services.folders, FoldersWanted).await?;
    let around = rows.into_iter().find(|shown| path.starts_with(&shown.path));
    let is_there = on_disk(move || path.symlink_metadata()).await.is_ok();
    // Afterwards the path no longer counts in any backlog.
    let before = match around {
        // A scan would publish the path's deletion, and waiting for the first one everything in it.
        Some(shown) if !(shown.row.scanned && is_there) => Some(shown),
        _ => scanned(&context, &body.path).await?,
    };
    let done = act(&context, "exclude", &body.path, FolderAction::Exclude).await?;
    let before = before.filter(|shown| !is_stuck(&shown.row, &done.inside));
    let before = before.map(|shown| described(shown, &context.view()));
    let copies = before.map(|folder| copies(&folder, &done.inside)).unwrap_or_default();
    let path = absolute(&body.path)?;
    let freed = if body.free { Some(free(&context, path).await?) } else { None };
    answer(Excluded { result: done.into(), copies, freed })
}

/// Scans the folder that a text names. Returns its status; none if it cannot be scanned.
async fn scanned(context: &ApiContext, text: &str) -> Result<Option<ShownFolder>, Failure> {
    let scan = act(context, "scan", text, FolderAction::Rescan { verify: false }).await;
    let Ok(done) = scan else { return Ok(None) };
    let rows = ask("folders", &context.services.folders, FoldersWanted).await?;
    Ok(rows.into_iter().find(|shown| shown.path == done.path))
}

/// Whether a member's change may be failing at a path because of what is there. A full disk says
/// nothing about the files on it.
fn is_stuck(row: &FolderRow, path: &str) -> bool {
    let is_near = row.troubles.iter().any(|(other, _)| overlaps(other, path));
    row.unfitting < row.failing.max(row.troubles.len())
        && (is_near || row.failing > row.troubles.len())
}

fn overlaps(one: &str, other: &str) -> bool {
    is_within(one, other) || is_within(other, one)
}

/// The members that have confirmed a copy of all synced files at a path in a folder.
fn copies(folder: &Folder, path: &str) -> Vec<FolderMember> {
    let mut private = folder.excluded.iter().chain(&folder.withheld);
    let published = !folder.paused
        && folder.stopped.is_none()
        && !folder.scanning
        && !folder.limit_reached
        && folder.local_changes == 0
        && folder.holds.is_empty()
        && folder.busy.is_empty()
        && folder.left_out.is_empty()
        && !private.any(|other| overlaps(other, path));
    let complete = folder.members.iter().filter(|member| published && member.has_local_files);
    complete.map(|member| FolderMember { id: member.id, label: member.label.clone() }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failing_change_concerns_only_its_own_path() {
        let mut row = crate::api::samples::folder().row;
        row.troubles.push(("a/b".into(), "it is open".into()));
        assert_eq!(["a", "a/b", "c"].map(|path| is_stuck(&row, path)), [true, true, false]);
    }
}
