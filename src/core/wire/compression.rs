//! Compression of file data and of folder indexes, with zstd.
//!
//! Each chunk and each frame is compressed on its own, so no context spans two folders, two shared files, or any other
//! traffic. The receiver always knows the decompressed length first, and zstd writes into a buffer of that length.

pub use kith_base::wire::compression::{compress, looks_compressible};
use kith_folders::frame::FolderFrame;
use serde::{Deserialize, Serialize};

use super::bounded::Blob;
use super::frame::{COMPRESSED, FOLDERS, read};
use super::{Frame, FrameError, HEADER_BYTES, PAYLOAD_BYTES_MAX};

/// Maximum decompressed length of a chunk. The link's reader decompresses it, so it must not take long.
pub const COMPRESSED_CHUNK_BYTES_MAX: usize = 1 << 20;
/// The zstd level for frames. They consist of paths and hashes, which higher levels do not shrink further.
const FRAME_LEVEL: i32 = 1;

/// Only for nodes whose card says [`COMPRESSION`](kith_mesh::record::COMPRESSION).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CompressedFrame {
    /// The next blocks of a request hold a compressed chunk.
    Chunk(CompressedChunk),
    Folders {
        /// The length of its payload.
        bytes: u32,
        data: Blob<PAYLOAD_BYTES_MAX>,
    },
}

/// Announces a compressed chunk. The offsets of its blocks count compressed bytes, beginning at `offset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompressedChunk {
    pub request: u64,
    /// Where the chunk begins in the requested bytes.
    pub offset: u32,
    /// The length of the chunk.
    pub bytes: u32,
    /// Its compressed length, which is less.
    pub compressed: u32,
}

/// Compressed data is damaged, or does not have the announced length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it sent invalid compressed data")]
pub struct InvalidCompression;

/// Decompresses data that must fill the buffer exactly. Memory use does not depend on what the data claims.
pub fn decompress(compressed: &[u8], buffer: &mut [u8]) -> Result<(), InvalidCompression> {
    match zstd::bulk::decompress_to_buffer(compressed, buffer) {
        Ok(bytes) if bytes == buffer.len() => Ok(()),
        _ => Err(InvalidCompression),
    }
}

/// The compressed form of a frame that lists paths, if it is shorter. `encoded`: the result of [`super::encode`].
/// Other frames are never compressed, because some hold keys next to text that another person has chosen.
pub fn compress_frame(frame: &Frame, encoded: &[u8]) -> Option<Frame> {
    let Frame::Folders(
        FolderFrame::Entries { .. }
        | FolderFrame::Ask { .. }
        | FolderFrame::History { .. }
        | FolderFrame::Digest { .. }
        | FolderFrame::Report { .. },
    ) = frame
    else {
        return None;
    };
    let payload = encoded.get(HEADER_BYTES..)?;
    let data = Blob::new(compress(payload, FRAME_LEVEL)?).ok()?;
    let bytes = u32::try_from(payload.len()).ok()?;
    Some(Frame::Compressed(CompressedFrame::Folders { bytes, data }))
}

/// Reads the fields of [`CompressedFrame::Folders`].
pub fn decompress_frame(bytes: u32, data: &[u8]) -> Result<FolderFrame, FrameError> {
    let malformed = FrameError::Malformed(COMPRESSED);
    let bytes = usize::try_from(bytes).ok().filter(|bytes| *bytes <= PAYLOAD_BYTES_MAX);
    let mut payload = vec![0; bytes.ok_or(malformed)?];
    decompress(data, &mut payload).map_err(|InvalidCompression| malformed)?;
    read(FOLDERS, &payload)
}

#[cfg(test)]
mod tests {
    use kith_folders::FolderId;
    use kith_folders::copies::Statement;
    use kith_folders::entry::Entry;
    use kith_folders::frame::Progress;
    use kith_mesh::seeded_rng::SeededRng;
    use proptest::prelude::*;

    use super::super::bounded::{List, Text};
    use super::super::encode;
    use super::*;

    fn text(lines: u64) -> Vec<u8> {
        (0..lines).flat_map(|line| format!("line {line} of the log\n").into_bytes()).collect()
    }

    fn noise(bytes: usize) -> Vec<u8> {
        let mut rng = SeededRng::new(1);
        (0..bytes).map(|_| rng.below(256) as u8).collect()
    }

    #[test]
    fn only_data_that_shrinks_is_compressed() {
        let (text, noise) = (text(10_000), noise(200_000));
        assert!(looks_compressible(&text) && compress(&text, 3).is_some());
        assert!(!looks_compressible(&noise) && compress(&noise, 3).is_none());
        assert!(looks_compressible(&[noise, text].concat()));
        assert!(compress(&[0; kith_base::wire::compression::BYTES_MIN - 1], 3).is_none());
    }

    #[test]
    fn a_bomb_is_refused_whatever_it_announces() {
        let mut streamed = Vec::new();
        zstd::stream::copy_encode(&vec![0; 64 << 20][..], &mut streamed, 1).unwrap();
        let sized = zstd::bulk::compress(&vec![0; 64 << 20], 1).unwrap();
        let many_frames = zstd::bulk::compress(&[0; 4_096], 1).unwrap().repeat(1_000);
        for bomb in [streamed, sized, many_frames] {
            assert!(bomb.len() < PAYLOAD_BYTES_MAX);
            assert_eq!(decompress(&bomb, &mut [0; 4_096]), Err(InvalidCompression));
            for bytes in [0, 4_096, 64 << 20, u32::MAX] {
                assert_eq!(decompress_frame(bytes, &bomb), Err(FrameError::Malformed(COMPRESSED)));
            }
        }
    }

    #[test]
    fn frames_with_paths_are_compressed_and_greetings_are_not() {
        let folder = FolderId([1; 16]);
        let paths = || (0..100).map(|n| format!("src/module/file{n}.rs"));
        let entries = List::first_of(paths().map(|path| (Text::first_of(&path), Entry::unknown())));
        let gaps = paths().map(|path| (Text::first_of(&path), Text::first_of(&(path + "\0"))));
        let statement = Box::new(Statement { gaps: List::first_of(gaps), ..Statement::default() });
        for plain in [
            FolderFrame::Entries { folder, number: 1, entries },
            FolderFrame::Report { folder, status: Progress::default(), statement },
        ] {
            let frame = Frame::Folders(plain.clone());
            let Some(Frame::Compressed(CompressedFrame::Folders { bytes, data })) =
                compress_frame(&frame, &encode(&frame).unwrap())
            else {
                panic!("not compressed: {plain:?}")
            };
            assert_eq!(decompress_frame(bytes, &data), Ok(plain));
        }
        let join =
            FolderFrame::Join { folder: Some(folder), proof: [0; 32], known: true, writer: None };
        assert_eq!(compress_frame(&Frame::Folders(join), &[0; 1_000]), None);
    }

    proptest! {
        #[test]
        fn data_fills_only_a_buffer_of_its_length(lines in 100..2_000_u64, level in 1..8, off in 1..100_usize) {
            let text = text(lines);
            let compressed = compress(&text, level).unwrap();
            let mut buffer = vec![0; text.len() + off];
            prop_assert!(decompress(&compressed, &mut buffer).is_err());
            prop_assert!(decompress(&compressed, &mut buffer[..text.len() - off]).is_err());
            prop_assert!(decompress(&compressed, &mut buffer[..text.len()]).is_ok());
            prop_assert_eq!(&buffer[..text.len()], &text[..]);
        }

        #[test]
        fn damaged_data_never_writes_past_its_buffer(
            flips in prop::collection::vec((any::<prop::sample::Index>(), 1..=255_u8), 1..8),
            cut in any::<prop::sample::Index>(),
        ) {
            let text = text(300);
            let mut compressed = compress(&text, 3).unwrap();
            let mut buffer = vec![7; text.len() + 64];
            let short = &compressed[..cut.index(compressed.len())];
            prop_assert!(decompress(short, &mut buffer[..text.len()]).is_err());
            for (at, bits) in flips {
                *at.get_mut(&mut compressed) ^= bits;
            }
            // Damage that zstd does not notice is found by the hash of the piece.
            let _either = decompress(&compressed, &mut buffer[..text.len()]);
            prop_assert_eq!(&buffer[text.len()..], &[7; 64][..]);
            prop_assert!(decompress_frame(text.len() as u32, &compressed).is_err());
        }
    }
}
