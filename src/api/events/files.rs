//! Events about transfers and files. The rows of a [`PiecesView`] are its transfers, then its files.

use std::collections::BTreeMap;
use std::sync::Arc;

use kith_actors::messages::{File, PiecesView, Transfer};
use kith_pieces::FileId;
use kith_pieces::event::TransferId;

use super::CHUNK_BYTES;
use super::shapes::Gone;
use super::view_stream::RowView;
use crate::base::shapes::HexFile;
use crate::base::state::streams::event;
use crate::files;

impl RowView for PiecesView {
    fn write_changes(&self, told: &PiecesView, from: usize, text: &mut String) -> Option<usize> {
        if from == 0 {
            say_gone(told, self, text);
        }
        for (at, row) in self.transfers.iter().enumerate().skip(from) {
            if numbered(&told.transfers, row.row.transfer) != Some(row) {
                event("transfer", files::shapes::Transfer::from(row), text);
            }
            if text.len() >= CHUNK_BYTES {
                return Some(at + 1);
            }
        }
        if Arc::ptr_eq(&told.files, &self.files) {
            return None;
        }
        let files = from.saturating_sub(self.transfers.len());
        let mut before = Finder::new(&told.files, files);
        for (at, row) in self.files.iter().enumerate().skip(files) {
            if before.find(row.row.file) != Some(row) {
                event("piece", files::shapes::File::from(row), text);
            }
            if text.len() >= CHUNK_BYTES {
                return Some(self.transfers.len() + at + 1);
            }
        }
        None
    }
}

fn say_gone(told: &PiecesView, now: &PiecesView, text: &mut String) {
    for Transfer { row, .. } in &told.transfers {
        if numbered(&now.transfers, row.transfer).is_none() {
            event("gone", Gone { transfer: Some(row.transfer), ..Gone::default() }, text);
        }
    }
    if Arc::ptr_eq(&told.files, &now.files) {
        return;
    }
    let mut after = Finder::new(&now.files, 0);
    for File { row, .. } in told.files.iter() {
        if after.find(row.file).is_none() {
            event("gone", Gone { file_id: Some(HexFile(row.file)), ..Gone::default() }, text);
        }
    }
}

/// Finds a transfer by its number in a sorted list.
fn numbered(transfers: &[Transfer], number: TransferId) -> Option<&Transfer> {
    let at = transfers.binary_search_by_key(&number, |t| t.row.transfer).ok()?;
    transfers.get(at)
}

/// Finds files in a list. Lookups are fast if the files are looked up in nearly the order of the list. This matters
/// because two views of ten thousand files may be compared every second, and few of their rows differ.
struct Finder<'a> {
    files: &'a [File],
    next: usize,
    /// Index of each file. Built only when a file is not at its expected position.
    places: Option<BTreeMap<FileId, usize>>,
}

impl<'a> Finder<'a> {
    /// Makes a finder for `files`. `next` is the index at which the first file is expected.
    fn new(files: &'a [File], next: usize) -> Finder<'a> {
        Finder { files, next, places: None }
    }

    fn find(&mut self, file: FileId) -> Option<&'a File> {
        let files = self.files;
        let at = match files.get(self.next) {
            Some(found) if found.row.file == file => self.next,
            _ => {
                let all = || files.iter().enumerate().map(|(at, f)| (f.row.file, at)).collect();
                *self.places.get_or_insert_with(all).get(&file)?
            }
        };
        self.next = at + 1;
        files.get(at)
    }
}
