//! The commands that show devices and their connections, and that change those.

pub mod args;
pub mod cluster;
pub mod table;

use kith_api::op;
use kith_api::operation::Request;
use kith_api::shapes::{AskConnect, AskWho, Graph, Peers, Ping, Steered, Why};
use kith_base::text::variant_name;
use kith_text::escape;
use kith_text::program::KITH;
use kith_text::typed::name_part;
use serde_json::Value;

use self::args::{GraphFormat, TagSelection};
use crate::cli::base::client::{Client, parse};
use crate::cli::base::error::CliError;
use crate::cli::base::flags::ShowLive;
use crate::cli::base::output::{live, once};
use crate::cli::base::reconnect::{across_reconnect, check_connection};
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::base::watch::{PERIOD, repeat};

pub fn list(
    client: &Client,
    only: &TagSelection,
    show: ShowLive,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let request = op::peers().with_some("tag", only.parameter());
    live(client, &request, show, style, |peers: Peers, now, style| {
        if peers.peers.is_empty() && !only.tags.is_empty() {
            return Ok("no other device has these tags\n".into());
        }
        let status = client.call(&op::status())?;
        Ok(table::peers(&status, &peers, now, style))
    })
}

pub fn graph(
    client: &Client,
    only: &TagSelection,
    show: ShowLive,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let draw = |graph: Graph, now, style| {
        if graph.nodes.is_empty() && !only.tags.is_empty() {
            return Ok("no device has these tags\n".into());
        }
        Ok(table::graph(&graph, now, style))
    };
    live(client, &op::graph().with_some("tag", only.parameter()), show, style, draw)
}

pub fn export(client: &Client, format: GraphFormat, only: &TagSelection) -> Result<(), CliError> {
    let request = op::graph().with("format", variant_name(format));
    let reply = client.reply(&request.with_some("tag", only.parameter()))?;
    print(&if format == GraphFormat::Json { reply.pretty()? } else { reply.text })
}

pub fn path(
    client: &Client,
    who: &str,
    show: ShowLive,
    style: TerminalStyle,
) -> Result<(), CliError> {
    check_connection(client, who.to_owned());
    live(client, &op::path(who).with("walk", true), show, style, |way, _, style| {
        Ok(table::path(&way, &client.call(&op::graph())?, style))
    })
}

pub fn why(
    client: &Client,
    who: &str,
    show: ShowLive,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let draw = |why: Why, now, style| Ok(table::why(&why, now, style));
    live(client, &op::why(who), show, style, draw)
}

/// Measures the round-trip time to a node once, or every second until interrupted.
pub fn ping(client: &Client, who: &str, json: bool, again: bool) -> Result<(), CliError> {
    let ask = || client.reply(&op::ping(&AskWho { who: who.to_owned() }));
    let draw = |ping: Ping| Ok(table::ping(who, &ping));
    if !again {
        return once(across_reconnect(ask), json, draw);
    }
    let line = || {
        let reply = ask()?;
        match json {
            true => Ok(format!("{}\n", parse::<Value>(&reply.text)?)),
            false => draw(reply.body()?),
        }
    };
    repeat(PERIOD, line, |answered| match answered {
        Ok(line) => print(&line),
        Err(trouble) => {
            trouble.in_json(json).report();
            Ok(())
        }
    })
}

pub fn connect(client: &Client, addr: &str) -> Result<(), CliError> {
    let made = client.call(&op::connect(&AskConnect { addr: addr.into() }))?;
    print(&format!("connected to {} at {}\n", made.id.0.short(), made.addr))
}

pub fn ban(client: &Client, who: &str) -> Result<(), CliError> {
    change(client, op::ban, who, "banned")?;
    print(&format!(
        "This ban applies only to this device. Other members still let the banned device in, and pass on folder changes to and from it.\n\
         To remove it everywhere, run {KITH} remove WHO (this needs a member list: {KITH} members enable).\n"
    ))
}

/// Changes how this device treats another one. `done` is the word for that.
pub fn change(
    client: &Client,
    op: fn(&AskWho) -> Request<Steered>,
    who: &str,
    done: &str,
) -> Result<(), CliError> {
    let steered = client.call(&op(&AskWho { who: who.into() }))?;
    print(&match steered.id {
        Some(id) => format!("{done} {} ({})\n", escape(name_part(who)), id.0.short()),
        None => format!("{done} the name {}\n", escape(who)),
    })
}
