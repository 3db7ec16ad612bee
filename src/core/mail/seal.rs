//! Sealed letters: only the reader can open them, and the sender has signed them.
//!
//! ```text
//! sealed    = key id 4 (big-endian) ‖ encapsulated key 32 ‖ ciphertext (HPKE)
//! plaintext = version 1 ‖ postcard(kind, id, sender key, created, ttl, body) ‖ Ed25519 signature 64
//! signed    = "kith1/letter" 0 ‖ version ‖ postcard ‖ reader id 32 ‖ encapsulated key 32
//! ```
//!
//! The encryption is HPKE (RFC 9180) in base mode: X25519, HKDF-SHA256, ChaCha20-Poly1305. Its parameter `info` binds
//! the letter to the reader and the key id. The signature covers the reader and the encapsulated key. If a reader seals
//! the signed letter again, for others or for itself, the signature is invalid.

use chacha20::ChaCha20Rng;
use chacha20::rand_core::SeedableRng;
use hpke::aead::ChaCha20Poly1305;
use hpke::kdf::HkdfSha256;
use hpke::kem::X25519HkdfSha256;
use hpke::{
    Deserializable, Kem, OpModeR, OpModeS, Serializable, setup_receiver, setup_sender_with_rng,
};
use kith_base::wire::bounded::Blob;
use kith_mesh::NodeId;
use kith_mesh::record::{Crypto, domain_separated};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::LetterId;
use super::onion::PacketSize;
use super::order::Sequence;

/// Maximum number of bytes that sealing adds to a body: key id 4, encapsulated key 32, tag 16, version 1, kind 1,
/// letter id 16, sender key 32, created 10, ttl 5, length of the body 2, signature 64.
pub const OVERHEAD_MAX: usize = 4 + 32 + 16 + 1 + 1 + 16 + 32 + 10 + 5 + 2 + 64;
/// Maximum length of a body that fits into one large packet, bytes. Longer letters are split.
pub const BODY_BYTES_MAX: usize = PacketSize::Large.room() - OVERHEAD_MAX;
/// Maximum lifetime of a letter, seconds: 30 days.
pub const TTL_S_MAX: u32 = 30 * 24 * 60 * 60;

const VERSION: u8 = 1;
const ENC_BYTES: usize = 32;
const HEAD_BYTES: usize = 4 + ENC_BYTES;
const SIG_BYTES: usize = 64;

/// The kind of a letter. Letters of unknown kinds are dropped and counted.
///
/// There is no kind for "I could not open your letter". The sender is named only inside the letter, so a reader that
/// cannot open it does not know whom to tell. Without a receipt, the sender seals the letter again for the newest keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ContentKind {
    /// A whole letter without a sequence. Only mailboxes have these, stored by versions before 0.4.
    Text,
    /// The reader's answer to letters that it has received.
    Receipt,
    /// A fragment of such a letter, see [`super::shards`].
    Fragment,
    /// A list of letters that their sender has deleted. The reader's node deletes the unread ones.
    Withdrawal,
    /// A whole letter with its place in the order of writing.
    OrderedText(Sequence),
    /// A fragment of such a letter.
    OrderedFragment(Sequence),
}

impl ContentKind {
    /// The kind's number on the wire.
    const fn number(self) -> u8 {
        match self {
            ContentKind::Text => 0,
            ContentKind::Receipt => 1,
            ContentKind::Fragment => 2,
            ContentKind::Withdrawal => 3,
            ContentKind::OrderedText(_) => 4,
            ContentKind::OrderedFragment(_) => 5,
        }
    }

    /// The letter's place in the order of writing, if its kind has one.
    pub fn sequence(self) -> Option<Sequence> {
        match self {
            ContentKind::OrderedText(sequence) | ContentKind::OrderedFragment(sequence) => {
                Some(sequence)
            }
            _ => None,
        }
    }

    /// The kind of the fragments of a letter of this kind.
    pub fn of_fragments(self) -> ContentKind {
        self.sequence().map_or(ContentKind::Fragment, ContentKind::OrderedFragment)
    }

    /// The body on the wire. It begins with the sequence, if there is one.
    fn encode_body(self, body: &[u8]) -> Vec<u8> {
        let head = self.sequence().map(|sequence| postcard::to_vec(&sequence));
        let mut bytes = head.transpose().expect("bounded values always encode").unwrap_or_default();
        bytes.extend_from_slice(body);
        bytes
    }

    /// Decodes the number of a kind and a body on the wire.
    fn decode(number: u8, body: &[u8]) -> Result<(ContentKind, &[u8]), OpenError> {
        let ordered = |kind: fn(Sequence) -> ContentKind| {
            let taken = postcard::take_from_bytes(body).map_err(|_| OpenError::Malformed);
            taken.map(|(sequence, body)| (kind(sequence), body))
        };
        match number {
            0 => Ok((ContentKind::Text, body)),
            1 => Ok((ContentKind::Receipt, body)),
            2 => Ok((ContentKind::Fragment, body)),
            3 => Ok((ContentKind::Withdrawal, body)),
            4 => ordered(ContentKind::OrderedText),
            5 => ordered(ContentKind::OrderedFragment),
            _ => Err(OpenError::Kind(number)),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LetterContent {
    pub kind: ContentKind,
    /// The letter's id. All fragments of a letter have the id of the whole letter.
    pub id: LetterId,
    /// When the letter was written, Unix milliseconds by the sender's clock. The clock may be wrong, so the time is
    /// only shown.
    pub created_ms: u64,
    /// The letter's lifetime, seconds; at most [`TTL_S_MAX`].
    pub ttl_s: u32,
    /// The text, or an encoded receipt, fragment or withdrawal; at most [`BODY_BYTES_MAX`] bytes.
    pub body: Vec<u8>,
}

/// A published key that letters are sealed for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreKey {
    /// The key's id among the keys of its owner; never 0.
    pub id: u32,
    /// X25519 public key, 32 bytes.
    pub key: [u8; 32],
}

/// An opened letter with a valid signature. It may be a duplicate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenedLetter {
    /// The node that signed it.
    pub sender: NodeId,
    /// Ed25519 public key of the sender, 32 bytes.
    pub sender_key: [u8; 32],
    pub inner: LetterContent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    /// The body is longer than [`BODY_BYTES_MAX`].
    #[error("a body of {0} bytes exceeds one packet and must be fragmented")]
    TooLong(usize),
    /// The letter's lifetime is longer than [`TTL_S_MAX`].
    #[error("a message's lifetime is at most {TTL_S_MAX} s, not {0}")]
    Ttl(u32),
    /// The reader's public key is one of the few weak ones, with which everybody gets the same secret.
    #[error("the recipient's key is invalid")]
    Key,
}

/// Why a letter could not be opened. Such a letter is dropped and counted. Nobody is told, because it is not certain
/// who sent the letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The letter is sealed for a key that is unknown here or was deleted.
    #[error("it is encrypted for the unknown key {0:08x}")]
    UnknownKey(u32),
    /// The letter was changed, or sealed for another reader.
    #[error("it was modified, or is for another recipient")]
    Sealed,
    #[error("unknown format version {0}")]
    Version(u8),
    /// The letter cannot be decoded, or bytes are left over.
    #[error("it is malformed")]
    Malformed,
    /// The signature does not fit the sender, the reader or the letter.
    #[error("invalid signature")]
    Signature,
    /// The signature is valid, but the kind is unknown.
    #[error("unknown kind {0}")]
    Kind(u8),
}

/// A [`LetterContent`] as it is encoded. The kind is a number, so that a letter of an unknown kind can be decoded.
#[derive(Serialize, Deserialize)]
struct EncodedContent {
    kind: u8,
    id: LetterId,
    sender_key: [u8; 32],
    created_ms: u64,
    ttl_s: u32,
    body: Blob<BODY_BYTES_MAX>,
}

/// Seals a letter for `reader` with its public key `to`. The result is at most [`OVERHEAD_MAX`] bytes longer than the
/// body and its [`Sequence`].
///
/// `crypto` signs as the sender. The encapsulated key is derived from `seed`, which must be secret and new each time.
pub fn seal(
    inner: &LetterContent,
    reader: &NodeId,
    to: &PreKey,
    crypto: &dyn Crypto,
    seed: &[u8; 32],
) -> Result<Vec<u8>, SealError> {
    if inner.ttl_s > TTL_S_MAX {
        return Err(SealError::Ttl(inner.ttl_s));
    }
    let body =
        Blob::new(inner.kind.encode_body(&inner.body)).map_err(|e| SealError::TooLong(e.len))?;
    let plain = EncodedContent {
        kind: inner.kind.number(),
        id: inner.id,
        sender_key: crypto.key(),
        created_ms: inner.created_ms,
        ttl_s: inner.ttl_s,
        body,
    };
    seal_plain(&plain, reader, to, crypto, seed)
}

fn seal_plain(
    plain: &EncodedContent,
    reader: &NodeId,
    to: &PreKey,
    crypto: &dyn Crypto,
    seed: &[u8; 32],
) -> Result<Vec<u8>, SealError> {
    let text = postcard::serialize_with_flavor(plain, vec![VERSION])
        .expect("bounded values always encode");
    encrypt(reader, to, seed, |enc| {
        let sig = crypto.sign(&signed(&text, reader, enc));
        [text.as_slice(), &sig].concat()
    })
}

/// Encrypts with HPKE. The function `text` gets the encapsulated key and returns the plaintext.
pub(super) fn encrypt(
    reader: &NodeId,
    to: &PreKey,
    seed: &[u8; 32],
    text: impl FnOnce(&[u8]) -> Vec<u8>,
) -> Result<Vec<u8>, SealError> {
    let key =
        <X25519HkdfSha256 as Kem>::PublicKey::from_bytes(&to.key).map_err(|_| SealError::Key)?;
    let (enc, mut context) =
        setup_sender_with_rng::<ChaCha20Poly1305, HkdfSha256, X25519HkdfSha256>(
            &OpModeS::Base,
            &key,
            &info(reader, to.id),
            &mut ChaCha20Rng::from_seed(*seed),
        )
        .map_err(|_| SealError::Key)?;
    let enc = enc.to_bytes();
    let text = Zeroizing::new(text(&enc));
    let ciphertext = context.seal(&text, &[]).expect("the first message of a context of a few KiB");
    Ok([to.id.to_be_bytes().as_slice(), &enc, &ciphertext].concat())
}

/// Opens a letter for `reader`. `secret_of` returns the X25519 secret, 32 bytes, of the prekey with a given id.
///
/// No content of `sealed` causes a panic.
pub fn open(
    sealed: &[u8],
    reader: &NodeId,
    secret_of: impl Fn(u32) -> Option<[u8; 32]>,
    crypto: &dyn Crypto,
) -> Result<OpenedLetter, OpenError> {
    let (text, enc) = decrypt(sealed, reader, secret_of)?;
    let (text, sig) = text.split_last_chunk::<SIG_BYTES>().ok_or(OpenError::Malformed)?;
    let (&version, rest) = text.split_first().ok_or(OpenError::Malformed)?;
    if version != VERSION {
        return Err(OpenError::Version(version));
    }
    let Ok(plain) = postcard::from_bytes_exact::<EncodedContent>(rest) else {
        return Err(OpenError::Malformed);
    };
    if !crypto.verify(&plain.sender_key, &signed(text, reader, &enc), sig) {
        return Err(OpenError::Signature);
    }
    let (kind, body) = ContentKind::decode(plain.kind, &plain.body)?;
    let EncodedContent { id, sender_key, created_ms, ttl_s, .. } = plain;
    let inner = LetterContent { kind, id, created_ms, ttl_s, body: body.to_vec() };
    Ok(OpenedLetter { sender: NodeId::of_key(&sender_key), sender_key, inner })
}

/// Decrypts with HPKE. Returns the plaintext with its signature, and the encapsulated key.
pub(super) fn decrypt(
    sealed: &[u8],
    reader: &NodeId,
    secret_of: impl Fn(u32) -> Option<[u8; 32]>,
) -> Result<(Zeroizing<Vec<u8>>, [u8; ENC_BYTES]), OpenError> {
    let (head, ciphertext) =
        sealed.split_first_chunk::<HEAD_BYTES>().ok_or(OpenError::Malformed)?;
    let (id, enc) = head.split_first_chunk::<4>().ok_or(OpenError::Malformed)?;
    let id = u32::from_be_bytes(*id);
    let enc: [u8; ENC_BYTES] = enc.try_into().map_err(|_| OpenError::Malformed)?;
    // X25519 ignores the highest bit of a point. That would allow a second form of each letter, but HPKE mixes in the
    // bytes as sent, so a letter with this bit changed does not open. Nothing has to be checked here.
    let secret = Zeroizing::new(secret_of(id).ok_or(OpenError::UnknownKey(id))?);
    let secret = <X25519HkdfSha256 as Kem>::PrivateKey::from_bytes(&*secret)
        .map_err(|_| OpenError::Sealed)?;
    let point =
        <X25519HkdfSha256 as Kem>::EncappedKey::from_bytes(&enc).map_err(|_| OpenError::Sealed)?;
    let text = setup_receiver::<ChaCha20Poly1305, HkdfSha256, X25519HkdfSha256>(
        &OpModeR::Base,
        &secret,
        &point,
        &info(reader, id),
    )
    .and_then(|mut context| context.open(ciphertext, &[]))
    .map_err(|_| OpenError::Sealed)?;
    Ok((Zeroizing::new(text), enc))
}

/// The `info` parameter of HPKE. The derived keys depend on it.
fn info(reader: &NodeId, key_id: u32) -> Vec<u8> {
    [b"kith1/sealed-letter\0".as_slice(), &reader.0, &key_id.to_be_bytes()].concat()
}

/// The bytes that the sender signs. The last two parts have a fixed length, so different parts never give the same
/// bytes when they are joined.
pub(super) fn signed(text: &[u8], reader: &NodeId, enc: &[u8]) -> Vec<u8> {
    domain_separated("letter", &[text, &reader.0, enc].concat())
}
