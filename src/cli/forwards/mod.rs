//! `kith forward` and `kith offer`.

pub mod args;
pub mod sessions;
pub mod ssh;
mod ssh_line;
mod stdio;
mod table;

use std::io::Write;

use kith_api::op;
use kith_api::shapes::{
    AskForward, AskForwardCheck, AskForwardStop, AskOffer, AskOfferStop, Forward, ForwardChecked,
    NodeState, Offered, OfferedPort,
};
use kith_streams::forward_spec::{CANNOT_LISTEN, node_and_port};
use kith_streams::offer::PortOffer;
use kith_text::program::{KITH, PROGRAM};
use kith_text::{device_argument, escape};

use self::args::{ForwardArgs, OfferArgs};
use crate::cli::base::client::Client;
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::output::once;
use crate::cli::base::terminal_style::{TerminalStyle, print};

/// `kith forward`: connects a port of this machine, or standard input and output, with a port of another node.
pub fn forward(flags: &Flags, args: &ForwardArgs) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let (local, to) = match &args.to {
        None if args.local.contains(':') || !args.stop => (None, &*args.local),
        to => (Some(&*args.local), to.as_deref().unwrap_or_default()),
    };
    let number = |text: &str| {
        text.parse().map_err(|_| misread(args, format!("{text:?} is not a valid local port")))
    };
    if let Some(local) = local.filter(|_| args.stop) {
        return stop(&client, number(local)?);
    }
    let (who, port) = node_and_port(to)
        .ok_or_else(|| misread(args, format!("{to:?} does not name a device and its port")))?;
    if args.local == "-" {
        if args.save {
            let why = "standard input and output cannot be saved as a forward";
            return Err(CliError::usage("cannot forward", why, "name a local port, such as 2222"));
        }
        return stdio::forward(&client, who, port);
    }
    let open = if local.is_none() { forwards_to(&client, who, port)? } else { Vec::new() };
    if args.stop {
        if open.is_empty() {
            return Err(CliError::new(
                Exit::Failed,
                "cannot stop forwarding",
                format!("no port leads to {to}"),
                &format!("{KITH} forwards lists them"),
            ));
        }
        return open.iter().try_for_each(|one| stop(&client, one.local));
    }
    let is_listening =
        |one: &&Forward| !one.problem.as_ref().is_some_and(|why| why.starts_with(CANNOT_LISTEN));
    let local = match open.iter().find(is_listening).map(|one| one.local) {
        Some(local) if !args.save => local,
        known => {
            let local = local.map_or(Ok(known.unwrap_or(0)), number)?;
            client
                .call(&op::forward(&AskForward {
                    local,
                    to: who.to_owned(),
                    port,
                    save: args.save,
                }))?
                .local
        }
    };
    let saved = if args.save { " (saved)" } else { "" };
    print(&format!("127.0.0.1:{local} forwards to port {port} of {}{saved}\n", escape(who)))?;
    warn_unless_offered(&client, who, port)
}

fn stop(client: &Client, local: u16) -> Result<(), CliError> {
    let closed = client.call(&op::stop_forward(&AskForwardStop { local }))?;
    print(&format!("stopped forwarding port {}\n", closed.local))
}

fn forwards_to(client: &Client, who: &str, port: u16) -> Result<Vec<Forward>, CliError> {
    let id = client.call(&op::why(who))?.id;
    let mut all = client.call(&op::forwards())?.forwards;
    // One whose device is unknown by now does not lead there.
    all.retain(|one| {
        one.port == port && client.call(&op::why(&one.to)).is_ok_and(|to| to.id == id)
    });
    Ok(all)
}

fn misread(args: &ForwardArgs, why: String) -> CliError {
    let remedy = if args.stop {
        format!("{KITH} forwards lists the ports")
    } else {
        format!("{KITH} forward WHO:PORT, or with a local port: {KITH} forward 2222 nas:22")
    };
    CliError::usage("cannot forward", &why, &remedy)
}

/// The forward stays open whatever the answer, because the port may be offered later.
fn warn_unless_offered(client: &Client, who: &str, port: u16) -> Result<(), CliError> {
    let ask = AskForwardCheck { to: who.to_owned(), port, connect: false };
    let is_online = client.call(&op::why(who))?.state == NodeState::Alive;
    let who = escape(who);
    let warning = match client.call(&op::check_forward(&ask)) {
        Ok(ForwardChecked { refusal: None }) if is_online => return Ok(()),
        Ok(ForwardChecked { refusal: None }) => {
            format!("{who} is offline, so its port cannot be checked")
        }
        Ok(_) => format!(
            "{who} does not offer port {port} to this device; on {who}, run: {PROGRAM} offer {port} --to WHO"
        ),
        Err(error) => format!("cannot check the port of {who}: {}", error.in_short()),
    };
    writeln!(std::io::stderr(), "warning: {warning}").map_err(|error| CliError::output(&error))
}

/// `kith offer`: offers a port to other nodes, withdraws an offer, or lists the offers.
pub fn offer(flags: &Flags, args: &OfferArgs, style: TerminalStyle) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let Some(service) = &args.service else {
        let draw = |all| Ok(table::offers(&all, style));
        return once(client.reply(&op::forwards()), args.json, draw);
    };
    if args.stop {
        let offer = PortOffer::to_nodes(service, Vec::new()).map_err(|error| {
            let remedy = format!("{KITH} offer lists the offered ports");
            CliError::usage("cannot withdraw the offer", &error.to_string(), &remedy)
        })?;
        let stopped = client.call(&op::stop_offer(&AskOfferStop { port: offer.port() }))?;
        return print(&format!("port {} is no longer offered\n", stopped.port));
    }
    let before = client.call(&op::forwards())?;
    let ask = AskOffer { service: service.clone(), to: args.to.clone(), add: false };
    let Offered { port, service, to, node, saved } = client.call(&op::offer(&ask))?;
    let changed = |old: &&OfferedPort| old.port == port && (old.service != service || old.to != to);
    if let Some(old) = before.offers.iter().find(changed) {
        let service = escape(&old.service);
        print(&format!("replaced the offer of {service} to {}\n", audience(&old.to)))?;
    }
    let to = audience(&to);
    let until = if saved { "" } else { " until kith stops (no state directory)" };
    let id = client.call(&op::status())?.id.0;
    // For ssh, what comes before `@` is a user.
    let node = if node.contains('@') { id.short() } else { device_argument(&node, id) };
    let next = match port {
        sessions::SSH_PORT => format!("{PROGRAM} ssh {node}"),
        _ => format!("{PROGRAM} forward {node}:{port}"),
    };
    print(&format!(
        "offering {service} as port {port} to {to}{until}\non the other device: {next}\n"
    ))
}

fn audience(names: &[String]) -> String {
    if names.is_empty() { "all members".into() } else { escape(&names.join(", ")) }
}

/// `kith forwards`
pub fn list(client: &Client, json: bool, style: TerminalStyle) -> Result<(), CliError> {
    once(client.reply(&op::forwards()), json, |all| Ok(table::forwards(&all, style)))
}
