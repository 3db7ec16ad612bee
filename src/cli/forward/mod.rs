//! `kith forward` and `kith offer`.

mod ssh;
mod ssh_line;
mod stdio;

use std::io::Write;

pub use self::ssh::ssh;
use super::args::{Flags, ForwardArgs, OfferArgs};
use super::client::Client;
use super::error::CliError;
use super::terminal_style::{TerminalStyle, print};
use super::{daemon, table};
use crate::api::op;
use crate::api::requests::{
    AskForward, AskForwardCheck, AskForwardStop, AskOffer, AskOfferStop, ForwardChecked, Offered,
    OfferedPort,
};
use crate::streams::forward_spec::node_and_port;
use crate::streams::offer::Offer;
use crate::text::program::{KITH, PROGRAM};
use crate::text::{device_argument, escape};

/// `kith forward`: connects a port of this machine, or standard input and output, with a port of another node.
pub fn forward(flags: &Flags, args: &ForwardArgs) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let local = || {
        args.local.parse().map_err(|_| {
            let why = format!("{:?} is not a valid local port", args.local);
            let remedy = "write a number such as 2222, or - for standard input and output";
            CliError::usage("cannot forward", &why, remedy)
        })
    };
    let Some(to) = args.to.as_deref().filter(|_| !args.stop) else {
        let closed = client.call(&op::stop_forward(&AskForwardStop { local: local()? }))?;
        return print(&format!("stopped forwarding port {}\n", closed.local));
    };
    let (who, port) = node_and_port(to).ok_or_else(|| {
        let why = format!("{to:?} does not name a device and its port");
        CliError::usage("cannot forward", &why, "write nas:22")
    })?;
    if args.local == "-" {
        if args.save {
            let why = "standard input and output cannot be saved as a forward";
            return Err(CliError::usage("cannot forward", why, "name a local port, such as 2222"));
        }
        return stdio::forward(&client, who, port);
    }
    let ask = AskForward { local: local()?, to: who.to_owned(), port, save: args.save };
    let opened = client.call(&op::forward(&ask))?;
    let saved = if args.save { " (saved)" } else { "" };
    print(&format!(
        "127.0.0.1:{} forwards to port {port} of {}{saved}\n",
        opened.local,
        escape(who)
    ))?;
    warn_unless_offered(&client, who, port)
}

/// The forward stays open whatever the answer, because the port may be offered later.
fn warn_unless_offered(client: &Client, who: &str, port: u16) -> Result<(), CliError> {
    let ask = AskForwardCheck { to: who.to_owned(), port };
    let who = escape(who);
    let warning = match client.call(&op::check_forward(&ask)) {
        Ok(ForwardChecked { refusal: None }) => return Ok(()),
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
        return super::queries::once(client.reply(&op::forwards()), args.json, draw);
    };
    if args.stop {
        let offer = Offer::to_nodes(service, Vec::new()).map_err(|error| {
            let remedy = format!("{KITH} offer lists the offered ports");
            CliError::usage("cannot withdraw the offer", &error.to_string(), &remedy)
        })?;
        let stopped = client.call(&op::stop_offer(&AskOfferStop { port: offer.port() }))?;
        return print(&format!("port {} is no longer offered\n", stopped.port));
    }
    let before = client.call(&op::forwards())?;
    let ask = AskOffer { service: service.clone(), to: args.to.clone() };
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
        super::ssh::SSH_PORT => format!("{PROGRAM} ssh {node}"),
        _ => format!("{PROGRAM} forward LOCAL_PORT {node}:{port}"),
    };
    print(&format!(
        "offering {service} as port {port} to {to}{until}\non the other device: {next}\n"
    ))
}

fn audience(names: &[String]) -> String {
    if names.is_empty() { "all members".into() } else { escape(&names.join(", ")) }
}
