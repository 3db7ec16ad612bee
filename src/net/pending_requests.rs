//! The open requests of a link and the buffers for their answers. A block without an open request closes
//! the link.

use std::collections::BTreeMap;

use kith_base::wire::BLOCK_BYTES_MIN;
use kith_core::wire::BlockHeader;
use kith_core::wire::compression::{
    COMPRESSED_CHUNK_BYTES_MAX, CompressedChunk, InvalidCompression, decompress,
};
use parking_lot::{Mutex, MutexGuard};

use super::buffers::Buffer;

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
    /// The chunk that is arriving, if it is compressed. Its blocks go where the decompressed bytes will be.
    compressed: Option<Compressed>,
}

/// The place of a compressed chunk in the buffer.
#[derive(Clone, Copy, Debug)]
struct Compressed {
    start: usize,
    end: usize,
    decompressed_end: usize,
}

impl Compressed {
    /// Replaces the compressed bytes with the decompressed ones.
    fn expand(self, buffer: &mut [u8]) -> Result<(), InvalidCompression> {
        let compressed = buffer[self.start..self.end].to_vec();
        decompress(&compressed, &mut buffer[self.start..self.decompressed_end])
    }
}

/// The open requests of one link.
#[derive(Debug, Default)]
pub struct PendingRequests {
    slots: Mutex<BTreeMap<u64, Slot>>,
}

#[derive(Debug)]
pub(super) struct IncomingBlock {
    request: u64,
    /// Offset of the next byte in the buffer.
    at: usize,
    end: usize,
    /// The compressed chunk that this block completes.
    completes: Option<Compressed>,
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
        self.slots.lock()
    }

    /// Registers `request`; its answer is as long as the buffer.
    pub fn expect(&self, request: u64, buffer: Buffer) -> Result<(), TooManyRequests> {
        let mut slots = self.slots();
        if slots.len() >= OPEN_MAX {
            return Err(TooManyRequests);
        }
        let len = buffer.len();
        let slot = Slot { buffer: Some(buffer), canceled: false, filled: 0, len, compressed: None };
        slots.insert(request, slot);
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

    /// The next blocks of a request are compressed. The chunk must fit into what was requested.
    pub(super) fn begin_compressed(&self, chunk: CompressedChunk) -> Result<(), UnexpectedBlock> {
        let mut slots = self.slots();
        let slot = slots.get_mut(&chunk.request).ok_or(UnexpectedBlock::Request)?;
        let [start, bytes, compressed] =
            [chunk.offset, chunk.bytes, chunk.compressed].map(|number| number as usize);
        let fits = bytes <= (slot.len - slot.filled).min(COMPRESSED_CHUNK_BYTES_MAX);
        let is_next = start == slot.filled && slot.compressed.is_none();
        if !fits || !is_next || !(1..bytes).contains(&compressed) {
            return Err(UnexpectedBlock::Range);
        }
        if bytes < BLOCK_BYTES_MIN && start + bytes != slot.len {
            return Err(UnexpectedBlock::Crumbs);
        }
        let (end, decompressed_end) = (start + compressed, start + bytes);
        slot.compressed = Some(Compressed { start, end, decompressed_end });
        Ok(())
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
        let limit = slot.compressed.map_or(slot.len, |chunk| chunk.end);
        if start != slot.filled || bytes > limit - slot.filled {
            return Err(UnexpectedBlock::Range);
        }
        let end = start + bytes;
        if bytes < BLOCK_BYTES_MIN && end != limit {
            return Err(UnexpectedBlock::Crumbs);
        }
        let completes = slot.compressed.take_if(|_| end == limit);
        let buffer = slot.buffer.take();
        Ok(IncomingBlock { request: give.request, at: start, end, completes, buffer })
    }

    /// Finishes a block. Returns the buffer if the answer is complete and the request was not cancelled.
    pub(super) fn finish_block(
        &self,
        mut block: IncomingBlock,
    ) -> Result<Option<(u64, Buffer)>, InvalidCompression> {
        if let Some(chunk) = block.completes {
            block.buffer.as_mut().map_or(Ok(()), |buffer| chunk.expand(buffer))?;
            block.end = chunk.decompressed_end;
        }
        let mut slots = self.slots();
        let Some(slot) = slots.get_mut(&block.request) else { return Ok(None) };
        slot.filled = block.end;
        let whole = slot.filled == slot.len;
        let buffer = if slot.canceled { None } else { block.buffer };
        if whole {
            slots.remove(&block.request);
            return Ok(buffer.map(|buffer| (block.request, buffer)));
        }
        slot.buffer = buffer;
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kith_core::wire::compression::compress;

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

    /// Delivers a compressed chunk in blocks of the minimum length.
    fn deliver(
        wanted: &PendingRequests,
        (offset, bytes): (u32, u32),
        data: &[u8],
    ) -> Result<Option<(u64, Buffer)>, Box<dyn std::error::Error>> {
        let compressed = data.len() as u32;
        wanted.begin_compressed(CompressedChunk { request: 5, offset, bytes, compressed })?;
        let mut complete = None;
        for (data, at) in data.chunks(BLOCK_BYTES_MIN).zip((offset..).step_by(BLOCK_BYTES_MIN)) {
            let mut block = wanted.begin_block(give(5, at), data.len())?;
            block.room().into_iter().for_each(|room| room.copy_from_slice(data));
            complete = wanted.finish_block(block)?;
        }
        Ok(complete)
    }

    #[test]
    fn compressed_and_plain_chunks_make_up_one_answer() {
        let text = Vec::from_iter((0..20_000).flat_map(|n| format!("{n}\n").into_bytes()));
        let (data, bytes) = (compress(&text, 3).unwrap(), text.len() as u32);
        assert!(data.len() > BLOCK_BYTES_MIN);
        let wanted = wanted(5, 2 * text.len() + 3);
        assert!(deliver(&wanted, (0, bytes), &data).unwrap().is_none());
        assert!(deliver(&wanted, (bytes, bytes), &data).unwrap().is_none());
        let mut block = wanted.begin_block(give(5, 2 * bytes), 3).unwrap();
        block.room().unwrap().copy_from_slice(b"end");
        let (_, buffer) = wanted.finish_block(block).unwrap().unwrap();
        assert_eq!(*buffer, [&text[..], &text, b"end"].concat());
    }

    proptest::proptest! {
        #[test]
        fn a_chunk_is_taken_only_if_it_is_what_was_announced_and_requested(
            real in proptest::sample::select(vec![5_000, 8_192, 2 << 20]),
            announced in proptest::sample::select(vec![0, 5_000, 8_192, 2 << 20, u32::MAX]),
            requested in proptest::sample::select(vec![5_000, 8_192, 2 << 20]),
            offset in proptest::sample::select(vec![0, 0, 1, u32::MAX]),
        ) {
            let data = compress(&vec![0; real as usize], 1).unwrap();
            let valid = offset == 0 && real == announced && real <= requested.min(1 << 20);
            let result = deliver(&wanted(5, requested as usize), (offset, announced), &data);
            assert_eq!(result.is_ok(), valid);
        }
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
            assert!(wanted.finish_block(landing).unwrap().is_none());
        }
        let most = 2 * BLOCK_BYTES_MIN as u32;
        assert_eq!(wanted.progress(), [(5, most)]);
        let mut landing = wanted.begin_block(give(5, most), 2).expect("asked for");
        landing.room().expect("wanted").fill(3);
        let (request, buffer) = wanted.finish_block(landing).unwrap().expect("whole");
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
        assert!(wanted.finish_block(landing).unwrap().is_none());
        let landing = wanted.begin_block(give(5, BLOCK_BYTES_MIN as u32), 1).expect("the end");
        assert!(wanted.finish_block(landing).unwrap().is_some());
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
        assert!(wanted.finish_block(landing).unwrap().is_none());
        assert!(wanted.progress().is_empty());
        let mut rest = wanted.begin_block(give(5, BLOCK_BYTES_MIN as u32), 2).expect("still open");
        assert!(rest.room().is_none());
        assert!(wanted.finish_block(rest).unwrap().is_none());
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
