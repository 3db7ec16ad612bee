//! What a user should know about a folder, with the remedies.
//!
//! PURE. [`notices`] is the only place that decides what counts as a problem of a folder. The status, the doctor, the
//! event stream, the metrics and all user interfaces show its result.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::shapes::{
    ChangesAfterRemoval, Folder, FolderAccess, FolderHold, FolderStop, HoldCause, MassChangeAlert,
    MemberPresence, MemberProgress, PathAction, PollingReason,
};
use crate::text::program::KITH;
use crate::text::{in_shell, size};

/// Maximum number of paths that one notice names.
const PATHS_NAMED: usize = 3;

/// What a notice is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum NoticeKind {
    /// The folder has stopped.
    Stopped,
    /// Local changes are held.
    Held,
    /// Many files were deleted or rewritten.
    MassChange,
    /// The history fills the disk.
    HistoryFillsDisk,
    /// The index cannot be saved.
    Unsaved,
    /// The index is full.
    LimitReached,
    /// Changes of other members cannot be applied.
    Failing,
    /// The user has paused the folder.
    Paused,
    /// A receive-only copy has local changes.
    LocalChanges,
    /// A member is behind, or its copy differs.
    Member,
    /// Files change too often to be published.
    Busy,
    /// The folder is polled.
    Polling,
    /// Paths stay private, because they were ignored or excluded before.
    Withheld,
    /// Paths are excluded on this machine.
    Excluded,
    /// The member list excludes this node from the folder.
    Unshared,
    /// The member list lets this node only read the folder.
    ReadOnly,
    /// A removed device has changed files after its removal.
    RemovedDevice,
    /// Files are damaged, and not repaired yet.
    Damaged,
    /// Damaged files were repaired from a member.
    Repaired,
    /// Clients use this kind for kinds that they do not know.
    #[serde(other)]
    Other,
}

/// Something that a user should know about a folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FolderNotice {
    /// What it is about.
    pub kind: NoticeKind,
    /// Whether it needs attention. Problems also appear in `GET status`.
    pub problem: bool,
    /// The message. Untrusted text until it is escaped.
    pub text: String,
    /// What the user can do, the safest first.
    pub fixes: Vec<FolderFix>,
}

/// A remedy for a notice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FolderFix {
    /// The route below `folders/` that applies it.
    pub action: FixAction,
    /// What it achieves, such as `undo it`.
    pub effect: String,
    /// The command that applies it, quoted for a shell.
    pub command: String,
    /// For `include`, the absolute path.
    pub path: Option<String>,
    /// For `restore`, the time in Unix milliseconds.
    pub at_ms: Option<u64>,
    /// For `restore`, whether it undoes the changes of removed devices.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub removed: bool,
}

/// The action of a remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum FixAction {
    /// `POST folders/confirm`
    Confirm,
    /// `POST folders/revert`
    Revert,
    /// `POST folders/move`
    Move,
    /// `POST folders/restore`
    Restore,
    /// `POST folders/dismiss`
    Dismiss,
    /// `POST folders/purge`
    Purge,
    /// `POST folders/resume`
    Resume,
    /// `POST folders/include`
    Include,
    /// Clients use this action for actions that they do not know.
    #[serde(other)]
    Other,
}

impl FolderNotice {
    fn problem(kind: NoticeKind, text: String, fixes: Vec<FolderFix>) -> FolderNotice {
        FolderNotice { kind, problem: true, text, fixes }
    }

    fn info(kind: NoticeKind, text: String, fixes: Vec<FolderFix>) -> FolderNotice {
        FolderNotice { kind, problem: false, text, fixes }
    }

    /// The remedies in one line; empty if there are none.
    pub fn remedy(&self) -> String {
        let fixes = self.fixes.iter().map(|fix| format!("to {}: {}", fix.effect, fix.command));
        fixes.collect::<Vec<_>>().join("; ")
    }
}

impl Folder {
    /// The notices that need attention.
    pub fn problems(&self) -> impl Iterator<Item = &FolderNotice> {
        self.notices.iter().filter(|notice| notice.problem)
    }

    /// Each problem in one line, with the name of the folder and the remedies.
    pub fn problem_summaries(&self) -> impl Iterator<Item = String> {
        self.problems().map(|notice| {
            let separator = if notice.fixes.is_empty() { "" } else { "; " };
            format!("folder {}: {}{separator}{}", self.name, notice.text, notice.remedy())
        })
    }
}

/// All notices about a folder, problems first.
pub(super) fn notices(folder: &Folder) -> Vec<FolderNotice> {
    let mut all = Vec::new();
    all.extend(unshared(folder));
    all.extend(stopped(folder));
    all.extend(held(folder));
    all.extend(repaired(folder));
    all.extend(folder.after_removal.iter().map(|changes| after_removal(folder, changes)));
    // A stopped folder cannot restore anything.
    let alerts = folder.alerts.iter().filter(|_| folder.stopped.is_none());
    all.extend(alerts.map(|alert| mass_change(folder, alert)));
    storage_problems(folder, &mut all);
    if folder.paused {
        let resume =
            fix(FixAction::Resume, "resume it", format!("{KITH} folder resume {}", root(folder)));
        all.push(FolderNotice::info(NoticeKind::Paused, "it is paused".into(), vec![resume]));
    }
    if folder.restriction == Some(FolderAccess::ReadOnly) {
        let text = "an admin has made it read-only for this machine; changes made here stay here";
        all.push(FolderNotice::info(NoticeKind::ReadOnly, text.into(), Vec::new()));
    }
    // An excluded node cannot revert anything, because no member delivers the files.
    let excluded = folder.restriction == Some(FolderAccess::Excluded);
    if folder.receive_only && folder.local_changes > 0 && !excluded {
        let text = format!(
            "this receive-only copy differs: it has {}",
            quantity(folder.local_changes, "local change")
        );
        let fixes = vec![revert(folder, "discard local changes")];
        all.push(FolderNotice::info(NoticeKind::LocalChanges, text, fixes));
    }
    let lags = folder.members.iter().filter_map(lag);
    all.extend(lags.map(|text| FolderNotice::info(NoticeKind::Member, text, Vec::new())));
    coverage(folder, &mut all);
    all
}

fn unshared(folder: &Folder) -> Option<FolderNotice> {
    let text = "it is no longer shared with this machine, and its files stay here. \
                Ask an admin to share it again, or leave the folder";
    (folder.restriction == Some(FolderAccess::Excluded))
        .then(|| FolderNotice::problem(NoticeKind::Unshared, text.into(), Vec::new()))
}

fn stopped(folder: &Folder) -> Option<FolderNotice> {
    let mut fixes = Vec::new();
    if folder.stopped? == FolderStop::RootMissing {
        let command = format!("{KITH} folder move {} DIR", root(folder));
        fixes.push(fix(FixAction::Move, "use its new location", command));
        fixes.push(revert(folder, "download it again"));
        fixes.extend(confirm(folder, "delete its files on all members"));
    }
    let text = format!("stopped, because {}", folder.problem.as_deref().unwrap_or_default());
    Some(FolderNotice::problem(NoticeKind::Stopped, text, fixes))
}

fn held(folder: &Folder) -> Option<FolderNotice> {
    if folder.holds.is_empty() {
        return None;
    }
    if folder.holds.iter().all(|hold| hold.reason == HoldCause::Damaged) {
        return Some(damaged(folder));
    }
    let reasons: Vec<String> = folder.holds.iter().map(hold_reason).collect();
    let text = match folder.local_changes {
        0 => format!("local changes are held, because {}", first_few(&reasons)),
        count => {
            format!("{} held, because {}", quantity(count, "local change"), first_few(&reasons))
        }
    };
    let mut fixes = vec![revert(folder, &format!("fetch the files back{}", lost_edits(folder)))];
    fixes.extend(confirm(folder, "apply the changes on all members"));
    Some(FolderNotice::problem(NoticeKind::Held, text, fixes))
}

fn damaged(folder: &Folder) -> FolderNotice {
    let paths: Vec<String> = folder.holds.iter().map(|hold| hold.path.clone()).collect();
    let text = format!(
        "damaged here, and not published: {}. The content changed, but the size and times did not; check the disk",
        first_few(&paths)
    );
    let mut fixes = vec![revert(folder, "fetch the members' copy")];
    fixes.extend(confirm(folder, "publish it as an intended change"));
    FolderNotice::problem(NoticeKind::Damaged, text, fixes)
}

fn repaired(folder: &Folder) -> Option<FolderNotice> {
    if folder.repaired.is_empty() {
        return None;
    }
    let text = format!(
        "damaged here, and repaired from a member: {}. The damaged content is in the history; check the disk",
        first_few(&folder.repaired)
    );
    let fixes = vec![FolderFix { effect: "clear this notice".into(), ..dismiss(folder) }];
    Some(FolderNotice::problem(NoticeKind::Repaired, text, fixes))
}

/// Names the added and modified files that a revert would discard; empty if there are none.
fn lost_edits(folder: &Folder) -> String {
    let edits = folder.local_paths.iter().filter(|change| change.action != PathAction::Deleted);
    let edits: Vec<String> = edits.map(|change| change.path.clone()).collect();
    let is_cut =
        edits.len() == folder.local_paths.len() && folder.local_changes > edits.len() as u64;
    match edits.len() {
        0 => String::new(),
        count if is_cut => {
            format!(
                " and discard the edits to {} and others",
                edits[..count.min(PATHS_NAMED)].join(", ")
            )
        }
        _ => format!(" and discard the edits to {}", first_few(&edits)),
    }
}

fn hold_reason(hold: &FolderHold) -> String {
    let place = if hold.path.is_empty() { "the folder" } else { &hold.path };
    match hold.reason {
        HoldCause::Replaced => format!("{place} was replaced by a copy or another disk"),
        HoldCause::Restored => format!("{place} or kith's state was restored from a backup"),
        HoldCause::Unmounted => format!("the file system at {place} is not mounted"),
        HoldCause::MassChange => format!("a mass change in {place} needs confirmation"),
        HoldCause::Damaged => format!("{place} is damaged"),
    }
}

fn mass_change(folder: &Folder, alert: &MassChangeAlert) -> FolderNotice {
    let done = deeds([("deleted", alert.deleted), ("rewrote", alert.rewritten)]);
    let who = if alert.by.is_empty() { "a member" } else { &alert.by };
    let undo = undo(folder, restore_command(&folder.path, alert.before_ms));
    let fixes = vec![FolderFix { at_ms: Some(alert.before_ms), ..undo }, dismiss(folder)];
    FolderNotice::problem(NoticeKind::MassChange, format!("mass change: {who} {done}"), fixes)
}

fn after_removal(folder: &Folder, changes: &ChangesAfterRemoval) -> FolderNotice {
    let done = deeds([("deleted", changes.deleted), ("wrote", changes.written)]);
    let named = changes.paths.iter().take(PATHS_NAMED).map(|change| change.path.as_str());
    let named = Vec::from_iter(named).join(", ");
    let more = if changes.paths.len() > PATHS_NAMED { " and others" } else { "" };
    let text = format!("{} {done} after it was removed ({named}{more})", changes.name);
    let undo = undo(folder, format!("{KITH} folder restore {} --removed", in_shell(&folder.path)));
    let fixes = vec![FolderFix { removed: true, ..undo }, dismiss(folder)];
    FolderNotice::problem(NoticeKind::RemovedDevice, text, fixes)
}

/// Such as `deleted 2 files and wrote 1 file`.
fn deeds(counts: [(&str, u64); 2]) -> String {
    let done = counts.iter().filter(|(_, count)| *count > 0);
    Vec::from_iter(done.map(|(verb, count)| format!("{verb} {}", quantity(*count, "file"))))
        .join(" and ")
}

/// The remedy of a restore command. A receive-only copy cannot publish the restored files.
fn undo(folder: &Folder, command: String) -> FolderFix {
    if folder.receive_only {
        fix(FixAction::Restore, "recover the earlier files", format!("{command} --to DIR"))
    } else {
        fix(FixAction::Restore, "undo it", command)
    }
}

fn dismiss(folder: &Folder) -> FolderFix {
    fix(FixAction::Dismiss, "accept it", format!("{KITH} folder dismiss {}", root(folder)))
}

fn storage_problems(folder: &Folder, all: &mut Vec<FolderNotice>) {
    if folder.history.fills_disk {
        let text =
            format!("its history in .kith/trash ({}) fills the disk", size(folder.history.bytes));
        let command = format!("{KITH} folder purge {}", root(folder));
        let fixes = vec![fix(FixAction::Purge, "delete the old versions", command)];
        all.push(FolderNotice::problem(NoticeKind::HistoryFillsDisk, text, fixes));
    }
    if let Some(why) = &folder.unsaved {
        let text = format!("its index cannot be saved: {why}");
        all.push(FolderNotice::problem(NoticeKind::Unsaved, text, Vec::new()));
    }
    if folder.limit_reached {
        let text = "the path limit is reached, so new files are not synced; ignore some in .kithignore, or split the \
             folder";
        all.push(FolderNotice::problem(NoticeKind::LimitReached, text.into(), Vec::new()));
    }
    if let Some(first) = folder.waiting.first() {
        let count = quantity(folder.waiting.len() as u64, "change");
        let text = format!("{count} cannot be applied here: {first}");
        all.push(FolderNotice::problem(NoticeKind::Failing, text, Vec::new()));
    }
}

/// Notices about files that are synced late or not at all.
fn coverage(folder: &Folder, all: &mut Vec<FolderNotice>) {
    if !folder.busy.is_empty() {
        let text = format!("changing too often to be synced now: {}", first_few(&folder.busy));
        all.push(FolderNotice::info(NoticeKind::Busy, text, Vec::new()));
    }
    if let Some(reason) = folder.polling {
        let reason = match reason {
            PollingReason::HardLinks => "some files have hard links",
            PollingReason::FileSystem => "its file system does not report all changes",
            PollingReason::WatchLimit => "the inotify watch limit is reached",
        };
        let text = format!("it is scanned about every 30 seconds, because {reason}");
        all.push(FolderNotice::info(NoticeKind::Polling, text, Vec::new()));
    }
    if !folder.withheld.is_empty() {
        let text = format!(
            "kept private, because they were ignored or excluded here before: {}",
            first_few(&folder.withheld)
        );
        let fixes = includes(folder, &folder.withheld, "publish");
        all.push(FolderNotice::info(NoticeKind::Withheld, text, fixes));
    }
    if !folder.excluded.is_empty() {
        let text = format!("excluded on this machine: {}", first_few(&folder.excluded));
        let fixes = includes(folder, &folder.excluded, "sync");
        all.push(FolderNotice::info(NoticeKind::Excluded, text, fixes));
    }
}

/// How a member's copy differs from this one; none if the member has confirmed that it is the same.
pub(super) fn lag(member: &MemberProgress) -> Option<String> {
    let offline = matches!(member.presence, MemberPresence::Offline | MemberPresence::Connecting);
    let mut parts = Vec::new();
    match member.backlog {
        Some(0) => {}
        Some(count) if offline => parts.push(format!("lacks up to {}", quantity(count, "change"))),
        Some(count) => parts.push(format!("lacks {}", quantity(count, "change"))),
        None if member.legacy => {
            parts.push("runs an older version that does not report its backlog".into());
        }
        None => parts.push("has not reported its backlog yet".into()),
    }
    if member.failing > 0 {
        parts.push(format!("cannot apply {}", quantity(member.failing, "change")));
    }
    if member.differing > 0 {
        parts.push(format!("has {}", quantity(member.differing, "unpublished local change")));
    }
    if member.partial {
        parts.push("ignores or excludes some paths, and has no current copy of them".into());
    }
    if parts.is_empty() {
        return None;
    }
    let presence = match member.presence {
        MemberPresence::Online => String::new(),
        other => format!(" ({})", other.as_str()),
    };
    Some(format!("{}{presence} {}", member.label, parts.join(" and ")))
}

fn fix(action: FixAction, effect: &str, command: String) -> FolderFix {
    FolderFix { action, effect: effect.into(), command, path: None, at_ms: None, removed: false }
}

/// The folder as an argument of a command. Names may be ambiguous or look like flags; paths cannot.
fn root(folder: &Folder) -> String {
    in_shell(folder.key())
}

fn revert(folder: &Folder, effect: &str) -> FolderFix {
    fix(FixAction::Revert, effect, format!("{KITH} folder revert {}", root(folder)))
}

/// None for a receive-only folder, which publishes nothing.
fn confirm(folder: &Folder, effect: &str) -> Option<FolderFix> {
    let command = format!("{KITH} folder confirm {}", root(folder));
    (!folder.receive_only).then(|| fix(FixAction::Confirm, effect, command))
}

fn includes(folder: &Folder, paths: &[String], verb: &str) -> Vec<FolderFix> {
    let fixes = paths.iter().take(PATHS_NAMED).map(|path| {
        let absolute = format!("{}/{path}", folder.path);
        let command = format!("{KITH} folder include {}", in_shell(&absolute));
        let include = fix(FixAction::Include, &format!("{verb} {path}"), command);
        FolderFix { path: Some(absolute), ..include }
    });
    fixes.collect()
}

/// The command that restores a path as it was at a time. The time is exact, and means the same in every time zone.
pub fn restore_command(path: &str, at_ms: u64) -> String {
    let time = i64::try_from(at_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    let time = time.unwrap_or(Timestamp::MAX);
    format!("{KITH} folder restore {} --at {time:.3}", in_shell(path))
}

/// A number with its noun: `1 file`, `2 files`.
pub fn quantity(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// The first items of a list, and the number of the others.
pub(super) fn first_few(items: &[String]) -> String {
    let named = items[..items.len().min(PATHS_NAMED)].join(", ");
    match items.len().saturating_sub(PATHS_NAMED) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}
