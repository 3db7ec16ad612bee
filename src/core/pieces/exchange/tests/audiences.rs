//! Private files: what their recipients get, and what other peers see.

use std::time::Duration;

use super::alone::{Alone, ask, asks, have, nopes};
use super::*;
use crate::event::{Effect, Event, StoreOutcome};
use crate::frame::{HeldPieces, PieceFrame, Reject};
use crate::rows::TransferPhase;

const FILE: FileId = FileId([1; 32]);
const MINUTE: Duration = Duration::from_secs(60);

/// A core that is linked with the nodes 1 to 3, which keep the index.
fn member() -> Alone {
    let mut alone = Alone::new(3);
    alone.tell(Event::Graph(Arc::new(view(0..4))));
    alone
}

fn sent_to(recipients: &[usize]) -> Event {
    let recipients = recipients.iter().map(|n| id(*n)).collect();
    let audience = Audience::Private { recipients, sender: None };
    Event::Serve(KnownFile { audience, ..file(1, 2, Bitmap::all(2)) })
}

fn wants() -> PieceFrame {
    PieceFrame::Have { file: FILE, manifest_bytes: 0, held: HeldPieces::Nothing, wants: true }
}

/// All effects that reach a peer.
fn seen_by(n: usize, out: &[Effect]) -> Vec<Effect> {
    let reaches = |effect: &&Effect| match effect {
        Effect::Send { peer, .. } | Effect::Ask { peer, .. } | Effect::Read { peer, .. } => {
            *peer == id(n)
        }
        _ => false,
    };
    out.iter().filter(reaches).cloned().collect()
}

/// What node 3 sees if it asks for the file in every way.
fn probe(alone: &mut Alone) -> Vec<Effect> {
    let frames = [
        wants(),
        PieceFrame::Seek { file: FILE },
        ask(1, FilePart::Manifest, 100),
        ask(2, FilePart::Piece(0), 100),
        ask(3, FilePart::Piece(99), 100),
    ];
    let out: Vec<Effect> = frames.into_iter().flat_map(|frame| alone.hear(3, frame)).collect();
    seen_by(3, &out)
}

fn is_told_of_all(n: usize, out: &[Effect]) -> bool {
    seen_by(n, out).iter().any(|effect| {
        matches!(effect, Effect::Send { frame: PieceFrame::Have { held: HeldPieces::All, .. }, .. })
    })
}

fn is_announced(out: &[Effect]) -> bool {
    out.iter().any(|effect| matches!(effect, Effect::Send { frame: PieceFrame::Announce(_), .. }))
}

#[test]
fn others_get_the_answers_of_a_node_that_does_not_have_the_file() {
    let mut sender = member();
    sender.tell(sent_to(&[1]));
    let seen = probe(&mut sender);
    assert_eq!(seen, probe(&mut member()));
    assert_eq!(nopes(&seen), [1, 2, 3].map(|request| (request, Reject::Absent)));

    let mut later = sender.wait(40 * MINUTE);
    later.extend(sender.tell(sent_to(&[1, 2])));
    later.extend(sender.tell(Event::Forget { file: FILE }));
    assert!(!is_announced(&later));
    assert_eq!(seen_by(3, &later), []);
}

#[test]
fn a_recipient_is_served() {
    let mut sender = member();
    sender.tell(sent_to(&[1]));
    assert!(is_told_of_all(1, &sender.hear(1, wants())));
    for (request, part) in [(1, FilePart::Manifest), (2, FilePart::Piece(0))] {
        let out = sender.hear(1, ask(request, part, 100));
        assert!(matches!(seen_by(1, &out)[..], [Effect::Read { .. }]), "{out:?}");
    }
}

#[test]
fn a_replica_gets_only_the_files_that_are_sent_to_it() {
    use kith_mesh::access::{Access, Roster};

    let roster = Roster { replicas: [(([9; 16], id(3)), None)].into(), ..Roster::default() };
    let access = Access { roster: Some(Arc::new(roster)), ..Access::default() };
    let is_read = |out: Vec<Effect>| out.iter().any(|one| matches!(one, Effect::Read { .. }));
    let mut sender = member();
    sender.tell(Event::Access(Arc::new(access)));
    sender.tell(Event::Serve(file(1, 2, Bitmap::all(2))));
    assert!(is_told_of_all(1, &sender.hear(1, wants())));
    let seen = probe(&mut sender);
    assert!(!is_told_of_all(3, &seen) && !is_read(seen));
    sender.tell(sent_to(&[3]));
    assert!(is_read(sender.hear(3, ask(4, FilePart::Piece(0), 100))));
}

#[test]
fn a_waiting_peer_is_told_when_the_audience_includes_it() {
    let mut sender = member();
    sender.tell(sent_to(&[1]));
    for n in [2, 3] {
        assert!(!is_told_of_all(n, &sender.hear(n, wants())));
    }
    let out = sender.tell(sent_to(&[1, 2]));
    assert!(is_told_of_all(2, &out) && !is_told_of_all(3, &out));
    assert!(is_told_of_all(3, &sender.tell(Event::Serve(file(1, 2, Bitmap::all(2))))));
    assert!(is_announced(&sender.wait(MINUTE)), "it is public now");
}

#[test]
fn only_the_sender_learns_of_a_private_download() {
    let mut recipient = member();
    let hints = Hints { sender: Some(id(1)), ..Hints::default() };
    let mut out = recipient.tell(Event::Get { transfer: 1, file: FILE, hints });
    out.extend(recipient.hear(2, have(1, HeldPieces::All)));
    out.extend(recipient.hear(1, have(1, HeldPieces::All)));
    let (peer, request) = recipient.asked_manifest();
    out.extend(recipient.tell(Event::Received { peer, request }));
    let audience = Audience::after_get(None, Some(id(1)));
    let known = KnownFile { audience, ..file(1, 2, Bitmap::none(2)) };
    out.extend(recipient.tell(Event::Prepared { transfer: 1, file: known }));
    assert_eq!(probe(&mut recipient), probe(&mut member()));

    out.extend(recipient.tell(Event::LinkUp { peer: id(2), rtt_us: 100 }));
    for (peer, request, piece) in asks(&out) {
        out.extend(recipient.tell(Event::Received { peer, request }));
        let outcome = StoreOutcome::Good;
        out.extend(recipient.tell(Event::Stored { transfer: 1, piece, outcome }));
    }
    out.extend(recipient.tell(Event::Committed { transfer: 1 }));
    out.extend(recipient.tell(Event::Finished { transfer: 1 }));
    out.extend(recipient.wait(40 * MINUTE));
    assert_eq!(recipient.row().phase, TransferPhase::Done);
    assert!(!is_announced(&out));
    assert_eq!((seen_by(2, &out), seen_by(3, &out)), (vec![], vec![]));
    let out = recipient.hear(3, ask(4, FilePart::Piece(0), 100));
    assert_eq!(nopes(&out), [(4, Reject::Absent)]);
}

#[test]
fn a_resumed_private_download_requests_a_link_to_its_sender_only() {
    let mut recipient = member();
    let mut out = recipient.tell(Event::Resume { transfer: 1, file: FILE, sender: Some(id(7)) });
    out.extend(recipient.wait(MINUTE));
    out.retain(|effect| *effect != Effect::Changed);
    out.dedup();
    assert_eq!(out, [Effect::NeedLink { peer: id(7), addrs: Vec::new() }]);
    let out = recipient.tell(Event::LinkUp { peer: id(7), rtt_us: 100 });
    assert_eq!(seen_by(7, &out), [Effect::Send { peer: id(7), frame: wants() }]);
}
