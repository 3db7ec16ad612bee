//! Checks of the daemon: whether it answers, its version, its problems and those of its peers.

use kith_api::shapes::Peer;
use kith_health::Kind;
use kith_mesh::peers::DiscoveryState;
use kith_text::program::KITH;

use super::{failed, few, ok, problems, warning};
use crate::cli::base::error::Exit;
use crate::cli::base::words::ago;
use crate::cli::doctor::Check;
use crate::cli::doctor::facts::{DaemonAnswer, DaemonFacts, Facts, StateFacts};

pub(super) fn checks(facts: &Facts, out: &mut Vec<Check>) {
    match &facts.daemon {
        DaemonAnswer::Silent { exit, why, remedy } => silent(facts, *exit, why, remedy, out),
        DaemonAnswer::Answers(answers) => {
            let status = &answers.status;
            let pid = answers.pid.map_or(String::new(), |pid| format!(", pid {pid}"));
            let label = if status.label.is_empty() { "it" } else { &status.label };
            out.push(ok(
                "daemon",
                format!("{label} ({}) is running on {}{pid}", status.id.0.short(), answers.addr),
            ));
            version(&facts.program, &status.version, out);
            problems::checks(status, out);
            peers(answers, facts.now_ms, out);
        }
    }
}

fn silent(facts: &Facts, exit: Exit, why: &str, remedy: &str, out: &mut Vec<Check>) {
    let state = facts.state.as_ref();
    if let Some(pid) = state.and_then(|state| state.held_by) {
        let what = format!("process {pid} holds the state directory but is not responding: {why}");
        out.push(failed(
            "daemon",
            what,
            format!(
                "check its log; stop it with {}, then start it again",
                kith_os::shell::kill(pid)
            ),
        ));
        return;
    }
    // If the state directory belongs to another user, a daemon may run there although this user cannot find it.
    let unseen = state.is_some_and(StateFacts::is_foreign);
    out.push(match (exit, state.and_then(|state| state.addr.as_ref())) {
        (Exit::NoDaemon, Some(addr)) => warning(
            "daemon",
            format!("not running: nothing responds on its last address, {addr}"),
            remedy,
        ),
        (Exit::NoDaemon, None) if unseen => warning("daemon", why, remedy),
        (Exit::NoDaemon, None) => warning("daemon", format!("not running: {why}"), remedy),
        (Exit::Usage, _) => warning("daemon", why, remedy),
        _ => failed("daemon", why, remedy),
    });
}

fn version(program: &str, daemon: &str, out: &mut Vec<Check>) {
    out.push(match program == daemon {
        true => ok("version", format!("kith {program}")),
        false => warning(
            "version",
            format!("the daemon is kith {daemon}, this program is {program}"),
            format!("{KITH} restart"),
        ),
    });
}

fn peers(answers: &DaemonFacts, now_ms: u64, out: &mut Vec<Check>) {
    if answers.is_removed {
        // The check of its health says how to join again.
        return out.push(warning("peers", "none, because this device is no longer a member", ""));
    }
    let status = &answers.status;
    let own = Vec::from_iter(status.problem_list.iter().filter(|one| one.device.id == status.id));
    let lists = |kind: Kind| own.iter().any(|problem| problem.kind == kind.name());
    // The list of problems has the addresses that fail, and the refusals.
    let is_news = |peer: &&Peer| match &peer.problem {
        Some(_) if peer.id.is_none() && lists(Kind::Seed) => false,
        Some(_) if peer.refused && lists(Kind::Refused) => false,
        Some(problem) => !status.problems.contains(problem),
        None => false,
    };
    let offline: Vec<&Peer> = answers.members().filter(|peer| !peer.is_online()).collect();
    let troubled = answers.peers.peers.iter().filter(is_news);
    // Dials to a device that is off fail, so they are no problem of their own.
    let troubled: Vec<&Peer> = troubled.filter(|peer| !offline.contains(peer)).collect();
    // A node that was just linked may still be missing in the graph, so the larger of the two numbers counts.
    let there = match status.nodes_alive.saturating_sub(1).max(status.links) {
        0 => None,
        1 => Some("1 other device".to_owned()),
        others => Some(format!("{others} other devices")),
    };
    out.push(match (there, status.links) {
        (None, 0) if !offline.is_empty() => warning("peers", "no other device is online", ""),
        (None, 0) => ok("peers", format!("no other devices yet; {KITH} invite adds a device")),
        (Some(there), 0) => warning(
            "peers",
            format!("{there}, but none is connected"),
            format!("{KITH} devices shows why"),
        ),
        (there, links) => {
            ok("peers", format!("{}, {links} connected directly", there.unwrap_or_default()))
        }
    });
    host_names(answers, out);
    offline_members(&offline, status.links == 0, answers.status.global_discovery, now_ms, out);
    let indirect: Vec<&Peer> =
        answers.peers.peers.iter().filter(|peer| peer.indirect.is_some()).collect();
    if !indirect.is_empty() {
        let names = indirect.iter().map(|peer| match peer.label.is_empty() {
            true => peer.id.map_or_else(String::new, |id| id.0.short()),
            false => peer.label.clone(),
        });
        let names: Vec<String> = names.take(3).collect();
        let more = match indirect.len().saturating_sub(names.len()) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let what =
            format!("{}{more} cannot be reached directly, so traffic is relayed", names.join(", "));
        out.push(ok("peers", what));
    }
    few(
        &troubled,
        |peer| {
            let who = match peer.id {
                Some(id) if peer.label.is_empty() => id.0.short(),
                Some(id) => format!("{} ({})", peer.label, id.0.short()),
                None => peer.addr.map_or("one".into(), |addr| addr.to_string()),
            };
            let problem = peer.problem.as_deref().unwrap_or_default();
            let remedy = peer.id.map_or(String::new(), |id| format!("{KITH} why {}", id.0.short()));
            warning("peers", format!("{who}: {problem}"), remedy)
        },
        |more| {
            warning(
                "peers",
                format!("{more} more with problems"),
                format!("{KITH} devices lists them all"),
            )
        },
        out,
    );
}

/// The name of a device, with its host names if it has any.
fn with_hosts(peer: &Peer) -> String {
    match peer.hosts.is_empty() {
        true => peer.label.clone(),
        false => format!("{} ({})", peer.label, peer.hosts.join(", ")),
    }
}

/// Shows at which host names the online devices are dialled.
fn host_names(answers: &DaemonFacts, out: &mut Vec<Check>) {
    let online = answers.peers.peers.iter().filter(|peer| peer.is_online());
    let named: Vec<&Peer> = online.filter(|peer| !peer.hosts.is_empty()).collect();
    let describe = |peer: &&Peer| ok("peers", format!("{} is online", with_hosts(peer)));
    few(&named, describe, |more| ok("peers", format!("{more} more have host names")), out);
}

/// Lists the offline members. A device that is off looks like one that cannot be reached, so the remedy is for both.
fn offline_members(
    offline: &[&Peer],
    alone: bool,
    discovery: DiscoveryState,
    now_ms: u64,
    out: &mut Vec<Check>,
) {
    let report = |what: String| if alone { warning("peers", what, "") } else { ok("peers", what) };
    let describe = |peer: &&Peer| {
        let seen = match peer.since_ms {
            0 => "never seen".to_owned(),
            since_ms => format!("last seen {} ago", ago(since_ms, now_ms)),
        };
        let why = peer.problem.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
        report(format!("{} is offline, {seen}{why}", with_hosts(peer)))
    };
    few(offline, describe, |more| report(format!("{more} more devices are offline")), out);
    let refused = offline.iter().find(|peer| peer.refused);
    if let Some(peer) = refused {
        let what = format!("{} answers, but the connection is refused", peer.label);
        let remedy =
            "compare network.name, network.secret, the member list and bans on both devices";
        out.push(warning("peers", what, remedy));
    }
    // If nobody accepts this node, the cause is here and no address helps.
    if offline.iter().all(|peer| peer.refused) || alone && refused.is_some() {
        return;
    }
    let remedy = format!(
        "run {KITH} connect ADDRESS with the current address or host name of that device. If a home's address \
         changes often, give it a dynamic DNS name, and set network.controller.listen.advertise to NAME:PORT there"
    );
    out.push(match alone {
        true if discovery == DiscoveryState::Searching => {
            let remedy = format!("{KITH} why NAME says what it has found out about a device");
            warning("peers", "global discovery has not reached any of them", remedy)
        }
        true => {
            let remedy = format!(
                "if this device has left their network, one of them must be reachable from \
                 outside, by a forwarded port or a public address (docs/reach.md). \
                 Otherwise, {remedy}"
            );
            warning("peers", "if one is switched on, there is no route to it from here", remedy)
        }
        false => ok("peers", format!("if an offline device is switched on, {remedy}")),
    });
}
