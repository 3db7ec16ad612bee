//! `transfers`, `pieces` and `forget`.

use kith_api::op;
use kith_api::shapes::{AskFile, Pieces, Transfers};
use kith_text::escape;

use super::table;
use crate::cli::base::client::Client;
use crate::cli::base::error::CliError;
use crate::cli::base::flags::ShowLive;
use crate::cli::base::output::live;
use crate::cli::base::terminal_style::{TerminalStyle, print};

pub fn list(client: &Client, show: ShowLive, style: TerminalStyle) -> Result<(), CliError> {
    let draw = |all: Transfers, now, style| Ok(table::all_transfers(&all, now, style));
    live(client, &op::transfers(), show, style, draw)
}

pub fn stop(client: &Client, transfer: u64) -> Result<(), CliError> {
    let done = client.call(&op::stop_transfer(transfer))?;
    print(&format!("stopped transfer {}; downloaded data is kept\n", done.transfer))
}

pub fn pieces(client: &Client, show: ShowLive, style: TerminalStyle) -> Result<(), CliError> {
    let draw = |known: Pieces, _, style| Ok(table::pieces(&known.pieces, style));
    live(client, &op::pieces(), show, style, draw)
}

pub fn forget(client: &Client, file: &str) -> Result<(), CliError> {
    let done = client.call(&op::forget(&AskFile { file: file.into(), delete: false }))?;
    print(&format!("forgot {} ({})\n", escape(&done.name), done.file_id.0.short()))
}
