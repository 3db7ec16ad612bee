//! The routes and shapes of synced folders.

mod conflicts;
mod control;
mod discarding;
mod files;
mod history;
mod list;
mod lookup;
mod membership;
mod merge;
mod notices;
mod offers;
mod progress;
mod roster;
mod shapes;
mod sharing;
mod wait;

pub use super::leftovers::{FoundFile, Leftovers, LostVersion};
pub use conflicts::{AskResolve, ConflictSides, Keep, Resolved};
pub use control::{
    AskAboutFolder, AskFolderOptions, AskFolderPath, AskMoveFolder, AskRescan, FolderResult,
};
pub use discarding::{AskRevert, Excluded, Reverted};
pub use files::{FolderEntry, FolderEntryKind, FolderFiles};
pub use history::{
    AskRestore, CLOCK_SLACK_MS, FolderChange, FolderLog, FolderVersions, LOG_LIMIT_MAX,
    PathVersion, RestoreFailure, Restored, VersionKind,
};
pub(super) use list::current;
#[cfg(test)]
pub(super) use list::described;
pub use lookup::{FolderLookupError, find};
pub use membership::{AddedFolder, AskFolder, AskLeaveFolder, LeftFolder};
pub use notices::{FixAction, FolderFix, FolderNotice, NoticeKind, quantity, restore_command};
pub use offers::{
    AcceptedFolder, AcceptedFolders, AskAccept, AskAcceptAll, AskDecline, FolderOffer,
};
pub use roster::{FolderParticipant, FolderParticipants, OfferState};
pub use shapes::{
    ChangesAfterRemoval, Folder, FolderAccess, FolderHistory, FolderHold, FolderMember,
    FolderState, FolderStop, Folders, HoldCause, LocalChange, MassChangeAlert, MemberPresence,
    MemberProgress, PathAction, PollingReason,
};
pub use sharing::{AskShareFolder, AskUnshareFolder, FolderShared, ShareOutcome, SharedWith};
pub use wait::{AskFolderWait, FolderWait, FolderWaited, WAIT_TIMEOUT_MS_MAX};

use actix_web::http::Method;

use super::route_group::Group;

/// All routes of synced folders.
pub(super) fn routes() -> [Group; 11] {
    [
        list::routes(),
        membership::routes(),
        control::routes(),
        discarding::routes(),
        conflicts::routes(),
        history::routes(),
        files::routes(),
        wait::routes(),
        sharing::routes(),
        offers::routes(),
        roster::routes(),
    ]
}

/// Whether a request may take longer than the usual timeout, because it waits for a scan, a transfer or other members.
pub(super) fn may_take_long(method: &Method, path: &str) -> bool {
    match path.strip_prefix("/api/v1/folders") {
        Some("/versions" | "/log" | "/files" | "/conflict" | "/leftovers") => true,
        Some(_) => method == Method::POST,
        None => false,
    }
}
