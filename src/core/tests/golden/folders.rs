//! Synced folders: frames, index rows, digests and what is derived from the key.

use kith_base::wire::bounded::Blob;
use kith_core::wire::Frame;
use kith_core::wire::compression::{CompressedChunk, CompressedFrame};
use kith_folders::delta::Slices;
use kith_folders::entry::{Content, Entry, Kind};
use kith_folders::frame::{Absence, FolderFrame};
use kith_folders::history::{Cursor, Fate, HistoryPage, HistoryRecord, ListedRecord};
use kith_folders::index::{Index, Row, Seen, Stamp};
use kith_folders::layout::Part;
use kith_folders::sharing::{Offer, OfferReply, Received, Share, ShareBook, ShareState};
use kith_folders::{FolderId, FolderKey, Version};
use kith_mesh::NodeId;
use kith_pieces::frame::Reject;

use crate::{
    ALICE, BOB, NOW_MS, check_bytes, check_frames, check_postcard, from_postcard, list, text,
};

const CONTENT: Content = Content { bytes: 3_000_000, hash: [0xc7; 32] };
const FILE: Kind = Kind::File { content: CONTENT, executable: true };

/// A version from pairs of author and counter.
fn version(counters: &[(u64, u64)]) -> Version {
    from_postcard(&postcard::to_vec(counters).unwrap())
}

fn entry(kind: Kind) -> Entry {
    Entry {
        kind,
        modified_ns: 1_800_000_000_123_456_789,
        by: text("alice"),
        version: version(&[(300, 1), (u64::MAX, 400)]),
    }
}

#[test]
fn folder_frames_keep_their_bytes() {
    let folder = FolderId([0xf0; 16]);
    let request = 1 << 63;
    let join = |known, writer| FolderFrame::Join {
        folder: Some(folder),
        proof: [0x33; 32],
        known,
        writer,
    };
    let entries = |kind| FolderFrame::Entries {
        folder,
        number: 300,
        entries: list([(text("a/b"), entry(kind))]),
    };
    let ask = |part| FolderFrame::Ask {
        request,
        folder,
        parts: list([(text("a/b"), CONTENT, part)]),
        urgent: true,
    };
    check_frames(
        "folders",
        Frame::Folders,
        &[
            ("join-reader", join(true, None)),
            ("join-writer", join(false, Some([0x44; 32]))),
            ("digest", FolderFrame::Digest { folder, buckets: list([0, 300, u64::MAX]) }),
            ("entries-deleted", entries(Kind::Deleted)),
            ("entries-directory", entries(Kind::Directory)),
            ("entries-link", entries(Kind::Link { target: text("../c") })),
            ("entries-file", entries(FILE)),
            ("taken", FolderFrame::Taken { folder, number: 300 }),
            ("ask-list", ask(Part::List)),
            ("ask-piece", ask(Part::Piece(300))),
            ("nope", FolderFrame::Nope { request, why: Reject::Changed }),
            ("members", FolderFrame::Members { folder, members: list([ALICE, BOB]) }),
        ],
    );
}

#[test]
fn bundles_deltas_and_compressed_frames_keep_their_bytes() {
    let (request, folder) = (1 << 63, FolderId([0xf0; 16]));
    let parts = [Part::Chunks(300), Part::Slices(300, Slices([5, u64::MAX]))];
    let parts = list(parts.map(|part| (text("a/b"), CONTENT, part)));
    let chunk = CompressedChunk { request, offset: 300, bytes: 70_000, compressed: 9 };
    let data = Blob::new(vec![1, 2, 3]).unwrap();
    check_frames(
        "folders-efficient",
        |frame| frame,
        &[
            (
                "ask-many",
                Frame::Folders(FolderFrame::Ask { request, folder, parts, urgent: false }),
            ),
            ("chunk", Frame::Compressed(CompressedFrame::Chunk(chunk))),
            ("frame", Frame::Compressed(CompressedFrame::Folders { bytes: 300, data })),
        ],
    );
}

#[test]
fn history_frames_keep_their_bytes() {
    let folder = FolderId([0xf0; 16]);
    let gone = |why| FolderFrame::Gone { folder, why };
    let ask = |cursor| FolderFrame::AskHistory { folder, query: 300, path: text("a"), cursor };
    let history = |page| FolderFrame::History { folder, query: 300, now_ms: NOW_MS, page };
    let listed = |kind, fate| ListedRecord {
        path: text("a/b"),
        record: HistoryRecord {
            seen: Seen { kind, modified_ns: -300 },
            by: text("alice"),
            since_ms: 300,
            until_ms: NOW_MS,
            fate,
        },
        available: fate == Fate::Replaced,
    };
    let file = HistoryPage {
        records: list([listed(FILE, Fate::Replaced)]),
        next: Some(Cursor::Past(text("a/b"), NOW_MS)),
    };
    let fates = [Fate::Deleted, Fate::Moved, Fate::Conflict, Fate::Discarded, Fate::Current];
    let fates =
        HistoryPage { records: list(fates.map(|fate| listed(Kind::Directory, fate))), next: None };
    let parked = HistoryPage { records: list([listed(Kind::Directory, Fate::Parked)]), next: None };
    check_frames(
        "folders-history",
        Frame::Folders,
        &[
            ("gone-left", gone(Absence::Left)),
            ("gone-paused", gone(Absence::Paused)),
            ("gone-stopped", gone(Absence::Stopped)),
            ("gone-unshared", gone(Absence::Unshared)),
            ("ask-current", ask(Cursor::Current(text("a/b")))),
            ("ask-past", ask(Cursor::Past(text("a/b"), NOW_MS))),
            ("refused", history(None)),
            ("page-file", history(Some(file))),
            ("page-fates", history(Some(fates))),
            ("page-parked", history(Some(parked))),
        ],
    );
}

#[test]
fn frames_for_links_on_demand_keep_their_bytes() {
    let folder = FolderId([0xf0; 16]);
    let synced = FolderFrame::Synced { folder, digest: 300, members: list([NodeId([7; 32])]) };
    let frames = [("synced", synced), ("release", FolderFrame::Release)];
    check_frames("folders-links", Frame::Folders, &frames);
}

#[test]
fn blind_greetings_and_offers_keep_their_bytes() {
    let folder = FolderId([0xf0; 16]);
    let key = FolderKey::Read([0x77; 32]);
    let writers = list([NodeId([7; 32])]);
    let offer = Offer { number: 300, key, name: text("notes"), writers };
    let reply = |reply| FolderFrame::OfferReply { folder, number: 300, reply };
    check_frames(
        "folders-sharing",
        Frame::Folders,
        &[
            (
                "blind-join",
                FolderFrame::Join {
                    folder: None,
                    proof: [1; 32],
                    known: false,
                    writer: Some([2; 32]),
                },
            ),
            ("offer", FolderFrame::Offer(Box::new(offer.clone()))),
            ("end", FolderFrame::EndOffer { folder, number: 300 }),
            ("pending", reply(OfferReply::Pending)),
            ("accepted", reply(OfferReply::Accepted)),
            ("declined", reply(OfferReply::Declined)),
            ("full", reply(OfferReply::Full)),
            ("ended", reply(OfferReply::Ended)),
        ],
    );
    let at = (NodeId([7; 32]), folder);
    let share = Share { number: 300, read_only: true, state: ShareState::Withdrawn };
    let received = Received { offer, reply: OfferReply::Declined };
    let book = ShareBook { sent: [(at, share)].into(), received: [(at, received)].into() };
    check_postcard("folder-offers", &[("book", book)]);
}

#[test]
fn index_rows_keep_their_bytes() {
    let stamp = Some(Stamp(0x0102_0304_0506_0708));
    let stray = Some(Box::new(Seen { kind: Kind::Directory, modified_ns: -300 }));
    check_postcard(
        "folder-row",
        &[
            ("deleted", Row { entry: entry(Kind::Deleted), stamp: None, local_change: None }),
            ("file", Row { entry: entry(FILE), stamp, local_change: None }),
            ("stray", Row { entry: entry(FILE), stamp, local_change: stray }),
        ],
    );
}

#[test]
fn index_digests_keep_their_buckets_and_values() {
    let mut index = Index::default();
    index.set("a".into(), Row::new(entry(Kind::Directory), None));
    index.set("a/b".into(), Row::new(entry(FILE), Some(Stamp(7))));
    // An entry without authors is local, and no part of any digest.
    index.set("local".into(), Row::new(Entry { version: version(&[]), ..entry(FILE) }, None));
    let digests = index.digests().iter().flat_map(|digest| digest.to_be_bytes()).collect();
    check_bytes("folder-index", &[("digests", digests)]);
}

#[test]
fn a_folder_key_keeps_its_id_and_proofs() {
    let writer = FolderKey::Write([0x77; 32]);
    let reader = writer.reader();
    let member_proof = writer.proof(&ALICE, &BOB);
    let writer_proof = writer.writer_proof(&ALICE, &BOB).unwrap();
    check_bytes(
        "folder-derived",
        &[
            ("id", writer.id().0.to_vec()),
            ("member-proof", member_proof.to_vec()),
            ("writer-proof", writer_proof.to_vec()),
        ],
    );
    check_postcard("folder-key", &[("write", writer), ("read", reader)]);
    assert_eq!(reader.id(), writer.id());
    assert_eq!(reader.proof(&ALICE, &BOB), member_proof);
    assert!(reader.is_proved_by(&member_proof, &ALICE, &BOB));
    assert!(writer.is_writer_proved_by(&writer_proof, &ALICE, &BOB));
}
