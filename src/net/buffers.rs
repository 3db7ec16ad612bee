//! Memory for blocks on their way between links and the disk, pooled for reuse.
//!
//! Allocating each piece afresh would cost a page fault for every 4 KiB. A buffer for each link would waste
//! memory on thousands of idle links. So the daemon keeps a small pool, which is empty while no file is
//! transferred.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use parking_lot::Mutex;

/// Alignment of a buffer. The kernel copies file pages to aligned memory up to a third faster.
const ALIGN: usize = 64;
/// The pool keeps only buffers of at least this size. Allocating a smaller buffer is quicker than searching many free
/// buffers.
const KEPT_BYTES_MIN: usize = 4 << 10;
/// Maximum total size of the free buffers, in bytes.
const KEPT_BYTES_MAX: usize = 8 << 20;

/// The pool of free buffers. The pool does not limit how many buffers are in use. Other limits do: the number of
/// requests to peers, and the size of the lanes.
#[derive(Debug, Default)]
pub struct BufferPool {
    free: Mutex<Vec<Vec<u8>>>,
}

/// Memory from the pool. Dropping a buffer returns its memory to the pool. A new buffer may contain old bytes of its
/// last user.
#[derive(Debug)]
pub struct Buffer {
    memory: Vec<u8>,
    start: usize,
    len: usize,
    pool: Arc<BufferPool>,
}

impl BufferPool {
    pub fn take(self: &Arc<Self>, len: usize) -> Buffer {
        let fits = |memory: &Vec<u8>| (len + ALIGN..=2 * len + ALIGN).contains(&memory.len());
        let mut free = self.free.lock();
        let found = free.iter().position(fits).map(|at| free.swap_remove(at));
        drop(free);
        let memory = found.unwrap_or_else(|| vec![0; len + ALIGN]);
        let start = memory.as_ptr().align_offset(ALIGN).min(ALIGN);
        Buffer { memory, start, len, pool: self.clone() }
    }

    /// Frees the memory of all free buffers.
    pub fn trim(&self) {
        self.free.lock().clear();
    }

    fn recycle(&self, memory: Vec<u8>) {
        if memory.len() < KEPT_BYTES_MIN {
            return;
        }
        let mut free = self.free.lock();
        let kept: usize = free.iter().map(Vec::len).sum();
        if kept + memory.len() <= KEPT_BYTES_MAX {
            free.push(memory);
        }
    }
}

impl Deref for Buffer {
    type Target = [u8];
    fn deref(&self) -> &[u8] {
        &self.memory[self.start..self.start + self.len]
    }
}

impl DerefMut for Buffer {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.memory[self.start..self.start + self.len]
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        self.pool.recycle(std::mem::take(&mut self.memory));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_used_again_and_bounded() {
        let buffers = Arc::new(BufferPool::default());
        let mut first = buffers.take(10_000);
        first[9_999] = 7;
        let at = first.as_ptr();
        drop(first);
        let again = buffers.take(6_000);
        assert_eq!((again.as_ptr(), again.len()), (at, 6_000));
        assert_eq!(at.align_offset(ALIGN), 0);
        drop(again);
        assert_ne!(buffers.take(1_000).as_ptr(), at, "too large to be lent for so little");
        let many: Vec<Buffer> = (0..20).map(|_| buffers.take(1 << 20)).collect();
        drop(many);
        let kept = |b: &BufferPool| b.free.lock().iter().map(Vec::len).sum::<usize>();
        assert!(kept(&buffers) <= KEPT_BYTES_MAX);
        buffers.trim();
        assert_eq!(kept(&buffers), 0);
    }
}
