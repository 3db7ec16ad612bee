//! Routes for the encrypted replicas that this node stores.

use std::path::PathBuf;

use actix_web::web;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::FolderMember;
use super::list::labelled;
use super::lookup::FolderLookupError;
use super::offers::FolderOffer;
use crate::actors::messages::{ChangeHosting, HostedWanted, Refused, ShownReplica};
use crate::api::common::answers::{Answer, answer, ask, ask_patiently};
use crate::api::common::context::ApiContext;
use crate::api::common::failure::Failure;
use crate::api::operation::operations;
use crate::folders::FolderId;
use crate::folders::sharing::directory_name;
use crate::mesh::view::View;
use crate::store::replicas::HostChange;

/// The smallest quota. Key records and checkpoints need some room.
const QUOTA_BYTES_MIN: u64 = 1 << 20;

operations! {
    /// Changes the policy of an encrypted replica that this node stores
    set_hosted_replica: post "/api/v1/folders/hosted/set" (AskHostedPolicy) -> HostedReplica, patient;
        [tag = "files"] 200 "the replica", 404 "there is no such replica", 409 "it was refused";
    /// Stops storing an encrypted replica
    ///
    /// Its directory stays, and can be accepted again.
    leave_hosted_replica: post "/api/v1/folders/hosted/leave" (AskLeaveHosted) -> HostedReplica, patient;
        [tag = "files"] 200 "the replica as it was", 404 "there is no such replica", 409 "it was refused";
}

/// A folder that this node stores without being able to read it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HostedReplica {
    /// The folder's id, 32 hex digits.
    pub id: String,
    /// The sender's name for it. Untrusted text until it is escaped.
    pub name: String,
    /// The node that offered it.
    pub from: FolderMember,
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
}

/// Body of `POST folders/hosted/set`. A missing value stays as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AskHostedPolicy {
    /// The folder's id.
    pub id: String,
    /// How long history stays, seconds.
    #[serde(default)]
    pub keep_s: Option<u32>,
    /// The quota; 0 for none.
    #[serde(default)]
    pub max_bytes: Option<u64>,
}

/// Body of `POST folders/hosted/leave`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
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
    let changed = change(&context, folder, setting(None, body.keep_s, body.max_bytes)?).await?;
    changed.map_err(|why| Failure::refused(&format!("cannot change {}", old.name), why))?;
    answer(find(&context, &body.id).await?.1)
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

/// The change to this directory and policy, if the policy is valid.
pub(super) fn setting(
    directory: Option<PathBuf>,
    keep_s: Option<u32>,
    max_bytes: Option<u64>,
) -> Result<HostChange, Failure> {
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
    Ok(HostChange::Set { directory, keep_s, max_bytes })
}

pub(super) async fn change(
    context: &ApiContext,
    folder: FolderId,
    change: HostChange,
) -> Result<Result<(), Refused>, Failure> {
    ask_patiently(
        context,
        "folders",
        &context.services.change_hosting,
        ChangeHosting { folder, change },
    )
    .await
}

pub(super) async fn shown(context: &ApiContext) -> Result<Vec<ShownReplica>, Failure> {
    ask("folders", &context.services.hosted, HostedWanted).await
}

/// The replicas that this node stores.
pub(in crate::api) async fn hosted(context: &ApiContext) -> Result<Vec<HostedReplica>, Failure> {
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
        path: hosted.directory()?.display().to_string(),
        shared: shown.is_shared,
        keep_s: hosted.state.keep_s,
        max_bytes: hosted.state.max_bytes,
        bytes: summary.map(|summary| summary.bytes),
        room_bytes: summary.map(|summary| summary.room),
        missing: summary.map_or(0, |summary| summary.missing),
        problem: shown.row.condition.clone().and_then(Result::err).map(|denial| denial.to_string()),
    })
}
