//! Events about nodes and links. The rows of a [`View`] are its nodes, then its links.

use kith_mesh::NodeId;
use kith_mesh::view::{LinkView, View};

use super::CHUNK_BYTES;
use super::shapes::{Ends, Gone};
use super::view_stream::RowView;
use crate::base::shapes::HexId;
use crate::base::state::streams::event;
use crate::devices::shapes::{Link, Node};

impl RowView for View {
    fn write_changes(&self, told: &View, from: usize, text: &mut String) -> Option<usize> {
        if from == 0 {
            say_gone(self, told, text);
        }
        let nodes = self.nodes.len();
        for (at, node) in self.nodes.iter().enumerate().skip(from) {
            if told.node(&node.id) != Some(node) {
                event("node", Node::from(node), text);
            }
            if text.len() >= CHUNK_BYTES {
                return Some(at + 1);
            }
        }
        for (at, link) in self.links.iter().enumerate().skip(from.saturating_sub(nodes)) {
            if told.link(ends(link)) != Some(link) {
                event("link", Link::from(link), text);
            }
            if text.len() >= CHUNK_BYTES {
                return Some(nodes + at + 1);
            }
        }
        None
    }
}

fn ends(link: &LinkView) -> (NodeId, NodeId) {
    (link.from, link.to)
}

fn say_gone(now: &View, told: &View, text: &mut String) {
    for link in told.links.iter().filter(|link| now.link(ends(link)).is_none()) {
        let ends = Ends { from: HexId(link.from), to: HexId(link.to) };
        event("gone", Gone { link: Some(ends), ..Gone::default() }, text);
    }
    for node in told.nodes.iter().filter(|node| now.node(&node.id).is_none()) {
        event("gone", Gone { node: Some(HexId(node.id)), ..Gone::default() }, text);
    }
}
