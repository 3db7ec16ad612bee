//! What the core asks a scan to do, and what the scan reports.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::entry::Entry;
use super::filter::Filter;
use super::index::{FolderPath, Seen, Stamp};
use super::setbacks::FOLLOWED_MAX;
use super::status::{HeldDirectory, Polling};

/// What the system has reported about a path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WatchReport {
    /// A program that had the file open for writing has closed it. Writes through a memory map, or within one step of a
    /// coarse clock, leave the stamp unchanged, so the file must be hashed in any case.
    pub verify: bool,
    /// The last thing that happened was a close or a rename, so the file is complete.
    pub finished: bool,
}

impl WatchReport {
    /// This notice, followed by a later one.
    pub fn then(self, later: WatchReport) -> WatchReport {
        WatchReport { verify: self.verify || later.verify, finished: later.finished }
    }
}

/// A path to scan, with everything below it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScanTarget {
    pub path: FolderPath,
    /// What is known about it.
    pub notice: WatchReport,
    /// The file has been busy for long. If it only grows, what it has so far is reported.
    pub force: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The whole folder. Only differences from the index are reported.
    Full {
        /// Whether to hash files whose stamp is unchanged, too, to find damage.
        verify: bool,
    },
    /// These paths. Each is reported, even if it is unchanged.
    Paths(Vec<ScanTarget>),
    /// One file that an earlier scan left in [`ScanReport::large`].
    Large(ScanTarget),
    /// These files, which are hashed even if their stamps are unchanged.
    Scrub(Vec<FolderPath>),
    /// The files that programs have mapped into memory for writing.
    Mapped,
    /// No files: only whether the folder can run.
    Probe,
}

/// The state of a path on the disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    pub path: FolderPath,
    /// The stamp that the index had for this path when the disk was looked at. If the index has another stamp by now,
    /// this report is out of date.
    pub known: Option<Stamp>,
    /// What is at the path; None if there is nothing.
    pub now: Option<(Seen, Stamp)>,
    /// For a path without a row: its last entry before it was ignored or the folder was left.
    pub parked: Option<Box<Entry>>,
    /// Set if the content has changed while the stamp has not, and no program is known to have written to the file.
    pub damage: Option<Damage>,
}

/// How sure it is that a file is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Damage {
    /// An edit may leave no trace on this file system, or not all writers can be seen.
    Possible,
    /// Every write would have changed the stamp.
    Certain,
}

/// The conditions under which a folder is scanned. They reach the core before anything that was found under them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScanConditions {
    /// Grows with each change, and whenever the anchors observe something new, even if the rest
    /// stays the same.
    pub epoch: u64,
    /// What is left out.
    pub filter: Arc<Filter>,
    /// Directories whose contents are not evidence of deliberate changes.
    pub unverified: Vec<HeldDirectory>,
    /// The git repositories whose format this version does not know.
    pub unknown_repositories: BTreeSet<String>,
}

/// What is left to do after a scan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScanReport {
    /// Files that are being written, or could not be read for a passing reason.
    pub moving: Vec<ScanTarget>,
    /// Changed files that take long to hash. They get scans of their own, so that they delay nothing else.
    pub large: Vec<ScanTarget>,
    /// Changed files that the scan was told not to read.
    pub paced: Vec<ScanTarget>,
    /// Whether the whole folder must be scanned soon: the rules are changing, or a changed file has other names.
    pub rescan: bool,
    pub unreadable: Vec<FolderPath>,
    /// The first of them that the user would miss, each with the reason.
    pub errors: Vec<(FolderPath, String)>,
    /// Those of them whose cause does not pass by itself, so that they are reported at once.
    pub lasting: Vec<FolderPath>,
    /// Number of further such paths.
    pub more_errors: usize,
    /// Whether this or an earlier scan has left out a file that no rule ignores, for any reason.
    pub has_omitted: bool,
    /// The databases among `moving` of which no consistent copy could be taken.
    pub torn: Vec<FolderPath>,
    /// Paths in the index that belong to a database. Only version 0.3 and older sync such files.
    pub companions: Vec<FolderPath>,
    /// Why notifications do not cover everything that was scanned.
    pub polling: Option<Polling>,
}

impl ScanReport {
    /// Notes why a path that should be synced cannot be read.
    pub fn add_error(&mut self, path: &str, why: &impl ToString) {
        if self.errors.len() < FOLLOWED_MAX {
            self.errors.push((path.into(), why.to_string()));
        } else {
            self.more_errors += 1;
        }
    }
}
