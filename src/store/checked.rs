//! The format of small binary files: a header, the postcard encoding of the content, and the SHA-256 of that encoding.

use serde::Serialize;
use serde::de::DeserializeOwned;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

/// The bytes of a file. They are erased after use, because some files contain keys.
pub(super) fn encode(header: &[u8], content: &impl Serialize) -> Zeroizing<Vec<u8>> {
    let body = Zeroizing::new(postcard::to_stdvec(content).expect("plain data always encodes"));
    Zeroizing::new([header, &body, &Sha256::digest(&*body)].concat())
}

/// The content of a file, or why it cannot be read.
pub(super) fn decode<T: DeserializeOwned>(header: &[u8], bytes: &[u8]) -> Result<T, &'static str> {
    let rest = bytes.strip_prefix(header).ok_or("it is damaged, or a newer version wrote it")?;
    let checked =
        rest.split_last_chunk::<32>().filter(|(body, hash)| Sha256::digest(body)[..] == hash[..]);
    checked.and_then(|(body, _)| postcard::from_bytes(body).ok()).ok_or("it is damaged")
}
