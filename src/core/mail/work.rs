//! Jobs of the crypto workers: sealing letters, wrapping packets, peeling packets, opening letters. Each job takes a
//! tenth of a millisecond or more, so the courier leaves it to a worker. A job holds all data that a worker needs.

use std::sync::Arc;

use chacha20::ChaCha20Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use kith_base::wire::bounded::Blob;
use kith_mesh::NodeId;
use kith_mesh::record::Crypto;
use serde::{Deserialize, Serialize};

use super::keys::KeyRing;
use super::onion::{self, NextStop, OnionHop, PacketSize, PeelError, ReplyKey};
use super::order::SEQUENCE_BYTES_MAX;
use super::rows::Shards;
use super::seal::{self, ContentKind, LetterContent, OpenError, PreKey};
use super::{LetterId, shards};

/// Maximum number of bytes that [`InnerPacket::Store`] adds to the sealed letter.
const STORE_BYTES: usize = 1 + 32 + 16 + 10 + 2 + onion::BLOCK_BYTES + 3;
/// Maximum length of a text that is sent in one packet, bytes. A packet for a mailbox has room for such a text, too.
/// Longer texts are split.
pub const WHOLE_BYTES_MAX: usize =
    PacketSize::Large.room() - seal::OVERHEAD_MAX - SEQUENCE_BYTES_MAX - STORE_BYTES;
/// A fragment must fit into one packet, too.
const _: () = assert!(shards::PIECE_BYTES_MAX + shards::OVERHEAD_MAX <= WHOLE_BYTES_MAX);

/// The content of a packet, for its last hop.
#[derive(Debug, Serialize, Deserialize)]
enum InnerPacket {
    /// A sealed letter for the last hop.
    Letter(Blob<{ 16 * 1024 }>),
    /// A sealed letter that the last hop is to keep for `reader`.
    Store {
        reader: NodeId,
        token: [u8; 16],
        expires_ms: u64,
        /// The reply block for the mailbox's reply; empty if the sender wants no reply.
        block: Blob<{ onion::BLOCK_BYTES }>,
        sealed: Blob<{ 16 * 1024 }>,
    },
}

/// A job that seals a payload and wraps it into packets.
#[derive(Clone, Debug)]
pub struct SealJob {
    pub what: Payload,
    /// The packets to make.
    pub parts: Vec<PacketSpec>,
    /// The seed of all keys of the job. It must be secret, and new for each job.
    pub seed: [u8; 32],
}

#[derive(Clone, Debug)]
pub enum Payload {
    /// A letter, a receipt or a withdrawal.
    Letter {
        reader: NodeId,
        /// The reader's key that the letter is sealed for.
        to: PreKey,
        kind: ContentKind,
        id: LetterId,
        /// When the letter was written, Unix milliseconds.
        created_ms: u64,
        ttl_s: u32,
        /// The letter's text, or an encoded receipt or withdrawal.
        body: Arc<[u8]>,
        /// How `body` is split, and the seed that determines the fragments; None if it is sent in one piece.
        split: Option<(Shards, [u8; 32])>,
    },
    /// The reply that this node sends as a mailbox to the sender of a letter.
    Reply {
        /// The reply block that came with the letter.
        block: Vec<u8>,
        word: MailboxReply,
    },
}

/// The reply of a mailbox to a letter that was sent to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MailboxReply {
    /// The mailbox has saved the letter.
    Kept,
    /// The mailbox does not keep the letter: there is no room, or the disk has failed.
    Full,
}

#[derive(Clone, Debug)]
pub struct PacketSpec {
    /// Index of the fragment that the packet carries; 0 for a letter in one piece.
    pub index: u8,
    /// The relays and, at the end, the last hop: 1 to 5 nodes in all.
    pub route: Vec<OnionHop>,
    /// What the mailbox learns; None if the last hop is the reader.
    pub store: Option<MailboxDeposit>,
}

/// What a mailbox learns about a letter.
#[derive(Clone, Debug)]
pub struct MailboxDeposit {
    /// Identifies the letter in messages between mailbox and reader.
    pub token: [u8; 16],
    /// When the mailbox may delete the letter, Unix milliseconds.
    pub expires_ms: u64,
    /// The route of the mailbox's reply, which ends at this node, and the mark that identifies the reply. None if no
    /// reply is wanted.
    pub back: Option<(Vec<OnionHop>, [u8; 16])>,
}

/// A packet that is ready to be sent.
#[derive(Clone, Debug)]
pub struct SealedPacket {
    pub first: NodeId,
    pub packet: Vec<u8>,
    /// Opens the mailbox's reply; None if no reply is wanted.
    pub reply: Option<ReadReply>,
}

/// A job that opens a packet, or a sealed letter from a mailbox. A letter for this node inside the packet is opened,
/// too.
#[derive(Clone, Debug)]
pub struct PeelJob {
    pub keys: Arc<KeyRing>,
    /// The current time, Unix milliseconds. It determines which keys are still valid.
    pub now_ms: u64,
    pub what: PeelInput,
}

#[derive(Clone, Debug)]
pub enum PeelInput {
    Packet(Vec<u8>),
    /// A sealed letter from a mailbox.
    Sealed(Vec<u8>),
}

#[derive(Clone, Debug)]
pub enum PeelResult {
    /// A packet for another node.
    Forward {
        /// Identifies the packet, so that a replay is noticed.
        tag: ReplayTag,
        next: NodeId,
        packet: Vec<u8>,
    },
    /// A letter for this node.
    Letter {
        /// Identifies the packet, so that a replay is noticed; None for a letter from a mailbox.
        tag: Option<ReplayTag>,
        letter: Box<seal::OpenedLetter>,
    },
    /// A letter that this node is to keep for another one.
    Store {
        /// Identifies the packet, so that a replay is noticed.
        tag: ReplayTag,
        reader: NodeId,
        /// Identifies the letter, see [`MailboxDeposit::token`].
        token: [u8; 16],
        /// When this node may delete the letter, Unix milliseconds.
        expires_ms: u64,
        /// The reply block; empty if no reply is wanted.
        block: Vec<u8>,
        sealed: Vec<u8>,
    },
    Reply {
        /// Identifies the packet, so that a replay is noticed.
        tag: ReplayTag,
        /// The mark of the reply block.
        mark: [u8; 16],
        /// The sealed reply, which a [`ReadReply`] opens.
        sealed: Vec<u8>,
    },
    /// The packet or letter could not be opened.
    Bad(PeelFailure),
}

/// Why a packet or letter could not be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PeelFailure {
    /// The packet was not wrapped for any of our keys, or its header was changed on the way.
    Mac,
    /// The packet or letter was made wrongly, or was changed on the way.
    Malformed,
    /// The letter was sealed for a key that this node does not have or has deleted.
    Key,
    /// The letter's signature is not that of the sender it names.
    Signature,
    /// The letter's kind or version is unknown.
    Kind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReplayTag {
    /// The public onion key that the packet was wrapped for. Tags are remembered as long as their key is used.
    pub key: [u8; 32],
    /// A tag that is the same for each copy of the packet.
    pub tag: [u8; 16],
}

/// A function that opens a sealed reply. It returns None if the reply is invalid.
type Reads = dyn Fn(&[u8]) -> Option<MailboxReply> + Send + Sync;

/// Opens the reply that a mailbox sends to one packet.
#[derive(Clone, derive_more::Debug)]
#[debug("ReadReply")]
pub struct ReadReply(pub Arc<Reads>);

/// Does the jobs of the crypto workers. The simulators use a sealer without cryptography.
pub trait Sealer {
    /// Makes the packets of a job, in the order of [`SealJob::parts`]. `Err` is the reason in one line.
    fn wrap(&self, wrap: &SealJob) -> Result<Vec<SealedPacket>, String>;
    /// Opens a packet or a sealed letter.
    fn peel(&self, peel: PeelJob) -> PeelResult;
}

/// The daemon's sealer, with real cryptography.
pub struct RealSealer {
    me: NodeId,
    crypto: Arc<dyn Crypto + Send + Sync>,
}

impl RealSealer {
    pub fn new(crypto: Arc<dyn Crypto + Send + Sync>) -> RealSealer {
        RealSealer { me: NodeId::of_key(&crypto.key()), crypto }
    }

    fn wrap_reply(&self, block: &[u8], word: MailboxReply) -> Result<Vec<SealedPacket>, String> {
        let text = postcard::to_vec(&word).map_err(in_words)?;
        let (first, packet) = onion::reply(block, &text, PacketSize::Small).map_err(in_words)?;
        Ok(vec![SealedPacket { first, packet, reply: None }])
    }

    fn open(&self, peel: &PeelJob, tag: Option<ReplayTag>, sealed: &[u8]) -> PeelResult {
        let secret_of = |id| peel.keys.secret_of(id, peel.now_ms);
        match seal::open(sealed, &self.me, secret_of, &*self.crypto) {
            Ok(letter) => PeelResult::Letter { tag, letter: Box::new(letter) },
            Err(error) => PeelResult::Bad(match error {
                OpenError::UnknownKey(_) => PeelFailure::Key,
                OpenError::Sealed | OpenError::Malformed => PeelFailure::Malformed,
                OpenError::Signature => PeelFailure::Signature,
                OpenError::Version(_) | OpenError::Kind(_) => PeelFailure::Kind,
            }),
        }
    }
}

impl Sealer for RealSealer {
    fn wrap(&self, wrap: &SealJob) -> Result<Vec<SealedPacket>, String> {
        let (reader, to, inner, split) = match &wrap.what {
            Payload::Reply { block, word } => return self.wrap_reply(block, *word),
            Payload::Letter { reader, to, kind, id, created_ms, ttl_s, body, split } => {
                let (kind, body) = (*kind, body.to_vec());
                let inner =
                    LetterContent { kind, id: *id, created_ms: *created_ms, ttl_s: *ttl_s, body };
                (reader, to, inner, split)
            }
        };
        // Each key gets a seed of its own.
        let mut seeds = ChaCha20Rng::from_seed(wrap.seed);
        let mut seed = move || {
            let mut seed = [0; 32];
            seeds.fill_bytes(&mut seed);
            seed
        };
        let fragments = match split {
            Some((shards, seed)) => {
                let context = split_context(&inner.id, reader);
                shards::split(&inner.body, shards.k, shards.n, &context, seed).map_err(in_words)?
            }
            None => Vec::new(),
        };
        let mut out = Vec::with_capacity(wrap.parts.len());
        for part in &wrap.parts {
            let sealed = match split {
                None => seal::seal(&inner, reader, to, &*self.crypto, &seed()),
                Some(_) => {
                    let fragment = fragments.get(usize::from(part.index));
                    let fragment = fragment.ok_or("there is no such fragment")?;
                    let kind = inner.kind.of_fragments();
                    let inner = LetterContent {
                        kind,
                        body: fragment.encode().map_err(in_words)?,
                        ..inner.clone()
                    };
                    seal::seal(&inner, reader, to, &*self.crypto, &seed())
                }
            };
            out.push(wrap_part(part, *reader, sealed.map_err(in_words)?, &mut seed)?);
        }
        Ok(out)
    }

    fn peel(&self, peel: PeelJob) -> PeelResult {
        let packet = match &peel.what {
            PeelInput::Sealed(sealed) => return self.open(&peel, None, sealed),
            PeelInput::Packet(packet) => packet,
        };
        let secrets = peel.keys.onion_secrets(peel.now_ms);
        let peeled = match onion::peel(packet, &secrets) {
            Ok(peeled) => peeled,
            Err(PeelError::Mac) => return PeelResult::Bad(PeelFailure::Mac),
            Err(_) => return PeelResult::Bad(PeelFailure::Malformed),
        };
        let key = secrets.get(peeled.key).map(|secret| secret.public()).unwrap_or_default();
        let tag = ReplayTag { key, tag: peeled.tag };
        match peeled.to {
            NextStop::Next { id, packet } => PeelResult::Forward { tag, next: id, packet },
            NextStop::Reply { mark, sealed } => PeelResult::Reply { tag, mark, sealed },
            NextStop::Us { text } => match postcard::from_bytes_exact(&text) {
                Ok(InnerPacket::Letter(sealed)) => self.open(&peel, Some(tag), &sealed),
                Ok(InnerPacket::Store { reader, token, expires_ms, block, sealed }) => {
                    let (block, sealed) = (block.to_vec(), sealed.to_vec());
                    PeelResult::Store { tag, reader, token, expires_ms, block, sealed }
                }
                _ => PeelResult::Bad(PeelFailure::Malformed),
            },
        }
    }
}

/// The context that binds fragments to one letter and one reader.
pub(super) fn split_context(id: &LetterId, reader: &NodeId) -> Vec<u8> {
    [id.0.as_slice(), &reader.0].concat()
}

/// Puts a sealed letter into a packet.
fn wrap_part(
    part: &PacketSpec,
    reader: NodeId,
    sealed: Vec<u8>,
    seed: &mut impl FnMut() -> [u8; 32],
) -> Result<SealedPacket, String> {
    let sealed = Blob::new(sealed).map_err(in_words)?;
    let (parcel, reply) = match &part.store {
        None => (InnerPacket::Letter(sealed), None),
        Some(MailboxDeposit { token, expires_ms, back }) => {
            let (block, reply) = match back {
                None => (Vec::new(), None),
                Some((route, mark)) => {
                    let (block, key) =
                        onion::reply_block(route, *mark, &seed()).map_err(in_words)?;
                    (block, Some(read_reply(key)))
                }
            };
            let block = Blob::new(block).map_err(in_words)?;
            let (token, expires_ms) = (*token, *expires_ms);
            (InnerPacket::Store { reader, token, expires_ms, block, sealed }, reply)
        }
    };
    let text = postcard::to_vec(&parcel).map_err(in_words)?;
    let size = PacketSize::for_text(text.len()).ok_or("it does not fit in a packet")?;
    let packet = onion::wrap(&text, size, &part.route, &seed()).map_err(in_words)?;
    let first = part.route.first().map(|hop| hop.id).ok_or("there is no route")?;
    Ok(SealedPacket { first, packet, reply })
}

fn read_reply(key: ReplyKey) -> ReadReply {
    ReadReply(Arc::new(move |sealed| {
        let text = key.open(sealed).ok()?;
        postcard::from_bytes_exact(&text).ok()
    }))
}

fn in_words(error: impl std::fmt::Display) -> String {
    error.to_string()
}
