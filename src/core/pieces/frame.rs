//! The frames about files. The content of files travels separately, in blocks (`wire::BlockHeader`).
//!
//! ```text
//! A: have(file, nothing, wants)      B: have(file, all)           what each holds
//! A: ask(request, file, piece 7)     B: block … block | nope      one piece, in blocks of 64 KiB
//! A: cancel(request)                 B: nope(request, cancelled)  an ask ends with its last block or with a nope
//! A: seek(file)                      I: peer(file, holdings)      I keeps the index of this file
//! B: announce(holdings)
//! ```

use kith_base::wire::bounded::{Blob, List};
use serde::{Deserialize, Serialize};

use super::FileId;
use super::deliveries::{FileHold, FileOffer, FileReceipt, STATEMENTS_MAX};
use super::holding::SignedHolding;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PieceFrame {
    /// The pieces of a file that the sender holds. If the sender wants the file, the receiver answers with its own
    /// `Have`.
    Have {
        file: FileId,
        /// Length of the manifest, bytes; 0 if the sender does not have the manifest.
        manifest_bytes: u32,
        /// The pieces that the sender holds.
        held: HeldPieces,
        /// The sender wants the file, so the receiver must report which pieces it holds: at once, and after each
        /// change.
        wants: bool,
    },
    /// Pieces that the sender has stored since its last `Have` or `More`. Only peers that want the file get this frame.
    More { file: FileId, pieces: List<u32, 4096> },
    /// Requests bytes of a file.
    Ask {
        /// The number of the request. It must be larger than the numbers of all earlier requests on this link.
        request: u64,
        file: FileId,
        part: FilePart,
        offset: u32,
        /// Number of bytes; at least 1.
        bytes: u32,
    },
    /// Ends a request: the sender sends no more blocks for it.
    Nope { request: u64, why: Reject },
    /// Cancels a request. The receiver answers with a `Nope`, unless the request has already ended.
    Cancel { request: u64 },
    /// Announces files that the sender holds. The receiver keeps the index of these files.
    Announce(List<SignedHolding, 256>),
    /// Asks which nodes hold a file.
    Seek { file: FileId },
    /// The answer to a `Seek`.
    Peer {
        file: FileId,
        /// Some of the known holders; empty if none is known.
        holdings: List<SignedHolding, 64>,
    },
    /// Whether the files that were sent to the receiver can be downloaded.
    Offers(List<FileOffer, STATEMENTS_MAX>),
    /// What has become of the files that the receiver has sent.
    Receipts(List<FileReceipt, STATEMENTS_MAX>),
    /// Whether those files are in the holding area.
    Holds(List<FileHold, STATEMENTS_MAX>),
}

impl PieceFrame {
    /// Whether the frame must not be dropped. If a `Nope` were dropped, the peer would wait forever for the end of its
    /// request.
    pub fn is_owed(&self) -> bool {
        matches!(self, PieceFrame::Nope { .. })
    }
}

/// The pieces of a file that a node holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HeldPieces {
    Nothing,
    All,
    /// Some: the bytes of a [`super::Bitmap`].
    Some(Blob<8192>),
}

/// A part of a file that can be requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FilePart {
    /// The manifest. The attributes follow it, if the file has any.
    Manifest,
    Piece(u32),
}

/// Why a request is not answered with bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reject {
    /// The node does not hold the file or piece.
    Absent,
    /// The file has no such part, or the requested bytes are not within the part.
    OutOfRange,
    /// The node has too many requests. The peer may ask again in a second or two.
    Busy,
    /// The file was changed on the node's disk since it was shared.
    Changed,
    Disk,
    /// The peer cancelled the request.
    Cancelled,
}
