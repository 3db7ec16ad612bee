//! `folder conflicts` and `folder resolve`.

use kith_api::folders::{AskResolve, Folder, Keep};
use kith_api::op;
use kith_api::shapes::Shaped;
use kith_store::folders::{Leftovers, LostVersion};

use super::call_and_print;
use super::naming::{around, list};
use crate::cli::args::{ConflictSide, ResolveArgs};
use crate::cli::client::Client;
use crate::cli::error::CliError;
use crate::cli::queries::pretty;
use crate::cli::table;
use crate::cli::terminal_style::{TerminalStyle, print};
use crate::cli::time_zone::local_zone;

/// The first conflicts of a folder. A stopped folder has none that could be resolved.
pub fn conflicts_in(client: &Client, folder: &Folder) -> Result<Vec<LostVersion>, CliError> {
    if folder.conflicts == 0 || folder.stopped.is_some() {
        return Ok(Vec::new());
    }
    Ok(client.call(&op::folder_leftovers().with("folder", &folder.path))?.conflicts)
}

pub fn conflicts(
    client: &Client,
    folder: Option<&str>,
    json: bool,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let folders = match folder {
        Some(text) => vec![around(client, text)?],
        None => list(client)?,
    };
    let mut conflicts = Vec::new();
    let mut unlisted = 0;
    for folder in &folders {
        let found = conflicts_in(client, folder)?;
        if folder.stopped.is_some() || found.len() >= Leftovers::LISTED_MAX {
            unlisted += folder.conflicts.saturating_sub(found.len() as u64);
        }
        conflicts.extend(found);
    }
    if json {
        let all = serde_json::json!({"conflicts": conflicts, "unlisted": unlisted});
        return print(&pretty(&serde_json::json!(Shaped::new(all))));
    }
    print(&table::conflicts(&conflicts, unlisted, &local_zone(), style))
}

pub fn resolve(client: &Client, args: &ResolveArgs) -> Result<(), CliError> {
    let path = super::matching::one(client, &args.path)?;
    let keep = match args.keep {
        Some(ConflictSide::Current) => Keep::Current,
        Some(ConflictSide::Copy) => Keep::Copy,
        Some(ConflictSide::Both) => Keep::Both,
        None if args.merge => Keep::Merged,
        None => {
            let request = op::folder_conflict().with("path", path);
            call_and_print(client, &request, args.json, |sides| {
                table::conflict(sides, &local_zone())
            })?;
            return Ok(());
        }
    };
    let ask = AskResolve { path, keep, if_unchanged: args.if_unchanged.clone() };
    call_and_print(client, &op::resolve_conflict(&ask), args.json, |done| {
        table::resolved(keep, done)
    })?;
    Ok(())
}
