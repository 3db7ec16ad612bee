//! Two ends of a delivery, with the frames passed between them.

mod holding_area;

use std::time::Duration;

use DeliveryState::{Failed, Received, Transferring, Waiting};
use kith_base::wire::bounded::List;
use kith_mesh::Time;
use kith_mesh::record::Card;
use kith_mesh::view::NodeView;

use super::incoming::{PATIENCE, PATIENCE_WITH_OFFER};
use super::ledger::RECORDS_MAX;
use super::*;
use crate::Audience;
use crate::rows::{Bottleneck, TransferPhase, TransferRow};

const SENDER: NodeId = NodeId([1; 32]);
const RECIPIENT: NodeId = NodeId([2; 32]);
const FILE: FileId = FileId([7; 32]);
const NOW: Time = Time(0);

fn view() -> Arc<View> {
    let card = Arc::new(Card::default());
    let node = |id| NodeView { id, state: NodeState::Alive, since_ms: 0, card: Arc::clone(&card) };
    Arc::new(View { nodes: vec![node(SENDER), node(RECIPIENT)], ..View::nothing() })
}

fn row(phase: TransferPhase, bottleneck: Bottleneck) -> TransferRow {
    TransferRow {
        transfer: 1,
        share: false,
        file: Some(FILE),
        name: String::new(),
        phase,
        bytes: 20,
        bytes_done: 0,
        bytes_received: 0,
        pieces: 2,
        pieces_done: 0,
        bytes_per_second: 0,
        bottleneck,
        sources: Vec::new(),
        problem: String::new(),
        elapsed_ms: 0,
    }
}

fn restarted(end: &mut Deliveries, held: bool) -> Deliveries {
    let saved = end.take_unsaved().into_iter().filter_map(|(key, record)| Some((key, record?)));
    Deliveries::new(saved.collect(), |_, _| held)
}

struct Pair {
    sender: Deliveries,
    recipient: Deliveries,
    /// What a check of the sender's disk finds.
    disk: Option<DeliveryObstacle>,
    frames: usize,
    given_up: Vec<&'static str>,
}

impl Pair {
    fn linked() -> Pair {
        let end = || Deliveries::new(BTreeMap::new(), |_, _| false);
        let mut pair =
            Pair { sender: end(), recipient: end(), disk: None, frames: 0, given_up: Vec::new() };
        pair.link();
        pair
    }

    fn link(&mut self) {
        let mut out = Vec::new();
        self.recipient.link_up(SENDER, &mut out);
        self.recipient.graph_changed(view(), &mut out);
        self.sender.link_up(RECIPIENT, &mut out);
        self.sender.graph_changed(view(), &mut out);
        self.run(out);
    }

    fn run(&mut self, effects: Vec<DeliveryEffect>) {
        for effect in effects {
            let mut out = Vec::new();
            self.frames += usize::from(matches!(effect, DeliveryEffect::Send { .. }));
            match effect {
                DeliveryEffect::Send { frame: PieceFrame::Offers(offers), .. } => {
                    self.recipient.offers((NOW, 0), SENDER, &offers, |_| false, &mut out);
                }
                DeliveryEffect::Send { frame: PieceFrame::Receipts(receipts), .. } => {
                    self.sender.receipts(NOW, RECIPIENT, &receipts);
                }
                DeliveryEffect::Send { frame: PieceFrame::Holds(holds), .. } => {
                    self.sender.holds(NOW, RECIPIENT, &holds)
                }
                DeliveryEffect::Check(file) => {
                    self.sender.checked(
                        file,
                        self.disk.map_or(Ok(&Audience::Public), Err),
                        &mut out,
                    );
                }
                DeliveryEffect::GiveUp { why, .. } => self.given_up.push(why),
                DeliveryEffect::NeedLink(_) => {}
                other => panic!("{other:?}"),
            }
            self.run(out);
        }
    }

    fn send(&mut self, message: u8) {
        let file = SentFile { file: FILE, name: "cv.txt".into(), bytes: 20 };
        let mut out = Vec::new();
        self.sender.sent(0, RECIPIENT, [message; 16], vec![file], &mut out);
        self.run(out);
    }

    fn begin(&mut self, origin: DownloadOrigin) {
        self.recipient.download_begun(0, 1, (FILE, Some(SENDER)), origin);
        let mut out = Vec::new();
        self.sender.peer_wants(NOW, RECIPIENT, FILE, &mut out);
        self.run(out);
    }

    fn receive(&mut self, message: u8) {
        self.begin(DownloadOrigin::Message(SentBy { peer: SENDER, message: [message; 16] }));
    }

    fn progress(&mut self, after: Duration, phase: TransferPhase, bottleneck: Bottleneck) {
        let mut out = Vec::new();
        self.recipient.transfers_changed(NOW + after, &[&row(phase, bottleneck)], &mut out);
        if phase.is_over() {
            self.sender.peer_rests(NOW, RECIPIENT, FILE, &mut out);
        }
        self.run(out);
    }

    fn reach(&mut self, phase: TransferPhase) {
        self.progress(Duration::ZERO, phase, Bottleneck::None);
    }

    fn starve(&mut self, after: Duration) {
        self.progress(after, TransferPhase::Fetching, Bottleneck::Holders);
    }

    /// The states at the sender, then those at the recipient.
    fn states(&self) -> Vec<DeliveryState> {
        let rows = self.sender.rows(None).into_iter().chain(self.recipient.rows(None));
        rows.map(|row| row.state).collect()
    }
}

#[test]
fn a_file_is_received_only_when_its_download_is_done_and_waits_again_if_it_is_sent_again() {
    let mut pair = Pair::linked();
    pair.send(1);
    assert_eq!(pair.states(), [Waiting; 2]);
    pair.receive(1);
    pair.reach(TransferPhase::Finishing);
    assert_eq!(pair.states(), [Transferring; 2]);
    pair.reach(TransferPhase::Done);
    assert_eq!(pair.states(), [Received; 2]);
    pair.send(2);
    assert_eq!(pair.states(), [Received, Waiting, Received, Waiting]);
    pair.disk = Some(DeliveryObstacle::Missing);
    pair.run(vec![DeliveryEffect::Check(FILE)]);
    assert_eq!(pair.states(), [Received, Failed, Received, Failed]);
}

#[test]
fn offers_and_receipts_reach_a_linked_peer_that_is_suspect() {
    let mut pair = Pair::linked();
    let mut suspect = View::clone(&view());
    for node in &mut suspect.nodes {
        node.state = NodeState::Suspect;
    }
    for end in [&mut pair.sender, &mut pair.recipient] {
        end.graph_changed(Arc::new(suspect.clone()), &mut Vec::new());
    }
    pair.send(1);
    assert_eq!(pair.states(), [Waiting; 2]);
    pair.receive(1);
    pair.reach(TransferPhase::Done);
    assert_eq!(pair.states(), [Received; 2]);
}

#[test]
fn a_receipt_survives_a_crash_of_both_ends() {
    let mut pair = Pair::linked();
    pair.send(1);
    pair.receive(1);
    pair.sender = restarted(&mut pair.sender, false);
    pair.recipient = restarted(&mut pair.recipient, true);
    assert_eq!(pair.states(), [Waiting, Received]);
    pair.link();
    assert_eq!(pair.states(), [Received; 2]);
    let frames = pair.frames;
    pair.link();
    assert_eq!(pair.frames, frames, "a settled delivery causes no traffic");
}

#[test]
fn an_obstacle_ends_the_download_and_may_pass() {
    let mut pair = Pair::linked();
    pair.send(1);
    pair.disk = Some(DeliveryObstacle::Missing);
    pair.receive(1);
    pair.reach(TransferPhase::Seeking);
    assert_eq!(pair.given_up, [DeliveryObstacle::Missing.as_str()]);
    assert_eq!(pair.states(), [Failed; 2]);

    // The sender learns that the file is back only from the check that the next download causes.
    pair.disk = None;
    pair.receive(1);
    pair.reach(TransferPhase::Seeking);
    pair.reach(TransferPhase::Done);
    assert_eq!((pair.given_up.len(), pair.states()), (1, vec![Received; 2]));
}

#[test]
fn a_resumed_download_gives_up_too_and_a_plain_get_never_does() {
    let mut pair = Pair::linked();
    pair.send(1);
    pair.receive(1);
    pair.recipient = restarted(&mut pair.recipient, false);
    pair.disk = Some(DeliveryObstacle::Changed);
    pair.link();
    pair.begin(DownloadOrigin::Resumed);
    pair.starve(Duration::ZERO);
    assert_eq!(pair.given_up, [DeliveryObstacle::Changed.as_str()]);
    pair.begin(DownloadOrigin::Ticket);
    pair.starve(Duration::ZERO);
    pair.starve(PATIENCE_WITH_OFFER);
    assert_eq!(pair.given_up.len(), 1);
}

#[test]
fn the_sender_hears_of_failed_stopped_and_declined_downloads() {
    let mut pair = Pair::linked();
    pair.send(1);
    let outcome = |pair: &Pair| pair.sender.rows(None)[0].record.outcome;
    for (phase, heard) in [
        (TransferPhase::Failed, DeliveryOutcome::Failed),
        (TransferPhase::Stopped, DeliveryOutcome::Stopped),
    ] {
        pair.receive(1);
        assert_eq!(pair.states()[0], Transferring);
        pair.reach(phase);
        assert_eq!((pair.states(), outcome(&pair)), (vec![Failed; 2], Some(heard)));
    }
    let mut out = Vec::new();
    pair.recipient.decline(SENDER, Some([1; 16]), &mut out);
    pair.run(out);
    assert_eq!(outcome(&pair), Some(DeliveryOutcome::Declined));
}

#[test]
fn after_a_start_only_an_unfinished_or_failed_file_is_downloaded_automatically() {
    for (phase, decision) in [
        (TransferPhase::Fetching, AutomaticDownload::Begin),
        (TransferPhase::Failed, AutomaticDownload::Retry),
        (TransferPhase::Stopped, AutomaticDownload::Skip),
        (TransferPhase::Done, AutomaticDownload::Skip),
    ] {
        let mut pair = Pair::linked();
        pair.send(1);
        pair.receive(1);
        pair.reach(phase);
        let recipient = restarted(&mut pair.recipient, false);
        let sent_by = SentBy { peer: SENDER, message: [1; 16] };
        assert_eq!(recipient.automatic_download(sent_by, FILE, true), decision);
        assert_eq!(recipient.automatic_download(sent_by, FILE, false), AutomaticDownload::Begin);
    }
}

#[test]
fn a_sender_that_has_offered_nothing_is_not_waited_for_while_it_is_linked() {
    let mut pair = Pair::linked();
    pair.receive(1);
    pair.recipient.link_down(&SENDER);
    pair.starve(Duration::ZERO);
    pair.starve(PATIENCE);
    pair.link();
    pair.starve(PATIENCE);
    assert!(pair.given_up.is_empty(), "the time without a link does not count");
    pair.starve(PATIENCE * 2);
    assert_eq!((pair.given_up.len(), pair.states()), (1, vec![Failed]));
}

#[test]
fn another_node_neither_learns_of_a_private_download_nor_confirms_it() {
    let other = NodeId([3; 32]);
    let mut pair = Pair::linked();
    pair.send(1);
    let mut out = Vec::new();
    pair.sender.link_up(other, &mut out);
    let receipt = FileReceipt { message: [1; 16], file: FILE, outcome: DeliveryOutcome::Received };
    pair.sender.receipts(NOW, other, &[receipt]);
    assert_eq!(pair.states(), [Waiting; 2]);
    pair.recipient.link_up(other, &mut out);
    let offer =
        FileOffer { message: [1; 16], file: FILE, obstacle: Some(DeliveryObstacle::Changed) };
    pair.receive(1);
    pair.recipient.offers((NOW, 0), other, &[offer], |_| false, &mut out);
    pair.reach(TransferPhase::Seeking);
    pair.reach(TransferPhase::Done);
    assert_eq!(pair.states(), [Received, Received, Failed]);
}

#[test]
fn a_flood_of_offers_displaces_only_its_own_records() {
    let mut pair = Pair::linked();
    pair.send(1);
    let other = NodeId([3; 32]);
    let mut out = Vec::new();
    for n in 0..=RECORDS_MAX as u128 {
        pair.recipient.link_up(other, &mut out);
        let offer = FileOffer { message: n.to_be_bytes(), file: FILE, obstacle: None };
        pair.recipient.offers((NOW, 1), other, &[offer], |_| false, &mut out);
    }
    assert!(pair.recipient.rows(None).len() <= RECORDS_MAX);
    assert_eq!(pair.recipient.rows(Some(SENDER)).len(), 1);
}

#[test]
fn the_frames_keep_their_bytes() {
    let message = [5; 16];
    let bytes = |kind: u8, tail: &[u8]| [&[kind, 1][..], &message, &FILE.0, tail].concat();
    for (obstacle, tail) in [
        (None, &[0][..]),
        (Some(DeliveryObstacle::Changed), &[1, 0]),
        (Some(DeliveryObstacle::Missing), &[1, 1]),
        (Some(DeliveryObstacle::Withdrawn), &[1, 2]),
    ] {
        let frame =
            PieceFrame::Offers(List::first_of([FileOffer { message, file: FILE, obstacle }]));
        assert_eq!(postcard::to_vec(&frame).unwrap(), bytes(8, tail));
    }
    let outcomes = [
        DeliveryOutcome::Received,
        DeliveryOutcome::Failed,
        DeliveryOutcome::Stopped,
        DeliveryOutcome::Declined,
    ];
    for (outcome, number) in outcomes.into_iter().zip(0..) {
        let receipts = List::first_of([FileReceipt { message, file: FILE, outcome }]);
        assert_eq!(postcard::to_vec(&PieceFrame::Receipts(receipts)).unwrap(), bytes(9, &[number]));
    }
    for (hold, tail) in [(None, &[0][..]), (Some(HoldingState::Held), &[1, 1])] {
        let frame = PieceFrame::Holds(List::first_of([FileHold { message, file: FILE, hold }]));
        assert_eq!(postcard::to_vec(&frame).unwrap(), bytes(10, tail));
    }
}

#[test]
fn only_finished_deliveries_are_released_and_their_records_outlive_their_messages() {
    let mut pair = Pair::linked();
    pair.send(1);
    pair.send(2);
    let late = KEPT_MS + 1;
    let receipt = |message| FileReceipt {
        message: [message; 16],
        file: FILE,
        outcome: DeliveryOutcome::Received,
    };
    pair.sender.receipts(NOW, RECIPIENT, &[receipt(1)]);
    assert_eq!(pair.sender.finished_files(late), BTreeMap::new());
    pair.sender.expire(KEPT_MS);
    assert_eq!(pair.sender.rows(None).len(), 2);
    pair.sender.expire(late);
    assert_eq!(pair.sender.rows(None).len(), 1);

    pair.sender.receipts(NOW, RECIPIENT, &[receipt(2)]);
    assert_eq!(pair.sender.finished_files(KEPT_MS), [(FILE, false)].into());
    assert_eq!(pair.sender.finished_files(late), [(FILE, true)].into());
}

#[test]
fn an_offer_gets_its_receipt_even_before_the_graph_shows_its_sender() {
    let mut recipient = Deliveries::new(BTreeMap::new(), |_, _| false);
    let mut out = Vec::new();
    recipient.link_up(SENDER, &mut out);
    let offer = FileOffer { message: [1; 16], file: FILE, obstacle: None };
    recipient.offers((NOW, 0), SENDER, &[offer], |_| true, &mut out);
    assert!(matches!(out[..], [DeliveryEffect::Send { frame: PieceFrame::Receipts(_), .. }]));
}

#[test]
fn a_file_for_an_offline_recipient_survives_a_restart_and_is_offered_when_it_is_back() {
    let mut pair = Pair::linked();
    pair.sender = restarted(&mut pair.sender, false);
    pair.send(1);
    pair.sender = restarted(&mut pair.sender, false);
    assert_eq!((pair.states(), pair.frames), (vec![Waiting], 0));
    let mut out = Vec::new();
    for _ in 0..2 {
        pair.sender.graph_changed(view(), &mut out);
    }
    assert_eq!(out, [DeliveryEffect::NeedLink(RECIPIENT)]);
    pair.link();
    assert_eq!(pair.states(), [Waiting; 2]);
}
