//! A refresh of git's index is no change. The published version is kept as a snapshot, to compare
//! the file with it and to serve it.

use std::io::{self, ErrorKind};

use super::super::site::Site;
use super::super::snapshots::Snapshots;
use crate::folders::entry::Content;
use crate::folders::event::Apply;
use crate::folders::git::index::stage_the_same;

use crate::os::{Dir, File, is_full};

/// A larger index, of over two million files, is synced like any file.
const BYTES_MAX: usize = 256 << 20;

/// The published bytes, if a file differs from them only by a refresh.
fn unrefreshed(site: &Site, file: &File, published: Content) -> io::Result<Option<Vec<u8>>> {
    let Some(snapshot) = Snapshots(site).find(published)? else { return Ok(None) };
    let old = snapshot.read_at_most(BYTES_MAX)?;
    let new = file.read_at_most(BYTES_MAX)?;
    Ok((old != new && stage_the_same(&old, &new)).then_some(old))
}

/// Whether an index differs from its published version only by a refresh.
pub fn is_refreshed(site: &Site, file: &File, published: Content) -> io::Result<bool> {
    Ok(unrefreshed(site, file, published)?.is_some())
}

/// Keeps the version of an index that is about to be published or put in place.
pub fn remember(site: &Site, file: &File, content: Content) -> io::Result<()> {
    match Snapshots(site).keep(file, content) {
        Err(error) if is_unwritable(&error) => {
            log::debug!("a refresh will count as a change: {error}")
        }
        kept => kept?,
    }
    Ok(())
}

/// Whether nothing can be written to the folder. Its files must be published all the same.
pub fn is_unwritable(error: &io::Error) -> bool {
    is_full(error)
        || matches!(error.kind(), ErrorKind::ReadOnlyFilesystem | ErrorKind::PermissionDenied)
}

/// Gives an index that has left its path the content under which the history records it.
pub fn undo_refresh(site: &Site, change: &Apply, dir: &Dir, name: &[u8]) -> io::Result<()> {
    if let Some(published) = change.old.content()
        && let Some(bytes) = unrefreshed(site, &dir.open_file(name)?, published)?
    {
        let file = dir.open_writable(name)?;
        file.write_at(&bytes, 0)?;
        file.set_len(published.bytes)?;
    }
    Ok(())
}
