//! Reads content that is on this disk, in the folder or in its history.

use std::io::{self, ErrorKind};

use super::hash;
use super::history::History;
use super::site::{Site, descend};
use super::stamp::stamp;
use super::tables::Source;
use crate::folders::entry::Content;
use crate::folders::event::FileState;
use crate::folders::layout::Part;
use crate::os::File;
use crate::pieces::names::real;
use crate::store::pieces::place::split;

/// Opens a file of the folder.
pub(super) fn open_live(site: &Site, path: &str) -> io::Result<File> {
    let (above, name) = split(path);
    descend(site.open_root()?, above, None)?.open_file(&real(name))
}

/// Opens the first of these sources that is still as it was recorded.
pub(super) fn open(site: &Site, content: Content, sources: &[Source]) -> io::Result<File> {
    let open_one = |source: &Source| {
        let (file, known) = match source {
            Source::Live(path) => {
                let row = site.tables().row(&site.id, path).map_err(io::Error::other)?;
                (open_live(site, path)?, Some(row.and_then(|row| row.stamp)))
            }
            Source::History(path, until_ms) => (History(site).open(path, *until_ms)?, None),
        };
        let meta = file.meta()?;
        let unchanged =
            meta.bytes == content.bytes && known.is_none_or(|known| known == Some(stamp(&meta)));
        if unchanged { Ok(file) } else { Err(changed()) }
    };
    let mut last_error = changed();
    for source in sources {
        match open_one(source) {
            Ok(file) => return Ok(file),
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

fn changed() -> io::Error {
    io::Error::new(ErrorKind::NotFound, "the file has changed")
}

/// The hashes of the pieces of a content, if they are known without reading it.
pub(super) fn known_list(site: &Site, content: Content) -> Option<Vec<u8>> {
    if content.pieces() <= 1 {
        return Some(content.hash.to_vec());
    }
    let list = site
        .tables()
        .list(&site.id, &content.hash)
        .inspect_err(|error| log::debug!("{error}"))
        .ok()??;
    (list.len() == content.part_bytes(Part::List) as usize).then_some(list)
}

/// Hashes a file that should have this content, and saves its piece list.
pub(super) fn make_list(site: &Site, file: &File, content: Content) -> io::Result<Vec<u8>> {
    let (found, list) = hash::content(file, content.bytes)?;
    if found != content {
        return Err(changed());
    }
    if let Err(error) = site.tables().put_list(&site.id, &content.hash, &list) {
        log::debug!("a piece list will be rebuilt when needed: {error}");
    }
    Ok(list)
}

/// Fills the buffer with bytes of a part that a member has asked for, from `offset` on. The member checks their hash.
pub(super) fn read(
    site: &Site,
    wanted: &FileState,
    part: Part,
    offset: u32,
    buffer: &mut [u8],
) -> io::Result<()> {
    let content = wanted.content;
    let open_file = || match wanted.stamp {
        Some(_) => open_live(site, &wanted.path),
        None => open(
            site,
            content,
            &site.tables().sources(&site.id, &content.hash).map_err(io::Error::other)?,
        ),
    };
    let Part::Piece(piece) = part else {
        let list = known_list(site, content)
            .map_or_else(|| make_list(site, &open_file()?, content), Ok)?;
        let bytes = list.get(offset as usize..).and_then(|rest| rest.get(..buffer.len()));
        buffer.copy_from_slice(bytes.ok_or_else(changed)?);
        return Ok(());
    };
    let file = open_file()?;
    file.read_at(buffer, u64::from(piece) * content.piece_bytes() + u64::from(offset))?;
    let meta = file.meta()?;
    // A file that has grown may still begin with the content, as a log does. A receive-only folder must not risk that.
    let grown = meta.bytes > content.bytes && !site.folder.receive_only && site.folder.key.writes();
    if wanted.stamp.is_none_or(|known| known == stamp(&meta)) || grown {
        Ok(())
    } else {
        Err(changed())
    }
}
