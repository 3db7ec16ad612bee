use kith_base::wire::PAYLOAD_BYTES_MAX;

use super::Manner::{Bundled, Urgent};
use super::*;
use crate::delta::Slices;
use crate::entry::Content;
use crate::layout::Part;

const PEER: Holder = Holder::Member(NodeId([1; 32]));
const FOLDER: FolderId = FolderId([0; 16]);
const START: Time = Time(0);

/// The first piece of a file.
fn piece(path: &str, bytes: u64) -> ContentPart {
    let content = Content { bytes, hash: [0; 32] };
    ContentPart { folder: FOLDER, path: path.into(), content, part: Part::Piece(0) }
}

/// The number of each request in these effects, and the number of its parts.
fn asked(out: &mut Vec<Effect>) -> Vec<(u64, usize)> {
    let of = |effect| match effect {
        Effect::Ask { request, frame: FolderFrame::Ask { parts, .. }, .. } => {
            (request, parts.len())
        }
        other => panic!("{other:?}"),
    };
    out.drain(..).map(of).collect()
}

#[test]
fn parts_that_a_slow_disk_has_not_taken_yet_count_like_requested_ones() {
    let (mut requests, mut out) = (Requests::new(0), Vec::new());
    while !requests.is_full(FOLDER, START, Bundled) {
        requests.add(START, PEER, piece("film", 1 << 40), Bundled, &mut out);
    }
    assert_eq!(out.len(), 2);
    for (number, _) in asked(&mut out) {
        assert!(requests.received(&PEER, number, START).is_some());
    }
    assert!(
        !requests.are_open() && requests.is_full(FOLDER, START, Bundled),
        "both wait for the disk"
    );
    assert!(!requests.is_full(FolderId([1; 16]), START, Bundled), "other disks may work");
    requests.freed(FOLDER, 16 << 20);
    assert!(!requests.is_full(FOLDER, START, Bundled));
}

#[test]
fn a_hung_peer_leaves_room_for_others_and_loses_its_requests() {
    let (mut requests, mut out) = (Requests::new(0), Vec::new());
    let (hung, good) = (PEER, Holder::Member(NodeId([2; 32])));
    while let Some(peer) = requests.least_busy(&[hung], START, Bundled) {
        requests.add(START, peer, piece("film", 1 << 33), Bundled, &mut out);
    }
    assert!(!requests.is_full(FOLDER, START, Bundled));
    let deadline = requests.next_wake(START).expect("a deadline");
    assert!(requests.take_overdue(Time(deadline.0 - 1), &mut out).is_empty());
    assert_eq!(requests.take_overdue(deadline, &mut out).len(), 2);
    assert!(!requests.are_open());
    assert_eq!(requests.least_busy(&[hung, good], deadline, Bundled), Some(good));
    let alone = requests.least_busy(&[hung], deadline, Bundled);
    assert_eq!(alone, Some(hung), "the only holder is tried again");
    requests.add(deadline, hung, piece("film", 1 << 33), Bundled, &mut out);
    let next = [Bundled, Urgent].map(|manner| requests.least_busy(&[hung], deadline, manner));
    assert_eq!(next, [None, Some(hung)], "an edit does not wait for that attempt");
}

#[test]
fn small_files_share_a_request_only_while_the_peer_is_busy() {
    let (mut requests, mut out) = (Requests::new(0), Vec::new());
    for name in ["a", "b", "c"] {
        requests.add(START, PEER, piece(name, 100), Bundled, &mut out);
        requests.flush(START, &mut out);
    }
    assert!(matches!(asked(&mut out)[..], [(_, 1)]));
    assert_eq!(requests.next_wake(START), Some(START + FILL_FOR));
    requests.flush(START + FILL_FOR, &mut out);
    assert!(matches!(asked(&mut out)[..], [(_, 2)]));
}

#[test]
fn a_bundle_has_one_folder_and_fits_into_a_frame() {
    for path in ["p".repeat(PATHS_BYTES_MAX / PARTS_MAX), "p".repeat(4_000)] {
        let (mut requests, mut out) = (Requests::new(0), Vec::new());
        let part = ContentPart { part: Part::Slices(0, Slices([1 << 63; 2])), ..piece(&path, 128) };
        (0..=PARTS_MAX).for_each(|_| requests.add(START, PEER, part.clone(), Bundled, &mut out));
        let Some(Effect::Ask { frame, .. }) = out.pop() else { panic!("no request") };
        assert!(postcard::to_vec(&frame).unwrap().len() <= PAYLOAD_BYTES_MAX);
    }
    let (mut requests, mut out) = (Requests::new(0), Vec::new());
    for folder in [FOLDER, FolderId([1; 16])] {
        requests.add(START, PEER, ContentPart { folder, ..piece("a", 1) }, Bundled, &mut out);
    }
    assert!(matches!(asked(&mut out)[..], [(_, 1)]));
}

#[test]
fn a_replica_is_asked_for_whole_pieces() {
    let mut requests = Requests::new(0);
    let part = ContentPart { part: Part::Chunks(0), ..piece("a", 100_000) };
    requests.add(START, Holder::Replica(NodeId([1; 32])), part, Urgent, &mut Vec::new());
    let [ReplicaCall::Fetch { parts, .. }] = &requests.take_replica_calls()[..] else {
        panic!("no fetch")
    };
    assert!(matches!(parts[..], [(_, _, Part::Piece(0))]));
}

#[test]
fn an_abandoned_file_leaves_the_rest_of_its_bundle_in_place() {
    let (mut requests, mut out) = (Requests::new(0), Vec::new());
    for name in ["a", "b", "c"] {
        requests.add(START, PEER, piece(name, 100), Bundled, &mut out);
    }
    requests.abandon(FOLDER, "a", &mut out);
    requests.flush(START, &mut out);
    requests.abandon(FOLDER, "b", &mut out);
    let [(number, 2)] = asked(&mut out)[..] else { panic!("one request for b and c") };
    let request = requests.received(&PEER, number, START).unwrap().1;
    assert_eq!((request.bytes, request.parts), (200, vec![(100, piece("c", 100))]));
    assert!(!requests.are_open());
}

#[test]
fn a_full_window_has_room_for_urgent_parts() {
    let (mut requests, mut out) = (Requests::new(0), Vec::new());
    while requests.least_busy(&[PEER], START, Bundled).is_some() {
        requests.add(START, PEER, piece("film", 1 << 30), Bundled, &mut out);
    }
    assert_eq!(requests.least_busy(&[PEER], START, Urgent), Some(PEER));
}

#[test]
fn under_a_speed_limit_an_edit_waits_only_for_other_edits_and_folders_take_turns() {
    let (mut requests, mut out) = (Requests::new(100_000), Vec::new());
    requests.add(START, PEER, piece("film", 1 << 40), Bundled, &mut out);
    assert!(requests.is_full(FOLDER, START, Bundled) && !requests.is_full(FOLDER, START, Urgent));
    requests.add(START, PEER, piece("note", 50_000), Urgent, &mut out);
    assert!(requests.is_full(FOLDER, START, Urgent));
    assert_eq!(requests.next_wake(START), Some(Time::from_ms(500)));
    let other = FolderId([1; 16]);
    assert_eq!(requests.in_turn(vec![FOLDER, other]), [other, FOLDER]);
}

#[test]
fn a_replica_is_never_sent_a_frame() {
    let (mut requests, mut out) = (Requests::new(0), Vec::new());
    let replica = PEER.device();
    requests.add(START, Holder::Replica(replica), piece("secret", 1), Urgent, &mut out);
    requests.abandon(FOLDER, "secret", &mut out);
    assert!(out.is_empty(), "{out:?}");
    let calls = requests.take_replica_calls();
    let [ReplicaCall::Fetch { request, parts, .. }, cancel] = &calls[..] else {
        panic!("{calls:?}")
    };
    assert_eq!(
        (&*parts[0].0, cancel),
        ("secret", &ReplicaCall::Cancel { replica, request: *request })
    );
}
