//! The open requests of a link and the buffers for their answers. A block without an open request closes
//! the link.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::buffers::Buffer;
use crate::wire::{BLOCK_BYTES_MIN, BlockHeader};

/// Limit for open requests, including cancelled requests that are not answered yet. Only a peer that never answers
/// cancellations reaches the limit.
const OPEN_MAX: usize = 1024;

/// Why a block is refused. The link is then closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnexpectedBlock {
    /// The block belongs to no open request.
    #[error("it sent a block that was not requested")]
    Request,
    /// The block is not the next part of the requested range, or exceeds the range.
    #[error("it sent different bytes than were requested")]
    Range,
    /// The block is too short, and is not the last block of its request.
    #[error("it sent fewer than {BLOCK_BYTES_MIN} bytes in a block")]
    Crumbs,
}

/// The peer leaves too many requests unanswered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it has left {OPEN_MAX} requests unanswered")]
pub struct TooManyRequests;

#[derive(Debug)]
struct Slot {
    /// The buffer for the answer. `None` if the request is cancelled, or while a block is being read into the buffer.
    buffer: Option<Buffer>,
    canceled: bool,
    filled: usize,
    len: usize,
}

/// The open requests of one link.
#[derive(Debug, Default)]
pub struct PendingRequests {
    slots: Mutex<BTreeMap<u64, Slot>>,
}

/// A block that is being read.
#[derive(Debug)]
pub(super) struct IncomingBlock {
    request: u64,
    /// Offset of the next byte in the buffer.
    at: usize,
    end: usize,
    /// The buffer for the answer. `None` if the request is cancelled.
    buffer: Option<Buffer>,
}

impl IncomingBlock {
    /// The part of the buffer that the remaining bytes go to; `None` if they are to be discarded.
    pub(super) fn room(&mut self) -> Option<&mut [u8]> {
        let (at, end) = (self.at, self.end);
        self.buffer.as_mut().map(|buffer| &mut buffer[at..end])
    }

    /// How many bytes are missing.
    pub(super) fn rest(&self) -> usize {
        self.end - self.at
    }

    /// Counts bytes that were read.
    pub(super) fn advance(&mut self, bytes: usize) {
        self.at += bytes;
    }
}

impl PendingRequests {
    fn slots(&self) -> MutexGuard<'_, BTreeMap<u64, Slot>> {
        // A poisoned lock is safe to use: no change of the slots can panic halfway.
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers `request`; its answer is as long as the buffer.
    pub fn expect(&self, request: u64, buffer: Buffer) -> Result<(), TooManyRequests> {
        let mut slots = self.slots();
        if slots.len() >= OPEN_MAX {
            return Err(TooManyRequests);
        }
        let len = buffer.len();
        slots.insert(request, Slot { buffer: Some(buffer), canceled: false, filled: 0, len });
        Ok(())
    }

    /// Cancels `request`: bytes that still arrive are discarded.
    pub fn cancel(&self, request: u64) {
        if let Some(slot) = self.slots().get_mut(&request) {
            slot.buffer = None;
            slot.canceled = true;
        }
    }

    /// Removes `request`: the peer has answered without (further) bytes.
    pub fn remove(&self, request: u64) {
        self.slots().remove(&request);
    }

    /// How many bytes of each request have arrived.
    pub fn progress(&self) -> Vec<(u64, u32)> {
        let bytes = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
        let slots = self.slots();
        let wanted = slots.iter().filter(|(_, slot)| !slot.canceled);
        wanted.map(|(request, slot)| (*request, bytes(slot.filled))).collect()
    }

    /// Starts to read a block of `bytes` bytes.
    pub(super) fn begin_block(
        &self,
        give: BlockHeader,
        bytes: usize,
    ) -> Result<IncomingBlock, UnexpectedBlock> {
        let mut slots = self.slots();
        let slot = slots.get_mut(&give.request).ok_or(UnexpectedBlock::Request)?;
        let start = usize::try_from(give.offset).unwrap_or(usize::MAX);
        if start != slot.filled || bytes > slot.len - slot.filled {
            return Err(UnexpectedBlock::Range);
        }
        if bytes < BLOCK_BYTES_MIN && start + bytes != slot.len {
            return Err(UnexpectedBlock::Crumbs);
        }
        let buffer = slot.buffer.take();
        Ok(IncomingBlock { request: give.request, at: start, end: start + bytes, buffer })
    }

    /// Finishes a block. Returns the buffer if the answer is complete and the request was not cancelled.
    pub(super) fn finish_block(&self, landing: IncomingBlock) -> Option<(u64, Buffer)> {
        let mut slots = self.slots();
        let slot = slots.get_mut(&landing.request)?;
        slot.filled = landing.end;
        let whole = slot.filled == slot.len;
        let buffer = if slot.canceled { None } else { landing.buffer };
        if whole {
            slots.remove(&landing.request);
            return buffer.map(|buffer| (landing.request, buffer));
        }
        slot.buffer = buffer;
        None
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::super::buffers::BufferPool;
    use super::*;

    fn give(request: u64, offset: u32) -> BlockHeader {
        BlockHeader { request, offset }
    }

    fn wanted(request: u64, len: usize) -> PendingRequests {
        let wanted = PendingRequests::default();
        wanted.expect(request, Arc::new(BufferPool::default()).take(len)).expect("few");
        wanted
    }

    #[test]
    fn blocks_land_in_order_and_the_last_one_frees_the_whole() {
        let wanted = wanted(5, 2 * BLOCK_BYTES_MIN + 2);
        for (offset, byte) in [(0, 1u8), (BLOCK_BYTES_MIN, 2)] {
            let give = give(5, offset as u32);
            let mut landing = wanted.begin_block(give, BLOCK_BYTES_MIN).expect("asked for");
            landing.room().expect("wanted")[..1000].fill(byte);
            landing.advance(1000);
            assert_eq!(landing.rest(), BLOCK_BYTES_MIN - 1000);
            landing.room().expect("wanted").fill(byte);
            assert!(wanted.finish_block(landing).is_none());
        }
        let most = 2 * BLOCK_BYTES_MIN as u32;
        assert_eq!(wanted.progress(), [(5, most)]);
        let mut landing = wanted.begin_block(give(5, most), 2).expect("asked for");
        landing.room().expect("wanted").fill(3);
        let (request, buffer) = wanted.finish_block(landing).expect("whole");
        let bytes = [&[1; BLOCK_BYTES_MIN][..], &[2; BLOCK_BYTES_MIN], &[3, 3]].concat();
        assert_eq!((request, &buffer[..]), (5, &bytes[..]));
        assert_eq!(wanted.begin_block(give(5, 0), 1).err(), Some(UnexpectedBlock::Request));
    }

    #[test]
    fn what_comes_in_crumbs_is_not_taken_but_for_the_last() {
        let wanted = wanted(5, BLOCK_BYTES_MIN + 1);
        assert_eq!(wanted.begin_block(give(5, 0), 1).err(), Some(UnexpectedBlock::Crumbs));
        assert_eq!(
            wanted.begin_block(give(5, 0), BLOCK_BYTES_MIN - 1).err(),
            Some(UnexpectedBlock::Crumbs)
        );
        let landing = wanted.begin_block(give(5, 0), BLOCK_BYTES_MIN).expect("long enough");
        assert!(wanted.finish_block(landing).is_none());
        let landing = wanted.begin_block(give(5, BLOCK_BYTES_MIN as u32), 1).expect("the end");
        assert!(wanted.finish_block(landing).is_some());
    }

    #[test]
    fn what_nobody_asked_for_is_not_taken() {
        let wanted = wanted(5, 10);
        assert_eq!(wanted.begin_block(give(6, 0), 1).err(), Some(UnexpectedBlock::Request));
        assert_eq!(wanted.begin_block(give(5, 1), 1).err(), Some(UnexpectedBlock::Range));
        assert_eq!(wanted.begin_block(give(5, 0), 11).err(), Some(UnexpectedBlock::Range));
        wanted.remove(5);
        assert_eq!(wanted.begin_block(give(5, 0), 1).err(), Some(UnexpectedBlock::Request));
    }

    #[test]
    fn a_request_given_up_is_read_to_its_end_and_thrown_away() {
        let wanted = wanted(5, BLOCK_BYTES_MIN + 2);
        let mut landing = wanted.begin_block(give(5, 0), BLOCK_BYTES_MIN).expect("asked for");
        assert!(landing.room().is_some());
        wanted.cancel(5);
        assert!(wanted.finish_block(landing).is_none());
        assert!(wanted.progress().is_empty());
        let mut rest = wanted.begin_block(give(5, BLOCK_BYTES_MIN as u32), 2).expect("still open");
        assert!(rest.room().is_none());
        assert!(wanted.finish_block(rest).is_none());
        assert_eq!(wanted.begin_block(give(5, 4), 1).err(), Some(UnexpectedBlock::Request));
    }

    #[test]
    fn open_requests_are_bounded() {
        let (wanted, buffers) = (PendingRequests::default(), Arc::new(BufferPool::default()));
        for request in 0..OPEN_MAX as u64 {
            wanted.expect(request, buffers.take(1)).expect("room");
        }
        assert_eq!(wanted.expect(u64::MAX, buffers.take(1)), Err(TooManyRequests));
    }
}
