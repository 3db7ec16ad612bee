//! The receiver's side of a [delta transfer](kith_folders::delta). The basis is the file that will
//! be replaced, or a relative of a new file. Requests reveal which chunks the basis has, so it is
//! used only while it is a version that the members know.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use kith_folders::delta::{Basis, DeltaPlan, Slices};
use kith_folders::entry::Content;
use kith_folders::index::Stamp;
use kith_folders::layout::Part;
use kith_os::File;

use super::hash::share_work;
use super::partial::{Hash, Pieces};
use super::stamp::stamp;

/// A shorter file is sent whole, which saves a round trip.
const FILE_BYTES_MIN: u64 = 32 << 10;
/// A basis that is this many times shorter than the missing data is only tried for the pieces that it overlaps.
const SHORTER_MAX: u64 = 16;
/// A basis that is this many times longer than the missing data is not worth reading.
const LONGER_MAX: u64 = 64;

/// The delta transfer of one file.
#[derive(Debug)]
pub(super) struct Delta {
    content: Content,
    old: Content,
    /// None for a relative, which is checked whenever it is opened.
    old_stamp: Option<Stamp>,
    /// The pieces of the basis that the new version does not have as they are. Only these are read, so a small change
    /// of a large file costs little.
    changed: Vec<u32>,
    /// Pieces that begin at or after this offset are fetched whole.
    useful_until: u64,
    /// Made when the first chunk list comes. A replica sends none.
    basis: Option<Basis>,
    /// The pieces whose slices are requested.
    plans: BTreeMap<u32, DeltaPlan>,
}

/// What follows from a part.
pub(super) enum Step {
    /// These slices of the piece are missing.
    Fetch(Slices),
    /// The piece, not verified yet.
    Assembled(Vec<u8>),
}

impl Delta {
    /// Whether a file is long enough to be built from its older version.
    pub fn suits(content: Content) -> bool {
        content.bytes >= FILE_BYTES_MIN
    }

    /// None if the old version has nothing more to give, or is not worth reading. `old_list`: the hashes of its pieces.
    pub fn new(
        content: Content,
        new: &Pieces,
        (old, old_stamp): (Content, Option<Stamp>),
        old_list: &[Hash],
    ) -> Option<Delta> {
        let kept: BTreeSet<&Hash> = new.list.iter().collect();
        let changed = (0..old.pieces()).zip(old_list).filter(|(_, hash)| !kept.contains(hash));
        let changed = Vec::from_iter(changed.map(|(piece, _)| piece));
        let available: u64 =
            changed.iter().map(|piece| u64::from(old.part_bytes(Part::Piece(*piece)))).sum();
        let missing = new.missing.len() as u64 * content.piece_bytes();
        let useful_until = if available * SHORTER_MAX >= missing { u64::MAX } else { old.bytes };
        let (basis, plans) = Default::default();
        (1..=missing * LONGER_MAX).contains(&available).then_some(Delta {
            content,
            old,
            old_stamp,
            changed,
            useful_until,
            basis,
            plans,
        })
    }

    /// The content of the basis, unless that is the file that will be replaced.
    pub fn relative(&self) -> Option<Content> {
        self.old_stamp.is_none().then_some(self.old)
    }

    /// Whether to begin a piece with its chunk list.
    pub fn may_help(&self, piece: u32) -> bool {
        self.content.piece_start(piece) < self.useful_until
    }

    /// Takes a chunk list, or the slices that were missing. None if the piece must be fetched whole.
    pub fn advance(&mut self, file: &File, part: Part, bytes: &[u8]) -> Option<Step> {
        file.meta().ok().filter(|meta| self.old_stamp.is_none_or(|old| old == stamp(meta)))?;
        let read = |offset, buffer: &mut [u8]| file.read_at(buffer, offset).is_ok();
        match part {
            Part::Chunks(piece) => {
                let len = self.content.part_bytes(part.plain()) as usize;
                let plan = DeltaPlan::new(bytes, len, self.basis(file), read)?;
                let Some(missing) = plan.missing() else {
                    return plan.assemble(&[], read).map(Step::Assembled);
                };
                self.plans.insert(piece, plan);
                Some(Step::Fetch(missing))
            }
            Part::Slices(piece, _) => {
                self.plans.remove(&piece)?.assemble(bytes, read).map(Step::Assembled)
            }
            Part::List | Part::Piece(_) => None,
        }
    }

    fn basis(&mut self, file: &File) -> &Basis {
        self.basis.get_or_insert_with(|| {
            let chunks = scan(file, &self.content, self.old, &self.changed);
            let unreadable =
                |error: &io::Error| log::debug!("fetching a file without deltas: {error}");
            Basis::new(chunks.inspect_err(unreadable).unwrap_or_default())
        })
    }
}

/// The chunks in some pieces of the old version.
fn scan(file: &File, new: &Content, old: Content, pieces: &[u32]) -> io::Result<Vec<(u64, u64)>> {
    share_work(pieces, 1, |next| {
        let (mut buffer, mut chunks) = (Vec::new(), Vec::new());
        while let Some([piece]) = next() {
            buffer.resize(old.part_bytes(Part::Piece(*piece)) as usize, 0);
            file.read_at(&mut buffer, old.piece_start(*piece))?;
            chunks.extend(Basis::scan(new, old.piece_start(*piece), &buffer));
        }
        Ok(chunks)
    })
}
