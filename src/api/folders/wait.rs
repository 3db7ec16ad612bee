//! The route that waits until the changes of folders are on the disks of their members.

use std::collections::BTreeMap;
use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::web;
use kith_actors::messages::FolderAction;
use kith_folders::FolderRow;
use kith_text::program::KITH;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout_at};

use super::control::act;
use super::disks::holders_named;
use super::list::{current, described, shown};
use super::lookup::find;
use super::progress::{Obstacle, check_running, only_here, pending, stay_only_here, warnings};
use super::shapes::{Folder, FolderMember};
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::local_path::expand_home;
use crate::base::operation::operations;
use crate::base::shapes::HexId;

const TIMEOUT_MS: u64 = 5 * 60 * 1000;
/// Maximum timeout of a wait: a week.
pub const WAIT_TIMEOUT_MS_MAX: u64 = 7 * 24 * 60 * 60 * 1000;
/// The first pause between two looks at the progress, and the longest.
const POLL_FIRST: Duration = Duration::from_millis(2);
const POLL: Duration = Duration::from_millis(50);
/// How long a node that has just joined may take to appear as a member.
const JOIN_GRACE: Duration = Duration::from_secs(3);
/// How long the last confirmations may take to follow a member's report that it lacks nothing.
const CONFIRM_GRACE: Duration = Duration::from_secs(2);

operations! {
    /// Scans folders, and waits until their changes are on the disks of their members
    ///
    /// On a receive-only copy, it waits until this node has received everything. It fails while a file that no rule
    /// ignores has no copy on another device.
    wait_for_folders: post "/api/v1/folders/wait" (AskFolderWait) -> FolderWaited, patient;
        [tag = "files"] 200 "everything is synced, or the timeout has passed",
        404 "there is no such folder or node", 409 "syncing cannot finish without user action";
}

/// Body of `POST folders/wait`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskFolderWait {
    /// The folder's name, or its path as `GET folders` lists it; all folders by default.
    #[serde(default)]
    pub folder: Option<String>,
    /// The members to wait for, by label or id; all by default. Without `folder`, only their folders count.
    #[serde(default)]
    pub members: Vec<String>,
    /// How long to wait, in milliseconds: five minutes by default, a week at most.
    #[serde(default)]
    pub timeout_ms: Option<u64>,
    /// Succeed although files are only on this node, such as unreadable, excluded or private ones.
    #[serde(default)]
    pub allow_only_here: bool,
    /// Scan only what has changed, in a folder for which the system reports all changes.
    #[serde(default)]
    pub quick: bool,
}

/// Response to `POST folders/wait`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderWaited {
    /// Whether everything is synced. False after the timeout.
    pub synced: bool,
    /// The result for each folder.
    pub folders: Vec<FolderWait>,
    /// The names of the folders that were left out because none of the chosen members has them.
    pub unshared: Vec<String>,
}

/// The result of a wait for one folder. Its texts are untrusted until they are escaped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderWait {
    /// The folder's name.
    pub name: String,
    /// Its path.
    pub path: String,
    /// Who still lacks how much; empty if the folder is synced.
    pub pending: Vec<String>,
    /// Differences that waiting does not remove, such as excluded paths.
    pub warnings: Vec<String>,
}

async fn wait_for_folders(
    context: web::Data<ApiContext>,
    body: web::Json<AskFolderWait>,
) -> Answer<FolderWaited> {
    answer(wait(&context, &body).await?)
}

pub(super) async fn wait(
    context: &ApiContext,
    body: &AskFolderWait,
) -> Result<FolderWaited, Failure> {
    let timeout_ms = body.timeout_ms.unwrap_or(TIMEOUT_MS);
    if timeout_ms > WAIT_TIMEOUT_MS_MAX {
        return Err(Failure::usage("timeout_ms is more than a week", "use a shorter timeout"));
    }
    let deadline = Instant::now() + Duration::from_millis(timeout_ms);
    let mut folders = if body.members.is_empty() { Vec::new() } else { current(context).await? };
    if let Some(Ok(only)) =
        body.folder.as_deref().map(expand_home).transpose()?.map(|text| find(&folders, &text))
    {
        folders = vec![only.clone()];
    }
    let mut members = Vec::new();
    for who in &body.members {
        let ids = holders_named(context, &folders, who).await?.into_iter();
        members.extend(ids.map(|id| FolderMember { id: HexId(id), label: context.name_of(who) }));
    }
    let mut wait = Wait {
        folder: body.folder.as_deref(),
        members,
        grace_end: deadline.min(Instant::now() + JOIN_GRACE),
        allows_only_here: body.allow_only_here,
        is_quick: body.quick,
        stuck_since: None,
        scanned: Vec::new(),
        rows: BTreeMap::new(),
    };
    let mut pause = POLL_FIRST;
    loop {
        let all = wait.current(context).await?;
        let folders = wait.select(&all)?;
        let waited = wait.assess(&folders)?;
        let expired = Instant::now() >= deadline;
        if let Some(waited) = waited.filter(|waited| waited.synced || expired) {
            return Ok(FolderWaited { unshared: wait.unshared(&all), ..waited });
        }
        match folders.iter().find(|folder| !wait.scanned.contains(&folder.path)) {
            Some(folder) => wait.scan(context, folder, deadline).await?,
            None => {
                sleep(pause).await;
                pause = POLL.min(2 * pause);
            }
        }
        if context.drain.has_begun() {
            return Err(Failure::stopping());
        }
    }
}

struct Wait<'a> {
    folder: Option<&'a str>,
    /// The chosen members, labelled as the user named them; empty for all.
    members: Vec<FolderMember>,
    /// Until then, a missing member is not an error.
    grace_end: Instant,
    allows_only_here: bool,
    is_quick: bool,
    /// Since when nothing is pending but files that stay only here.
    stuck_since: Option<Instant>,
    /// Paths of the folders that were scanned for this wait.
    scanned: Vec<String>,
    /// The last status of each folder, by its path.
    rows: BTreeMap<String, FolderRow>,
}

impl Wait<'_> {
    async fn current(&mut self, context: &ApiContext) -> Result<Vec<Folder>, Failure> {
        let all = shown(context).await?;
        self.rows =
            all.iter().map(|one| (one.path.display().to_string(), one.row.clone())).collect();
        Ok(all.into_iter().map(|one| described(one, &context.view())).collect())
    }

    /// The folders to wait for.
    fn select<'f>(&self, all: &'f [Folder]) -> Result<Vec<&'f Folder>, Failure> {
        if let Some(text) = self.folder {
            return Ok(vec![
                find(all, &expand_home(text)?)
                    .map_err(|error| error.failure(format!("cannot wait for {text}")))?,
            ]);
        }
        if all.is_empty() {
            let remedy = &format!("{KITH} folder add DIR creates one");
            let why = "there are no synced folders";
            return Err(Failure::new(
                StatusCode::NOT_FOUND,
                Code::NotFound,
                "cannot wait",
                why,
                remedy,
            ));
        }
        Ok(all.iter().filter(|folder| self.is_shared(folder)).collect())
    }

    fn is_shared(&self, folder: &Folder) -> bool {
        self.members.is_empty() || self.members.iter().any(|who| has_member(folder, who))
    }

    fn unshared(&self, all: &[Folder]) -> Vec<String> {
        let left_out = all.iter().filter(|folder| self.folder.is_none() && !self.is_shared(folder));
        left_out.map(|folder| folder.name.clone()).collect()
    }

    /// The progress so far; none while a member may still be joining.
    fn assess(&mut self, folders: &[&Folder]) -> Result<Option<FolderWaited>, Failure> {
        match self.progress(folders) {
            Ok(waited) => Ok(Some(waited)),
            Err((_, obstacle))
                if obstacle.is_about_membership() && Instant::now() < self.grace_end =>
            {
                Ok(None)
            }
            Err((name, obstacle)) => {
                let what = match obstacle {
                    Obstacle::OnlyHere(_) => format!("{name} is not completely synced"),
                    _ => format!("cannot wait for {name}"),
                };
                let why = obstacle.to_string();
                Err(Failure::new(StatusCode::CONFLICT, Code::Refused, what, why, obstacle.remedy()))
            }
        }
    }

    /// The progress, or an obstacle with the name of its folder.
    fn progress(&mut self, folders: &[&Folder]) -> Result<FolderWaited, (String, Obstacle)> {
        for folder in folders {
            check_running(folder).map_err(|obstacle| (folder.name.clone(), obstacle))?;
        }
        for who in &self.members {
            if !folders.iter().any(|folder| has_member(folder, who)) {
                let name = self.folder.unwrap_or("any folder").to_owned();
                return Err((name, Obstacle::NotMember(who.label.clone())));
            }
        }
        let chosen: Vec<HexId> = self.members.iter().map(|who| who.id).collect();
        let (mut results, mut stuck, mut is_moving) = (Vec::new(), None, false);
        for folder in folders {
            let row = &self.rows[&folder.path];
            let mut pending = pending(folder, row, &chosen)
                .map_err(|obstacle| (folder.name.clone(), obstacle))?;
            if !self.scanned.contains(&folder.path) {
                pending.push("the rescan has not finished".into());
            }
            is_moving |= !pending.is_empty();
            if pending.is_empty() && !self.allows_only_here {
                pending = only_here(folder, row);
                if !pending.is_empty() && stay_only_here(folder, row) {
                    stuck.get_or_insert((folder.name.clone(), Obstacle::OnlyHere(pending.clone())));
                }
            }
            let mut warnings = warnings(folder, &chosen);
            warnings.retain(|warning| !pending.contains(warning));
            results.push(FolderWait {
                name: folder.name.clone(),
                path: folder.path.clone(),
                pending,
                warnings,
            });
        }
        // The other files and folders get their copies first.
        let stuck = stuck.filter(|_| !is_moving);
        self.stuck_since = stuck.as_ref().map(|_| self.stuck_since.unwrap_or_else(Instant::now));
        if let Some((stuck, since)) = stuck.zip(self.stuck_since)
            && since.elapsed() >= CONFIRM_GRACE
        {
            return Err(stuck);
        }
        let synced = results.iter().all(|result| result.pending.is_empty());
        Ok(FolderWaited { synced, folders: results, unshared: Vec::new() })
    }

    /// Scans a folder, unless the deadline comes first.
    async fn scan(
        &mut self,
        context: &ApiContext,
        folder: &Folder,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let action = if self.is_quick {
            FolderAction::CatchUp
        } else {
            FolderAction::Rescan { verify: false }
        };
        let scan = act(context, "scan", folder.key(), action);
        match timeout_at(deadline, scan).await {
            Ok(Ok(_)) => self.scanned.push(folder.path.clone()),
            Ok(Err(failure)) => {
                // If the scan has stopped the folder, its status has the reason and the remedies.
                let all = self.current(context).await?;
                let folders = self.select(&all)?;
                self.assess(&folders)?;
                return Err(failure);
            }
            Err(_elapsed) => {}
        }
        Ok(())
    }
}

fn has_member(folder: &Folder, who: &FolderMember) -> bool {
    folder.members.iter().any(|member| member.id == who.id)
}
