//! The routes and shapes of synced folders.

pub(super) mod comparison;
pub(super) mod conflicts;
mod consequences;
pub(super) mod content;
pub(super) mod control;
pub(super) mod copies;
pub(super) mod discarding;
pub(super) mod disks;
pub(super) mod explanation;
pub(super) mod files;
pub(super) mod freeing;
mod git;
pub(super) mod history;
pub(super) mod hosting;
pub(super) mod ignore;
pub(super) mod leftovers;
pub(super) mod list;
pub(super) mod listing;
mod lookup;
pub(super) mod matching;
pub(super) mod membership;
mod merge;
mod notices;
pub(super) mod offers;
mod progress;
mod reader;
pub(super) mod replicas;
pub(super) mod resolving;
pub(super) mod roster;
pub(super) mod selection;
mod shapes;
pub(super) mod sharing;
pub(super) mod wait;

pub use conflicts::{AskResolve, ConflictSides, Keep, Resolved};
pub use consequences::last_copies;
pub use control::{AskAboutFolder, AskFolderOptions, AskMoveFolder, AskRescan, FolderResult};
pub use copies::{CopyState, FolderCopy, FoldersFlushed};
pub use discarding::{AskRevert, Reverted};
pub use disks::{AskDiskBackup, AskPurgeDisks, DiskBackup, DiskBackupOutcome, DiskDetails};
pub use explanation::{PathExplanation, PathStanding};
pub use files::{FolderEntry, FolderFiles};
pub use freeing::{AskFree, Freed, KeptFile, SingleCopy};
pub use history::{
    AskRestore, CLOCK_SLACK_MS, FolderChange, FolderLog, FolderVersions, LOG_LIMIT_MAX,
    PathVersion, RestoreFailure, Restored, VersionKind,
};
pub use hosting::{
    AskHostedPolicy, AskLeaveHosted, AskPurgeHosted, HostedReplica, InheritedFolder,
};
pub use kith_folders::copies::FolderActivity;
pub use kith_folders::replica::status::VerifyReport;
pub use kith_folders::restore::FolderRefusal;
pub use kith_folders::sharing::directory_name;
pub use kith_folders::status::{
    Action, HeldDirectory, HistoryUsage, HoldReason, Polling, Presence,
};
pub use kith_text::quantity;
pub(super) use list::{current, described};
pub use listing::{FolderListing, Here, ListedEntry, SyncRule, UnaskedMember};
pub use lookup::{FolderLookupError, find};
pub use matching::{AskLookup, PathMatches, PathsFound};
pub use membership::{AskFolder, AskLeaveFolder, FolderTickets, LeftFolder};
pub use notices::{FixAction, FolderFix, FolderNotice, NoticeKind, restore_command};
pub use offers::{
    AcceptedFolder, AcceptedFolders, AskAccept, AskAcceptAll, AskDecline, FolderOffer, OfferedSize,
};
pub use replicas::{AskReplicas, ReplicaAction, ReplicaDetails, ReplicaResult, ReplicaResults};
pub use resolving::{AskResolveAll, ResolvedAll};
pub use roster::{FolderParticipant, FolderParticipants, OfferState};
pub use selection::{
    AskExclude, AskFolderPath, AskSelect, Excluded, SelectResult, SelectResults, SelectRule,
};
pub use shapes::{
    ChangesAfterRemoval, Folder, FolderAccess, FolderMember, FolderSafety, FolderStop, Folders,
    LocalChange, MassChangeAlert, MemberProgress,
};
pub use sharing::{AskShareFolder, AskUnshareFolder, FolderShared, ShareOutcome, SharedWith};
pub use wait::{AskFolderWait, FolderWait, FolderWaited, WAIT_TIMEOUT_MS_MAX};
