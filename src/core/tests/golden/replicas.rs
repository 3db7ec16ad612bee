//! Encrypted replicas: frames, messages, the stored format, and what members and hosts save.

use kith_core::wire::Frame;
use kith_folders::attributes::{Attributes, Form, Special};
use kith_folders::entry::{Content, Entry, Kind};
use kith_folders::frame::FolderFrame;
use kith_folders::replica::cipher::{Cipher, ObjectKind, Sealer, StorageKey, Unsealer};
use kith_folders::replica::code::RecoveryCode;
use kith_folders::replica::host::HostState;
use kith_folders::replica::keys::{SecretKey, public_keys};
use kith_folders::replica::packs::PackItem;
use kith_folders::replica::protocol::{
    DatedRecord, Denial, Greeting, Object, ReplicaRequest, ReplicaResponse, ReplicaSummary, binding,
};
use kith_folders::replica::record::{
    Condition, LogHead, LogRecord, RecordContent, RecordHeader, Recorder, StoredEntry,
};
use kith_folders::replica::status::{Incident, ReplicaMemo};
use kith_folders::{FolderId, FolderKey, Version};
use kith_streams::StreamTarget;

use crate::{
    ALICE, BOB, NOW_MS, blob, check, check_bytes, check_frames, check_postcard, from_postcard,
    list, released, text,
};

const KEY: FolderKey = FolderKey::Write([0x77; 32]);
const STORAGE_KEY: StorageKey = StorageKey([0x55; 32]);
const NAME: [u8; 16] = [0x0b; 16];
const HEAD: LogHead = LogHead { next: 300, last: [0x1a; 32] };
const SUMMARY: ReplicaSummary = ReplicaSummary {
    first: 1,
    base: 2,
    head: HEAD,
    now_ms: NOW_MS,
    keep_s: 3,
    bytes: 4,
    max_bytes: Some(5),
    room: 6,
    missing: 7,
    damaged_ms: 8,
};

fn cipher() -> Cipher {
    Cipher::new(&STORAGE_KEY, KEY.id())
}

/// Its body is too short to be compressed, so the version of zstd does not matter.
fn record() -> LogRecord {
    let (writers, device) = (SecretKey::of_folder(&KEY), SecretKey::from_seed(&[1; 32]));
    let grant = from_postcard(&[&[2; 32][..], &[3; 32], &[48], &[4; 48]].concat());
    let header = RecordHeader {
        format: 2,
        folder: KEY.id(),
        after: HEAD,
        base: 2,
        writers: writers.public(),
        device: device.public(),
        key: STORAGE_KEY.id(),
        grants: list([grant]),
        roots: list([NAME]),
    };
    LogRecord::new(
        header,
        &RecordContent::default(),
        &cipher(),
        [&writers, &device],
        &mut Sealer::new([5; 32]),
    )
}

#[test]
fn replica_frames_and_messages_keep_their_bytes() {
    check_frames(
        "replica-frame",
        Frame::Folders,
        &[
            ("changed", FolderFrame::ReplicaChanged { folder: FolderId([0xf0; 16]) }),
            (
                "inheritance",
                FolderFrame::Inheritance(kith_base::wire::bounded::List::first_of([(
                    FolderId([0xf0; 16]),
                    kith_base::wire::bounded::Text::first_of("diary"),
                )])),
            ),
        ],
    );
    check_postcard("replica-stream", &[("target", StreamTarget::Replica)]);
    check_postcard(
        "replica-greeting",
        &[("writer", Greeting::new(&SecretKey::of_folder(&KEY), "notes", &binding(&ALICE, &BOB)))],
    );
    let object = Object { name: NAME, children: list([[0x0c; 16]]), sealed: blob(b"sealed") };
    check_postcard(
        "replica-request",
        &[
            ("summary", ReplicaRequest::Summary),
            ("records", ReplicaRequest::Records { from: 300, only_keys: true }),
            ("has", ReplicaRequest::Has(list([NAME]))),
            ("get", ReplicaRequest::Get(list([NAME]))),
            ("put", ReplicaRequest::Put(list([object]))),
            ("append", ReplicaRequest::Append(Box::new(record()))),
            ("scrub", ReplicaRequest::Scrub(300)),
            (
                "refill",
                ReplicaRequest::Refill(Box::new(DatedRecord { at_ms: 1, record: record() })),
            ),
        ],
    );
    check_postcard(
        "replica-response",
        &[
            ("summary", ReplicaResponse::Summary(SUMMARY)),
            (
                "records",
                ReplicaResponse::Records(list([DatedRecord { at_ms: NOW_MS, record: record() }])),
            ),
            ("has", ReplicaResponse::Has(list([true, false]))),
            ("objects", ReplicaResponse::Objects(list([None, Some(blob(b"sealed"))]))),
            ("stored", ReplicaResponse::Stored),
            ("scrubbed", ReplicaResponse::Scrubbed(Some(300))),
            ("denied", ReplicaResponse::Denied(Denial::Disk(text("no")))),
        ],
    );
    let denials = [
        Denial::NoAccess,
        Denial::NotAccepted,
        Denial::Declined,
        Denial::Busy,
        Denial::Outdated,
        Denial::Full,
        Denial::Invalid,
    ];
    check_postcard("replica-denial", &[("all", denials)]);
}

#[test]
fn the_stored_format_of_a_replica_keeps_its_bytes() {
    let code = RecoveryCode::new(&KEY, [9; 32]);
    let keys = public_keys(&KEY, code.key().public());
    check_bytes(
        "replica-derived",
        &[
            ("code", code.to_string().into_bytes()),
            ("public-keys", [keys.writers, keys.readers, keys.recovery].concat()),
            (
                "names",
                [ObjectKind::Piece, ObjectKind::List, ObjectKind::Table]
                    .map(|kind| cipher().name(kind, &[0xc7; 32]))
                    .concat(),
            ),
        ],
    );
    check(
        "replica-sealed",
        &[("short", b"piece".to_vec())],
        |plain| Sealer::new([5; 32]).seal(&cipher(), &NAME, plain),
        |sealed| Unsealer::default().open(&cipher(), &NAME, sealed).unwrap().into(),
    );
    let item =
        PackItem { name: NAME, age_s: 300, children: vec![[0x0c; 16]], data: b"sealed".into() };
    let write = |item: &PackItem| {
        let mut pack = Vec::new();
        item.write(&mut pack);
        pack
    };
    check("replica-pack", &[("item", item)], write, |pack| PackItem::read(pack).unwrap());
    let kind = Kind::File { content: Content { bytes: 300, hash: [0xc7; 32] }, executable: true };
    let entry = Entry {
        version: Version::default().with_fingerprint(&kind),
        kind,
        modified_ns: -300,
        by: text("alice"),
    };
    let changes = [Condition::Sound, Condition::Unvouched, Condition::Lost, Condition::Dropped]
        .map(|condition| {
            (text("a/b"), StoredEntry { entry: entry.clone(), key: [6; 8], condition })
        });
    let special = |special| Some(Form::Special { modified_ns: -300, special });
    let forms = [
        None,
        Some(Form::File { inode: None }),
        Some(Form::File { inode: Some(300) }),
        Some(Form::Directory { modified_ns: -300 }),
        special(Special::Pipe),
        special(Special::Character(1, 300)),
        special(Special::Block(8, 300)),
    ];
    let extended = || vec![(b"user.a".to_vec(), vec![0xff])];
    let attributes =
        |form| Attributes { form, mode: 0o4755, user: 1, group: 2, extended: extended() };
    let body = RecordContent {
        keys: list([STORAGE_KEY]),
        barred: list([BOB]),
        changes: list(changes),
        digest: 300,
        recorder: Some(Recorder { id: ALICE, name: text("alice") }),
        attributes: list(forms.map(|form| (text("a/b"), form.map(attributes)))),
    };
    check_postcard("replica-record", &[("body", body)]);
}

#[test]
fn what_is_saved_about_a_replica_keeps_its_bytes() {
    let memo = |incident| ReplicaMemo {
        seen: HEAD,
        contact: Some((NOW_MS, SUMMARY)),
        backlog: Some((1, 2)),
        verified_ms: Some(3),
        scrubbed_ms: 4,
        scrubbing: Some(5),
        damaged_ms: 6,
        incident: Some(incident),
        heard_ms: [(BOB, 7)].into(),
    };
    check_postcard(
        "replica-memo",
        &[("rolled-back", memo(Incident::RolledBack)), ("damaged", memo(Incident::Damaged))],
    );
    check_postcard(
        "replica-host",
        &[(
            "state",
            HostState { keep_s: 300, max_bytes: Some(1), age_s: 2, missing: 3, damaged_ms: 4 },
        )],
    );
}

#[test]
fn a_record_of_format_1_still_opens() {
    let request = from_postcard(&released("replica-format-1")[0].1);
    let ReplicaRequest::Append(record) = request else { panic!("{request:?}") };
    assert!(record.header.format == 1 && record.is_valid());
    assert_eq!(record.open(&cipher(), &mut Unsealer::default()), Some(RecordContent::default()));
}
