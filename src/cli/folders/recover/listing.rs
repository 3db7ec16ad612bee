//! `folder recover --list` and `--changes`.

use kith_api::times::local_time;
use kith_store::replicas::{Archive, Recovery, ReplicaConversation, is_below_any};
use kith_text::{escape, size};
use serde_json::json;

use super::source::unreadable;
use super::{GAP, shown_time};
use crate::cli::base::error::CliError;
use crate::cli::base::terminal_style::print;
use crate::cli::base::time_zone::local_zone;
use crate::cli::base::words::folder_path;
use crate::cli::folders::args::replicas::RecoverArgs;

pub fn files(args: &RecoverArgs, recovery: &Recovery, is_complete: bool) -> Result<(), CliError> {
    let files = recovery.paths().filter(|(path, stored)| {
        stored.entry.kind.has_content() && is_below_any(path, &args.paths)
    });
    let files = files.map(|(path, stored)| {
        (path, stored.entry.kind.bytes(), stored.entry.modified_ns / 1_000_000)
    });
    if args.json {
        let files = files
            .map(|(path, bytes, ms)| json!({"path": *path, "bytes": bytes, "modified_ms": ms}));
        let all = json!({"change": recovery.change, "complete": is_complete, "files": Vec::from_iter(files)});
        return print(&format!("{all:#}\n"));
    }
    let zone = local_zone();
    let lines = files.map(|(path, bytes, ms)| {
        format!("{}  {:>9}  {}\n", local_time(ms, &zone), size(bytes), folder_path(&path))
    });
    print(&String::from_iter(lines))
}

pub fn changes(
    args: &RecoverArgs,
    archive: Archive,
    replica: &mut dyn ReplicaConversation,
) -> Result<(), CliError> {
    let listed = archive.changes(replica, |path| is_below_any(path, &args.paths));
    let (changes, is_whole) = listed.map_err(|error| unreadable(&args.source, error, ""))?;
    if args.json {
        print(&format!("{:#}\n", json!({"changes": changes, "complete": is_whole})))?;
    } else {
        let width = shown_time(0).len();
        let mut text = format!("CHANGE  {:width$}  ADDED  MODIFIED  DELETED  FIRST PATH\n", "TIME");
        for change in changes {
            text += &format!(
                "{:>6}  {}  {:>5}  {:>8}  {:>7}  {} (by {})\n",
                change.number,
                shown_time(change.at_ms),
                change.added,
                change.modified,
                change.deleted,
                folder_path(&change.first_path),
                escape(&Vec::from_iter(change.by).join(", ")),
            );
        }
        print(&text)?;
    }
    if is_whole {
        Ok(())
    } else {
        Err(unreadable(&args.source, GAP, "use the latest recovery code or a better copy"))
    }
}
