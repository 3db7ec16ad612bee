//! The fixes in the [table of problems](super::table). The API fills in the folder, and leaves out
//! those that cannot work.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A way to mend a problem of a folder.
#[derive(Clone, Copy, Debug)]
pub struct Fix {
    pub action: FixAction,
    /// What it achieves, such as `undo it`.
    pub effect: &'static str,
    /// The command without the program. The word `FOLDER` stands for the folder here, `NAME` for
    /// its name on other devices, and `DISK` for the directory of the backup.
    pub command: &'static str,
    pub condition: Option<FixCondition>,
    /// Whether it deletes or overwrites data.
    pub destructive: bool,
}

/// When a fix can work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FixCondition {
    /// The folder has a member or a backup.
    Shared,
    /// It has none.
    Alone,
    /// The problem is about a backup on a disk.
    Disk,
    /// It is about a backup on another device.
    Device,
    /// The folder holds no mass change back. Dismissing an alert would not release one.
    Published,
}

impl Fix {
    pub const fn new(action: FixAction, effect: &'static str, command: &'static str) -> Fix {
        Fix { action, effect, command, condition: None, destructive: false }
    }

    pub const fn revert(effect: &'static str) -> Fix {
        Fix::new(FixAction::Revert, effect, "folder revert FOLDER").only(FixCondition::Shared)
    }

    pub(super) const fn confirm(effect: &'static str) -> Fix {
        Fix::new(FixAction::Confirm, effect, "folder confirm FOLDER").destructive()
    }

    pub(super) const fn dismiss(effect: &'static str) -> Fix {
        Fix::new(FixAction::Dismiss, effect, "folder dismiss FOLDER")
    }

    pub(super) const fn only(self, condition: FixCondition) -> Fix {
        Fix { condition: Some(condition), ..self }
    }

    pub(super) const fn destructive(self) -> Fix {
        Fix { destructive: true, ..self }
    }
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
