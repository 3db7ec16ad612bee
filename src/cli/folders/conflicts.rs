//! `folder conflicts` and `folder resolve`.

use jiff::tz::TimeZone;

use super::naming::{absolute, around, list};
use super::{post_and_print, print_answer};
use crate::api::folders::{AskResolve, Folder, Keep, Leftovers, LostVersion};
use crate::api::shapes::Shaped;
use crate::cli::args::{ConflictSide, ResolveArgs};
use crate::cli::client::{Client, parse, segment};
use crate::cli::error::CliError;
use crate::cli::queries::pretty;
use crate::cli::table;
use crate::cli::terminal_style::{TerminalStyle, print};

/// The first conflicts of a folder. A stopped folder has none that could be resolved.
pub fn conflicts_in(
    folder: &Folder,
    get: impl FnOnce(&str) -> Result<String, CliError>,
) -> Result<Vec<LostVersion>, CliError> {
    if folder.conflicts == 0 || folder.stopped.is_some() {
        return Ok(Vec::new());
    }
    let route = format!("folders/leftovers?folder={}", segment(&folder.path));
    Ok(parse::<Leftovers>(&get(&route)?)?.conflicts)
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
        let found = conflicts_in(folder, |route| client.text_patiently(route))?;
        if folder.stopped.is_some() || found.len() >= Leftovers::LISTED_MAX {
            unlisted += folder.conflicts.saturating_sub(found.len() as u64);
        }
        conflicts.extend(found);
    }
    if json {
        let all = serde_json::json!({"conflicts": conflicts, "unlisted": unlisted});
        return print(&pretty(&serde_json::json!(Shaped::new(all))));
    }
    print(&table::conflicts(&conflicts, unlisted, &TimeZone::system(), style))
}

pub fn resolve(client: &Client, args: &ResolveArgs) -> Result<(), CliError> {
    let path = absolute(&args.path)?;
    let keep = match args.keep {
        Some(ConflictSide::Current) => Keep::Current,
        Some(ConflictSide::Copy) => Keep::Copy,
        None if args.merge => Keep::Merged,
        None => {
            let text =
                client.text_patiently(&format!("folders/conflict?path={}", segment(&path)))?;
            print_answer(&text, args.json, |sides| table::conflict(sides, &TimeZone::system()))?;
            return Ok(());
        }
    };
    let ask = AskResolve { path, keep, if_unchanged: args.if_unchanged.clone() };
    post_and_print(client, "resolve", &ask, args.json, |done| table::resolved(keep, done))?;
    Ok(())
}
