//! `folder conflicts` and `folder resolve`.

use kith_api::folders::{AskResolve, AskResolveAll, Folder, Keep, ResolvedAll};
use kith_api::op;
use kith_api::shapes::Shaped;
use kith_store::folders::{Leftovers, LostVersion};
use kith_store::paths::from_text;
use kith_text::program::KITH;
use kith_text::quantity;

use super::args::{ConflictSide, ResolveArgs};
use super::naming::{around, list};
use super::{call_and_print, matching, table};
use crate::cli::base::client::Client;
use crate::cli::base::error::CliError;
use crate::cli::base::output::pretty;
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::base::time_zone::local_zone;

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
    let paths = args.paths.iter().map(|path| matching::all(client, path));
    let paths = paths.collect::<Result<Vec<_>, _>>()?.concat();
    let keep = match args.keep {
        Some(ConflictSide::Current) => Some(Keep::Current),
        Some(ConflictSide::Copy) => Some(Keep::Copy),
        Some(ConflictSide::Both) => Some(Keep::Both),
        None => args.merge.then_some(Keep::Merged),
    };
    match (&paths[..], keep) {
        ([path], keep) if !from_text(path).is_dir() => resolve_one(client, path, keep, args),
        (_, Some(keep)) if args.if_unchanged.is_none() => {
            resolve_all(client, &AskResolveAll { paths, keep }, args.json)
        }
        _ => Err(CliError::usage(
            "nothing was changed",
            "only a single conflict can be compared",
            &format!(
                "add --keep current, --keep copy or --merge for all; {KITH} folder conflicts lists them"
            ),
        )),
    }
}

/// Without a choice, it only compares the sides.
fn resolve_one(
    client: &Client,
    path: &str,
    keep: Option<Keep>,
    args: &ResolveArgs,
) -> Result<(), CliError> {
    let Some(keep) = keep else {
        let request = op::folder_conflict().with("path", path);
        let describe = |sides: &_| table::conflict(sides, &local_zone());
        return call_and_print(client, &request, args.json, describe).map(drop);
    };
    let ask = AskResolve { path: path.into(), keep, if_unchanged: args.if_unchanged.clone() };
    let describe = |done: &_| table::resolved(keep, done);
    call_and_print(client, &op::resolve_conflict(&ask), args.json, describe).map(drop)
}

fn resolve_all(client: &Client, ask: &AskResolveAll, json: bool) -> Result<(), CliError> {
    let describe = |all: &ResolvedAll| {
        let each = String::from_iter(all.resolved.iter().map(|one| table::resolved(ask.keep, one)));
        format!("{each}resolved {}\n", quantity(all.resolved.len() as u64, "conflict"))
    };
    let failed = call_and_print(client, &op::resolve_all(ask), json, describe)?.failed;
    CliError::gravest(failed.into_iter().map(|problem| Err(CliError::from_daemon(problem))))
}
