//! Routes that compare the two sides of a conflict, and resolve it.

use std::io;

use actix_web::http::StatusCode;
use actix_web::web;
use kith_actors::messages::{
    ConflictWanted, Refused, ResolveConflict, RestoreFile, VersionsWanted,
};
use kith_folders::entry::Content;
use kith_folders::git::GitFile;
use kith_folders::restore::{RestoreOptions, Select, Versions};
use kith_store::folders::{Conflict, ConflictError, FoundFile, MergeArea, NotText, Resolution};
use kith_store::paths::{path_text, shared};
use serde::{Deserialize, Serialize};

use super::git::diverged;
use super::merge::{difference, has_content, merge, merge_additions, rebuild};
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::local_path::absolute;
use crate::base::operation::operations;

operations! {
    /// Compares a conflict copy with the file that it belongs to
    folder_conflict: get "/api/v1/folders/conflict" -> ConflictSides, patient;
        [tag = "files", params(ConflictQuery)] 200 "both sides and their difference",
        409 "there is no such conflict, or it cannot be read";
    /// Resolves a conflict by keeping one side, or by merging two texts
    ///
    /// The conflict copy is gone afterwards, and whatever is discarded is in the history. A merge that is refused changes
    /// nothing.
    resolve_conflict: post "/api/v1/folders/resolve" (AskResolve) -> Resolved, uninterrupted;
        [tag = "files"] 200 "done", 409 "the request was refused";
}

/// Response to `GET folders/conflict`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ConflictSides {
    /// The file under its own name; none if it no longer exists.
    pub current: Option<FoundFile>,
    /// The conflict copy.
    pub copy: FoundFile,
    /// The hunks of a unified diff from the current file to the copy; empty if they are equal, and none if they cannot
    /// be compared. Untrusted text until it is escaped.
    pub diff: Option<String>,
    /// Why the files cannot be compared or merged, if they cannot.
    pub not_text: Option<String>,
    /// Identifies this state of both files, for `if_unchanged` in `POST folders/resolve`.
    pub state: String,
}

/// How a conflict is resolved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Keep {
    /// The file under its own name stays.
    Current,
    /// The conflict copy replaces it.
    Copy,
    /// The changes of both since their common version are merged.
    Merged,
    /// The same, and where both have added lines at the same place, both additions stay.
    Both,
}

/// Body of `POST folders/resolve`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskResolve {
    /// The absolute path of a conflict copy, or of a file that has exactly one.
    pub path: String,
    /// What stays.
    pub keep: Keep,
    /// The `state` from `GET folders/conflict`. The request is refused if either file has changed since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_unchanged: Option<String>,
}

/// Response to `POST folders/resolve`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Resolved {
    /// The absolute path of the file.
    pub path: String,
    /// The absolute paths under which the history has the discarded files.
    pub discarded: Vec<String>,
}

/// Why two files are not merged.
#[derive(Debug, thiserror::Error)]
enum Unmerged {
    #[error(transparent)]
    NotText(#[from] NotText),
    #[error("both sides changed the same or adjacent lines")]
    Overlap,
    #[error("both sides added lines at the same place")]
    Additions,
    #[error("the history shows no version that both sides started from{0}")]
    NoCommonVersion(String),
    #[error(
        "both sides changed the same or very many lines, and no history has the version that they started from{0}"
    )]
    NotStored(String),
    #[error("the version that both sides started from cannot be read: {0}")]
    Unreadable(String),
}

impl From<io::Error> for Unmerged {
    fn from(error: io::Error) -> Unmerged {
        Unmerged::Unreadable(error.to_string())
    }
}

impl From<Refused> for Unmerged {
    fn from(refused: Refused) -> Unmerged {
        Unmerged::Unreadable(refused.why)
    }
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct ConflictQuery {
    /// The absolute path of a conflict copy, or of a file that has exactly one.
    path: String,
}

async fn folder_conflict(
    context: web::Data<ApiContext>,
    query: web::Query<ConflictQuery>,
) -> Answer<ConflictSides> {
    let what = format!("cannot compare {}", query.path);
    let Conflict { current, copy, texts, state, .. } = read(&context, &query.path, &what).await?;
    let not_text = texts.as_ref().err().map(ToString::to_string);
    let diff = on_disk(move || Ok(texts.ok().map(|[current, copy]| difference(&current, &copy))));
    let diff = diff.await.map_err(|error| refusal(&what, &error, ""))?;
    answer(ConflictSides { current, copy, diff, not_text, state })
}

async fn resolve_conflict(
    context: web::Data<ApiContext>,
    body: web::Json<AskResolve>,
) -> Answer<Resolved> {
    answer(resolve(&context, &body).await?)
}

pub(super) async fn resolve(context: &ApiContext, body: &AskResolve) -> Result<Resolved, Failure> {
    let what = format!("cannot resolve {}", body.path);
    let conflict = read(context, &body.path, &what).await?;
    if body.if_unchanged.as_ref().is_some_and(|state| *state != conflict.state) {
        return Err(refusal(&what, &ConflictError::Changed, ""));
    }
    let resolution = match body.keep {
        Keep::Current => Resolution::Current,
        Keep::Copy => Resolution::Copy,
        Keep::Merged | Keep::Both => {
            Resolution::Merged(merged(context, &conflict, body.keep).await?.map_err(|why| {
                let remedy = match why {
                    Unmerged::Additions => "keep both additions (--keep both), or keep one side",
                    _ => "keep one side, or edit the file by hand and then keep it",
                };
                refusal(&format!("cannot merge {}", body.path), &why, remedy)
            })?)
        }
    };
    let Conflict { path, current, copy, copy_path, state, .. } = conflict;
    let discarded =
        [current.filter(|_| body.keep != Keep::Current), (body.keep != Keep::Copy).then_some(copy)];
    let message = ResolveConflict { copy: copy_path, state, resolution };
    let done = context.ask_patiently(message).await?;
    done.map_err(|why| Failure::refused(&what, why))?;
    let discarded = discarded.into_iter().flatten().map(|file| file.path).collect();
    Ok(Resolved { path: path_text(&path), discarded })
}

fn refusal(what: &str, why: &impl ToString, remedy: &str) -> Failure {
    Failure::new(StatusCode::CONFLICT, Code::Refused, what, why.to_string(), remedy)
}

async fn read(context: &ApiContext, path: &str, what: &str) -> Result<Conflict, Failure> {
    let message = ConflictWanted { path: absolute(path)? };
    let found = context.ask_patiently(message).await?;
    let conflict = found.map_err(|why| Failure::refused(what, why))?;
    // Keeping one side of a branch or stash would drop the commits of the other.
    let copy =
        conflict.copy_path.strip_prefix(&conflict.root).ok().and_then(|path| shared(path).ok());
    let branch = copy.filter(|copy| {
        GitFile::presumed(copy).is_some_and(|file| file.branch().is_some() || file.is_stash())
    });
    match branch.and_then(|branch| diverged(&branch)) {
        Some(notice) => Err(refusal(what, &notice.text, &notice.remedy())),
        None => Ok(conflict),
    }
}

/// The merged text, or why there is none.
async fn merged(
    context: &ApiContext,
    conflict: &Conflict,
    keep: Keep,
) -> Result<Result<String, Unmerged>, Failure> {
    let texts = match &conflict.texts {
        Ok([current, copy]) if current == copy => return Ok(Ok(current.clone())),
        Ok(texts) => texts.clone(),
        Err(why) => return Ok(Err((*why).into())),
    };
    let message = VersionsWanted { path: conflict.path.clone(), search: None };
    let versions = context.ask_patiently(message).await?;
    Ok(match versions {
        Ok(versions) => merge_with(context, conflict, texts, &versions, keep).await,
        Err(why) => Err(why.into()),
    })
}

async fn merge_with(
    context: &ApiContext,
    conflict: &Conflict,
    texts: [String; 2],
    versions: &Versions,
    keep: Keep,
) -> Result<String, Unmerged> {
    let view = context.view();
    let absent = Vec::from_iter(versions.unasked.iter().map(|id| view.name(id))).join(", ");
    let absent = if absent.is_empty() { absent } else { format!("; could not ask {absent}") };
    let name = |node: Option<_>| view.name(&node.unwrap_or(view.me));
    let Some(common) = versions.timelines.common_version(&conflict.lost, name) else {
        return Err(Unmerged::NoCommonVersion(absent));
    };
    NotText::check_size(common.bytes)?;
    let (rebuilt, texts) = on_disk(move || Ok((rebuild(&texts, common), texts))).await?;
    let stored = versions.versions.iter().find(|version| version.kind.content() == Some(common));
    let base = match (rebuilt, stored) {
        (Some(base), _) => base,
        (None, Some(version)) => fetch(context, conflict, version.number, common).await?,
        (None, None) => return Err(Unmerged::NotStored(absent)),
    };
    on_disk(move || Ok(combine(&base, &texts, keep))).await?
}

fn combine(base: &str, texts: &[String; 2], keep: Keep) -> Result<String, Unmerged> {
    if let Some(merged) = merge(base, texts) {
        return Ok(merged);
    }
    let both = merge_additions(base, texts).ok_or(Unmerged::Overlap)?;
    if keep == Keep::Both { Ok(both) } else { Err(Unmerged::Additions) }
}

/// Reads a version of a file from the history of this node or of a member.
async fn fetch(
    context: &ApiContext,
    conflict: &Conflict,
    number: u32,
    content: Content,
) -> Result<String, Unmerged> {
    let root = conflict.root.clone();
    let area = on_disk(move || MergeArea::cleared(&root)).await?;
    let to = Some(path_text(area.path()));
    let options = RestoreOptions { select: Select::Number(number), to, dry_run: false };
    let message = RestoreFile { path: conflict.path.clone(), more: Vec::new(), options };
    let report = context.ask_patiently(message).await;
    let report = report.map_err(|_| Unmerged::Unreadable("the daemon is stopping".into()))??;
    if let Some((_, why)) = report.failures.into_iter().next() {
        return Err(Unmerged::Unreadable(why));
    }
    let path = conflict.path.clone();
    let text = on_disk(move || area.take(&path)).await??;
    // A new version renumbers the earlier ones.
    if !has_content(&text, content) {
        return Err(Unmerged::Unreadable("the history has just changed; try again".into()));
    }
    Ok(text)
}
