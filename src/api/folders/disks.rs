//! Routes for backups in directories of this node, usually on disks that come and go.

use std::path::Path;
use std::time::Duration;

use actix_web::web;
use kith_actors::messages::{
    AddFolder, BeginDisk, ControlReplica, FolderAction, LeaveFolder, PlanDisk, PurgeDisk, Refused,
};
use kith_base::wire::bounded::Text;
use kith_folders::replica::protocol::ReplicaError;
use kith_folders::replica::status::{ReplicaCommand, ReplicaTrouble};
use kith_folders::status::MemberStatus;
use kith_folders::ticket::FolderTicket;
use kith_folders::{FolderKey, FolderRow};
use kith_mesh::NodeId;
use kith_store::paths::path_text;
use kith_store::replicas::{DiskOutcome, DiskPlan, DiskRequest, RecoveryCode, destinations_for};
use kith_text::pasted;
use serde::{Deserialize, Serialize};

use super::control::act;
use super::hosting::{HostedPurged, policy};
use super::list::{self, current};
use super::lookup::find;
use super::replicas::{ReplicaAction, control};
use super::shapes::{Folder, FolderMember, MemberProgress};
use crate::base::amounts::Amount;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::{absolute, expand_home};
use crate::base::lookup::named;
use crate::base::operation::operations;
use crate::base::shapes::HexId;
use crate::base::times::PastTime;

/// How long the mounted disks may take to tell their free space.
const LISTED_WITHIN: Duration = Duration::from_secs(10);

operations! {
    /// Lists the mounted disks to which a directory can be backed up
    list_disks: get "/api/v1/folders/disks" -> MountedDisks, patient;
        [tag = "files", params(DisksQuery)] 200 "the disks", 409 "they cannot be listed";
    /// Backs a directory up to a disk, goes on with its backup there, or changes the policy of that
    ///
    /// A directory that is no folder becomes one. The response comes before the files are written.
    back_up_to_disk: post "/api/v1/folders/disks" (AskDiskBackup) -> DiskBackup, uninterrupted;
        [tag = "files"] 200 "what was done, or that a recovery code is needed", 409 "it was refused";
    /// Deletes the versions of a period from the attached disks of a folder
    ///
    /// The current files and the history before the period stay.
    purge_disks: post "/api/v1/folders/disks/purge" (AskPurgeDisks) -> HostedPurged, uninterrupted;
        [tag = "files"] 200 "what it frees", 404 "there is no such folder", 409 "it was refused";
}

/// What only a backup on a disk has, among the replicas of a folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DiskDetails {
    /// The destination, where it was last seen.
    pub path: String,
    /// Whether the disk is there.
    pub attached: bool,
    /// Whether it is the disk of the folder itself. The backup is then an undo, and no second copy.
    pub same_disk: bool,
    /// Whether it is attached, has all changes of this folder, and is not in use for it.
    pub can_unplug: bool,
    /// Whether this node needs the recovery code to use it.
    pub locked: bool,
    /// Since when changes wait for it, Unix milliseconds; none if it is known to lack none.
    pub waiting_since_ms: Option<u64>,
}

/// Query of `GET folders/disks`.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
struct DisksQuery {
    /// The absolute path of the directory. Its own disk is left out.
    path: String,
}

/// Response to `GET folders/disks`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct MountedDisks {
    /// The disks, by their mount points.
    pub disks: Vec<MountedDisk>,
}

/// A disk or network mount that can take a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct MountedDisk {
    /// The suggested destination on it.
    pub path: String,
    /// Its free space; none for a network mount.
    pub free_bytes: Option<u64>,
}

/// Body of `POST folders/disks`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskDiskBackup {
    /// A folder's name, or the absolute path of a directory.
    pub folder: String,
    /// The absolute path of the destination. It is created if its parent exists.
    pub to: String,
    /// The recovery code of the backups that are there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery_code: Option<String>,
    /// How long history stays, seconds; at first 90 days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_s: Option<Amount>,
    /// The quota of this folder's backup; 0 for none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_bytes: Option<Amount>,
    /// Whether a shorter history takes effect at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub now: bool,
    /// For a new folder, whether `~/.cache` and the directories with a `CACHEDIR.TAG` are left out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exclude_caches: bool,
}

/// Response to `POST folders/disks`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DiskBackup {
    /// What was done.
    pub outcome: DiskBackupOutcome,
    /// The backup among the folder's members; none if a code is needed.
    pub disk: Option<FolderMember>,
    /// A new recovery code. It is stored nowhere, so it cannot be shown again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery_code: Option<String>,
    /// Why the entered code could not unlock the backup. Untrusted text until it is escaped.
    pub error: Option<String>,
}

/// What a request for a backup on a disk has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum DiskBackupOutcome {
    /// Nothing. The destination has backups; repeat the request with their recovery code.
    NeedsCode,
    /// It is the first backup there.
    Begun,
    /// It is a new backup, with the recovery code of the others there.
    Added,
    /// The destination had a backup of the folder.
    Continued,
}

/// Body of `POST folders/disks/purge`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskPurgeDisks {
    /// The folder's name or path.
    pub folder: String,
    /// When the period begins, Unix milliseconds. It ends with the last checkpoint.
    pub since_ms: PastTime,
    /// Whether to only count.
    #[serde(default)]
    pub dry_run: bool,
}

impl DiskDetails {
    /// None unless the member is a disk.
    pub(super) fn of(member: &MemberStatus, row: &FolderRow) -> Option<DiskDetails> {
        let disk = member.disk()?;
        let backup = row.safety.backups.iter().find(|backup| backup.replica == member.id);
        let locks =
            [ReplicaError::Locked, ReplicaError::Undecryptable].map(ReplicaTrouble::Failing);
        Some(DiskDetails {
            path: path_text(&disk.path),
            attached: disk.attachment.is_some(),
            same_disk: disk.is_beside,
            can_unplug: row.can_unplug(member),
            locked: member.replica.as_ref()?.troubles.iter().any(|one| locks.contains(one)),
            waiting_since_ms: backup.map(|one| one.since_ms).filter(|_| member.backlog != Some(0)),
        })
    }
}

/// The disk of a folder that has this label or id.
pub(super) fn disk_named<'a>(folder: &'a Folder, text: &str) -> Option<&'a MemberProgress> {
    let path = absolute(text).ok();
    let mut disks = folder.members.iter().filter(|member| member.disk().is_some());
    disks.find(|one| one.id.0.to_string() == text || path.as_deref() == Some(Path::new(&one.label)))
}

/// The disks of these folders that a text names, or else the node.
pub(super) async fn holders_named(
    context: &ApiContext,
    folders: &[Folder],
    text: &str,
) -> Result<Vec<NodeId>, Failure> {
    let disks = Vec::from_iter(folders.iter().filter_map(|one| Some(disk_named(one, text)?.id.0)));
    if disks.is_empty() { Ok(vec![named(context, text).await?]) } else { Ok(disks) }
}

async fn list_disks(query: web::Query<DisksQuery>) -> Answer<MountedDisks> {
    let dir = absolute(&query.path)?;
    let refusal = |why: String| Failure::refused("cannot list the disks", Refused { why });
    let listed =
        tokio::time::timeout(LISTED_WITHIN, web::block(move || destinations_for(&dir))).await;
    let listed =
        listed.ok().and_then(Result::ok).ok_or_else(|| refusal("one does not respond".into()))?;
    let listed = listed.map_err(|error| refusal(error.to_string()))?.into_iter();
    let disks = listed.map(|(path, free_bytes)| MountedDisk { path: path_text(&path), free_bytes });
    answer(MountedDisks { disks: disks.collect() })
}

async fn back_up_to_disk(
    context: web::Data<ApiContext>,
    body: web::Json<AskDiskBackup>,
) -> Answer<DiskBackup> {
    let (keep_s, max_bytes) = policy(body.keep_s.as_ref(), body.max_bytes.as_ref())?;
    let code = body.recovery_code.as_deref().map(pasted::find::<RecoveryCode>).transpose();
    let request = DiskRequest {
        destination: absolute(&body.to)?,
        code: code.map_err(|error| Failure::usage(error.to_string(), "copy it again"))?,
        keep_s,
        max_bytes,
        shortens_now: body.now,
    };
    answer(Request { context: &context, ask: &body, request }.run().await?)
}

/// A request for a backup on a disk.
struct Request<'a> {
    context: &'a ApiContext,
    ask: &'a AskDiskBackup,
    request: DiskRequest,
}

impl Request<'_> {
    async fn run(&self) -> Result<DiskBackup, Failure> {
        let text = expand_home(&self.ask.folder)?;
        let all = current(self.context).await?;
        // A directory inside a folder becomes a folder of its own.
        let is_root = |one: &&Folder| one.name == text || Path::new(&one.path) == Path::new(&*text);
        if let Some(folder) = find(&all, &text).ok().filter(is_root) {
            return self.describe(folder.key(), self.begin(folder.key()).await?).await;
        }
        let dir = absolute(&text)?;
        let plan = PlanDisk { dir: dir.clone(), request: self.request.clone() };
        let key = match self.context.ask_patiently(plan).await?.map_err(|why| self.refusal(why))? {
            DiskPlan::NeedsCode => return self.describe(&text, DiskOutcome::NeedsCode).await,
            DiskPlan::New => None,
            DiskPlan::Join(key) => Some(key),
        };
        self.add_folder(&dir, key).await?;
        let outcome = self.begin(&text).await;
        if matches!(outcome, Err(_) | Ok(DiskOutcome::NeedsCode)) {
            let left = self.context.ask_patiently(LeaveFolder { folder: text.to_string() }).await?;
            left.map_err(|why| self.refusal(why))?;
        }
        self.describe(&text, outcome?).await
    }

    /// `key`: that of the folder which was recovered into the directory.
    async fn add_folder(&self, dir: &Path, key: Option<FolderKey>) -> Result<(), Failure> {
        let ticket =
            |key| FolderTicket { key, name: Text::first_of("folder"), hints: Default::default() };
        let message = AddFolder {
            path: dir.into(),
            ticket: key.map(ticket),
            receive_only: false,
            confirm_deletes: false,
            gitignore: false,
            on_demand: false,
            create: false,
            merge: true,
            plain: false,
            is_backup: true,
            excludes_caches: self.ask.exclude_caches,
        };
        self.context.ask_patiently(message).await?.map(drop).map_err(|why| self.refusal(why))
    }

    async fn begin(&self, folder: &str) -> Result<DiskOutcome, Failure> {
        let message = BeginDisk { folder: folder.into(), request: self.request.clone() };
        self.context.ask_patiently(message).await?.map_err(|why| self.refusal(why))
    }

    /// Puts an outcome into words. A backup that goes on is first unlocked with the entered code.
    async fn describe(&self, folder: &str, outcome: DiskOutcome) -> Result<DiskBackup, Failure> {
        let (outcome, id, code) = match outcome {
            DiskOutcome::NeedsCode => (DiskBackupOutcome::NeedsCode, None, None),
            DiskOutcome::Begun(id, code) => (DiskBackupOutcome::Begun, Some(id), Some(code)),
            DiskOutcome::Added(id) => (DiskBackupOutcome::Added, Some(id), None),
            DiskOutcome::Continued(id) => (DiskBackupOutcome::Continued, Some(id), None),
        };
        let mut done = DiskBackup {
            outcome,
            disk: id.map(|id| FolderMember { id: HexId(id), label: self.ask.to.clone() }),
            recovery_code: code.map(|code| code.to_string()),
            error: None,
        };
        // No failure may lose a code that was made.
        let all = current(self.context)
            .await
            .or_else(|failure| code.map(|_| Vec::new()).ok_or(failure))?;
        let mut members =
            all.iter().flat_map(|one| one.replicas().map(move |member| (one, member)));
        let Some((found, member)) = members.find(|(_, member)| Some(member.id.0) == id) else {
            return Ok(done);
        };
        done.disk = Some(FolderMember { id: member.id, label: member.label.clone() });
        let has_failed = member.replica.as_ref().is_some_and(|one| one.obstacle.is_some());
        if outcome == DiskBackupOutcome::Continued && has_failed {
            let (folder, command) = (found.key().to_owned(), ReplicaCommand::TryAgain);
            let again = ControlReplica { folder, replica: member.id.0, command };
            done.error = self.context.ask_patiently(again).await?.err().map(|refused| refused.why);
        }
        if let (DiskBackupOutcome::Continued, Some(code)) = (outcome, self.request.code) {
            act(self.context, "scan", folder, FolderAction::Rescan { verify: false }).await?;
            let unlock = ReplicaCommand::Unlock(code);
            let result = control(self.context, found, member, unlock, ReplicaAction::Rekey).await?;
            (done.recovery_code, done.error) = (result.recovery_code, result.error);
        }
        Ok(done)
    }

    fn refusal(&self, why: Refused) -> Failure {
        Failure::refused(&format!("cannot back up {} to {}", self.ask.folder, self.ask.to), why)
    }
}

async fn purge_disks(
    context: web::Data<ApiContext>,
    body: web::Json<AskPurgeDisks>,
) -> Answer<HostedPurged> {
    let what = format!("cannot purge {}", body.folder);
    let folder = list::named(&context, "purge", &body.folder).await?;
    let (since_ms, dry_run) = (body.since_ms.unix_ms()?, body.dry_run);
    let attached = folder.members.iter().filter(|one| one.disk().is_some_and(|disk| disk.attached));
    let mut bytes = None;
    for disk in attached {
        let message = PurgeDisk { folder: folder.key().into(), disk: disk.id.0, since_ms, dry_run };
        let purged = context.ask_patiently(message).await?;
        *bytes.get_or_insert(0) += purged.map_err(|why| Failure::refused(&what, why))?;
    }
    let none = || Failure::refused(&what, Refused { why: "none of its disks is connected".into() });
    answer(HostedPurged { bytes: bytes.ok_or_else(none)? })
}
