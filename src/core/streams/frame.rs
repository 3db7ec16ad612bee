//! Messages about streams. The bytes of a stream travel in frames of their own.

use kith_base::wire::bounded::{List, Text};
use kith_mesh::NodeId;
pub use kith_mesh::route::CARRIERS_MAX;
use serde::{Deserialize, Serialize};

/// Maximum length of the reason for a reset, bytes of UTF-8.
pub const WHY_BYTES_MAX: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StreamTarget {
    /// A tunnel to a TCP port that the receiver offers.
    Tunnel(TunnelRequest),
    /// A link that runs inside the stream. The receiver accepts the link in the same way as a link over TCP.
    Link,
    /// On to other nodes: the receiver opens a stream to the first of these nodes, the first node opens a stream to the
    /// second, and so on. The last node gets a [`StreamTarget::Link`].
    Carry(List<NodeId, CARRIERS_MAX>),
    /// A conversation with an encrypted replica.
    Replica,
}

/// Opens a tunnel, or moves it to a new stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TunnelRequest {
    /// Identifies the tunnel among those that the sender has opened.
    pub id: u64,
    /// The offered port.
    pub port: u16,
    /// Counts the streams of the tunnel, from 1. The highest attempt wins, in whatever order the requests arrive.
    pub attempt: u64,
    /// The tunnel was established before, so the receiver must not make a new connection for it.
    pub resume: bool,
}

/// The state of one end of a tunnel. Each status includes all earlier ones, so only the latest must be delivered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TunnelStatus {
    /// How many bytes the sender has received since the tunnel was opened.
    pub received: u64,
    /// How many bytes the sender sends in all, once that is known.
    pub length: Option<u64>,
    /// An EOF follows the last byte.
    pub eof: bool,
    /// A reset follows the last byte and the EOF, for this reason. Without a `length`, it takes effect at once.
    pub reset: Option<Text<WHY_BYTES_MAX>>,
    /// The sender has passed on all bytes of the receiver, and its EOF.
    pub eof_delivered: bool,
    /// The sender forgets the tunnel.
    pub closed: bool,
}

impl TunnelStatus {
    /// The status that refuses a tunnel, or ends it at once.
    pub fn abort(why: &str) -> TunnelStatus {
        TunnelStatus { reset: Some(Text::first_of(why)), closed: true, ..TunnelStatus::default() }
    }
}

/// A message about one stream. Each stream has a number on its link. The node that dialled the link opens streams with
/// even numbers, the other node opens streams with odd numbers. Each node uses its numbers in rising order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StreamFrame {
    Open {
        stream: u32,
        to: StreamTarget,
    },
    /// The stream is connected to its target.
    Accept {
        stream: u32,
    },
    /// The receiver may send this many more bytes.
    Credit {
        stream: u32,
        bytes: u32,
    },
    /// The sender sends no more bytes on this stream, but still reads.
    Finish {
        stream: u32,
    },
    /// The stream is over in both directions.
    Reset {
        stream: u32,
        /// The reason, in words for people. Empty if the sender gives no reason.
        why: Text<WHY_BYTES_MAX>,
    },
    /// The state of the sender's end of the tunnel that uses this stream.
    Status {
        stream: u32,
        status: TunnelStatus,
    },
}
