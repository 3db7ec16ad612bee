//! What surrounds a restore: the return of a missing directory, and the advice afterwards.

use std::path::Path;

use kith_actors::messages::{FolderAction, FoundPath, Refused};
use kith_folders::copies::FolderActivity;
use kith_folders::index::FolderPath;
use kith_folders::restore::{FolderRefusal, PathSet};
use kith_text::program::KITH;
use kith_text::{first_few, in_shell, quantity};

use super::control::act;
use super::history::{AskRestore, Restored};
use super::list::{described, shown};
use super::matching::in_one_folder;
use super::shapes::{Folder, FolderMember, FolderStop, MemberProgress};
use super::wait::{AskFolderWait, WAIT_TIMEOUT_MS_MAX, wait};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;

/// One request for a restore.
pub(super) struct Restore<'a> {
    context: &'a ApiContext,
    ask: &'a AskRestore,
    found: FoundPath,
    /// Where the further paths are in the folder.
    pub more: Vec<FolderPath>,
    /// Whether the folder's directory was missing, and has been fetched again, or would be.
    pub is_recreated: bool,
}

impl<'a> Restore<'a> {
    /// Fails if the folder does not run, and cannot be fetched again.
    pub async fn prepare(context: &'a ApiContext, ask: &'a AskRestore) -> Result<Self, Failure> {
        let texts = [std::slice::from_ref(&ask.path), &ask.more_paths].concat();
        let (found, mut more) = in_one_folder(context, &texts, cannot_restore).await?;
        more.remove(0);
        let mut restore = Restore { context, ask, found, more, is_recreated: false };
        let folder = restore.folder().await?;
        let sources = Vec::from_iter(folder.members.iter().filter(|one| one.is_in_reach()));
        let may_recreate = ask.recreate && ask.to.is_none() && !sources.is_empty();
        if may_recreate && folder.stopped == Some(FolderStop::RootMissing) {
            if !ask.dry_run {
                fetch_again(context, &folder, &sources).await?;
            }
            restore.is_recreated = true;
        } else if matches!(folder.state, FolderActivity::Missing | FolderActivity::Paused)
            && let Some(notice) = folder.notices.iter().find(|notice| !notice.fixes.is_empty())
        {
            return Err(refusal(ask, notice.text.clone()).trying(notice.remedy()));
        }
        Ok(restore)
    }

    /// The status now. A restore may have found a disk that was just plugged in.
    async fn folder(&self) -> Result<Folder, Failure> {
        let mut all = shown(self.context).await?.into_iter();
        let found = all.find(|one| one.row.folder == self.found.folder);
        let found =
            found.ok_or_else(|| refusal(self.ask, FolderRefusal::NotRunning.to_string()))?;
        Ok(described(found, &self.context.view()))
    }

    /// The error if nothing was restored.
    pub async fn refusal(&self, why: String) -> Failure {
        let lacks = [
            FolderRefusal::NoVersion,
            FolderRefusal::NoVersionInReach,
            FolderRefusal::NothingAtThatTime,
        ];
        let lacks_version = lacks.iter().any(|lack| why == lack.to_string());
        // The reason is worth more than the error of the request for advice.
        let advice = self.folder().await.ok().and_then(|one| self.advice(&one, lacks_version));
        refusal(self.ask, why).trying(advice.unwrap_or_default())
    }

    /// Adds the consequences and the advice to a result.
    pub async fn explain(&self, restored: Restored) -> Result<Restored, Failure> {
        let Restored { approximate, unasked, undated, .. } = &restored;
        let mut consequences = doubts(self.ask.at_ms.is_some(), *approximate, unasked, undated);
        if self.ask.to.is_none() && restored.failed == 0 {
            return Ok(Restored { consequences, ..restored });
        }
        let folder = self.folder().await?;
        let private = folder.excluded.iter().chain(&folder.withheld);
        let paths = PathSet::new(self.found.path.clone(), self.more.clone());
        let below = private.filter(|path| **path != **paths.top() && paths.covers(path));
        let lacking = Vec::from_iter(
            below.map(|path| Path::new(&folder.path).join(path).display().to_string()),
        );
        if self.ask.to.is_some() && !lacking.is_empty() {
            let names = first_few(&lacking);
            consequences.push(format!("the copy lacks what is excluded on this device: {names}"));
        }
        let advice = self.advice(&folder, false).filter(|_| restored.failed > 0);
        Ok(Restored { consequences, advice, ..restored })
    }

    fn advice(&self, folder: &Folder, lacks_version: bool) -> Option<String> {
        let dir = in_shell(folder.key());
        let away = folder.members.iter().find(|one| one.disk().is_some_and(|disk| !disk.attached));
        if let Some(disk) = away {
            Some(format!("plug in {}, which has the old versions", disk.label))
        } else if lacks_version && folder.members.is_empty() {
            Some(undo_advice(&dir))
        } else {
            let command = format!("{KITH} folder confirm {dir}");
            self.is_recreated
                .then(|| format!("if no other device has them, go on without them: {command}"))
        }
    }
}

fn refusal(ask: &AskRestore, why: String) -> Failure {
    Failure::refused(&cannot_restore(&ask.path), Refused { why })
}

fn cannot_restore(path: &str) -> String {
    format!("cannot restore {path}")
}

/// How a directory gets old versions. `dir` is quoted for a shell.
pub fn undo_advice(dir: &str) -> String {
    let command = format!("{KITH} backup {dir} ~/kith-undo");
    format!("to keep old versions from now on, back it up, if need be to the same disk: {command}")
}

/// Makes the directory of a folder again, with its current files.
async fn fetch_again(
    context: &ApiContext,
    folder: &Folder,
    sources: &[&MemberProgress],
) -> Result<(), Failure> {
    act(context, "revert", folder.key(), FolderAction::Revert).await?;
    let ask = AskFolderWait {
        folder: Some(folder.key().to_owned()),
        members: sources.iter().map(|one| one.id.0.to_string()).collect(),
        timeout_ms: Some(WAIT_TIMEOUT_MS_MAX),
        allow_only_here: true,
        quick: false,
    };
    wait(context, &ask).await.map(drop)
}

/// Why other versions than the chosen ones may be the right ones.
pub(super) fn doubts(
    is_by_time: bool,
    approximate: u64,
    unasked: &[FolderMember],
    undated: &[FolderMember],
) -> Vec<String> {
    let names = |members: &[FolderMember]| {
        Vec::from_iter(members.iter().map(|member| member.label.as_str())).join(", ")
    };
    let mut doubts = Vec::new();
    if approximate > 0 {
        let files = quantity(approximate, "file");
        doubts.push(format!("no history has the exact version of {files}; an older one is used"));
    }
    if !unasked.is_empty() {
        doubts.push(format!("could not query {}; more versions may exist there", names(unasked)));
    }
    if !undated.is_empty() {
        doubts
            .push(format!("the history on {} cannot tell the state at that time", names(undated)));
    }
    if is_by_time && !(unasked.is_empty() && undated.is_empty()) {
        doubts.push("changes that had not reached this device by that time may be missing".into());
    }
    doubts
}
