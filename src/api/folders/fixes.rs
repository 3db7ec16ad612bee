//! Turns the fixes of the table of problems into the commands that work for one folder. PURE.

use jiff::Timestamp;
use kith_folders::problem::FolderProblem;
use kith_folders::sharing::directory_name;
use kith_folders::status::{Action, HoldReason};
use kith_health::{Fix, FixAction, FixCondition, FolderCase};
use kith_text::program::{KITH, PROGRAM};
use kith_text::{ITEMS_NAMED, in_shell};
use serde::{Deserialize, Serialize};

use super::consequences::edits;
use super::disks::DiskDetails;
use super::shapes::{Folder, MemberProgress};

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

impl FolderFix {
    fn new(action: FixAction, effect: String, command: String) -> FolderFix {
        FolderFix {
            action,
            effect,
            command,
            path: None,
            at_ms: None,
            removed: false,
            destructive: false,
        }
    }
}

impl Folder {
    /// The commands that mend one of its problems.
    pub(crate) fn fixes(&self, problem: &FolderProblem) -> Vec<FolderFix> {
        let replica = match problem {
            FolderProblem::Replica(name, _) => self.replicas().find(|one| one.label == *name),
            _ => None,
        };
        let disk = replica.and_then(MemberProgress::disk);
        let usable = FolderCase::of(problem).fixes.iter().filter(|fix| self.can_use(fix, disk));
        usable.map(|fix| self.with_details(self.command(fix, disk), problem)).collect()
    }

    fn can_use(&self, fix: &Fix, disk: Option<&DiskDetails>) -> bool {
        let holds = |condition| match condition {
            FixCondition::Shared => !self.members.is_empty(),
            FixCondition::Alone => self.members.is_empty(),
            FixCondition::Disk => disk.is_some(),
            FixCondition::Device => disk.is_none(),
            FixCondition::Published => {
                self.holds.iter().all(|hold| hold.reason != HoldReason::MassChange)
            }
        };
        // A receive-only folder publishes nothing.
        fix.condition.is_none_or(holds) && !(self.receive_only && fix.action == FixAction::Confirm)
    }

    /// Fills in the words of a fix that stand for this folder.
    pub(super) fn command(&self, fix: &Fix, disk: Option<&DiskDetails>) -> FolderFix {
        let words = fix.command.split(' ').map(|word| match (word, disk) {
            // Names may be ambiguous or look like flags; paths cannot.
            ("FOLDER", _) => in_shell(self.key()),
            ("NAME", _) => in_shell(directory_name(&self.name)),
            ("DISK", Some(disk)) => in_shell(&disk.path),
            _ => word.to_owned(),
        });
        let words = Vec::from_iter(words).join(" ");
        let command = match fix.action {
            FixAction::OnReplica => format!("{PROGRAM} {words}"),
            _ => format!("{KITH} {words}"),
        };
        let destructive = fix.destructive || fix.action == FixAction::Revert && self.has_edits();
        FolderFix { destructive, ..FolderFix::new(fix.action, fix.effect.into(), command) }
    }

    /// Adds what only the problem tells.
    fn with_details(&self, mut fix: FolderFix, problem: &FolderProblem) -> FolderFix {
        match (fix.action, problem) {
            (FixAction::Revert, FolderProblem::Held(..)) => {
                fix.effect
                    .extend(edits(self).map(|paths| format!(" and discard the edits to {paths}")));
            }
            (FixAction::Restore, FolderProblem::MassChange(change)) => {
                fix.at_ms = Some(change.before_ms);
                fix.command = restore_command(&self.path, change.before_ms);
            }
            (FixAction::Restore, FolderProblem::AfterRemoval(_)) => {
                fix.removed = true;
                fix.command = format!("{KITH} folder restore {} --removed", in_shell(&self.path));
            }
            _ => {}
        }
        // A receive-only copy cannot publish the restored files.
        if fix.action == FixAction::Restore && self.receive_only {
            fix.effect = "recover the earlier files".into();
            fix.command += " --to DIR";
        }
        fix
    }

    /// Whether a revert discards something of value. Fetching missing or damaged files does not.
    fn has_edits(&self) -> bool {
        self.local_paths.iter().any(|change| {
            change.action != Action::Deleted
                && self.holds.iter().all(|hold| hold.path != change.path)
        })
    }
}

/// The commands that include the first few of these paths.
pub(super) fn includes(folder: &Folder, paths: &[String], verb: &str) -> Vec<FolderFix> {
    let fixes = paths.iter().take(ITEMS_NAMED).map(|path| {
        let absolute = format!("{}/{path}", folder.path);
        let command = format!("{KITH} folder include {}", in_shell(&absolute));
        let include = FolderFix::new(FixAction::Include, format!("{verb} {path}"), command);
        FolderFix { path: Some(absolute), ..include }
    });
    fixes.collect()
}

/// The command that restores a path as it was at a time. The time is exact, and means the same in
/// every time zone.
pub fn restore_command(path: &str, at_ms: u64) -> String {
    let time = i64::try_from(at_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    let time = time.unwrap_or(Timestamp::MAX);
    format!("{KITH} folder restore {} --at {time:.3}", in_shell(path))
}
