//! Reads a file of this disk piece by piece, checks the pieces, and yields its chunks.

use kith_pieces::sha256::{Method, digests};

use super::chunks::{Chunker, Table};
use super::cipher::{Cipher, ObjectKind, ObjectName};
use super::job::LocalFiles;
use crate::event::FileState;
use crate::layout::Part;

/// At most this many pieces and bytes are read and hashed together.
pub(super) const READ_AT_ONCE: (usize, u32) = (32, 2 << 20);

pub(super) struct Cutting<'a> {
    cipher: &'a Cipher,
    disk: &'a dyn LocalFiles,
    file: &'a FileState,
    /// The chunks so far. None once the file has turned out to differ from its entry.
    table: Option<Table>,
    next_piece: u32,
    /// What was read after the last chunk.
    rest: Vec<u8>,
}

impl<'a> Cutting<'a> {
    /// The file must have several pieces.
    pub fn new(cipher: &'a Cipher, disk: &'a dyn LocalFiles, file: &'a FileState) -> Cutting<'a> {
        let list = disk.read(file, Part::List);
        let list = list.filter(|list| disk.have_hashes(&[list], &[file.content.hash])[0]);
        let table = list.map(|list| Table { list, chunks: Vec::new() });
        Cutting { cipher, disk, file, table, next_piece: 0, rest: Vec::new() }
    }

    fn is_read(&self) -> bool {
        self.next_piece == self.file.content.pieces()
    }

    /// Reads on, and returns the chunks that this completes. None at the end, or after a failure.
    pub fn next_chunks(&mut self) -> Option<Vec<(ObjectName, Vec<u8>)>> {
        if self.is_read() {
            return None;
        }
        let mut table = self.table.take()?;
        self.read(&table)?;
        let chunker = Chunker::new(self.cipher, &self.file.content);
        let needed = if self.is_read() { 1 } else { chunker.longest() };
        let mut texts = Vec::new();
        let mut rest = &self.rest[..];
        while rest.len() >= needed {
            let (text, later) = rest.split_at(chunker.cut(rest));
            texts.push(text);
            rest = later;
        }
        let hashes = digests(Method::best(), &texts);
        let names = hashes.iter().map(|hash| self.cipher.name(ObjectKind::Piece, hash));
        let chunks = Vec::from_iter(names.zip(texts.into_iter().map(Vec::from)));
        chunks.iter().for_each(|(name, text)| table.push(*name, text.len()));
        self.rest = rest.to_vec();
        self.table = Some(table);
        Some(chunks)
    }

    /// Adds the next pieces to the rest. None if one is not as the table says.
    fn read(&mut self, table: &Table) -> Option<()> {
        let content = self.file.content;
        let count = (u64::from(READ_AT_ONCE.1) / content.piece_bytes()).max(1) as u32;
        let pieces = self.next_piece..content.pieces().min(self.next_piece + count);
        let hashes: Vec<_> = pieces.clone().map(|at| table.hash_of(at)).collect::<Option<_>>()?;
        let read = |piece| self.disk.read(self.file, Part::Piece(piece));
        let texts: Vec<_> = pieces.clone().map(read).collect::<Option<_>>()?;
        let texts = Vec::from_iter(texts.iter().map(Vec::as_slice));
        self.disk.have_hashes(&texts, &hashes).into_iter().all(|matches| matches).then(|| {
            texts.into_iter().for_each(|text| self.rest.extend_from_slice(text));
            self.next_piece = pieces.end;
        })
    }

    /// The table, if the whole file was read.
    pub fn finish(self) -> Option<Table> {
        let is_read = self.is_read();
        self.table.filter(|_| is_read)
    }

    /// Reads the file only for its table.
    pub fn table(mut self) -> Option<Table> {
        while self.next_chunks().is_some() {}
        self.finish()
    }
}
