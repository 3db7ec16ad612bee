//! The body of tickets and invitations, which people copy by hand: lower-case base32 (RFC 4648, no
//! padding) of a value as `postcard` encodes it, and the first bytes of that encoding's SHA-256.

use data_encoding::BASE32_NOPAD;
use serde::Serialize;
use serde::de::DeserializeOwned;
use sha2::{Digest, Sha256};

pub const CHECK_BYTES: usize = 4;

/// Why bytes are not the body of a value.
#[derive(Debug, PartialEq, Eq)]
pub enum Unreadable {
    /// They were changed on the way.
    Checksum,
    /// They are intact, but encode something else.
    Content,
}

pub fn encode(value: &impl Serialize) -> String {
    let mut bytes = postcard::to_vec(value).expect("plain data always encodes");
    bytes.extend(check(&bytes));
    BASE32_NOPAD.encode(&bytes).to_ascii_lowercase()
}

/// Reads a body in either case.
pub fn decode<T: DeserializeOwned>(body: &str) -> Result<T, Unreadable> {
    let bytes = BASE32_NOPAD.decode(body.to_ascii_uppercase().as_bytes());
    read(&bytes.map_err(|_| Unreadable::Checksum)?)
}

/// Reads the bytes of a body.
pub fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Unreadable> {
    let intact = bytes.split_last_chunk().filter(|(content, found)| check(content) == **found);
    postcard::from_bytes_exact(intact.ok_or(Unreadable::Checksum)?.0)
        .map_err(|_| Unreadable::Content)
}

pub fn check(content: &[u8]) -> [u8; CHECK_BYTES] {
    let [a, b, c, d, ..] = <[u8; 32]>::from(Sha256::digest(content));
    [a, b, c, d]
}
