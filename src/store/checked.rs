//! The format of small binary files: a header, the postcard encoding of the content, and the SHA-256 of that encoding.

use serde::Serialize;
use serde::de::DeserializeOwned;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

const HASH_BYTES: usize = 32;

/// The bytes of a file. They are erased after use, because some files contain keys.
pub(super) fn encode(header: &[u8], content: &impl Serialize) -> Zeroizing<Vec<u8>> {
    // A buffer that grows would leave copies behind.
    let size = postcard::serialized_size(content).expect("plain data always encodes");
    let mut bytes = Zeroizing::new(vec![0; header.len() + size + HASH_BYTES]);
    let (start, rest) = bytes.split_at_mut(header.len());
    let (body, hash) = rest.split_at_mut(size);
    start.copy_from_slice(header);
    postcard::to_slice(content, body).expect("the size was measured");
    hash.copy_from_slice(&Sha256::digest(body));
    bytes
}

/// The content of a file, or why it cannot be read.
pub(super) fn decode<T: DeserializeOwned>(header: &[u8], bytes: &[u8]) -> Result<T, &'static str> {
    let rest = bytes.strip_prefix(header).ok_or("it is damaged, or a newer version wrote it")?;
    let checked = rest
        .split_last_chunk::<HASH_BYTES>()
        .filter(|(body, hash)| Sha256::digest(body)[..] == hash[..]);
    checked.and_then(|(body, _)| postcard::from_bytes(body).ok()).ok_or("it is damaged")
}
