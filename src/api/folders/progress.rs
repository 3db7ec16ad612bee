//! Decides whether a wait for a folder is over. PURE.

use super::notices::{lag, unanswered};
use super::{Folder, FolderNotice, MemberPresence, MemberProgress, NoticeKind};
use crate::api::shapes::HexId;
use crate::store::folders::SKIPPED_MAX;
use crate::text::program::KITH;
use crate::text::{ITEMS_NAMED, first_few, quantity};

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
    /// A member cannot confirm anything.
    #[error("{0} runs an older version that cannot confirm what it has")]
    Legacy(String),
}

impl Obstacle {
    /// Whether a member that has just joined would remove the obstacle.
    pub fn is_about_membership(&self) -> bool {
        matches!(self, Obstacle::NoMembers | Obstacle::Unanswered(_) | Obstacle::NotMember(_))
    }

    /// What the user can do.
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
            Obstacle::Legacy(_) => "upgrade it, or choose other members with --for".into(),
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
pub(super) fn pending(folder: &Folder, chosen: &[HexId]) -> Result<Vec<String>, Obstacle> {
    check_running(folder)?;
    let members = members(folder, chosen);
    if members.is_empty() {
        return Err(
            unanswered(folder).map_or(Obstacle::NoMembers, |open| Obstacle::Unanswered(open.text))
        );
    }
    let mut pending = Vec::new();
    if folder.scanning {
        pending.push("local changes are still being scanned".into());
    }
    // A repair usually needs no user, so it is waited for.
    let damaged = folder.notices.iter().filter(|notice| notice.kind == NoticeKind::Damaged);
    pending.extend(damaged.map(|notice| notice.text.clone()));
    if folder.wanted > 0 {
        let failing = folder.waiting.first().map(|why| format!(" ({why})")).unwrap_or_default();
        pending.push(format!("this device lacks {}{failing}", quantity(folder.wanted, "change")));
    }
    if folder.receive_only {
        // This node only knows that it has everything while it hears from the members.
        if chosen.is_empty()
            && !members
                .iter()
                .any(|member| (member.writer || member.replica.is_some()) && is_heard(member))
        {
            pending.push("no member that can change the folder is connected".into());
        }
        let silent = members.iter().filter(|member| !chosen.is_empty() && !is_heard(member));
        pending.extend(silent.map(|member| format!("{} is not syncing", member.label)));
        return Ok(pending);
    }
    for member in members {
        if member.legacy && member.backlog.is_none() {
            return Err(Obstacle::Legacy(member.label.clone()));
        }
        if member.backlog != Some(0) {
            let obstacle = member.replica.as_ref().and_then(|replica| replica.obstacle.as_ref());
            let reason = obstacle.map_or(String::new(), |why| format!(": {why}"));
            pending.extend(lag(folder, member).map(|lag| lag + &reason));
        } else if !chosen.is_empty() {
            pending.extend(unreached(member));
        }
    }
    Ok(pending)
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
        NoticeKind::Uncopyable,
        NoticeKind::Withheld,
        NoticeKind::Excluded,
        NoticeKind::Replica,
    ];
    let notices = folder.notices.iter().filter(|notice| relevant.contains(&notice.kind));
    let mut warnings: Vec<String> = notices.map(|notice| notice.text.clone()).collect();
    warnings.extend(unanswered(folder).filter(|_| chosen.is_empty()).map(|open| open.text));
    if !folder.left_out.is_empty() {
        let files = match folder.left_out.len() {
            count @ SKIPPED_MAX.. => format!(
                "{} and at least {} more",
                first_few(&folder.left_out[..ITEMS_NAMED]),
                count - ITEMS_NAMED
            ),
            _ => first_few(&folder.left_out),
        };
        warnings.push(format!("not synced: {files}"));
    }
    let confirmed = members(folder, chosen).into_iter().filter(|member| member.backlog == Some(0));
    warnings
        .extend(confirmed.filter_map(|member| lag(folder, member).or_else(|| unreached(member))));
    warnings
}

/// Other members write to a replica while this node is away, so what it has confirmed earlier is not enough.
fn unreached(member: &MemberProgress) -> Option<String> {
    (member.replica.is_some() && member.presence != MemberPresence::Online)
        .then(|| format!("{} is not connected, and may have newer changes", member.label))
}

fn members<'a>(folder: &'a Folder, chosen: &[HexId]) -> Vec<&'a MemberProgress> {
    let all = folder.members.iter();
    all.filter(|member| chosen.is_empty() || chosen.contains(&member.id)).collect()
}

/// Whether a member is connected and has reported its state, if its version can.
fn is_heard(member: &MemberProgress) -> bool {
    member.presence == MemberPresence::Online && (member.backlog.is_some() || member.legacy)
}
