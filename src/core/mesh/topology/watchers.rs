//! Chooses the links that need frequent heartbeats.
//!
//! Each node has one watcher: the neighbor whose id follows its own. A link is spare if neither end watches the other.
//! Both ends compute this from the graph. They may disagree for a moment, which only costs heartbeats.

use std::collections::BTreeSet;

use crate::NodeId;
use crate::graph::Graph;
use crate::record::Record;
use crate::view::NodeState;

/// The peers at the other ends of our spare links.
pub(super) fn spare_links(graph: &Graph) -> BTreeSet<NodeId> {
    let me = graph.me();
    let Some(ours) = watcher(graph, &me).filter(|_| can_watch(graph, &me)) else {
        return BTreeSet::new();
    };
    let is_spare =
        |peer: &NodeId| *peer != ours && can_watch(graph, peer) && watcher(graph, peer) != Some(me);
    graph.neighbors(&me).into_iter().filter(is_spare).collect()
}

fn watcher(graph: &Graph, id: &NodeId) -> Option<NodeId> {
    let links = &graph.listed_by(id)?.links;
    let (lower, higher) = links.split_at(links.partition_point(|link| link.peer < *id));
    let mut ring = higher.iter().chain(lower).map(|link| link.peer);
    ring.find(|peer| graph.lists(peer, id) && can_watch(graph, peer))
}

/// A suspect node may have failed together with the node that it watches.
fn can_watch(graph: &Graph, id: &NodeId) -> bool {
    let card = graph.card(id).and_then(Record::card);
    graph.state_of(id) == Some(NodeState::Alive) && card.is_some_and(|card| !card.is_low_power())
}
