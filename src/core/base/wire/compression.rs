//! Compresses data with zstd, if that is worth it.

/// Shorter data is not compressed.
pub const BYTES_MIN: usize = 256;
/// Compression must save this many bytes, which its announcement costs, and a 32nd of the data.
const SAVING_MIN: usize = 32;
/// [`looks_compressible`] tests this many samples of this length.
const SAMPLES: (usize, usize) = (4, 4 << 10);

/// Compresses data. None if that saves too little.
pub fn compress(bytes: &[u8], level: i32) -> Option<Vec<u8>> {
    if bytes.len() < BYTES_MIN {
        return None;
    }
    let most = bytes.len() - bytes.len() / 32 - SAVING_MIN;
    // zstd fails only if memory runs out. The data is then sent as it is.
    zstd::bulk::compress(bytes, level).ok().filter(|compressed| compressed.len() <= most)
}

/// Whether any of a few samples can be compressed. This costs a fraction of [`compress`].
pub fn looks_compressible(bytes: &[u8]) -> bool {
    let (count, length) = SAMPLES;
    bytes.len() <= 2 * count * length
        || bytes
            .chunks_exact(bytes.len() / count)
            .any(|section| compress(&section[..length], 1).is_some())
}
