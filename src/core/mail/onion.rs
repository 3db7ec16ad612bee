//! Onion packets: each hop peels one layer and learns the next hop, nothing else.
//!
//! The format is Sphinx, from the library `sphinx-packet`. Packets are accepted only in two sizes,
//! one version and one valid form, and no bytes cause a panic.
//!
//! ```text
//! packet  = header 348 bytes ‖ payload 2,048 or 16,384 bytes
//! header  = X25519 point 32 ‖ MAC 16 ‖ five encrypted slots of 60 bytes
//! payload = 16 zero bytes ‖ text ‖ 1 ‖ zeros, encrypted once for each hop
//! ```
//!
//! The MAC covers the header only. If the payload was changed on the way, relays still forward the packet, but the last
//! hop cannot open it. Each layer mixes the whole payload, so nobody can change a chosen part of the text.

use chacha20::ChaCha20Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use curve25519_dalek::montgomery::MontgomeryPoint;
use kith_mesh::NodeId;
use sphinx_packet::constants::{NODE_ADDRESS_LENGTH, PAYLOAD_KEY_SEED_SIZE};
use sphinx_packet::header::HEADER_SIZE;
use sphinx_packet::header::delays::Delay;
use sphinx_packet::payload::{PAYLOAD_OVERHEAD_SIZE, Payload};
use sphinx_packet::route::{Destination, DestinationAddressBytes, Node, NodeAddressBytes};
use sphinx_packet::surb::{SURB, SURBMaterial, SurbReplyRecovery};
use sphinx_packet::version::{SINGLE_SEED_SURB_VERSION, Version};
use sphinx_packet::{ProcessedPacketData, SphinxPacket, SphinxPacketBuilder};
use x25519_dalek::{PublicKey, StaticSecret};
use zeroize::Zeroizing;

/// Maximum number of hops of a packet: four relays and the reader.
pub const HOPS_MAX: usize = sphinx_packet::constants::MAX_PATH_LENGTH;
/// Length of a reply block, bytes: a header, the id of the first hop and the key seed of the last hop.
pub const BLOCK_BYTES: usize = HEADER_SIZE + NODE_ADDRESS_LENGTH + PAYLOAD_KEY_SEED_SIZE;

/// The only version of packets that is made or accepted. The library also accepts older versions, in which a sender can
/// mark its packets so that a relay recognizes them.
const VERSION: Version = SINGLE_SEED_SURB_VERSION;
/// The mark of a packet that is no reply.
const NO_MARK: [u8; 16] = [0; 16];

/// The size of a packet. There are only two sizes, so that the length of a packet reveals little.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PacketSize {
    /// 2 KiB of payload: short texts and receipts.
    Small,
    /// 16 KiB of payload: long texts and fragments.
    Large,
}

impl PacketSize {
    /// Both sizes, the smaller first.
    pub const ALL: [PacketSize; 2] = [PacketSize::Small, PacketSize::Large];

    pub const fn payload_bytes(self) -> usize {
        match self {
            PacketSize::Small => 2 * 1024,
            PacketSize::Large => 16 * 1024,
        }
    }

    /// Length of the whole packet, header and payload, bytes. It is the same at every hop.
    pub const fn packet_bytes(self) -> usize {
        HEADER_SIZE + self.payload_bytes()
    }

    /// Maximum length of a text in the packet, bytes.
    pub const fn room(self) -> usize {
        self.payload_bytes() - PAYLOAD_OVERHEAD_SIZE
    }

    /// The size of a packet of `len` bytes; None if no packet has that length.
    pub fn of_packet(len: usize) -> Option<PacketSize> {
        PacketSize::ALL.into_iter().find(|size| size.packet_bytes() == len)
    }

    /// The smallest size for a text of `len` bytes; None if the text must be split.
    pub fn for_text(len: usize) -> Option<PacketSize> {
        PacketSize::ALL.into_iter().find(|size| len <= size.room())
    }
}

/// A node's secret onion key, X25519; wiped from memory when dropped.
#[derive(Clone, derive_more::Debug)]
#[debug("OnionSecret")]
pub struct OnionSecret {
    secret: StaticSecret,
    public: [u8; 32],
}

impl OnionSecret {
    /// The key derived from `seed`, which must be as secret as the key.
    pub fn from_seed(seed: &[u8; 32]) -> OnionSecret {
        let secret = secret_from(seed);
        OnionSecret { public: PublicKey::from(&secret).to_bytes(), secret }
    }

    /// The public key, which others wrap packets for.
    pub fn public(&self) -> [u8; 32] {
        self.public
    }
}

/// A hop of a route: a relay, or the node where the route ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OnionHop {
    /// The node's id, which the previous hop learns.
    pub id: NodeId,
    /// The node's public onion key, X25519, 32 bytes.
    pub key: [u8; 32],
}

/// Why a packet or reply block could not be made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WrapError {
    /// The route has no hop, or more than [`HOPS_MAX`].
    #[error("a route must have 1 to {HOPS_MAX} hops, not {0}")]
    Hops(usize),
    #[error("{len} bytes exceed the packet's capacity of {room}")]
    TooLong { len: usize, room: usize },
    /// The mark of a reply block is zero. Zero is reserved for packets that are not replies.
    #[error("the mark of a reply block must not be zero")]
    ZeroMark,
    /// The bytes are not a reply block.
    #[error("invalid reply block")]
    Block,
    /// The library could not build the packet, although it passed all checks here.
    #[error("the packet could not be built")]
    Library,
}

/// Why a packet could not be peeled. Such a packet is dropped and counted, and gets no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeelError {
    /// The packet's length is not one of the two sizes.
    #[error("invalid packet length: {0} bytes")]
    Size(usize),
    /// The packet was not made for any of our keys, or its header was changed.
    #[error("the MAC matches none of this node's keys")]
    Mac,
    /// The packet was made wrongly, or its payload was changed on the way.
    #[error("the packet is malformed")]
    Malformed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the reply was modified, or belongs to another reply block")]
pub struct ReplyError;

/// A packet without its outer layer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peeled {
    /// Identifies the packet, so that a replay is noticed: at one hop, all copies of a packet have the same tag, even
    /// if the payload was changed. Half of the library's tag is enough, because a sender gains nothing from two packets
    /// with the same tag.
    pub tag: [u8; 16],
    /// The index of the secret that peeled the packet.
    pub key: usize,
    pub to: NextStop,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextStop {
    Next {
        id: NodeId,
        /// The packet for the next hop. Its length has not changed.
        packet: Vec<u8>,
    },
    Us {
        /// The packet's text, at most [`PacketSize::room`] bytes.
        text: Vec<u8>,
    },
    /// The packet is for this node, and is a reply that was sent with a reply block.
    Reply {
        /// The mark of the reply block. It may be unknown, because anybody can send a reply with an invented mark.
        mark: [u8; 16],
        /// The sealed reply, which [`ReplyKey::open`] opens.
        sealed: Vec<u8>,
    },
}

/// Makes a packet of exactly [`PacketSize::packet_bytes`]. The last hop of `route` gets the text.
///
/// The keys of all layers are derived from `seed`, which must be secret and new for every packet.
pub fn wrap(
    text: &[u8],
    size: PacketSize,
    route: &[OnionHop],
    seed: &[u8; 32],
) -> Result<Vec<u8>, WrapError> {
    check_hops(route)?;
    fits(text, size)?;
    let packet = SphinxPacketBuilder::new()
        .with_version(VERSION)
        .with_payload_size(size.payload_bytes())
        .with_initial_secret(&secret_from(seed))
        .build_packet(text, &nodes(route), &destination(NO_MARK), &no_delays(route));
    Ok(bytes_of(&packet.map_err(|_| WrapError::Library)?))
}

/// Peels one layer of a packet. Tries `secrets` in order; each secret that does not fit costs an X25519 key agreement.
///
/// No content of `packet` causes a panic.
pub fn peel(packet: &[u8], secrets: &[&OnionSecret]) -> Result<Peeled, PeelError> {
    let size = PacketSize::of_packet(packet.len()).ok_or(PeelError::Size(packet.len()))?;
    let packet = SphinxPacket::from_bytes(packet).map_err(|_| PeelError::Malformed)?;
    check_point(&packet.header.shared_secret)?;
    let fitting = secrets.iter().enumerate().find_map(|(key, ours)| {
        let shared = packet.header.compute_expanded_shared_secret(&ours.secret);
        packet.header.ensure_header_integrity(&shared).is_ok().then_some((key, shared))
    });
    let (key, shared) = fitting.ok_or(PeelError::Mac)?;
    // The MAC only proves that the sender knew our public key; the slots may still be hostile.
    let opened = packet.process_with_expanded_secret(&shared).map_err(|_| PeelError::Malformed)?;
    if opened.version != VERSION {
        return Err(PeelError::Malformed);
    }
    let to = match opened.data {
        ProcessedPacketData::ForwardHop { next_hop_packet, next_hop_address, delay: _ } => {
            let id = NodeId(next_hop_address.to_bytes());
            NextStop::Next { id, packet: bytes_of(&next_hop_packet) }
        }
        ProcessedPacketData::FinalHop { identifier: NO_MARK, payload, .. } => {
            let text = payload.recover_plaintext().map_err(|_| PeelError::Malformed)?;
            debug_assert!(text.len() <= size.room());
            NextStop::Us { text }
        }
        ProcessedPacketData::FinalHop { identifier, payload, .. } => {
            NextStop::Reply { mark: identifier, sealed: payload.into_bytes() }
        }
    };
    Ok(Peeled { tag: std::array::from_fn(|at| shared.replay_tag()[at]), key, to })
}

/// Refuses the points that the library accepts, but that no honest sender makes.
fn check_point(point: &PublicKey) -> Result<(), PeelError> {
    // X25519 ignores the highest bit, so this would be a second form of the same packet.
    if point.as_bytes()[31] & 0x80 != 0 {
        return Err(PeelError::Malformed);
    }
    // A point of small order gives the same shared secret with every node, so its MAC would need
    // no knowledge of our key.
    let eight = [true, false, false, false].into_iter();
    if MontgomeryPoint(point.to_bytes()).mul_bits_be(eight).to_bytes() == [0; 32] {
        return Err(PeelError::Mac);
    }
    Ok(())
}

/// The key that opens the reply to one reply block; wiped from memory when dropped.
#[derive(Clone, derive_more::Debug)]
#[debug("ReplyKey")]
pub struct ReplyKey(SurbReplyRecovery);

impl ReplyKey {
    /// The mark of the reply block. The reply has the same mark, so that its key can be found.
    pub fn mark(&self) -> [u8; 16] {
        *self.0.identifier()
    }

    /// Opens a reply ([`NextStop::Reply`]) and returns its text, at most [`PacketSize::room`] bytes.
    ///
    /// Everybody who has the reply block can write a reply, so the text does not prove who sent it. If the route of the
    /// block has only one hop, its maker, then peeling has already decrypted the reply. Any [`ReplyKey`] opens such a
    /// reply, so only the mark tells which block it belongs to.
    pub fn open(&self, sealed: &[u8]) -> Result<Vec<u8>, ReplyError> {
        if !PacketSize::ALL.iter().any(|size| size.payload_bytes() == sealed.len()) {
            return Err(ReplyError);
        }
        let payload = Payload::from_bytes(sealed).map_err(|_| ReplyError)?;
        self.0.recover_plaintext(payload).map_err(|_| ReplyError)
    }
}

/// Makes a reply block of [`BLOCK_BYTES`]. Its holder can send one text along `route`, which ends with the maker of the
/// block. The holder learns only the first hop of the route.
///
/// `mark` must not be zero and should be random: the maker finds the [`ReplyKey`] by it. `seed` must be secret and new
/// for every block. A block works once: a second packet made with the same block has the same tags as the first, so
/// relays drop it as a replay.
pub fn reply_block(
    route: &[OnionHop],
    mark: [u8; 16],
    seed: &[u8; 32],
) -> Result<(Vec<u8>, ReplyKey), WrapError> {
    check_hops(route)?;
    if mark == NO_MARK {
        return Err(WrapError::ZeroMark);
    }
    let material = SURBMaterial::new(nodes(route), no_delays(route), destination(mark), VERSION);
    let (block, key) =
        SURB::new_recoverable(secret_from(seed), material).map_err(|_| WrapError::Library)?;
    Ok((block.to_bytes(), ReplyKey(key)))
}

/// Makes a packet with `text` from a reply block. Returns the first hop and the packet for that hop.
///
/// A malformed block gives [`WrapError::Block`] or a packet that the first hop drops.
pub fn reply(block: &[u8], text: &[u8], size: PacketSize) -> Result<(NodeId, Vec<u8>), WrapError> {
    fits(text, size)?;
    // The library also accepts the longer blocks of an older version.
    if block.len() != BLOCK_BYTES {
        return Err(WrapError::Block);
    }
    let block = SURB::from_bytes(block).map_err(|_| WrapError::Block)?;
    let (packet, first) =
        block.use_surb(text, size.payload_bytes()).map_err(|_| WrapError::Library)?;
    Ok((NodeId(first.to_bytes()), bytes_of(&packet)))
}

fn fits(text: &[u8], size: PacketSize) -> Result<(), WrapError> {
    let (len, room) = (text.len(), size.room());
    if len > room { Err(WrapError::TooLong { len, room }) } else { Ok(()) }
}

fn check_hops(route: &[OnionHop]) -> Result<(), WrapError> {
    if (1..=HOPS_MAX).contains(&route.len()) { Ok(()) } else { Err(WrapError::Hops(route.len())) }
}

fn secret_from(seed: &[u8; 32]) -> StaticSecret {
    let mut bytes = Zeroizing::new([0; 32]);
    ChaCha20Rng::from_seed(*seed).fill_bytes(&mut *bytes);
    StaticSecret::from(*bytes)
}

fn nodes(route: &[OnionHop]) -> Vec<Node> {
    let node = |hop: &OnionHop| Node::new(NodeAddressBytes::from_bytes(hop.id.0), hop.key.into());
    route.iter().map(node).collect()
}

/// The delays are those of a mix network. Our relays forward each packet at once.
fn no_delays(route: &[OnionHop]) -> Vec<Delay> {
    vec![Delay::new_from_nanos(0); route.len()]
}

/// The last hop is itself the destination, which therefore needs no address.
fn destination(mark: [u8; 16]) -> Destination {
    Destination::new(DestinationAddressBytes::from_bytes([0; 32]), mark)
}

/// Encodes a packet. The library's own function copies byte by byte.
fn bytes_of(packet: &SphinxPacket) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(packet.len());
    bytes.extend_from_slice(&packet.header.to_bytes());
    bytes.extend_from_slice(packet.payload.as_bytes());
    bytes
}
