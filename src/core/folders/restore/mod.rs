//! Which versions of files exist in the histories of a folder's members, and which of them a restore brings back.

mod ancestry;
pub(super) mod catalog;
mod past;
mod path_set;
pub(super) mod plan;
mod request;
pub(super) mod snapshot;
pub(super) mod undo;

pub use self::ancestry::Timelines;
pub use self::past::{Past, PastQuery};
pub use self::path_set::PathSet;
pub use self::request::{
    FileVersion, FolderRefusal, RestoreOptions, RestoreReport, Select, Versions,
};

const LISTED_MAX: usize = 1_000;

/// What a restore and a listing say about a time before all histories.
pub const EXPIRED: &str =
    "no history within reach is complete for that time, so files may be missing";
