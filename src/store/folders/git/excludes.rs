//! Keeps git from staging or cleaning away what kith puts into a work tree, by lines in the
//! repository's `info/exclude`. Unlike `.gitignore`, that file is never committed.

use std::io;

use kith_folders::OWN_DIRECTORY;
use kith_folders::git::GIT;
use kith_folders::index::join;
use kith_os::lease::{Lease, Tolerate, Use};
use kith_os::{Open, unless_gone};

use super::super::site::{Site, descend};

/// Matches the name of each conflict copy. The rule that ignores a file rarely matches its copy.
const CONFLICT_COPIES: &str = "*.conflict-*-????-??-??-????*";
const EXCLUDE: &[u8] = b"exclude";

/// Makes git ignore a conflict copy, if that is in a work tree.
pub(in crate::folders) fn hide_conflict_copy(site: &Site, path: &str) -> io::Result<()> {
    let repository = super::work_trees::excluding(site, path)?;
    repository.map_or(Ok(()), |(_, repository)| add(site, &repository, CONFLICT_COPIES).map(drop))
}

/// Keeps `git clean -xdf` away from the history of a folder that is a work tree. That command spares
/// only directories that are repositories, so kith's own gets a link to the real one.
pub(in crate::folders) fn shield_own_directory(site: &Site) -> io::Result<()> {
    if site.detached.is_some() {
        return Ok(());
    }
    let own = site.open_root()?.child(OWN_DIRECTORY.as_bytes())?;
    // Without the line, older versions of git would stage the directory as a submodule.
    if add(site, GIT, &format!("/{OWN_DIRECTORY}/"))?
        && unless_gone(own.stat(GIT.as_bytes()))?.is_none()
    {
        own.make_link(GIT.as_bytes(), format!("../{GIT}").as_bytes())?;
    }
    Ok(())
}

/// Returns whether the repository has the line now. Every device adds the same bytes, so they do
/// not conflict.
fn add(site: &Site, repository: &str, line: &str) -> io::Result<bool> {
    let path = join(repository, "info");
    let info = unless_gone(descend(site.open_root()?, &path, None))?;
    let file =
        info.as_ref().map(|info| unless_gone(info.open_file(EXCLUDE))).transpose()?.flatten();
    let text = file.as_ref().map_or(Ok(Vec::new()), super::read_all)?;
    if text.split(|byte| *byte == b'\n').any(|other| other.trim_ascii_end() == line.as_bytes()) {
        return Ok(true);
    }
    let is_busy = |file| matches!(Lease::take(file, Tolerate::Readers), Use::Busy);
    let notifies = site.abilities.lock().is_some_and(|(_, abilities)| abilities.notifies);
    if site.folder.receive_only
        || !site.folder.key.writes()
        || site.stat(&join(repository, "config"))?.is_none()
        || notifies && file.as_ref().is_some_and(is_busy)
    {
        return Ok(false);
    }
    let gap = if text.is_empty() || text.ends_with(b"\n") { "" } else { "\n" };
    let file = descend(site.open_root()?, &path, Some(false))?.open_as(EXCLUDE, Open::Make)?;
    file.write_at(format!("{gap}{line}\n").as_bytes(), file.meta()?.bytes).map(|()| true)
}
