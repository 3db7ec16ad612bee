//! Every variant of every frame, except those of folders. Fields of one type have different values, so that swapping
//! two of them changes the bytes.

use std::sync::Arc;

use kith_core::wire::{self, BlockHeader, ByeFrame, Frame, Hello, Knock, OnionPacket};
use kith_mail::frame::{KeptLetterFrame, MailFrame};
use kith_mail::onion::PacketSize;
use kith_mail::rows::KeptLetter;
use kith_members::ListId;
use kith_members::frame::Summary;
use kith_mesh::Ver;
use kith_mesh::gossip::{
    BroadcastId, BucketSet, EagerPush, Gossip, HeartbeatMessage, RecordVersions,
};
use kith_mesh::peers::{AddressFrame, CloseReason};
use kith_mesh::record::{RecordKind, SignedCard, SignedRecord};
use kith_mesh::route::{RouteHop, RoutedMessage, RoutedPayload};
use kith_pieces::FileId;
use kith_pieces::frame::{FilePart, HeldPieces, PieceFrame, Reject};
use kith_pieces::holding::SignedHolding;
use kith_streams::{StreamFrame, StreamTarget, TunnelRequest, TunnelStatus};

use crate::{ALICE, BOB, NOW_MS, blob, check, check_frames, frame_body, list, text, v4, v6};

/// A frame does not verify its records. `records.rs` has real ones.
fn record(kind: RecordKind) -> SignedRecord {
    SignedRecord { kind, key: [0x11; 32], body: blob(b"body"), sig: blob(&[0x22; 64]) }
}

#[test]
fn handshake_frames_keep_their_bytes() {
    let knock = |list, joins| Frame::Knock(Knock { network: [0x33; 32], list, joins });
    let hello = Hello {
        rtt_us: 300,
        card: Some(record(RecordKind::Card)),
        summary: Some(Summary { list: ListId([0x55; 16]), buckets: list([[0x66; 8]]) }),
    };
    check_frames(
        "handshake",
        |frame| frame,
        &[
            ("knock", knock(None, false)),
            ("knock-to-join", knock(Some([0x44; 32]), true)),
            ("empty-hello", Frame::Hello(Box::default())),
            ("hello", Frame::Hello(Box::new(hello))),
            ("ready", Frame::Ready),
        ],
    );
}

#[test]
fn bye_frames_keep_their_bytes() {
    let bye = |why| ByeFrame { why, cards: list([]) };
    check_frames(
        "bye",
        Frame::Bye,
        &[
            ("leaving", bye(CloseReason::Leaving)),
            ("duplicate", bye(CloseReason::Duplicate)),
            ("superseded", bye(CloseReason::Superseded)),
            ("full", ByeFrame { why: CloseReason::Full, cards: list([record(RecordKind::Card)]) }),
            ("banned", bye(CloseReason::Banned)),
            ("not-named", bye(CloseReason::NotNamed)),
            ("label-taken", bye(CloseReason::LabelTaken)),
            ("wrong-network", bye(CloseReason::WrongNetwork)),
            ("disconnected", bye(CloseReason::Disconnected)),
            ("silent", bye(CloseReason::Silent)),
            ("myself", bye(CloseReason::Myself)),
            ("protocol", bye(CloseReason::Protocol)),
            ("stalled", bye(CloseReason::Stalled)),
            ("surplus", bye(CloseReason::Surplus)),
        ],
    );
}

#[test]
fn heartbeat_frames_keep_their_bytes() {
    check_frames(
        "beat",
        Frame::Beat,
        &[
            ("ping", HeartbeatMessage::Ping { sent_us: 1_000_000, rtt_us: 300, root: u64::MAX }),
            ("pong", HeartbeatMessage::Pong { sent_us: 1_000_000, root: u64::MAX }),
            ("ask", HeartbeatMessage::Ask { target: BOB }),
            ("answer", HeartbeatMessage::Answer { target: BOB, age_ms: Some(500) }),
            ("answer-unknown", HeartbeatMessage::Answer { target: BOB, age_ms: None }),
        ],
    );
}

#[test]
fn gossip_frames_keep_their_bytes() {
    let kinds = [RecordKind::Card, RecordKind::Links, RecordKind::Cast];
    let ver = Ver { epoch: NOW_MS, seq: 300 };
    let versions = RecordVersions { id: ALICE, card: ver, links: Ver { epoch: NOW_MS, seq: 301 } };
    let name = BroadcastId { id: [1, 2, 3, 4, 5, 6, 7, 8], kind: RecordKind::Links, ver };
    let cast = Arc::new(record(RecordKind::Cast));
    let mut buckets = BucketSet::default();
    for bucket in [0, 65, 130, 255] {
        buckets.insert(bucket);
    }
    check_frames(
        "gossip",
        Frame::Gossip,
        &[
            ("records", Gossip::Records(list(kinds.map(|kind| Arc::new(record(kind)))))),
            ("digest", Gossip::Digest(list([0, 300, u64::MAX]))),
            ("versions", Gossip::Versions { buckets, have: list([versions]) }),
            ("want", Gossip::Want(list([(ALICE, RecordKind::Card), (BOB, RecordKind::Links)]))),
            ("cast", Gossip::Cast(cast.clone())),
            ("push", Gossip::Push(list([EagerPush { hops: 200, signed: cast }]))),
            ("i-have", Gossip::IHave(list([name]))),
            ("graft", Gossip::Graft(list([name]))),
            ("prune", Gossip::Prune),
            ("evened", Gossip::Evened(buckets)),
        ],
    );
}

#[test]
fn routed_frames_keep_their_bytes() {
    let path = [RouteHop { node: ALICE, us: 300 }];
    let forward = |payload| RoutedMessage::Forward { to: BOB, path: list(path), payload };
    let card = SignedCard { key: [0x11; 32], body: blob(b"body"), sig: blob(&[0x22; 64]) };
    check_frames(
        "route",
        |message| Frame::Gossip(Gossip::Route(message)),
        &[
            ("probe", forward(RoutedPayload::Probe { number: 400 })),
            ("dial-back", forward(RoutedPayload::DialBack(card))),
            ("answer", RoutedMessage::Answer { number: 400, path: list(path), arrived: true }),
        ],
    );
}

#[test]
fn piece_frames_keep_their_bytes() {
    let file = FileId([0xf1; 32]);
    let request = 1_000;
    let have = |held, wants| PieceFrame::Have { file, manifest_bytes: 300, held, wants };
    let ask = |part| PieceFrame::Ask { request, file, part, offset: 4_096, bytes: 64_000 };
    let nope = |why| PieceFrame::Nope { request, why };
    let holding = SignedHolding { file, key: [0x11; 32], until_ms: NOW_MS, sig: blob(&[0x22; 64]) };
    check_frames(
        "pieces",
        Frame::Pieces,
        &[
            ("have-nothing", have(HeldPieces::Nothing, true)),
            ("have-all", have(HeldPieces::All, false)),
            ("have-some", have(HeldPieces::Some(blob(&[0x81, 0x02])), true)),
            ("more", PieceFrame::More { file, pieces: list([0, 300]) }),
            ("ask-manifest", ask(FilePart::Manifest)),
            ("ask-piece", ask(FilePart::Piece(300))),
            ("nope-absent", nope(Reject::Absent)),
            ("nope-out-of-range", nope(Reject::OutOfRange)),
            ("nope-busy", nope(Reject::Busy)),
            ("nope-changed", nope(Reject::Changed)),
            ("nope-disk", nope(Reject::Disk)),
            ("nope-cancelled", nope(Reject::Cancelled)),
            ("cancel", PieceFrame::Cancel { request }),
            ("announce", PieceFrame::Announce(list([holding.clone()]))),
            ("seek", PieceFrame::Seek { file }),
            ("peer", PieceFrame::Peer { file, holdings: list([holding]) }),
        ],
    );
}

#[test]
fn block_frames_keep_their_bytes() {
    let header = BlockHeader { request: 0x0102_0304_0506_0708, offset: 0x090a_0b0c };
    check(
        "block",
        &[("data", (header, b"data".to_vec()))],
        |(header, data)| [&header.head(data.len())[..], data].concat(),
        |bytes| {
            let body = frame_body(bytes);
            assert!(wire::is_block(body[0]));
            let (head, data) = body[1..].split_first_chunk().unwrap();
            let (header, len) = BlockHeader::read(*head, body.len()).unwrap();
            assert_eq!(len, data.len());
            (header, data.to_vec())
        },
    );
}

#[test]
fn packet_frames_keep_their_bytes() {
    let packet = |size: PacketSize| OnionPacket {
        number: 0x0102_0304,
        bytes: vec![0x55; size.packet_bytes()],
    };
    check_frames(
        "packet",
        Frame::Packet,
        &[("small", packet(PacketSize::Small)), ("large", packet(PacketSize::Large))],
    );
}

#[test]
fn mail_frames_keep_their_bytes() {
    let token = [0x70; 16];
    let kept = |len| {
        let letter = KeptLetter { token, expires_ms: NOW_MS, sealed: vec![0x55; len] };
        MailFrame::Kept(KeptLetterFrame::of(&letter).unwrap())
    };
    check_frames(
        "mail",
        Frame::Mail,
        &[
            ("busy", MailFrame::Busy { number: 300 }),
            ("ask-keep", MailFrame::AskKeep),
            ("will-keep", MailFrame::WillKeep { until_ms: NOW_MS }),
            ("waiting", MailFrame::Waiting),
            ("fetch", MailFrame::Fetch { but: list([token]) }),
            ("kept-small", kept(300)),
            ("kept-large", kept(3_000)),
            ("no-more", MailFrame::NoMore { more: true }),
            ("fetched", MailFrame::Fetched { tokens: list([token]) }),
        ],
    );
}

#[test]
fn stream_frames_keep_their_bytes() {
    let stream = 300;
    let open = |to| StreamFrame::Open { stream, to };
    check_frames(
        "stream",
        Frame::Stream,
        &[
            ("open-link", open(StreamTarget::Link)),
            ("open-carry", open(StreamTarget::Carry(list([ALICE, BOB])))),
            ("accept", StreamFrame::Accept { stream }),
            ("credit", StreamFrame::Credit { stream, bytes: 64_000 }),
            ("finish", StreamFrame::Finish { stream }),
            ("reset", StreamFrame::Reset { stream, why: text("refused") }),
        ],
    );
}

#[test]
fn tunnel_frames_keep_their_bytes() {
    let stream = 300;
    let request = TunnelRequest { id: 1_000, port: 22, attempt: 2, resume: true };
    let ended = TunnelStatus {
        received: 300,
        length: Some(7),
        eof: true,
        eof_delivered: true,
        ..TunnelStatus::default()
    };
    check_frames(
        "tunnel",
        Frame::Stream,
        &[
            ("open", StreamFrame::Open { stream, to: StreamTarget::Tunnel(request) }),
            ("status", StreamFrame::Status { stream, status: ended }),
            ("abort", StreamFrame::Status { stream, status: TunnelStatus::abort("no") }),
        ],
    );
}

#[test]
fn stream_data_frames_keep_their_bytes() {
    check(
        "stream-data",
        &[("data", (0x0102_0304, b"data".to_vec()))],
        |(stream, data)| [&wire::stream_data_head(*stream, data.len())[..], data].concat(),
        |bytes| {
            let body = frame_body(bytes);
            assert!(wire::is_stream_data(body[0]));
            let (stream, data) = body[1..].split_first_chunk().unwrap();
            assert_eq!(wire::stream_data_len(body.len()), Ok(data.len()));
            (u32::from_be_bytes(*stream), data.to_vec())
        },
    );
}

#[test]
fn address_frames_keep_their_bytes() {
    check_frames(
        "address",
        Frame::Address,
        &[
            ("seen", AddressFrame::Seen(v4())),
            ("meet", AddressFrame::Meet { at: list([v4(), v6()]), answer: true }),
            ("introduce", AddressFrame::Introduce { crowd: 200, nodes: list([(BOB, v4())]) }),
        ],
    );
}

/// The payloads are pinned in `members/tests/golden.rs`.
#[test]
fn a_frame_of_the_member_list_is_its_length_its_kind_and_its_payload() {
    use kith_base::wire::bounded::Text;
    use kith_core::wire::{decode, encode};
    use kith_members::frame::{MemberFrame, Rejection};

    let welcome = MemberFrame::Welcome { secret: Text::first_of("hush") };
    for frame in [MemberFrame::Done, MemberFrame::Rejected(Rejection::Member), welcome] {
        let payload = postcard::to_vec(&frame).unwrap();
        let bytes = [&[0, 0, 0, 1 + payload.len() as u8, 14], &payload[..]].concat();
        let frame = Frame::Members(frame);
        assert_eq!(encode(&frame).unwrap(), bytes);
        assert_eq!(decode(&bytes[4..]), Ok(frame));
    }
}
