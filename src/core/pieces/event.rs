//! The events and effects of the exchange core, and its settings.

use std::net::SocketAddr;
use std::sync::Arc;

use kith_mesh::NodeId;
use kith_mesh::view::View;
use serde::{Deserialize, Serialize};

use super::frame::{FilePart, PieceFrame, Reject};
use super::ticket::Hints;
use super::{Audience, Bitmap, FileId};

/// The number of one `get` or `share`. It is valid until the daemon stops.
pub type TransferId = u64;

/// A file whose manifest is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownFile {
    pub file: FileId,
    /// The name of the file or directory. Hostile text until it is escaped.
    pub name: String,
    pub bytes: u64,
    /// Bytes of each piece except the last one.
    pub piece_bytes: u32,
    pub manifest_bytes: u32,
    /// Bytes of its [`Attributes`](super::attributes::Attributes), which peers get together with the manifest; 0: none.
    pub attributes_bytes: u32,
    /// The pieces that are verified and safe on disk.
    pub held: Bitmap,
    /// The nodes that may download it.
    pub audience: Audience,
}

/// The result of sharing a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedFile {
    pub known: KnownFile,
    /// What was left out of a directory, and why: at most 16 lines. Hostile text until it is escaped.
    pub left_out: Vec<String>,
    /// How many paths were left out although they should have been shared, such as unreadable files.
    pub missed: u64,
    /// An earlier share of the same content with another name, or with other things left out. The id of the earlier
    /// share stays valid: its content is served from the new path.
    pub same: Option<Box<KnownFile>>,
    /// Earlier shares of the same path with other content. They are removed from the list of files.
    pub replaced: Vec<FileId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreOutcome {
    /// The hash of the piece is right. The piece is written, but not yet synced.
    Good,
    /// The hash of the piece is wrong. Nothing was written.
    Mismatch,
    /// The disk failed. Only this piece is lost.
    Failed {
        /// The reason, for people.
        why: String,
        /// The reason is a full disk. The disk may have room later.
        full: bool,
    },
}

/// Why a download cannot go on, for people. Verified pieces stay on disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DownloadError {
    pub why: String,
    pub remedy: String,
    /// The reason is a full disk. The core tries again by itself.
    pub full: bool,
}

/// Why a disk operation of a download cannot be done now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Hindrance {
    /// The list of files could not be written.
    Database,
    /// An earlier transfer has not closed the file yet.
    StillOpen,
    /// Another download writes to the same path.
    PathTaken {
        /// The file of that download.
        file: FileId,
        /// The path, for people.
        path: String,
        /// The new download may overwrite what is at the path.
        force: bool,
    },
}

#[derive(Clone, Debug)]
pub enum Event {
    /// A link is up. If it replaces an earlier link to the same peer, all requests over the earlier link are void.
    LinkUp {
        peer: NodeId,
        /// First measurement of the round trip, microseconds; 0 if there is none.
        rtt_us: u32,
    },
    /// A link is down. All requests over it are void.
    LinkDown {
        peer: NodeId,
    },
    /// A new value for the estimated round trip of a link.
    Measured {
        peer: NodeId,
        rtt_us: u32,
    },
    Graph(Arc<View>),
    /// Says which devices are encrypted replicas.
    Access(Arc<kith_mesh::access::Access>),
    FromPeer {
        peer: NodeId,
        frame: PieceFrame,
    },
    /// The answer to a request has arrived completely and is in the buffer of the request.
    Received {
        /// The peer that sent the answer.
        peer: NodeId,
        request: u64,
    },
    /// A part of the answer to a request has arrived. This is reported from time to time if an answer takes long.
    Progress {
        /// The peer that sends the answer.
        peer: NodeId,
        request: u64,
        /// Number of bytes that have arrived so far.
        bytes: u32,
    },
    /// A chunk that [`Effect::Read`] asked for has been written to the peer's link.
    Sent {
        peer: NodeId,
        /// The request of the peer.
        request: u64,
        bytes: u32,
    },
    ReadFailed {
        /// The peer that asked for the chunk.
        peer: NodeId,
        /// The request of the peer.
        request: u64,
        /// The reason. After [`Reject::Changed`] and [`Reject::Absent`] a shared file is not served until the disk has
        /// checked it ([`Effect::Rehash`]).
        why: Reject,
    },
    /// A file can be served: it was shared, is known from an earlier run, or a check found it unchanged.
    Serve(KnownFile),
    /// A file must not be served.
    Withdraw {
        file: FileId,
    },
    /// A shared file has changed or is missing. It is checked again ([`Effect::Rehash`]) periodically, and when a peer
    /// wants it.
    Away {
        file: FileId,
        /// The reason, for people.
        why: String,
    },
    /// A person shares a file.
    Share {
        transfer: TransferId,
        /// The last part of the file's path.
        name: String,
    },
    /// The work of [`Effect::Hash`] has ended: the file is hashed, or cannot be shared.
    Shared {
        transfer: TransferId,
        result: Result<SharedFile, String>,
    },
    /// A person wants a copy of a file at another path. The file is complete on this machine, or is being downloaded.
    Copy {
        transfer: TransferId,
        file: FileId,
        /// The last part of the path of the copy.
        name: String,
        /// What the ticket says, in case the file must be downloaded after all.
        hints: Hints,
    },
    /// The copy that [`Effect::Copy`] began has ended.
    Copied {
        transfer: TransferId,
        /// The copied file, or why copying failed. `Ok(None)` means that this machine has no complete copy of the file.
        result: Result<Option<KnownFile>, String>,
    },
    /// The progress of hashing or copying a file.
    Hashing {
        transfer: TransferId,
        done: u64,
        total: u64,
    },
    /// A person wants a file that is not complete on this machine.
    Get {
        transfer: TransferId,
        file: FileId,
        /// What its ticket says.
        hints: Hints,
    },
    /// A download of an earlier run of the daemon continues. The disk is checking which of its pieces are there;
    /// `Prepared` or `Refused` follows.
    Resume {
        /// The new number of the download.
        transfer: TransferId,
        file: FileId,
        /// The sender of a private file, as in [`Hints::sender`].
        sender: Option<NodeId>,
    },
    /// A person stops a download. Stored pieces stay on disk.
    Stop {
        transfer: TransferId,
    },
    /// The target of a download is ready: the disk has checked the manifest or, after a restart, the stored pieces.
    Prepared {
        transfer: TransferId,
        /// The file, and which of its pieces are already on disk.
        file: KnownFile,
    },
    /// The received manifest does not belong to the file.
    Forged {
        transfer: TransferId,
    },
    /// The manifest is right, but the attributes that came with it are not those of the ticket.
    OtherAttributes {
        transfer: TransferId,
    },
    /// The disk cannot begin or continue a download.
    Refused {
        transfer: TransferId,
        trouble: DownloadError,
    },
    /// A disk operation of a download cannot be done now. It may succeed in a moment.
    Hindered {
        transfer: TransferId,
        by: Hindrance,
        /// The reason as text for people, in case the download ends because of it.
        trouble: DownloadError,
    },
    /// The disk has tried to store a piece.
    Stored {
        transfer: TransferId,
        piece: u32,
        outcome: StoreOutcome,
    },
    /// All pieces that were stored before [`Effect::Commit`] are safe on disk.
    Committed {
        transfer: TransferId,
    },
    /// The file is whole, verified and in its place.
    Finished {
        transfer: TransferId,
    },
    /// A person makes this node forget a file. The file is then neither downloaded nor served.
    Forget {
        file: FileId,
    },
    /// A person clears the list of ended transfers.
    ClearEnded,
    /// Nobody will ask about this ended download, so it need not displace others from the list.
    Dismiss {
        transfer: TransferId,
    },
    /// The wall clock, Unix milliseconds. This is reported about every minute, because the clock may be set, and
    /// because [`kith_mesh::Time`] stands still while this machine sleeps.
    WallClock(u64),
    /// Folders have requested bytes from a peer, or have sent bytes to it. The speed limits of the exchange count these
    /// bytes, too.
    Elsewhere {
        peer: NodeId,
        /// Number of requested bytes.
        asked: u32,
        /// Number of sent bytes.
        given: u32,
    },
    Configure(Policy),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send a frame to a linked peer. If the lane of the link is full, the frame is dropped, and the core repeats it
    /// later if necessary. A frame that [is owed](PieceFrame::is_owed) must not be dropped, because the core never
    /// repeats it. If the lane has no room even for such a frame, the peer does not read, and its link must be closed.
    Send {
        peer: NodeId,
        frame: PieceFrame,
    },
    /// Reserve a buffer of `bytes` for this request on the peer's link, then request the whole part. The request ends
    /// with `Received`, a `Nope` from the peer, `LinkDown` or `Drop`.
    Ask {
        peer: NodeId,
        request: u64,
        file: FileId,
        part: FilePart,
        bytes: u32,
    },
    /// Free the buffer of a request. Bytes that still come for it are discarded.
    Drop {
        peer: NodeId,
        request: u64,
    },
    /// Hash the files at the path that a person shares. `Shared` follows.
    Hash {
        transfer: TransferId,
    },
    /// Copy a complete file to another path. `Copied` follows.
    Copy {
        transfer: TransferId,
    },
    /// Check the received manifest and prepare the target. `Prepared`, `Forged`, `OtherAttributes`, `Hindered` or
    /// `Refused` follows.
    Prepare {
        transfer: TransferId,
        /// The peer that sent the manifest.
        peer: NodeId,
        /// The request that the manifest answers.
        request: u64,
    },
    /// Try again to prepare the target, after `Hindered`, or after `Refused` because there was no room.
    PrepareAgain {
        transfer: TransferId,
    },
    /// Check the received piece and write it. `Stored` follows.
    Store {
        transfer: TransferId,
        piece: u32,
        /// The peer that sent the piece.
        peer: NodeId,
        /// The request that the piece answers.
        request: u64,
    },
    /// Sync the stored pieces and record that they are on disk. `Committed` follows.
    Commit {
        transfer: TransferId,
    },
    /// All pieces are stored: sync them and put the file into its place. `Finished` or `Refused` follows.
    Finish {
        transfer: TransferId,
    },
    /// Read a chunk and put it into the peer's bulk lane. `Sent` follows when the chunk is written to the link. If the
    /// chunk cannot be read, `ReadFailed` follows.
    Read {
        /// The peer that asked for the chunk.
        peer: NodeId,
        /// The request of the peer.
        request: u64,
        file: FileId,
        part: FilePart,
        offset: u32,
        bytes: u32,
    },
    /// Remove the waiting chunks of a request from the peer's bulk lane. After this, no more blocks may be sent for the
    /// request.
    Unsend {
        peer: NodeId,
        /// The request of the peer.
        request: u64,
    },
    /// Check a shared file that has changed or was missing. `Serve` follows if the file has its old content, else
    /// `Away`.
    Rehash {
        file: FileId,
    },
    NeedLink {
        peer: NodeId,
        /// Addresses from a ticket, to try in addition to the known ones.
        addrs: Vec<SocketAddr>,
    },
    /// Close the link of a peer that has broken the protocol.
    Close {
        peer: NodeId,
        /// What the peer did, for the log.
        why: String,
    },
    /// The rows that people see have changed.
    Changed,
    Notice(String),
}

/// The settings of the exchange. They may change while it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// Maximum number of bytes in buffers: requested, or received and not yet written.
    pub buffer_bytes_max: u64,
    /// Maximum number of bytes sent to all peers in a second; 0: no limit.
    pub upload_bytes_per_second: u64,
    /// Maximum number of bytes sent to one peer in a second; 0: no limit.
    pub upload_bytes_per_second_per_peer: u64,
    /// Maximum number of bytes requested in a second; 0: no limit.
    pub download_bytes_per_second: u64,
    /// Maximum number of downloads that run at once. Other downloads wait for their turn.
    pub transfers_max: usize,
    /// Maximum number of files known here.
    pub files_max: usize,
    /// Maximum number of entries in the index that this node keeps for others. Each entry says that some node holds
    /// some file.
    pub index_max: usize,
}
