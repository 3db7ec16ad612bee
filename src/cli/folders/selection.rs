//! `folder include` and `folder exclude`.

use std::path::Path;

use super::call_and_print;
use super::naming::{absolute, inside, is_missing};
use crate::api::folders::{AskExclude, AskFolderPath, Excluded, FolderListing};
use crate::api::op;
use crate::cli::args::SomePaths;
use crate::cli::client::Client;
use crate::cli::error::{CliError, Exit};
use crate::cli::letters::print_note;
use crate::cli::table::{self, sentence};
use crate::text::program::KITH;
use crate::text::{quantity, size};

/// Acts on each path, also after a failure. Returns the last error, and prints the others.
fn for_each(
    client: &Client,
    args: &SomePaths,
    mut act: impl FnMut(&Path, String) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let mut result = Ok(());
    for path in &args.paths {
        if let Err(error) = inside(client, path).and_then(|path| act(&path, absolute(&path)?))
            && let Err(earlier) = std::mem::replace(&mut result, Err(error))
        {
            print_note(&earlier.in_short());
        }
    }
    result
}

pub fn include(client: &Client, args: &SomePaths) -> Result<(), CliError> {
    for_each(client, args, |_, path| {
        let request = op::folder_listing().with("folder", &path).with("to", &path).with("limit", 1);
        let listing = (!args.json).then(|| client.call(&request));
        let ask = AskFolderPath { path };
        let describe = |_: &_| {
            let more = listing.map(expected).unwrap_or_default();
            sentence(&format!("{} is synced from now on{more}", ask.path)) + "\n"
        };
        call_and_print(client, &op::include_folder(&ask), args.json, describe).map(drop)
    })
}

/// What an included path brings, as the end of a sentence.
fn expected(listing: Result<FolderListing, CliError>) -> String {
    let listing = match listing {
        Ok(listing) => listing,
        Err(error) => return format!("; its size is unknown ({})", error.in_short()),
    };
    let bytes = listing.bytes.saturating_sub(listing.here_bytes);
    match listing.free_bytes.filter(|free| bytes > *free) {
        _ if bytes == 0 => String::new(),
        Some(free) => format!("; it needs {}, but only {} are free", size(bytes), size(free)),
        None => format!("; at least {} will be downloaded", size(bytes)),
    }
}

pub fn exclude(client: &Client, args: &SomePaths, free: bool) -> Result<(), CliError> {
    if free && !args.json {
        print_note(&format!(
            "freeing goes on if you interrupt this command; {KITH} folder pause FOLDER stops it"
        ));
    }
    for_each(client, args, |local, path| {
        let ask = AskExclude { path, free };
        let was_missing = is_missing(local);
        let describe = |done: &Excluded| excluded(done, &ask.path, was_missing);
        let done = call_and_print(client, &op::exclude_folder(&ask), args.json, describe)?;
        let Some(freed) = done.freed else { return Ok(()) };
        let (why, remedy) = match freed.stopped {
            Some(why) => (why, "run the command again later".to_owned()),
            None if freed.kept_files == 0 => return Ok(()),
            None => (
                format!("{} must stay", quantity(freed.kept_files, "file")),
                format!(
                    "if they should be synced, use {KITH} folder include PATH, and free them after {KITH} folder wait"
                ),
            ),
        };
        let what = format!("{} is excluded, but not all of it is freed", ask.path);
        Err(CliError::new(Exit::Failed, what, why, &remedy))
    })
}

fn excluded(done: &Excluded, path: &str, is_missing: bool) -> String {
    let members = Vec::from_iter(done.copies.iter().map(|member| member.label.as_str()));
    let files = if is_missing || done.freed.is_some() {
        String::new()
    } else if members.is_empty() {
        "; keep its local files, because no other member has confirmed a copy".into()
    } else {
        format!("; except for ignored ones, its files are also on {}", members.join(", "))
    };
    let more = match &done.freed {
        Some(_) if is_missing => "freed nothing, because nothing is at this path here\n".into(),
        Some(freed) => table::freed(freed),
        None if is_missing => String::new(),
        None => "with --free, it removes the local files that another member confirms\n".into(),
    };
    format!("{}\n{more}", sentence(&format!("excluded {path} on this device{files}")))
}
