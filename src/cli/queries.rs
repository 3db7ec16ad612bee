//! The verbs that only show something.

use kith_api::folders::Folders;
use kith_api::op;
use kith_api::operation::Request;
use kith_api::requests::{AskWho, Config, Forwards, Ping};
use kith_api::shapes::{Graph, Letter, Letters, Peers, Pieces, Relays, Transfers, Why};
use kith_base::text::variant_name;
use kith_store::unix_ms;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::args::{LettersArgs, OneLetter, ShowLive, TagSelection, Verb};
use super::client::{ASK_TIMEOUT, Client, Reply, parse};
use super::error::CliError;
use super::reconnect::{across_reconnect, check_connection};
use super::terminal_style::{TerminalStyle, print};
use super::watch::{PERIOD, Snapshot, repeat, watch};
use super::{folders, health, offline, table};

/// Performs the verb; `None` if it belongs to another module.
pub fn show(client: &Client, verb: &Verb, style: TerminalStyle) -> Option<Result<(), CliError>> {
    Some(match verb {
        Verb::Status(args) => health::status(client, args, style),
        Verb::Peers { show, only } => {
            let request = op::peers().with_some("tag", only.parameter());
            live(client, &request, *show, style, |peers: Peers, now, style| {
                if peers.peers.is_empty() && !only.tags.is_empty() {
                    return Ok("no other device has these tags\n".into());
                }
                let status = client.call(&op::status())?;
                Ok(table::peers(&status, &peers, now, style))
            })
        }
        Verb::Graph { format: Some(format), only, .. } => {
            export(client, variant_name(format), only)
        }
        Verb::Graph { format: None, show, only } => {
            let draw = |graph: Graph, now, style| {
                if graph.nodes.is_empty() && !only.tags.is_empty() {
                    return Ok("no device has these tags\n".into());
                }
                Ok(table::graph(&graph, now, style))
            };
            live(client, &op::graph().with_some("tag", only.parameter()), *show, style, draw)
        }
        Verb::Path { who, show } => {
            check_connection(client, who.clone());
            live(client, &op::path(who).with("walk", true), *show, style, |way, _, style| {
                Ok(table::path(&way, &client.call(&op::graph())?, style))
            })
        }
        Verb::Why { who, show } => {
            let draw = |why: Why, now, style| Ok(table::why(&why, now, style));
            live(client, &op::why(who), *show, style, draw)
        }
        Verb::Ping { who, json, watch } => ping(client, who, *json, *watch),
        Verb::Transfers { stop: None, show } => {
            let draw = |all: Transfers, now, style| Ok(table::all_transfers(&all, now, style));
            live(client, &op::transfers(), *show, style, draw)
        }
        Verb::Pieces { show } => {
            let draw = |known: Pieces, _, style| Ok(table::pieces(&known.pieces, style));
            live(client, &op::pieces(), *show, style, draw)
        }
        Verb::Forwards { json } => once(client.reply(&op::forwards()), *json, |all: Forwards| {
            Ok(table::forwards(&all, style))
        }),
        Verb::Folders { name, show } => folders(client, name.as_deref(), *show, style),
        Verb::Letters(args) => letters(client, args, style),
        Verb::Relays { show } => {
            live(client, &op::relays(), *show, style, |relays: Relays, _, style| {
                Ok(table::relays(&relays, style))
            })
        }
        Verb::Config { json, origin, .. } => {
            let reply = client.reply(&op::config().with("origin", origin));
            once(reply, *json, |config: Config| Ok(offline::table(&config, style)))
        }
        _ => return None,
    })
}

/// Lists the folders, or shows one in detail.
pub fn folders(
    client: &Client,
    name: Option<&str>,
    show: ShowLive,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let draw = |all: Folders, now, style| match name {
        Some(name) if !all.folders.is_empty() => {
            if let Some(replica) = folders::hosted_named(&all, name)? {
                return Ok(table::hosted_replicas(std::slice::from_ref(replica), style));
            }
            let folder = folders::lookup(&all.folders, name)?;
            // The status is needed most when the folder's disk does not answer.
            let (conflicts, warning) =
                match folders::conflicts_in(&client.within(ASK_TIMEOUT), folder) {
                    Ok(conflicts) => (conflicts, String::new()),
                    Err(error) => {
                        (Vec::new(), format!("cannot list the conflicts: {}\n", error.in_short()))
                    }
                };
            Ok(table::folder_details(folder, &conflicts, now, style) + &warning)
        }
        _ => Ok(table::folders(&all, style)),
    };
    live(client, &op::folders(), show, style, draw)
}

fn letters(client: &Client, args: &LettersArgs, style: TerminalStyle) -> Result<(), CliError> {
    if let Some(OneLetter::Show { id, show }) = &args.one {
        return live(client, &op::letter(id), *show, style, |letter: Letter, now, style| {
            let graph = client.call(&op::graph())?;
            Ok(table::letter(&letter, &graph, now, style))
        });
    }
    let request =
        op::letters().with_some("with", args.with.as_ref()).with_some("limit", args.limit);
    let draw = |all: Letters, now, style| Ok(table::letters(&all, now, style));
    live(client, &request, args.show, style, draw)
}

/// Measures the round-trip time to a node once, or every second until interrupted.
fn ping(client: &Client, who: &str, json: bool, again: bool) -> Result<(), CliError> {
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

/// Shows the answer once, or repeatedly.
pub(super) fn live<T: DeserializeOwned>(
    client: &Client,
    request: &Request<T>,
    show: ShowLive,
    style: TerminalStyle,
    table: impl Fn(T, u64, TerminalStyle) -> Result<String, CliError>,
) -> Result<(), CliError> {
    let draw = |body| {
        // The window may have been resized.
        let style = if style.terminal { TerminalStyle::of_stdout() } else { style };
        table(body, unix_ms(), style)
    };
    if !show.watch {
        return once(client.reply(request), show.json, draw);
    }
    let frame = || {
        let reply = client.reply(request)?;
        let answer: Value = parse(&reply.text)?;
        let shown = match show.json {
            true => format!("{answer}\n"),
            false => draw(reply.body()?)?,
        };
        Ok(Snapshot { answer, shown })
    };
    // JSON output is for programs, so the screen is not redrawn.
    watch(style.terminal && !show.json, PERIOD, frame, |text: &str| match show.json {
        true => print(text),
        false => print(&format!("{text}\n")),
    })
}

/// Prints an answer as JSON, or as text formatted by `table`.
pub(super) fn once<T: DeserializeOwned>(
    reply: Result<Reply<T>, CliError>,
    json: bool,
    table: impl FnOnce(T) -> Result<String, CliError>,
) -> Result<(), CliError> {
    let reply = reply?;
    print(&if json { reply.pretty()? } else { table(reply.body()?)? })
}

fn export(client: &Client, format: &str, only: &TagSelection) -> Result<(), CliError> {
    let request = op::graph().with("format", format).with_some("tag", only.parameter());
    let reply = client.reply(&request)?;
    print(&if format == "json" { reply.pretty()? } else { reply.text })
}

/// Formats JSON and keeps the order of the fields.
pub fn pretty(value: &Value) -> String {
    format!("{value:#}\n")
}
