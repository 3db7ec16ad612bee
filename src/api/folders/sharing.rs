//! Routes to share a folder with nodes, and to take that back.

use actix_web::web;
use kith_actors::messages::{
    ChangeMembers, ChangeSharing, EndDisk, MembersWanted, PlanSharing, Refused, SharingPlan,
};
use kith_folders::frame::MEMBERS_MAX;
use kith_folders::replica::code::RecoveryCode;
use kith_folders::replica::keys::public_keys;
use kith_folders::replica::protocol::{Denial, ReplicaError};
use kith_folders::replica::status::{ReplicaStatus, ReplicaTrouble};
use kith_folders::sharing::{FolderGrant, ShareCommand, ShareError, SharePlan};
use kith_folders::{FolderId, FolderKey};
use kith_members::{Command, ListRole};
use kith_mesh::NodeId;
use kith_mesh::access::FolderRole;
use kith_store::random_secret;
use kith_text::in_shell;
use kith_text::program::{KITH, PROGRAM};
use serde::{Deserialize, Serialize};

use super::disks::disk_named;
use super::list::{current, labelled, shown};
use super::lookup::find;
use super::shapes::MemberProgress;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::expand_home;
use crate::base::lookup::named;
use crate::base::operation::operations;
use crate::base::shapes::HexId;

operations! {
    /// Offers a folder to nodes, or changes the access of members
    ///
    /// Making a writer read-only, and restoring access, need a member list and an admin.
    share_folder: post "/api/v1/folders/share" (AskShareFolder) -> FolderShared, uninterrupted;
        [tag = "files"] 200 "it is saved", 404 "there is no such node", 409 "it was refused";
    /// Withdraws offers of a folder, and excludes nodes from it
    ///
    /// Excluding a node that has accepted needs a member list and an admin. Its copy of the files stays.
    unshare_folder: post "/api/v1/folders/unshare" (AskUnshareFolder) -> FolderShared, uninterrupted;
        [tag = "files"] 200 "it is saved", 404 "there is no such node", 409 "it was refused";
}

/// Body of `POST folders/share`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskShareFolder {
    /// The folder's name or path.
    pub folder: String,
    /// The nodes, by name or id.
    pub with: Vec<String>,
    /// Whether they only receive changes.
    #[serde(default)]
    pub read_only: bool,
    /// Whether they become encrypted replicas, which cannot read the folder. This needs an admin.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub encrypted: bool,
    /// Whether nodes that are encrypted replicas of other folders may read this one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain: bool,
}

/// Body of `POST folders/unshare`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskUnshareFolder {
    /// The folder's name or path.
    pub folder: String,
    /// The nodes and disks, by name or id.
    pub with: Vec<String>,
}

/// Response to `POST folders/share` and `POST folders/unshare`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderShared {
    /// The folder's name.
    pub name: String,
    /// The result for each node.
    pub nodes: Vec<SharedWith>,
}

/// The result for one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct SharedWith {
    /// Its id.
    pub id: HexId,
    /// Its label.
    pub label: String,
    /// What has happened.
    pub outcome: ShareOutcome,
    /// Why the member list could not be changed, so that a key from an earlier offer still works.
    pub warning: Option<String>,
    /// The recovery code of a new encrypted replica. It is stored nowhere, so it cannot be shown again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery_code: Option<String>,
}

/// What sharing or unsharing has done for a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ShareOutcome {
    /// It is offered the folder, now or when it is next online.
    Offered,
    /// It has the folder already, and now has the requested access.
    Member,
    /// Its offer is withdrawn.
    Withdrawn,
    /// The member list excludes it from the folder.
    Excluded,
    /// It is a disk, and gets no more changes. Its directory stays.
    Ended,
}

async fn share_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskShareFolder>,
) -> Answer<FolderShared> {
    let grant = grant(body.encrypted, body.read_only)?;
    // A failure for one device must not lose the code of another.
    if body.encrypted && body.with.len() > 1 {
        return Err(Failure::usage(
            "each encrypted replica gets its own recovery code",
            "name one device at a time",
        ));
    }
    answer(
        Request { context: &context, folder: &body.folder, grant, plain: body.plain }
            .run(&body.with)
            .await?,
    )
}

async fn unshare_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskUnshareFolder>,
) -> Answer<FolderShared> {
    let request = Request {
        context: &context,
        folder: &body.folder,
        grant: FolderGrant::Nothing,
        plain: false,
    };
    let all = current(&context).await?;
    let Ok(folder) = find(&all, &expand_home(&body.folder)?) else {
        return answer(request.run(&body.with).await?);
    };
    let mut nodes = body.with.clone();
    let mut disks = Vec::new();
    nodes.retain(|who| disk_named(folder, who).map(|disk| disks.push(disk)).is_none());
    let mut done = match nodes.is_empty() && !disks.is_empty() {
        true => FolderShared { name: folder.name.clone(), nodes: Vec::new() },
        false => request.run(&nodes).await?,
    };
    for MemberProgress { id, label, .. } in disks {
        let ended = context.ask_patiently(EndDisk(id.0)).await?;
        ended.map_err(|why| request.refusal(Some(label), why))?;
        let (label, outcome) = (label.clone(), ShareOutcome::Ended);
        done.nodes.push(SharedWith { id: *id, label, outcome, warning: None, recovery_code: None });
    }
    answer(done)
}

pub(super) fn grant(encrypted: bool, read_only: bool) -> Result<FolderGrant, Failure> {
    match (encrypted, read_only) {
        (true, true) => Err(Failure::usage(
            "an encrypted replica cannot read the folder at all",
            "leave out read_only",
        )),
        (true, false) => Ok(FolderGrant::Encrypted),
        (false, true) => Ok(FolderGrant::Read),
        (false, false) => Ok(FolderGrant::Write),
    }
}

/// The nodes that a request names, each once. There is at least one.
pub(super) async fn checked_nodes(
    context: &ApiContext,
    with: &[String],
) -> Result<Vec<NodeId>, Failure> {
    if !(1..=MEMBERS_MAX).contains(&with.len()) {
        let why = format!("the request must name between 1 and {MEMBERS_MAX} devices");
        return Err(Failure::usage(why, &format!("{KITH} devices lists them")));
    }
    let mut nodes = Vec::new();
    for who in with {
        let id = named(context, who).await?;
        if !nodes.contains(&id) {
            nodes.push(id);
        }
    }
    Ok(nodes)
}

/// Gives a replica a new recovery code.
pub(super) async fn renew_code(
    context: &ApiContext,
    folder: &str,
    replica: NodeId,
) -> Result<Result<Option<RecoveryCode>, Refused>, Failure> {
    let request = Request { context, folder, grant: FolderGrant::Encrypted, plain: false };
    let message = PlanSharing { folder: folder.into(), nodes: vec![replica], grant: request.grant };
    let planned = context.ask_patiently(message);
    let SharingPlan { key, plans, .. } =
        planned.await?.map_err(|why| request.refusal(None, why))?;
    match plans.into_iter().find_map(Result::err) {
        Some(error) => Ok(Err(Refused { why: error.to_string() })),
        None => request.set_replica(&key, replica).await,
    }
}

/// The devices that have declined to store the backup of a folder, or have left it.
async fn declined_by(context: &ApiContext, folder: FolderId) -> Result<Vec<NodeId>, Failure> {
    let declined = ReplicaTrouble::Failing(ReplicaError::Denied(Denial::Declined));
    let all = shown(context).await?;
    let members =
        all.iter().filter(|one| one.row.folder == folder).flat_map(|one| &one.row.members);
    let has_declined = |replica: &ReplicaStatus| replica.troubles.contains(&declined);
    Ok(members
        .filter(|one| one.replica.as_ref().is_some_and(has_declined))
        .map(|one| one.id)
        .collect())
}

/// A request to share or unshare.
pub(super) struct Request<'a> {
    pub context: &'a ApiContext,
    pub folder: &'a str,
    pub grant: FolderGrant,
    pub plain: bool,
}

impl Request<'_> {
    async fn run(&self, with: &[String]) -> Result<FolderShared, Failure> {
        self.run_for(checked_nodes(self.context, with).await?).await
    }

    /// Checks the request for all nodes, then changes the member list, and then the offers.
    pub async fn run_for(&self, nodes: Vec<NodeId>) -> Result<FolderShared, Failure> {
        let context = self.context;
        let folder = expand_home(self.folder)?.into();
        let message = PlanSharing { folder, nodes: nodes.clone(), grant: self.grant };
        let planned = context.ask_patiently(message);
        let SharingPlan { key, name, plans } =
            planned.await?.map_err(|why| self.refusal(None, why))?;
        let folder = key.id();
        let mut steps = Vec::new();
        for (id, plan) in nodes.iter().zip(plans) {
            let node = labelled(*id, &context.view());
            let plan = plan.map_err(|error| self.objection(&node.label, &error))?;
            if plan.is_distrusted && !self.plain {
                let why = "that device is an encrypted replica of another folder, and could read this one".into();
                return Err(self
                    .refusal(Some(&node.label), Refused { why })
                    .trying(format!("add --plain if it may read this folder, or use {KITH} backup"))
                    .needing("plain"));
            }
            let outcome = self.outcome(&plan);
            steps.push((
                plan,
                SharedWith {
                    id: node.id,
                    label: node.label,
                    outcome,
                    warning: None,
                    recovery_code: None,
                },
            ));
        }
        let is_backup = self.grant == FolderGrant::Encrypted;
        // A replica takes only a new code for a new offer.
        let declined = if is_backup { declined_by(context, folder).await? } else { Vec::new() };
        for (plan, node) in &mut steps {
            if declined.contains(&node.id.0) {
                node.outcome = ShareOutcome::Offered;
            } else if plan.is_replica == is_backup {
                continue;
            }
            if is_backup {
                self.require_admin(&node.label).await?;
            }
            node.recovery_code = self
                .set_replica(&key, node.id.0)
                .await?
                .map_err(|why| self.refusal(Some(&node.label), why))?
                .map(|code| code.to_string());
        }
        // Required changes come first, so that a node that is no admin is refused before anything has changed.
        steps.sort_by_key(|(plan, _)| !plan.change.is_some_and(|change| change.required));
        for (plan, node) in &mut steps {
            let Some(change) = plan.change else { continue };
            match self
                .change_list(Command::FolderRole {
                    folder: folder.0,
                    member: node.id.0,
                    role: change.role,
                })
                .await?
            {
                Ok(()) if change.role == FolderRole::Excluded => {
                    node.outcome = ShareOutcome::Excluded
                }
                Ok(()) => {}
                Err(why) if change.required => return Err(self.refusal(Some(&node.label), why)),
                Err(refused) => node.warning = Some(refused.why),
            }
        }
        if self.grant != FolderGrant::Encrypted {
            let message = ChangeSharing(ShareCommand::Set { folder, nodes, grant: self.grant });
            let changed = context.ask_patiently(message);
            changed.await?.map_err(|why| self.refusal(None, why))?;
        }
        Ok(FolderShared { name, nodes: steps.into_iter().map(|(_, node)| node).collect() })
    }

    /// The member list would refuse too, but without a way out.
    async fn require_admin(&self, who: &str) -> Result<(), Failure> {
        let mut members = self.context.ask(MembersWanted).await?.rows.into_iter();
        let me = self.context.facts.id;
        let Some(own) = members.find(|one| one.id == me && one.role != ListRole::Admin) else {
            return Ok(());
        };
        let promote = format!("{PROGRAM} members promote {}", in_shell(&own.name));
        let remedy =
            format!("sync the folder with an admin and back it up there, or run there: {promote}");
        let why = "only an admin can begin a backup".into();
        Err(self.refusal(Some(who), Refused { why }).trying(remedy))
    }

    /// Makes a node a replica and returns its recovery code, or ends that.
    async fn set_replica(
        &self,
        key: &FolderKey,
        member: NodeId,
    ) -> Result<Result<Option<RecoveryCode>, Refused>, Failure> {
        let random = random_secret()
            .map_err(|error| self.refusal(None, Refused { why: error.to_string() }))?;
        let code = (self.grant == FolderGrant::Encrypted).then(|| RecoveryCode::new(key, random));
        let keys = code.as_ref().map(|code| public_keys(key, code.key().public()));
        let changed =
            self.change_list(Command::Replica { folder: key.id().0, member, keys }).await?;
        Ok(changed.map(|()| code))
    }

    async fn change_list(&self, command: Command) -> Result<Result<(), Refused>, Failure> {
        let message = ChangeMembers(command);
        Ok(self.context.ask_patiently(message).await?.map(drop))
    }

    /// The outcome if the member list does not change.
    fn outcome(&self, plan: &SharePlan) -> ShareOutcome {
        match (self.grant, plan.joined || plan.is_replica) {
            (FolderGrant::Nothing, true) => ShareOutcome::Excluded,
            (FolderGrant::Nothing, false) => ShareOutcome::Withdrawn,
            (_, true) => ShareOutcome::Member,
            (_, false) => ShareOutcome::Offered,
        }
    }

    fn objection(&self, who: &str, error: &ShareError) -> Failure {
        let failure = self.refusal(Some(who), Refused { why: error.to_string() });
        match error {
            ShareError::HadKey => failure.trying(
                format!("choose a device that has never had the folder. While {who} syncs it, that copy protects against a lost \
                 device or disk. It is readable there and follows deletions, but keeps old versions for up to 30 days. So that \
                 its size cap does not end them sooner, run there: {PROGRAM} folder set NAME --history-max 100GiB"),
            ),
            ShareError::NeedsMemberList | ShareError::ReplicaNeedsMemberList => failure
                .trying(format!("{KITH} members enable creates one; then repeat this on an admin")),
            ShareError::NotShared => {
                failure.trying(format!("{KITH} folder members NAME lists who has it"))
            }
            _ => failure,
        }
    }

    fn refusal(&self, who: Option<&str>, why: Refused) -> Failure {
        let action = if self.grant == FolderGrant::Nothing { "unshare" } else { "share" };
        let with = who.map(|who| format!(" with {who}")).unwrap_or_default();
        Failure::refused(&format!("cannot {action} {}{with}", self.folder), why)
    }
}
