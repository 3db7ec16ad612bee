//! Who has which files. A holder is another member, or an encrypted replica.
//!
//! Members send each other a [`Statement`] with each report. From these, and from the logs of the
//! replicas, a device saves one [`Observation`] of each holder. `judgement` turns the observations
//! into a [`Completeness`], which all outputs render. Times are Unix milliseconds.

mod judgement;
mod observation;
mod ranges;
mod reason;
mod statement;

use std::collections::BTreeMap;

use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};

pub use self::judgement::{Completeness, FolderActivity};
pub use self::observation::{Intake, Observation, SILENCE_MAX_MS, Summary, Unpublished};
pub(super) use self::observation::{SHORT_DIGEST, SLACK_MS};
pub use self::ranges::PathRanges;
pub use self::reason::Reason;
pub use self::statement::{Note, Statement};
use super::safety::Backup;

/// What a device saves about the copies of a folder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopiesMemo {
    /// When the folder was joined, and its number of changes. If the saved state has others, an
    /// older version has run since.
    pub(super) saved_with: (u64, u64),
    pub(super) saved_ms: u64,
    /// The time up to which all saves were published then.
    pub(super) published_ms: u64,
    /// This device's [`Summary::mark`], and its [`Statement::dropped_at`].
    pub(super) mark: u64,
    pub(super) dropped_at: u64,
    pub(super) is_new: bool,
    /// Whether the directory had files when the folder was joined, or that is unknown.
    pub(super) has_brought_files: bool,
    /// A hash of the selection under which the observations were made.
    pub(super) selection: Option<u64>,
    pub(super) observations: BTreeMap<NodeId, Observation>,
    /// The holders from which files were arriving.
    pub(super) senders: Vec<NodeId>,
    pub(super) exposure: ExposureMemo,
    pub(super) backups: Vec<Backup>,
    pub(super) paused_ms: Option<u64>,
}

/// Which of this device's files the others have.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ExposureMemo {
    /// The files that each holder is not known to have.
    pub lacking: BTreeMap<NodeId, PathRanges>,
    /// Since when some file has been only here.
    pub exposed_ms: Option<u64>,
    /// Since when there have been edits that are not published.
    pub edited_ms: Option<u64>,
}
