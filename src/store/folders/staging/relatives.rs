//! Finds the file that a new path is an edited version of. Members only say that one path is new and another is deleted,
//! in either order, so the search goes by size and by common pieces. Only published contents are considered, because
//! requests reveal what the basis has.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use kith_folders::SMALL_BYTES;
use kith_folders::entry::Content;
use kith_folders::event::Apply;
use kith_os::File;

use super::super::partial::Hash;
use super::super::site::Site;
use super::super::sources;
use crate::pieces::place::split;

/// The search reads one row for so many bytes of the file, so it costs little beside the transfer.
const BYTES_PER_ROW: u64 = 16 << 10;
/// The pieces of this many files are compared.
const COMPARED_MAX: usize = 4;

/// Remembers the content of a large file that a member deletes.
pub fn note_deletion(site: &Site, change: &Apply) {
    if let Some(content) = change.old.content().filter(|content| content.bytes > SMALL_BYTES)
        && !change.row.kind().is_live()
        && matches!(site.tables().row(&site.id, &change.path), Ok(Some(row)) if row.local_change.is_none())
    {
        site.partials.deleted.lock().add(content);
    }
}

/// Opens a file with this content, in the folder or in its history.
pub fn open(site: &Site, content: Content) -> Option<File> {
    sources::open(site, content, &site.tables().sources(&site.id, &content.hash).ok()?).ok()
}

/// The content on this disk that is most likely an earlier version of `new`, whose pieces have these hashes.
pub fn find(site: &Site, path: &str, new: Content, list: &[Hash]) -> Option<Content> {
    if new.bytes <= SMALL_BYTES {
        return None;
    }
    let deleted = Vec::from_iter(site.partials.deleted.lock().iter().copied());
    let distance = |old: &Content| old.bytes.abs_diff(new.bytes);
    let mut similar = [deleted.clone(), listed_near(site, path, new)].concat();
    similar.retain(|old| distance(old) <= new.bytes / 2 && old.piece_bytes() == new.piece_bytes());
    similar.sort_by_key(|old| (distance(old), !deleted.contains(old), *old));
    similar.dedup();
    let pieces = BTreeSet::from_iter(list);
    let common = |old: Content| {
        let list = sources::known_list(site, old)?;
        let common = list.as_chunks().0.iter().filter(|hash| pieces.contains(hash));
        // A single piece may be one of zeros.
        Some((BTreeSet::from_iter(common).len(), old)).filter(|(common, _)| *common > 1)
    };
    let best = similar.into_iter().take(COMPARED_MAX).filter_map(common).max();
    // An insertion near the start changes all pieces, and the size a little.
    let shifted = deleted.into_iter().filter(|old| (1..=new.bytes / 64).contains(&distance(old)));
    best.map(|(_, old)| old).or_else(|| shifted.min_by_key(distance))
}

/// The contents of some large files in the folder, beginning with the directory of `path`.
fn listed_near(site: &Site, path: &str, new: Content) -> Vec<Content> {
    let mut contents = Vec::new();
    for scope in BTreeSet::from([split(path).0, ""]) {
        let mut rows = new.bytes / BYTES_PER_ROW;
        let visited = site.tables().visit_rows_after(&site.id, scope, "", |_, row, _| {
            let published = row.entry.kind.content().filter(|_| row.local_change.is_none());
            contents.extend(published.filter(|old| old.bytes >= new.bytes / 2));
            rows = rows.saturating_sub(1);
            if rows == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        if let Err(error) = visited {
            log::debug!("{path} is fetched without an earlier version: {error}");
        }
    }
    contents
}
