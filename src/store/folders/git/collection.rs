//! `git gc` deletes the objects that none of its device's references needs. A commit on another
//! device may need them all the same.
//!
//! Git first writes all references to `packed-refs`. That file therefore names the commits that it
//! has seen, however late and by whatever way its deletions arrive.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use super::super::root::Root;
use super::super::sources::open_live;
use super::super::stamp::stamp;
use super::branches::PACKED_BYTES_MAX;
use crate::folders::git::{PACKED_REFS, commit_of, is_users, packed_branches};
use crate::os::unless_gone;
use crate::pieces::names::{check_path, portable};

/// More than the file of a reference needs for its commit.
const REFERENCE_BYTES: usize = 128;

/// The verdicts of one batch of changes, by repository and device.
#[derive(Default)]
pub struct Collections(BTreeMap<(String, String), bool>);

impl Collections {
    /// Whether a reference has a commit that the device `by` did not have when it ran `git gc`.
    pub fn has_missed_commit(
        &mut self,
        root: &Root,
        repository: &str,
        by: &str,
    ) -> io::Result<bool> {
        let key = (repository.to_owned(), by.to_owned());
        let known = self.0.get(&key).copied();
        let verdict = known.map_or_else(|| has_missed_commit(root, repository, by), Ok)?;
        self.0.insert(key, verdict);
        Ok(verdict)
    }
}

fn has_missed_commit(root: &Root, repository: &str, by: &str) -> io::Result<bool> {
    let mut seen = BTreeSet::new();
    let mut commits = Vec::from_iter(others_commit(root, &format!("{repository}/HEAD"), by)?);
    if let Some(packed) = read(root, &format!("{repository}/{PACKED_REFS}"), PACKED_BYTES_MAX)? {
        let references = packed_branches(&packed.text);
        if packed.is_by(by) {
            seen.extend(references.map(|(_, commit)| commit.to_vec()));
        } else if packed.author.is_none() {
            // This device has packed its references, and they are not written back yet.
            commits.extend(references.map(|(_, commit)| commit.to_vec()));
        }
    }
    let mut directories = vec![format!("{repository}/refs")];
    while let Some(directory) = directories.pop() {
        let Some(place) = unless_gone(root.place(&directory))? else { continue };
        for name in place.dir.list()? {
            let path = portable(&name).ok().map(|name| format!("{directory}/{name}"));
            let Some(path) = path.filter(|path| check_path(path).is_ok()) else { continue };
            match unless_gone(place.dir.stat(&name))? {
                Some(meta) if meta.is_dir() => directories.push(path),
                Some(meta)
                    if meta.is_file() && is_users(&path.as_bytes()[repository.len() + 1..]) =>
                {
                    commits.extend(others_commit(root, &path, by)?);
                }
                _ => {}
            }
        }
    }
    Ok(commits.iter().any(|commit| !seen.contains(commit)))
}

/// The commit that a reference names, unless this device has set it.
fn others_commit(root: &Root, path: &str, device: &str) -> io::Result<Option<Vec<u8>>> {
    let reference = read(root, path, REFERENCE_BYTES)?.filter(|one| !one.is_by(device));
    Ok(reference.and_then(|one| commit_of(&one.text).map(<[u8]>::to_vec)))
}

/// One of git's files.
struct Written {
    text: Vec<u8>,
    /// The device that has published it; none if it has changed since.
    author: Option<String>,
}

impl Written {
    fn is_by(&self, device: &str) -> bool {
        self.author.as_deref() == Some(device)
    }
}

fn read(root: &Root, path: &str, bytes_max: usize) -> io::Result<Option<Written>> {
    let site = root.site;
    let Some(file) = unless_gone(open_live(site, path))? else { return Ok(None) };
    let text = file.read_at_most(bytes_max)?;
    let now = stamp(&file.meta()?);
    let row = site.tables().row(&site.id, path).map_err(io::Error::other)?;
    let published = row.filter(|row| row.stamp == Some(now) && row.local_change.is_none());
    Ok(Some(Written { text, author: published.map(|row| row.entry.by.to_string()) }))
}
