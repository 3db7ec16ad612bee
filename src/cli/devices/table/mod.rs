//! Formats the devices and their graph: this device first, then the others.
//!
//! PURE: answers and the time in, text out.

mod route;
mod summary;

use std::collections::BTreeMap;

use kith_api::shapes::{Graph, HexId, Link, LinkState, NodeState, Peer, Peers, Status, Why};
use kith_base::text::variant_name;
use kith_mesh::peers::LinkPhase;
use kith_mesh::record::Direction;
use kith_text::escape;
use kith_text::program::KITH;

pub use self::route::{path, ping};
use crate::cli::base::layout::{Cell, Color, Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::vocabulary::{self, reach};
use crate::cli::base::words::{NODE_MIN, age, ago, join, known, label, rtt, sentence};
use crate::cli::health::table::{headline, nodes_and_links};

/// Maximum number of addresses per node.
const ADDRS_SHOWN_MAX: usize = 2;

const PEERS: [Column; 9] = [
    Column::new("LABEL").cut(6),
    Column::new("ID"),
    Column::new("STATE"),
    Column::new("LINK"),
    Column::new("DIR").spare(3),
    Column::new("RTT ms").spare(1),
    Column::new("ADDRESS").spare(4),
    Column::new("SINCE").spare(2),
    Column::new("").cut(20).spare(0),
];
const NODES: [Column; 6] = [
    Column::new("LABEL").titled("NAME").cut(6),
    Column::new("ID"),
    Column::new("STATE"),
    Column::new("ADDRESS").spare(1),
    Column::new("SINCE").spare(0),
    Column::new("").cut(20),
];
const LINKS: [Column; 4] = [
    Column::new("FROM").cut(NODE_MIN),
    Column::new("TO").cut(NODE_MIN),
    Column::new("RTT ms").spare(0),
    Column::new("LINK").titled("CONNECTION").spare(1),
];

pub fn peers(status: &Status, peers: &Peers, now_ms: u64, style: TerminalStyle) -> String {
    let reach = style.word(reach(status), nodes_and_links(status));
    let head =
        format!("{}{reach}, up {}\n", headline(status, now_ms, style), age(status.uptime_s * 1000));
    if peers.peers.is_empty() {
        let others = style.word("other devices", "peers");
        return format!("{head}\nno {others} yet; run {KITH} invite to add a device\n");
    }
    if style.is_for_people() {
        return format!("{head}\n{}", summary::devices(&peers.peers, now_ms, style));
    }
    let mut table = Table::new(&PEERS, style);
    for peer in &peers.peers {
        let link = link_word(peer);
        // If no link is needed, an empty cell shows that nothing is missing.
        let none = if link == VIA_OTHERS { "" } else { "-" };
        let direction = peer.direction.map_or(none, |direction| match direction {
            Direction::Out => "out",
            Direction::In => "in",
        });
        table.row([
            label(&peer.label).into(),
            peer.id.map_or("-".into(), |id| id.0.short()).into(),
            state(peer.state, style),
            Cell::colored(link, link_color(peer.link)),
            direction.into(),
            Cell::number(peer.rtt_us.map_or(none.into(), rtt)),
            address(peer, &peers.peers).into(),
            ago(peer.since_ms, now_ms).into(),
            notes(peer).into(),
        ]);
    }
    format!("{head}\n{}", table.lines())
}

/// Shown for healthy nodes without a direct link.
const VIA_OTHERS: &str = "via others";

/// The state of the link to a peer; `via others` for a healthy peer without a link. In large networks, most pairs of
/// nodes have no link.
fn link_word(peer: &Peer) -> &'static str {
    let healthy = peer.state == NodeState::Alive && peer.problem.is_none() && !peer.banned;
    match peer.link {
        LinkPhase::Down if healthy => VIA_OTHERS,
        link => variant_name(link),
    }
}

fn notes(peer: &Peer) -> String {
    let pinned = peer.pinned.then(|| "pinned".to_owned());
    let banned = peer.banned.then(|| "banned".to_owned());
    let problem = peer.problem.as_deref().map(sentence).filter(|p| p != "banned");
    let indirect = peer.indirect.as_deref().map(|why| format!("not direct: {}", sentence(why)));
    let low_power = peer.low_power.then(|| "low power".to_owned());
    join([pinned, banned, low_power, problem, indirect, tags(&peer.tags)].into_iter().flatten(), "")
}

/// The tags of a node, if it has any.
fn tags(tags: &BTreeMap<String, String>) -> Option<String> {
    let pairs = Vec::from_iter(tags.iter().map(|(key, value)| format!("{key}={value}")));
    (!pairs.is_empty()).then(|| sentence(&pairs.join(" ")))
}

/// The address of a peer, or the nodes that carry the link to it.
fn address(peer: &Peer, all: &[Peer]) -> String {
    match relay_names(peer, || all.iter()) {
        Some(names) => escape(&format!("over {names}")),
        None => peer.addr.map_or("-".into(), |addr| addr.to_string()),
    }
}

/// The nodes that carry the link to a peer, with their labels from `all`. `None` if no node carries it. The text is not
/// escaped yet.
pub fn relay_names<'a, I: Iterator<Item = &'a Peer>>(
    peer: &Peer,
    all: impl Fn() -> I,
) -> Option<String> {
    let name = |id: &HexId| match all().find(|peer| peer.id == Some(*id)) {
        Some(peer) if !peer.label.is_empty() => peer.label.clone(),
        _ => id.0.short(),
    };
    let names: Vec<String> = peer.over.iter().map(name).collect();
    (!names.is_empty()).then(|| names.join(", "))
}

pub fn graph(graph: &Graph, now_ms: u64, style: TerminalStyle) -> String {
    let mut nodes = Table::new(&NODES, style);
    for node in &graph.nodes {
        let more = node.addrs.len().saturating_sub(ADDRS_SHOWN_MAX);
        let addrs = node.addrs.iter().take(ADDRS_SHOWN_MAX).map(ToString::to_string);
        let more = (more > 0).then(|| format!("{more} more"));
        let own = (node.id == graph.me).then(|| "self".to_owned());
        nodes.row([
            label(&node.label).into(),
            node.id.0.short().into(),
            state(node.state, style),
            join(addrs.chain(more), "-").into(),
            ago(node.since_ms, now_ms).into(),
            join(own.into_iter().chain(tags(&node.tags)), "").into(),
        ]);
    }
    if graph.links.is_empty() {
        return format!("{}\nno {}\n", nodes.lines(), style.word("connections", "links"));
    }
    let mut links = Table::new(&LINKS, style);
    for Link { from, to, rtt_us, state } in &graph.links {
        links.row([
            known(graph, *from),
            known(graph, *to),
            Cell::number(rtt(*rtt_us)),
            match state {
                LinkState::Confirmed => "confirmed",
                LinkState::HalfOpen => style.word("unconfirmed", "half-open"),
            }
            .into(),
        ]);
    }
    format!("{}\n{}", nodes.lines(), links.lines())
}

pub fn why(why: &Why, now_ms: u64, style: TerminalStyle) -> String {
    let state = style.word(vocabulary::presence(why.state), variant_name(why.state));
    let mut head = format!("{} ({}) is {state}\n", label(&why.label), why.id.0.short());
    if let Some(obstacle) = &why.obstacle {
        head += &format!("why: {}\n", sentence(&obstacle.why));
        if !obstacle.remedy.is_empty() {
            head += &format!("try: {}\n", sentence(&obstacle.remedy));
        }
    }
    if why.evidence.is_empty() {
        return format!("{head}no events recorded for it yet\n");
    }
    // The evidence is what the user asked for, so it is wrapped and not cut.
    let mut table = Table::new(&[Column::new("SEEN"), Column::new("WHAT").folded()], style);
    for seen in &why.evidence {
        let at = format!("{} ago", ago(seen.at_ms, now_ms));
        table.row([at.into(), sentence(&seen.text).into()]);
    }
    format!("{head}\n{}", table.lines())
}

fn state(state: NodeState, style: TerminalStyle) -> Cell {
    let color = match state {
        NodeState::Alive => Color::Green,
        NodeState::Suspect => Color::Yellow,
        NodeState::Failed | NodeState::Unreachable => Color::Red,
        NodeState::Left | NodeState::Unknown => Color::Grey,
    };
    Cell::colored(style.word(vocabulary::presence(state), variant_name(state)), color)
}

fn link_color(link: LinkPhase) -> Color {
    match link {
        LinkPhase::Up => Color::Green,
        LinkPhase::Connecting => Color::Yellow,
        LinkPhase::Down => Color::Grey,
    }
}

#[cfg(test)]
mod tests;
