//! A database file on a disk that accepts no writes: changes stay in memory.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;

use parking_lot::{Mutex, MutexGuard};
use redb::{BackendError, StorageBackend};

const BLOCK: u64 = 4096;

/// A file and the blocks that replace parts of it.
#[derive(Debug)]
pub(super) struct Overlay(Mutex<Layers>);

#[derive(Debug)]
struct Layers {
    file: Option<kith_os::File>,
    /// Only this many bytes at the beginning of the file are still read. Truncating the overlay can lower this number.
    file_len: u64,
    len: u64,
    /// The blocks that replace parts of the file, by their number.
    blocks: BTreeMap<u64, Vec<u8>>,
}

impl Overlay {
    /// An overlay over a file. Without a file, the overlay is empty.
    pub fn new(file: Option<File>) -> io::Result<Overlay> {
        let len = file.as_ref().map_or(Ok(0), |file| file.metadata().map(|about| about.len()))?;
        Ok(Overlay(Mutex::new(Layers {
            file: file.map(Into::into),
            file_len: len,
            len,
            blocks: BTreeMap::new(),
        })))
    }

    fn layers(&self) -> MutexGuard<'_, Layers> {
        self.0.lock()
    }
}

impl Layers {
    /// Content of a block; zeros where nothing was written.
    fn block(&self, number: u64) -> io::Result<Vec<u8>> {
        if let Some(block) = self.blocks.get(&number) {
            return Ok(block.clone());
        }
        let mut block = vec![0; BLOCK as usize];
        let start = number * BLOCK;
        let there = self.file_len.saturating_sub(start).min(BLOCK) as usize;
        if let Some(file) = &self.file {
            file.read_at(&mut block[..there], start)?;
        }
        Ok(block)
    }

    fn check(&self, offset: u64, bytes: usize) -> io::Result<()> {
        match offset.checked_add(bytes as u64) {
            Some(end) if end <= self.len => Ok(()),
            _ => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }
}

/// The blocks that a range of bytes touches. For each block: its number, where the range begins in the block, and how
/// many bytes of the range are in the block.
fn touched(offset: u64, bytes: usize) -> impl Iterator<Item = (u64, usize, usize)> {
    let (mut at, mut left) = (offset, bytes);
    std::iter::from_fn(move || {
        let within = (at % BLOCK) as usize;
        let here = left.min(BLOCK as usize - within);
        let number = at / BLOCK;
        at += here as u64;
        left -= here;
        (here > 0).then_some((number, within, here))
    })
}

impl StorageBackend for Overlay {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.layers().len)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let layers = self.layers();
        layers.check(offset, out.len())?;
        let mut done = 0;
        for (number, within, here) in touched(offset, out.len()) {
            let block = layers.block(number)?;
            out[done..done + here].copy_from_slice(&block[within..within + here]);
            done += here;
        }
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut layers = self.layers();
        if len < layers.len {
            // Truncated bytes must read as zeros if the file grows again.
            let last = len / BLOCK;
            let mut block = layers.block(last)?;
            block[(len % BLOCK) as usize..].fill(0);
            layers.blocks.retain(|number, _| *number < last);
            layers.blocks.insert(last, block);
            layers.file_len = layers.file_len.min(len);
        }
        layers.len = len;
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut layers = self.layers();
        layers.check(offset, data.len())?;
        let mut done = 0;
        for (number, within, here) in touched(offset, data.len()) {
            let mut block = layers.block(number)?;
            block[within..within + here].copy_from_slice(&data[done..done + here]);
            layers.blocks.insert(number, block);
            done += here;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;

    use super::*;

    #[test]
    fn it_reads_as_the_file_with_what_was_written_over_it() {
        let file = tempfile::tempfile().unwrap();
        let mut expected: Vec<u8> = (0..10_000u32).map(|n| n as u8).collect();
        file.write_all_at(&expected, 0).unwrap();
        let overlay = Overlay::new(Some(file.try_clone().unwrap())).unwrap();
        overlay.write(4_000, &[1; 5_000]).unwrap();
        expected[4_000..9_000].fill(1);
        overlay.set_len(8_500).unwrap();
        overlay.set_len(20_000).unwrap();
        expected.truncate(8_500);
        expected.resize(20_000, 0);
        let mut found = vec![9; 20_000];
        overlay.read(0, &mut found).unwrap();
        assert!(found == expected);
        assert!(overlay.read(19_999, &mut [0; 2]).is_err() && overlay.write(20_000, &[0]).is_err());
        assert_eq!(file.metadata().unwrap().len(), 10_000, "the file is as it was");
    }
}
