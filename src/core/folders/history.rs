//! The history of a folder: the states that its paths had on this disk.
//!
//! Every replaced state has a record. Its content is stored only if kith replaced it; after a local change, the old
//! content is in the histories of the other members.

use kith_base::wire::bounded::{List, Text};
use kith_mesh::record::LABEL_BYTES_MAX;
use kith_pieces::names::PATH_BYTES_MAX;
use serde::{Deserialize, Serialize};

use super::index::Seen;

pub const PAGE_RECORDS_MAX: usize = 512;
/// Once the records of a [`HistoryPage`] have about this many bytes, no more are added.
pub const PAGE_BYTES: usize = 32 * 1024;

/// Why a state ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fate {
    /// A newer state replaced it.
    Replaced,
    Deleted,
    Moved,
    /// It lost a conflict, and got no conflict copy.
    Conflict,
    /// `folder restore` or `folder revert` replaced it.
    Discarded,
    /// It has not ended: this is the member's current file.
    Current,
    /// This device stopped syncing the path, for example to free its space. The state may have gone
    /// on elsewhere, so the record says only that it existed until then.
    Parked,
}

impl Fate {
    /// Whether nothing was at the path afterwards.
    pub fn left_nothing(self) -> bool {
        matches!(self, Fate::Deleted | Fate::Moved)
    }

    /// Whether the state is known to have ended.
    pub fn is_end(self) -> bool {
        !matches!(self, Fate::Current | Fate::Parked)
    }
}

/// A state that a path had.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryRecord {
    /// What was at the path.
    pub seen: Seen,
    /// The name of the node that wrote it; empty if unknown.
    pub by: Text<LABEL_BYTES_MAX>,
    /// When it came into the index, Unix milliseconds; 0 if unknown.
    pub since_ms: u64,
    /// When it ended, Unix milliseconds.
    pub until_ms: u64,
    /// Why it ended.
    pub fate: Fate,
}

impl HistoryRecord {
    /// Whether it tells anything about a time, or without one, about earlier versions.
    pub fn is_evidence(&self, at_ms: Option<u64>) -> bool {
        self.fate != Fate::Parked
            || at_ms.is_some_and(|at_ms| (self.since_ms..self.until_ms).contains(&at_ms))
    }
}

/// A record with its path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedRecord {
    pub path: Text<PATH_BYTES_MAX>,
    pub record: HistoryRecord,
    /// Whether the node that lists it has the content.
    pub available: bool,
}

/// A position in a listing. Current files come first, so a file that is replaced between two pages is not missed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Cursor {
    /// The current files after this path; all of them if it is empty.
    Current(Text<PATH_BYTES_MAX>),
    /// The records after this path and [`HistoryRecord::until_ms`]; all of them if the path is empty.
    Past(Text<PATH_BYTES_MAX>, u64),
}

/// A part of a listing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryPage {
    pub records: List<ListedRecord, PAGE_RECORDS_MAX>,
    /// Where the next page begins; none after the last one.
    pub next: Option<Cursor>,
}
