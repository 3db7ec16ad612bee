//! The graph as users see it: all nodes with their states, and all links.

use std::sync::Arc;

use kith_base::text::escape;

use kith_base::text::typed::folded;
use kith_base::wire::bounded::Text;

use super::NodeId;
use super::access::Access;
use super::record::{Card, VERSION_TAG, is_outdated};
use super::tags::{TagFilter, Tags};

/// A node's state. Each node computes the states of all others from their records; states are not sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum NodeState {
    /// A path of confirmed links leads to the node.
    Alive,
    /// The node lost its last confirmed link a moment ago, or one of its peers lost the link with it in the last few
    /// seconds.
    Suspect,
    /// The node's last confirmed link is gone.
    Failed,
    /// No path leads to the node, but it has confirmed links with other unreachable nodes. The network has split; the
    /// node has not crashed.
    Unreachable,
    /// The node said goodbye.
    Left,
}

impl NodeState {
    /// Whether the node is alive or suspect.
    pub fn is_online(self) -> bool {
        matches!(self, NodeState::Alive | NodeState::Suspect)
    }
}

/// One node as users see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeView {
    pub id: NodeId,
    pub state: NodeState,
    /// Unix milliseconds of the node's last change of state. For an offline member, of the last contact; 0 if there
    /// was none.
    pub since_ms: u64,
    /// The node's card; empty while the card is unknown. The texts on a card are hostile until they are escaped.
    pub card: Arc<Card>,
}

impl NodeView {
    /// Says why the node needs an upgrade, if its last card shows that. Unlike a failed dial, this
    /// also covers a node that is off, or that only a relay could reach.
    pub fn outdated_version(&self) -> Option<String> {
        let version = self.card.tag(VERSION_TAG).filter(|version| is_outdated(version))?;
        let version = escape(version);
        (!self.state.is_online())
            .then(|| format!("it last ran kith {version}, which cannot connect to this version"))
    }
}

/// One link as users see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkView {
    /// The node that dialled.
    pub from: NodeId,
    /// The node that was dialled.
    pub to: NodeId,
    /// Round-trip time, microseconds; 0 if it was not measured yet.
    pub rtt_us: u32,
    /// Whether both ends list the link. Otherwise only one end lists it.
    pub confirmed: bool,
}

/// Everything known about the network, in stable order: nodes by id, links by (from, to).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct View {
    pub me: NodeId,
    /// The nodes of the network, the viewer included. With a member list, these are all members, online or not.
    pub nodes: Vec<NodeView>,
    /// The nodes that are remembered but not shown: removed members, of which only the name is kept, or without a
    /// member list, nodes that the graph has forgotten.
    pub former: Vec<NodeView>,
    /// Links between nodes that are alive or suspect.
    pub links: Vec<LinkView>,
    /// Unix milliseconds of the last change of nodes or links. Changed round trips do not count.
    pub changed_ms: u64,
}

impl View {
    pub fn nothing() -> View {
        let (nodes, former, links) = Default::default();
        View { me: NodeId([0; 32]), nodes, former, links, changed_ms: 0 }
    }

    /// Says that a node is out of reach until it is upgraded, if its last card shows that.
    pub fn needs_upgrade(&self, id: &NodeId) -> Option<String> {
        let why = self.node(id)?.outdated_version()?;
        Some(format!("{} is out of reach until it is upgraded: {why}", self.name(id)))
    }

    /// Says why a node that is not online cannot be reached.
    pub fn absence(&self, id: &NodeId) -> String {
        self.needs_upgrade(id).unwrap_or_else(|| format!("{} is offline", self.name(id)))
    }

    /// With a member list, leaves out other nodes and replaces each label with the name on the list.
    pub fn of_members(mut self, access: &Access) -> View {
        let me = self.me;
        let shown = |id: &NodeId| *id == me || !access.is_outsider(id);
        self.nodes.retain(|node| shown(&node.id));
        self.links.retain(|link| shown(&link.from) && shown(&link.to));
        for node in &mut self.nodes {
            if let Some(name) = access.name(&node.id).filter(|name| *name != &*node.card.label) {
                Arc::make_mut(&mut node.card).label = Text::first_of(name);
            }
        }
        self
    }

    /// Only the nodes that match a filter, and the links between them.
    pub fn tagged(&self, filter: &TagFilter) -> View {
        let mut view = self.clone();
        view.nodes.retain(|node| filter.matches(&Tags::of(&node.card)));
        view.links.retain(|link| {
            [link.from, link.to].iter().all(|end| by_id(&view.nodes, end).is_some())
        });
        view
    }

    /// The current or last tags of a node.
    pub fn tags(&self, id: &NodeId) -> Tags {
        self.device(id).map(|node| Tags::of(&node.card)).unwrap_or_default()
    }

    pub fn node(&self, id: &NodeId) -> Option<&NodeView> {
        by_id(&self.nodes, id)
    }

    /// The current or former node with this id.
    pub fn device(&self, id: &NodeId) -> Option<&NodeView> {
        self.node(id).or_else(|| by_id(&self.former, id))
    }

    /// The current or last label of a node; empty if it is unknown. The text is hostile until it is escaped.
    pub fn label(&self, id: &NodeId) -> &str {
        self.device(id).map_or("", |node| &node.card.label)
    }

    /// Whether a node's card says that it is in low-power mode.
    pub fn is_low_power(&self, id: &NodeId) -> bool {
        self.node(id).is_some_and(|node| node.card.is_low_power())
    }

    /// Whether a link between the viewer and this peer is a low-power link.
    pub fn saves_power_with(&self, peer: &NodeId) -> bool {
        self.is_low_power(&self.me) || self.is_low_power(peer)
    }

    /// The link that `ends.0` dialled to `ends.1`.
    pub fn link(&self, ends: (NodeId, NodeId)) -> Option<&LinkView> {
        let at = self.links.binary_search_by(|link| (link.from, link.to).cmp(&ends));
        at.ok().map(|at| &self.links[at])
    }

    /// Finds a node by its id, or by a label that only one node has. Former nodes count if no current one has the
    /// label. The error explains to the user why no node was found.
    pub fn find(&self, name: &str) -> Result<NodeId, String> {
        if let Ok(id) = name.parse() {
            return Ok(id);
        }
        let wanted = folded(name);
        let is_named = |node: &&NodeView| folded(&node.card.label) == wanted;
        let is_current = self.nodes.iter().any(|node| is_named(&node));
        let mut alike = if is_current { &self.nodes } else { &self.former }.iter().filter(is_named);
        match (alike.next(), alike.next()) {
            (Some(node), None) => Ok(node.id),
            (Some(_), Some(_)) => Err(format!("several devices are called {name:?}: use the id")),
            (None, _) => Err(format!("no device is called {name:?}")),
        }
    }

    /// The name to show for a node: its label, or the short id if it has no label.
    pub fn name(&self, id: &NodeId) -> String {
        match self.label(id) {
            "" => id.short(),
            label => label.to_owned(),
        }
    }

    /// The nodes that have a confirmed link with the node `id`.
    pub fn neighbors(&self, id: &NodeId) -> Vec<NodeId> {
        let other_end = |l: &LinkView| match (l.from == *id, l.to == *id) {
            (true, false) => Some(l.to),
            (false, true) => Some(l.from),
            _ => None,
        };
        self.links.iter().filter(|l| l.confirmed).filter_map(other_end).collect()
    }

    /// Nodes that are alive or suspect, the viewer included.
    pub fn alive(&self) -> impl Iterator<Item = &NodeView> {
        self.nodes.iter().filter(|n| n.state.is_online())
    }
}

fn by_id<'a>(nodes: &'a [NodeView], id: &NodeId) -> Option<&'a NodeView> {
    nodes.binary_search_by(|n| n.id.cmp(id)).ok().map(|i| &nodes[i])
}
