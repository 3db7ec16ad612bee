//! Routes to add, join and leave synced folders.

use std::path::PathBuf;
use std::time::Duration;

use actix_web::web;
use kith_actors::messages::{AddFolder, LeaveFolder, Refused};
use kith_folders::ticket::FolderTicket;
use kith_mesh::invitation::is_invitation;
use kith_pieces::ticket::Ticket;
use kith_text::program::{KITH, PROGRAM};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::consequences::of_leaving;
use super::control::{AskAboutFolder, AskWithPreview};
use super::discarding::after_a_scan;
use super::list::{current, shown};
use super::lookup::{find, find_by};
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::local_path::{absolute, expand_home};
use crate::base::operation::operations;

/// How long the preview of leaving waits for a scan of the folder.
const PREVIEW_SCAN_TIMEOUT: Duration = Duration::from_secs(5);

operations! {
    /// Adds a synced folder, or joins a folder of other nodes
    add_folder: post "/api/v1/folders" (AskFolder) -> FolderTickets, patient;
        [tag = "files"] 200 "its ticket", 409 "the request was refused";
    /// Returns the tickets of a folder
    ///
    /// No listing or status has them.
    folder_ticket: post "/api/v1/folders/ticket" (AskAboutFolder) -> FolderTickets;
        [tag = "files"] 200 "its tickets", 404 "there is no such folder", 409 "several folders have this name, or it can only be backed up";
    /// Leaves a folder, so that this node gets and sends no more changes
    ///
    /// The files stay on this machine. `dry_run` only returns the consequences.
    leave_folder: post "/api/v1/folders/leave" (AskWithPreview) -> LeftFolder, patient;
        [tag = "files"] 200 "done", 409 "the request was refused";
}

/// Body of `POST folders`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskFolder {
    /// The absolute path of the directory.
    pub path: String,
    /// The ticket of the folder to join; none for a new folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ticket: Option<String>,
    /// Whether this node only receives changes: changes made here are not sent to other nodes.
    #[serde(default)]
    pub receive_only: bool,
    /// Whether mass deletions and rewrites wait for confirmation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirm_deletes: bool,
    /// Whether `.gitignore` files apply, too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub gitignore: bool,
    /// Whether only the included paths, and the files that are on this disk, are synced.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_demand: bool,
    /// Whether a missing directory is created; true by default. If false, a missing directory is an error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub create: Option<bool>,
    /// With a ticket, whether `path` may have files already. They are sent to all members.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub merge: bool,
    /// Whether the ticket may name encrypted replicas of other folders, which can then read this one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain: bool,
    /// Without a ticket, whether the folder is made for a backup. Its directory may then be
    /// read-only, contain other folders or lie in one. Such a folder cannot be shared.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub backup: bool,
    /// Whether `~/.cache` and the directories with a `CACHEDIR.TAG` are left out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exclude_caches: bool,
}

/// Response to `POST folders` and `POST folders/ticket`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderTickets {
    /// The ticket with which other nodes join the folder.
    pub ticket: String,
    /// The ticket for nodes that may read the folder but not change it.
    pub read_ticket: String,
}

/// Response to `POST folders/leave`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct LeftFolder {
    /// The path of the folder. Its files are still there.
    pub path: String,
    /// What the other members and the backups lose. Untrusted text until it is escaped.
    pub consequences: Vec<String>,
}

async fn add_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskFolder>,
) -> Answer<FolderTickets> {
    answer(FolderTickets::of(&add(&context, body.into_inner()).await?))
}

pub(super) async fn add(context: &ApiContext, ask: AskFolder) -> Result<FolderTicket, Failure> {
    let AskFolder {
        path,
        ticket,
        receive_only,
        confirm_deletes,
        gitignore,
        on_demand,
        create,
        merge,
        plain,
        backup,
        exclude_caches,
    } = ask;
    let what = format!("cannot use {path}");
    let directory = absolute(&path)?;
    if is_file(directory.clone()).await {
        let why = "it is a file, and only directories are synced or backed up".into();
        let remedy = format!("name its directory, or send it once: {KITH} send FILE --to WHO");
        return Err(Failure::refused(&what, Refused { why }).trying(remedy));
    }
    let message = AddFolder {
        ticket: ticket.as_deref().map(parse_ticket).transpose()?,
        path: directory,
        receive_only,
        confirm_deletes,
        gitignore,
        on_demand,
        create: create.unwrap_or(true),
        merge,
        plain,
        is_backup: backup,
        excludes_caches: exclude_caches,
    };
    context.ask_patiently(message).await?.map_err(|why| Failure::refused(&what, why))
}

/// A path that cannot be read is no file here; adding it then fails with the reason.
async fn is_file(path: PathBuf) -> bool {
    on_disk(move || path.metadata()).await.is_ok_and(|meta| meta.is_file())
}

async fn folder_ticket(
    context: web::Data<ApiContext>,
    body: web::Json<AskAboutFolder>,
) -> Answer<FolderTickets> {
    let rows = shown(&context).await?;
    let found = find_by(&rows, &expand_home(&body.folder)?, |row| (&row.name, &row.path))
        .map_err(|error| error.failure(format!("cannot find the folder {}", body.folder)))?;
    if let Some(why) = found.unshareable.clone() {
        return Err(Failure::refused(&format!("cannot share {}", found.name), Refused { why }));
    }
    answer(FolderTickets::of(&found.ticket))
}

impl FolderTickets {
    fn of(ticket: &FolderTicket) -> FolderTickets {
        FolderTickets { ticket: ticket.to_string(), read_ticket: ticket.reader().to_string() }
    }
}

/// Parses a folder ticket. The error for another kind of ticket says what it is.
fn parse_ticket(text: &str) -> Result<FolderTicket, Failure> {
    kith_text::pasted::find(text).map_err(|error| {
        if is_invitation(text.trim()) {
            let why = "this is an invitation to a network, not a folder ticket";
            Failure::usage(why, &format!("run {PROGRAM} join INVITATION"))
        } else if Ticket::pasted(text).is_ok() {
            let why = "this is a file ticket, not a folder ticket";
            Failure::usage(why, &format!("run {KITH} get TICKET to download the file"))
        } else {
            let remedy = format!("copy the whole ticket that {PROGRAM} folder ticket NAME printed");
            Failure::usage(error.to_string(), &remedy)
        }
    })
}

async fn leave_folder(
    context: web::Data<ApiContext>,
    body: web::Json<AskWithPreview>,
) -> Answer<LeftFolder> {
    let AskWithPreview { folder, dry_run } = body.into_inner();
    let what = format!("cannot leave {folder}");
    // A file that was just written may be a last copy. Leaving itself never waits for the disk.
    let mut is_late = false;
    if dry_run {
        match timeout(PREVIEW_SCAN_TIMEOUT, after_a_scan(&context, "leave", &folder)).await {
            Ok(status) => drop(status?),
            Err(_elapsed) => is_late = true,
        }
    }
    let (all, folder) = (current(&context).await?, expand_home(&folder)?);
    let found = find(&all, &folder);
    let mut consequences = found.as_ref().map(|found| of_leaving(found)).unwrap_or_default();
    if is_late {
        consequences.push("a scan is still running, so the latest changes are not counted".into());
    }
    let path = if dry_run {
        found.map_err(|error| error.failure(what))?.path.clone()
    } else {
        let left = context.ask_patiently(LeaveFolder { folder: folder.into() }).await?;
        left.map_err(|why| Failure::refused(&what, why))?.display().to_string()
    };
    answer(LeftFolder { path, consequences })
}
