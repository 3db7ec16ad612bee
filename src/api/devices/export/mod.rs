//! Exports the graph to other formats: d2, dot, mermaid, SVG.
//!
//! All functions are pure. Labels come from other nodes, so each label goes through [`tame`] and then through the
//! quoting of the format. The output is therefore always valid, and a label cannot change its structure.

pub(crate) mod svg;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use kith_base::text::variant_name;
use kith_mesh::NodeId;
use kith_mesh::view::{LinkView, NodeState, NodeView, View};
use kith_text::{COLUMNS_MAX, tame};

pub use self::svg::svg;

/// Maximum number of links that Mermaid draws with its default settings (`maxEdges`).
pub const MERMAID_LINKS_MAX: usize = 500;
/// Maximum number of characters of a diagram that Mermaid reads with its default settings (`maxTextSize`).
pub const MERMAID_CHARS_MAX: usize = 50_000;

/// The display name of a node, safe to print: its label or short id. Backslashes are not doubled, since
/// this is no terminal output.
fn name(node: &NodeView) -> String {
    if node.card.label.is_empty() { node.id.short() } else { tame(&node.card.label, COLUMNS_MAX) }
}

/// The port of the node's first address; `-` if it has none.
fn port(node: &NodeView) -> String {
    node.card.addrs.first().map_or_else(|| "-".into(), |addr| addr.port().to_string())
}

/// Whether a node is online.
fn is_there(node: &NodeView) -> bool {
    matches!(node.state, NodeState::Alive | NodeState::Suspect)
}

/// The online nodes and their links, in the format of the older system area-net: `id: label \n (port)` and `a -> b:
/// RTT` (microseconds). The format has no states, so offline nodes are left out.
pub fn d2(view: &View) -> String {
    let mut out = String::new();
    for node in view.alive() {
        let label = format!("{} \\n ({})", d2_text(&name(node)), port(node));
        let plain = d2_is_plain(&name(node));
        let quote = if plain { "" } else { "\"" };
        let _ = writeln!(out, "{}: {quote}{label}{quote}", node.id);
    }
    for link in &view.links {
        let _ = writeln!(out, "{} -> {}: {}", link.from, link.to, link.rtt_us);
    }
    out
}

/// Whether d2 accepts the text without quotes.
fn d2_is_plain(text: &str) -> bool {
    text.starts_with(char::is_alphanumeric)
        && text.chars().all(|c| c.is_alphanumeric() || matches!(c, ' ' | '_' | '.'))
}

/// Escapes text for double quotes in d2. Plain text is unchanged.
fn d2_text(text: &str) -> String {
    let mut quoted = String::new();
    for c in text.chars() {
        if matches!(c, '"' | '\\' | '$') {
            quoted.push('\\');
        }
        quoted.push(c);
    }
    quoted
}

/// The whole graph for Graphviz. Offline nodes are grey, half-open links dashed.
pub fn dot(view: &View) -> String {
    let mut out = String::from("digraph kith {\n");
    for node in &view.nodes {
        let quoted = dot_text(&name(node));
        let style = if is_there(node) { "" } else { ", style=dashed, color=gray" };
        let state = variant_name(node.state);
        let port = port(node);
        let _ = writeln!(
            out,
            "  \"{}\" [label=\"{quoted}\\n({port})\", tooltip=\"{state}\"{style}];",
            node.id
        );
    }
    for link in &view.links {
        let style = if link.confirmed { "" } else { ", style=dashed" };
        let _ = writeln!(
            out,
            "  \"{}\" -> \"{}\" [label=\"{}\"{style}];",
            link.from, link.to, link.rtt_us
        );
    }
    out.push_str("}\n");
    out
}

/// Escapes text for double quotes in DOT. Graphviz decodes HTML entities there, so `&` must be escaped too.
fn dot_text(text: &str) -> String {
    text.replace('&', "&amp;").replace('\\', "\\\\").replace('"', "\\\"")
}

/// The graph for Mermaid. Offline nodes are dashed, half-open links dotted.
///
/// Mermaid refuses diagrams with more than [`MERMAID_LINKS_MAX`] links or [`MERMAID_CHARS_MAX`] characters,
/// and only the surrounding page can raise these limits. So the least important links and nodes are left
/// out, and a comment says so.
pub fn mermaid(view: &View) -> String {
    let all = mermaid_whole(view);
    if mermaid_takes(&all) {
        return all;
    }
    let ranked = by_weight(view);
    let (mut fits, mut most) = (0, ranked.len());
    while fits + 1 < most {
        let half = fits.midpoint(most);
        match mermaid_takes(&mermaid_of(view, &ranked, half)) {
            true => fits = half,
            false => most = half,
        }
    }
    mermaid_of(view, &ranked, fits)
}

/// Whether a diagram is short enough for Mermaid, which counts UTF-16 units.
fn mermaid_takes(text: &str) -> bool {
    text.encode_utf16().count() <= MERMAID_CHARS_MAX
}

/// All node ids in the order of their importance: online nodes first, and among them the nodes with the most links.
fn by_weight(view: &View) -> Vec<NodeId> {
    let mut links: BTreeMap<NodeId, usize> = BTreeMap::new();
    for end in view.links.iter().flat_map(|link| [link.from, link.to]) {
        *links.entry(end).or_default() += 1;
    }
    let mut nodes: Vec<&NodeView> = view.nodes.iter().collect();
    nodes.sort_by_key(|node| {
        (!is_there(node), Reverse(links.get(&node.id).copied().unwrap_or(0)), node.id)
    });
    nodes.into_iter().map(|node| node.id).collect()
}

/// The diagram of the first `most` nodes in `ranked`.
fn mermaid_of(view: &View, ranked: &[NodeId], most: usize) -> String {
    let drawn: BTreeSet<&NodeId> = ranked.iter().take(most).collect();
    let mut part = view.clone();
    part.nodes.retain(|node| drawn.contains(&node.id));
    part.links.retain(|link| drawn.contains(&link.from) && drawn.contains(&link.to));
    format!(
        "{}  %% {} of {} nodes are omitted, because Mermaid reads {MERMAID_CHARS_MAX} characters at most; \
         dot, svg and json are complete\n",
        mermaid_whole(&part),
        ranked.len() - drawn.len(),
        ranked.len()
    )
}

fn mermaid_whole(view: &View) -> String {
    let mut out = String::from("graph LR\n");
    let place = |id: &NodeId| view.nodes.binary_search_by(|n| n.id.cmp(id)).ok();
    for (i, node) in view.nodes.iter().enumerate() {
        let _ = writeln!(out, "  n{i}[\"{}<br/>({})\"]", mermaid_text(&name(node)), port(node));
    }
    let ends = |link: &LinkView| Some((place(&link.from)?, place(&link.to)?));
    let links: Vec<_> = view.links.iter().filter_map(|link| Some((link, ends(link)?))).collect();
    let drawn = most_needed(&links, view.nodes.len());
    if drawn.len() < links.len() {
        let _ = writeln!(
            out,
            "  %% {} of {} links are omitted, because Mermaid draws {MERMAID_LINKS_MAX} at most; d2, dot, svg \
             and json are complete",
            links.len() - drawn.len(),
            links.len()
        );
    }
    for (link, (from, to)) in drawn.into_iter().filter_map(|at| links.get(at)) {
        let arrow = if link.confirmed { "-->" } else { "-.->" };
        let _ = writeln!(out, "  n{from} {arrow}|{}| n{to}", link.rtt_us);
    }
    out.push_str("  classDef gone stroke-dasharray: 4,color:#666\n");
    for (i, _) in view.nodes.iter().enumerate().filter(|(_, n)| !is_there(n)) {
        let _ = writeln!(out, "  class n{i} gone");
    }
    out
}

/// Chooses at most [`MERMAID_LINKS_MAX`] links, and returns their indexes in order. Links that keep the network
/// connected are chosen first, then confirmed links with short round trips.
fn most_needed(links: &[(&LinkView, (usize, usize))], nodes: usize) -> Vec<usize> {
    let mut order: Vec<usize> = (0..links.len()).collect();
    if links.len() <= MERMAID_LINKS_MAX {
        return order;
    }
    let cost = |at: &usize| {
        links.get(*at).map(|(link, _)| (!link.confirmed, link.rtt_us == 0, link.rtt_us))
    };
    order.sort_by_key(cost);
    // Kruskal's algorithm: a link is needed if it joins two components.
    let mut part: Vec<usize> = (0..nodes).collect();
    let (mut needed, spare): (Vec<usize>, Vec<usize>) = order.into_iter().partition(|at| {
        let Some((_, (from, to))) = links.get(*at) else { return false };
        let (from, to) = (root(&mut part, *from), root(&mut part, *to));
        if let Some(above) = part.get_mut(from) {
            *above = to;
        }
        from != to
    });
    needed.extend(spare);
    needed.truncate(MERMAID_LINKS_MAX);
    needed.sort_unstable();
    needed
}

/// The root of the component that contains `node`, with path halving.
fn root(part: &mut [usize], mut node: usize) -> usize {
    while let Some(above) = part.get(node).copied().filter(|above| *above != node) {
        let next = part.get(above).copied().unwrap_or(above);
        if let Some(entry) = part.get_mut(node) {
            *entry = next;
        }
        node = next;
    }
    node
}

/// Escapes text for Mermaid. Each character except letters, digits and blanks becomes a numeric entity, the only kind
/// that Mermaid supports.
fn mermaid_text(text: &str) -> String {
    let mut quoted = String::new();
    for c in text.chars() {
        if c.is_alphanumeric() || c == ' ' {
            quoted.push(c);
        } else {
            let _ = write!(quoted, "#{};", u32::from(c));
        }
    }
    quoted
}

#[cfg(test)]
mod tests;
