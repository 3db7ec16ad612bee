//! Bytes for the simulated files. Each part begins with its invented hash, as far as that fits.

use kith_folders::event::FileState;
use kith_folders::layout::Part;
use kith_folders::replica::job::LocalFiles;

use crate::store::Store;

/// The byte in which the hash of a piece differs from that of its file.
const PIECE_BYTE: usize = 31;

/// The byte that differs most often comes first.
fn start_of_piece(mut hash: [u8; 32], length: usize) -> Vec<u8> {
    hash[..8].reverse();
    hash[..length.min(32)].to_vec()
}

impl LocalFiles for Store {
    fn read(&self, file: &FileState, part: Part) -> Option<Vec<u8>> {
        let content = self.can_read(file).then_some(file.content)?;
        let hash_of = |piece: u32| {
            let mut hash = content.hash;
            hash[PIECE_BYTE] = piece as u8;
            hash
        };
        let Part::Piece(piece) = part else {
            return Some((0..content.pieces()).flat_map(hash_of).collect());
        };
        let mut bytes = vec![0; content.part_bytes(part) as usize];
        let start = start_of_piece(hash_of(piece), bytes.len());
        bytes[..start.len()].copy_from_slice(&start);
        Some(bytes)
    }

    fn have_hashes(&self, texts: &[&[u8]], hashes: &[[u8; 32]]) -> Vec<bool> {
        let matches = |(text, hash): (&&[u8], &[u8; 32])| {
            text.starts_with(hash) || text.starts_with(&start_of_piece(*hash, text.len().max(1)))
        };
        texts.iter().zip(hashes).map(matches).collect()
    }
}
