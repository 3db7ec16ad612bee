//! Splits a letter into n fragments. Any k of them restore it; fewer reveal nothing.
//!
//! The body is encrypted (ChaCha20-Poly1305) with a key made for it alone. The ciphertext is split into k equal pieces,
//! to which Reed-Solomon adds n - k recovery pieces. The key is split by Shamir's scheme with threshold k. Each
//! fragment carries one piece and one share of the key.
//!
//! ```text
//! sealed body = ciphertext ‖ tag 16          k pieces of ceil(len / k) bytes, made even, padded with zeros
//! associated  = "kith1/shards" 0 ‖ k ‖ n ‖ context
//! ```

use std::collections::BTreeMap;

use blahaj::{Share, Sharks};
use chacha20::ChaCha20Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use chacha20poly1305::aead::{Aead, KeyInit, Payload};
use chacha20poly1305::{ChaCha20Poly1305, Nonce};
use kith_base::wire::bounded::Blob;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

pub const BODY_BYTES_MAX: usize = 1 << 20;
/// Maximum length of a piece, bytes. A sealed fragment with such a piece fits into a large packet, together with the
/// data that a mailbox needs.
pub const PIECE_BYTES_MAX: usize = 15 * 1024;
/// Maximum number of fragments of a body. Unless a person asks for more, even the longest body has only 87: the 69 that
/// are needed, and a quarter more to replace lost ones.
pub const FRAGMENTS_MAX: u8 = 128;
/// Maximum number of bytes that [`Fragment::encode`] adds to a piece: three numbers of 1 byte, a number of 3 bytes, a
/// share of 32 bytes and a length of 2 bytes.
pub const OVERHEAD_MAX: usize = 3 + 3 + 32 + 2;

const TAG_BYTES: usize = 16;
const KEY_BYTES: usize = 32;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fragment {
    /// The fragment's place, from 0. The first `k` fragments hold the encrypted body itself.
    pub index: u8,
    /// Number of fragments needed, 1 to `n`.
    pub k: u8,
    /// Number of fragments in all, at most [`FRAGMENTS_MAX`].
    pub n: u8,
    /// Length of the encrypted body, bytes: 16 more than that of the body.
    pub len: u32,
    /// The fragment's share of the key, 32 bytes. It is share number `index` + 1 in Shamir's scheme.
    pub share: [u8; KEY_BYTES],
    /// The piece. Its length follows from `len` and `k`; at most [`PIECE_BYTES_MAX`] bytes.
    pub bytes: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SplitError {
    /// The numbers are not as required: 1 <= k <= n <= [`FRAGMENTS_MAX`].
    #[error(
        "invalid shards: {k} of {n}; at least 1 and at most all are needed, of at most {FRAGMENTS_MAX}"
    )]
    Numbers {
        /// Number of fragments needed.
        k: u8,
        /// Number of fragments in all.
        n: u8,
    },
    /// The body is longer than [`BODY_BYTES_MAX`].
    #[error("a message has at most {BODY_BYTES_MAX} bytes, not {0}")]
    TooLong(usize),
    /// `k` is too small: the pieces would be longer than [`PIECE_BYTES_MAX`].
    #[error("a body of this length needs {0} fragments or more")]
    TooFew(u8),
}

/// Bytes that are not a fragment, or a fragment whose numbers contradict one another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid fragment")]
pub struct BadFragment;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    #[error("{have} fragments of the {need} needed")]
    TooFew {
        /// Number of different fragments that were given.
        have: u8,
        /// Number of fragments needed; 0 if no fragment was given, because only fragments tell this number.
        need: u8,
    },
    /// The fragments belong to different bodies, or two with the same index differ.
    #[error("the fragments do not belong together")]
    Mixed,
    /// A fragment was changed, or belongs to another body or letter.
    #[error("the fragments were modified, or belong to another message")]
    Altered,
}

/// The fewest fragments (k) that a body of `len` bytes can be split into; None if it is too long.
pub fn fewest(len: usize) -> Option<u8> {
    let pieces = (len + TAG_BYTES).div_ceil(PIECE_BYTES_MAX);
    u8::try_from(pieces).ok().filter(|_| len <= BODY_BYTES_MAX)
}

/// Length of a piece, bytes. It is even, because Reed-Solomon works on pairs of bytes.
fn piece_bytes(sealed_len: usize, k: u8) -> usize {
    sealed_len.div_ceil(usize::from(k)).next_multiple_of(2)
}

/// Splits `body` into `n` fragments, of which any `k` restore it.
///
/// `context` names the letter and its reader, and must be the same for [`join`]. The key and its shares are derived
/// from `seed`, which must be secret and new for each body.
pub fn split(
    body: &[u8],
    k: u8,
    n: u8,
    context: &[u8],
    seed: &[u8; 32],
) -> Result<Vec<Fragment>, SplitError> {
    if k == 0 || k > n || n > FRAGMENTS_MAX {
        return Err(SplitError::Numbers { k, n });
    }
    let fewest = fewest(body.len()).ok_or(SplitError::TooLong(body.len()))?;
    if k < fewest {
        return Err(SplitError::TooFew(fewest));
    }
    let mut rng = ChaCha20Rng::from_seed(*seed);
    let mut key = Zeroizing::new([0; KEY_BYTES]);
    rng.fill_bytes(&mut *key);
    let payload = Payload { msg: body, aad: &associated(k, n, context) };
    let mut sealed =
        cipher(&key).encrypt(&nonce(), payload).expect("a MiB is far below what the cipher takes");
    let len = u32::try_from(sealed.len()).expect("a MiB and a tag");
    let piece = piece_bytes(sealed.len(), k);
    sealed.resize(piece * usize::from(k), 0);
    let recovery = match n - k {
        // The library cannot make zero recovery pieces.
        0 => Vec::new(),
        more => reed_solomon_simd::encode(k.into(), more.into(), sealed.chunks(piece))
            .expect("equal even pieces, at most 128"),
    };
    let pieces = sealed.chunks(piece).map(<[u8]>::to_vec).chain(recovery);
    let shares = Sharks(k).dealer_rng(&*key, &mut rng);
    let fragment = |((index, bytes), share): ((u8, Vec<u8>), Share)| {
        let share = Zeroizing::new(Vec::from(&share));
        let share = *share.last_chunk().expect("the place, and a byte for each of the key");
        Fragment { index, k, n, len, share, bytes }
    };
    Ok((0..n).zip(pieces).zip(shares).map(fragment).collect())
}

/// Restores a body from at least `k` different fragments in any order.
pub fn join(fragments: &[Fragment], context: &[u8]) -> Result<Vec<u8>, JoinError> {
    let Some(first) = fragments.first() else {
        return Err(JoinError::TooFew { have: 0, need: 0 });
    };
    let (k, n, len) = (first.k, first.n, first.len);
    let mut parts: BTreeMap<u8, &Fragment> = BTreeMap::new();
    for part in fragments {
        let same = (part.k, part.n, part.len) == (k, n, len);
        let twice = parts.insert(part.index, part).is_some_and(|other| other != part);
        if !same || twice || part.check().is_err() {
            return Err(JoinError::Mixed);
        }
    }
    let need = usize::from(k);
    if parts.len() < need {
        let have = u8::try_from(parts.len()).expect("fewer than k");
        return Err(JoinError::TooFew { have, need: k });
    }
    // Fragments with a low index are preferred, because the first k hold the body itself and need no computation.
    let parts: Vec<&Fragment> = parts.into_values().take(need).collect();
    let key = key_of(&parts, k)?;
    let sealed = sealed_of(&parts, k, n, len)?;
    let payload = Payload { msg: &sealed, aad: &associated(k, n, context) };
    cipher(&key).decrypt(&nonce(), payload).map_err(|_| JoinError::Altered)
}

/// The key from `k` shares.
fn key_of(parts: &[&Fragment], k: u8) -> Result<Zeroizing<[u8; KEY_BYTES]>, JoinError> {
    let share = |part: &&Fragment| {
        let bytes = [&[part.index + 1], part.share.as_slice()].concat();
        Share::try_from(bytes.as_slice()).map_err(|_| JoinError::Altered)
    };
    let shares = parts.iter().map(share).collect::<Result<Vec<_>, _>>()?;
    let key = Zeroizing::new(Sharks(k).recover(&shares).map_err(|_| JoinError::Altered)?);
    let key = key.as_slice().try_into().map_err(|_| JoinError::Altered)?;
    Ok(Zeroizing::new(key))
}

/// The encrypted body from `k` pieces.
fn sealed_of(parts: &[&Fragment], k: u8, n: u8, len: u32) -> Result<Vec<u8>, JoinError> {
    let len = usize::try_from(len).map_err(|_| JoinError::Mixed)?;
    let (cut, added): (Vec<&Fragment>, Vec<&Fragment>) = parts.iter().partition(|p| p.index < k);
    let mut pieces: BTreeMap<usize, Vec<u8>> = match added.is_empty() {
        true => BTreeMap::new(),
        false => reed_solomon_simd::decode(
            k.into(),
            (n - k).into(),
            cut.iter().map(|p| (usize::from(p.index), &p.bytes)),
            added.iter().map(|p| (usize::from(p.index - k), &p.bytes)),
        )
        .map_err(|_| JoinError::Mixed)?,
    };
    pieces.extend(cut.iter().map(|p| (usize::from(p.index), p.bytes.clone())));
    let mut sealed = pieces.into_values().collect::<Vec<_>>().concat();
    sealed.truncate(len);
    Ok(sealed)
}

/// A fragment as it is encoded.
#[derive(Serialize, Deserialize)]
struct EncodedFragment {
    index: u8,
    k: u8,
    n: u8,
    len: u32,
    share: [u8; KEY_BYTES],
    bytes: Blob<PIECE_BYTES_MAX>,
}

impl Fragment {
    /// Encodes the fragment as the body of a sealed letter, at most [`OVERHEAD_MAX`] bytes longer than the piece.
    /// Refuses a fragment that [`split`] could not have made.
    pub fn encode(&self) -> Result<Vec<u8>, BadFragment> {
        self.check()?;
        let bytes = Blob::new(self.bytes.clone()).map_err(|_| BadFragment)?;
        let Fragment { index, k, n, len, share, .. } = *self;
        postcard::to_vec(&EncodedFragment { index, k, n, len, share, bytes })
            .map_err(|_| BadFragment)
    }

    /// Decodes what [`Fragment::encode`] wrote. Refuses fragments with bytes left over or with numbers that contradict
    /// one another.
    pub fn decode(bytes: &[u8]) -> Result<Fragment, BadFragment> {
        let Ok(encoded) = postcard::from_bytes_exact::<EncodedFragment>(bytes) else {
            return Err(BadFragment);
        };
        let EncodedFragment { index, k, n, len, share, bytes } = encoded;
        let fragment = Fragment { index, k, n, len, share, bytes: bytes.to_vec() };
        fragment.check().map(|()| fragment)
    }

    fn check(&self) -> Result<(), BadFragment> {
        let numbers = 1 <= self.k && self.k <= self.n && self.n <= FRAGMENTS_MAX;
        let len = usize::try_from(self.len).map_err(|_| BadFragment)?;
        let length = (TAG_BYTES..=BODY_BYTES_MAX + TAG_BYTES).contains(&len);
        if !numbers || !length || self.index >= self.n {
            return Err(BadFragment);
        }
        let piece = piece_bytes(len, self.k);
        let fits = piece <= PIECE_BYTES_MAX && self.bytes.len() == piece;
        fits.then_some(()).ok_or(BadFragment)
    }
}

fn cipher(key: &[u8; KEY_BYTES]) -> ChaCha20Poly1305 {
    ChaCha20Poly1305::new(key.into())
}

/// The nonce is always the same, because each key encrypts only one body.
fn nonce() -> Nonce {
    Nonce::default()
}

fn associated(k: u8, n: u8, context: &[u8]) -> Vec<u8> {
    [b"kith1/shards\0".as_slice(), &[k, n], context].concat()
}
