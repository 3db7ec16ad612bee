//! Metrics of the network: all nodes and links from the graph, and this node's own links from the registry.

use kith_actors::messages::PeerRow;
use kith_base::text::variant_name;
use kith_core::wire::Lane;
use kith_mesh::peers::LinkPhase;
use kith_mesh::plumtree::PlumtreeCounters;
use kith_mesh::record::Direction;
use kith_mesh::view::{NodeState, View};
use kith_net::counters::{ByLane, LinkCounters};
use kith_text::escape;

use super::Scrape;
use super::sheet::{CounterFamily, Labels, MetricSheet, bytes, one, plain, seconds, several};
use crate::base::context::ApiContext;

/// Maximum number of own links that are reported with their round-trip time. The longest round-trip time of all own
/// links is always reported.
pub(super) const LINKS_MAX: usize = 256;
/// Number of digits of a peer's id in a metric label. The usual 8 digits could be forged, so that two peers would look
/// like one.
pub(super) const PEER_DIGITS: usize = 16;

const STATES: [NodeState; 5] = [
    NodeState::Alive,
    NodeState::Suspect,
    NodeState::Failed,
    NodeState::Unreachable,
    NodeState::Left,
];
const LANES: [(Lane, &str); 3] =
    [(Lane::Urgent, "urgent"), (Lane::Normal, "normal"), (Lane::Bulk, "bulk")];

/// The counters of [`kith_mesh::peers`].
const COUNTED: [CounterFamily; 14] = [
    one(plain("carried_dials", "Relayed connection attempts"), "carried_dials_begun"),
    several(
        plain("carried_links", "Relayed connections opened and closed"),
        "event",
        &[("up", "carried_links_up"), ("down", "carried_links_down")],
    ),
    one(plain("dials", "Connection attempts"), "dials_begun"),
    several(
        plain("dials_failed", "Connection attempts that ended before the peer authenticated"),
        "reason",
        &[
            ("refused", "dials_failed_refused"),
            ("timeout", "dials_failed_timeout"),
            ("lost", "dials_failed_lost"),
            ("said_no", "dials_failed_said_no"),
            ("identity", "dials_failed_identity"),
            ("broken", "dials_failed_broken"),
        ],
    ),
    several(
        plain("links_up", "Connections established, by direction"),
        "direction",
        &[("in", "links_up_in"), ("out", "links_up_out")],
    ),
    several(
        plain("links_down", "Connections closed"),
        "reason",
        &[
            ("left", "links_down_left"),
            ("gone", "links_down_gone"),
            ("lost", "links_down_lost"),
            ("silent", "links_down_silent"),
            ("closed", "links_down_closed"),
        ],
    ),
    one(
        plain(
            "links_broken",
            "Broken connections that were retried immediately, successfully or not",
        ),
        "links_broken",
    ),
    one(
        plain("links_surplus", "Connections closed as unneeded in a partial mesh"),
        "links_surplus",
    ),
    several(
        plain("links_refused", "Identified peers that were refused"),
        "reason",
        &[("denied", "links_denied"), ("full", "links_refused_full")],
    ),
    several(
        plain("verdicts", "Heartbeat timeouts, by whether other nodes could still reach the peer"),
        "verdict",
        &[("silent", "verdicts_silent"), ("vouched", "verdicts_vouched")],
    ),
    one(
        plain("handshakes_failed", "Incoming connections that ended before the peer authenticated"),
        "handshakes_failed",
    ),
    one(
        plain("handshakes_evicted", "Incoming handshakes evicted to make room for newer ones"),
        "handshakes_evicted",
    ),
    one(
        plain("connections_refused", "Connections over the per-address limit"),
        "connections_refused",
    ),
    one(plain("sightings", "mDNS announcements seen"), "sighted"),
];

pub(super) fn add_to(sheet: &mut MetricSheet, context: &ApiContext, seen: &Scrape) {
    graph(sheet, &seen.view);
    if let Some(rows) = &seen.peers {
        links(sheet, rows);
    }
    if let Some(status) = &seen.status {
        let about = "Handshakes in progress, in both directions";
        sheet.gauge(plain("handshakes", about), status.handshakes as f64);
        sheet.counted(COUNTED, &status.counters);
    }
    traffic(sheet, &context.facts.tally);
}

fn graph(sheet: &mut MetricSheet, view: &View) {
    let nodes = |state| view.nodes.iter().filter(|node| node.state == state).count() as f64;
    sheet.gauges(
        plain("nodes", "Known nodes, including this one"),
        "state",
        STATES.map(|state| (variant_name(state), nodes(state))),
    );
    let links = |confirmed| view.links.iter().filter(|l| l.confirmed == confirmed).count() as f64;
    sheet.gauges(
        plain("graph_links", "Links in the whole network, by whether both ends report them"),
        "state",
        [("confirmed", links(true)), ("half-open", links(false))],
    );
    let about = "Last change of the topology, Unix time";
    sheet.gauge(seconds("graph_changed_timestamp", about), view.changed_ms as f64 / 1000.0);
}

fn links(sheet: &mut MetricSheet, rows: &[PeerRow]) {
    let count = |such: &dyn Fn(&&PeerRow) -> bool| rows.iter().filter(such).count() as f64;
    let direct = |r: &&PeerRow| r.link == LinkPhase::Up && r.carriers.is_empty();
    let up = |dir| move |r: &&PeerRow| direct(r) && r.direction == Some(dir);
    sheet.gauges(
        plain("links", "This node's connections, by direction"),
        "direction",
        [("in", count(&up(Direction::In))), ("out", count(&up(Direction::Out)))],
    );
    let about = "This node's relayed connections";
    sheet.gauge(plain("links_over_others", about), count(&|r| !r.carriers.is_empty()));
    let about = "Peers that are connecting or in the handshake";
    sheet.gauge(plain("peers_connecting", about), count(&|r| r.link == LinkPhase::Connecting));
    sheet.gauge(plain("peers_pinned", "Pinned nodes"), count(&|r| r.pinned));
    sheet.gauge(plain("peers_banned", "Banned nodes"), count(&|r| r.banned));
    let about = "Peers and addresses with a connection problem; see kith peers";
    sheet.gauge(plain("peers_with_problem", about), count(&|r| r.problem.is_some()));
    let measured = || {
        let up = rows.iter().filter(|row| row.link == LinkPhase::Up);
        up.filter_map(|row| Some((row, f64::from(row.rtt_us?) / 1e6)))
    };
    let one = |(row, rtt): (&PeerRow, f64)| {
        let id = row.id.map(|id| id.to_string()).unwrap_or_default();
        let peer = id.chars().take(PEER_DIGITS).collect();
        let labels: Labels = vec![("peer", peer), ("label", escape(&row.label))];
        (labels, rtt)
    };
    let about = "Estimated round-trip time of a connection";
    sheet.gauges_of(seconds("link_rtt", about), measured().take(LINKS_MAX).map(one));
    let longest = measured().map(|(_, rtt)| rtt).fold(0.0, f64::max);
    sheet.gauge(
        seconds("link_rtt_max", "Highest estimated round-trip time of this node's connections"),
        longest,
    );
}

fn traffic(sheet: &mut MetricSheet, tally: &LinkCounters) {
    let direction = |word: &str| vec![("direction", word.to_owned())];
    let about = "Bytes on the wire to and from other nodes, including encryption and handshakes";
    let both = [(direction("in"), tally.bytes_in.now()), (direction("out"), tally.bytes_out.now())];
    sheet.counters_of(bytes("link", about), both);
    let lanes = |of: &ByLane, word: &str| {
        let lane = |(lane, name): (Lane, &str)| {
            let mut labels = direction(word);
            labels.push(("lane", name.to_owned()));
            (labels, of.of(lane).now())
        };
        LANES.map(lane)
    };
    let about = "Frames on connections, by priority lane";
    let both = [lanes(&tally.frames_in, "in"), lanes(&tally.frames_out, "out")];
    sheet.counters_of(plain("link_frames", about), both.into_iter().flatten());
    let about = "Frames dropped because their lane was full";
    let refused = |(lane, name): (Lane, &str)| {
        (vec![("lane", name.to_owned())], tally.frames_refused.of(lane).now())
    };
    sheet.counters_of(plain("link_frames_refused", about), LANES.map(refused));
    let about = "Frames that were skipped, because only a later version knows them";
    sheet.counter(plain("link_frames_unknown", about), tally.frames_unknown.now());
    sheet.counter(bytes("carried", "Bytes relayed for other nodes"), tally.carried_bytes.now());
    let about = "Rejected node records: conflicting, over a peer's budget, or over capacity";
    sheet.counter(plain("records_dropped", about), tally.records_dropped.now());
    tree(sheet, *tally.tree.lock());
}

/// Adds the metrics of the broadcast tree, which large networks use to spread records.
fn tree(sheet: &mut MetricSheet, tree: PlumtreeCounters) {
    let arrival = |word: &str| vec![("arrival", word.to_owned())];
    let about = "Gossip messages pushed by neighbors, by whether they were duplicates";
    let both = [(arrival("first"), tree.firsts), (arrival("duplicate"), tree.duplicates)];
    sheet.counters_of(plain("news_pushed", about), both);
    let about = "Total hops travelled by new gossip messages";
    sheet.counter(plain("news_hops", about), tree.hops);
    let about = "Most hops travelled by one gossip message";
    sheet.gauge(plain("news_hops_max", about), tree.hops_max.into());
    let about = "Gossip ids announced to neighbors instead of the full message";
    sheet.counter(plain("news_named", about), tree.names);
    let about = "Gossip messages requested because they were announced but not received";
    sheet.counter(plain("news_grafted", about), tree.grafts);
    let about = "Links pruned from the broadcast tree because they delivered duplicates";
    sheet.counter(plain("news_links_pruned", about), tree.prunes);
    let about = "Gossip messages and ids dropped over capacity or quota, and left to anti-entropy";
    sheet.counter(plain("news_crowded", about), tree.crowded);
}
