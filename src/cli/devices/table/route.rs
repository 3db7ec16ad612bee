//! Formats routes and round-trip times.

use kith_api::shapes::{Graph, HexId, Link, LinkState, Path, Ping, Step};
use kith_text::typed::name_part;
use kith_text::{escape, escape_to};

use crate::cli::base::layout::{Cell, Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::{NODE_MIN, known, milliseconds, name, rtt};

const STEPS: [Column; 3] =
    [Column::new("TO").cut(NODE_MIN), Column::new("RTT ms"), Column::new("GRAPH ms").spare(0)];
/// Maximum length of a reason in characters.
const REASON_MAX: usize = 200;

/// `node path`: the expected route, and the actual one if the probe returned.
pub fn path(path: &Path, graph: &Graph, style: TerminalStyle) -> String {
    let expected = match path.rtt_us {
        Some(us) => format!("{} ms", milliseconds(us)),
        None => "not measured yet".into(),
    };
    if path.hops.is_empty() {
        return format!("{}\nthat is this node\n", name(graph, graph.me));
    }
    let Some(walk) = &path.walk else {
        return format!("{}\n{}, {expected}\n", chain(graph, &path.hops), hops(path.hops.len()));
    };
    let walked: Vec<HexId> = walk.hops.iter().map(|step| step.id).collect();
    let (steps, mut head) = match (walk.rtt_us, &walk.problem) {
        (Some(us), None) => {
            let took = format!("{} ms measured", milliseconds(us));
            let (way, hops) = (chain(graph, &walked), hops(walked.len()));
            let same = format!("{way}\n{hops}, {took}, {expected} estimated\n");
            let other = || {
                let best = chain(graph, &path.hops);
                format!("{way}\n{hops}, {took}\nbest known route: {best}, {expected}\n")
            };
            let head = if walked == path.hops { same } else { other() };
            (walk.hops.clone(), head)
        }
        (_, problem) => {
            let why = escape_to(problem.as_deref().unwrap_or("no reply"), REASON_MAX);
            let (way, hops) = (chain(graph, &path.hops), hops(path.hops.len()));
            let head =
                format!("{way}\n{hops}, {expected} estimated; the probe did not return: {why}\n");
            (path.hops.iter().map(|id| Step { id: *id, rtt_us: 0 }).collect(), head)
        }
    };
    let mut table = Table::new(&STEPS, style);
    let mut from = graph.me;
    for Step { id, rtt_us } in steps {
        table.row([
            known(graph, id),
            Cell::number(rtt(rtt_us)),
            Cell::number(rtt_in_graph(graph, from, id).map_or("-".into(), rtt)),
        ]);
        from = id;
    }
    head += "\n";
    head + &table.lines()
}

/// `node ping`; `who` is the name as typed.
pub fn ping(who: &str, ping: &Ping) -> String {
    let took = milliseconds(ping.rtt_us.into());
    let over = match ping.hops {
        0 | 1 => String::new(),
        n => format!(" over {}", hops(n)),
    };
    format!("{} ({}) replied in {took} ms{over}\n", escape(name_part(who)), ping.id.0.short())
}

/// The nodes on a route, starting with this one.
fn chain(graph: &Graph, hops: &[HexId]) -> String {
    let way = std::iter::once(graph.me).chain(hops.iter().copied());
    way.map(|id| name(graph, id)).collect::<Vec<_>>().join(" -> ")
}

fn hops(n: usize) -> String {
    if n == 1 { "1 hop".into() } else { format!("{n} hops") }
}

/// The round-trip time of the link between two nodes in the graph.
fn rtt_in_graph(graph: &Graph, a: HexId, b: HexId) -> Option<u32> {
    let between = |l: &&Link| (l.from, l.to) == (a, b) || (l.from, l.to) == (b, a);
    let mut links = graph.links.iter().filter(|l| l.state == LinkState::Confirmed);
    links.find(between).map(|l| l.rtt_us)
}
