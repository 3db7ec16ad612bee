//! The bytes on a link: frames, the hello, and their limits.
//!
//! PURE: knows the messages on a link and their encoding, but no socket.

pub mod compression;
pub mod compression_tuner;
mod frame;

pub use frame::{
    BlockHeader, ByeFrame, Frame, FrameError, GIVE_BYTES, HEADER_BYTES, Hello, Knock, LENGTH_BYTES,
    LINK_BYTES_MAX, Lane, LaneLimits, OnionPacket, STREAM_BYTES, UNTRUSTED_BYTES_MAX, decode,
    encode, frame_len, is_block, is_stream_data, stream_data_head, stream_data_len,
};
pub use kith_base::wire::{
    BLOCK_BYTES_MIN, CHUNK_BYTES, FILLING_BYTES, PAYLOAD_BYTES_MAX, bounded,
};
