//! `up`: creates or joins a network, and starts the node. Each step does nothing if it has been done before.

use std::time::Duration;

use kith_api::members::Members;
use kith_api::op;
use kith_mesh::peers::LinkPhase;
use kith_text::escape;
use kith_text::program::KITH;

use super::args::UpArgs;
use super::runner::{Runner, unit_command};
use super::{preflight, profile, system, upgrade};
use crate::cli::base::client::{Client, poll};
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::{Flags, RunFlags};
use crate::cli::base::output::print_note;
use crate::cli::base::own_node::{HOME, OwnNode};
use crate::cli::base::terminal_style::print;
use crate::cli::members::join::{self, Line, waiting};
use crate::cli::members::succession;

/// How long to wait for the first connection after joining.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(45);
/// After this part of that time, the user is told how to connect from the other side.
const HINT_AFTER: Duration = Duration::from_secs(5);
/// How long a node without its member list waits for it, to learn its name.
const LIST_TIMEOUT: Duration = Duration::from_secs(3);

pub fn up(flags: &Flags, args: &UpArgs) -> Result<(), CliError> {
    let invitation = args.invitation.as_deref().map(join::read_invitation).transpose()?;
    let mut flags = flags.clone();
    flags.running.port = args.port.or(flags.running.port);
    start(OwnNode::to_start(&flags)?, invitation.as_ref(), args)
}

/// Writes the configuration that a node needs before its start.
fn prepare(node: OwnNode, creates_network: bool, args: &UpArgs) -> Result<OwnNode, CliError> {
    if node.environment.is_some() {
        let Flags { set, running, .. } = &node.flags;
        if args.no_service || !set.is_empty() || *running != RunFlags::default() {
            let why = "it takes no settings from this command";
            let remedy = format!(
                "change them with {KITH} config set KEY VALUE; for a node of your own, add -p {HOME}"
            );
            return Err(CliError::usage("this node is a system service", why, &remedy));
        }
        return preflight::check(&node).map(|()| node);
    }
    preflight::check(&node)?;
    let node = profile::save_transient(node)?;
    profile::check_running(&node)?;
    if creates_network {
        profile::create_network_if_new(&node)?;
    }
    profile::choose_port(&node).map(|()| node)
}

pub fn start(node: OwnNode, invitation: Option<&Line>, args: &UpArgs) -> Result<(), CliError> {
    let node = prepare(node, invitation.is_none(), args)?;
    upgrade::announce(&node);
    let is_running = || daemon::answering(&node.flags).is_some();
    let own_unit = Runner::of(&node).ok().and_then(|runner| runner.foreign_unit());
    let run = || match (&node.environment, &own_unit) {
        (Some(_), _) => system::start(&node),
        // A daemon that is started here would keep that unit from starting.
        (None, Some(unit)) if !is_running() => {
            let remedy = format!("start it with: {}", unit_command(unit, "start"));
            Err(CliError::new(Exit::Failed, "your service is stopped", String::new(), &remedy))
        }
        (None, _) => Runner::of(&node)?.start(!args.no_service),
    };
    if let Some(invitation) = invitation {
        let was_running = is_running();
        let entered = node.enter(invitation, args.replace, "up");
        // Waiting to be dialled stops the daemon.
        if entered.is_err()
            && was_running
            && !is_running()
            && let Err(error) = run()
        {
            print_note(&format!("warning: kith is stopped now: {}", error.in_short()));
        }
        entered?;
    }
    let (client, how) = run()?;
    let is_new = profile::finish_network(&node, &client)?;
    if is_new {
        print("created a private network\n")?;
    }
    let status = client.call(&op::status())?;
    let members = member_list(&client)?;
    let name = members.own().map_or(&status.label, |own| &own.name);
    print(&format!("{} ({}) is running {how}\n", escape(name), status.id.0.short()))?;
    // The steps below change what is left to do for a device that has replaced another.
    let is_successor =
        invitation.is_some() && members.own().is_some_and(|own| own.replaces.is_some());
    for problem in members.problems.iter().filter(|_| !is_successor) {
        print_note(&format!("warning: {problem}"));
    }
    let own = status.problem_list.iter().filter(|one| one.counts() && one.device.id == status.id);
    for problem in own.filter(|one| one.kind == kith_health::Kind::PortChanged.name()) {
        print_note(&format!("warning: {}", problem.line));
    }
    if members.is_removed() && invitation.is_none() {
        return Ok(());
    }
    if invitation.is_some() {
        let peers = wait_for_peers(&client, waiting::connect_command(&node.settings()?))?;
        print(&format!("connected to {peers}\n"))?;
        return succession::arrive(&client);
    }
    if lacks_own_entry(&members) {
        print_note(
            "the member list has not arrived yet, so the other devices may know this one by another name",
        );
    }
    warn_if_open(&node, &client)?;
    if is_new {
        print(&format!(
            "in case you lose this device, save the recovery code: {KITH} members recovery-code\n"
        ))?;
    }
    if client.call(&op::peers())?.peers.is_empty() {
        print(&format!("to add a device: {KITH} invite\n"))?;
    }
    Ok(())
}

/// Warns if the network admits anyone.
pub fn warn_if_open(node: &OwnNode, client: &Client) -> Result<(), CliError> {
    let has_no_secret = node.settings()?.settings.network.secret.is_empty();
    if has_no_secret && client.call(&op::list_members())?.list.is_none() {
        print_note(&format!(
            "warning: this network has no secret or member list, so anyone who can reach it may join; to close it: {KITH} members enable"
        ));
    }
    Ok(())
}

/// The member list. A node that has just joined, or that has only its key from a backup, gets it from its first peer.
fn member_list(client: &Client) -> Result<Members, CliError> {
    let read = || client.call(&op::list_members());
    let arrived = poll(LIST_TIMEOUT, || Ok(Some(read()?).filter(|all| !lacks_own_entry(all))))?;
    arrived.map_or_else(read, Ok)
}

fn lacks_own_entry(members: &Members) -> bool {
    members.list.is_some() && members.own().is_none()
}

/// Waits until a peer is connected, and returns the names of the connected peers. `connect` is the command that makes a
/// peer dial this node.
fn wait_for_peers(client: &Client, connect: Option<String>) -> Result<String, CliError> {
    let connected = || {
        let peers = client.call(&op::peers())?.peers;
        let up = peers.iter().filter(|peer| peer.link == LinkPhase::Up && !peer.label.is_empty());
        let names: Vec<String> = up.take(10).map(|peer| escape(&peer.label)).collect();
        Ok((!names.is_empty()).then(|| names.join(", ")))
    };
    if let Some(names) = poll(HINT_AFTER, connected)? {
        return Ok(names);
    }
    if client.call(&op::status())?.global_discovery.is_on() {
        print_note("waiting for global discovery to connect the two devices");
    } else if let Some(command) = connect {
        print_note("no connection yet; if only this device is reachable, run on the other one:");
        print_note(&format!("  {command}"));
    }
    if let Some(names) = poll(CONNECT_TIMEOUT - HINT_AFTER, connected)? {
        return Ok(names);
    }
    let peers = client.call(&op::peers())?.peers;
    let reasons = peers.into_iter().filter_map(|peer| peer.problem).take(5).collect();
    let remedy =
        format!("kith keeps trying; check that it runs on the other device, or run {KITH} doctor");
    Err(CliError::new(Exit::TimedOut, "no other device is connected yet", String::new(), &remedy)
        .because(reasons))
}
