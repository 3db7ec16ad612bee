//! Requests from Control. Each answer is a snapshot. If a request is lost, the API answers 503.

use std::net::SocketAddr;
use std::time::Duration;

use actix::Message;
use kith_mesh::NodeId;
pub use kith_mesh::peers::DialError;
use kith_mesh::peers::{Command, DiscoveryState, Evidence, Nat, PeerProblem, PeerRow, RouterPort};
use kith_mesh::query::{Query, QueryProgress};
pub use kith_mesh::route::TraceReport;
use kith_mesh::tags::{Keyword, Tags};
use kith_settings::{ExplainedSetting, OverriddenSetting};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use utoipa::ToSchema;

/// To the PeerRegistry: list all known peers, linked or not.
#[derive(Message)]
#[rtype(result = "Vec<PeerRow>")]
pub struct PeersWanted;

/// To the PeerRegistry: return the figures for `node status`.
#[derive(Message)]
#[rtype(result = "RegistryStatus")]
pub struct StatusWanted;

/// The PeerRegistry's part of `node status`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegistryStatus {
    /// The number of links that are up.
    pub links: usize,
    pub handshakes: usize,
    /// Whether this node has joined the network: it has a link, or there is no other node to join.
    pub joined: bool,
    /// Problems that need a person's attention; empty if there are none.
    pub problems: Vec<(PeerProblem, String)>,
    /// How well this machine runs the daemon, from 0 (well) to 8 (worst).
    pub health: u32,
    /// Counters by name, in stable order (`dials_begun`, `handshakes_failed`, …).
    pub counters: Vec<(&'static str, u64)>,
    /// The router's answer to the request to forward our port, if there was a request.
    pub router: Option<RouterPort>,
    /// What is known about address translation between this node and the internet.
    pub nat: Nat,
    /// The address at which the router's IPv6 firewall lets connections in, if it does.
    pub pinhole: Option<SocketAddr>,
    pub global_discovery: DiscoveryState,
}

/// To the PeerRegistry: find the nodes that this text stands for. The text is a label, an address or an IP.
#[derive(Message)]
#[rtype(result = "Pins")]
pub struct PinsWanted(pub String);

/// The answer to [`PinsWanted`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pins {
    /// The first node that was seen with this label.
    pub label: Option<NodeId>,
    /// For an address: the node that answered there and is linked now, or else the first node that was seen there. For
    /// an IP: the first node that was seen at each address with this IP, without duplicates.
    pub places: Vec<NodeId>,
    /// Nodes with similar labels, which differ only in case or in the encoding of accents. Empty if the label
    /// itself is known.
    pub alike: Vec<(String, NodeId)>,
}

/// To the PeerRegistry: return the evidence about a node: at most 32 observations, oldest first.
#[derive(Message)]
#[rtype(result = "Vec<Evidence>")]
pub struct WhyWanted {
    pub peer: NodeId,
}

/// Why a valid request was refused, and what to do instead.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub struct Refused {
    /// The reason, in one line.
    pub why: String,
}

/// To the PeerRegistry: dial these addresses of one node now. The answer is the node, and the address that led to a
/// link. The answer is an error if all addresses fail, or if there is no link in time.
#[derive(Message)]
#[rtype(result = "Result<(NodeId, SocketAddr), DialError>")]
pub struct Connect {
    /// The addresses, best first.
    pub addrs: Vec<SocketAddr>,
    /// The host name that has led to the addresses. It is remembered for the node that answers.
    pub host: Option<String>,
    /// How long to wait for the answer.
    pub within: Duration,
}

/// To the PeerRegistry: carry out a person's decision about a node. The answer comes once the decision is saved.
/// [`Connect`] and [`UnpinLabel`] are messages of their own, because their answers say more.
#[derive(Message)]
#[rtype(result = "Result<(), Refused>")]
pub struct Decide(pub Command);

/// To the PeerRegistry: remove the pins of a label. The answer comes once the change is saved. The answer is false if
/// the label had no pins.
#[derive(Message)]
#[rtype(result = "Result<bool, Refused>")]
pub struct UnpinLabel {
    pub label: String,
}

/// To the Heartbeat: measure the round trip to a linked peer now, in microseconds.
#[derive(Message)]
#[rtype(result = "Result<u32, Refused>")]
pub struct Probe {
    pub peer: NodeId,
}

/// To the Topology: send a probe to a node over other nodes. The answer is the probe's path.
#[derive(Message)]
#[rtype(result = "Result<TraceReport, Refused>")]
pub struct Trace {
    pub peer: NodeId,
}

/// To the Topology: send a text to all nodes.
#[derive(Message)]
#[rtype(result = "Result<ShoutReport, Refused>")]
pub struct Shout {
    /// The text, at most 16 KiB.
    pub text: String,
}

/// Response to `shout`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Shouted)]
pub struct ShoutReport {
    /// The number of links over which the text was sent.
    pub links: usize,
    /// Whether another device confirmed it within a second.
    pub confirmed: bool,
}

/// To the Topology: start a query.
#[derive(Message)]
#[rtype(result = "()")]
pub struct StartQuery {
    pub query: Query,
    /// Receives one item for each node at most, and the end. Closing it cancels the query.
    pub progress: mpsc::UnboundedSender<QueryProgress>,
}

/// To the Supervisor: change this node's tags, and return them. The default changes nothing.
#[derive(Debug, Default, Message)]
#[rtype(result = "Result<Tags, Refused>")]
pub struct ChangeTags {
    /// Whether to first return to the tags of the settings files.
    pub reset: bool,
    pub remove: Vec<Keyword>,
    /// Tags to add or replace.
    pub set: Tags,
}

/// To the Supervisor: say goodbye to the network and stop. The answer comes once stopping has begun.
#[derive(Message)]
#[rtype(result = "()")]
pub struct Shutdown {
    /// Whether to also forget the peers of this node. Then the next start joins through the configured seeds only.
    pub leave: bool,
    /// Whether the daemon then starts again.
    pub restart: bool,
    /// The source of the request, for the log.
    pub why: &'static str,
}

/// To the Supervisor, and from there to the PortMapper: open or renew the port on the router now. The answer is `None`
/// if no router is asked, and may take as long as the router does.
#[derive(Message)]
#[rtype(result = "Option<RouterPort>")]
pub struct RefreshRouterPort;

/// To the Supervisor: list the settings in force, in the order of `default.toml`, with secrets redacted.
#[derive(Message)]
#[rtype(result = "Vec<SettingRow>")]
pub struct ConfigWanted;

/// One setting.
// The value of a secret is only ever `"(set)"` or `""`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Setting)]
pub struct SettingRow {
    /// Its full key, such as `log.format`.
    pub key: String,
    /// Its value.
    pub value: serde_json::Value,
    /// Where the value comes from, if the request asked for `origin`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
}

/// To the Supervisor: list all settings with their explanations, and with the values that the next start would use.
#[derive(Message)]
#[rtype(result = "Result<Vec<ExplainedSetting>, Refused>")]
pub struct SettingsWanted;

/// To the Supervisor: change a setting, now and for later starts. The answer is the keys that have changed.
#[derive(Message)]
#[rtype(result = "Result<Reloaded, Refused>")]
pub struct ChangeSetting {
    pub key: String,
    /// The new value, as it is typed. None: the value of the settings files applies again.
    pub value: Option<String>,
}

/// To the Supervisor: read the settings again. The answer is the keys that have changed.
#[derive(Message)]
#[rtype(result = "Result<Reloaded, Refused>")]
pub struct Reload;

/// Response to `reload` and `POST settings`: the keys of the changed settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Reload)]
pub struct Reloaded {
    /// Settings that were applied at once.
    pub applied: Vec<String>,
    /// Settings that take effect after a restart.
    pub needs_restart: Vec<String>,
    /// Settings whose values in the files have no effect, because `POST settings` has set them.
    #[serde(default)]
    pub overridden: Vec<OverriddenSetting>,
}
