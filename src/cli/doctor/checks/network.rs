//! Checks of the network: port, reachability, access, initial addresses and discovery.

use std::net::{IpAddr, SocketAddr};

use kith_api::shapes::{PortProblem, Router};
use kith_mesh::peers::{DiscoveryState, Nat};
use kith_os::inspect::{ListeningSocket, SocketOwner};
use kith_settings::Switch;

use super::{TOLD_MAX, failed, ok, warning};
use crate::cli::doctor::facts::{DaemonAnswer, DialResult, Facts, SeedResult};
use crate::cli::doctor::{Check, Outcome};

pub(super) fn checks(facts: &Facts, out: &mut Vec<Check>) {
    port(facts, out);
    reach(facts, out);
    nat(facts, out);
    trust(facts, out);
    proxy(facts, out);
    seeds(facts, out);
    ipv6(facts, out);
    mdns(facts, out);
    global_discovery(facts, out);
}

/// Whether the mesh only listens on a loopback address.
pub(super) fn only_here(facts: &Facts) -> bool {
    facts.values.listen.ip().to_canonical().is_loopback()
}

fn port(facts: &Facts, out: &mut Vec<Check>) {
    if let Some(problem) = &facts.listen_problem {
        let what = format!("the next start would fail: {problem}");
        return out.push(failed("port", what, "correct network.controller.listen.addr"));
    }
    let wanted = facts.values.listen;
    if let DaemonAnswer::Answers(answers) = &facts.daemon {
        let listens = &answers.status.listen;
        let there = |addr: &SocketAddr| {
            facts.listeners.as_ref().is_none_or(|all| all.iter().any(|l| l.addr == *addr))
        };
        let places: Vec<String> = listens.iter().map(ToString::to_string).collect();
        let places = places.join(", ");
        out.push(match listens.iter().all(there) && !listens.is_empty() {
            true => ok("port", format!("the daemon is listening on {places}")),
            false => failed(
                "port",
                format!("the daemon reports listening on {places}, but nothing is listening there"),
                "check its log, and restart it",
            ),
        });
        return;
    }
    if wanted.port() == 0 {
        out.push(ok("port", "a free port is chosen at startup"));
        return;
    }
    let Some(listeners) = &facts.listeners else {
        return out
            .push(ok("port", format!("cannot check whether {wanted} is free on this system")));
    };
    let held_by = facts.state.as_ref().and_then(|state| state.held_by);
    let taken = listeners.iter().find(|listener| is_in_the_way(listener.addr, wanted));
    out.push(match taken {
        None => ok("port", format!("{wanted} is free")),
        Some(ListeningSocket { holder: Some(holder), .. }) if Some(holder.pid) == held_by => {
            ok("port", format!("process {} is listening on {wanted}", holder.pid))
        }
        Some(listener) => {
            let other = wanted.port().checked_add(1).unwrap_or(1024);
            failed(
                "port",
                format!("{wanted} is in use by {}", called(listener.holder.as_ref())),
                format!("stop that program, or use -s network.controller.listen.port={other}"),
            )
        }
    });
}

fn called(holder: Option<&SocketOwner>) -> String {
    match holder {
        Some(SocketOwner { pid, name }) => format!("{name} (pid {pid})"),
        None => "another user's process".into(),
    }
}

/// Whether a socket that listens at `there` prevents listening at `wanted`.
fn is_in_the_way(there: SocketAddr, wanted: SocketAddr) -> bool {
    let (a, b) = (there.ip().to_canonical(), wanted.ip().to_canonical());
    // The unspecified IPv6 address also covers IPv4.
    let covers =
        |all: IpAddr, one: IpAddr| all.is_unspecified() && (all.is_ipv6() || one.is_ipv4());
    there.port() == wanted.port() && (a == b || covers(a, b) || covers(b, a))
}

fn reach(facts: &Facts, out: &mut Vec<Check>) {
    let values = &facts.values;
    if only_here(facts) && values.advertise.all().is_empty() {
        out.push(warning(
            "reach",
            format!(
                "{} is a loopback address, so no other device can connect to this node",
                values.listen.ip()
            ),
            "-s network.controller.listen.addr=::, unless all nodes are on this device",
        ));
        return;
    }
    let useless = |addr: &SocketAddr| addr.ip().is_loopback() || addr.ip().is_unspecified();
    if let Some(addr) = values.advertise.addrs().into_iter().find(useless) {
        let what = format!("the advertised address {addr} does not reach this node");
        out.push(failed("reach", what, "correct network.controller.listen.advertise"));
        return;
    }
    if let Some(host) = facts.unresolved.first() {
        let what = format!("the advertised name {host} does not resolve on this device");
        let remedy = "check network.controller.listen.advertise and the name's DNS record";
        return out.push(warning("reach", what, remedy));
    }
    if let Some(ip) = facts.unadvertised {
        let told = values.advertise.all().join(", ");
        let what = format!("the router's address is {ip} now, but this device advertises {told}");
        let remedy = "correct network.controller.listen.advertise or its DNS record, or remove it and use global_discovery";
        return out.push(warning("reach", what, remedy));
    }
    if let DaemonAnswer::Answers(answers) = &facts.daemon
        && let Some(addr) = answers.status.pinhole
    {
        out.push(ok(
            "reach",
            format!("reachable over IPv6 at {addr}, which the router's firewall allows"),
        ));
    }
    if let DaemonAnswer::Answers(answers) = &facts.daemon
        && let Some(router) = &answers.status.router
        && values.advertise.all().is_empty()
    {
        let port = answers.status.listen.first().map_or(values.listen.port(), SocketAddr::port);
        out.push(router_port(router, answers.status.nat, port));
        return;
    }
    out.push(match values.advertise.all() {
        [] if values.listen.ip().is_unspecified() => {
            ok("reach", "on all of this device's addresses, unless a firewall blocks them")
        }
        [] => ok("reach", format!("on {} only", values.listen.ip())),
        told => ok("reach", format!("the advertised address is {}", told.join(", "))),
    });
}

/// Whether the router prevents direct links with nodes behind other routers.
fn nat(facts: &Facts, out: &mut Vec<Check>) {
    if let DaemonAnswer::Answers(answers) = &facts.daemon
        && answers.status.nat == Nat::ChangesPorts
    {
        let what =
            "the router uses symmetric NAT, so traffic to devices behind other NATs is relayed";
        out.push(ok("reach", what));
    }
}

/// Whether nodes elsewhere can dial this node through the router, and what would help.
fn router_port(router: &Router, nat: Nat, port: u16) -> Check {
    let addr = router.addr;
    if let Some(public) = router.public {
        let what =
            format!("reachable from the internet at {public}, which the router {addr} forwards");
        return ok("reach", what);
    }
    let why = router.why.as_deref().unwrap_or("no reason given");
    let what =
        format!("not reachable from the internet: the router {addr} forwards no port ({why})");
    if nat == Nat::KeepsPorts {
        return ok("reach", format!("{what}, but hole punching can work"));
    }
    let remedy = match router.problem {
        Some(PortProblem::Private) => {
            "turn on global_discovery, ask your ISP for a public address, or run a publicly reachable node as a relay".into()
        }
        _ => format!(
            "enable PCP or UPnP on the router, or have it forward TCP port {port} to this device and set \
             network.controller.listen.advertise"
        ),
    };
    warning("reach", what, remedy)
}

fn trust(facts: &Facts, out: &mut Vec<Check>) {
    let values = &facts.values;
    out.push(match (values.secret, values.open, values.allowed) {
        (_, false, _) => ok("trust", "only pinned devices may connect"),
        (_, true, allowed @ 1..) => {
            ok("trust", format!("only the {allowed} devices in network.allow may connect"))
        }
        _ if matches!(&facts.daemon, DaemonAnswer::Answers(answers) if answers.has_member_list) => {
            ok("trust", "only devices on the member list may connect")
        }
        (true, ..) => ok("trust", "devices that know the network's secret may connect"),
        _ if only_here(facts) => ok("trust", "any node on this device may connect"),
        _ => warning(
            "trust",
            "any device that can reach the port and knows the network's name may connect",
            "set the same network.secret on all devices, or set network.trust = \"pinned-only\"",
        ),
    });
}

fn is_linked(facts: &Facts) -> bool {
    matches!(&facts.daemon, DaemonAnswer::Answers(answers) if answers.status.links > 0)
}

/// Whether the configured proxy answers, or whether the environment suggests that one is needed.
fn proxy(facts: &Facts, out: &mut Vec<Check>) {
    if let Some(proxy) = &facts.values.proxy {
        out.push(match &facts.proxy {
            Some(DialResult::Unknown(why) | DialResult::Failed(why)) => failed(
                "proxy",
                format!("{proxy} cannot be reached: {why}"),
                "start the proxy, or correct network.proxy",
            ),
            _ => ok("proxy", format!("connections to public addresses go through {proxy}")),
        });
    } else if let Some(variable) = facts.proxy_variables.first() {
        let check = warning(
            "proxy",
            format!(
                "{variable} is set, but kith does not use proxy variables and connects directly"
            ),
            format!(
                "if this network requires the proxy, set network.proxy to its URL, or start with \
                 KITH__NETWORK__PROXY=\"${variable}\""
            ),
        );
        out.push(if is_linked(facts) { Check { result: Outcome::Ok, ..check } } else { check });
    }
}

fn seeds(facts: &Facts, out: &mut Vec<Check>) {
    let knows_addresses = matches!(&facts.daemon, DaemonAnswer::Answers(answers) if answers.members().any(|peer| peer.addr.is_some()));
    if knows_addresses && is_linked(facts) {
        // The seeds are the former addresses of an inviter.
        return out.push(ok("seeds", "not needed: this node knows the addresses of its members"));
    }
    if matches!(&facts.daemon, DaemonAnswer::Answers(answers) if answers.status.global_discovery == DiscoveryState::Searching)
    {
        return out.push(ok("seeds", "not needed: global discovery looks for the members"));
    }
    let proxied = facts.seeds.iter().filter(|seed| seed.end == DialResult::Proxied).count();
    let was_dialled =
        |seed: &&SeedResult| !matches!(seed.end, DialResult::Myself | DialResult::Proxied);
    let tried: Vec<&SeedResult> = facts.seeds.iter().filter(was_dialled).collect();
    if proxied > 0 {
        let what =
            format!("{proxied} not tested, because only the daemon connects through the proxy");
        out.push(ok("seeds", what));
        if tried.is_empty() {
            return;
        }
    }
    if tried.is_empty() {
        let waits = if uses_mdns(facts) { ", and searches the local network" } else { "" };
        out.push(ok(
            "seeds",
            format!("no seed addresses: this node waits for incoming connections{waits}"),
        ));
        return;
    }
    let answered = tried.iter().filter(|seed| seed.end == DialResult::Answered).count();
    let untried = match facts.seeds_untried {
        0 => String::new(),
        n => format!(" ({n} more not tested)"),
    };
    let remedy = "check that kith runs on the other device, that the address is correct, and that no firewall blocks it";
    let (all, one) = (tried.len(), tried.len() == 1);
    if answered == 0 && proxied == 0 && !is_linked(facts) {
        let what = match one {
            true => "the seed address does not respond".into(),
            false => format!("none of {all} seed addresses responds{untried}"),
        };
        out.push(failed("seeds", what, remedy));
    } else if one && answered == 1 {
        out.push(ok("seeds", "the seed address responds"));
    } else {
        out.push(ok("seeds", format!("{answered} of {all} seed addresses respond{untried}")));
    }
    let silent = tried.iter().filter_map(|seed| match &seed.end {
        DialResult::Unknown(why) => Some(format!("cannot resolve {}: {why}", seed.target)),
        DialResult::Failed(why) => Some(format!("{}: {why}", seed.target)),
        DialResult::Answered | DialResult::Myself | DialResult::Proxied => None,
    });
    out.extend(silent.take(TOLD_MAX).map(|what| warning("seeds", what, "")));
}

fn ipv6(facts: &Facts, out: &mut Vec<Check>) {
    let ip = facts.values.listen.ip();
    let needs = ip.is_ipv6() && !ip.is_unspecified() && !ip.is_loopback();
    out.push(match facts.machine.ipv6 {
        Some(true) => ok("IPv6", "this device has IPv6 and IPv4 addresses"),
        Some(false) if needs => failed(
            "IPv6",
            format!("this device has no IPv6, but the listen address is {ip}"),
            "-s network.controller.listen.addr=:: uses whatever is available",
        ),
        Some(false) => ok("IPv6", "not available, so IPv6-only devices cannot be reached"),
        None => return,
    });
}

/// That it is not used is a problem only for a device that is cut off.
fn global_discovery(facts: &Facts, out: &mut Vec<Check>) {
    let DaemonAnswer::Answers(answers) = &facts.daemon else { return };
    if !answers.has_member_list || only_here(facts) {
        return;
    }
    let is_cut_off = !is_linked(facts) && answers.members().next().is_some();
    let state = answers.status.global_discovery;
    out.push(match state.obstacle() {
        Some((what, remedy)) if is_cut_off || state.is_on() => warning("discovery", what, remedy),
        Some((what, _)) => ok("discovery", what),
        None => ok("discovery", "global discovery is on, so devices in other networks are found"),
    });
}

fn uses_mdns(facts: &Facts) -> bool {
    let is_listed =
        matches!(&facts.daemon, DaemonAnswer::Answers(answers) if answers.has_member_list);
    match facts.values.mdns {
        Switch::Auto => is_listed && !only_here(facts),
        Switch::Set(on) => on,
    }
}

fn mdns(facts: &Facts, out: &mut Vec<Check>) {
    if !uses_mdns(facts) {
        out.push(ok("mDNS", "off: devices are found only by address (network.discovery.mdns)"));
        return;
    }
    if only_here(facts) {
        out.push(warning(
            "mDNS",
            "on, but has no effect: this node listens on loopback only",
            "-s network.controller.listen.addr=::, or network.discovery.mdns = false",
        ));
        return;
    }
    let DaemonAnswer::Answers(answers) = &facts.daemon else {
        out.push(ok("mDNS", "on after the next start"));
        return;
    };
    let known: Vec<u32> = facts.mdns.iter().flatten().map(|holder| holder.pid).collect();
    let unknown = facts.mdns.iter().any(Option::is_none) || answers.pid.is_none();
    out.push(match answers.pid.is_some_and(|pid| known.contains(&pid)) {
        true => ok("mDNS", "on: devices on the local network are discovered"),
        false if unknown => ok("mDNS", "on; cannot determine which process uses UDP port 5353"),
        false => warning(
            "mDNS",
            "on, but the daemon is not listening on UDP port 5353",
            "check its log; another program may be blocking that port",
        ),
    });
}
