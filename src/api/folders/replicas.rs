//! Routes that act on the encrypted replicas of a folder that is synced here.

use actix_web::web;
use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::list::current;
use super::lookup::find;
use crate::actors::messages::{ControlReplica, Refused};
use crate::api::common::answers::{Answer, answer, ask_patiently};
use crate::api::common::context::ApiContext;
use crate::api::common::failure::Failure;
use crate::api::common::local_path::expand_home;
use crate::api::operation::operations;
use crate::api::peers::commands::named;
use crate::api::shapes::HexId;
use crate::folders::replica::status::{
    ReplicaCommand, ReplicaStatus, ReplicaTrouble, VerifyReport,
};
use crate::text::program::KITH;

operations! {
    /// Verifies, rekeys or settles the encrypted replicas of a folder
    control_replicas: post "/api/v1/folders/replicas" (AskReplicas) -> ReplicaResults, patient;
        [tag = "files"] 200 "the result for each replica", 404 "there is no such folder or node", 409 "the folder has no such replica";
}

/// What only a replica has, among the members of a folder. The numbers are its own claims.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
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
}

/// Body of `POST folders/replicas`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AskReplicas {
    /// The folder's name or path.
    pub folder: String,
    /// One replica, by name or id; all by default.
    #[serde(default)]
    pub on: Option<String>,
    /// What to do.
    pub action: ReplicaAction,
}

/// What to do with a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReplicaAction {
    /// Check all checksums, decrypt a sample, and repair damage.
    Verify,
    /// The same, and decrypt all current files.
    VerifyAll,
    /// Encrypt new data with a new key.
    Rekey,
    /// Apply the changes of removed devices that only the replica has.
    KeepRemoved,
    /// Move those changes to the replica's history.
    DiscardRemoved,
}

/// Response to `POST folders/replicas`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReplicaResults {
    /// The folder's name.
    pub name: String,
    /// The result for each replica.
    pub replicas: Vec<ReplicaResult>,
}

/// The result for one replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReplicaResult {
    /// Its id.
    pub id: HexId,
    /// Its label.
    pub label: String,
    /// Why it was not done. Untrusted text until it is escaped.
    pub error: Option<String>,
    /// What a verification has found.
    pub verified: Option<ReplicaVerified>,
}

/// What a verification has found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReplicaVerified {
    /// Number of current files that are not empty.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// How many of those bytes were decrypted.
    pub decrypted: u64,
    /// Whether the list of files was damaged, and written again.
    pub log_repaired: bool,
    /// Number of damaged files that were uploaded again.
    pub repaired: u64,
    /// Number of damaged files whose version this node could not upload.
    pub lost: u64,
    /// The first 100 of them. Untrusted text until it is escaped.
    pub lost_paths: Vec<String>,
    /// Number of records and objects that are still missing. Unless files are lost, they belong to old versions.
    pub missing: u64,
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
        let id = named(&context, who).await?;
        replicas.retain(|replica| replica.id.0 == id);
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
    let command = match body.action {
        ReplicaAction::Verify => ReplicaCommand::Verify { all: false },
        ReplicaAction::VerifyAll => ReplicaCommand::Verify { all: true },
        ReplicaAction::Rekey => ReplicaCommand::Rekey,
        ReplicaAction::KeepRemoved => ReplicaCommand::Vouch { accept: true },
        ReplicaAction::DiscardRemoved => ReplicaCommand::Vouch { accept: false },
    };
    let results = replicas.iter().map(async |replica| {
        let message =
            ControlReplica { folder: folder.key().to_owned(), replica: replica.id.0, command };
        let (verified, error) =
            match ask_patiently(&context, "folders", &context.services.control_replica, message)
                .await?
            {
                Ok(report) => (report.map(Into::into), None),
                Err(refused) => (None, Some(refused.why)),
            };
        Ok::<_, Failure>(ReplicaResult {
            id: replica.id,
            label: replica.label.clone(),
            error,
            verified,
        })
    });
    answer(ReplicaResults { name: folder.name.clone(), replicas: try_join_all(results).await? })
}

impl From<VerifyReport> for ReplicaVerified {
    fn from(report: VerifyReport) -> ReplicaVerified {
        let VerifyReport {
            files,
            bytes,
            decrypted,
            log_repaired,
            repaired,
            lost,
            lost_paths,
            missing,
        } = report;
        ReplicaVerified {
            files,
            bytes,
            decrypted,
            log_repaired,
            repaired,
            lost,
            lost_paths,
            missing,
        }
    }
}

impl From<&ReplicaStatus> for ReplicaDetails {
    fn from(
        ReplicaStatus { summary, verified_ms, troubles, .. }: &ReplicaStatus,
    ) -> ReplicaDetails {
        let mut obstacles = troubles.iter().filter(|trouble| {
            matches!(
                trouble,
                ReplicaTrouble::Failing(_)
                    | ReplicaTrouble::Lost(..)
                    | ReplicaTrouble::OlderVersion
            )
        });
        ReplicaDetails {
            bytes: summary.map(|summary| summary.bytes),
            max_bytes: summary.and_then(|summary| summary.max_bytes),
            keep_s: summary.map(|summary| summary.keep_s),
            verified_ms: *verified_ms,
            obstacle: obstacles.next().map(ToString::to_string),
        }
    }
}
