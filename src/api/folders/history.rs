//! Routes for the history of synced folders: versions, restore, and the change log.

use std::cmp::Reverse;
use std::sync::Arc;

use actix_web::web;
use kith_actors::messages::{
    FolderLogWanted, FoldersWanted, LogScope, RestoreFile, ShownFolder, VersionsWanted,
};
use kith_folders::browsing::search::Search;
use kith_folders::entry::Kind;
use kith_folders::restore::{FileVersion, RestoreOptions, Select};
use kith_folders::status::Action;
use kith_mesh::NodeId;
use kith_mesh::view::View;
use kith_store::paths::path_text;
use kith_store::unix_ms;
use serde::{Deserialize, Serialize};

use super::content::{content_id, media_type};
use super::restoring::Restore;
use super::shapes::FolderMember;
use crate::base::answers::{Answer, answer};
use crate::base::bodies::PATHS_BODY_BYTES_MAX;
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::{absolute, expand_home};
use crate::base::operation::operations;
use crate::base::shapes::HexId;
use crate::base::times::{CLOCK_SLACK_MS, PastTime};

/// Maximum number of changes in one answer.
pub const LOG_LIMIT_MAX: usize = 10_000;
/// Default number of changes in one answer.
const LOG_LIMIT: usize = 50;

operations! {
    /// Restores a file, a directory or a whole folder from the history of this node and its members
    ///
    /// Without `version`, `at_ms` and `removed`, a file gets its previous version, and a directory gets its deleted files back.
    /// Nothing is lost: replaced files go to the history. The response comes when the files are on the disk.
    restore_file: post "/api/v1/folders/restore" (AskRestore) -> Restored, uninterrupted, body_max(PATHS_BODY_BYTES_MAX);
        [tag = "files"] 200 "what was restored, and what failed", 409 "nothing could be restored";
    /// Lists the versions of a file, or of the files below a directory
    folder_versions: get "/api/v1/folders/versions" -> FolderVersions, patient;
        [tag = "files", params(VersionsQuery)] 200 "the versions", 409 "the request was refused";
    /// Lists who changed what, newest first
    folder_log: get "/api/v1/folders/log" -> FolderLog, patient;
        [tag = "files", params(LogQuery)] 200 "the changes", 409 "the request was refused";
}

/// Body of `POST folders/restore`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskRestore {
    /// The absolute path of a file, a directory or a whole folder. It need not exist.
    pub path: String,
    /// Further paths in the same folder. One that is refused counts as failed, and stops no other.
    /// With `to`, that directory stands for the deepest one around all paths.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub more_paths: Vec<String>,
    /// Restore the version of a file with this number, as `GET folders/versions` lists it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u32>,
    /// Restore the version of a file with this `id`. Unlike a number, it stays the same when the file changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Restore the state at this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_ms: Option<PastTime>,
    /// Bring back only the files that a restore has replaced: the `undo_ms` of its response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undo_ms: Option<u64>,
    /// Undo what removed devices have changed after their removal. Files that they added go to the history. If there
    /// is nothing to undo, all counts in the response are 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub removed: bool,
    /// An absolute directory that receives the files. The folder then stays as it is, and nothing is overwritten.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Whether a folder whose directory is missing is fetched again first. Without this, the
    /// directory may only be on a disk that is not mounted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub recreate: bool,
    /// Whether to report the plan without changing anything.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// Response to `POST folders/restore`: the result, or the plan in a dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Restored {
    /// When the restored version was replaced or deleted, Unix milliseconds; the latest time if there are several, 0
    /// if there is none.
    pub replaced_ms: u64,
    /// Number of restored paths.
    pub restored: u64,
    /// Their size in bytes.
    pub bytes: u64,
    /// The first 1,000 of them.
    pub files: Vec<PathVersion>,
    /// Number of paths that a removed device had added, and that were deleted.
    pub deleted: u64,
    /// The first 1,000 of them.
    pub deleted_paths: Vec<String>,
    /// With `removed`, the number of files that a member has edited after a removed device had changed them. They are
    /// left as they are, and may still contain its change.
    pub edited: u64,
    /// The first 1,000 of them.
    pub edited_paths: Vec<String>,
    /// Number of existing files that were replaced or deleted. They are in the history now.
    pub replaced: u64,
    /// Number of paths that were already in the requested state.
    pub unchanged: u64,
    /// Number of files for which an older version was used, because no history has the exact one.
    pub approximate: u64,
    /// Number of paths that could not be restored.
    pub failed: u64,
    /// The first 100 of them.
    pub failures: Vec<RestoreFailure>,
    /// Number of paths that have got their owner, mode or other attributes back from a backup.
    #[serde(default)]
    pub attributes_changed: u64,
    /// Number of paths that could not be given all of them.
    #[serde(default)]
    pub attributes_lacking: u64,
    /// The first 100 of those, each with what it lacks.
    #[serde(default)]
    pub attribute_lacks: Vec<RestoreFailure>,
    /// Restoring at this time brings the replaced files back, Unix milliseconds; none if nothing
    /// was replaced.
    pub undo_ms: Option<u64>,
    /// Members whose history is missing, because they are offline or did not answer.
    pub unasked: Vec<FolderMember>,
    /// Devices whose history cannot tell the state at `at_ms`: it is too short or damaged, or a clock was wrong.
    pub undated: Vec<FolderMember>,
    /// Whether the folder's directory was missing, and is fetched again. The files that this brings
    /// back count as `unchanged`.
    #[serde(default)]
    pub recreated: bool,
    /// Why the result may not be what was asked for. Untrusted text until it is escaped.
    #[serde(default)]
    pub consequences: Vec<String>,
    /// What may help with the paths that have failed.
    pub advice: Option<String>,
}

/// A path that could not be restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct RestoreFailure {
    /// The path in the folder.
    pub path: String,
    /// The reason.
    pub why: String,
}

/// What a version is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum VersionKind {
    /// A file.
    File,
    /// A symbolic link.
    Link,
    /// An empty directory.
    Directory,
}

/// A version of a path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct PathVersion {
    /// The path in the folder.
    pub path: String,
    /// 0 for the current version, 1 for the one before it, and so on.
    pub number: u32,
    /// Names this version of the path for as long as it exists.
    pub id: String,
    /// What it is.
    pub kind: VersionKind,
    /// Its size in bytes; 0 unless it is a file.
    pub bytes: u64,
    /// Its modification time, Unix milliseconds.
    pub modified_ms: i64,
    /// The name of the node that wrote it; empty if unknown.
    pub by: String,
    /// When it was replaced or deleted, Unix milliseconds; none for the current version.
    pub replaced_ms: Option<u64>,
    /// Whether it was deleted, as opposed to replaced.
    pub deleted: bool,
    /// Whether its content is on this machine.
    pub here: bool,
    /// Connected members that have its content.
    pub holders: Vec<FolderMember>,
    /// The id of a file's content, for `GET folders/content`.
    pub content: Option<String>,
    /// The media type of a file that a browser may show inline.
    pub media_type: Option<String>,
}

/// Response to `GET folders/versions`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderVersions {
    /// The versions that can be restored now, by path and then newest first; at most 1,000.
    pub versions: Vec<PathVersion>,
    /// Whether there are more.
    pub more: bool,
    /// Members whose history is missing, because they are offline or did not answer.
    pub unasked: Vec<FolderMember>,
}

/// Response to `GET folders/log`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderLog {
    /// The changes, newest first.
    pub changes: Vec<FolderChange>,
}

/// One line of a folder's change log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderChange {
    /// When the change reached this node, Unix milliseconds.
    pub at_ms: u64,
    /// The folder's name; none if the request named a folder.
    pub folder: Option<String>,
    /// The path in the folder.
    pub path: String,
    /// What happened.
    pub action: Action,
    /// The name of the node that made the change.
    pub by: String,
    /// The size of the file afterwards, in bytes.
    pub bytes: u64,
}

async fn restore_file(
    context: web::Data<ApiContext>,
    body: web::Json<AskRestore>,
) -> Answer<Restored> {
    answer(restore(&context, &body).await?)
}

async fn restore(context: &ApiContext, body: &AskRestore) -> Result<Restored, Failure> {
    let to = body.to.as_deref().map(absolute).transpose()?;
    let mut select = selection(body)?;
    let restore = Restore::prepare(context, body).await?;
    if restore.is_recreated && body.dry_run {
        // A folder that has stopped can plan nothing more.
        return Ok(Restored { recreated: true, ..Restored::default() });
    } else if restore.is_recreated && select == Select::Previous {
        select = Select::At(unix_ms());
    }
    let options =
        RestoreOptions { select, to: to.as_deref().map(path_text), dry_run: body.dry_run };
    let message = RestoreFile { path: absolute(&body.path)?, more: restore.more.clone(), options };
    let labels = Labels::of(context).await?;
    let report = match context.ask_patiently(message).await? {
        Ok(report) => report,
        Err(refused) => return Err(restore.refusal(refused.why).await),
    };
    // Clients that restore a single file take the status 200 to mean that it is back.
    if let ([(path, why)], 0) = (
        report.failures.as_slice(),
        report.restored + report.deleted + report.unchanged + report.edited,
    ) {
        return Err(restore.refusal(format!("{path}: {why}")).await);
    }
    let failures = |all: Vec<_>| all.into_iter().map(|(path, why)| RestoreFailure { path, why });
    let has_changed_only_attributes =
        report.restored == 0 && report.attributes.changed > 0 && body.to.is_none();
    let restored = Restored {
        replaced_ms: report.files.iter().filter_map(|file| file.replaced_ms).max().unwrap_or(0),
        restored: report.restored,
        bytes: report.bytes,
        files: report.files.into_iter().map(|file| path_version(file, &labels)).collect(),
        deleted: report.deleted,
        deleted_paths: report.deleted_paths,
        edited: report.edited,
        edited_paths: report.edited_paths,
        replaced: report.replaced,
        unchanged: report.unchanged,
        approximate: report.approximate,
        failed: report.failed,
        failures: failures(report.failures).collect(),
        attributes_changed: report.attributes.changed,
        attributes_lacking: report.attributes.lacking,
        attribute_lacks: failures(report.attributes.lacks).collect(),
        undo_ms: ((report.replaced > 0 || has_changed_only_attributes) && !body.dry_run)
            .then_some(report.undo_ms),
        unasked: labels.all(report.unasked),
        undated: labels.all(report.undated),
        recreated: restore.is_recreated,
        ..Restored::default()
    };
    restore.explain(restored).await
}

fn selection(ask: &AskRestore) -> Result<Select, Failure> {
    let id = ask.id.as_ref().map(|id| u64::from_str_radix(id, 16)).transpose().map_err(|_| {
        Failure::usage("this is not the id of a version", "take one from the list of versions")
    })?;
    let at_ms = ask.at_ms.as_ref().map(PastTime::unix_ms).transpose()?;
    let chosen = [
        ask.version.map(Select::Number),
        id.map(Select::Id),
        at_ms.map(Select::At),
        ask.undo_ms.map(Select::Undo),
        ask.removed.then_some(Select::BeforeRemoval),
    ];
    match Vec::from_iter(chosen.into_iter().flatten())[..] {
        [] => Ok(Select::Previous),
        [Select::At(at_ms)] if at_ms > unix_ms() + CLOCK_SLACK_MS => {
            Err(Failure::usage("that time is in the future", "choose an earlier time"))
        }
        [one] => Ok(one),
        _ => {
            Err(Failure::usage("version, id, at_ms, undo_ms and removed conflict", "send only one"))
        }
    }
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct VersionsQuery {
    /// The absolute path of a file or directory in a folder. It need not exist.
    path: String,
    /// List only the files whose names have these words, present or deleted, each with at most one
    /// earlier version. A word with `*` must match a whole name.
    search: Option<String>,
}

async fn folder_versions(
    context: web::Data<ApiContext>,
    query: web::Query<VersionsQuery>,
) -> Answer<FolderVersions> {
    let search = query.search.as_deref().map(Search::new);
    if search.as_ref().is_some_and(Search::is_empty) {
        return Err(Failure::usage("the search is empty", "give a part of a name"));
    }
    let message = VersionsWanted { path: absolute(&query.path)?, search };
    let what = format!("cannot list the versions of {}", query.path);
    let labels = Labels::of(&context).await?;
    let found = context.ask_patiently(message).await?;
    let found = found.map_err(|why| Failure::refused(&what, why))?;
    answer(FolderVersions {
        versions: found.versions.into_iter().map(|one| path_version(one, &labels)).collect(),
        more: found.more,
        unasked: labels.all(found.unasked),
    })
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct LogQuery {
    /// A folder's name, or an absolute path: only changes at or below it are listed. All folders by default.
    folder: Option<String>,
    /// Maximum number of changes: 50 by default, 10,000 at most.
    limit: Option<usize>,
}

async fn folder_log(
    context: web::Data<ApiContext>,
    query: web::Query<LogQuery>,
) -> Answer<FolderLog> {
    let limit = query.limit.unwrap_or(LOG_LIMIT);
    if !(1..=LOG_LIMIT_MAX).contains(&limit) {
        return Err(Failure::usage("limit is out of range", "use a number from 1 to 10000"));
    }
    if let Some(folder) = &query.folder {
        let scope = LogScope::Named(expand_home(folder)?.into());
        return answer(FolderLog { changes: changes_in(&context, folder, scope, limit).await? });
    }
    let mut changes = Vec::new();
    for folder in context.ask(FoldersWanted).await? {
        let scope = LogScope::Folder(folder.row.folder);
        changes.extend(changes_in(&context, &folder.name, scope, limit).await?);
        changes.sort_by_key(|change| Reverse(change.at_ms));
        changes.truncate(limit);
    }
    answer(FolderLog { changes })
}

async fn changes_in(
    context: &ApiContext,
    folder: &str,
    scope: LogScope,
    limit: usize,
) -> Result<Vec<FolderChange>, Failure> {
    let name = matches!(scope, LogScope::Folder(_)).then_some(folder);
    let message = FolderLogWanted { scope, limit };
    let log = context.ask_patiently(message).await?;
    let log =
        log.map_err(|why| Failure::refused(&format!("cannot read the log of {folder}"), why))?;
    let changes = log.into_iter().map(|entry| FolderChange {
        at_ms: entry.at_ms,
        folder: name.map(str::to_owned),
        path: entry.path,
        action: entry.action,
        by: entry.by,
        bytes: entry.bytes,
    });
    Ok(changes.collect())
}

/// Names the holders of versions. Only a folder knows its disks.
pub(super) struct Labels(Vec<ShownFolder>, Arc<View>);

impl Labels {
    pub async fn of(context: &ApiContext) -> Result<Labels, Failure> {
        Ok(Labels(context.ask(FoldersWanted).await?, context.view()))
    }

    pub fn all(&self, ids: impl IntoIterator<Item = NodeId>) -> Vec<FolderMember> {
        let Labels(folders, view) = self;
        let label = |id: NodeId| {
            let folder =
                folders.iter().find(|one| one.row.members.iter().any(|member| member.id == id));
            folder.map_or_else(|| view.name(&id), |folder| folder.row.name_of(&id, view))
        };
        ids.into_iter().map(|id| FolderMember { id: HexId(id), label: label(id) }).collect()
    }
}

fn path_version(version: FileVersion, labels: &Labels) -> PathVersion {
    PathVersion {
        id: format!("{:016x}", version.id()),
        holders: labels.all(version.holders.iter().map(|holder| holder.device())),
        content: version.kind.content().map(content_id),
        media_type: version.kind.content().and(media_type(&version.path)).map(str::to_owned),
        path: version.path,
        number: version.number,
        kind: match version.kind {
            Kind::Link { .. } => VersionKind::Link,
            Kind::Directory => VersionKind::Directory,
            Kind::File { .. } | Kind::Deleted => VersionKind::File,
        },
        bytes: version.kind.content().map_or(0, |content| content.bytes),
        modified_ms: version.modified_ns.div_euclid(1_000_000),
        by: version.by,
        replaced_ms: version.replaced_ms,
        deleted: version.deleted,
        here: version.here,
    }
}
