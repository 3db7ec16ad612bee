//! A sealer without cryptography, which takes a microsecond. To the courier it behaves like the real sealer:
//!
//! - Only the node with the right key can peel a layer, and it learns only the next hop.
//! - At each hop, all copies of a packet have the same tag.
//! - A letter opens with the key that it was sealed for, and names its sender.
//! - A reply has the mark of its reply block.

use std::sync::Arc;

use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};

use crate::LetterId;
use crate::keys::KeyRing;
use crate::onion::{HOPS_MAX, OnionHop};
use crate::order::Sequence;
use crate::seal::{self, ContentKind, LetterContent};
use crate::shards;
use crate::work::{
    MailboxDeposit, MailboxReply, PacketSpec, Payload, PeelFailure, PeelInput, PeelJob, PeelResult,
    ReadReply, ReplayTag, SealJob, SealedPacket, Sealer, WHOLE_BYTES_MAX,
};

pub struct Toy {
    pub me: NodeId,
    pub key: [u8; 32],
}

/// The content of a packet.
#[derive(Serialize, Deserialize)]
enum Load {
    Letter(Vec<u8>),
    Store { reader: NodeId, token: [u8; 16], expires_ms: u64, block: Vec<u8>, sealed: Vec<u8> },
    Reply { mark: [u8; 16], sealed: Vec<u8> },
}

/// A sealed letter.
#[derive(Serialize, Deserialize)]
struct Letter {
    reader: NodeId,
    to: u32,
    sender: [u8; 32],
    kind: u8,
    sequence: Option<Sequence>,
    id: LetterId,
    created_ms: u64,
    ttl_s: u32,
    body: Vec<u8>,
}

/// A reply block.
#[derive(Serialize, Deserialize)]
struct Block {
    route: Vec<(NodeId, [u8; 32])>,
    mark: [u8; 16],
    nonce: [u8; 8],
}

/// Length of a packet's head, bytes: a random number, the number of peeled layers, and the number of all layers.
const HEAD: usize = 8 + 1 + 1;
const HOP: usize = 64;

fn packet(nonce: [u8; 8], route: &[(NodeId, [u8; 32])], load: &Load) -> Result<Vec<u8>, String> {
    if route.is_empty() || route.len() > HOPS_MAX {
        return Err(format!("{} hops cannot be", route.len()));
    }
    let mut bytes = nonce.to_vec();
    bytes.extend([0, route.len() as u8]);
    for (id, key) in route {
        bytes.extend(id.0);
        bytes.extend(key);
    }
    Ok(postcard::serialize_with_flavor(load, bytes).expect("encodes"))
}

fn hops(route: &[OnionHop]) -> Vec<(NodeId, [u8; 32])> {
    route.iter().map(|hop| (hop.id, hop.key)).collect()
}

/// The n-th number derived from a seed.
fn nonce(seed: &[u8; 32], n: u64) -> [u8; 8] {
    let first = u64::from_le_bytes(*seed.first_chunk().expect("32 bytes"));
    first.wrapping_add(n.wrapping_mul(0x9E37_79B9_7F4A_7C15)).to_le_bytes()
}

impl Toy {
    fn open(&self, peel: &PeelJob, tag: Option<ReplayTag>, sealed: &[u8]) -> PeelResult {
        let Ok(letter) = postcard::from_bytes_exact::<Letter>(sealed) else {
            return PeelResult::Bad(PeelFailure::Malformed);
        };
        if letter.reader != self.me || peel.keys.secret_of(letter.to, peel.now_ms).is_none() {
            return PeelResult::Bad(PeelFailure::Key);
        }
        let kind = match letter.kind {
            0 => letter.sequence.map_or(ContentKind::Text, ContentKind::OrderedText),
            1 => ContentKind::Receipt,
            2 => letter.sequence.map_or(ContentKind::Fragment, ContentKind::OrderedFragment),
            3 => ContentKind::Withdrawal,
            _ => return PeelResult::Bad(PeelFailure::Kind),
        };
        let Letter { id, created_ms, ttl_s, body, sender, .. } = letter;
        let inner = LetterContent { kind, id, created_ms, ttl_s, body };
        let opened =
            seal::OpenedLetter { sender: NodeId::of_key(&sender), sender_key: sender, inner };
        PeelResult::Letter { tag, letter: Box::new(opened) }
    }

    /// The reader, and the sealed letter for each packet.
    fn seal(&self, what: &Payload, parts: &[PacketSpec]) -> Result<(NodeId, Vec<Vec<u8>>), String> {
        let Payload::Letter { reader, to, kind, id, created_ms, ttl_s, body, split } = what else {
            return Err("not a letter".into());
        };
        let (reader, to, sender) = (*reader, to.id, self.key);
        let (id, created_ms, ttl_s) = (*id, *created_ms, *ttl_s);
        let sequence = kind.sequence();
        let letter = |kind: u8, body: Vec<u8>| {
            if body.len() > WHOLE_BYTES_MAX {
                return Err("it does not fit a packet".to_owned());
            }
            let letter = Letter { reader, to, sender, kind, sequence, id, created_ms, ttl_s, body };
            Ok(postcard::to_vec(&letter).expect("encodes"))
        };
        let Some((shards, seed)) = split else {
            let kind = match kind {
                ContentKind::Text | ContentKind::OrderedText(_) => 0,
                ContentKind::Receipt => 1,
                ContentKind::Fragment | ContentKind::OrderedFragment(_) => 2,
                ContentKind::Withdrawal => 3,
            };
            let sealed = letter(kind, body.to_vec())?;
            return Ok((reader, parts.iter().map(|_| sealed.clone()).collect()));
        };
        let context = [id.0.as_slice(), &reader.0].concat();
        let all = shards::split(body, shards.k, shards.n, &context, seed);
        let all = all.map_err(|e| e.to_string())?;
        let sealed = parts.iter().map(|part| {
            let fragment = all.get(usize::from(part.index)).ok_or("no such fragment")?;
            letter(2, fragment.encode().map_err(|e| e.to_string())?)
        });
        Ok((reader, sealed.collect::<Result<_, String>>()?))
    }
}

impl Sealer for Toy {
    fn wrap(&self, wrap: &SealJob) -> Result<Vec<SealedPacket>, String> {
        if let Payload::Reply { block, word } = &wrap.what {
            let block: Block = postcard::from_bytes(block).map_err(|e| e.to_string())?;
            let sealed = vec![u8::from(*word == MailboxReply::Kept), block.nonce[0]];
            let load = Load::Reply { mark: block.mark, sealed };
            let packet = packet(block.nonce, &block.route, &load)?;
            return Ok(vec![SealedPacket { first: block.route[0].0, packet, reply: None }]);
        }
        let mut out = Vec::new();
        let (reader, all) = self.seal(&wrap.what, &wrap.parts)?;
        for (n, (part, sealed)) in wrap.parts.iter().zip(all).enumerate() {
            let (load, reply) = match &part.store {
                None => (Load::Letter(sealed), None),
                Some(MailboxDeposit { token, expires_ms, back }) => {
                    let mut reply = None;
                    let block = back.as_ref().map_or(Vec::new(), |(route, mark)| {
                        let nonce = nonce(&wrap.seed, 1000 + n as u64);
                        reply = Some(ReadReply(Arc::new(move |sealed| match sealed {
                            [1, first] if *first == nonce[0] => Some(MailboxReply::Kept),
                            [0, first] if *first == nonce[0] => Some(MailboxReply::Full),
                            _ => None,
                        })));
                        let block = Block { route: hops(route), mark: *mark, nonce };
                        postcard::to_vec(&block).expect("encodes")
                    });
                    let (token, expires_ms) = (*token, *expires_ms);
                    (Load::Store { reader, token, expires_ms, block, sealed }, reply)
                }
            };
            let packet = packet(nonce(&wrap.seed, n as u64), &hops(&part.route), &load)?;
            out.push(SealedPacket { first: part.route[0].id, packet, reply });
        }
        Ok(out)
    }

    fn peel(&self, peel: PeelJob) -> PeelResult {
        let mut bytes = match &peel.what {
            PeelInput::Sealed(sealed) => return self.open(&peel, None, sealed),
            PeelInput::Packet(packet) => packet.clone(),
        };
        let Some((at, key, next)) = layer(&bytes) else {
            return PeelResult::Bad(PeelFailure::Malformed);
        };
        if !opens(&peel.keys, peel.now_ms, &key) {
            return PeelResult::Bad(PeelFailure::Mac);
        }
        let mut tag = [at; 16];
        tag[..8].copy_from_slice(&bytes[..8]);
        let tag = ReplayTag { key, tag };
        if let Some(next) = next {
            bytes[8] += 1;
            return PeelResult::Forward { tag, next, packet: bytes };
        }
        let load = &bytes[HEAD + HOP * usize::from(bytes[9])..];
        match postcard::from_bytes_exact(load) {
            Ok(Load::Letter(sealed)) => self.open(&peel, Some(tag), &sealed),
            Ok(Load::Store { reader, token, expires_ms, block, sealed }) => {
                PeelResult::Store { tag, reader, token, expires_ms, block, sealed }
            }
            Ok(Load::Reply { mark, sealed }) => PeelResult::Reply { tag, mark, sealed },
            _ => PeelResult::Bad(PeelFailure::Malformed),
        }
    }
}

/// The number of peeled layers, the key of the next layer, and the hop after that layer.
fn layer(packet: &[u8]) -> Option<(u8, [u8; 32], Option<NodeId>)> {
    let (at, count) = (*packet.get(8)?, *packet.get(9)?);
    let hop = |n: u8| packet.get(HEAD + HOP * usize::from(n)..)?.first_chunk::<HOP>();
    let key = (at < count).then(|| hop(at))??[32..].try_into().ok()?;
    let next = (at + 1 < count).then(|| hop(at + 1)).flatten();
    let next = next.map(|hop| NodeId(hop[..32].try_into().expect("32 bytes")));
    (packet.len() >= HEAD + HOP * usize::from(count)).then_some((at, key, next))
}

fn opens(keys: &KeyRing, now_ms: u64, key: &[u8; 32]) -> bool {
    keys.onion_secrets(now_ms).iter().any(|secret| secret.public() == *key)
}
