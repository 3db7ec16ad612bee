//! `folder include`, `exclude` and `free`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use kith_api::folders::{
    AskFree, AskSelect, Excluded, Folder, FolderListing, Freed, PathMatches, SelectRule,
};
use kith_api::op;
use kith_api::shapes::Shaped;
use kith_text::program::KITH;
use kith_text::{first_few, quantity, size};

use super::args::SomePaths;
use super::matching::{look_up, targets};
use super::naming::{self, is_missing};
use super::{call_and_print, lines};
use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::{pretty, print_note};
use crate::cli::base::terminal_style::print;
use crate::cli::base::words::sentence;

/// Up to this many included paths are each listed, to tell their size.
const SIZED_MAX: usize = 16;

/// Acts on the paths of each folder together, also after a failure.
fn for_each_folder(
    client: &Client,
    args: &SomePaths,
    choose: fn(&PathMatches) -> Result<Vec<String>, CliError>,
    act: impl FnMut(Vec<String>) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let mut folders: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut results = Vec::new();
    for found in look_up(client, &args.paths, false)? {
        results.push(found.and_then(|found| {
            let paths = choose(&found)?;
            folders.entry(found.folder.unwrap_or(found.path)).or_default().extend(paths);
            Ok(())
        }));
    }
    results.extend(folders.into_values().filter(|paths| !paths.is_empty()).map(act));
    CliError::gravest(results.into_iter())
}

fn to_include(found: &PathMatches) -> Result<Vec<String>, CliError> {
    Ok(without(targets(found)?, &found.kept, "kept already"))
}

/// A pattern ends no exclusion, and a plain path without a match fails as a pattern does.
fn to_free(found: &PathMatches) -> Result<Vec<String>, CliError> {
    let paths = targets(&PathMatches { is_pattern: found.folder.is_some(), ..found.clone() })?;
    Ok(without(paths, &found.excluded, "left excluded"))
}

fn without(mut paths: Vec<String>, skipped: &[String], why: &str) -> Vec<String> {
    if !skipped.is_empty() {
        print_note(&format!("note: {why}: {}", first_few(skipped)));
    }
    let skipped = BTreeSet::from_iter(skipped);
    paths.retain(|path| !skipped.contains(path));
    paths
}

/// The result for each path.
fn select(
    client: &Client,
    rule: SelectRule,
    paths: &[String],
) -> Result<Vec<Result<Excluded, CliError>>, CliError> {
    let all = client.call(&op::select_paths(&AskSelect { rule, paths: paths.to_vec() }))?.paths;
    Ok(Vec::from_iter(all.into_iter().map(|one| {
        one.done.ok_or_else(|| {
            CliError::new(
                Exit::Failed,
                rule.failure(&one.path),
                one.refused.unwrap_or_default(),
                "",
            )
        })
    })))
}

fn json(body: &impl serde::Serialize) -> String {
    pretty(&serde_json::json!(Shaped::new(body)))
}

pub fn include(client: &Client, args: &SomePaths) -> Result<(), CliError> {
    for_each_folder(client, args, to_include, |paths| {
        let sizes = Vec::from_iter(paths.iter().map(|path| {
            let request =
                op::folder_listing().with("folder", path).with("to", path).with("limit", 1);
            if args.json || paths.len() > SIZED_MAX {
                String::new()
            } else {
                expected(client.call(&request))
            }
        }));
        let results = select(client, SelectRule::Include, &paths)?;
        let left = Vec::from_iter(private_below(&naming::list(client)?, &paths));
        if !left.is_empty() {
            let left = first_few(&left);
            print_note(&sentence(&format!(
                "excluded or private until you include each by name: {left}"
            )));
        }
        CliError::gravest(paths.iter().zip(sizes).zip(results).map(|((path, size), done)| {
            let done = done?.result;
            print(&if args.json {
                json(&done)
            } else {
                sentence(&format!("{path} is synced from now on{size}")) + "\n"
            })
        }))
    })
}

pub fn exclude(client: &Client, args: &SomePaths, free: bool) -> Result<(), CliError> {
    if free && !args.json {
        print_note(&format!(
            "files that you save in an excluded path are not synced; to only free space, use {KITH} folder free PATH"
        ));
        announce_freeing();
    }
    let remedy = format!("to sync them, use {KITH} folder include PATH, and later folder free");
    let rule = if free { SelectRule::ExcludeAndFree } else { SelectRule::Exclude };
    for_each_folder(client, args, targets, |paths| {
        let missing = Vec::from_iter(paths.iter().map(|path| is_missing(path.as_ref())));
        let results = select(client, rule, &paths)?;
        CliError::gravest(paths.iter().zip(missing).zip(results).map(
            |((path, is_missing), done)| {
                let done = done?;
                let printed =
                    print(&if args.json { json(&done) } else { excluded(&done, path, is_missing) });
                let what = format!("{path} is excluded, but not all of it is freed");

                done.freed
                    .iter()
                    .try_for_each(|freed| verdict(freed, freed.kept_files, &what, &remedy))
                    .and(printed)
            },
        ))
    })
}

pub fn free(client: &Client, args: &SomePaths) -> Result<(), CliError> {
    if !args.json {
        announce_freeing();
    }
    for_each_folder(client, args, to_free, |paths| {
        let named = first_few(&paths);
        let request = op::free_paths(&AskFree { paths });
        let freed = call_and_print(client, &request, args.json, |done| lines(&done.consequences))?;
        let remedy = format!("they are synced as before; run this again after {KITH} folder wait");
        verdict(
            &freed,
            freed.kept_files - freed.left_out_files,
            &format!("not all of {named} is freed"),
            &remedy,
        )
        .map_err(|error| error.in_json(args.json))?;
        if args.json {
            Ok(())
        } else {
            print(
                &(sentence(&format!(
                    "on demand from now on, and what you save there is synced: {named}"
                )) + "\n"),
            )
        }
    })
}

fn announce_freeing() {
    print_note(&format!(
        "freeing goes on if you interrupt this command; {KITH} folder pause FOLDER stops it"
    ));
}

fn verdict(freed: &Freed, kept: u64, what: &str, remedy: &str) -> Result<(), CliError> {
    let (why, remedy) = match &freed.stopped {
        Some(why) => (why.clone(), "run the command again later"),
        None if kept == 0 => return Ok(()),
        None => (format!("{} must stay", quantity(kept, "file")), remedy),
    };
    Err(CliError::new(Exit::Failed, what, why, remedy))
}

/// The excluded and private paths below some others.
fn private_below(folders: &[Folder], paths: &[String]) -> BTreeSet<String> {
    let paths = BTreeSet::from_iter(paths.iter().map(Path::new));
    let all = folders.iter().flat_map(|one| {
        one.excluded.iter().chain(&one.withheld).map(|path| Path::new(&one.path).join(path))
    });
    let below = all.filter(|path| path.ancestors().skip(1).any(|above| paths.contains(above)));
    below.map(|path| path.display().to_string()).collect()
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
        Some(freed) => lines(&freed.consequences),
        None if is_missing => String::new(),
        None => "with --free, it removes the local files that another member confirms\n".into(),
    };
    format!("{}\n{more}", sentence(&format!("excluded {path} on this device{files}")))
}
