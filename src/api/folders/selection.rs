//! The routes that include and exclude paths.

use actix_web::web;
use kith_actors::messages::{FoldersWanted, FoundPath, Refused, SelectPaths};
use kith_folders::FolderRow;
use kith_folders::index::{FolderPath, is_within};
use kith_store::folders::Choice;
use kith_store::paths::{self, path_text};
use serde::{Deserialize, Serialize};

use super::control::FolderResult;
use super::discarding::scanned;
use super::freeing::{Freed, free};
use super::list::described;
use super::matching::in_one_folder;
use super::shapes::{Folder, FolderMember};
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::bodies::PATHS_BODY_BYTES_MAX;
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::operation::operations;

operations! {
    /// Syncs a path that is excluded, private or on demand
    ///
    /// The path may be below an excluded one. The folder itself ends all exclusions, and
    /// syncing on demand.
    include_folder: post "/api/v1/folders/include" (AskFolderPath) -> FolderResult, patient;
        [tag = "files"] 200 "done", 409 "the request was refused";
    /// Stops syncing a path on this machine
    ///
    /// Deleting its local files no longer affects other members. They stay, unless `free` is set.
    exclude_folder: post "/api/v1/folders/exclude" (AskExclude) -> Excluded, uninterrupted;
        [tag = "files"] 200 "who else has the files", 409 "the request was refused";
    /// Includes or excludes several paths of one folder, in one change of its rules
    select_paths: post "/api/v1/folders/select" (AskSelect) -> SelectResults, uninterrupted, body_max(PATHS_BODY_BYTES_MAX);
        [tag = "files"] 200 "the result for each path", 409 "the request was refused";
}

/// Body of `POST folders/include`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskFolderPath {
    /// The absolute path of a file or directory in a folder.
    pub path: String,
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
    /// The members that have confirmed a copy of all synced files at the path; ignored files are
    /// not synced. If there is none, the local files may be the only copy.
    pub copies: Vec<FolderMember>,
    /// With `free`, what was removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub freed: Option<Freed>,
}

/// Body of `POST folders/select`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskSelect {
    /// What becomes of the paths.
    pub rule: SelectRule,
    /// Absolute paths in one folder.
    pub paths: Vec<String>,
}

/// What `POST folders/select` does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum SelectRule {
    /// As `folders/include`.
    Include,
    /// As `folders/exclude`.
    Exclude,
    /// As `folders/exclude` with `free`.
    ExcludeAndFree,
}

/// Response to `POST folders/select`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct SelectResults {
    /// In the order of the request.
    pub paths: Vec<SelectResult>,
}

/// The result for one path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct SelectResult {
    /// The path as it was given.
    pub path: String,
    /// Why nothing was done.
    #[cfg_attr(test, schema(required))]
    pub refused: Option<String>,
    /// What was done otherwise. An include has no `copies`.
    #[cfg_attr(test, schema(required))]
    pub done: Option<Excluded>,
}

impl SelectRule {
    /// The first line of an error.
    pub fn failure(self, path: &str) -> String {
        format!("cannot {} {path}", if self == SelectRule::Include { "include" } else { "exclude" })
    }
}

async fn include_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskFolderPath>,
) -> Answer<FolderResult> {
    answer(select_one(&context, SelectRule::Include, &body.path).await?.result)
}

async fn exclude_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskExclude>,
) -> Answer<Excluded> {
    let rule = if body.free { SelectRule::ExcludeAndFree } else { SelectRule::Exclude };
    answer(select_one(&context, rule, &body.path).await?)
}

async fn select_paths(
    context: web::Data<ApiContext>,
    body: web::Json<AskSelect>,
) -> Answer<SelectResults> {
    let results = body.paths.iter().zip(select(&context, body.rule, &body.paths).await?);
    let paths = results.map(|(path, result)| SelectResult {
        path: path.clone(),
        refused: result.as_ref().err().map(|refused| refused.why.clone()),
        done: result.ok(),
    });
    answer(SelectResults { paths: paths.collect() })
}

async fn select_one(
    context: &ApiContext,
    rule: SelectRule,
    path: &str,
) -> Result<Excluded, Failure> {
    let result = select(context, rule, &[path.to_owned()]).await?.pop();
    result
        .expect("each path has a result")
        .map_err(|why| Failure::refused(&rule.failure(path), why))
}

async fn select(
    context: &ApiContext,
    rule: SelectRule,
    texts: &[String],
) -> Result<Vec<Result<Excluded, Refused>>, Failure> {
    let (found, paths) = in_one_folder(context, texts, |path| rule.failure(path)).await?;
    let choice = match rule {
        SelectRule::Include => Choice::Include,
        SelectRule::Exclude => Choice::Exclude,
        SelectRule::ExcludeAndFree => Choice::ExcludeToFree,
    };
    // Afterwards, the paths no longer count in any backlog.
    let before = if choice == Choice::Include {
        None
    } else {
        status_before(context, &found, &paths).await?
    };
    let message = SelectPaths(found.folder, paths.clone(), choice);
    let refusals = context.ask_patiently(message).await?;
    let refusals = refusals
        .map_err(|why| Failure::refused(&rule.failure(&kith_text::first_few(texts)), why))?;
    let result = FolderResult {
        name: found.name.clone(),
        path: found.root.display().to_string(),
        count: 0,
        bytes: 0,
        consequences: Vec::new(),
    };
    let mut results = Vec::new();
    for (path, refusal) in paths.into_iter().zip(refusals) {
        let before = before.as_ref().filter(|(row, _)| !is_stuck(row, &path));
        let copies = before.map(|(_, folder)| copies(folder, &path)).unwrap_or_default();
        let frees = choice == Choice::ExcludeToFree && refusal.is_none();
        let freed = if frees { Some(free(context, &found, &[path], false).await?) } else { None };
        results.push(refusal.map_or(Ok(Excluded { result: result.clone(), copies, freed }), Err));
    }
    if choice == Choice::ExcludeToFree {
        // This counts the files that stay.
        scanned(context, &texts[0]).await?;
    }
    Ok(results)
}

async fn status_before(
    context: &ApiContext,
    found: &FoundPath,
    inside: &[FolderPath],
) -> Result<Option<(FolderRow, Folder)>, Failure> {
    let rows = context.ask(FoldersWanted).await?;
    let all = Vec::from_iter(inside.iter().map(|path| paths::below(&found.root, path)));
    let are_there =
        on_disk(move || all.iter().try_for_each(|path| path.symlink_metadata().map(drop)))
            .await
            .is_ok();
    let shown = match rows.into_iter().find(|shown| shown.path == found.root) {
        // A scan would publish a path's deletion, and waiting for the first one everything in it.
        Some(shown) if !(shown.row.scanned && are_there) => Some(shown),
        _ => scanned(context, &path_text(&found.root)).await?,
    };
    Ok(shown.map(|shown| (shown.row.clone(), described(shown, &context.view()))))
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
    use crate::samples;

    #[test]
    fn a_failing_change_concerns_only_its_own_path() {
        let mut row = samples::folder().row;
        row.troubles.push(("a/b".into(), "it is open".into()));
        assert_eq!(["a", "a/b", "c"].map(|path| is_stuck(&row, path)), [true, true, false]);
    }
}
