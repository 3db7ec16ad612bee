//! The bodies and answers of the routes for forwards and offers.

use kith_actors::messages::ForwardSource;
use serde::{Deserialize, Serialize};

/// Body of `POST forward`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskForward {
    /// The port on 127.0.0.1 of this machine; 0 means any free port.
    #[cfg_attr(test, schema(maximum = 65535))]
    pub local: u16,
    /// The other node: id, prefix of an id, or label.
    pub to: String,
    /// The port of the other node.
    #[cfg_attr(test, schema(minimum = 1))]
    pub port: u16,
    /// Open the forward again after each restart.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub save: bool,
}

/// Body of `POST forward/check`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskForwardCheck {
    /// The other node: id, prefix of an id, or label.
    pub to: String,
    /// The port of the other node.
    #[cfg_attr(test, schema(minimum = 1))]
    pub port: u16,
    /// Whether to connect to the service behind the port, and to report any failure.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub connect: bool,
}

/// Answer to `POST forward/check`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ForwardChecked {
    /// The node's refusal, if it does not offer the port. Null if it does, or if it is offline or slow.
    pub refusal: Option<String>,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct OfferedQuery {
    /// The other node: id, prefix of an id, or label.
    pub by: String,
}

/// Answer to `GET offered`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct OfferedPorts {
    /// At most 32 ports; null if they are unknown.
    #[cfg_attr(test, schema(required))]
    pub ports: Option<Vec<u16>>,
    /// Why the list is missing or incomplete. Untrusted text until it is escaped.
    #[cfg_attr(test, schema(required))]
    pub why: Option<String>,
}

/// Body of `POST forward/stop`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskForwardStop {
    /// The port on 127.0.0.1 of this machine.
    pub local: u16,
}

/// Answer to `forward` and `forward/stop`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Forwarded {
    /// The port on 127.0.0.1 of this machine.
    pub local: u16,
}

/// Body of `POST offer`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskOffer {
    /// `22` for a port of this machine, `printer.lan:631` for one of another host, or `8631=printer.lan:631` to offer
    /// it under another number.
    pub service: String,
    /// The nodes that may connect, each by id, prefix of an id, or label. If empty, every member may connect.
    #[serde(default)]
    pub to: Vec<String>,
    /// Whether the nodes of an earlier offer of the port keep it. Otherwise that offer is replaced.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub add: bool,
}

/// Answer to `POST offer`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Offered {
    /// The port that other nodes ask for.
    pub port: u16,
    /// Where the port leads, such as `localhost:22`.
    pub service: String,
    /// The labels or short ids of the nodes that may connect. If empty, every member may connect.
    pub to: Vec<String>,
    /// The label or short id of this node.
    pub node: String,
    /// Whether the offer survives a restart. It does if the node has a state directory.
    pub saved: bool,
}

/// Body of `POST offer/stop`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskOfferStop {
    /// The offered port.
    pub port: u16,
}

/// Answer to `POST offer/stop`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct OfferStopped {
    /// The port that is no longer offered.
    pub port: u16,
}

/// Answer to `GET forwards`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Forwards {
    /// The ports that lead to other nodes, sorted by number.
    pub forwards: Vec<Forward>,
    /// The targets of `forward -` that have open connections, or whose last connection failed.
    pub stdio: Vec<StdioForward>,
    /// The ports that this node offers, sorted by number.
    pub offers: Vec<OfferedPort>,
    /// Why the saved forwards and offers cannot be read, if so.
    pub problem: Option<String>,
}

/// A port of this machine that leads to another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Forward {
    /// The port on 127.0.0.1 of this machine.
    pub local: u16,
    /// The label or short id of the other node.
    pub to: String,
    /// The port of the other node.
    pub port: u16,
    /// Number of open connections.
    pub connections: u32,
    /// Bytes sent to the other node.
    pub bytes_sent: u64,
    /// Bytes received from the other node.
    pub bytes_received: u64,
    /// Why the port is not open, or why the last connection failed.
    pub problem: Option<String>,
    /// How many of the open connections wait to be resumed.
    pub interrupted: u32,
    /// Where the forward is defined.
    pub source: ForwardSource,
}

/// The connections of `forward -` to one port of another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct StdioForward {
    /// The label or short id of the other node.
    pub to: String,
    /// The port of the other node.
    pub port: u16,
    /// Number of open connections.
    pub connections: u32,
    /// How many of them wait to be resumed.
    pub interrupted: u32,
    /// Bytes sent to the other node.
    pub bytes_sent: u64,
    /// Bytes received from the other node.
    pub bytes_received: u64,
    /// Why the last connection failed, if it did.
    pub problem: Option<String>,
}

/// A port that this node offers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct OfferedPort {
    /// The port that other nodes ask for.
    pub port: u16,
    /// Where the port leads, such as `localhost:22`.
    pub service: String,
    /// The labels or short ids of the nodes that may connect. If empty, every member may connect.
    pub to: Vec<String>,
    /// Where the offer is defined.
    pub source: ForwardSource,
    /// The nodes that are connected.
    pub clients: Vec<OfferClient>,
    /// Bytes sent to other nodes.
    pub bytes_sent: u64,
    /// Bytes received from other nodes.
    pub bytes_received: u64,
    /// Why the last connection failed, if it did.
    pub problem: Option<String>,
}

/// A node that is connected to an offered port.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct OfferClient {
    /// Its id in hex digits.
    pub id: String,
    /// Its label or short id.
    pub name: String,
    /// Number of open connections.
    pub connections: u32,
    /// How many of them wait to be resumed.
    pub interrupted: u32,
}
