//! The JSON of this device, the graph and its paths.

pub(crate) mod commands;
pub(crate) mod peers;

use std::collections::BTreeMap;
use std::net::SocketAddr;

use kith_actors::messages;
use kith_mesh::peers::{DiscoveryState, Evidence, Nat};
use kith_mesh::tags::Tags;
use kith_mesh::view::{self, LinkView, NodeView, View};
use serde::{Deserialize, Serialize};

use crate::base::shapes::HexId;
use crate::base::shapes::router::Router;
use crate::health;

/// The state of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum NodeState {
    /// A confirmed path leads to it.
    Alive,
    /// It may have failed: one of its links, or the last path to it, has just gone.
    Suspect,
    /// Its last confirmed link is gone.
    Failed,
    /// No path leads to it, but it has links with other unreachable nodes: the network is split.
    Unreachable,
    /// It said goodbye.
    Left,
    /// Never reached: only its id or an address is known.
    #[serde(other)]
    Unknown,
}

impl From<view::NodeState> for NodeState {
    fn from(value: view::NodeState) -> NodeState {
        match value {
            view::NodeState::Alive => NodeState::Alive,
            view::NodeState::Suspect => NodeState::Suspect,
            view::NodeState::Failed => NodeState::Failed,
            view::NodeState::Unreachable => NodeState::Unreachable,
            view::NodeState::Left => NodeState::Left,
        }
    }
}

/// Whether something needs attention.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Health {
    /// Nothing needs attention.
    Ok,
    /// Something needs attention: see `problems`.
    Degraded,
}

/// Response to `GET status`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Status {
    /// The id of this node.
    pub id: HexId,
    /// The label of this node.
    pub label: String,
    /// Version of the program.
    pub version: String,
    /// Seconds since the daemon started.
    pub uptime_s: u64,
    /// The addresses on which this node listens for peers.
    #[cfg_attr(test, schema(value_type = Vec<String>, example = json!(["127.0.0.1:9001"])))]
    pub listen: Vec<SocketAddr>,
    /// The state directory; none if the state is in memory only.
    pub state_dir: Option<String>,
    /// Number of nodes that a confirmed path leads to, including this node.
    pub nodes_alive: usize,
    /// Number of links that are up.
    pub links: usize,
    /// Number of handshakes in progress.
    #[serde(default)]
    pub handshakes: usize,
    /// True if a link is up, or if no address to join is configured.
    pub joined: bool,
    /// Degraded if any device has a problem.
    pub health: Health,
    /// The `line` of each problem that needs attention, on any device.
    pub problems: Vec<String>,
    /// All problems, muted ones and notes included, the gravest first.
    #[serde(default)]
    pub problem_list: Vec<health::Problem>,
    /// Number of other devices whose health is unknown.
    #[serde(default)]
    pub unknown_devices: usize,
    /// How the clock of this machine differs from the clocks of other nodes; none if the clock is right. `problems` has
    /// the same text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock: Option<String>,
    /// Counters by name.
    #[serde(default)]
    pub counters: BTreeMap<String, u64>,
    /// The router in front of this machine; none if no router was asked to forward a port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub router: Option<Router>,
    /// Whether a router changes the ports of this node's connections.
    #[serde(default)]
    pub nat: Nat,
    /// The address at which the router's IPv6 firewall lets connections in; absent if it does not.
    #[cfg_attr(test, schema(value_type = Option<String>, example = json!("[2001:db8::5]:8100")))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pinhole: Option<SocketAddr>,
    /// What global discovery is doing.
    #[serde(default)]
    pub global_discovery: DiscoveryState,
    /// Whether this node is in low-power mode; absent if it is not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub low_power: bool,
}

/// Response to `GET graph`, and the content of `peers.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Graph {
    /// The node that made this graph from what it knows.
    #[serde(rename = "self")]
    pub me: HexId,
    /// All known nodes, sorted by id.
    pub nodes: Vec<Node>,
    /// The links between nodes that are alive or suspect, sorted by `from` and `to`.
    pub links: Vec<Link>,
    /// Unix milliseconds of the last change of nodes or links.
    pub changed_ms: u64,
}

/// One node of the graph.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Node {
    /// Its id.
    pub id: HexId,
    /// Its label, hostile text until escaped; empty when unknown.
    pub label: String,
    /// Its state.
    pub state: NodeState,
    /// The addresses that it announces.
    #[cfg_attr(test, schema(value_type = Vec<String>, example = json!(["127.0.0.1:9001"])))]
    pub addrs: Vec<SocketAddr>,
    /// Unix milliseconds of its last change of state.
    pub since_ms: u64,
    /// Whether it volunteers to relay messages.
    pub relay: bool,
    /// Whether it volunteers to store messages for offline nodes.
    pub mailbox: bool,
    /// Its tags, or the last known ones if it is offline; absent if there are none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tags: BTreeMap<String, String>,
}

/// One link of the graph.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Link {
    /// The node that opened the connection.
    pub from: HexId,
    /// The node that accepted the connection.
    pub to: HexId,
    /// Round-trip time, microseconds; 0 if not measured yet.
    pub rtt_us: u32,
    /// Whether both ends list it.
    pub state: LinkState,
}

/// Whether both ends list a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum LinkState {
    /// Both ends list it.
    Confirmed,
    /// Only one end lists it.
    HalfOpen,
}

impl From<&View> for Graph {
    fn from(view: &View) -> Graph {
        Graph {
            me: HexId(view.me),
            nodes: view.nodes.iter().map(Node::from).collect(),
            links: view.links.iter().map(Link::from).collect(),
            changed_ms: view.changed_ms,
        }
    }
}

impl From<&NodeView> for Node {
    fn from(node: &NodeView) -> Node {
        Node {
            id: HexId(node.id),
            label: node.card.label.to_string(),
            state: node.state.into(),
            addrs: node.card.addrs.to_vec(),
            since_ms: node.since_ms,
            relay: node.card.relay,
            mailbox: node.card.mailbox,
            tags: Tags::of(&node.card).into_map(),
        }
    }
}

impl From<&LinkView> for Link {
    fn from(link: &LinkView) -> Link {
        let state = if link.confirmed { LinkState::Confirmed } else { LinkState::HalfOpen };
        Link { from: HexId(link.from), to: HexId(link.to), rtt_us: link.rtt_us, state }
    }
}

/// Response to `GET path/{who}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Path {
    /// The node that the path leads to.
    pub to: HexId,
    /// The nodes on the path in order, without this node. The last is `to`.
    pub hops: Vec<HexId>,
    /// Sum of the round-trip times, microseconds; none if a link on the path is not measured yet.
    pub rtt_us: Option<u64>,
    /// The result of a probe, if the request asked for a probe.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub walk: Option<Walk>,
}

/// The result of a probe: a message that records its path to a node and returns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Walk {
    /// The nodes that the probe passed in order, without this node. The last is the target. Empty if the probe did not
    /// return.
    pub hops: Vec<Step>,
    /// The round-trip time of the probe, microseconds; none if the probe did not return.
    pub rtt_us: Option<u64>,
    /// Why the probe did not return.
    pub problem: Option<String>,
}

/// A node that a probe passed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Step {
    /// The node.
    pub id: HexId,
    /// Round-trip time of the link from the previous node on the path, microseconds; 0 if unknown.
    pub rtt_us: u32,
}

impl From<Result<messages::TraceReport, messages::Refused>> for Walk {
    fn from(outcome: Result<messages::TraceReport, messages::Refused>) -> Walk {
        match outcome {
            Ok(walk) => Walk {
                hops: walk
                    .hops
                    .iter()
                    .map(|(id, rtt_us)| Step { id: HexId(*id), rtt_us: *rtt_us })
                    .collect(),
                rtt_us: Some(walk.rtt_us),
                problem: None,
            },
            Err(refused) => Walk { hops: Vec::new(), rtt_us: None, problem: Some(refused.why) },
        }
    }
}

/// Response to `GET why/{who}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Why {
    /// The node.
    pub id: HexId,
    /// Its label, hostile text until escaped.
    pub label: String,
    /// Its state.
    pub state: NodeState,
    /// The observations about the node, oldest first.
    pub evidence: Vec<Evidence>,
    /// Why it cannot be reached; absent if it can.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<super::obstacle::Obstacle>,
}
