//! Puts into words why a wait for a folder is not over. PURE.

use kith_folders::FolderRow;
use kith_folders::copies::Reason;
use kith_folders::status::Presence;
use kith_mesh::NodeId;
use kith_store::folders::SKIPPED_MAX;
use kith_text::program::KITH;
use kith_text::{ITEMS_NAMED, first_few, quantity};

use super::NoticeKind;
use super::notices::{FolderNotice, lag, unanswered};
use super::shapes::{Folder, MemberProgress};
use crate::base::shapes::HexId;

/// Why a wait cannot succeed without the user.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Obstacle {
    /// The folder is paused, stopped or unshared, or holds changes.
    #[error("{}", .0.text)]
    Notice(FolderNotice),
    /// Nobody has joined the folder.
    #[error("it has no other member")]
    NoMembers,
    /// The same, with the offers that are open.
    #[error("it has no other member: {0}")]
    Unanswered(String),
    /// The user has named a node that is not a member.
    #[error("{0} is not a member")]
    NotMember(String),
    /// Files that no rule ignores have no other copy.
    #[error("some files are only on this device: {}", .0.join("; "))]
    OnlyHere(Vec<String>),
}

impl Obstacle {
    /// Whether a member that has just joined would remove the obstacle.
    pub fn is_about_membership(&self) -> bool {
        matches!(self, Obstacle::NoMembers | Obstacle::Unanswered(_) | Obstacle::NotMember(_))
    }

    pub fn remedy(&self) -> String {
        match self {
            Obstacle::Notice(notice) => notice.remedy(),
            Obstacle::NoMembers | Obstacle::Unanswered(_) => {
                format!(
                    "another device must first accept it, or join with {KITH} folder ticket NAME"
                )
            }
            Obstacle::NotMember(_) => {
                format!("{KITH} folder members NAME lists members and offers")
            }
            Obstacle::OnlyHere(_) => format!(
                "{KITH} folder why PATH says what a file needs; --allow-only-here waits just for the others"
            ),
        }
    }
}

/// Fails if the folder does not sync until the user acts.
pub(super) fn check_running(folder: &Folder) -> Result<(), Obstacle> {
    let blocking =
        [NoticeKind::Unshared, NoticeKind::Paused, NoticeKind::Stopped, NoticeKind::Held];
    match folder.notices.iter().find(|notice| blocking.contains(&notice.kind)) {
        Some(notice) => Err(Obstacle::Notice(notice.clone())),
        None => Ok(()),
    }
}

/// What is still missing; empty if the wait is over. An empty `chosen` stands for all members.
pub(super) fn pending(
    folder: &Folder,
    row: &FolderRow,
    chosen: &[HexId],
) -> Result<Vec<String>, Obstacle> {
    check_running(folder)?;
    if members(folder, chosen).is_empty() {
        return Err(
            unanswered(folder).map_or(Obstacle::NoMembers, |open| Obstacle::Unanswered(open.text))
        );
    }
    let member = |id: NodeId| folder.members.iter().find(|member| member.id.0 == id);
    let name = |id: NodeId| member(id).map_or_else(|| id.short(), |member| member.label.clone());
    let describe = |reason: Reason| {
        let details = match reason {
            // A repair usually needs no user, so it is waited for.
            Reason::Differs(None) => folder
                .notices
                .iter()
                .find(|notice| notice.kind == NoticeKind::Damaged)
                .map(|notice| notice.text.clone()),
            Reason::Wanted(_) => {
                folder.waiting.first().map(|why| format!("{} ({why})", reason.describe(&name)))
            }
            Reason::Behind(id) | Reason::Unreported(id) => {
                member(id).and_then(|member| Some(lag(folder, member)? + &obstacle(member)))
            }
            Reason::Uncompared(id) => {
                member(id).map(|member| reason.describe(&name) + &obstacle(member))
            }
            _ => None,
        };
        details.unwrap_or_else(|| reason.describe(&name))
    };
    Ok(row
        .pending(&Vec::from_iter(chosen.iter().map(|id| id.0)))
        .into_iter()
        .map(describe)
        .collect())
}

fn obstacle(member: &MemberProgress) -> String {
    let obstacle = member.replica.as_ref().and_then(|replica| replica.obstacle.as_ref());
    obstacle.map_or(String::new(), |why| format!(": {why}"))
}

/// The differences that remain after a successful wait.
pub(super) fn warnings(folder: &Folder, chosen: &[HexId]) -> Vec<String> {
    let relevant = [
        NoticeKind::ReadOnly,
        NoticeKind::LocalChanges,
        NoticeKind::LimitReached,
        NoticeKind::Unsaved,
        NoticeKind::Busy,
        NoticeKind::Diverged,
        NoticeKind::Stalled,
        NoticeKind::Unreadable,
        NoticeKind::Uncopyable,
        NoticeKind::Withheld,
        NoticeKind::Excluded,
        NoticeKind::Replica,
        NoticeKind::Incomplete,
    ];
    let notices = folder.notices.iter().filter(|notice| relevant.contains(&notice.kind));
    let mut warnings: Vec<String> = notices.map(|notice| notice.text.clone()).collect();
    warnings.extend(unanswered(folder).filter(|_| chosen.is_empty()).map(|open| open.text));
    warnings.extend(left_out(folder));
    warnings.extend(unconfirmed(folder));
    let confirmed = members(folder, chosen).into_iter().filter(|member| member.backlog == Some(0));
    warnings
        .extend(confirmed.filter_map(|member| lag(folder, member).or_else(|| unreached(member))));
    warnings
}

/// The files that no rule ignores, and of which no other device is known to have a copy.
pub(super) fn only_here(folder: &Folder, row: &FolderRow) -> Vec<String> {
    let mut lines = Vec::new();
    if omits_files(folder, row) {
        let general = || Reason::Unreadable(None).describe(&|id| id.short());
        lines.push(left_out(folder).unwrap_or_else(general));
    }
    lines.extend(unconfirmed(folder));
    for (state, paths) in [("excluded", &folder.unselected), ("private", &row.private)] {
        lines.extend((!paths.is_empty()).then(|| format!("{state}: {}", first_few(paths))));
    }
    lines
}

/// Whether those files stay only here until the user acts.
pub(super) fn stay_only_here(folder: &Folder, row: &FolderRow) -> bool {
    !row.may_get_copies()
        || omits_files(folder, row)
        || !folder.unselected.is_empty()
        || !row.private.is_empty()
}

/// A repository that borrows objects also counts as unreadable, although all its files are synced.
fn omits_files(folder: &Folder, row: &FolderRow) -> bool {
    row.unpublished.is_unreadable
        && (!folder.left_out.is_empty() || row.limit_reached || !row.uncopyable.is_empty())
}

fn left_out(folder: &Folder) -> Option<String> {
    let files = match folder.left_out.len() {
        0 => return None,
        count @ SKIPPED_MAX.. => format!(
            "{} and at least {} more",
            first_few(&folder.left_out[..ITEMS_NAMED]),
            count - ITEMS_NAMED
        ),
        _ => first_few(&folder.left_out),
    };
    Some(format!("not synced: {files}"))
}

fn unconfirmed(folder: &Folder) -> Option<String> {
    let count = folder.safety.only_here;
    (count > 0).then(|| format!("no other device has confirmed {}", quantity(count, "file")))
}

/// Other members write to a replica while this node is away, so what it has confirmed earlier is not enough.
fn unreached(member: &MemberProgress) -> Option<String> {
    (member.replica.is_some() && member.disk().is_none() && member.presence != Presence::Online)
        .then(|| format!("{} is not connected, and may have newer changes", member.label))
}

fn members<'a>(folder: &'a Folder, chosen: &[HexId]) -> Vec<&'a MemberProgress> {
    let all = folder.members.iter();
    all.filter(|member| chosen.is_empty() || chosen.contains(&member.id)).collect()
}
