//! The table of all problems. A new row appears in every output, and in the manual.
//!
//! ```text
//! number Kind "name" severity area timing, reach [the kinds that hide it]
//!     "summary" "remedy for the other devices" {
//!     a problem of a folder => notice reason for hooks, advice, [fixes];
//! };
//! ```
//!
//! An actor raises a kind without braces through its `Alarms`. A [`FolderProblem`] is detected and
//! worded in `kith_folders::problem`, and the compiler insists on its case here.

use kith_folders::problem::FolderProblem::{self, *};
use kith_folders::replica::protocol::Denial;
use kith_folders::replica::protocol::ReplicaError::{self, Denied};
use kith_folders::replica::status::ReplicaTrouble as Trouble;
use kith_folders::status::{HoldReason, StopReason};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::fix::Fix;
use super::fix::FixAction::*;
use super::fix::FixCondition::*;
use super::kind::{Area, FolderCase, Reach, Rules, SETTLE_S, Severity, Timing, kinds};

const ACCEPT: Fix = Fix::new(OnReplica, "accept it, run there", "folder accept NAME DIR");
const CLEAR: Fix = Fix::dismiss("clear this notice");
const GIVE_UP: Fix =
    Fix::new(Command, "go on without that part", "folder verify FOLDER --give-up").destructive();
/// The problem tells what to restore.
const UNDO: Fix = Fix::new(Restore, "undo it", "folder restore FOLDER");
const UNLOCK: Fix = Fix::new(Command, "enter its recovery code", "backup FOLDER DISK").only(Disk);

kinds! {
    0 Other "other" Warning Devices AtOnce(0), All []
        "it has a problem that this version of kith does not know" "";
    1 More "more" Warning Devices AtOnce(0), Nobody []
        "there are more problems than can be listed" "";
    2 StateDisk "state-disk" Critical Log AtOnce(0), All []
        "the disk with kith's state is full or accepts no writes"
        "free space on that disk, or make it writable";
    3 Unsaved "unsaved" Critical Log AtOnce(120), All [StateDisk, DiskStalled]
        "a part of kith's state cannot be saved" "check the disk of the state directory" {
        Unsaved(_) => Unsaved Some("unsaved"), None, [];
    };
    4 DatabaseLost "database-lost" Critical Log AtOnce(0), All []
        "a damaged database was set aside" "";
    5 Clock "clock" Warning Log AtOnce(5), All []
        "its clock differs from those of other devices"
        "set the clock, and turn on time synchronisation";
    6 DuplicateKey "duplicate-key" Critical Devices AtOnce(0), All []
        "two daemons run with its key" "stop one of them";
    7 PortOffer "port-offer" Warning Ports AtOnce(60), All []
        "an offered port names an unknown or changed device" "";
    8 Hook "hook" Warning Log AtOnce(0), All []
        "a hook fails, drops events or is disabled" "";
    9 MemberList "member-list" Warning Devices AtOnce(30), AsNote [StateDisk]
        "the member list needs attention" "";
    10 Removed "removed" Critical Devices AtOnce(0), Nobody []
        "it was removed from the network" "";
    11 PortChanged "port-changed" Warning Settings AtOnce(0), All []
        "it does not listen on its usual port"
        "free that port and restart kith, or set network.controller.listen.port";
    12 CutOff "cut-off" Warning Devices AtOnce(3 * 86_400), Nobody [Removed]
        "it has no network, or has reached no device since it started, woke or moved" "";
    13 Seed "address" Warning Devices AtOnce(600), AsNote [Removed]
        "a configured address does not work" "";
    14 Refused "refused" Warning Devices AtOnce(1200), AsNote [Removed]
        "a connection is refused" "";
    15 Overloaded "overloaded" Warning Log AtOnce(600), AsNote [Removed]
        "it is overloaded" "";
    16 Unresponsive "unresponsive" Warning Log AtOnce(120), All [Removed, StateDisk, DiskStalled]
        "a part of kith does not respond" "check the disk of the state directory";
    17 MessageFailed "message-failed" Warning Messages AtOnce(0), All [Removed]
        "a sent message has failed or expired" "send it again, or delete it";
    18 FolderMissing "folder-missing" Critical Folders AtOnce(0), All []
        "its directory is missing" "mount its disk; syncing resumes by itself" {
        Stopped(StopReason::RootMissing) => Stopped Some("stopped"), Some(Kind::FolderMissing.remedy()), [
            Fix::new(Move, "use its new location", "folder move FOLDER DIR"),
            Fix::new(Command, "remove it from kith", "folder leave FOLDER").only(Alone),
            Fix::revert("download it again"),
            Fix::confirm("delete its files on all members").only(Shared),
        ];
    };
    19 FolderStopped "folder-stopped" Critical Folders AtOnce(0), All []
        "it has stopped, because it cannot be read" "check its disk and its permissions" {
        Stopped(StopReason::Disk(_)) => Stopped Some("stopped"), Some(Kind::FolderStopped.remedy()), [];
        Stopped(_) => Stopped Some("stopped"), None, [];
    };
    20 DiskFull "disk-full" Critical Folders AtOnce(0), All [StateDisk, HistoryFillsDisk, FolderMissing]
        "the disk is full" "free space on that disk; syncing resumes by itself" {
        DiskFull(..) => Failing Some("failing"),
            Some("free some space on its disk, for example with folder exclude --free; syncing resumes by itself"), [];
    };
    21 DiskStalled "disk-stalled" Critical Folders AtOnce(0), All []
        "the disk does not respond" "check that disk, and its cable or server" {
        Stalled => Stalled Some("stalled"), Some("check its disk or network mount; syncing resumes by itself"), [];
    };
    22 HistoryFillsDisk "history-fills-disk" Warning Folders AtOnce(0), All [StateDisk]
        "its history fills the disk" "" {
        HistoryFillsDisk(_) => HistoryFillsDisk Some("history_fills_disk"), None,
            [Fix::new(Purge, "delete the old versions", "folder purge FOLDER").destructive()];
    };
    23 Unreadable "unreadable" Warning Folders AtOnce(0), All [FolderMissing, FolderStopped, DiskStalled]
        "files cannot be read, and are not synced" "let kith read them, or ignore them" {
        Unreadable(..) => Unreadable Some("unreadable"),
            Some("check the permissions and the disk, or ignore such paths in .kithignore"), [];
        Replica(_, Trouble::Unreadable(..)) => Replica Some("replica"), None, [];
    };
    24 Uncopyable "uncopyable" Warning Folders AtOnce(0), All [FolderMissing, FolderStopped, DiskStalled, DiskFull]
        "a database cannot be copied, and is not synced" "open and close it with its program" {
        Uncopyable(_) => Uncopyable Some("uncopyable"),
            Some("close the program that uses it; after a crash, open it once with that program"), [];
    };
    25 Failing "failing" Warning Folders AtOnce(60), All [StateDisk, FolderMissing, FolderStopped, DiskStalled]
        "changes of other members cannot be applied" "" {
        Failing(..) => Failing Some("failing"), None, [];
    };
    26 Held "held" Warning Folders AtOnce(3), All [FolderMissing]
        "local changes are held" "" {
        Held(holds, _) => Held Some("held"),
            holds.iter().all(|hold| hold.reason == HoldReason::Unmounted)
                .then_some("mount that file system; syncing resumes by itself"),
            [Fix::revert("fetch the files back"), Fix::confirm("apply the changes on all members")];
    };
    27 Damaged "damaged" Critical Folders AtOnce(3), All []
        "files were damaged" "check its disk" {
        Damaged(_) => Damaged Some("held"), None,
            [Fix::revert("fetch the members' copy"), Fix::confirm("publish it as an intended change")];
        Repaired(_) => Repaired None, None, [CLEAR];
    };
    28 PathLimit "path-limit" Warning Folders AtOnce(0), All []
        "the path limit is reached, so new files are not synced"
        "ignore some files, or split the folder" {
        LimitReached => LimitReached Some("limit_reached"), None, [];
    };
    29 MassChange "mass-change" Warning Folders AtOnce(0), AsNote []
        "many files were deleted or rewritten" "" {
        MassChange(_) => MassChange Some("mass_change"), None, [UNDO, Fix::dismiss("accept it").only(Published)];
    };
    30 RemovedDevice "removed-device" Warning Folders AtOnce(0), AsNote []
        "a device has changed files after its removal" "" {
        AfterRemoval(_) => RemovedDevice Some("removed_device"), None, [UNDO, Fix::dismiss("accept it")];
    };
    31 Unshared "unshared" Warning Folders AtOnce(0), Nobody []
        "it is no longer shared with this device" "" {
        Unshared => Unshared Some("unshared"), None, [];
    };
    32 ReplicaFull "replica-full" Critical Folders AtOnce(0), All [StateDisk]
        "an encrypted replica is full" "free space on its disk, or raise its quota" {
        Replica(_, Trouble::Failing(Denied(Denial::Full))) => Replica Some("replica"), Some(Kind::ReplicaFull.remedy()), [
            Fix::new(Command, "raise its quota if its disk has room", "backup FOLDER DISK --max SIZE").only(Disk),
            Fix::new(Command, "keep fewer old versions", "backup FOLDER DISK --keep DURATION").only(Disk),
            Fix::new(Command, "delete unwanted recent versions", "folder purge FOLDER --since TIME").only(Disk).destructive(),
            Fix::new(OnReplica, "raise its quota if its disk has room, run there", "folder set NAME --max SIZE").only(Device),
            Fix::new(OnReplica, "delete unwanted recent versions, run there", "folder purge NAME --since TIME").only(Device).destructive(),
        ];
    };
    33 ReplicaStorage "replica-storage" Critical Folders AtOnce(0), All []
        "the storage of an encrypted replica is missing, damaged or hung" "mount or check its disk" {
        Replica(_, Trouble::Failing(Denied(Denial::Disk(_)))) => Replica Some("replica"), Some(Kind::ReplicaStorage.remedy()),
            [Fix::new(Command, "begin again if it was deleted", "backup FOLDER DISK").only(Disk)];
    };
    34 ReplicaFailing "replica-failing" Warning Folders AtOnce(120), Nobody
        [CutOff, ReplicaStorage]
        "an encrypted replica cannot be read or written" "" {
        Replica(_, Trouble::Failing(Denied(Denial::Declined))) => Replica Some("replica"), None, [ACCEPT];
        Replica(_, Trouble::Failing(ReplicaError::Incomplete)) => Replica Some("replica"), None, [GIVE_UP];
        // A computer in another network may have gone on with it.
        Replica(_, Trouble::Failing(ReplicaError::Undecryptable)) => Replica Some("replica"), None, [UNLOCK, GIVE_UP];
        Replica(_, Trouble::Failing(ReplicaError::ExposedCode)) => Replica Some("replica"), None, [
            Fix::new(Command, "make one", "folder rekey FOLDER").only(Disk),
            Fix::new(Command, "make one, run on an admin", "folder rekey NAME").only(Device),
        ];
        Replica(_, Trouble::Failing(ReplicaError::Locked)) => Replica Some("replica"), None, [
            UNLOCK,
            Fix::new(Command, "use the recovery code if no member is left", "folder rejoin REPLICA FOLDER").only(Device),
        ];
        Replica(_, Trouble::Failing(error)) if *error != Denied(Denial::NotAccepted) => Replica Some("replica"), None, [];
    };
    35 Replica "replica" Warning Folders AtOnce(0), Nobody []
        "an encrypted replica needs attention" "" {
        Replica(_, Trouble::Lost(..)) => Replica Some("replica"), None, [Fix::dismiss("give them up").destructive()];
        Replica(_, Trouble::Incident(_) | Trouble::Removed) => Replica Some("replica"), None, [CLEAR];
        Replica(_, Trouble::Unvouched(..)) => Replica Some("replica"),
            Some("apply them unless that device was stolen; files that they replace go to the history"), [
            Fix::new(KeepRemoved, "apply them", "folder verify FOLDER --removed keep"),
            Fix::new(DiscardRemoved, "drop them from the backup", "folder verify FOLDER --removed discard").destructive(),
        ];
    };
    36 OnlyHere "only-here" Critical Folders After(SETTLE_S), All [FolderMissing, FolderStopped, DiskFull, DiskStalled, HistoryFillsDisk, Held,
            Unshared, StateDisk, ReplicaFull, ReplicaStorage, ReplicaFailing]
        "changes have no second copy" "make sure that a member is on, and syncs the folder";
    37 NoBackup "no-backup" Warning Folders After(SETTLE_S), Nobody [OnlyHere, Paused, CutOff, FolderMissing, FolderStopped, DiskStalled, Unshared,
            StateDisk, ReplicaFull, ReplicaStorage, ReplicaFailing]
        "its backup is overdue" "switch that device on, or check its connection";
    38 Alone "alone" Note Devices AtOnce(0), Nobody [Removed]
        "all other devices have fallen silent" "";
    39 MessageWaiting "message-waiting" Note Messages AtOnce(0), Nobody []
        "a sent message has not arrived yet" "";
    40 OpenOffer "open-offer" Note Folders AtOnce(0), Nobody []
        "an offer of a folder is not accepted yet" "" {
        Replica(_, Trouble::Failing(_)) => Replica None, None, [ACCEPT];
    };
    41 OlderVersion "older-version" Note Devices After(5), Nobody []
        "it runs an older version of kith" "upgrade it";
    42 OtherFolder "other-folder" Note Devices AtOnce(0), Nobody []
        "it has a problem in a folder that this device cannot read" "";
    43 Paused "paused" Warning Folders After(SETTLE_S), All [OnlyHere, Unshared]
        "it has been paused for days" "resume it, or mute this if the pause is intended";
    44 ReadOnlyCopy "read-only-copy" Warning Folders AtOnce(30), Nobody [Unshared]
        "files are only on a read-only copy" "" {
        Orphans(_) => Incomplete Some("read_only_copy"), None, [
            Fix::new(Command, "get them, if you trust that device", "folder restore FOLDER --from-read-only"),
            Fix::dismiss("go on without them"),
        ];
    };
}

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
