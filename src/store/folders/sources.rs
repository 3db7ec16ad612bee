//! Reads content that is on this disk, in the folder or in its history.

use std::io::{self, ErrorKind};
use std::time::Duration;

use kith_folders::FolderId;
use kith_folders::delta::chunk_list;
use kith_folders::entry::Content;
use kith_folders::event::FileState;
use kith_folders::layout::Part;
use kith_folders::sqlite::{HEAD_BYTES, is_database};
use kith_os::{Dir, File};
use kith_pieces::names::real;

use super::git;
use super::hash;
use super::history::History;
use super::site::{Site, descend};
use super::snapshots::Snapshots;
use super::stamp::{provisional, stamp};
use super::tables::Source;
use crate::pieces::place::split;

/// Opens a file of the folder.
pub(super) fn open_live(site: &Site, path: &str) -> io::Result<File> {
    Opener::default().open(site, path)
}

/// Opens the files of one request. Consecutive files share the lookup of their directory.
#[derive(Default)]
pub(super) struct Opener {
    last: Option<(FolderId, String, Dir)>,
}

impl Opener {
    fn open(&mut self, site: &Site, path: &str) -> io::Result<File> {
        let (above, name) = split(path);
        let entered = match self.last.take() {
            Some(last) if last.0 == site.id && last.1 == above => last,
            _ => (site.id, above.to_owned(), descend(site.open_root()?, above, None)?),
        };
        let (_, _, dir) = self.last.insert(entered);
        dir.open_file(&real(name))
    }
}

/// Opens the first of these sources that is still as it was recorded.
pub(super) fn open(site: &Site, content: Content, sources: &[Source]) -> io::Result<File> {
    let open_one = |source: &Source| {
        let (file, known) = match source {
            Source::Live(path) => {
                if let Some(value) = git::value_with(site, path, content)? {
                    return Snapshots(site).of_bytes(&value, content);
                }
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
    opener: &mut Opener,
    wanted: &FileState,
    part: Part,
    offset: u32,
    buffer: &mut [u8],
) -> io::Result<()> {
    let content = wanted.content;
    let mut snapshot = match git::value_with(site, &wanted.path, content)? {
        Some(value) if part == Part::Piece(0) => return copy_range(&value, offset, buffer),
        Some(value) => Some(Snapshots(site).of_bytes(&value, content)?),
        None if wanted.stamp.is_none() => None,
        // Its local lines name private files.
        None if git::local::shared(site, &wanted.path)?.is_some() => return Err(changed()),
        None => Snapshots(site).open(&wanted.path, content)?,
    };
    let known = wanted.stamp.filter(|_| snapshot.is_none());
    let mut open_file = || match wanted.stamp {
        Some(_) => snapshot.take().map_or_else(|| opener.open(site, &wanted.path), Ok),
        None => open(
            site,
            content,
            &site.tables().sources(&site.id, &content.hash).map_err(io::Error::other)?,
        ),
    };
    let (Part::Piece(piece) | Part::Chunks(piece) | Part::Slices(piece, _)) = part else {
        let list = known_list(site, content)
            .map_or_else(|| make_list(site, &open_file()?, content), Ok)?;
        return copy_range(&list, offset, buffer);
    };
    let file = open_file()?;
    let start = content.piece_start(piece);
    let read_piece = || {
        let mut bytes = vec![0; content.part_bytes(part.plain()) as usize];
        file.read_at(&mut bytes, start).map(|()| bytes)
    };
    match part {
        Part::Chunks(_) => {
            copy_range(&chunk_list(&content, piece, &read_piece()?), offset, buffer)?
        }
        Part::Slices(_, slices) => {
            let ranges = slices.ranges(content.part_bytes(part.plain()) as usize);
            let sections = ranges.map(|range| (start + range.start as u64, range.len()));
            for_each_section(sections, offset as usize, buffer, |at, skip, buffer| {
                file.read_at(buffer, at + skip as u64)
            })?;
        }
        _ => file.read_at(buffer, start + u64::from(offset))?,
    }
    let meta = file.meta()?;
    if known.is_none_or(|known| [stamp(&meta), provisional(stamp(&meta))].contains(&known)) {
        return Ok(());
    }
    // A file that has grown may still begin with the content, as a log does. A receive-only folder must not risk that.
    let grown = meta.bytes > content.bytes && !site.folder.receive_only && site.folder.key.writes();
    let mut head = [0; HEAD_BYTES];
    if grown && !(file.read_at(&mut head, 0).is_ok() && is_database(&head)) {
        return Ok(());
    }
    Snapshots(site).rest(&wanted.path, Duration::ZERO);
    Err(changed())
}

fn copy_range(bytes: &[u8], offset: u32, buffer: &mut [u8]) -> io::Result<()> {
    let bytes = bytes.get(offset as usize..).and_then(|rest| rest.get(..buffer.len()));
    buffer.copy_from_slice(bytes.ok_or_else(changed)?);
    Ok(())
}

/// Fills a buffer from sections of these lengths, as if they were joined, beginning at `offset`. `fill` gets each
/// section that the buffer overlaps, the offset within it, and its share of the buffer.
pub(super) fn for_each_section<T, E>(
    sections: impl Iterator<Item = (T, usize)>,
    mut offset: usize,
    mut buffer: &mut [u8],
    mut fill: impl FnMut(T, usize, &mut [u8]) -> Result<(), E>,
) -> Result<(), E> {
    for (section, len) in sections {
        let (share, rest) = buffer.split_at_mut(len.saturating_sub(offset).min(buffer.len()));
        if !share.is_empty() {
            fill(section, offset, share)?;
        }
        (offset, buffer) = (offset.saturating_sub(len), rest);
    }
    Ok(())
}
