//! Finds the repository of a work tree, and keeps git from pruning the records of other devices'
//! linked work trees.
//!
//! A record tells git which branch is checked out elsewhere, and holds the repositories of its
//! submodules, so it is synced. Git prunes it where its work tree is missing, unless it has the lock
//! for work trees on portable disks. That lock stays on its device.

use std::io;
use std::path::{Path, PathBuf};

use kith_folders::git::config::{linked_repository, resolve};
use kith_folders::git::{GIT, GitFile, LOCKED};
use kith_folders::index::{above, join};
use kith_os::{Dir, canonical, unless_gone};
use kith_pieces::names::check_path;

use super::super::created::create_whole;
use super::super::root::Root;
use super::super::site::Site;
use super::{read, row};
use crate::paths;

/// The content of kith's lock. Git shows it as the reason.
const ELSEWHERE: &[u8] = b"the work tree is on another device of this kith folder\n";
const LINK_BYTES_MAX: usize = 8_192;

/// The directory with the `HEAD` of a work tree, if it has one in the folder.
pub fn repository_of(site: &Site, top: &str) -> io::Result<Option<String>> {
    let git = join(top, GIT);
    if !site.stat(&git)?.is_some_and(|meta| meta.is_file()) {
        return Ok(Some(git));
    }
    let text = read(site, &git)?.unwrap_or_default();
    let Some(named) = linked_repository(&text) else { return Ok(None) };
    let inside =
        || paths::shared(Path::new(named).strip_prefix(&*site.real_root.lock()).ok()?).ok();
    Ok(resolve(top, named).or_else(inside).filter(|path| check_path(path).is_ok()))
}

/// The top of the work tree that a path is in.
pub fn top_of<'a>(site: &Site, path: &'a str) -> io::Result<Option<&'a str>> {
    for top in above(path).chain([""]) {
        if site.stat(&join(top, GIT))?.is_some() {
            return Ok(Some(top));
        }
    }
    Ok(None)
}

/// That top, and the repository whose `info/exclude` applies there, if that is in the folder.
pub fn excluding<'a>(site: &Site, path: &'a str) -> io::Result<Option<(&'a str, String)>> {
    let Some(top) = top_of(site, path)? else { return Ok(None) };
    let head = repository_of(site, top)?.map(|repository| join(&repository, "HEAD"));
    Ok(head.and_then(|head| Some((top, site.git().file(&head)?.common().to_owned()))))
}

/// The work tree of a record, if it is on this device, and names this very record.
fn work_tree_here(site: &Site, record: &str) -> io::Result<Option<PathBuf>> {
    let text = read(site, &join(record, "gitdir"))?.unwrap_or_default();
    let record = site.path(record);
    let link = record.join(String::from_utf8_lossy(&text).trim_end());
    let Some(tree) = link.parent().filter(|_| link.ends_with(GIT)) else { return Ok(None) };
    // Another device has chosen the path, so any failure only shows that it is not this device's.
    let names_record = || {
        let file = Dir::open(tree, &site.shared.faults).ok()?.open_file(GIT.as_bytes()).ok()?;
        let named = tree.join(linked_repository(&file.read_at_most(LINK_BYTES_MAX).ok()?)?);
        Some(canonical(&named).ok()? == canonical(&record).ok()?)
    };
    (names_record() == Some(true)).then(|| canonical(tree)).transpose()
}

/// Whether a work tree uses a record, and no other device can have removed that work tree.
pub fn is_used_outside(site: &Site, record: &str) -> io::Result<bool> {
    let tree = work_tree_here(site, record)?;
    Ok(tree.is_some_and(|tree| !tree.starts_with(&*site.real_root.lock())))
}

pub fn is_locked(site: &Site, record: &str) -> io::Result<bool> {
    Ok(read(site, &join(record, LOCKED))?.as_deref() == Some(ELSEWHERE))
}

/// Locks a record, unless it has a lock.
pub fn lock(root: &Root, record: &str) -> io::Result<()> {
    if root.site.stat(&join(record, LOCKED))?.is_none() {
        let dir = &root.place(record)?.dir;
        create_whole(root.site, dir, LOCKED.as_bytes(), |file| file.write_at(ELSEWHERE, 0))?;
    }
    Ok(())
}

/// Whether a record's work tree was removed. A log that another device had changed may be left.
pub fn is_removed(site: &Site, record: &str) -> io::Result<bool> {
    Ok(row(site, &join(record, "gitdir"))?.is_some_and(|row| row.is_tombstone()))
}

/// Removes kith's lock then, or if the work tree is here after all, because the folder has the same
/// path.
pub fn unlock_if_needless(root: &Root, file: GitFile) -> io::Result<()> {
    let (site, record) = (root.site, file.repository);
    if is_locked(site, record)? {
        let _applying = site.applying.lock();
        if is_removed(site, record)? || work_tree_here(site, record)?.is_some() {
            unless_gone(root.place(record)?.dir.remove_file(LOCKED.as_bytes()))?;
        }
    }
    Ok(())
}
