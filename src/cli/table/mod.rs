//! Formats answers as tables: this node first, then the others.
//!
//! PURE: answers and the time in, text out. All text of peers goes through [`escape`].

mod backups;
mod conflicts;
mod conversations;
mod deliveries;
mod devices;
mod files;
mod folder_sharing;
mod folders;
mod forwards;
mod health;
mod history;
mod layout;
mod letters;
mod listing;
mod members;
mod replicas;
mod route;
mod vocabulary;

use std::collections::BTreeMap;

pub use conflicts::{conflict, conflicts, resolved};
pub use conversations::{conversation, deleted};
pub use deliveries::{all_transfers, delivery_state, other_end};
pub use files::{
    eta, getting_names, moving_rate, percent, pieces, progress, rate, standing, transfers,
};
pub use folder_sharing::folder_members;
pub use folders::{by_name, folder, folder_details, folder_options, folders, reverted};
pub use forwards::{forwards, offers};
pub use health::{device_health, muted};
pub use history::{attribute_lacks, folder_log, found, local_time, restored, versions};
use kith_api::shapes::{
    Graph, Health, HexId, Link, LinkState, NodeState, Peer, Peers, Router, Status, Why,
};
use kith_base::text::variant_name;
use kith_mesh::peers::LinkPhase;
use kith_mesh::record::Direction;
use kith_text::program::KITH;
use kith_text::{escape, escape_to, quantity};
pub use layout::{Cell, Color, Column, Table, fit, fold, painted};
pub use letters::{
    empty, inbox, letter, letters, plain_inbox, pushed, recipient, relays, sent, turned,
};
pub use listing::{ListingTable, freed};
pub use members::{invitations, members, removal, removal_plan, validity};
pub use replicas::{hosted_policy, hosted_replicas, inherited, replica_results};
pub use route::{path, ping};
pub use vocabulary::{activity, connection, device_state, reach};

pub use self::backups::{backups, backups_json};
use super::terminal_style::TerminalStyle;

/// Maximum width of a sentence in a cell, in columns.
const SENTENCE_COLUMNS_MAX: usize = 1000;
/// Minimum width of a node: one letter of its label, `…` and its id.
const NODE_MIN: usize = 13;
/// Maximum number of addresses per node.
const ADDRS_SHOWN_MAX: usize = 2;

/// Whether the counter counts normal events. A piped status only shows counters of unusual events; the metrics have all.
fn is_usual(counter: &str) -> bool {
    [
        "carried_",
        "dials_",
        "links_up_",
        "links_down_",
        "links_broken",
        "handshakes_failed",
        "sighted",
        "verdicts_",
    ]
    .iter()
    .any(|usual| counter.starts_with(usual))
}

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

pub fn status(
    status: &Status,
    summary: &[(&str, String)],
    now_ms: u64,
    style: TerminalStyle,
) -> String {
    let mut table = Table::pairs(style);
    let mut row = |key: &str, value: String| table.pair(key, value);
    for (key, value) in summary {
        row(key, value.clone());
    }
    if status.unknown_devices > 0 {
        let devices = quantity(status.unknown_devices as u64, "device");
        row("health", format!("unknown for {devices} ({KITH} status NAME)"));
    }
    row("version", escape(&status.version));
    row("uptime", age(status.uptime_s * 1000));
    row("listening", join(status.listen.iter().map(ToString::to_string), "nowhere"));
    row("state", status.state_dir.as_deref().map_or("in memory only".into(), sentence));
    // For people, the row of devices says this.
    if !style.is_for_people() {
        row("network", nodes_and_links(status));
    }
    if status.low_power {
        row("power", "low-power mode".into());
    }
    if let Some(router) = &status.router {
        row("router", router_port(router));
    }
    let counters = status.counters.iter().filter(|_| !style.is_for_people());
    for (name, count) in counters.filter(|(name, n)| **n > 0 && !is_usual(name)) {
        row(&escape(name), count.to_string());
    }
    format!("{}{}", headline(status, now_ms, style), table.lines())
}

/// Whether the router forwards a port to this node; if not, why.
fn router_port(router: &Router) -> String {
    let addr = router.addr;
    match (router.public, &router.why) {
        (Some(public), _) => format!("{addr} forwards {public} to this node"),
        (None, Some(why)) => format!("{addr} forwards no port: {}", sentence(why)),
        (None, None) => format!("{addr} forwards no port"),
    }
}

pub fn peers(status: &Status, peers: &Peers, now_ms: u64, style: TerminalStyle) -> String {
    let reach = style.word(reach(status), nodes_and_links(status));
    let head =
        format!("{}{reach}, up {}\n", headline(status, now_ms, style), age(status.uptime_s * 1000));
    if peers.peers.is_empty() {
        let others = style.word("other devices", "peers");
        return format!("{head}\nno {others} yet; run {KITH} invite to add a device\n");
    }
    if style.is_for_people() {
        return format!("{head}\n{}", devices::devices(&peers.peers, now_ms, style));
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
    let head = format!("{} ({}) is {state}\n", label(&why.label), why.id.0.short());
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

/// This node and the health of the network, with its problems.
fn headline(status: &Status, now_ms: u64, style: TerminalStyle) -> String {
    let word = match status.health {
        Health::Ok => painted("ok", "32", style),
        Health::Degraded => painted("degraded", "31", style),
    };
    let problems = health::problems(&status.problem_list, now_ms);
    format!("{} ({}) is {word}\n{problems}", label(&status.label), status.id.0.short())
}

/// How much of the network can be reached, as scripts read it.
fn nodes_and_links(status: &Status) -> String {
    let count = |n: usize, one: &str| match n {
        1 => format!("1 {one}"),
        n => format!("{n} {one}s"),
    };
    format!("{} alive, {}", count(status.nodes_alive, "node"), count(status.links, "link"))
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

fn label(label: &str) -> String {
    if label.is_empty() { "-".into() } else { escape(label) }
}

/// A node in a sentence: `bob (3f2a91bc)`. Includes the id, because labels are not unique.
fn name(graph: &Graph, id: HexId) -> String {
    let node = graph.nodes.iter().find(|node| node.id == id);
    match node.map(|node| node.label.as_str()) {
        None | Some("") => id.0.short(),
        Some(label) => format!("{} ({})", escape(label), id.0.short()),
    }
}

/// A node in a table. The id remains visible when the label is cut.
fn node(label: &str, id: HexId) -> Cell {
    match label {
        "" => Cell::with_tail("", id.0.short()),
        label => Cell::with_tail(escape(label), format!(" ({})", id.0.short())),
    }
}

/// A node in a table, looked up in the graph.
fn known(graph: &Graph, id: HexId) -> Cell {
    let found = graph.nodes.iter().find(|node| node.id == id);
    node(found.map_or("", |node| &node.label), id)
}

/// Escapes a path or a sentence, which may be longer than a label.
pub fn sentence(text: &str) -> String {
    escape_to(text, SENTENCE_COLUMNS_MAX)
}

/// The same for a path in a folder, with the bytes that its placeholders stand for.
pub fn folder_path(path: &str) -> String {
    let mut text = String::new();
    for chunk in kith_pieces::names::real_path(path).utf8_chunks() {
        text += chunk.valid();
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    sentence(&text)
}

fn join(parts: impl Iterator<Item = String>, nothing: &str) -> String {
    let text = parts.collect::<Vec<_>>().join(", ");
    if text.is_empty() { nothing.into() } else { text }
}

/// A round-trip time in milliseconds; `-` if not measured.
pub fn rtt(rtt_us: u32) -> String {
    if rtt_us == 0 { "-".into() } else { milliseconds(rtt_us.into()) }
}

fn milliseconds(us: u64) -> String {
    format!("{}.{:02}", us / 1000, us % 1000 / 10)
}

/// The time since an event; `-` if it never happened.
pub fn ago(then_ms: u64, now_ms: u64) -> String {
    if then_ms == 0 { "-".into() } else { age(now_ms.saturating_sub(then_ms)) }
}

/// A duration in its largest unit.
pub fn age(ms: u64) -> String {
    match ms / 1000 {
        s @ 0..120 => format!("{s} s"),
        s @ 120..7_200 => format!("{} min", s / 60),
        s @ 7_200..172_800 => format!("{} h", s / 3_600),
        s => format!("{} d", s / 86_400),
    }
}

#[cfg(test)]
mod tests;
