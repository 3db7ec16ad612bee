//! `folders`, and `folder status`.

use kith_api::folders::Folders;
use kith_api::op;

use super::conflicts::conflicts_in;
use super::naming::lookup;
use super::replicas::hosted_named;
use super::table;
use crate::cli::base::client::{ASK_TIMEOUT, Client};
use crate::cli::base::error::CliError;
use crate::cli::base::flags::ShowLive;
use crate::cli::base::output::live;
use crate::cli::base::terminal_style::TerminalStyle;

/// Lists the folders, or shows one in detail.
pub fn folders(
    client: &Client,
    name: Option<&str>,
    show: ShowLive,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let draw = |all: Folders, now, style| match name {
        Some(name) if !all.folders.is_empty() => {
            if let Some(replica) = hosted_named(&all, name)? {
                return Ok(table::hosted_replicas(std::slice::from_ref(replica), style));
            }
            let folder = lookup(&all.folders, name)?;
            // The status is needed most when the folder's disk does not answer.
            let (conflicts, warning) = match conflicts_in(&client.within(ASK_TIMEOUT), folder) {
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
