//! What a user should know about a folder, with the remedies.
//!
//! PURE. The status, the doctor, the event stream, the metrics and all user interfaces show the result of [`notices`].

use jiff::Timestamp;
use kith_base::text::variant_name;
use kith_folders::FolderRow;
use kith_folders::copies::{FolderActivity, Reason};
use kith_folders::problem::FolderProblem;
use kith_folders::replica::protocol::{Denial, ReplicaError};
use kith_folders::replica::status::ReplicaTrouble;
use kith_folders::sharing::directory_name;
use kith_folders::status::{Action, Polling, Presence, StopReason};
use kith_health::advice;
use kith_mesh::NodeId;
use kith_mesh::view::View;
use kith_text::program::{KITH, PROGRAM};
use kith_text::{ITEMS_NAMED, first_few, in_shell, quantity};
use serde::{Deserialize, Serialize};

use super::copies::CopyState;
use super::disks::DiskDetails;
use super::git;
use super::shapes::{Folder, FolderAccess, FolderStop, MemberProgress};

/// What a notice is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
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
    /// An encrypted replica needs attention, or has not accepted yet.
    Replica,
    /// Files or directories cannot be read.
    Unreadable,
    /// The disk does not respond.
    Stalled,
    /// No consistent copy of a database can be taken.
    Uncopyable,
    /// Two devices have changed the same branch, tag or index of a git repository.
    Diverged,
    /// A copy lacks files of another device, or that is unknown.
    Incomplete,
    /// Clients use this kind for kinds that they do not know.
    #[serde(other)]
    Other,
}

/// Something that a user should know about a folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderNotice {
    /// What it is about.
    pub kind: NoticeKind,
    /// Whether it needs attention. Problems also appear in `GET status`.
    pub problem: bool,
    /// The message. Untrusted text until it is escaped.
    pub text: String,
    /// The harmless first step in words, which comes before the fixes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<String>,
    /// What the user can do, the safest first.
    pub fixes: Vec<FolderFix>,
}

/// A remedy for a notice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, derive_more::Display)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[display("to {effect}: {command}")]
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
    /// Whether it deletes or overwrites data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub destructive: bool,
}

/// The action of a remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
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

    /// `POST folders/replicas` with `keep_removed`
    KeepRemoved,
    /// `POST folders/replicas` with `discard_removed`
    DiscardRemoved,
    /// No route here: the command is for the replica's device.
    OnReplica,
    /// No single route: the command asks questions, or prints a recovery code.
    Command,
    /// Clients use this action for actions that they do not know.
    #[serde(other)]
    Other,
}

impl FolderFix {
    fn destructive(self) -> FolderFix {
        FolderFix { destructive: true, ..self }
    }
}

impl FolderNotice {
    fn info(kind: NoticeKind, text: String, fixes: Vec<FolderFix>) -> FolderNotice {
        FolderNotice { kind, problem: false, text, advice: None, fixes }
    }

    /// The remedies in one line; empty if there are none.
    pub fn remedy(&self) -> String {
        let fixes = self.fixes.iter().map(ToString::to_string);
        self.advice.iter().cloned().chain(fixes).collect::<Vec<_>>().join("; ")
    }
}

impl Folder {
    /// The label of a folder that has no other member.
    pub const NOT_SHARED: &str = "not shared";
    /// The label of a folder that is connected to none of its members.
    pub const NOT_CONNECTED: &str = "not connected";

    /// Its state in words. The web UI uses the same ones; both are tested with `web/test/folder-states.json`.
    pub fn label(&self) -> &'static str {
        let received = (self.wanted == 0).then_some(self.received.state);
        match self.state {
            FolderActivity::Scanning => "scanning",
            FolderActivity::Paused => "paused",
            FolderActivity::Held => "held",
            FolderActivity::Missing => match self.stopped {
                Some(FolderStop::Rules | FolderStop::Disk) => "stopped",
                Some(FolderStop::RootMissing) | None => "missing",
            },
            FolderActivity::Syncing | FolderActivity::Alone
                if received == Some(CopyState::Incomplete) =>
            {
                "incomplete"
            }
            FolderActivity::Syncing if received == Some(CopyState::Unknown) => "unknown",
            FolderActivity::Syncing => "syncing",
            FolderActivity::UpToDate => "up to date",
            FolderActivity::Alone if self.restriction == Some(FolderAccess::Excluded) => "unshared",
            FolderActivity::Alone if self.members.is_empty() => Folder::NOT_SHARED,
            FolderActivity::Alone if self.members.iter().all(|one| one.disk().is_some()) => {
                "disk away"
            }
            FolderActivity::Alone => Folder::NOT_CONNECTED,
        }
    }

    /// Whether it is paused or has stopped.
    fn is_halted(&self) -> bool {
        self.paused || self.stopped.is_some()
    }

    /// The state to show for a member. A halted folder does not connect, so a reachable member is
    /// simply online.
    pub fn presence_of(&self, member: &MemberProgress) -> Presence {
        match member.presence {
            Presence::Connecting if self.is_halted() => Presence::Online,
            presence => presence,
        }
    }

    /// Its encrypted replicas.
    pub fn replicas(&self) -> impl Iterator<Item = &MemberProgress> {
        self.members.iter().filter(|member| member.replica.is_some())
    }

    /// The commands that mend one of its problems.
    pub(crate) fn fixes(&self, problem: &FolderProblem) -> Vec<FolderFix> {
        remedies(self, problem).1
    }

    /// The notices that need attention.
    pub fn problems(&self) -> impl Iterator<Item = &FolderNotice> {
        self.notices.iter().filter(|notice| notice.problem)
    }
}

/// All notices about a folder, problems first.
pub(super) fn notices(
    folder: &Folder,
    problems: &[FolderProblem],
    has_write_key: bool,
) -> Vec<FolderNotice> {
    let mut all = Vec::from_iter(problems.iter().map(|problem| {
        let (kind, fixes) = remedies(folder, problem);
        let is_offer = matches!(problem, FolderProblem::Replica(_, trouble) if trouble.is_offer());
        let advice = advice(problem).map(str::to_owned);
        FolderNotice { kind, problem: !is_offer, text: problem.to_string(), advice, fixes }
    }));
    if folder.paused {
        let resume =
            fix(FixAction::Resume, "resume it", format!("{KITH} folder resume {}", root(folder)));
        all.push(FolderNotice::info(NoticeKind::Paused, "it is paused".into(), vec![resume]));
    }
    if folder.restriction == Some(FolderAccess::ReadOnly) {
        let text = "an admin has made it read-only for this device; changes made here stay here";
        all.push(FolderNotice::info(NoticeKind::ReadOnly, text.into(), Vec::new()));
    }
    let is_reader = |member: &MemberProgress| member.access() == FolderAccess::ReadOnly;
    if folder.receive_only
        && !has_write_key
        && !folder.members.is_empty()
        && folder.members.iter().all(is_reader)
    {
        let text = "no member is known that can change it; to work on its files again, wait until all are \
                    here, leave the folder, and add its directory as a new one";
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
    // A halted folder gets no reports, so a missing one says nothing about a member.
    let known = |member: &&MemberProgress| !folder.is_halted() || member.backlog.is_some();
    let lags = folder.members.iter().filter(known).filter_map(|member| lag(folder, member));
    all.extend(lags.map(|text| FolderNotice::info(NoticeKind::Member, text, Vec::new())));
    coverage(folder, problems, &mut all);
    all
}

/// What this device lacks, or cannot tell, and no backlog shows.
pub(super) fn doubts(row: &FolderRow, view: &View) -> Vec<FolderNotice> {
    let others = row.members.iter().filter_map(|member| row.copy_on(member).reason());
    let others = others.filter(|one| match one {
        Reason::Unvouched(..) => row.received().reason().is_none(),
        one => matches!(one, Reason::Silent(_)),
    });
    let own = row.unreceived().into_iter().filter(|one| match one {
        Reason::Wanted(_) | Reason::Scanning => false,
        Reason::Orphans(..) => row.orphans().next().is_none(),
        _ => true,
    });
    let unread = row.members.iter().filter_map(|member| match member.presence {
        Presence::Paused => Some(Reason::Halted(Some(member.id))),
        _ => member
            .observed
            .summary
            .unpublished
            .is_unreadable
            .then_some(Reason::Unreadable(Some(member.id))),
    });
    let texts =
        own.chain(others).chain(unread).map(|reason| reason.describe(&|id| row.name_of(&id, view)));
    texts.map(|text| FolderNotice::info(NoticeKind::Incomplete, text, Vec::new())).collect()
}

/// Why members do not answer, where that has another cause than that they are off.
pub(super) fn silences(row: &FolderRow, is_on_replica: bool, view: &View) -> Vec<FolderNotice> {
    let refusal = |id: &NodeId| {
        let is_online = view.node(id).is_some_and(|node| node.state.is_online());
        (is_on_replica && is_online).then(|| {
            format!(
                "{} is online, but syncs with this encrypted replica only if it shares the folder with --plain",
                view.name(id)
            )
        })
    };
    let silent = row.members.iter().filter(|member| member.presence == Presence::Offline);
    silent
        .filter_map(|member| view.needs_upgrade(&member.id).or_else(|| refusal(&member.id)))
        .map(|text| FolderNotice::info(NoticeKind::Incomplete, text, Vec::new()))
        .collect()
}

/// The kind of a problem, and its remedies.
fn remedies(folder: &Folder, problem: &FolderProblem) -> (NoticeKind, Vec<FolderFix>) {
    let revert_or_confirm = |reverted: &str, confirmed: &str| {
        // Without a member or a backup, there is nothing to fetch.
        let revert = (!folder.members.is_empty()).then(|| revert(folder, reverted));
        Vec::from_iter(revert.into_iter().chain(confirm(folder, confirmed)))
    };
    match problem {
        FolderProblem::Unshared => (NoticeKind::Unshared, Vec::new()),
        FolderProblem::Stopped(StopReason::RootMissing) => {
            let command = format!("{KITH} folder move {} DIR", root(folder));
            let mut fixes = vec![fix(FixAction::Move, "use its new location", command)];
            if folder.members.is_empty() {
                let command = format!("{KITH} folder leave {}", root(folder));
                fixes.push(fix(FixAction::Command, "remove it from kith", command));
            } else {
                let confirmed = "delete its files on all members";
                fixes.extend(revert_or_confirm("download it again", confirmed));
            }
            (NoticeKind::Stopped, fixes)
        }
        FolderProblem::Stopped(_) => (NoticeKind::Stopped, Vec::new()),
        FolderProblem::Held(..) => {
            let reverted = format!("fetch the files back{}", lost_edits(folder));
            (NoticeKind::Held, revert_or_confirm(&reverted, "apply the changes on all members"))
        }
        FolderProblem::Damaged(_) => (
            NoticeKind::Damaged,
            revert_or_confirm("fetch the members' copy", "publish it as an intended change"),
        ),
        FolderProblem::Repaired(_) => (NoticeKind::Repaired, vec![clear(folder)]),
        FolderProblem::AfterRemoval(_) => {
            let command = format!("{KITH} folder restore {} --removed", in_shell(&folder.path));
            let undo = FolderFix { removed: true, ..undo(folder, command) };
            (NoticeKind::RemovedDevice, vec![undo, dismiss(folder)])
        }
        FolderProblem::MassChange(change) => {
            let command = restore_command(&folder.path, change.before_ms);
            let undo = FolderFix { at_ms: Some(change.before_ms), ..undo(folder, command) };
            (NoticeKind::MassChange, vec![undo, dismiss(folder)])
        }
        FolderProblem::HistoryFillsDisk(_) => {
            let command = format!("{KITH} folder purge {}", root(folder));
            let purge = fix(FixAction::Purge, "delete the old versions", command).destructive();
            (NoticeKind::HistoryFillsDisk, vec![purge])
        }
        FolderProblem::Unsaved(_) => (NoticeKind::Unsaved, Vec::new()),
        FolderProblem::LimitReached => (NoticeKind::LimitReached, Vec::new()),
        FolderProblem::Failing(..) | FolderProblem::DiskFull(..) => {
            (NoticeKind::Failing, Vec::new())
        }
        FolderProblem::Unreadable(..) => (NoticeKind::Unreadable, Vec::new()),
        FolderProblem::Orphans(_) => {
            let command = format!("{KITH} folder restore {} --from-read-only", root(folder));
            let take = fix(FixAction::Command, "get them, if you trust that device", command);
            let dismiss = FolderFix { effect: "go on without them".into(), ..dismiss(folder) };
            (NoticeKind::Incomplete, vec![take, dismiss])
        }
        FolderProblem::Stalled => (NoticeKind::Stalled, Vec::new()),
        FolderProblem::Uncopyable(_) => (NoticeKind::Uncopyable, Vec::new()),
        FolderProblem::Replica(name, trouble) => {
            let disk =
                folder.replicas().find(|one| one.label == *name).and_then(MemberProgress::disk);
            let fixes = disk.and_then(|disk| disk_remedies(folder, disk, trouble));
            (NoticeKind::Replica, fixes.unwrap_or_else(|| replica_remedies(folder, trouble)))
        }
    }
}

/// None if they are those of any replica.
fn disk_remedies(
    folder: &Folder,
    disk: &DiskDetails,
    trouble: &ReplicaTrouble,
) -> Option<Vec<FolderFix>> {
    let ReplicaTrouble::Failing(error) = trouble else { return None };
    let root = root(folder);
    let backup = format!("{KITH} backup {root} {}", in_shell(&disk.path));
    let command = |effect, command| fix(FixAction::Command, effect, command);
    Some(match error {
        ReplicaError::Denied(Denial::Full) => vec![
            command("raise its quota if its disk has room", format!("{backup} --max SIZE")),
            command("keep fewer old versions", format!("{backup} --keep DURATION")),
            command(
                "delete unwanted recent versions",
                format!("{KITH} folder purge {root} --since TIME"),
            )
            .destructive(),
        ],
        ReplicaError::Denied(Denial::Disk(_)) => {
            vec![command("begin again if it was deleted", backup)]
        }
        ReplicaError::ExposedCode => {
            vec![command("make one", format!("{KITH} folder rekey {root}"))]
        }
        ReplicaError::Locked => vec![command("enter its recovery code", backup)],
        // A computer in another network may have gone on with it.
        ReplicaError::Undecryptable => {
            [vec![command("enter its recovery code", backup)], replica_remedies(folder, trouble)]
                .concat()
        }
        _ => return None,
    })
}

fn replica_remedies(folder: &Folder, trouble: &ReplicaTrouble) -> Vec<FolderFix> {
    let root = root(folder);
    let name = in_shell(directory_name(&folder.name));
    match trouble {
        ReplicaTrouble::Lost(..) => {
            vec![FolderFix { effect: "give them up".into(), destructive: true, ..dismiss(folder) }]
        }
        ReplicaTrouble::Incident(_) | ReplicaTrouble::Removed => vec![clear(folder)],
        ReplicaTrouble::Unvouched(..) => vec![
            fix(
                FixAction::KeepRemoved,
                "apply them",
                format!("{KITH} folder verify {root} --removed keep"),
            ),
            fix(
                FixAction::DiscardRemoved,
                "drop them from the backup",
                format!("{KITH} folder verify {root} --removed discard"),
            )
            .destructive(),
        ],
        ReplicaTrouble::Failing(ReplicaError::Denied(Denial::NotAccepted | Denial::Declined)) => {
            vec![fix(
                FixAction::OnReplica,
                "accept it, run there",
                format!("{PROGRAM} folder accept {name} DIR"),
            )]
        }
        ReplicaTrouble::Failing(ReplicaError::Denied(Denial::Full)) => vec![
            fix(
                FixAction::OnReplica,
                "raise its quota if its disk has room, run there",
                format!("{PROGRAM} folder set {name} --max SIZE"),
            ),
            fix(
                FixAction::OnReplica,
                "delete unwanted recent versions, run there",
                format!("{PROGRAM} folder purge {name} --since TIME"),
            )
            .destructive(),
        ],
        ReplicaTrouble::Failing(ReplicaError::Incomplete | ReplicaError::Undecryptable) => {
            vec![
                fix(
                    FixAction::Command,
                    "go on without that part",
                    format!("{KITH} folder verify {root} --give-up"),
                )
                .destructive(),
            ]
        }
        ReplicaTrouble::Failing(ReplicaError::ExposedCode) => vec![fix(
            FixAction::Command,
            "make one, run on an admin",
            format!("{KITH} folder rekey {name}"),
        )],
        ReplicaTrouble::Failing(ReplicaError::Locked) => vec![fix(
            FixAction::Command,
            "use the recovery code if no member is left",
            format!("{KITH} folder rejoin REPLICA {root}"),
        )],
        ReplicaTrouble::Failing(_) | ReplicaTrouble::Unreadable(..) => Vec::new(),
    }
}

fn clear(folder: &Folder) -> FolderFix {
    FolderFix { effect: "clear this notice".into(), ..dismiss(folder) }
}

/// Names the added and modified files that a revert would discard; empty if there are none.
fn lost_edits(folder: &Folder) -> String {
    let edits = folder.local_paths.iter().filter(|change| change.action != Action::Deleted);
    let edits: Vec<String> = edits.map(|change| change.path.clone()).collect();
    let is_cut =
        edits.len() == folder.local_paths.len() && folder.local_changes > edits.len() as u64;
    match edits.len() {
        0 => String::new(),
        count if is_cut => {
            format!(
                " and discard the edits to {} and others",
                edits[..count.min(ITEMS_NAMED)].join(", ")
            )
        }
        _ => format!(" and discard the edits to {}", first_few(&edits)),
    }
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

/// Notices about files that are synced late or not at all.
fn coverage(folder: &Folder, problems: &[FolderProblem], all: &mut Vec<FolderNotice>) {
    let mut busy = folder.busy.clone();
    for problem in problems {
        if let FolderProblem::Uncopyable(paths) = problem {
            busy.retain(|path| !paths.contains(path));
        }
    }
    if !busy.is_empty() {
        let text = format!("changing too often to be synced now: {}", first_few(&busy));
        all.push(FolderNotice::info(NoticeKind::Busy, text, Vec::new()));
    }
    if let Some(reason) = folder.polling {
        let reason = match reason {
            Polling::HardLinks => "some files have hard links",
            Polling::FileSystem => "its file system does not report all changes",
            Polling::WatchLimit => "the inotify watch limit is reached",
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
        let advice = folder.gitignore.then(|| git::WITHHELD_IN_GIT.into());
        all.push(FolderNotice { advice, ..FolderNotice::info(NoticeKind::Withheld, text, fixes) });
    }
    if !folder.excluded.is_empty() {
        let text = format!("excluded on this device: {}", first_few(&folder.excluded));
        let fixes = includes(folder, &folder.excluded, "sync");
        all.push(FolderNotice::info(NoticeKind::Excluded, text, fixes));
    }
    // A path that is itself excluded is named above.
    let mut saved = folder.unselected.clone();
    saved.retain(|path| !folder.excluded.contains(path));
    if !saved.is_empty() {
        let text = format!("saved in an excluded directory, and not synced: {}", first_few(&saved));
        all.push(FolderNotice::info(NoticeKind::Excluded, text, includes(folder, &saved, "sync")));
    }
    if !folder.freed.is_empty() {
        let text = format!("on demand: {}", first_few(&folder.freed));
        all.push(FolderNotice::info(
            NoticeKind::Excluded,
            text,
            includes(folder, &folder.freed, "download"),
        ));
    }
    if folder.on_demand {
        let text = "on demand: only included paths and the files on this disk are synced".into();
        all.push(FolderNotice::info(NoticeKind::Excluded, text, Vec::new()));
    }
}

/// Who has yet to accept a folder; none if no offer is open.
pub(super) fn unanswered(folder: &Folder) -> Option<FolderNotice> {
    let names = Some(&folder.open_offers).filter(|names| !names.is_empty())?;
    let text = format!("offered to {}, but not accepted yet", first_few(names));
    Some(FolderNotice::info(NoticeKind::Member, text, Vec::new()))
}

/// How a member's copy differs from this one; none if the member has confirmed that it is the same.
pub(super) fn lag(folder: &Folder, member: &MemberProgress) -> Option<String> {
    let offline = matches!(member.presence, Presence::Offline | Presence::Connecting);
    let mut parts = Vec::new();
    match member.backlog {
        Some(0) => {}
        Some(count) if offline => parts.push(format!("lacks up to {}", quantity(count, "change"))),
        Some(count) => parts.push(format!("lacks {}", quantity(count, "change"))),
        None => parts.push("has not reported its backlog yet".into()),
    }
    if member.failing > 0 {
        parts.push(format!("cannot apply {}", quantity(member.failing, "change")));
    }
    if member.differing > 0 {
        parts.push(format!("has {}", quantity(member.differing, "unpublished local change")));
    }
    if member.partial && !member.has_local_files {
        parts.push("ignores or excludes some paths, and has no current copy of them".into());
    }
    if parts.is_empty() {
        return None;
    }
    let presence = match folder.presence_of(member) {
        Presence::Online => String::new(),
        other => format!(" ({})", variant_name(other)),
    };
    Some(format!("{}{presence} {}", member.label, parts.join(" and ")))
}

fn fix(action: FixAction, effect: &str, command: String) -> FolderFix {
    FolderFix {
        action,
        effect: effect.into(),
        command,
        path: None,
        at_ms: None,
        removed: false,
        destructive: false,
    }
}

/// The folder as an argument of a command. Names may be ambiguous or look like flags; paths cannot.
fn root(folder: &Folder) -> String {
    in_shell(folder.key())
}

fn revert(folder: &Folder, effect: &str) -> FolderFix {
    // Fetching missing or damaged files discards nothing of value.
    let destructive = folder.local_paths.iter().any(|change| {
        change.action != Action::Deleted && folder.holds.iter().all(|hold| hold.path != change.path)
    });
    let command = format!("{KITH} folder revert {}", root(folder));
    FolderFix { destructive, ..fix(FixAction::Revert, effect, command) }
}

/// None for a receive-only folder, which publishes nothing.
fn confirm(folder: &Folder, effect: &str) -> Option<FolderFix> {
    let command = format!("{KITH} folder confirm {}", root(folder));
    (!folder.receive_only).then(|| fix(FixAction::Confirm, effect, command).destructive())
}

fn includes(folder: &Folder, paths: &[String], verb: &str) -> Vec<FolderFix> {
    let fixes = paths.iter().take(ITEMS_NAMED).map(|path| {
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
