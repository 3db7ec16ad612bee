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
mod fixes;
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
pub(super) mod offering;
pub(super) mod offers;
pub(super) mod options;
pub(super) mod past;
pub(super) mod preview;
mod progress;
mod reader;
pub(super) mod replicas;
pub(super) mod resolving;
mod restoring;
pub(super) mod roster;
pub(super) mod selection;
mod shapes;
pub(super) mod sharing;
pub(super) mod wait;

pub use kith_folders::copies::FolderActivity;
pub use kith_folders::replica::status::VerifyReport;
pub use kith_folders::sharing::directory_name;
pub use kith_folders::status::{
    Action, HeldDirectory, HistoryUsage, HoldReason, Polling, Presence,
};
pub use kith_folders::switches::{SWITCHES, SwitchChanges, Switches};
pub use kith_health::{FixAction, NoticeKind};
pub use kith_text::quantity;

pub use self::conflicts::{AskResolve, ConflictSides, Keep, Resolved};
pub use self::consequences::{last_copies, readable_path};
pub use self::control::{AskAboutFolder, AskMoveFolder, AskRescan, AskWithPreview, FolderResult};
pub use self::copies::{CopyState, FolderCopy, FoldersFlushed};
pub use self::discarding::{AskConfirm, AskRevert, Reverted};
pub use self::disks::{AskDiskBackup, AskPurgeDisks, DiskBackup, DiskBackupOutcome, DiskDetails};
pub use self::explanation::{PathExplanation, PathStanding};
pub use self::files::{FolderEntry, FolderFiles};
pub use self::fixes::{FolderFix, restore_command};
pub use self::freeing::{AskFree, Freed, KeptFile, SingleCopy};
pub use self::history::{
    AskRestore, FolderChange, FolderLog, FolderVersions, LOG_LIMIT_MAX, PathVersion,
    RestoreFailure, Restored, VersionKind,
};
pub use self::hosting::{
    AskHostedPolicy, AskLeaveHosted, AskPurgeHosted, HostedReplica, InheritedFolder,
};
pub(super) use self::list::described;
pub use self::listing::{FolderListing, Here, ListedEntry, SyncRule, UnaskedMember};
pub use self::lookup::{FolderLookupError, find};
pub use self::matching::{AskLookup, PathMatches, PathsFound};
pub use self::membership::{AskFolder, FolderTickets, LeftFolder};
pub use self::notices::FolderNotice;
pub use self::offering::{AskOfferDirectory, DirectoryOffered};
pub use self::offers::{
    AcceptedFolder, AcceptedFolders, AskAccept, AskAcceptAll, AskDecline, FolderOffer, OfferedSize,
};
pub use self::options::AskFolderOptions;
pub use self::preview::AskPreview;
pub use self::replicas::{
    AskReplicas, ReplicaAction, ReplicaDetails, ReplicaResult, ReplicaResults,
};
pub use self::resolving::{AskResolveAll, ResolvedAll};
pub use self::restoring::undo_advice;
pub use self::roster::{FolderParticipant, FolderParticipants, OfferState};
pub use self::selection::{
    AskExclude, AskFolderPath, AskSelect, Excluded, SelectResult, SelectResults, SelectRule,
};
pub use self::shapes::{
    ChangesAfterRemoval, Folder, FolderAccess, FolderMember, FolderSafety, FolderStop, Folders,
    LocalChange, MassChangeAlert, MemberProgress,
};
pub use self::sharing::{AskShareFolder, AskUnshareFolder, FolderShared, ShareOutcome, SharedWith};
pub use self::wait::{AskFolderWait, FolderWait, FolderWaited, WAIT_TIMEOUT_MS_MAX};
