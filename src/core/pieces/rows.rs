//! Files and transfers as people see them.

use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::FileId;
use super::event::TransferId;

/// The phase of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = Phase)]
pub enum TransferPhase {
    /// Waits for its turn.
    Waiting,
    /// Reads a file on disk, to hash or copy it.
    Hashing,
    /// Searches for nodes that hold the file.
    Seeking,
    /// Receives pieces.
    Fetching,
    /// Waits for room on the disk.
    Full,
    /// Puts the file into its place.
    Finishing,
    /// The file is verified and in its place.
    Done,
    /// A person has stopped the transfer. Stored pieces stay on disk.
    Stopped,
    /// Cannot go on.
    Failed,
}

impl TransferPhase {
    pub fn is_over(self) -> bool {
        matches!(self, TransferPhase::Done | TransferPhase::Stopped | TransferPhase::Failed)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bottleneck {
    /// Nothing: the transfer does not receive pieces.
    None,
    /// No linked peer holds any part that the download needs.
    Holders,
    /// The speed of the peers.
    Peers,
    /// The round trip: even the largest window of requests is too small for it.
    Rtt,
    /// The disk: received pieces wait to be hashed and written.
    Disk,
    /// A limit in the settings.
    Limit,
}

/// A peer that has sent pieces of a download.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceRow {
    pub peer: NodeId,
    /// Good pieces it has sent.
    pub pieces: u32,
    /// Bytes it has sent, good or not.
    pub bytes: u64,
    /// Smoothed bytes per second while requests to it are open.
    pub bytes_per_second: u64,
    /// Open requests to it.
    pub asked: u32,
    /// Pieces and manifests with a wrong hash that the peer has sent.
    pub lies: u32,
}

/// One `get` or `share`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransferRow {
    pub transfer: TransferId,
    /// Whether it is a `share` and not a `get`.
    pub share: bool,
    /// The file, once it is known.
    pub file: Option<FileId>,
    /// The name of the file, once it is known. Hostile text until it is escaped.
    pub name: String,
    pub phase: TransferPhase,
    /// Bytes of the file; 0 while unknown.
    pub bytes: u64,
    /// Bytes verified and stored; for a share, bytes hashed.
    pub bytes_done: u64,
    /// Bytes received over links in this run of the daemon, good or not.
    pub bytes_received: u64,
    pub pieces: u32,
    /// Pieces verified and stored.
    pub pieces_done: u32,
    /// Smoothed bytes per second.
    pub bytes_per_second: u64,
    pub bottleneck: Bottleneck,
    /// Peers that have sent pieces.
    pub sources: Vec<SourceRow>,
    /// What is wrong and what to do; empty if nothing is wrong.
    pub problem: String,
    /// Milliseconds from the beginning of the transfer until its end, or until now if it still runs.
    pub elapsed_ms: u64,
}

/// A peer that received pieces of a file from this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceiverRow {
    pub peer: NodeId,
    /// Bytes sent to it.
    pub bytes: u64,
    /// Bytes a second, measured over the last seconds.
    pub bytes_per_second: u64,
}

/// A file that is known here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileRow {
    pub file: FileId,
    /// Its name. Hostile text until it is escaped.
    pub name: String,
    pub bytes: u64,
    pub pieces: u32,
    /// Pieces that are on disk.
    pub pieces_held: u32,
    /// Whether peers get pieces of it.
    pub served: bool,
    /// Bytes sent to other nodes since the daemon started.
    pub bytes_given: u64,
    /// Other nodes that claim to hold it.
    pub holders: Vec<NodeId>,
}
