//! What a member remembers and reports about a replica.

use std::collections::BTreeMap;
use std::fmt;

use kith_base::text::{ITEMS_NAMED, quantity};
use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::code::RecoveryCode;
use super::disk::Disk;
use super::keys::PublicKey;
use super::protocol::{Denial, ReplicaError, ReplicaSummary};
use super::record::LogHead;

/// What a member saves about a replica. Everything else is read from its log. Times are Unix milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaMemo {
    /// The furthest that its log was read.
    pub seen: LogHead,
    /// When it last answered, and what it said.
    pub contact: Option<(u64, ReplicaSummary)>,
    /// Its backlog, and the folder's count of changes at that time.
    pub backlog: Option<(u64, u64)>,
    /// When it was last verified.
    pub verified_ms: Option<u64>,
    /// When the wait for the next scrub began.
    pub scrubbed_ms: u64,
    /// Where an unfinished scrub goes on.
    pub scrubbing: Option<u64>,
    /// The [`ReplicaSummary::damaged_ms`] that this node has dealt with.
    pub damaged_ms: u64,
    /// What has happened to its storage, until the user dismisses it.
    pub incident: Option<Incident>,
    /// When each writer last added a record.
    pub heard_ms: BTreeMap<NodeId, u64>,
}

/// Something that has happened to a replica's storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Incident {
    /// Its log has lost records that this node had read.
    RolledBack,
    /// Records or content were missing or wrong.
    Damaged,
}

/// The status of a replica, beyond what it has in common with members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaStatus {
    /// Its name on the member list, or that of its disk.
    pub name: String,
    /// Present if it is a directory of this device.
    pub disk: Option<Disk>,
    /// What it last said.
    pub summary: Option<ReplicaSummary>,
    /// When it was last verified, Unix milliseconds.
    pub verified_ms: Option<u64>,
    /// The key of its recovery code.
    pub recovery: PublicKey,
    /// Whether a device that has lost access has made that code.
    pub needs_code: bool,
    pub troubles: Vec<ReplicaTrouble>,
}

/// What is wrong with a replica. The description is untrusted text until it is escaped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplicaTrouble {
    /// It cannot be read or written.
    Failing(ReplicaError),
    /// This many files cannot be read for their upload; the first ones are named.
    Unreadable(usize, Vec<String>),
    /// This many changes wait for the user; the first ones are named.
    Unvouched(usize, Vec<String>),
    /// This many files are damaged, and are not on this node; the first ones are named.
    Lost(usize, Vec<String>),
    /// It was removed from the network, and the folder has no other replica.
    Removed,
    /// Its storage has failed.
    Incident(Incident),
}

impl ReplicaTrouble {
    /// Whether the replica's user has yet to answer, which is no fault.
    pub fn is_offer(&self) -> bool {
        *self == ReplicaTrouble::Failing(Denial::NotAccepted.into())
    }
}

/// The first few of so many paths.
fn some_of(count: usize, paths: &[String]) -> String {
    let named = paths[..paths.len().min(ITEMS_NAMED)].join(", ");
    if count > ITEMS_NAMED { format!("{named} and {} more", count - ITEMS_NAMED) } else { named }
}

impl fmt::Display for ReplicaTrouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReplicaTrouble::Failing(error) => error.fmt(f),
            ReplicaTrouble::Lost(count, paths) => write!(f, "it has lost the latest version of {}, which other members may have: {}", quantity(*count as u64, "file"), some_of(*count, paths)),
            ReplicaTrouble::Removed => f.write_str("it was removed, replaced or dropped with its admin, so the folder has no replica until it is shared with --encrypted again"),
            ReplicaTrouble::Unreadable(count, paths) => write!(f, "it lacks {} that cannot be read here: {}", quantity(*count as u64, "file"), some_of(*count, paths)),
            ReplicaTrouble::Unvouched(count, paths) => write!(
                f, "it has {} of a lost, removed or restricted device, not applied here: {}", quantity(*count as u64, "change"), some_of(*count, paths)),
            ReplicaTrouble::Incident(Incident::RolledBack) => f.write_str(
                "its storage was rolled back or cut short. Members upload their files again, but some history is lost; check its disk"),
            ReplicaTrouble::Incident(Incident::Damaged) => f.write_str(
                "its storage was damaged, and is repaired as far as possible; check its disk"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaCommand {
    /// Check its storage, and repair it.
    Verify {
        /// Whether every piece is decrypted, and not only a sample.
        all: bool,
    },
    /// Encrypt new data with a new key.
    Rekey,
    /// The same, after opening the earlier keys with a recovery code.
    Unlock(RecoveryCode),
    /// Go on without the records that cannot be read and the files that are lost.
    GiveUp,
    /// Forget that writing has failed, and write at once. The user may have made room.
    TryAgain,
    /// Decide about the changes of devices that may not write any more.
    Vouch {
        /// Whether members take them. Otherwise they become history.
        accept: bool,
    },
}

/// What a verification has found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ReplicaVerified)]
pub struct VerifyReport {
    /// Number of current files that are not empty.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// How many of those bytes were decrypted.
    pub decrypted: u64,
    /// Whether the list of files was damaged, and written again.
    pub log_repaired: bool,
    /// Number of damaged files that were uploaded again.
    pub repaired: u64,
    /// Number of damaged files whose version this node could not upload.
    pub lost: u64,
    /// The first 100 of them. Untrusted text until it is escaped.
    pub lost_paths: Vec<String>,
    /// Number of records and objects that are still missing. Unless files are lost, they belong to old versions.
    pub missing: u64,
}
