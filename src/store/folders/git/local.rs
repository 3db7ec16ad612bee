//! Keeps this device's own lines in git's files, as [`kith_folders::git::local`] describes them. A
//! scan adds them, and they are taken out again before such a file leaves its path.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use kith_folders::OWN_DIRECTORY;
use kith_folders::entry::Content;
use kith_folders::git::{Class, EXCLUDE, GitFile, is_in_git, local};
use kith_folders::index::{Stamp, join};
use kith_os::path_from;
use kith_pieces::names::real_path;
use parking_lot::Mutex;

use super::super::guard::MARKER;
use super::super::root::Root;
use super::super::site::Site;
use super::super::stamp::stamp;
use super::lock::Lock;
use super::{content_of, read, rewrite, work_trees};
use crate::pieces::place::split;

/// The withheld paths that git is to ignore.
#[derive(Debug, Default)]
pub struct Hidden(Mutex<Option<Paths>>);

#[derive(Debug, Default)]
struct Paths {
    withheld: BTreeSet<String>,
    /// Those in work trees, below their tops, by the paths of the exclude files.
    by_file: BTreeMap<String, Vec<Vec<u8>>>,
}

pub fn may_have_lines(site: &Site, path: &str) -> bool {
    matches!(split(path).1, "config" | "exclude")
        && site.git().file(path).is_some_and(GitFile::may_have_local_lines)
}

/// The synced text of a file that has local lines.
pub fn shared(site: &Site, path: &str) -> io::Result<Option<Vec<u8>>> {
    if !may_have_lines(site, path) || !site.stat(path)?.is_some_and(|meta| meta.is_file()) {
        return Ok(None);
    }
    Ok(read(site, path)?.and_then(|text| Some(local::shared(&text)).filter(|it| *it != text)))
}

/// The content of that text.
pub fn shared_content(site: &Site, path: &str) -> io::Result<Option<Content>> {
    Ok(shared(site, path)?.map(|text| content_of(&text)))
}

/// Takes the local lines out of a file that has this content. Returns its new stamp. The caller
/// holds [`Site::applying`].
pub fn remove_lines(root: &Root, path: &str, content: Content) -> io::Result<Option<Stamp>> {
    if shared_content(root.site, path)? != Some(content) {
        return Ok(None);
    }
    edit(root, path, <[u8]>::to_vec)?;
    let is_same = read(root.site, path)?.is_some_and(|text| content_of(&text) == content);
    Ok(root.site.stat(path)?.filter(|_| is_same).map(|meta| stamp(&meta)))
}

/// Gives a file the local lines that it should have.
pub fn follow_file(root: &Root, file: GitFile, path: &str) -> io::Result<()> {
    if file.class != Class::Config {
        follow_withheld(root, false)?;
        return write_excludes(root, path);
    }
    let has_modes = root.place(file.repository)?.abilities.modes;
    let for_disk = |text: &[u8]| if has_modes { text.to_vec() } else { local::without_modes(text) };
    edit_if_needed(root, path, for_disk)
}

/// Makes git ignore the withheld paths, and no others. `looks_again`: whether the work trees are
/// looked for even if the paths are the same.
pub fn follow_withheld(root: &Root, looks_again: bool) -> io::Result<()> {
    let site = root.site;
    let mut known = site.hidden.0.lock();
    let guard = site.guard.lock();
    if !looks_again && known.as_ref().is_some_and(|known| known.withheld == guard.saved.withheld) {
        return Ok(());
    }
    let withheld = guard.saved.withheld.clone();
    drop(guard);
    let mut by_file: BTreeMap<String, Vec<Vec<u8>>> = BTreeMap::new();
    for path in withheld.iter().filter(|path| !is_in_git(path)) {
        if let Some((top, repository)) = work_trees::excluding(site, path)? {
            let below = real_path(path[top.len()..].trim_start_matches('/')).into_owned();
            by_file.entry(join(&repository, EXCLUDE)).or_default().push(below);
        }
    }
    let mut files = BTreeSet::from_iter(by_file.keys().cloned());
    files
        .extend(known.replace(Paths { withheld, by_file }).unwrap_or_default().by_file.into_keys());
    drop(known);
    files.iter().try_for_each(|path| write_excludes(root, path))
}

fn write_excludes(root: &Root, path: &str) -> io::Result<()> {
    let site = root.site;
    let paths = site.hidden.0.lock().as_ref().and_then(|all| all.by_file.get(path).cloned());
    // A new file would be a change, and a repository that was deleted must not come back.
    let config = join(split(split(path).0).0, "config");
    let may_create = !site.folder.receive_only && site.folder.key.writes();
    if site.stat(path)?.is_none() && !(may_create && site.stat(&config)?.is_some()) {
        return Ok(());
    }
    edit_if_needed(root, path, |text| {
        local::with_excluded(text, paths.as_deref().unwrap_or_default())
    })
}

fn edit_if_needed(root: &Root, path: &str, add: impl Fn(&[u8]) -> Vec<u8>) -> io::Result<()> {
    if root.site.stat(path)?.is_some_and(|meta| !meta.is_file()) {
        return Ok(());
    }
    let text = read(root.site, path)?.unwrap_or_default();
    if add(&local::shared(&text)) == text {
        return Ok(());
    }
    if is_left_to_another_folder(root.site, path)? {
        return Ok(());
    }
    let _applying = root.site.applying.lock();
    edit(root, path, add)
}

/// Whether this folder is only backed up, and cannot or must not edit a file. If the file is in
/// a second folder, each would undo the lines of the other.
fn is_left_to_another_folder(site: &Site, path: &str) -> io::Result<bool> {
    let file = site.path(path);
    let mut others = file.ancestors().skip(1).filter(|above| *above != site.root);
    let is_shared =
        others.any(|above| above.join(OWN_DIRECTORY).join(&*path_from(MARKER)).exists());
    Ok(site.detached.is_some()
        || is_shared && site.tables().members(&site.id).map_err(io::Error::other)?.is_empty())
}

/// Replaces the local lines of a file. It keeps its date, so this makes no new version.
fn edit(root: &Root, path: &str, add: impl Fn(&[u8]) -> Vec<u8>) -> io::Result<()> {
    let (site, (directory, name)) = (root.site, split(path));
    let place = root.make_place(directory, |_, _| {})?;
    let _lock = Lock::take(site, &place, name.as_bytes())?;
    let modified_ns = site.stat(path)?.map(|meta| meta.modified_ns());
    let text = add(&local::shared(&read(site, path)?.unwrap_or_default()));
    rewrite(site, (&place, name), &text, modified_ns)
}
