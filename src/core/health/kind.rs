//! The table of all kinds of problems. A new row appears in every output.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How long a device gets to reconnect and scan after a start or sleep, in seconds.
pub(super) const SETTLE_S: u64 = 45;

/// How grave a problem is. A note is no problem.
// The gravest is first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = ProblemSeverity)]
pub enum Severity {
    /// Data is at risk, or is not stored.
    Critical,
    /// Something needs attention.
    Warning,
    /// It is worth knowing, and no problem.
    Note,
}

/// The view of the web UI that helps with a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = ProblemArea)]
pub enum Area {
    Folders,
    Devices,
    Messages,
    Ports,
    Settings,
    #[serde(other)]
    Log,
}

/// For how many seconds a finding must last before other devices and the user are told.
#[derive(Clone, Copy, Debug)]
pub(super) enum Timing {
    /// Meanwhile, this device already lists it.
    AtOnce(u64),
    /// Meanwhile, a problem is listed as a note, and a note is not listed.
    After(u64),
}

/// Which other devices list a problem. For one in a folder, only the members count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reach {
    All,
    /// Each device sees this by itself if it is concerned, so that of another is only a note.
    AsNote,
    Nobody,
}

pub(super) struct Rules {
    pub timing: Timing,
    pub reach: Reach,
    /// The kinds that hide this one, because they are its cause.
    pub explained_by: &'static [Kind],
}

macro_rules! kinds {
    ($($code:literal $kind:ident $name:literal $severity:ident $area:ident $timing:expr,
        $reach:ident [$($cause:ident),*] $summary:literal $remedy:literal;)*) => {
        /// What is wrong. Its number is in reports and on the disk, and never changes.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(from = "u8", into = "u8")]
        pub enum Kind {
            $(#[doc = $summary] $kind = $code,)*
        }

        impl Kind {
            /// All kinds.
            pub const ALL: &[Kind] = &[$(Kind::$kind),*];

            /// Its name in JSON, metrics and hooks.
            pub fn name(self) -> &'static str {
                match self { $(Kind::$kind => $name,)* }
            }

            /// How grave it is.
            pub fn severity(self) -> Severity {
                match self { $(Kind::$kind => Severity::$severity,)* }
            }

            /// Where the user finds more.
            pub fn area(self) -> Area {
                match self { $(Kind::$kind => Area::$area,)* }
            }

            /// What is wrong, without any name.
            pub fn summary(self) -> &'static str {
                match self { $(Kind::$kind => $summary,)* }
            }

            /// The harmless first step; empty if that depends on the details.
            pub fn remedy(self) -> &'static str {
                match self { $(Kind::$kind => $remedy,)* }
            }

            pub(super) fn rules(self) -> Rules {
                use Timing::{After, AtOnce};
                match self {
                    $(Kind::$kind => Rules {
                        timing: $timing,
                        reach: Reach::$reach,
                        explained_by: &[$(Kind::$cause),*],
                    },)*
                }
            }
        }
    };
}

kinds! {
    0 Other "other" Warning Devices AtOnce(0), All []
        "it has a problem that this version of kith does not know" "";
    1 More "more" Warning Devices AtOnce(0), Nobody []
        "there are more problems than can be listed" "";
    2 StateDisk "state-disk" Critical Log AtOnce(0), All []
        "the disk with kith's state is full or accepts no writes"
        "free space on that disk, or make it writable";
    3 Unsaved "unsaved" Critical Log AtOnce(120), All [StateDisk, DiskStalled]
        "a part of kith's state cannot be saved" "check the disk of the state directory";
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
        "its directory is missing" "mount its disk; syncing resumes by itself";
    19 FolderStopped "folder-stopped" Critical Folders AtOnce(0), All []
        "it has stopped, because it cannot be read" "check its disk and its permissions";
    20 DiskFull "disk-full" Critical Folders AtOnce(0), All [StateDisk, HistoryFillsDisk, FolderMissing]
        "the disk is full" "free space on that disk; syncing resumes by itself";
    21 DiskStalled "disk-stalled" Critical Folders AtOnce(0), All []
        "the disk does not respond" "check that disk, and its cable or server";
    22 HistoryFillsDisk "history-fills-disk" Warning Folders AtOnce(0), All [StateDisk]
        "its history fills the disk" "";
    23 Unreadable "unreadable" Warning Folders AtOnce(0), All [FolderMissing, FolderStopped, DiskStalled]
        "files cannot be read, and are not synced" "let kith read them, or ignore them";
    24 Uncopyable "uncopyable" Warning Folders AtOnce(0), All [FolderMissing, FolderStopped, DiskStalled, DiskFull]
        "a database cannot be copied, and is not synced" "open and close it with its program";
    25 Failing "failing" Warning Folders AtOnce(60), All [StateDisk, FolderMissing, FolderStopped, DiskStalled]
        "changes of other members cannot be applied" "";
    26 Held "held" Warning Folders AtOnce(3), All [FolderMissing]
        "local changes are held" "";
    27 Damaged "damaged" Critical Folders AtOnce(3), All []
        "files were damaged" "check its disk";
    28 PathLimit "path-limit" Warning Folders AtOnce(0), All []
        "the path limit is reached, so new files are not synced"
        "ignore some files, or split the folder";
    29 MassChange "mass-change" Warning Folders AtOnce(0), AsNote []
        "many files were deleted or rewritten" "";
    30 RemovedDevice "removed-device" Warning Folders AtOnce(0), AsNote []
        "a device has changed files after its removal" "";
    31 Unshared "unshared" Warning Folders AtOnce(0), Nobody []
        "it is no longer shared with this device" "";
    32 ReplicaFull "replica-full" Critical Folders AtOnce(0), All [StateDisk]
        "an encrypted replica is full" "free space on its disk, or raise its quota";
    33 ReplicaStorage "replica-storage" Critical Folders AtOnce(0), All []
        "the storage of an encrypted replica is missing, damaged or hung" "mount or check its disk";
    34 ReplicaFailing "replica-failing" Warning Folders AtOnce(120), Nobody
        [CutOff, ReplicaStorage]
        "an encrypted replica cannot be read or written" "";
    35 Replica "replica" Warning Folders AtOnce(0), Nobody []
        "an encrypted replica needs attention" "";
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
        "an offer of a folder is not accepted yet" "";
    41 OlderVersion "older-version" Note Devices After(5), Nobody []
        "it runs an older version of kith" "upgrade it";
    42 OtherFolder "other-folder" Note Devices AtOnce(0), Nobody []
        "it has a problem in a folder that this device cannot read" "";
    43 Paused "paused" Warning Folders After(SETTLE_S), All [OnlyHere, Unshared]
        "it has been paused for days" "resume it, or mute this if the pause is intended";
    44 ReadOnlyCopy "read-only-copy" Warning Folders AtOnce(30), Nobody [Unshared]
        "files are only on a read-only copy" "";
}

impl Kind {
    /// How long the daemon may need to run into it again, after a start or a reconnection.
    pub(super) fn detection_s(self) -> u64 {
        match self {
            Kind::FolderMissing | Kind::FolderStopped | Kind::PortChanged => 0,
            Kind::DiskStalled | Kind::ReplicaStorage | Kind::Uncopyable => 150,
            _ => SETTLE_S,
        }
    }
}

impl From<u8> for Kind {
    fn from(code: u8) -> Kind {
        Kind::ALL.iter().copied().find(|kind| *kind as u8 == code).unwrap_or(Kind::Other)
    }
}

impl From<Kind> for u8 {
    fn from(kind: Kind) -> u8 {
        kind as u8
    }
}
