//! Prints the answers of the daemon as text or JSON, once or repeatedly.

use kith_api::operation::Request;
use kith_store::unix_ms;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::args::ShowLive;
use super::client::{Client, Reply, parse};
use super::error::CliError;
use super::terminal_style::{TerminalStyle, print};
use super::watch::{PERIOD, Snapshot, watch};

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

/// Formats JSON and keeps the order of the fields.
pub fn pretty(value: &Value) -> String {
    format!("{value:#}\n")
}
