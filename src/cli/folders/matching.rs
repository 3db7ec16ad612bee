//! The lookup of typed paths that all folder commands share.

use std::path::{Path, PathBuf};

use kith_api::folders::{AskLookup, PathMatches};
use kith_api::op;
use kith_text::first_few;

use super::naming::{inside, path_or_name};
use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::print_note;

fn ask(client: &Client, paths: Vec<String>, deleted: bool) -> Result<Vec<PathMatches>, CliError> {
    Ok(client.call(&op::look_up_paths(&AskLookup { paths, deleted }))?.paths)
}

/// The matches of each typed path. `deleted`: whether deleted files count.
pub fn look_up(
    client: &Client,
    typed: &[PathBuf],
    deleted: bool,
) -> Result<Vec<Result<PathMatches, CliError>>, CliError> {
    let all = client.call(&op::folders())?;
    let paths = Vec::from_iter(typed.iter().map(|path| inside(&all, path)));
    let found = ask(client, paths.iter().flatten().cloned().collect(), deleted)?;
    let errors = paths.into_iter().filter_map(Result::err);
    Ok(found.into_iter().map(Ok).chain(errors.map(Err)).collect())
}

/// The paths to act on. A plain path without a match stands for itself, after a warning.
pub fn targets(found: &PathMatches) -> Result<Vec<String>, CliError> {
    let note = found.note.as_ref().filter(|_| found.folder.is_some());
    if !found.matches.is_empty() {
        note.iter().for_each(|note| print_note(&format!("note: {note}")));
        return Ok(found.matches.clone());
    } else if found.is_pattern {
        return Err(CliError::new(
            Exit::Failed,
            format!("cannot use {}", found.path),
            note.cloned().unwrap_or_default(),
            "",
        ));
    }
    note.iter().for_each(|note| print_note(&format!("warning: {note}")));
    Ok(vec![found.path.clone()])
}

/// The present and deleted paths that a typed one means.
pub fn all(client: &Client, typed: &Path) -> Result<Vec<String>, CliError> {
    let found = ask(client, vec![path_or_name(client, typed)?], true)?;
    Ok(found.iter().map(targets).collect::<Result<Vec<_>, _>>()?.concat())
}

/// The same for a command that takes only one.
pub fn one(client: &Client, typed: &Path) -> Result<String, CliError> {
    let several = |paths: Vec<String>| {
        CliError::usage(
            &format!("{} matches several paths", typed.display()),
            &first_few(&paths),
            "name one of them",
        )
    };
    <[String; 1]>::try_from(all(client, typed)?).map(|[path]| path).map_err(several)
}

/// Opens a path and reads it. Only if it cannot be opened are its matches tried, which saves the
/// members a search.
pub fn read<T>(
    client: &Client,
    path: &str,
    open: impl Fn(&str) -> Result<T, CliError>,
    mut read: impl FnMut(&str, T) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let error = match open(path) {
        Ok(opened) => return read(path, opened),
        Err(error) if error.exit() != Exit::Failed || !Path::new(path).is_absolute() => {
            return Err(error);
        }
        Err(error) => error,
    };
    let found = ask(client, vec![path.to_owned()], true)?.pop().unwrap_or_default();
    if found.matches.is_empty() || found.matches == [path] {
        return Err(error.and_because(found.note.filter(|_| found.folder.is_some())));
    }
    CliError::gravest(targets(&found)?.iter().map(|path| read(path, open(path)?)))
}
