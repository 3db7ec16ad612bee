//! Prints notes, and the answers of the daemon as text or JSON, once or repeatedly.

use kith_api::operation::Request;
use kith_api::shapes::Shaped;
use kith_store::unix_ms;
use kith_text::escape_to;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::client::{Client, Reply, parse};
use super::error::{CliError, Exit};
use super::flags::ShowLive;
use super::terminal_style::{TerminalStyle, print, print_aside};
use super::watch::{PERIOD, Snapshot, watch};

/// Shows the answer once, or repeatedly.
pub fn live<T: DeserializeOwned>(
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
pub fn once<T: DeserializeOwned>(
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

/// Prints a line to stderr. Ignores errors, because the result is still printed to stdout.
pub fn print_note(line: &str) {
    let line = format!("{}\n", escape_to(line, kith_text::COMMAND_COLUMNS_MAX));
    print_aside(&line);
}

/// Formats the value as JSON, indented or in a single line.
pub fn json(shape: impl Serialize, tall: bool) -> Result<String, CliError> {
    let value = serde_json::to_value(Shaped::new(shape)).map_err(|error| {
        CliError::new(Exit::Internal, "cannot print the response", error.to_string(), "")
    })?;
    Ok(if tall { pretty(&value) } else { format!("{value}\n") })
}
