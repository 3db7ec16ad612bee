//! Signed records. A node signs three kinds: its card, its link state and its broadcasts.
//!
//! A record travels as the exact bytes that its author signed. So any node can pass the record on, and the receiver can
//! verify it. [`SignedRecord::open`] is the only way from bytes to a [`Record`], so the rest of the mesh only handles
//! verified records.

use std::net::SocketAddr;
use std::sync::Arc;

use kith_base::text::address::is_host;
use kith_base::wire::bounded::{Blob, List, Text};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::ip_scope::is_public;
use super::{NodeId, Ver};

/// Maximum length of a label, bytes of UTF-8.
pub const LABEL_BYTES_MAX: usize = 64;
pub const ADDRS_MAX: usize = 8;
pub const HOSTS_MAX: usize = 2;
/// Maximum number of bytes of keys on a card.
pub const CARD_KEYS_BYTES_MAX: usize = 512;
/// Maximum length of the text of a ping or shout, bytes of UTF-8.
pub const CAST_BYTES_MAX: usize = 16 * 1024;
pub const LINKS_MAX: usize = 1024;
/// Maximum number of lost links that one link state names.
pub const LOST_MAX: usize = 64;
/// Maximum number of bytes of one record's body: 1,024 links of at most 48 bytes, 64 lost links of 32 bytes, and a
/// margin.
pub const RECORD_BYTES_MAX: usize = 56 * 1024;
/// Maximum number of bytes of the body of a [`SignedCard`]: every field at its longest, and a margin.
pub const CARD_BYTES_MAX: usize = 2 * 1024;
/// Highest epoch accepted. Without this limit, an epoch could be the highest possible number, and no later boot could
/// have a higher one.
pub const EPOCH_MAX: u64 = 1 << 53;

/// The key of the tag with the node's version of kith.
pub const VERSION_TAG: &str = "v";
/// The key of the tag that names a node's member list and its digest.
pub const LIST_TAG: &str = "list";
/// The key of the tags that name a host at which the node can be dialled, as `host:port`.
pub const HOST_TAG: &str = "host";
/// The key of the tag with the port that the node listens on. Such a node follows introductions.
pub const PORT_TAG: &str = "port";
/// The key of the tag that says when the card was signed, in Unix seconds.
pub const SIGNED_TAG: &str = "at";
/// The node carries streams between other nodes.
pub const CARRIES: &str = "carries";
/// The node has a new key at each start.
pub const TEMPORARY: &str = "temporary";
pub const LOW_POWER: &str = "low-power";

/// A node's description of itself. The default is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Card {
    /// Ed25519 public key, 32 bytes. The node's id is computed from this key, so the card does not contain the id.
    pub key: [u8; 32],
    pub network: Text<64>,
    /// Version of the card; a newer card replaces an older one.
    pub ver: Ver,
    /// Name for people; never proof of identity.
    pub label: Text<LABEL_BYTES_MAX>,
    /// Addresses where the node can be dialled, best first.
    pub addrs: List<SocketAddr, ADDRS_MAX>,
    /// Whether the node volunteers to pass on letters of other nodes.
    pub relay: bool,
    /// Whether the node keeps letters for nodes that are away.
    pub mailbox: bool,
    /// Onion and mail keys, opaque to the mesh.
    pub keys: Blob<CARD_KEYS_BYTES_MAX>,
    /// Words separated by spaces. Some name a mode, such as [`CARRIES`], and others have the form
    /// `key=value`. [`super::tags`] reads the user's tags.
    pub tags: Text<1024>,
    /// When the node said goodbye, unix milliseconds; none if it has not said goodbye.
    pub leaving_ms: Option<u64>,
}

impl Card {
    pub fn id(&self) -> NodeId {
        NodeId::of_key(&self.key)
    }

    /// The value of the tag `key=value`.
    pub fn tag(&self, key: &str) -> Option<&str> {
        self.tags.split(' ').find_map(|tag| tag_value(tag, key))
    }

    /// The valid host names at which the node can be dialled, as `host:port`.
    pub fn hosts(&self) -> impl Iterator<Item = &str> {
        let hosts = self.tags.split(' ').filter_map(|tag| tag_value(tag, HOST_TAG));
        hosts.take(HOSTS_MAX).filter(|host| is_host(host))
    }

    /// Whether the node names a host or a public address.
    pub fn is_reachable_from_afar(&self) -> bool {
        self.hosts().next().is_some() || self.addrs.iter().any(|addr| is_public(addr.ip()))
    }

    /// The port that the node listens on. Unlike its addresses, this is known before its first link.
    pub fn port(&self) -> Option<u16> {
        self.tag(PORT_TAG)?.parse().ok()
    }

    /// When the card was signed, in Unix milliseconds by the node's clock. For a card that does not say, this is the
    /// time of the node's goodbye or start.
    pub fn signed_ms(&self) -> u64 {
        let signed_s = self.tag(SIGNED_TAG).and_then(|at| at.parse::<u64>().ok());
        let signed_ms = signed_s.map(|at| at.saturating_mul(1000));
        self.leaving_ms.or(signed_ms).unwrap_or(self.ver.epoch)
    }

    /// Whether two cards of one boot differ only in when they were signed.
    pub fn says_the_same_as(&self, other: &Card) -> bool {
        fn tags(card: &Card) -> impl Iterator<Item = &str> {
            card.tags.split(' ').filter(|tag| tag_value(tag, SIGNED_TAG).is_none())
        }
        let resigned = Card { ver: self.ver, tags: self.tags.clone(), ..other.clone() };
        *self == resigned && self.ver.epoch == other.ver.epoch && tags(self).eq(tags(other))
    }

    /// Whether the node is in low-power mode. A link saves power if either end is. While a new card
    /// is on its way the ends may disagree, which only costs heartbeats.
    pub fn is_low_power(&self) -> bool {
        self.has_word(LOW_POWER)
    }

    /// Whether the card's tags have this word.
    pub fn has_word(&self, word: &str) -> bool {
        // The search is much faster than the split, and settles most calls for a word that is absent.
        self.tags.contains(word) && self.tags.split(' ').any(|tag| tag == word)
    }
}

/// Whether a version of kith, such as `0.6.0`, speaks protocol 1 and so cannot connect to this one.
pub fn is_outdated(version: &str) -> bool {
    let minor = version.strip_prefix("0.").and_then(|rest| rest.split('.').next()?.parse().ok());
    minor.is_some_and(|minor: u32| minor < 7)
}

fn tag_value<'a>(tag: &'a str, key: &str) -> Option<&'a str> {
    tag.strip_prefix(key)?.strip_prefix('=')
}

/// Which end dialled a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Direction {
    /// Dialled by the node that lists the link.
    Out,
    /// Dialled by the peer.
    In,
}

/// One link as one of its ends reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkEntry {
    pub peer: NodeId,
    /// Which end dialled, seen from the reporting end.
    pub dir: Direction,
    /// Estimated round-trip time, microseconds; 0 means not measured yet.
    pub rtt_us: u32,
    /// When the link came up, in seconds since the reporting node started.
    pub since_s: u32,
}

/// A node's list of its own links.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkState {
    /// The node that has these links.
    pub id: NodeId,
    /// Version of the link state; a newer one replaces an older one.
    pub ver: Ver,
    pub slots_free: u16,
    /// Maximum number of links that the node accepts.
    pub degree_max: u16,
    /// The node's links, ordered by peer id, each peer once.
    pub links: List<LinkEntry, LINKS_MAX>,
    /// Peers whose link broke or fell silent lately. Links that were closed on purpose do not count. A peer that is
    /// also in `links` is overdue: it does not answer, but is not given up yet.
    pub lost: List<NodeId, LOST_MAX>,
}

impl LinkState {
    /// The peers that the node is about to give up.
    pub fn overdue(&self) -> impl Iterator<Item = NodeId> {
        self.lost.iter().copied().filter(|peer| self.lists(peer).is_some())
    }

    pub fn lists(&self, peer: &NodeId) -> Option<&LinkEntry> {
        self.links.get(usize::from(self.place_of(peer)?))
    }

    /// The index of the entry for the link with this peer.
    pub fn place_of(&self, peer: &NodeId) -> Option<u16> {
        let at = self.links.binary_search_by(|l| l.peer.cmp(peer)).ok()?;
        u16::try_from(at).ok()
    }
}

/// A text for every node of the network: a ping or a shout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Broadcast {
    /// The author.
    pub id: NodeId,
    /// The version. It rises with every broadcast of the node.
    pub ver: Ver,
    /// Whether this is a shout by a person. Otherwise it is a periodic ping.
    pub shout: bool,
    pub text: Text<CAST_BYTES_MAX>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum RecordKind {
    Card,
    Links,
    /// A [`Broadcast`]. Broadcasts are not part of the graph.
    Cast,
}

impl RecordKind {
    /// The name of the kind in the signed bytes. So a signature for one kind is not valid for another kind.
    fn purpose(self) -> &'static str {
        match self {
            RecordKind::Card => "card",
            RecordKind::Links => "links",
            RecordKind::Cast => "cast",
        }
    }
}

/// A record as it travels: its body and the author's signature over it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedRecord {
    pub kind: RecordKind,
    /// Public key of the author, 32 bytes.
    pub key: [u8; 32],
    /// Postcard encoding of the [`Card`], [`LinkState`] or [`Broadcast`].
    pub body: Blob<RECORD_BYTES_MAX>,
    /// Ed25519 signature, 64 bytes.
    pub sig: Blob<64>,
}

/// A signed card. Its size limit is smaller than that of a [`SignedRecord`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedCard {
    /// Public key of the author, 32 bytes.
    pub key: [u8; 32],
    /// Postcard encoding of the [`Card`].
    pub body: Blob<CARD_BYTES_MAX>,
    /// Ed25519 signature, 64 bytes.
    pub sig: Blob<64>,
}

impl SignedCard {
    /// The signed card in `record`; none if the record is not a card, or is too long.
    pub fn of(record: &Record) -> Option<SignedCard> {
        let signed = record.signed();
        let body =
            Blob::new(signed.body.to_vec()).ok().filter(|_| signed.kind == RecordKind::Card)?;
        Some(SignedCard { key: signed.key, body, sig: signed.sig.clone() })
    }

    /// The same card as a [`SignedRecord`]. Its signature must still be verified by [`SignedRecord::open`].
    pub fn into_signed(self) -> SignedRecord {
        let body = Blob::new(self.body.to_vec()).expect("a card's bound is below any record's");
        SignedRecord { kind: RecordKind::Card, key: self.key, body, sig: self.sig }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, derive_more::From)]
pub enum RecordBody {
    /// A node's card. All views of the graph share its memory.
    #[from(Card)]
    Card(Arc<Card>),
    Links(LinkState),
    /// A text for every node.
    Cast(Broadcast),
}

impl RecordBody {
    fn id_and_ver(&self) -> (NodeId, Ver) {
        match self {
            RecordBody::Card(card) => (card.id(), card.ver),
            RecordBody::Links(links) => (links.id, links.ver),
            RecordBody::Cast(cast) => (cast.id, cast.ver),
        }
    }
}

/// A record whose signature, author and form were verified. Clones share its memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record(Arc<VerifiedRecord>);

#[derive(Debug, PartialEq, Eq)]
struct VerifiedRecord {
    id: NodeId,
    ver: Ver,
    body: RecordBody,
    signed: Arc<SignedRecord>,
    hash: u64,
}

/// Why a record was refused. A refused record changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadRecord {
    /// The signature does not fit the key and the body.
    #[error("invalid signature")]
    Signature,
    /// The body cannot be read.
    #[error("the body is malformed")]
    Body,
    /// The signer is not the node that the body is about.
    #[error("it describes a node other than its signer")]
    Author,
    /// The epoch is beyond [`EPOCH_MAX`].
    #[error("its epoch is too far in the future")]
    Epoch,
    /// The links are out of order, one peer is listed twice, or a link leads to the author itself.
    #[error("its links are unsorted, duplicated or point to itself")]
    Links,
}

/// Signs and verifies messages: with Ed25519 in the daemon, with something cheap in the simulator.
pub trait Crypto {
    /// The node's own public key, 32 bytes. Signatures by [`Crypto::sign`] fit this key.
    fn key(&self) -> [u8; 32];
    /// Signs `message` with the node's own key; 64 bytes.
    fn sign(&self, message: &[u8]) -> [u8; 64];
    /// Whether `sig` is a signature of `message` by the holder of `key`.
    fn verify(&self, key: &[u8; 32], message: &[u8], sig: &[u8]) -> bool;
    /// Verifies a record. The simulator replaces this method by one that remembers results, because many simulated
    /// nodes verify the same record.
    fn open(&self, signed: &Arc<SignedRecord>) -> Result<Record, BadRecord> {
        signed.open(self)
    }
}

/// The bytes that a signature covers: `"kith1/" ‖ purpose ‖ 0x00 ‖ bytes`.
pub fn domain_separated(purpose: &str, bytes: &[u8]) -> Vec<u8> {
    [b"kith1/", purpose.as_bytes(), &[0], bytes].concat()
}

/// Approximate number of bytes that a record has on the wire besides its body.
const AROUND_BODY: usize = 128;

impl SignedRecord {
    /// Approximate size of the record on the wire, bytes.
    pub fn size(&self) -> usize {
        self.body.len() + AROUND_BODY
    }

    /// How many tokens of a rate limit the record uses. A long link state costs more to verify and to store than a
    /// short one.
    pub fn cost(&self) -> u32 {
        1 + u32::try_from(self.body.len() / 4096).unwrap_or(u32::MAX - 1)
    }

    /// Reads the version from the body, without verifying the signature. None if the body cannot be read.
    pub fn claimed_ver(&self) -> Option<Ver> {
        let key_and_network = |body| postcard::take_from_bytes::<([u8; 32], Text<64>, Ver)>(body);
        let id = |body| postcard::take_from_bytes::<(NodeId, Ver)>(body);
        match self.kind {
            RecordKind::Card => key_and_network(&self.body).ok().map(|((.., ver), _)| ver),
            RecordKind::Links | RecordKind::Cast => id(&self.body).ok().map(|((_, ver), _)| ver),
        }
    }

    /// Verifies signature, author and form. The caller must drop and count a record that fails.
    pub fn open<C: Crypto + ?Sized>(self: &Arc<Self>, crypto: &C) -> Result<Record, BadRecord> {
        let message = domain_separated(self.kind.purpose(), &self.body);
        if !crypto.verify(&self.key, &message, &self.sig) {
            return Err(BadRecord::Signature);
        }
        let body = match self.kind {
            RecordKind::Card => parse::<Card>(&self.body)?.into(),
            RecordKind::Links => RecordBody::Links(parse(&self.body)?),
            RecordKind::Cast => RecordBody::Cast(parse(&self.body)?),
        };
        let (id, ver) = body.id_and_ver();
        if id != NodeId::of_key(&self.key) {
            return Err(BadRecord::Author);
        }
        if ver.epoch > EPOCH_MAX {
            return Err(BadRecord::Epoch);
        }
        if let RecordBody::Links(state) = &body {
            let ordered = state.links.windows(2).all(|w| w[0].peer < w[1].peer);
            if !ordered || state.links.iter().any(|l| l.peer == id) {
                return Err(BadRecord::Links);
            }
        }
        Ok(Record::new(id, ver, body, self.clone()))
    }
}

/// Decodes a record's body. Extra bytes at the end are an error.
fn parse<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, BadRecord> {
    postcard::from_bytes_exact(bytes).map_err(|_| BadRecord::Body)
}

impl Record {
    /// Signs `body` with the node's own key.
    pub fn sign(body: RecordBody, crypto: &dyn Crypto) -> Record {
        let (kind, bytes) = match &body {
            RecordBody::Card(card) => (RecordKind::Card, postcard::to_vec(&**card)),
            RecordBody::Links(links) => (RecordKind::Links, postcard::to_vec(links)),
            RecordBody::Cast(cast) => (RecordKind::Cast, postcard::to_vec(cast)),
        };
        let (id, ver) = body.id_and_ver();
        let bytes = bytes.expect("a record of bounded lists always encodes");
        let sig = crypto.sign(&domain_separated(kind.purpose(), &bytes));
        let signed = SignedRecord {
            kind,
            key: crypto.key(),
            body: Blob::new(bytes).expect("1,024 links of at most 48 bytes fit the bound"),
            sig: Blob::new(sig.to_vec()).expect("a signature is 64 bytes"),
        };
        Record::new(id, ver, body, Arc::new(signed))
    }

    fn new(id: NodeId, ver: Ver, body: RecordBody, signed: Arc<SignedRecord>) -> Record {
        let hash = hash(&id, signed.kind, ver);
        Record(Arc::new(VerifiedRecord { id, ver, body, signed, hash }))
    }

    /// The id of the record's author.
    pub fn id(&self) -> NodeId {
        self.0.id
    }

    pub fn ver(&self) -> Ver {
        self.0.ver
    }

    pub fn kind(&self) -> RecordKind {
        self.0.signed.kind
    }

    pub fn body(&self) -> &RecordBody {
        &self.0.body
    }

    pub fn card(&self) -> Option<&Arc<Card>> {
        match &self.0.body {
            RecordBody::Card(card) => Some(card),
            _ => None,
        }
    }

    /// The link state, if this record is a link state.
    pub fn links(&self) -> Option<&LinkState> {
        match &self.0.body {
            RecordBody::Links(links) => Some(links),
            _ => None,
        }
    }

    /// The ping or shout, if this record is one.
    pub fn broadcast(&self) -> Option<&Broadcast> {
        match &self.0.body {
            RecordBody::Cast(broadcast) => Some(broadcast),
            _ => None,
        }
    }

    /// The record as its author signed it, to be sent to other nodes.
    pub fn signed(&self) -> &Arc<SignedRecord> {
        &self.0.signed
    }

    /// A hash of author, kind and version. The digests of a graph are made of these hashes.
    pub fn hash(&self) -> u64 {
        self.0.hash
    }
}

/// The first 8 bytes of SHA-256 over id, kind and version.
fn hash(id: &NodeId, kind: RecordKind, ver: Ver) -> u64 {
    let mut sha = Sha256::new();
    sha.update(id.0);
    sha.update(kind.purpose());
    sha.update(ver.epoch.to_le_bytes());
    sha.update(ver.seq.to_le_bytes());
    let digest = sha.finalize();
    u64::from_le_bytes(digest[..8].try_into().expect("SHA-256 gives 32 bytes"))
}
