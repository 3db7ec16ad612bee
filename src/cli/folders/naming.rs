//! Converts the folder names and paths that users type to those of the API.

use std::io::ErrorKind;
use std::path::{Component, Path, PathBuf, is_separator};

use kith_api::folders::{Folder, FolderLookupError, Folders, find};
use kith_api::op;
use kith_os::shell::expand_home;
use kith_os::{canonical, name};
use kith_store::paths::to_text;
use kith_text::in_shell;
use kith_text::program::KITH;
use kith_text::typed::folded;

use super::{matching, replicas};
use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};

/// The reason to give when the daemon has changed a directory and this process does not see the change.
pub const SANDBOXED: &str = "the daemon sees a different directory at this path, probably because it is \
                             sandboxed (PrivateTmp gives a service its own /tmp and /var/tmp)";

pub fn list(client: &Client) -> Result<Vec<Folder>, CliError> {
    Ok(client.call(&op::folders())?.folders)
}

/// The same, unless the text names an encrypted replica on this device.
fn list_for(client: &Client, text: &str) -> Result<Vec<Folder>, CliError> {
    let all = client.call(&op::folders())?;
    if replicas::hosted_named(&all, text)?.is_some() {
        let why =
            "this device is only its encrypted replica, and can set, leave or accept it again";
        return Err(CliError::usage(
            &format!("cannot do this with {text} here"),
            why,
            "run this on a member",
        ));
    }
    Ok(all.folders)
}

/// Finds the folder with this name, or at or around this path. A name takes precedence over a relative path.
pub fn lookup<'a>(folders: &'a [Folder], text: &str) -> Result<&'a Folder, CliError> {
    locate(folders, text).map(|(folder, _)| folder)
}

/// Asks the daemon for the folder that [`lookup`] finds.
pub fn around(client: &Client, text: &str) -> Result<Folder, CliError> {
    lookup(&list_for(client, text)?, text).cloned()
}

/// Like [`around`], but refuses a path inside a folder: the user may think that only this path is affected.
pub fn whole(client: &Client, text: &str) -> Result<Folder, CliError> {
    let folders = list_for(client, text)?;
    let (folder, is_root) = locate(&folders, text)?;
    if is_root {
        return Ok(folder.clone());
    }
    let what = format!("{text} is only part of the folder {}", folder.name);
    let remedy = format!("give the folder's name or its directory, {}", folder.path);
    Err(CliError::usage(&what, "this command affects the whole folder", &remedy))
}

/// The API's text for a folder's name, or else for a path, which need not exist.
pub fn name_or_path(client: &Client, text: &str) -> Result<String, CliError> {
    let is_name = list(client)?.iter().any(|folder| folder.name == text);
    if is_name { Ok(text.to_owned()) } else { matching::one(client, &expand_home(text.into())) }
}

/// The API's text for a path, which need not exist. Unless the working directory is in a folder, a
/// folder's name stands for its root, and so it does in `NAME/PATH` unless NAME is here.
pub fn inside(all: &Folders, path: &Path) -> Result<String, CliError> {
    let mut parts = path.components();
    let Some(Component::Normal(name)) = parts.next() else { return absolute(path) };
    let text = name.to_string_lossy();
    let folder = find(&all.folders, &text).ok();
    let is_offer = all.offers.iter().any(|offer| offer.name == text);
    let has_slash = path.to_string_lossy().contains(is_separator);
    if folder.is_none() && !is_offer
        || has_slash && !is_missing(Path::new(name))
        || enclosing(all, Path::new(name)).is_some()
    {
        return absolute(path);
    }
    let Some(folder) = folder else {
        let remedy = format!("{KITH} folder accept {} --on-demand", in_shell(&text));
        let what = format!("cannot use {}", path.display());
        return Err(CliError::new(
            Exit::Failed,
            what,
            "the folder is only offered".into(),
            &remedy,
        ));
    };
    absolute(&Path::new(&folder.path).components().chain(parts).collect::<PathBuf>())
}

/// The folder of a path, which need not exist.
pub fn folder_of<'a>(all: &'a Folders, path: &Path) -> Option<&'a Folder> {
    enclosing(all, inside(all, path).ok()?.as_ref())
}

fn enclosing<'a>(all: &'a Folders, path: &Path) -> Option<&'a Folder> {
    spellings(path).iter().find_map(|at| find(&all.folders, &at.to_string_lossy()).ok())
}

/// Like [`inside`], for a single path.
pub fn path_or_name(client: &Client, path: &Path) -> Result<String, CliError> {
    if path.is_absolute() { absolute(path) } else { inside(&client.call(&op::folders())?, path) }
}

/// The folder, and whether the text names its root.
pub fn locate<'a>(folders: &'a [Folder], text: &str) -> Result<(&'a Folder, bool), CliError> {
    let path = &expand_home(text.into());
    if !path.is_absolute() {
        match find(folders, text) {
            Ok(folder) => return Ok((folder, true)),
            Err(FolderLookupError::Unknown) => {}
            Err(error) => return Err(unknown(text, error)),
        }
    }
    // A mistyped name must not select the folder around the working directory. Only a folder's root may be missing.
    let exists = !is_missing(path);
    for candidate in spellings(path) {
        let Ok(folder) = find(folders, &candidate.to_string_lossy()) else { continue };
        let is_root = Path::new(&*candidate.to_string_lossy()) == Path::new(&folder.path);
        if is_root || exists {
            return Ok((folder, is_root));
        }
    }
    let alike = folders.iter().filter(|folder| !exists && folded(&folder.name) == folded(text));
    match Vec::from_iter(alike)[..] {
        [folder] => Ok((folder, true)),
        _ => Err(unknown(text, FolderLookupError::Unknown)),
    }
}

/// The absolute paths under which the daemon may know a path: with symbolic links resolved, and as it was typed.
fn spellings(path: &Path) -> Vec<PathBuf> {
    let Ok(typed) = std::path::absolute(path) else { return Vec::new() };
    let resolved = typed
        .ancestors()
        .find_map(|above| Some(canonical(above).ok()?.join(typed.strip_prefix(above).ok()?)));
    let mut all: Vec<PathBuf> = resolved.into_iter().chain([typed.clone()]).collect();
    all.retain(|path| path.components().all(|part| part != Component::ParentDir));
    all
}

fn unknown(text: &str, error: FolderLookupError) -> CliError {
    let what = format!("cannot find the folder {text}");
    CliError::usage(&what, &error.to_string(), &format!("{KITH} folders lists them"))
}

/// Whether a path certainly does not exist. A path that this user cannot read may exist.
pub fn is_missing(path: &Path) -> bool {
    path.symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound)
}

/// The absolute path as text, as the API expects it. The daemon resolves `..` and symbolic links.
pub fn absolute(path: &Path) -> Result<String, CliError> {
    let what = "cannot use this path";
    // On Windows, `std::path::absolute` would drop a dot at the end of a name, and turn `aux.c` into a device.
    let is_odd = path.file_name().is_some_and(|last| name::check(last.as_encoded_bytes()).is_err());
    let whole = if is_odd {
        std::env::current_dir().map(|dir| dir.join(path))
    } else {
        std::path::absolute(path)
    };
    let whole =
        whole.map_err(|error| CliError::usage(what, &error.to_string(), "give a directory"))?;
    match whole.to_str() {
        Some(text) => Ok(text.to_owned()),
        None => {
            to_text(&whole).map_err(|error| CliError::usage(what, &error.to_string(), "rename it"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_named_by_any_existing_path_in_it_or_by_its_missing_root() {
        let temporary = tempfile::tempdir().unwrap();
        let home = temporary.path().canonicalize().unwrap();
        std::fs::create_dir_all(home.join("notes/sub")).unwrap();
        std::os::unix::fs::symlink("notes", home.join("link")).unwrap();
        let folders = ["notes", "gone"].map(|name| Folder {
            name: name.into(),
            path: home.join(name).display().to_string(),
            ..Folder::default()
        });
        for (path, expected) in [
            ("notes/", Some(("notes", true))),
            ("notes/sub/..", Some(("notes", true))),
            ("link", Some(("notes", true))),
            ("notes/sub", Some(("notes", false))),
            ("notes/../gone", Some(("gone", true))),
            ("notes/typo", None),
            ("notes/..", None),
        ] {
            let found = locate(&folders, home.join(path).to_str().unwrap()).ok();
            assert_eq!(
                found.map(|(folder, root)| (folder.name.as_str(), root)),
                expected,
                "{path}"
            );
        }
        assert_eq!(lookup(&folders, "gone").unwrap().name, "gone");
        assert_eq!(lookup(&folders, "GONE").unwrap().name, "gone");
        assert!(lookup(&folders, "").is_err());
    }
}
