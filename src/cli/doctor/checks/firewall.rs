//! Checks of what the operating system may block: Windows Defender Firewall, and Local Network privacy on macOS.

use std::net::SocketAddr;

use kith_api::shapes::Peer;
use kith_mesh::record::Direction;
use kith_os::inspect::{Firewall, Inbound};
use kith_os::net::hints::is_lan;
use kith_os::shell::quote_for_windows;

use super::network::only_here;
use super::{ok, warning};
use crate::cli::doctor::facts::{DaemonAnswer, DaemonFacts, DialResult, Facts};
use crate::cli::doctor::{Check, Outcome};

const NAME: &str = "firewall";
const AS_ADMINISTRATOR: &str = "in PowerShell as administrator";

pub(super) fn checks(facts: &Facts, out: &mut Vec<Check>) {
    let DaemonAnswer::Answers(daemon) = &facts.daemon else { return };
    match &facts.firewall {
        Some(Firewall::Windows { program, private, public }) if !only_here(facts) => {
            out.extend(windows(daemon, program, *private, *public))
        }
        Some(Firewall::LocalNetworkPrivacy) => out.extend(local_network(facts, daemon)),
        _ => {}
    }
}

/// One check for each step of the repair. Which profile is active is unknown.
fn windows(daemon: &DaemonFacts, program: &str, private: Inbound, public: Inbound) -> Vec<Check> {
    if has_local_connection(daemon, Direction::In) || [private, public] == [Inbound::Allowed; 2] {
        return vec![ok(NAME, "Windows Firewall allows incoming connections")];
    }
    let program = quote_for_windows(program);
    let mut steps = Vec::new();
    if private == Inbound::Blocked {
        let what = "a Windows Firewall rule blocks kith, and overrides any allow rule";
        let remedy = format!(
            "{AS_ADMINISTRATOR}: Get-NetFirewallApplicationFilter -Program {program} | Get-NetFirewallRule | \
             Where-Object Action -eq Block | Remove-NetFirewallRule"
        );
        steps.push(warning(NAME, what, remedy));
    }
    if private != Inbound::Allowed {
        let what = "Windows Firewall blocks incoming connections on private networks";
        let remedy = format!(
            "{AS_ADMINISTRATOR}: New-NetFirewallRule -DisplayName 'kith' -Direction Inbound -Program {program} \
             -Profile Private -Action Allow"
        );
        steps.push(warning(NAME, what, remedy));
    }
    if public == Inbound::Allowed {
        return steps.into_iter().map(|step| unless_connected(daemon, step)).collect();
    }
    let what = "Windows Firewall blocks incoming connections if this network is set to Public";
    let remedy = "if you trust the network, set it to Private in Settings > Network & internet";
    steps.push(unless_connected(daemon, warning(NAME, what, remedy)));
    steps
}

/// The permission cannot be read. It restricts only outgoing connections, and not those of a command in a terminal.
fn local_network(facts: &Facts, daemon: &DaemonFacts) -> Option<Check> {
    let misses_peer =
        local_peers(daemon).any(|peer| direction(peer).is_none() && !peer.refused && !peer.banned);
    let misses_seed = daemon.status.links == 0
        && facts.seeds.iter().any(|seed| {
            seed.end == DialResult::Answered && seed.target.parse().is_ok_and(is_local)
        });
    if has_local_connection(daemon, Direction::Out) || !(misses_peer || misses_seed) {
        return None;
    }
    let what = "a device on the local network is not connected; if it is on, kith may lack the Local Network permission";
    let remedy = "allow kith in System Settings > Privacy & Security > Local Network";
    Some(unless_connected(daemon, warning(NAME, what, remedy)))
}

/// A possible cause is only a note while the node has connections.
fn unless_connected(daemon: &DaemonFacts, check: Check) -> Check {
    if daemon.status.links > 0 { Check { result: Outcome::Ok, ..check } } else { check }
}

fn has_local_connection(daemon: &DaemonFacts, wanted: Direction) -> bool {
    local_peers(daemon).any(|peer| direction(peer) == Some(wanted))
}

/// Which end has dialled, if there is a direct connection.
fn direction(peer: &Peer) -> Option<Direction> {
    peer.direction.filter(|_| peer.over.is_empty())
}

fn local_peers(daemon: &DaemonFacts) -> impl Iterator<Item = &Peer> {
    daemon.peers.peers.iter().filter(|peer| peer.addr.is_some_and(is_local))
}

fn is_local(addr: SocketAddr) -> bool {
    is_lan(addr.ip())
}
