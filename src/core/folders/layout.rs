//! How the content of a file is cut into pieces. [`Content::hash`] is the hash of the only piece, or the hash of the
//! list of all pieces' hashes.

use serde::{Deserialize, Serialize};

use super::delta::{self, Slices};
use super::entry::Content;

/// Minimum length of a piece (the last one may be shorter), bytes.
const PIECE_BYTES_MIN: u64 = 128 << 10;
/// Maximum length of a piece, bytes.
const PIECE_BYTES_MAX: u64 = 16 << 20;
/// A file that would have more pieces than this gets longer pieces. A long list of hashes would make small changes of
/// the file expensive, because other members fetch the changed piece and the whole list. The list for this many pieces
/// has 256 KiB, about as much as a short piece.
const PIECES_GOOD: u64 = 8_192;
/// Maximum size of a file, bytes. A file of this size has a list of hashes of 2 MiB.
pub const FILE_BYTES_MAX: u64 = PIECE_BYTES_MAX * 65_536;
pub const HASH_BYTES: usize = 32;

/// A part of a file's content that can be asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Part {
    /// The list of the hashes of all pieces. Only files with several pieces have a list.
    List,
    /// The piece with this number.
    Piece(u32),
    /// The [chunk list](delta::chunk_list) of a piece.
    Chunks(u32),
    /// Some slices of a piece, one after the other.
    Slices(u32, Slices),
}

impl Part {
    /// The part that replaces this one in a request to a replica, which has no deltas.
    pub fn plain(self) -> Part {
        match self {
            Part::Chunks(piece) | Part::Slices(piece, _) => Part::Piece(piece),
            part => part,
        }
    }
}

impl Content {
    /// Bytes of each piece but the last.
    pub fn piece_bytes(&self) -> u64 {
        let lengths = std::iter::successors(Some(PIECE_BYTES_MIN), |bytes| Some(bytes * 2));
        let mut lengths = lengths.take_while(|bytes| *bytes < PIECE_BYTES_MAX);
        lengths.find(|bytes| self.bytes.div_ceil(*bytes) <= PIECES_GOOD).unwrap_or(PIECE_BYTES_MAX)
    }

    /// Number of pieces; 0 for an empty file.
    pub fn pieces(&self) -> u32 {
        u32::try_from(self.bytes.div_ceil(self.piece_bytes())).unwrap_or(u32::MAX)
    }

    /// Bytes of a part; 0 if there is no such part.
    pub fn part_bytes(&self, part: Part) -> u32 {
        let pieces = self.pieces();
        let bytes = match part {
            Part::List if pieces > 1 => u64::from(pieces) * HASH_BYTES as u64,
            Part::List => 0,
            Part::Piece(piece) => {
                let start = u64::from(piece).saturating_mul(self.piece_bytes());
                self.bytes.saturating_sub(start).min(self.piece_bytes())
            }
            Part::Chunks(piece) => delta::list_bytes(self, piece) as u64,
            Part::Slices(_, slices) => slices.bytes(self.part_bytes(part.plain()) as usize) as u64,
        };
        u32::try_from(bytes).unwrap_or(u32::MAX)
    }

    /// Bytes that the sender of a part reads or sends, whichever is more.
    pub fn part_cost(&self, part: Part) -> u32 {
        self.part_bytes(if matches!(part, Part::Chunks(_)) { part.plain() } else { part })
    }

    /// Where a piece begins in the file.
    pub fn piece_start(&self, piece: u32) -> u64 {
        u64::from(piece) * self.piece_bytes()
    }

    /// The place of a piece in the file.
    pub fn piece_range(&self, piece: u32) -> std::ops::Range<u64> {
        let start = self.piece_start(piece);
        start..start + u64::from(self.part_bytes(Part::Piece(piece)))
    }

    /// Whether the length is at most [`FILE_BYTES_MAX`].
    pub fn is_valid(&self) -> bool {
        self.bytes <= FILE_BYTES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn content(bytes: u64) -> Content {
        Content { bytes, hash: [0; 32] }
    }

    #[test]
    fn the_parts_of_every_length_make_up_the_file() {
        for bytes in [0, 1, PIECE_BYTES_MIN, PIECE_BYTES_MIN + 1, 1 << 30, (1 << 30) + 1, 1 << 40] {
            let content = content(bytes);
            assert!(content.is_valid());
            let sum: u64 =
                (0..content.pieces()).map(|n| u64::from(content.part_bytes(Part::Piece(n)))).sum();
            assert_eq!(sum, bytes);
            assert_eq!(content.part_bytes(Part::Piece(content.pieces())), 0);
            assert!(content.part_bytes(Part::List) <= 2 << 20);
        }
        assert_eq!(content(PIECE_BYTES_MIN).part_bytes(Part::List), 0);
        assert_eq!(content(1 << 30).piece_bytes(), PIECE_BYTES_MIN);
        assert!(!content((1 << 40) + 1).is_valid());
    }
}
