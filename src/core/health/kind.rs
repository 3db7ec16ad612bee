//! The columns of the [table of problems](super::table).

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::fix::Fix;
use super::table::{Kind, NoticeKind};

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

/// What the table says about one problem of a folder of this device.
#[derive(Clone, Copy, Debug)]
pub struct FolderCase {
    pub kind: Kind,
    pub notice: NoticeKind,
    /// Its `KITH_REASON` for the hook event `folder-problem`. None if nothing is wrong any more.
    pub reason: Option<&'static str>,
    /// What to try first, if no command of kith does it.
    pub advice: Option<&'static str>,
    /// The safest is first.
    pub fixes: &'static [Fix],
}

macro_rules! kinds {
    ($($code:literal $kind:ident $name:literal $severity:ident $area:ident $timing:expr,
        $reach:ident [$($cause:ident),*] $summary:literal $remedy:literal
        $({ $($problem:pat $(if $guard:expr)? => $notice:ident $reason:expr, $advice:expr, $fixes:expr;)* })?;)*) => {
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

            /// The reasons that its folder problems give to hooks, with repetitions.
            #[cfg(test)]
            pub(super) fn reasons(self) -> &'static [Option<&'static str>] {
                match self { $(Kind::$kind => &[$($($reason),*)?],)* }
            }
        }

        impl FolderCase {
            /// The first case of the table that matches.
            pub fn of(problem: &FolderProblem) -> FolderCase {
                match problem {
                    $($($($problem $(if $guard)? => FolderCase {
                        kind: Kind::$kind,
                        notice: NoticeKind::$notice,
                        reason: $reason,
                        advice: $advice,
                        fixes: const { &$fixes },
                    },)*)?)*
                }
            }
        }
    };
}

pub(super) use kinds;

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
