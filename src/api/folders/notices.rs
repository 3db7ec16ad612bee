//! What a user should know about a folder, with the remedies.
//!
//! PURE. The status, the doctor, the event stream, the metrics and all user interfaces show the result of [`notices`].

use kith_base::text::variant_name;
use kith_folders::FolderRow;
use kith_folders::copies::{FolderActivity, Reason};
use kith_folders::problem::FolderProblem;
use kith_folders::status::{Polling, Presence};
use kith_health::{Fix, FixAction, FolderCase, Kind, NoticeKind};
use kith_mesh::NodeId;
use kith_mesh::view::View;
use kith_text::{first_few, quantity};
use serde::{Deserialize, Serialize};

use super::copies::CopyState;
use super::fixes::{FolderFix, includes};
use super::git;
use super::shapes::{Folder, FolderAccess, FolderStop, MemberProgress};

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
        let FolderCase { kind, notice, advice, .. } = FolderCase::of(problem);
        FolderNotice {
            kind: notice,
            problem: kind != Kind::OpenOffer,
            text: problem.to_string(),
            advice: advice.map(str::to_owned),
            fixes: folder.fixes(problem),
        }
    }));
    if folder.paused {
        let resume =
            folder.command(&Fix::new(FixAction::Resume, "resume it", "folder resume FOLDER"), None);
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
        let fixes = vec![folder.command(&Fix::revert("discard local changes"), None)];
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
        let advice = folder.switches.gitignore.then(|| git::WITHHELD_IN_GIT.into());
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
