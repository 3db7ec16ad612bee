//! Keeps each branch and tag in a file of its own, which means the same to git.
//!
//! `git gc` moves all branches into one file. Another device's commit would then hide a packed one
//! without a conflict.

use std::collections::BTreeMap;
use std::io;
use std::sync::Mutex;

use super::super::created::create_whole;
use super::super::hash;
use super::super::root::Root;
use super::super::site::locked;
use super::super::sources::open_live;
use super::super::stamp::stamp;
use super::index::is_unwritable;
use super::lock::is_being_changed;
use crate::folders::git::{PACKED_REFS, last_logged_ns, packed_branches};
use crate::folders::index::Row;
use crate::os::{File, unless_gone};
use crate::pieces::names::{check_path, portable_path, real};
use crate::store::pieces::place::split;

/// Only this much of the packed references is read. Branches come before remotes and tags.
pub(super) const PACKED_BYTES_MAX: usize = 16 << 20;
/// Further references stay packed.
const UNPACKED_MAX: usize = 4_096;
/// The last line of a log is looked for in this many bytes.
const LOG_TAIL_BYTES: u64 = 4_096;

/// The repositories that one batch of a scan has unpacked, with the results.
#[derive(Default)]
pub struct Unpacked(Mutex<BTreeMap<String, bool>>);

impl Unpacked {
    /// Writes the branches and tags of a repository that are only packed. Returns whether the
    /// repository is changing, so that it must be looked at again.
    pub fn unpack(&self, root: &Root, repository: &str) -> io::Result<bool> {
        let mut done = locked(&self.0);
        let is_changing =
            done.get(repository).copied().map_or_else(|| unpack(root, repository), Ok)?;
        done.insert(repository.to_owned(), is_changing);
        Ok(is_changing)
    }
}

fn unpack(root: &Root, repository: &str) -> io::Result<bool> {
    let folder = &root.site.folder;
    if folder.receive_only || !folder.key.writes() || !root.conditions.unverified.is_empty() {
        return Ok(false);
    }
    match unless_gone(unpack_all(root, repository)) {
        Err(error) if is_unwritable(&error) => {
            log::debug!("the branches of {repository} stay packed: {error}");
            Ok(false)
        }
        result => Ok(result? == Some(true)),
    }
}

fn unpack_all(root: &Root, repository: &str) -> io::Result<bool> {
    // A member's changes must be in the index, or they would look like the work of git.
    let _applying = locked(&root.site.applying);
    let git = root.place(repository)?;
    let before = stamp(&git.dir.stat(PACKED_REFS.as_bytes())?);
    let packed = git.dir.open_file(PACKED_REFS.as_bytes())?;
    let content = hash::content(&packed, packed.meta()?.bytes)?.0;
    let published = row(root, &format!("{repository}/{PACKED_REFS}"))?.map(|row| row.entry);
    let published = published.filter(|entry| entry.kind.content() == Some(content));
    let me = root.site.shared.me.get();
    let is_own = published
        .as_ref()
        .is_none_or(|entry| me.is_none_or(|me| entry.version.is_by(me) != Some(false)));
    let mut is_changing = false;
    for (branch, commit) in
        packed_branches(&packed.read_at_most(PACKED_BYTES_MAX)?).take(UNPACKED_MAX)
    {
        let Ok(branch) = portable_path(branch) else { continue };
        let path = format!("{repository}/{branch}");
        if check_path(&path).is_err()
            || root.conditions.filter.ignores(&path, false)
            || root.site.stat(&path)?.is_some()
        {
            continue;
        }
        // Any other branch is on its way from a member, or a member has deleted or moved it.
        let is_packed_here = published.is_none()
            || row(root, &path)?.map_or(is_own, |row| row.entry.kind.has_content());
        if !is_packed_here {
            continue;
        }
        let (above, name) = split(&path);
        let name = real(name);
        let Some(place) = unless_gone(root.make_place(above, |_, _| {}))? else { continue };
        let text = [commit, b"\n"].concat();
        is_changing = true;
        create_whole(root.site, &place.dir, &name, |file| {
            file.write_at(&text, 0)?;
            file.set_access(&packed.access()?, false)?;
            if let Some(modified_ns) = date(root, repository, &branch, file)? {
                file.set_modified(modified_ns)?;
            }
            file.sync()?;
            // Taking git's locks would make its commands fail, so they are only checked, and last.
            if is_being_changed(&place.dir, &name)?
                || is_being_changed(&git.dir, PACKED_REFS.as_bytes())?
                || stamp(&git.dir.stat(PACKED_REFS.as_bytes())?) != before
            {
                return Err(io::ErrorKind::WouldBlock.into());
            }
            Ok(())
        })?;
    }
    Ok(is_changing)
}

fn row(root: &Root, path: &str) -> io::Result<Option<Row>> {
    root.site.tables().row(&root.site.id, path).map_err(io::Error::other)
}

/// When a branch got the commit in this file. The date decides a conflict.
fn date(root: &Root, repository: &str, branch: &str, file: &File) -> io::Result<Option<i64>> {
    let content = hash::content(file, file.meta()?.bytes)?.0;
    let row = row(root, &format!("{repository}/{branch}"))?;
    if let Some(row) = row.filter(|row| row.entry.kind.content() == Some(content)) {
        return Ok(Some(row.entry.modified_ns));
    }
    let Some(log) = unless_gone(open_live(root.site, &format!("{repository}/logs/{branch}")))?
    else {
        return Ok(None);
    };
    let bytes = log.meta()?.bytes;
    let mut tail = vec![0; bytes.min(LOG_TAIL_BYTES) as usize];
    log.read_at(&mut tail, bytes.saturating_sub(LOG_TAIL_BYTES))?;
    Ok(last_logged_ns(&String::from_utf8_lossy(&tail)))
}
