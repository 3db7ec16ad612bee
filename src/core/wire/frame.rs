//! Frames: a big-endian u32 length, one byte of kind, and a payload.
//!
//! The length counts kind and payload. It is checked before memory is allocated. The limit is 4 KiB until the peer is
//! authenticated, and 64 KiB and a few bytes afterwards.
//!
//! A frame of an unknown kind, or an unknown message of a known kind, is skipped. So a later
//! release can add one without a new protocol.
//!
//! Three kinds have no postcard payload. Kind 7 is a block of a file: a request (8 bytes, big-endian), an offset (4
//! bytes, big-endian) and the bytes as they are on the disk, so that they need not be copied. Kind 8 is a mail packet:
//! a number (4 bytes, big-endian) and an onion of one of two lengths. Kind 11 is bytes of a stream: its number (4
//! bytes, big-endian) and the bytes.

use bytes::{BufMut, Bytes};
use kith_base::wire::PAYLOAD_BYTES_MAX;
use kith_base::wire::bounded::List;
use kith_folders::frame::FolderFrame;
use kith_mail::frame::MailFrame;
use kith_mail::onion::PacketSize;
use kith_members::frame::{MemberFrame, Summary};
use kith_mesh::gossip::{Gossip, HeartbeatMessage};
use kith_mesh::peers::{AddressFrame, CloseReason};
use kith_mesh::record::SignedRecord;
use kith_mesh::shouts::ShoutMessage;
use kith_pieces::BLOCK_BYTES;
use kith_pieces::frame::PieceFrame;
use kith_streams::{StreamFrame, StreamId};
use postcard::DeserializerError;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::wire::compression::CompressedFrame;

/// Bytes of the length in front of a frame.
pub const LENGTH_BYTES: usize = 4;
/// Bytes of length and kind.
pub const HEADER_BYTES: usize = LENGTH_BYTES + 1;
/// Bytes of the request and the offset, which follow the kind in the frame of a block.
pub const GIVE_BYTES: usize = 12;
/// Bytes of the stream's number, which follows the kind in a frame with bytes of a stream.
pub const STREAM_BYTES: usize = 4;
/// Maximum length of a frame (kind and payload) once the peer is authenticated.
pub const LINK_BYTES_MAX: usize = 1 + GIVE_BYTES + BLOCK_BYTES;
/// Maximum length of a frame (kind and payload) before the peer is authenticated.
pub const UNTRUSTED_BYTES_MAX: usize = 4 * 1024;

/// The first message of each end inside TLS. It proves what the sender knows, and tells nothing to
/// whoever does not know the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Knock {
    /// Proves the network's name and secret.
    pub network: [u8; 32],
    /// Proves the id of the sender's member list, if it has one.
    pub list: Option<[u8; 32]>,
    /// Whether the sender wants to use an invitation. It then has to prove only the list.
    pub joins: bool,
}

/// Follows the knocks. It is empty if the sender does not permit the receiver.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// Round trip that the dialing end measured while connecting, microseconds; 0 from the accepting end.
    pub rtt_us: u32,
    /// The sender's card; its author must be the node that TLS has authenticated.
    pub card: Option<SignedRecord>,
    /// What the sender has of the member list, if both ends have proven the same one.
    pub summary: Option<Summary>,
}

/// The last message that an end sends before it closes the link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ByeFrame {
    pub why: CloseReason,
    /// Cards of other nodes to connect to, if the sender has no room for more links.
    pub cards: List<SignedRecord, 32>,
}

impl ByeFrame {
    /// Gives the reason, and names no other node.
    pub fn without_cards(why: CloseReason) -> ByeFrame {
        ByeFrame { why, cards: List::default() }
    }
}

/// All messages on a link, except blocks ([`BlockHeader`]) and bytes of streams ([`stream_data_head`]).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame {
    Knock(Knock),
    /// Introduces the sender.
    Hello(Box<Hello>),
    /// The dialing end confirms the link. Between its [`Frame::Hello`] and this frame, it may only send [`Frame::Bye`].
    Ready,
    Bye(ByeFrame),
    Beat(HeartbeatMessage),
    /// Records, digests, pings.
    Gossip(Gossip),
    /// Announcements and requests of pieces.
    Pieces(PieceFrame),
    /// A mail packet of one of the two sizes.
    Packet(OnionPacket),
    /// Messages about stored letters and refused packets.
    Mail(MailFrame),
    Stream(StreamFrame),
    /// Messages with which two nodes find a direct way to each other.
    Address(AddressFrame),
    Folders(FolderFrame),
    /// Messages about the member list.
    Members(MemberFrame),
    Compressed(CompressedFrame),
}

/// An onion and its number. A busy receiver sends the number back to refuse the onion.
#[derive(Clone, PartialEq, Eq, derive_more::Debug)]
#[debug("packet {number} of {} bytes", bytes.len())]
pub struct OnionPacket {
    /// Chosen by the sender.
    pub number: u32,
    /// The onion.
    pub bytes: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockHeader {
    /// The request that the block answers.
    pub request: u64,
    /// The offset of the block's first byte in the requested bytes.
    pub offset: u32,
}

impl BlockHeader {
    /// The beginning of a frame with a block of `bytes` bytes (at most [`BLOCK_BYTES`]): length, kind, request and
    /// offset.
    pub fn head(self, bytes: usize) -> [u8; HEADER_BYTES + GIVE_BYTES] {
        let mut head = [0; HEADER_BYTES + GIVE_BYTES];
        let len = u32::try_from(1 + GIVE_BYTES + bytes).unwrap_or(u32::MAX);
        head[..4].copy_from_slice(&len.to_be_bytes());
        head[4] = GIVE;
        head[5..13].copy_from_slice(&self.request.to_be_bytes());
        head[13..].copy_from_slice(&self.offset.to_be_bytes());
        head
    }

    /// Reads the request and the offset, and returns them with the length of the block, which is never 0. `len`: the
    /// length of the frame (kind and payload).
    pub fn read(bytes: [u8; GIVE_BYTES], len: usize) -> Result<(BlockHeader, usize), FrameError> {
        let (request, offset) = bytes.split_at(8);
        let request = u64::from_be_bytes(request.try_into().expect("8 of 12 bytes"));
        let offset = u32::from_be_bytes(offset.try_into().expect("4 of 12 bytes"));
        match len.checked_sub(1 + GIVE_BYTES) {
            None | Some(0) => Err(FrameError::Malformed(GIVE)),
            Some(bytes) => Ok((BlockHeader { request, offset }, bytes)),
        }
    }
}

/// The beginning of a frame with `bytes` bytes of a stream: length, kind and the stream's number.
pub fn stream_data_head(stream: StreamId, bytes: usize) -> [u8; HEADER_BYTES + STREAM_BYTES] {
    let mut head = [0; HEADER_BYTES + STREAM_BYTES];
    let len = u32::try_from(1 + STREAM_BYTES + bytes).unwrap_or(u32::MAX);
    head[..4].copy_from_slice(&len.to_be_bytes());
    head[4] = STREAM_DATA;
    head[5..].copy_from_slice(&stream.to_be_bytes());
    head
}

/// How many bytes of a stream a frame of this length (kind and payload) holds.
pub fn stream_data_len(len: usize) -> Result<usize, FrameError> {
    len.checked_sub(1 + STREAM_BYTES).ok_or(FrameError::Malformed(STREAM_DATA))
}

/// Whether a frame of this kind holds bytes of a stream.
pub fn is_stream_data(kind: u8) -> bool {
    kind == STREAM_DATA
}

/// Whether a frame of this kind is a block.
pub fn is_block(kind: u8) -> bool {
    kind == GIVE
}

/// The outgoing queues of a link. A frame is sent only when all lanes before its own are empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Heartbeats and control.
    Urgent,
    /// Gossip and packets.
    Normal,
    /// Blocks of files, and the messages with which neighbors compare their records.
    Bulk,
}

/// The settings of `[network.link]` that limit lanes.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct LaneLimits {
    /// Maximum number of bytes queued in the normal lane.
    #[serde(rename = "normal_bytes_max")]
    pub normal: usize,
    /// Maximum number of bytes of blocks in each queue of the bulk lane.
    #[serde(rename = "bulk_bytes_max")]
    pub bulk: usize,
}

/// Why bytes are not a frame. The link is then closed, unless the frame is only unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The length is zero, so the frame has no kind.
    #[error("an empty frame")]
    Empty,
    #[error("a frame of {len} bytes, over the limit of {max}")]
    TooLong {
        /// The announced length.
        len: usize,
        max: usize,
    },
    /// The kind is unknown, or the message of that kind. A later release may have sent it.
    #[error("an unknown frame of kind {0}")]
    Unknown(u8),
    #[error("a malformed frame of kind {0}")]
    Malformed(u8),
}

const HELLO: u8 = 1;
const READY: u8 = 2;
const BYE: u8 = 3;
const BEAT: u8 = 4;
const GOSSIP: u8 = 5;
const PIECES: u8 = 6;
const GIVE: u8 = 7;
const PACKET: u8 = 8;
const MAIL: u8 = 9;
const STREAM: u8 = 10;
const STREAM_DATA: u8 = 11;
const ADDRESS: u8 = 13;
pub(super) const FOLDERS: u8 = 12;
const MEMBERS: u8 = 14;
pub(super) const COMPRESSED: u8 = 15;
const KNOCK: u8 = 16;

/// Bytes of the number in front of a packet, big-endian.
const NUMBER_BYTES: usize = 4;

impl Frame {
    pub fn lane(&self) -> Lane {
        match self {
            Frame::Knock(_) | Frame::Hello(_) | Frame::Ready | Frame::Bye(_) | Frame::Beat(_) => {
                Lane::Urgent
            }
            // Neighbors that compare their records send many records together. In the bulk lane, these records do not
            // delay announcements, which have at most two records. The other messages of a comparison use the same
            // lane, so that they do not overtake the records.
            Frame::Gossip(Gossip::Records(records)) if records.len() > 2 => Lane::Bulk,
            Frame::Gossip(Gossip::Query(frame)) if frame.is_bulky() => Lane::Bulk,
            Frame::Gossip(
                Gossip::Versions { .. }
                | Gossip::Want(_)
                | Gossip::Evened(_)
                | Gossip::Directory(_)
                | Gossip::Shouts(ShoutMessage::Repair { .. }),
            ) => Lane::Bulk,
            Frame::Gossip(_)
            | Frame::Pieces(_)
            | Frame::Packet(_)
            | Frame::Mail(_)
            | Frame::Stream(_)
            | Frame::Members(_)
            | Frame::Folders(_)
            | Frame::Compressed(CompressedFrame::Folders { .. }) => Lane::Normal,
            Frame::Compressed(CompressedFrame::Chunk(_)) => Lane::Bulk,
            Frame::Address(_) => Lane::Urgent,
        }
    }

    /// Whether the frame is forbidden on a relayed link.
    pub fn needs_direct_link(&self) -> bool {
        match self {
            Frame::Gossip(gossip) => gossip.needs_direct_link(),
            frame => matches!(frame, Frame::Packet(_) | Frame::Mail(_)),
        }
    }

    fn kind(&self) -> u8 {
        match self {
            Frame::Knock(_) => KNOCK,
            Frame::Hello(_) => HELLO,
            Frame::Ready => READY,
            Frame::Bye(_) => BYE,
            Frame::Beat(_) => BEAT,
            Frame::Gossip(_) => GOSSIP,
            Frame::Pieces(_) => PIECES,
            Frame::Packet(_) => PACKET,
            Frame::Mail(_) => MAIL,
            Frame::Stream(_) => STREAM,
            Frame::Folders(_) => FOLDERS,
            Frame::Address(_) => ADDRESS,
            Frame::Members(_) => MEMBERS,
            Frame::Compressed(_) => COMPRESSED,
        }
    }
}

/// Encodes a frame, with its length in front. Fails if the frame is too large. No message of the mesh is that large.
pub fn encode(frame: &Frame) -> Result<Bytes, FrameError> {
    let mut buffer = Vec::with_capacity(128);
    buffer.put_u32(0);
    buffer.put_u8(frame.kind());
    let written = match frame {
        Frame::Knock(knock) => postcard::serialize_with_flavor(knock, buffer),
        Frame::Hello(hello) => postcard::serialize_with_flavor(hello, buffer),
        Frame::Ready => Ok(buffer),
        Frame::Bye(bye) => postcard::serialize_with_flavor(bye, buffer),
        Frame::Beat(beat) => postcard::serialize_with_flavor(beat, buffer),
        Frame::Gossip(gossip) => postcard::serialize_with_flavor(gossip, buffer),
        Frame::Pieces(pieces) => postcard::serialize_with_flavor(pieces, buffer),
        Frame::Mail(mail) => postcard::serialize_with_flavor(mail, buffer),
        Frame::Stream(stream) => postcard::serialize_with_flavor(stream, buffer),
        Frame::Folders(folders) => postcard::serialize_with_flavor(folders, buffer),
        Frame::Address(address) => postcard::serialize_with_flavor(address, buffer),
        Frame::Members(members) => postcard::serialize_with_flavor(members, buffer),
        Frame::Compressed(compressed) => postcard::serialize_with_flavor(compressed, buffer),
        Frame::Packet(packet) => {
            buffer.put_u32(packet.number);
            buffer.put_slice(&packet.bytes);
            Ok(buffer)
        }
    };
    let mut buffer = written.map_err(|_| FrameError::Malformed(frame.kind()))?;
    let len = buffer.len() - LENGTH_BYTES;
    let max = PAYLOAD_BYTES_MAX + 1;
    match u32::try_from(len) {
        Ok(short) if len <= max => buffer[..LENGTH_BYTES].copy_from_slice(&short.to_be_bytes()),
        _ => return Err(FrameError::TooLong { len, max }),
    }
    Ok(buffer.into())
}

/// Checks an announced length (of kind and payload) before memory is allocated for it.
pub fn frame_len(header: [u8; LENGTH_BYTES], max: usize) -> Result<usize, FrameError> {
    let len = usize::try_from(u32::from_be_bytes(header)).unwrap_or(usize::MAX);
    match len {
        0 => Err(FrameError::Empty),
        len if len > max => Err(FrameError::TooLong { len, max }),
        len => Ok(len),
    }
}

/// Reads kind and payload. Never panics. Allocates memory only for what the payload contains, not for what it
/// announces.
pub fn decode(frame: &[u8]) -> Result<Frame, FrameError> {
    let (kind, payload) = frame.split_first().ok_or(FrameError::Empty)?;
    match *kind {
        KNOCK => read(*kind, payload).map(Frame::Knock),
        HELLO => read(*kind, payload).map(|hello| Frame::Hello(Box::new(hello))),
        READY if payload.is_empty() => Ok(Frame::Ready),
        READY => Err(FrameError::Malformed(READY)),
        BYE => read(*kind, payload).map(Frame::Bye),
        BEAT => read(*kind, payload).map(Frame::Beat),
        GOSSIP => read(*kind, payload).map(Frame::Gossip),
        PIECES => read(*kind, payload).map(Frame::Pieces),
        PACKET => packet(payload).map(Frame::Packet),
        MAIL => read(*kind, payload).map(Frame::Mail),
        STREAM => read(*kind, payload).map(Frame::Stream),
        FOLDERS => read(*kind, payload).map(Frame::Folders),
        ADDRESS => read(*kind, payload).map(Frame::Address),
        MEMBERS => read(*kind, payload).map(Frame::Members),
        COMPRESSED => read(*kind, payload).map(Frame::Compressed),
        GIVE | STREAM_DATA => Err(FrameError::Malformed(*kind)),
        other => Err(FrameError::Unknown(other)),
    }
}

/// Reads a mail packet. Fails unless its length is one of the two of [`PacketSize`].
fn packet(payload: &[u8]) -> Result<OnionPacket, FrameError> {
    let malformed = FrameError::Malformed(PACKET);
    let (number, bytes) = payload.split_first_chunk::<NUMBER_BYTES>().ok_or(malformed)?;
    PacketSize::of_packet(bytes.len()).ok_or(malformed)?;
    Ok(OnionPacket { number: u32::from_be_bytes(*number), bytes: bytes.to_vec() })
}

pub(super) fn read<T: DeserializeOwned>(kind: u8, payload: &[u8]) -> Result<T, FrameError> {
    match postcard::from_bytes_exact(payload) {
        Ok(value) => Ok(value),
        _ if is_unknown_message::<T>(payload) => Err(FrameError::Unknown(kind)),
        _ => Err(FrameError::Malformed(kind)),
    }
}

/// Whether the payload begins with the number of a variant that `T` does not have. Read alone, the
/// number of a known variant is either a whole message or too short.
fn is_unknown_message<T: DeserializeOwned>(payload: &[u8]) -> bool {
    postcard::take_from_bytes::<u32>(payload).is_ok_and(|(_, fields)| {
        let number = &payload[..payload.len() - fields.len()];
        matches!(postcard::from_bytes::<T>(number), Err(DeserializerError::Custom(_)))
    })
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::sync::Arc;

    use kith_base::wire::FILLING_BYTES;
    use kith_base::wire::bounded::{Blob, Text};
    use kith_folders::entry::{Content, Entry, Kind};
    use kith_folders::layout::Part;
    use kith_folders::{FolderId, Version};
    use kith_mail::frame::KeptLetterFrame;
    use kith_mail::rows::KeptLetter;
    use kith_mesh::gossip::{BUCKETS, BroadcastId, BucketSet, EagerPush, RecordVersions};
    use kith_mesh::record::{RecordKind, SignedCard};
    use kith_mesh::route::{RouteHop, RoutedMessage, RoutedPayload};
    use kith_mesh::{NodeId, Ver};
    use kith_pieces::frame::{FilePart, HeldPieces, Reject};
    use kith_pieces::{FileId, holding};
    use kith_streams::{DATA_BYTES_MAX, StreamTarget};
    use proptest::prelude::*;

    use super::*;

    fn signed(kind: RecordKind) -> SignedRecord {
        let body = Blob::new(vec![1, 2, 3]).expect("fits");
        SignedRecord { kind, key: [9; 32], body, sig: Blob::new(vec![7; 64]).expect("fits") }
    }

    fn folder_frames() -> [FolderFrame; 7] {
        let (folder, path) = (FolderId([5; 16]), Text::new("a/b").expect("fits"));
        let content = Content { bytes: 300_000, hash: [6; 32] };
        let kind = Kind::File { content, executable: true };
        let version =
            Version::default().changed_by(kith_folders::Author::new(&NodeId([3; 32]), 0), 1);
        let entry = Entry { kind, modified_ns: -1, by: Text::default(), version };
        let entries = List::first_of([(path.clone(), entry)]);
        [
            FolderFrame::Join { folder: Some(folder), proof: [1; 32], known: true, writer: None },
            FolderFrame::Gone { folder, why: kith_folders::frame::Absence::Left },
            FolderFrame::Digest { folder, buckets: List::first_of([u64::MAX; 1_024]) },
            FolderFrame::Entries { folder, number: 1, entries },
            FolderFrame::Taken { folder, number: 1 },
            FolderFrame::Ask {
                request: 1 << 63,
                folder,
                parts: List::first_of([(path, content, Part::Piece(2))]),
                urgent: true,
            },
            FolderFrame::Nope { request: 1 << 63, why: Reject::Absent },
        ]
    }

    fn samples() -> Vec<Frame> {
        let (id, ver) = (NodeId([3; 32]), Ver { epoch: 1_800_000_000_000, seq: 9 });
        let card = signed(RecordKind::Card);
        let hello = Hello { rtt_us: 60, card: Some(card), summary: None };
        let knock = Knock { network: [1; 32], list: Some([2; 32]), joins: false };
        let versions = RecordVersions { id, card: ver, links: ver };
        let beats = [
            HeartbeatMessage::Ping { sent_us: 1, rtt_us: 2, root: 3 },
            HeartbeatMessage::Pong { sent_us: 1, root: 3 },
            HeartbeatMessage::Ask { target: id },
            HeartbeatMessage::Answer { target: id, age_ms: Some(5) },
        ];
        let SignedRecord { key, sig, .. } = signed(RecordKind::Card);
        let body = Blob::new(vec![1, 2, 3]).expect("fits");
        let lone_card = SignedCard { key, body, sig };
        let path = List::first_of([RouteHop { node: id, us: 7 }; 3]);
        let gossip = [
            Gossip::Records(List::first_of([Arc::new(signed(RecordKind::Links))])),
            Gossip::Digest(List::first_of([u64::MAX; BUCKETS])),
            Gossip::Versions { buckets: BucketSet::default(), have: List::first_of([versions]) },
            Gossip::Want(List::first_of([(id, RecordKind::Card)])),
            Gossip::Cast(Arc::new(signed(RecordKind::Cast))),
            Gossip::Shouts(ShoutMessage::Repair {
                series: kith_mesh::shouts::SeriesId {
                    author: kith_mesh::NodeId([1; 32]),
                    epoch: 2,
                },
                omitted: None,
                shouts: List::first_of([(3, Arc::new(signed(RecordKind::Cast)))]),
            }),
            Gossip::Push(List::first_of([EagerPush {
                hops: 3,
                signed: signed(RecordKind::Cast).into(),
            }])),
            Gossip::IHave(List::first_of([BroadcastId {
                id: [4; 8],
                kind: RecordKind::Links,
                ver,
            }])),
            Gossip::Graft(List::first_of([BroadcastId {
                id: [4; 8],
                kind: RecordKind::Cast,
                ver,
            }])),
            Gossip::Prune,
            Gossip::Evened(BucketSet::default()),
            Gossip::Route(RoutedMessage::Forward {
                to: id,
                path: path.clone(),
                payload: RoutedPayload::DialBack(lone_card),
            }),
            Gossip::Route(RoutedMessage::Forward {
                to: id,
                path: path.clone(),
                payload: RoutedPayload::Probe { number: 5 },
            }),
            Gossip::Route(RoutedMessage::Answer { number: 5, path, arrived: true }),
        ];
        let mut all = vec![Frame::Knock(knock), Frame::Hello(Box::new(hello)), Frame::Ready];
        all.push(Frame::Bye(ByeFrame {
            why: CloseReason::Full,
            cards: List::first_of([signed(RecordKind::Card)]),
        }));
        all.extend(beats.map(Frame::Beat));
        all.extend(gossip.map(Frame::Gossip));
        let (file, request) = (FileId([4; 32]), 1 << 40);
        let sig = Blob::new(vec![7; 64]).expect("fits");
        let holding =
            holding::SignedHolding { file, key: [9; 32], until_ms: 1_800_000_000_000, sig };
        let bits = Blob::new(vec![0b101]).expect("fits");
        let pieces = [
            PieceFrame::Have {
                file,
                manifest_bytes: 70,
                held: HeldPieces::Some(bits),
                wants: true,
            },
            PieceFrame::More { file, pieces: List::first_of([0, 65_535]) },
            PieceFrame::Ask { request, file, part: FilePart::Piece(7), offset: 0, bytes: 1 << 20 },
            PieceFrame::Nope { request, why: Reject::Busy },
            PieceFrame::Cancel { request },
            PieceFrame::Announce(List::first_of([holding.clone()])),
            PieceFrame::Seek { file },
            PieceFrame::Peer { file, holdings: List::first_of([holding]) },
        ];
        all.extend(pieces.map(Frame::Pieces));
        let bytes = vec![3; PacketSize::Small.packet_bytes()];
        all.push(Frame::Packet(OnionPacket { number: u32::MAX - 1, bytes }));
        let letter = KeptLetter { token: [1; 16], expires_ms: 2, sealed: vec![3; 1000] };
        let mail = [
            MailFrame::Busy { number: 9 },
            MailFrame::AskKeep,
            MailFrame::WillKeep { until_ms: 1_800_000_000_000 },
            MailFrame::Waiting,
            MailFrame::Fetch { but: List::first_of([[1; 16]]) },
            MailFrame::Kept(KeptLetterFrame::of(&letter).expect("fits")),
            MailFrame::NoMore { more: true },
            MailFrame::Fetched { tokens: List::first_of([[1; 16], [2; 16]]) },
        ];
        all.extend(mail.map(Frame::Mail));
        let (stream, why) = (7, Text::new("no").expect("fits"));
        let streams = [
            StreamFrame::Open { stream, to: StreamTarget::Replica },
            StreamFrame::Open { stream, to: StreamTarget::Link },
            StreamFrame::Open { stream, to: StreamTarget::Carry(List::first_of([id; 8])) },
            StreamFrame::Accept { stream },
            StreamFrame::Credit { stream, bytes: 1 << 20 },
            StreamFrame::Finish { stream },
            StreamFrame::Reset { stream, why },
        ];
        all.extend(streams.map(Frame::Stream));
        all.extend(folder_frames().map(Frame::Folders));
        let at = SocketAddr::from(([192, 0, 2, 1], 8100));
        let meet = AddressFrame::Meet { at: List::first_of([at; 4]), answer: true };
        all.extend([AddressFrame::Seen(at), meet].map(Frame::Address));
        all
    }

    #[test]
    fn the_largest_messages_about_files_fit_a_frame() {
        let sig = Blob::new(vec![7; 64]).expect("fits");
        let file = FileId([4; 32]);
        let holding = holding::SignedHolding { file, key: [9; 32], until_ms: u64::MAX, sig };
        let bits = Blob::new(vec![255; 8192]).expect("fits");
        for largest in [
            PieceFrame::Announce(List::first_of(vec![holding; 256])),
            PieceFrame::More { file, pieces: List::first_of(0..4096 + 61_440) },
            PieceFrame::Have { file, manifest_bytes: 1, held: HeldPieces::Some(bits), wants: true },
        ] {
            assert!(encode(&Frame::Pieces(largest)).is_ok());
        }
    }

    #[test]
    fn a_block_says_what_it_answers() {
        let give = BlockHeader { request: u64::MAX - 1, offset: 65_536 };
        let head = give.head(BLOCK_BYTES);
        let len = frame_len(head[..4].try_into().expect("4 bytes"), LINK_BYTES_MAX);
        assert_eq!(len, Ok(LINK_BYTES_MAX));
        assert!(is_block(head[4]));
        let rest = head[5..].try_into().expect("12 bytes");
        assert_eq!(BlockHeader::read(rest, LINK_BYTES_MAX), Ok((give, BLOCK_BYTES)));
        assert_eq!(BlockHeader::read(rest, 1 + GIVE_BYTES), Err(FrameError::Malformed(GIVE)));
        assert_eq!(BlockHeader::read(rest, 3), Err(FrameError::Malformed(GIVE)));
    }

    #[test]
    fn bytes_of_a_stream_have_a_head_of_their_own() {
        let head = stream_data_head(7, DATA_BYTES_MAX);
        let len = frame_len(head[..4].try_into().expect("4 bytes"), LINK_BYTES_MAX);
        assert_eq!(len.and_then(stream_data_len), Ok(DATA_BYTES_MAX));
        assert!(is_stream_data(head[4]) && head[5..] == [0, 0, 0, 7]);
        assert_eq!(stream_data_len(4), Err(FrameError::Malformed(STREAM_DATA)));
    }

    #[test]
    fn a_long_frame_is_one_large_packet_also_if_others_carry_the_link() {
        // TLS adds 22 bytes to each record of 16 KiB.
        let encrypted = |bytes: usize| bytes + 22 * bytes.div_ceil(16 * 1024);
        let block = encrypted(HEADER_BYTES + GIVE_BYTES + FILLING_BYTES);
        assert!(encrypted(HEADER_BYTES + STREAM_BYTES + block) <= 45 * 1428);
    }

    #[test]
    fn every_frame_survives_the_wire() {
        for frame in samples() {
            let bytes = encode(&frame).expect("encodes");
            let header = bytes[..LENGTH_BYTES].try_into().expect("4 bytes");
            assert_eq!(frame_len(header, PAYLOAD_BYTES_MAX + 1), Ok(bytes.len() - LENGTH_BYTES));
            assert_eq!(decode(&bytes[LENGTH_BYTES..]), Ok(frame));
        }
    }

    #[test]
    #[ignore = "full: slow"]
    fn a_frame_cut_or_followed_by_anything_is_refused() {
        for frame in samples() {
            let bytes = encode(&frame).expect("encodes");
            let body = &bytes[LENGTH_BYTES..];
            for end in 0..body.len() {
                assert!(decode(&body[..end]).is_err(), "{frame:?} cut at {end}");
            }
            assert!(decode(&[body, &[0]].concat()).is_err(), "{frame:?} with a byte more");
        }
    }

    #[test]
    fn a_message_of_a_later_release_is_unknown_and_a_damaged_one_is_malformed() {
        assert_eq!(decode(&[200, 1, 2]), Err(FrameError::Unknown(200)));
        for kind in [BEAT, GOSSIP, PIECES, MAIL, STREAM, FOLDERS, ADDRESS, MEMBERS, COMPRESSED] {
            for payload in [&[100][..], &[100, 1, 2, 3], &[0x80, 0x01, 7]] {
                assert_eq!(decode(&[&[kind], payload].concat()), Err(FrameError::Unknown(kind)));
            }
            assert_eq!(decode(&[kind]), Err(FrameError::Malformed(kind)));
        }
        // A known message with too many records, and one with a record of an unknown kind.
        for payload in [&[0, 0xff, 0x7f][..], &[4, 100]] {
            assert_eq!(decode(&[&[GOSSIP], payload].concat()), Err(FrameError::Malformed(GOSSIP)));
        }
    }

    #[test]
    fn lengths_are_checked_before_room_is_made() {
        let max = UNTRUSTED_BYTES_MAX;
        assert_eq!(frame_len([0; 4], max), Err(FrameError::Empty));
        assert_eq!(frame_len([0, 0, 0x10, 0], max), Ok(4096));
        assert_eq!(frame_len([0, 0, 0x10, 1], max), Err(FrameError::TooLong { len: 4097, max }));
        let len = 0xffff_ffff;
        assert_eq!(frame_len([0xff; 4], max), Err(FrameError::TooLong { len, max }));
        assert_eq!(decode(&[0, 1]), Err(FrameError::Unknown(0)));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]

        #[test]
        #[ignore = "full: slow"]
        fn no_bytes_make_decode_panic(bytes in prop::collection::vec(any::<u8>(), 0..4096)) {
            let _ = decode(&bytes);
        }

        #[test]
        fn no_flipped_bit_makes_decode_panic(which in 0..64usize, at in any::<prop::sample::Index>(), bit in 0..8u8) {
            let samples = samples();
            let mut bytes = encode(&samples[which % samples.len()]).expect("encodes").to_vec();
            let at = at.index(bytes.len() - LENGTH_BYTES) + LENGTH_BYTES;
            bytes[at] ^= 1 << bit;
            if let Ok(frame) = decode(&bytes[LENGTH_BYTES..]) {
                // Each frame that can be read can also be written.
                prop_assert!(encode(&frame).is_ok());
            }
        }
    }
}
