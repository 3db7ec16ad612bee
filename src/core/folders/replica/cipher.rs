//! Names and encrypts what a replica stores: zstd, Padmé padding, then XChaCha20-Poly1305 with a random nonce.

use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use bytes::Bytes;
use chacha20::rand_core::{Rng, SeedableRng};
use chacha20::{ChaCha20Rng, R20, hchacha};
use hkdf::Hkdf;
use hmac::{Hmac, KeyInit, Mac};
use kith_base::wire::compression::looks_compressible;
use kith_mesh::record::domain_separated;
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use zstd::bulk::{Compressor, Decompressor};

use crate::FolderId;
use crate::entry::Content;

/// Maximum length of a plain text: the longest piece.
pub const PLAIN_BYTES_MAX: usize = 16 << 20;
/// Maximum length of that text after padding and encryption.
pub const SEALED_BYTES_MAX: usize = 17 << 20;
const NONCE_BYTES: usize = 24;
/// Length of the two numbers before the data: its plain length and its stored length.
const LENGTHS_BYTES: usize = 8;
/// For a line, where each byte takes time, and for a disk, where the compression does.
const ZSTD_LEVELS: [i32; 2] = [6, 3];
/// The first byte of the associated data. Records of all formats share their objects.
const SEALING: u8 = 1;

pub type ObjectName = [u8; 16];
pub type KeyId = [u8; 8];

/// The id under which a key stores files in chunks, or the reverse. The id of a content's key thus
/// tells all that is needed to find it.
pub fn chunked_id(id: KeyId) -> KeyId {
    id.map(|byte| !byte)
}

/// HKDF-SHA-256 without a salt.
pub(super) fn derive<const N: usize>(secret: &[u8], purpose: &str) -> [u8; N] {
    let mut key = [0; N];
    let expanded =
        Hkdf::<Sha256>::new(None, secret).expand(&domain_separated(purpose, &[]), &mut key);
    expanded.expect("keys are short");
    key
}

/// A random key for objects and records.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, derive_more::Debug)]
#[debug("StorageKey")]
pub struct StorageKey(pub [u8; 32]);

impl StorageKey {
    pub fn id(&self) -> KeyId {
        derive(&self.0, "replica-key-id")
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectKind {
    /// A piece or chunk of a file.
    Piece = 0,
    /// The hashes of a file's pieces. Only format 1 has written these.
    List = 1,
    /// Those hashes, and the file's chunks.
    Table = 2,
}

/// The subkeys of a storage key, for one folder.
#[derive(Clone)]
pub struct Cipher {
    folder: FolderId,
    naming: Hmac<Sha256>,
    cutting: Hmac<Sha256>,
    encryption: [u8; 32],
    is_chunked: bool,
}

impl Cipher {
    /// Derives the subkeys.
    pub fn new(key: &StorageKey, folder: FolderId) -> Cipher {
        let mac = |purpose| {
            Hmac::new_from_slice(&derive::<32>(&key.0, purpose))
                .expect("HMAC takes keys of any length")
        };
        Cipher {
            folder,
            naming: mac("replica-naming"),
            cutting: mac("replica-cutting"),
            encryption: derive(&key.0, "replica-encryption"),
            is_chunked: false,
        }
    }

    /// The cipher for the key's [`chunked_id`].
    pub fn chunked(self) -> Cipher {
        Cipher { is_chunked: true, ..self }
    }

    pub(super) fn is_chunked(&self) -> bool {
        self.is_chunked
    }

    /// A number that only holders of the key can predict.
    pub(super) fn draw(&self, from: u64) -> u64 {
        let mac = self.cutting.clone().chain_update(from.to_be_bytes());
        u64::from_be_bytes(*mac.finalize().into_bytes().first_chunk().expect("32 bytes"))
    }

    /// The name of the object whose plain text has this hash.
    pub fn name(&self, kind: ObjectKind, hash: &[u8; 32]) -> ObjectName {
        let mac = self.naming.clone().chain_update([kind as u8]).chain_update(hash);
        *mac.finalize().into_bytes().first_chunk().expect("32 bytes")
    }

    /// The object through which all of a content is found: its table or list, or its only piece.
    pub fn root(&self, content: &Content) -> ObjectName {
        let kind = match content.pieces() {
            ..=1 => ObjectKind::Piece,
            _ if self.is_chunked => ObjectKind::Table,
            _ => ObjectKind::List,
        };
        self.name(kind, &content.hash)
    }

    fn associated(&self, context: &[u8]) -> Aad<Vec<u8>> {
        Aad::from([&[SEALING][..], &self.folder.0, context].concat())
    }

    /// The key and nonce of ChaCha20-Poly1305 that an XChaCha20 nonce stands for. aws-lc lacks only
    /// this step, and is twice as fast as the crate that has both.
    fn extend(&self, nonce: &[u8; NONCE_BYTES]) -> (LessSafeKey, Nonce) {
        let (first, last) = nonce.split_first_chunk::<16>().expect("24 bytes");
        let key = hchacha::<R20>(&self.encryption.into(), &(*first).into());
        let key = UnboundKey::new(&CHACHA20_POLY1305, &key).expect("32 bytes");
        let nonce = Nonce::try_assume_unique_for_key(&[&[0; 4], last].concat()).expect("12 bytes");
        (LessSafeKey::new(key), nonce)
    }
}

/// Encrypts. It keeps its zstd context, whose setup costs more than a small file.
pub struct Sealer {
    pub(super) rng: ChaCha20Rng,
    zstd: Compressor<'static>,
}

impl Sealer {
    /// `seed` must be secret and random, because nonces and keys come from it.
    pub fn new(seed: [u8; 32]) -> Sealer {
        Sealer::for_replica(seed, false)
    }

    /// The same, with the compression that suits a replica.
    pub(super) fn for_replica(seed: [u8; 32], is_local: bool) -> Sealer {
        let zstd = Compressor::new(ZSTD_LEVELS[usize::from(is_local)]).expect("the level is valid");
        Sealer { rng: ChaCha20Rng::from_seed(seed), zstd }
    }

    pub(super) fn random<const N: usize>(&mut self) -> [u8; N] {
        let mut bytes = [0; N];
        self.rng.fill_bytes(&mut bytes);
        bytes
    }

    /// Encrypts at most [`PLAIN_BYTES_MAX`] bytes. `context`: the name of the object, or the header of the record.
    pub fn seal(&mut self, cipher: &Cipher, context: &[u8], plain: &[u8]) -> Vec<u8> {
        // zstd fails only if memory runs out. The data is then stored as it is.
        let compressed =
            looks_compressible(plain).then(|| self.zstd.compress(plain).ok()).flatten();
        let data = compressed.as_deref().filter(|data| data.len() < plain.len()).unwrap_or(plain);
        let length = NONCE_BYTES + padded(LENGTHS_BYTES + data.len());
        let nonce: [u8; NONCE_BYTES] = self.random();
        let mut sealed = Vec::with_capacity(length + CHACHA20_POLY1305.tag_len());
        sealed.extend(nonce);
        sealed.extend((plain.len() as u32).to_be_bytes());
        sealed.extend((data.len() as u32).to_be_bytes());
        sealed.extend_from_slice(data);
        sealed.resize(length, 0);
        let (key, nonce) = cipher.extend(&nonce);
        let text = &mut sealed[NONCE_BYTES..];
        let tag = key.seal_in_place_separate_tag(nonce, cipher.associated(context), text);
        sealed.extend_from_slice(tag.expect("the text is short enough").as_ref());
        sealed
    }
}

#[derive(Default)]
pub struct Unsealer(Decompressor<'static>);

impl Unsealer {
    /// Reverses [`Sealer::seal`]. None if the key or the context differs, or the bytes were changed.
    pub fn open(&mut self, cipher: &Cipher, context: &[u8], sealed: &[u8]) -> Option<Bytes> {
        let (nonce, rest) = sealed.split_first_chunk::<NONCE_BYTES>()?;
        let (key, nonce) = cipher.extend(nonce);
        let (data, tag) = rest.split_at(rest.len().checked_sub(CHACHA20_POLY1305.tag_len())?);
        let mut text = vec![0; data.len()];
        key.open_separate_gather(nonce, cipher.associated(context), data, tag, &mut text).ok()?;
        let text = Bytes::from(text);
        let (plain, rest) = text.split_first_chunk()?;
        let (stored, rest) = rest.split_first_chunk()?;
        let length = u32::from_be_bytes(*plain) as usize;
        let data = rest.get(..u32::from_be_bytes(*stored) as usize)?;
        if data.len() == length {
            return Some(text.slice_ref(data));
        }
        let plain = self.0.decompress(data, length.min(PLAIN_BYTES_MAX)).ok()?;
        (plain.len() == length).then(|| plain.into())
    }
}

/// Padmé (Nikitin et al., 2019): rounds a length up so that it has no more significant bits than its exponent.
fn padded(length: usize) -> usize {
    let exponent = length.ilog2();
    length.next_multiple_of(1 << (exponent - exponent.ilog2() - 1))
}
