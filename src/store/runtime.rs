//! How verbs find running daemons. A daemon without a state directory has a directory in one of the [`roots`], with its
//! control address and token. For each other daemon there is a link to its state directory.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use kith_os::places::{create_pointer, read_pointer, runtime_dirs};
use kith_os::processes::{is_running, recorded_pid};
use kith_os::{path_bytes, private};
use sha2::{Digest, Sha256};

use super::state_dir::{LOCK, StateDir, StateError};

/// The subdirectory for the links.
const LINKS: &str = "running";
/// Maximum number of links that are read. Each belongs to a daemon that runs or was killed.
const LINKS_MAX: usize = 1000;

/// The directories in which verbs look for daemons, best first.
pub fn roots() -> Vec<PathBuf> {
    runtime_dirs()
}

/// The places for the directory of this process, best first.
pub fn own_dirs() -> impl Iterator<Item = PathBuf> {
    roots().into_iter().map(|root| root.join(format!("node-{}", std::process::id())))
}

/// Creates the directory of this process, in the first root that allows it.
pub fn open() -> Result<StateDir, StateError> {
    let mut refused = None;
    for dir in own_dirs() {
        match StateDir::open(dir) {
            Ok(dir) => return Ok(dir),
            Err(error) => refused = Some(error),
        }
    }
    let nowhere = || StateError::at(&std::env::temp_dir(), ErrorKind::PermissionDenied.into());
    Err(refused.unwrap_or_else(nowhere))
}

/// Lets verbs find this daemon by the path `known_by`: creates a link to `to`, the directory with the daemon's control
/// address and token. An existing link stays.
pub fn link(known_by: &Path, to: &Path) -> io::Result<()> {
    link_in(&roots(), known_by, to)
}

fn link_in(roots: &[PathBuf], known_by: &Path, to: &Path) -> io::Result<()> {
    // The name contains the hashes of both paths, so that daemons with the same settings have different links.
    let name = format!("{}-{}", hash(known_by), hash(to));
    let mut made = Err(ErrorKind::NotFound.into());
    for links in roots.iter().map(|root| root.join(LINKS)) {
        made = private::create_dir_all(&links);
        made = made.and_then(|()| match create_pointer(&links.join(&name), to) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
            made => made,
        });
        if made.is_ok() {
            break;
        }
    }
    made
}

/// Makes any path usable as part of a file name.
fn hash(path: &Path) -> String {
    let hash = Sha256::digest(path_bytes(path));
    data_encoding::HEXLOWER.encode(&hash[..16])
}

/// Directories with the control address and token of all linked daemons, or only of those linked with the path
/// `known_by`. Some of the daemons may be dead.
pub fn linked(known_by: Option<&Path>) -> Vec<PathBuf> {
    linked_in(&roots(), known_by)
}

fn linked_in(roots: &[PathBuf], known_by: Option<&Path>) -> Vec<PathBuf> {
    let begins = known_by.map(hash).unwrap_or_default();
    let fits = |link: &Path| {
        let name = link.file_name().and_then(|name| name.to_str());
        name.is_some_and(|name| name.starts_with(&begins))
    };
    let mut found: Vec<PathBuf> =
        links(roots).into_iter().filter(|(link, _)| fits(link)).map(|(_, to)| to).collect();
    found.sort();
    found.dedup();
    found
}

/// Each link and its target.
fn links(roots: &[PathBuf]) -> Vec<(PathBuf, PathBuf)> {
    let entries = roots.iter().filter_map(|root| fs::read_dir(root.join(LINKS)).ok());
    let links = entries.flatten().flatten().take(LINKS_MAX).map(|entry| entry.path());
    links.filter_map(|link| Some((link.clone(), read_pointer(&link).ok()?))).collect()
}

/// Removes the directories and links of this process and of dead daemons.
pub fn clean_up() {
    clean_links(&roots());
    let entries = roots().into_iter().filter_map(|root| fs::read_dir(root).ok());
    for entry in entries.flatten().flatten() {
        let name = entry.file_name();
        let pid = name.to_str().and_then(|n| n.strip_prefix("node-")?.parse::<u32>().ok());
        let Some(pid) = pid else { continue };
        if is_over(pid) {
            // If this fails, the next daemon tries again.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

fn clean_links(roots: &[PathBuf]) {
    for (link, to) in links(roots) {
        if recorded_pid(&to.join(LOCK)).is_none_or(is_over) {
            let _ = fs::remove_file(link);
        }
    }
}

/// Whether the process has ended, or is this process, which is about to end.
fn is_over(pid: u32) -> bool {
    pid == std::process::id() || !is_running(pid)
}

#[cfg(test)]
mod tests {
    use std::slice::from_ref;

    use super::*;

    #[test]
    fn a_daemon_is_found_by_its_link_until_it_ends() {
        let tmp = tempfile::tempdir().unwrap();
        let roots = [tmp.path().join("no"), tmp.path().join("run")];
        fs::write(&roots[0], "a file").unwrap();
        let (bob, eve) = (tmp.path().join("bob"), tmp.path().join("eve"));
        for (state, pid) in [(&bob, 1), (&eve, u32::MAX)] {
            fs::create_dir(state).unwrap();
            fs::write(state.join(LOCK), format!("{pid}\n")).unwrap();
        }
        let found = |known_by: Option<&str>| linked_in(&roots, known_by.map(Path::new));
        for (known_by, to) in [("a", &eve), ("a", &bob), ("b", &bob), ("b", &bob)] {
            link_in(&roots, Path::new(known_by), to).unwrap();
        }
        link_in(&roots, Path::new("c"), &tmp.path().join("gone")).unwrap();
        assert_eq!(found(Some("a")), [bob.clone(), eve.clone()]);
        assert_eq!(found(Some("b")), from_ref(&bob));
        assert_eq!(found(Some("d")), [""; 0].map(PathBuf::from));
        assert_eq!(found(None).len(), 3);
        clean_links(&roots);
        assert_eq!(found(None), from_ref(&bob), "only process 1 runs");
        fs::write(bob.join(LOCK), std::process::id().to_string()).unwrap();
        clean_links(&roots);
        assert!(found(None).is_empty());
    }
}
