//! Routes that act on the encrypted replicas of a folder that is synced here.

use std::time::Duration;

use actix_web::web;
use data_encoding::HEXLOWER;
use futures_util::future::try_join_all;
use kith_actors::messages::{ControlReplica, Refused, RenewDiskCode};
use kith_folders::FolderRow;
use kith_folders::replica::code::RecoveryCode;
use kith_folders::replica::disk::AWAY;
use kith_folders::replica::protocol::ReplicaError;
use kith_folders::replica::status::{ReplicaCommand, ReplicaStatus, ReplicaTrouble, VerifyReport};
use kith_folders::status::MemberStatus;
use kith_text::program::KITH;
use serde::{Deserialize, Serialize};

use super::disks::{DiskDetails, holders_named};
use super::list::current;
use super::lookup::find;
use super::shapes::{Folder, MemberProgress};
use super::sharing::renew_code;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::expand_home;
use crate::base::operation::operations;
use crate::base::shapes::HexId;

/// How often, and at which interval, a folder is asked whether it has learned of a new code.
const CODE_POLLS: (usize, Duration) = (200, Duration::from_millis(50));

operations! {
    /// Verifies, rekeys or settles the encrypted replicas of a folder
    control_replicas: post "/api/v1/folders/replicas" (AskReplicas) -> ReplicaResults, uninterrupted;
        [tag = "files"] 200 "the result for each replica", 404 "there is no such folder or node", 409 "the folder has no such replica";
}

/// What only a replica has, among the members of a folder. The numbers are its own claims.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ReplicaDetails {
    /// Its size; none if it has never answered.
    pub bytes: Option<u64>,
    /// Its quota, if it has one.
    pub max_bytes: Option<u64>,
    /// How long it keeps history, seconds.
    pub keep_s: Option<u64>,
    /// When this node last verified it, Unix milliseconds.
    pub verified_ms: Option<u64>,
    /// Why it does not get all changes until someone acts. Untrusted text until it is escaped.
    pub obstacle: Option<String>,
    /// Changes with its recovery code. It is no secret.
    pub code_id: String,
    /// Whether a device that has lost access knows that code. `rekey` on an admin makes a new one.
    pub needs_code: bool,
    /// Present if it is a directory of this node, usually on a disk that comes and goes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskDetails>,
}

/// Body of `POST folders/replicas`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskReplicas {
    /// The folder's name or path.
    pub folder: String,
    /// One replica, by name or id; by default all but the disks that are away.
    #[serde(default)]
    pub on: Option<String>,
    /// What to do.
    pub action: ReplicaAction,
    /// For `rekey`: a recovery code that opens the keys which this node lacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery_code: Option<String>,
}

/// What to do with a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ReplicaAction {
    /// Check all checksums, decrypt a sample, and repair damage.
    Verify,
    /// The same, and decrypt all current files.
    VerifyAll,
    /// Encrypt new data with a new key, and make a new recovery code if one is needed.
    Rekey,
    /// The same, with a new recovery code in any case.
    NewCode,
    /// Go on without the records that cannot be read and the files that are lost.
    GiveUp,
    /// Apply the changes of removed devices that only the replica has.
    KeepRemoved,
    /// Move those changes to the replica's history.
    DiscardRemoved,
}

/// Response to `POST folders/replicas`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ReplicaResults {
    /// The folder's name.
    pub name: String,
    /// The result for each replica.
    pub replicas: Vec<ReplicaResult>,
}

/// The result for one replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ReplicaResult {
    /// Its id.
    pub id: HexId,
    /// Its label.
    pub label: String,
    /// Why it was not done. Untrusted text until it is escaped.
    pub error: Option<String>,
    /// What a verification has found.
    pub verified: Option<VerifyReport>,
    /// The new recovery code, even after an error. It cannot be shown again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery_code: Option<String>,
}

async fn control_replicas(
    context: web::Data<ApiContext>,
    body: web::Json<AskReplicas>,
) -> Answer<ReplicaResults> {
    let all = current(&context).await?;
    let what = format!("cannot find a replica of {}", body.folder);
    let folder =
        find(&all, &expand_home(&body.folder)?).map_err(|error| error.failure(what.clone()))?;
    let mut replicas = Vec::from_iter(folder.replicas());
    if let Some(who) = &body.on {
        let ids = holders_named(&context, std::slice::from_ref(folder), who).await?;
        replicas.retain(|replica| ids.contains(&replica.id.0));
    }
    if replicas.is_empty() {
        let why = body.on.as_ref().map_or("it has no encrypted replica".into(), |who| {
            format!("{who} is not an encrypted replica of it")
        });
        let remedy = format!(
            "{KITH} folder share NAME --with WHO --encrypted adds one; {KITH} folder rescan NAME --verify checks the files here"
        );
        return Err(Failure::refused(&what, Refused { why }).trying(remedy));
    }
    let old_code = body.recovery_code.as_deref().map(str::parse::<RecoveryCode>).transpose();
    let old_code = old_code.map_err(|error| Failure::usage(error.to_string(), "copy it again"))?;
    let command = match body.action {
        ReplicaAction::Verify => ReplicaCommand::Verify { all: false },
        ReplicaAction::VerifyAll => ReplicaCommand::Verify { all: true },
        ReplicaAction::Rekey | ReplicaAction::NewCode => {
            old_code.map_or(ReplicaCommand::Rekey, ReplicaCommand::Unlock)
        }
        ReplicaAction::GiveUp => ReplicaCommand::GiveUp,
        ReplicaAction::KeepRemoved => ReplicaCommand::Vouch { accept: true },
        ReplicaAction::DiscardRemoved => ReplicaCommand::Vouch { accept: false },
    };
    let results = replicas.iter().map(|one| control(&context, folder, one, command, body.action));
    let mut replicas = try_join_all(results).await?;
    // Only the attempt tells whether a disk has just been plugged in.
    let is_away = |one: &ReplicaResult| one.error.as_deref() == Some(AWAY);
    if !replicas.iter().all(is_away) {
        replicas.retain(|one| !is_away(one));
    }
    answer(ReplicaResults { name: folder.name.clone(), replicas })
}

/// Acts on one replica.
pub(super) async fn control(
    context: &ApiContext,
    folder: &Folder,
    replica: &MemberProgress,
    command: ReplicaCommand,
    action: ReplicaAction,
) -> Result<ReplicaResult, Failure> {
    let mut control = Control::new(context, folder, replica);
    match control.run(command, action).await {
        // No failure may lose a code that was made.
        Err(_) if control.result.recovery_code.is_some() => {
            control.result.error = Some("the daemon is stopping or busy".into())
        }
        done => control.result.error = done?.err().map(|refused| refused.why),
    }
    Ok(control.result)
}

struct Control<'a> {
    context: &'a ApiContext,
    folder: &'a str,
    result: ReplicaResult,
}

impl<'a> Control<'a> {
    fn new(context: &'a ApiContext, folder: &'a Folder, replica: &MemberProgress) -> Self {
        let result = ReplicaResult {
            id: replica.id,
            label: replica.label.clone(),
            error: None,
            verified: None,
            recovery_code: None,
        };
        Control { context, folder: folder.key(), result }
    }

    async fn run(
        &mut self,
        command: ReplicaCommand,
        action: ReplicaAction,
    ) -> Result<Result<(), Refused>, Failure> {
        let details = self.details().await?;
        let needs_code = details.as_ref().is_some_and(|details| details.needs_code);
        if action != ReplicaAction::NewCode && !(action == ReplicaAction::Rekey && needs_code) {
            let done = self.send(command).await?;
            // A replica that was locked shows only now that it needs a code.
            let is_exposed = done
                .as_ref()
                .is_err_and(|refused| refused.why == ReplicaError::ExposedCode.to_string());
            if !is_exposed || action != ReplicaAction::Rekey {
                return Ok(done);
            }
        }
        let renewed = match details.and_then(|details| details.disk) {
            Some(_) => self.context.ask_patiently(RenewDiskCode(self.result.id.0)).await?.map(Some),
            None => renew_code(self.context, self.folder, self.result.id.0).await?,
        };
        let code = match renewed {
            Ok(code) => code,
            Err(Refused { why }) => {
                return Ok(Err(Refused { why: format!("cannot make a new recovery code: {why}") }));
            }
        };
        self.result.recovery_code = code.map(|code| code.to_string());
        let id = code.map(|code| code_id(&code.key().public()));
        for _ in 0..CODE_POLLS.0 {
            if self.details().await?.map(|details| details.code_id) == id {
                return self.send(command).await;
            }
            tokio::time::sleep(CODE_POLLS.1).await;
        }
        Ok(Err(Refused { why: "the folder has not taken the new code yet".into() }))
    }

    async fn details(&self) -> Result<Option<ReplicaDetails>, Failure> {
        let folders = current(self.context).await?;
        let folder = folders.iter().filter(|folder| folder.key() == self.folder);
        let found = folder.flat_map(Folder::replicas).find(|replica| replica.id == self.result.id);
        Ok(found.and_then(|member| member.replica.clone()))
    }

    async fn send(&mut self, command: ReplicaCommand) -> Result<Result<(), Refused>, Failure> {
        let message =
            ControlReplica { folder: self.folder.to_owned(), replica: self.result.id.0, command };
        let done = self.context.ask_patiently(message);
        Ok(done.await?.map(|report| self.result.verified = report))
    }
}

fn code_id(key: &[u8; 32]) -> String {
    HEXLOWER.encode(&key[..8])
}

impl ReplicaDetails {
    /// None unless the member is a replica.
    pub(super) fn of(member: &MemberStatus, row: &FolderRow) -> Option<ReplicaDetails> {
        let ReplicaStatus { summary, verified_ms, troubles, recovery, needs_code, .. } =
            member.replica.as_ref()?;
        let mut obstacles = troubles.iter().filter(|trouble| {
            matches!(
                trouble,
                ReplicaTrouble::Failing(_)
                    | ReplicaTrouble::Lost(..)
                    | ReplicaTrouble::Unvouched(..)
            )
        });
        Some(ReplicaDetails {
            bytes: summary.map(|summary| summary.bytes),
            max_bytes: summary.and_then(|summary| summary.max_bytes),
            keep_s: summary.map(|summary| summary.keep_s),
            verified_ms: *verified_ms,
            obstacle: obstacles.next().map(ToString::to_string),
            code_id: code_id(recovery),
            needs_code: *needs_code,
            disk: DiskDetails::of(member, row),
        })
    }
}
