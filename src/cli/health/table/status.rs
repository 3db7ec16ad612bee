//! Formats the status of this device.
//!
//! PURE.

use kith_api::shapes::{Health, Router, Status};
use kith_text::program::KITH;
use kith_text::{escape, quantity};

use crate::cli::base::layout::{Table, painted};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::{age, join, label, sentence};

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

/// This node and the health of the network, with its problems.
pub fn headline(status: &Status, now_ms: u64, style: TerminalStyle) -> String {
    let word = match status.health {
        Health::Ok => painted("ok", "32", style),
        Health::Degraded => painted("degraded", "31", style),
    };
    let problems = super::problems(&status.problem_list, now_ms);
    format!("{} ({}) is {word}\n{problems}", label(&status.label), status.id.0.short())
}

/// How much of the network can be reached, as scripts read it.
pub fn nodes_and_links(status: &Status) -> String {
    let count = |n: usize, one: &str| match n {
        1 => format!("1 {one}"),
        n => format!("{n} {one}s"),
    };
    format!("{} alive, {}", count(status.nodes_alive, "node"), count(status.links, "link"))
}
