//! Compresses the file data that one link sends.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::wire::compression::{compress, looks_compressible};
use crate::wire::compression_tuner::CompressionTuner;

/// Shared by the link's writer, which measures the link, and by the threads that read files. It keeps no data.
#[derive(Debug, Default)]
pub struct Compressor {
    enabled: AtomicBool,
    /// Whether the last chunk did not shrink. The next one is then sampled first.
    incompressible: AtomicBool,
    tuner: Mutex<CompressionTuner>,
}

impl Compressor {
    fn tuner(&self) -> MutexGuard<'_, CompressionTuner> {
        // A poisoned lock is safe to use: the tuner holds only estimates.
        self.tuner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Turns compression on. The peer must understand it.
    pub fn enable(&self) {
        self.enabled.store(true, Ordering::Relaxed);
    }

    /// Whether the link may carry compressed data.
    pub fn is_enabled(&self) -> bool {
        self.enabled.load(Ordering::Relaxed)
    }

    /// The link took this long to accept a block.
    pub fn written(&self, bytes: usize, time: Duration) {
        self.tuner().written(bytes, time);
    }

    /// The compressed form of a chunk, if sending that is faster. This takes milliseconds, so actors do not call it.
    pub fn compress(&self, chunk: &[u8]) -> Option<Vec<u8>> {
        let level = self.is_enabled().then(|| self.tuner().level())??;
        if self.incompressible.load(Ordering::Relaxed) && !looks_compressible(chunk) {
            return None;
        }
        let begin = Instant::now();
        let compressed = compress(chunk, level);
        self.incompressible.store(compressed.is_none(), Ordering::Relaxed);
        if let Some(compressed) = &compressed {
            self.tuner().compressed(level, chunk.len(), compressed.len(), begin.elapsed());
        }
        compressed
    }
}
