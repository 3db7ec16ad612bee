//! The JSON of the commands for devices and the daemon.

use std::net::SocketAddr;

use kith_actors::alarms::Topic;
use serde::{Deserialize, Serialize};

use crate::base::shapes::HexId;
use crate::members::Rejoin;

/// Body of `POST connect`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskConnect {
    /// `IP:port` or `host:port`.
    #[cfg_attr(
        test,
        schema(max_length = 260, pattern = "^[^ ]+:[0-9]{1,5}$", example = "127.0.0.1:9002")
    )]
    pub addr: String,
}

/// Body of `POST shout`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskShout {
    /// The text, at most 16 KiB.
    #[cfg_attr(test, schema(max_length = 16384))]
    pub text: String,
    /// A topic that hooks can select. It counts towards the length, and lets the text be empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// Only nodes with all these tags show it and run their hooks: `key=value`, or `key` for any
    /// value. The others still pass it on. The tags count towards the length.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
}

/// Response to `ping`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Ping {
    /// The node that answered.
    pub id: HexId,
    /// The round trip, microseconds.
    pub rtt_us: u32,
    /// The number of links on the way.
    pub hops: usize,
}

/// Response to `connect`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Connected {
    /// The node at the address.
    pub id: HexId,
    /// The address that was connected to.
    #[cfg_attr(test, schema(value_type = String, example = "127.0.0.1:9001"))]
    pub addr: SocketAddr,
}

/// Response to `disconnect`, `pin`, `unpin`, `ban` and `unban`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Steered {
    /// The node; none if only a label was unpinned.
    pub id: Option<HexId>,
}

/// Response to `leave`: the daemon has begun to stop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Leaving {
    /// Always true.
    pub stopping: bool,
    /// How the node gets back into the network at its next start. Null if the settings files have errors.
    pub rejoin: Option<Rejoin>,
}

/// Response to `/readyz`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Ready {
    /// Always true. A daemon that is not ready answers with an error instead.
    pub ready: bool,
    /// What does not work. `kith status` says why; this response does not name paths or peers, because it needs no
    /// token.
    pub impaired: Vec<Topic>,
}
