//! Compresses the file data that one link sends.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};

use kith_core::wire::compression::{compress, looks_compressible};
use kith_core::wire::compression_tuner::CompressionTuner;
use parking_lot::{Mutex, MutexGuard};

/// Shared by the link's writer, which measures the link, and by the threads that read files. It keeps no data.
#[derive(Debug, Default)]
pub struct Compressor {
    enabled: AtomicBool,
    /// How many chunks in a row did not shrink.
    incompressible: AtomicU32,
    tuner: Mutex<CompressionTuner>,
}

impl Compressor {
    fn tuner(&self) -> MutexGuard<'_, CompressionTuner> {
        self.tuner.lock()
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
        // Samples miss repetitions across a chunk, so whole chunks are still tried, at growing intervals.
        let failures = self.incompressible.fetch_add(1, Ordering::Relaxed);
        if failures > 0 && !failures.is_power_of_two() && !looks_compressible(chunk) {
            return None;
        }
        let begin = Instant::now();
        let compressed = compress(chunk, level);
        if let Some(compressed) = &compressed {
            self.incompressible.store(0, Ordering::Relaxed);
            self.tuner().compressed(level, chunk.len(), compressed.len(), begin.elapsed());
        }
        compressed
    }
}
