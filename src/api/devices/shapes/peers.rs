//! JSON of the peers: links as the registry knows them, and nodes as the graph knows them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use kith_actors::messages::PeerRow;
use kith_mesh::NodeId;
use kith_mesh::peers::LinkPhase;
use kith_mesh::record::Direction;
use kith_mesh::tags::Tags;
use kith_mesh::view::{NodeView, View};
use serde::{Deserialize, Serialize};

use super::NodeState;
use crate::base::shapes::HexId;

/// Response to `GET peers`: all other known nodes, linked or not, sorted by label and id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Peers {
    /// The peers.
    pub peers: Vec<Peer>,
}

/// One peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Peer {
    /// Its id; none while only an address is known.
    pub id: Option<HexId>,
    /// Its label, hostile text until escaped; empty when unknown.
    pub label: String,
    /// Its state in the graph.
    pub state: NodeState,
    /// The state of this node's link with it.
    pub link: LinkPhase,
    /// Which end dialled, if a link is up.
    #[cfg_attr(test, schema(schema_with = direction))]
    pub direction: Option<Direction>,
    /// Round-trip time of the link, microseconds.
    pub rtt_us: Option<u32>,
    /// The address of the link. Without a link, an address that was tried or that the node announces.
    #[cfg_attr(test, schema(value_type = Option<String>, example = "127.0.0.1:9001"))]
    pub addr: Option<SocketAddr>,
    /// When the link last changed, Unix milliseconds. For an offline node: the last contact, or 0 if there was none.
    /// For any other node without a link: when its state last changed.
    pub since_ms: u64,
    /// Whether it is pinned.
    #[serde(default)]
    pub pinned: bool,
    /// Whether it is banned.
    #[serde(default)]
    pub banned: bool,
    /// What prevents a link; none if nothing does.
    #[serde(default)]
    pub problem: Option<String>,
    /// The nodes that relay the connection, if it is not direct.
    #[serde(default)]
    pub over: Vec<HexId>,
    /// Why there is no direct link, if the node is reached over other nodes.
    #[serde(default)]
    pub indirect: Option<String>,
    /// Whether it is in low-power mode; absent if it is not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub low_power: bool,
    /// The host names at which it is dialled, as `host:port`; absent if there are none. Hostile text until escaped.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<String>,
    /// The addresses at which it says that it listens.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(test, schema(value_type = Vec<String>))]
    pub listens: Vec<SocketAddr>,
    /// Whether it was reached, but one end has refused the last connection; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub refused: bool,
    /// Its tags, or the last known ones if it is offline; absent if there are none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tags: BTreeMap<String, String>,
}

/// The schema of an optional [`Direction`].
#[cfg(test)]
fn direction() -> utoipa::openapi::Object {
    use utoipa::openapi::{ObjectBuilder, Type, schema::SchemaType};
    let types = SchemaType::from_iter([Type::String, Type::Null]);
    let about = "The direction of the connection, if there is one.";
    let words = [Some("out"), Some("in"), None];
    let words = ObjectBuilder::new().enum_values(Some(words));
    words.schema_type(types).description(Some(about)).build()
}

impl Peers {
    /// Combines the rows of the PeerRegistry with the node states in the graph, and adds the nodes that only the graph
    /// knows.
    pub fn merge(rows: &[PeerRow], view: &View) -> Peers {
        let listed: BTreeSet<NodeId> = rows.iter().filter_map(|row| row.id).collect();
        let unlisted = view.nodes.iter().filter(|n| n.id != view.me && !listed.contains(&n.id));
        let mut peers: Vec<Peer> =
            rows.iter().map(|r| Peer::linked(r, view)).chain(unlisted.map(Peer::seen)).collect();
        peers.sort_by(|a, b| (&a.label, a.id, a.addr).cmp(&(&b.label, b.id, b.addr)));
        Peers { peers }
    }
}

impl Peer {
    /// Whether the peer is connected, directly or through other nodes.
    pub fn is_online(&self) -> bool {
        matches!(self.state, NodeState::Alive | NodeState::Suspect) || self.link == LinkPhase::Up
    }

    /// Makes the shape of a peer that the registry knows.
    fn linked(row: &PeerRow, view: &View) -> Peer {
        let node = row.id.and_then(|id| view.node(&id));
        let label = match row.id {
            Some(id) if row.label.is_empty() => view.label(&id).to_owned(),
            _ => row.label.clone(),
        };
        let device = row.id.and_then(|id| view.device(&id));
        let offline = device.filter(|node| !node.state.is_online() && row.link != LinkPhase::Up);
        Peer {
            id: row.id.map(HexId),
            label,
            state: node.map_or(NodeState::Unknown, |n| n.state.into()),
            link: row.link,
            direction: row.direction,
            rtt_us: row.rtt_us,
            addr: row.addr.or_else(|| node.and_then(|n| n.card.addrs.first().copied())),
            since_ms: offline.filter(|_| !row.banned).map_or(row.since_ms, |node| node.since_ms),
            pinned: row.pinned,
            banned: row.banned,
            problem: row.problem.clone(),
            over: row.carriers.iter().copied().map(HexId).collect(),
            indirect: row.indirect.clone(),
            low_power: node.is_some_and(|node| node.card.is_low_power()),
            hosts: row.hosts.clone(),
            listens: node.map_or(Vec::new(), |node| node.card.addrs.to_vec()),
            refused: row.refused,
            tags: device.map(|node| Tags::of(&node.card).into_map()).unwrap_or_default(),
        }
    }

    /// Makes the shape of a node that only the graph knows. There is no link with such a node.
    fn seen(node: &NodeView) -> Peer {
        Peer {
            id: Some(HexId(node.id)),
            label: node.card.label.to_string(),
            state: node.state.into(),
            link: LinkPhase::Down,
            direction: None,
            rtt_us: None,
            addr: node.card.addrs.first().copied(),
            since_ms: node.since_ms,
            pinned: false,
            banned: false,
            problem: None,
            over: Vec::new(),
            indirect: None,
            low_power: node.card.is_low_power(),
            hosts: node.card.hosts().map(str::to_owned).collect(),
            listens: node.card.addrs.to_vec(),
            refused: false,
            tags: Tags::of(&node.card).into_map(),
        }
    }
}
