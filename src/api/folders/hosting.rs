//! Routes for the encrypted replicas that this node stores.

use actix_web::web;
use data_encoding::HEXLOWER;
use kith_actors::messages::{ChangeHosting, HostedWanted, Refused, ShownReplica};
use kith_folders::FolderId;
use kith_folders::sharing::directory_name;
use kith_mesh::view::View;
use kith_store::replicas::HostChange;
use serde::{Deserialize, Serialize};

use super::list::labelled;
use super::lookup::FolderLookupError;
use super::offers::FolderOffer;
use super::shapes::FolderMember;
use crate::base::amounts::Amount;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::operation::operations;
use crate::base::times::PastTime;

/// The smallest quota. Key records and checkpoints need some room.
const QUOTA_BYTES_MIN: u64 = 1 << 20;

operations! {
    /// Changes the policy of an encrypted replica that this node stores
    set_hosted_replica: post "/api/v1/folders/hosted/set" (AskHostedPolicy) -> HostedReplica, patient;
        [tag = "files"] 200 "the replica", 404 "there is no such replica", 409 "it was refused";
    /// Deletes the versions of a period from an encrypted replica that this node stores
    ///
    /// The current files and the history before the period stay.
    purge_hosted_replica: post "/api/v1/folders/hosted/purge" (AskPurgeHosted) -> HostedPurged, patient;
        [tag = "files"] 200 "what it frees", 404 "there is no such replica", 409 "it was refused";
    /// Stops storing an encrypted replica
    ///
    /// Its directory stays, and can be accepted again.
    leave_hosted_replica: post "/api/v1/folders/hosted/leave" (AskLeaveHosted) -> HostedReplica, patient;
        [tag = "files"] 200 "the replica as it was", 404 "there is no such replica", 409 "it was refused";
}

/// A folder that this node stores without being able to read it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct HostedReplica {
    /// The folder's id, 32 hex digits.
    pub id: String,
    /// The sender's name for it. Untrusted text until it is escaped.
    pub name: String,
    /// The node that offered it.
    pub from: FolderMember,
    /// Whether that node has been removed since. Then the folder may have no member any more.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub from_removed: bool,
    /// Its directory.
    pub path: String,
    /// False once the folder is not shared with this node any more. It can still be recovered from here.
    pub shared: bool,
    /// How long history stays, in seconds of running time.
    pub keep_s: u32,
    /// The quota, if it has one.
    pub max_bytes: Option<u64>,
    /// Its size; none while its directory is not read.
    pub bytes: Option<u64>,
    /// How many more bytes of files it takes.
    pub room_bytes: Option<u64>,
    /// Number of damaged or missing records and objects. Members repair those of current files.
    pub missing: u64,
    /// Why it does not work.
    pub problem: Option<String>,
    /// When its history begins, Unix milliseconds.
    pub oldest_ms: Option<u64>,
    /// A longer time than `keep_s` that still holds, because the change can be taken back for a day.
    pub former_keep_s: Option<u64>,
    /// For how many more seconds it holds.
    pub grace_s: Option<u32>,
}

/// A folder that a replaced device had, and that so far only an encrypted replica can give to its
/// successor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct InheritedFolder {
    /// The folder's id, 32 hex digits.
    pub id: String,
    /// Its name; null until the replica has said it. Untrusted text until it is escaped.
    pub name: Option<String>,
    /// The device that stores it.
    pub replica: FolderMember,
}

/// Body of `POST folders/hosted/set`. A missing value stays as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskHostedPolicy {
    /// The folder's id.
    pub id: String,
    /// How long history stays, seconds.
    #[serde(default)]
    pub keep_s: Option<Amount>,
    /// The quota; 0 for none.
    #[serde(default)]
    pub max_bytes: Option<Amount>,
    /// Whether a shorter history takes effect at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub now: bool,
}

/// Body of `POST folders/hosted/purge`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskPurgeHosted {
    /// The folder's id.
    pub id: String,
    /// When the period begins, Unix milliseconds. It ends with the last checkpoint.
    pub since_ms: PastTime,
    /// Whether to only count.
    #[serde(default)]
    pub dry_run: bool,
}

/// Response to `POST folders/hosted/purge`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct HostedPurged {
    /// The size of the versions.
    pub bytes: u64,
}

/// Body of `POST folders/hosted/leave`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskLeaveHosted {
    /// The folder's id.
    pub id: String,
}

async fn set_hosted_replica(
    context: web::Data<ApiContext>,
    body: web::Json<AskHostedPolicy>,
) -> Answer<HostedReplica> {
    let (folder, old) = find(&context, &body.id).await?;
    let (keep_s, max_bytes) = policy(body.keep_s.as_ref(), body.max_bytes.as_ref())?;
    for step in [HostChange::Set { directory: None, keep_s, max_bytes }]
        .into_iter()
        .chain(body.now.then_some(HostChange::ShortenNow))
    {
        let changed = change(&context, folder, step).await?;
        changed.map_err(|why| Failure::refused(&format!("cannot change {}", old.name), why))?;
    }
    answer(find(&context, &body.id).await?.1)
}

async fn purge_hosted_replica(
    context: web::Data<ApiContext>,
    body: web::Json<AskPurgeHosted>,
) -> Answer<HostedPurged> {
    let (folder, replica) = find(&context, &body.id).await?;
    let change = HostChange::Purge { since_ms: body.since_ms.unix_ms()?, dry_run: body.dry_run };
    let purged = context.ask_patiently(ChangeHosting { folder, change });
    let bytes = purged
        .await?
        .map_err(|why| Failure::refused(&format!("cannot purge {}", replica.name), why))?;
    answer(HostedPurged { bytes })
}

async fn leave_hosted_replica(
    context: web::Data<ApiContext>,
    body: web::Json<AskLeaveHosted>,
) -> Answer<HostedReplica> {
    let (folder, old) = find(&context, &body.id).await?;
    let left = change(&context, folder, HostChange::Decline).await?;
    left.map_err(|why| Failure::refused(&format!("cannot leave {}", old.name), why))?;
    answer(old)
}

/// The seconds of history and the quota that a request names, if they are valid.
pub(super) fn policy(
    keep: Option<&Amount>,
    max: Option<&Amount>,
) -> Result<(Option<u32>, Option<u64>), Failure> {
    let keep_s = keep.map(Amount::history_seconds).transpose()?;
    let max_bytes = max.map(Amount::limit_bytes).transpose()?;
    if keep_s == Some(0) {
        return Err(Failure::usage(
            "history must be kept for at least a second",
            "use a time such as 90d",
        ));
    }
    if max_bytes.is_some_and(|max| (1..QUOTA_BYTES_MIN).contains(&max)) {
        return Err(Failure::usage(
            "the quota must be at least 1 MiB",
            "use a size such as 200GiB, or 0 for none",
        ));
    }
    Ok((keep_s, max_bytes))
}

pub(super) async fn change(
    context: &ApiContext,
    folder: FolderId,
    change: HostChange,
) -> Result<Result<(), Refused>, Failure> {
    context.ask_patiently(ChangeHosting { folder, change }).await.map(|changed| changed.map(drop))
}

pub(super) async fn shown(context: &ApiContext) -> Result<Vec<ShownReplica>, Failure> {
    Ok(context.ask(HostedWanted).await?.stored)
}

pub(super) async fn inherited(context: &ApiContext) -> Result<Vec<InheritedFolder>, Failure> {
    let all = context.ask(HostedWanted).await?.inherited;
    let described = all.into_iter().map(|one| InheritedFolder {
        id: HEXLOWER.encode(&one.folder.0),
        name: one.name.map(|name| directory_name(&name).to_owned()),
        replica: labelled(one.replica, &context.view()),
    });
    Ok(described.collect())
}

/// The replicas that this node stores.
pub(crate) async fn hosted(context: &ApiContext) -> Result<Vec<HostedReplica>, Failure> {
    Ok(shown(context).await?.iter().filter_map(|one| described(one, &context.view())).collect())
}

async fn find(context: &ApiContext, id: &str) -> Result<(FolderId, HostedReplica), Failure> {
    let all = shown(context).await?;
    let mut hosted =
        all.iter().filter_map(|one| Some((one.row.folder, described(one, &context.view())?)));
    hosted
        .find(|(_, one)| one.id == id)
        .ok_or_else(|| FolderLookupError::Unknown.failure(format!("cannot find the replica {id}")))
}

pub(super) fn as_offer(ShownReplica { row, .. }: &ShownReplica, view: &View) -> FolderOffer {
    FolderOffer {
        id: HEXLOWER.encode(&row.folder.0),
        name: directory_name(&row.hosted.name).to_owned(),
        from: labelled(row.hosted.from, view),
        read_only: false,
        upgrade: false,
        encrypted: true,
        from_replica: false,
        size: None,
        free_bytes: None,
    }
}

/// None unless it is accepted.
fn described(shown: &ShownReplica, view: &View) -> Option<HostedReplica> {
    let FolderOffer { id, name, from, .. } = as_offer(shown, view);
    let hosted = &shown.row.hosted;
    let summary = shown.row.condition.clone().and_then(Result::ok);
    Some(HostedReplica {
        id,
        name,
        from,
        from_removed: shown.from_removed,
        path: hosted.directory()?.display().to_string(),
        shared: shown.is_shared,
        keep_s: hosted.state.keep_s,
        max_bytes: hosted.state.max_bytes,
        bytes: summary.map(|summary| summary.bytes),
        room_bytes: summary.map(|summary| summary.room),
        missing: summary.map_or(0, |summary| summary.missing),
        problem: shown.row.condition.clone().and_then(Result::err).map(|denial| denial.to_string()),
        oldest_ms: shown.row.report.oldest_ms,
        former_keep_s: shown.row.report.grace_s.and(summary).map(|summary| summary.keep_s),
        grace_s: shown.row.report.grace_s,
    })
}
