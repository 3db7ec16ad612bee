//! The one list of problems, for the whole network. PURE.
//!
//! An [`Observation`] collects the [`Finding`]s of a moment: this device's own, and those in the
//! [`HealthReport`]s on the other devices' cards. The [`Ledger`] follows them over time, and
//! decides which are problems, which are passed on, and when the user is told. The table of all
//! [`Kind`]s declares the rules for that.
#![forbid(unsafe_code)]

mod audience;
mod clocks;
mod copies;
mod finding;
mod fix;
mod folders;
mod kind;
mod ledger;
mod messages;
mod observation;
mod publisher;
mod report;
mod table;
#[cfg(test)]
mod tests;
mod visits;

pub use audience::ReportAudience;
pub use copies::discount_copies;
pub use finding::{Finding, Key, Source};
pub use fix::{Fix, FixAction, FixCondition};
pub use folders::FolderFacts;
pub use kind::{Area, FolderCase, Severity};
pub use ledger::{Ledger, ListedProblem, Mute, ProblemChange, SavedLedger};
pub use messages::undelivered;
pub use observation::{Facts, Observation, Verdict};
pub use publisher::Publisher;
pub use report::{HealthReport, ReportKey, ReportKeys, Reported, Version};
pub use table::{Kind, NoticeKind};
pub use visits::{Visit, finished_visits};

fn millis(duration: std::time::Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// A time in its largest whole unit.
fn period(ms: u64) -> String {
    let units = [(86_400_000, "day"), (3_600_000, "hour"), (60_000, "minute")];
    let (size, unit) = units.into_iter().find(|(size, _)| ms >= *size).unwrap_or((1000, "second"));
    kith_base::text::quantity(ms / size, unit)
}
