//! Tests that letters get from their writer to the disk of their reader, and that receipts come back.

use std::sync::Arc;

use kith_mesh::access::Access;
use kith_mesh::record::Crypto;
use kith_mesh::trust::DenialReason;

use super::relay::counter;
use crate::LetterId;
use crate::courier::testing::*;
use crate::event::{Draft, Event, Fallback, PushError};
use crate::rows::{LetterState, Shards};
use crate::work::RealSealer;

/// Signs by repeating the key, which is enough for tests without forgery.
struct Plain([u8; 32]);

impl Crypto for Plain {
    fn key(&self) -> [u8; 32] {
        self.0
    }
    fn sign(&self, message: &[u8]) -> [u8; 64] {
        let mut sig = [0; 64];
        sig[..32].copy_from_slice(&self.0);
        sig[32] = message.iter().fold(0, |sum, byte| sum ^ byte);
        sig
    }
    fn verify(&self, key: &[u8; 32], message: &[u8], sig: &[u8]) -> bool {
        Plain(*key).sign(message) == *sig
    }
}

pub fn world(count: usize, seed: u64) -> World {
    let mut w = World::new(count, seed, policy());
    w.start_all();
    w
}

/// The letter that a request made.
#[track_caller]
pub fn taken(w: &World, from: usize, ask: u64) -> LetterId {
    w.nodes[from].pushed.get(&ask).expect("answered").clone().expect("taken").id
}

#[track_caller]
fn refused(w: &World, from: usize, ask: u64) -> PushError {
    w.nodes[from].pushed.get(&ask).expect("answered").clone().expect_err("refused")
}

#[test]
fn a_letter_arrives_once_and_its_sender_knows() {
    let mut w = world(6, 1);
    let ask = w.letter(0, 1, b"hello");
    w.run_for(secs(1));
    let letter = taken(&w, 0, ask);
    assert_eq!(w.nodes[0].turned[&letter], LetterState::Delivered);
    w.all_delivered().expect("it has come");
    assert_eq!(w.nodes[1].disk.came[&(id(0), letter)].body, b"hello");
    w.quiet().expect("nothing is left over");
    assert_eq!(w.core(0).under_way_count(), 0);
}

#[test]
fn real_onions_and_seals_carry_letters_receipts_fragments_and_kept_letters() {
    let mut w = World::new(8, 2, policy());
    for n in 0..8 {
        w.sealer(n, Box::new(RealSealer::new(Arc::new(Plain(key(n))))));
        w.nodes[n].policy.relay.mailbox = n >= 6;
    }
    w.start_all();
    w.letter(0, 1, b"hello");
    w.letter(0, 1, &[7; 40_000]);
    let shards = Some(Shards { k: 2, n: 3 });
    w.push(0, Draft { shards, ..draft(1, b"in parts") });
    w.run_for(secs(2));
    w.all_delivered().expect("all have come");
    w.crash(1, ms(100));
    w.run_for(secs(1));
    w.letter(0, 1, b"while you were away");
    w.letter(0, 1, &[8; 20_000]);
    w.run_for(secs(20));
    assert!(w.nodes[0].turned.values().filter(|state| **state == LetterState::Stored).count() == 2);
    w.crash(0, ms(100));
    w.start(1);
    w.run_for(secs(5));
    assert_eq!(w.nodes[1].disk.came.len(), 5, "also when the sender is gone");
    w.start(0);
    w.run_until(secs(60), World::all_delivered);
    assert_eq!(w.nodes[6].disk.kept_count() + w.nodes[7].disk.kept_count(), 0);
}

#[test]
fn a_lost_receipt_is_asked_for_by_sending_the_letter_again() {
    let mut w = world(6, 3);
    let ask = w.letter(0, 1, b"hello");
    // After the letter has come, all packets are lost.
    while w.nodes[1].disk.came.is_empty() {
        w.run_for(ms(1));
    }
    w.weather.loss_permille = 1000;
    w.run_for(ms(500));
    assert_ne!(w.nodes[0].turned[&taken(&w, 0, ask)], LetterState::Delivered);
    w.weather.loss_permille = 0;
    w.run_for(secs(30));
    w.all_delivered().expect("its sender knows");
    assert_eq!(w.nodes[1].disk.came.len(), 1);
    assert!(w.nodes[1].disk.duplicates > 0, "it was sent again");
}

#[test]
fn an_acknowledged_letter_outlives_its_sender() {
    for seed in 0..20 {
        let mut w = world(6, 100 + seed);
        w.weather.loss_permille = 1000;
        let ask = w.letter(0, 1, b"hello");
        while !w.nodes[0].pushed.contains_key(&ask) {
            w.run_for(ms(1));
        }
        w.crash(0, ms(100));
        w.weather.loss_permille = 0;
        w.run_for(secs(2));
        w.start(0);
        w.run_until(secs(10), World::all_delivered);
        assert_eq!(w.nodes[1].disk.came.len(), 1);
    }
}

#[test]
fn a_reader_that_dies_between_store_and_receipt_signs_when_it_is_back() {
    for seed in 0..20 {
        let mut w = world(6, 200 + seed);
        w.letter(0, 1, b"hello");
        while w.nodes[1].disk.came.is_empty() {
            w.run_for(ms(1));
        }
        w.crash(1, ms(100));
        w.run_for(secs(20));
        w.start(1);
        w.run_until(secs(5), World::all_delivered);
        assert_eq!(w.nodes[1].disk.came.len(), 1);
    }
}

#[test]
fn a_letter_that_the_disk_did_not_take_is_not_acknowledged() {
    let mut w = world(6, 4);
    w.nodes[0].disk.fails = true;
    let shards = Some(Shards { k: 2, n: 3 });
    let drafts = [draft(1, b"hello"), Draft { shards, ..draft(1, b"in parts") }];
    for draft in drafts.into_iter().chain([Draft { hops: Some(0), ..draft(1, b"straight") }]) {
        let ask = w.push(0, draft);
        w.run_for(secs(1));
        assert!(matches!(refused(&w, 0, ask), PushError::Disk(_)));
        assert_eq!(w.core(0).under_way_count(), 0);
    }
    w.nodes[0].disk.fails = false;
    w.run_for(secs(20));
    assert!(w.nodes[1].disk.came.is_empty(), "what was refused is not sent");
    w.quiet().expect("nothing is left over");
    let ask = w.letter(0, 1, b"hello");
    w.run_for(secs(1));
    taken(&w, 0, ask);
    w.all_delivered().expect("it has come");
}

#[test]
fn nothing_leaves_before_it_is_on_the_disk_and_sealing_does_not_wait_for_that() {
    let mut w = world(6, 4);
    w.weather.disk = (secs(5), secs(5));
    w.letter(0, 1, b"hello");
    w.push(0, Draft { key: Some("invoice-7".into()), ..draft(1, b"pay") });
    w.run_for(secs(4));
    assert_eq!(w.nodes[0].sealed.len(), 2);
    assert!(w.nodes[0].pushed.is_empty() && w.nodes[1].disk.came.is_empty());
    w.weather.disk = (ms(1), ms(1));
    w.run_for(ms(1100));
    w.all_delivered().expect("it left at once when it was safe");
}

#[test]
fn letters_that_waited_leave_in_the_order_in_which_they_were_written() {
    let mut w = world(6, 4);
    w.crash(1, ms(50));
    w.run_for(secs(1));
    let mut letters = Vec::new();
    for n in 0..50 {
        let ask = w.letter(0, 1, &[n]);
        w.run_for(ms(20));
        letters.push(taken(&w, 0, ask));
    }
    w.crash(0, ms(50));
    w.start(0);
    w.run_for(secs(1));
    w.nodes[0].sealed.clear();
    w.start(1);
    w.run_until(secs(10), World::all_delivered);
    assert_eq!(w.nodes[0].sealed[..50], letters);
}

#[test]
fn a_banned_node_writes_in_vain_and_is_not_told_that_it_arrived() {
    let mut w = world(6, 4);
    w.give(1, Event::Access(Access { banned: [id(0)].into(), ..Access::default() }.into()));
    let shards = Some(Shards { k: 2, n: 3 });
    let asks = [w.letter(0, 1, b"hello"), w.push(0, Draft { shards, ..draft(1, b"in parts") })];
    w.letter(2, 1, b"from another one");
    let back = w.letter(1, 0, b"the other way");
    w.run_for(secs(60));
    assert_eq!(w.nodes[1].disk.came.len(), 1);
    assert_eq!(refused(&w, 1, back), PushError::Denied(DenialReason::Banned));
    assert!(w.nodes[0].disk.came.is_empty());
    for ask in asks {
        assert_eq!(w.nodes[0].turned[&taken(&w, 0, ask)], LetterState::Sent);
    }
    w.give(1, Event::Access(Default::default()));
    w.run_until(secs(600), World::all_delivered);
}

#[test]
fn a_reader_whose_disk_fails_signs_nothing_until_it_works() {
    let mut w = world(6, 5);
    w.nodes[1].disk.fails = true;
    let ask = w.letter(0, 1, b"hello");
    w.run_for(secs(5));
    assert_eq!(w.nodes[0].turned[&taken(&w, 0, ask)], LetterState::Sent);
    w.nodes[1].disk.fails = false;
    w.run_until(secs(60), World::all_delivered);
}

#[test]
fn a_full_inbox_takes_nothing_and_later_does() {
    let mut w = world(6, 6);
    w.nodes[1].disk.came_max = 1;
    w.letter(0, 1, b"one");
    w.letter(0, 1, b"two");
    w.run_for(secs(5));
    assert_eq!(w.nodes[1].disk.came.len(), 1);
    w.nodes[1].disk.came_max = 2;
    w.run_until(secs(60), World::all_delivered);
}

#[test]
fn the_same_key_is_the_same_letter() {
    let mut w = world(6, 7);
    let keyed = || Draft { key: Some("invoice-7".into()), ..draft(1, b"pay") };
    let asks = [w.push(0, keyed()), w.push(0, keyed())];
    w.run_for(secs(2));
    let letters = asks.map(|ask| taken(&w, 0, ask));
    assert_eq!(letters[0], letters[1]);
    let (again, sent) = (w.push(0, keyed()), counter(&w, 0, "packets_sent"));
    w.run_for(secs(2));
    let now = counter(&w, 0, "packets_sent");
    assert_eq!(now, sent, "nothing leaves before it is known whether it is new");
    assert_eq!(refused(&w, 0, again), PushError::Before(letters[0]));
    assert_eq!(w.nodes[1].disk.came.len(), 1);
    w.quiet().expect("nothing is left over");
}

#[test]
fn what_cannot_be_sent_is_refused_with_a_reason() {
    let mut w = world(4, 8);
    w.configure(0, |policy| policy.letters.outbox_max = 2);
    let too_long = vec![0; 64 * 1024 + 1];
    let shards = |k, n| Draft { shards: Some(Shards { k, n }), ..draft(1, &[1; 40_000]) };
    let table = [
        (draft(0, b"me"), PushError::Self_),
        (draft(1, b""), PushError::Empty),
        (draft(1, &too_long), PushError::TooLong { bytes: 65_537, max: 65_536 }),
    ];
    for (draft, error) in table {
        let ask = w.push(0, draft);
        assert_eq!(refused(&w, 0, ask), error);
    }
    for (k, n) in [(0, 3), (4, 3), (3, 129), (2, 5)] {
        let ask = w.push(0, shards(k, n));
        assert!(matches!(refused(&w, 0, ask), PushError::Shards(_)), "{k}/{n}");
    }
    w.crash(1, ms(1));
    w.run_for(secs(1));
    for n in 0..3 {
        let ask = w.letter(0, 1, b"hello");
        w.run_for(ms(20));
        assert_eq!(w.nodes[0].pushed[&ask].is_ok(), n < 2);
        if n == 2 {
            assert_eq!(refused(&w, 0, ask), PushError::OutboxFull(2));
        }
    }
}

#[test]
fn without_a_relay_the_rules_decide() {
    for (fallback, hops, outcome) in [
        (Fallback::Always, None, Some(LetterState::Delivered)),
        (Fallback::Ask, None, None),
        (Fallback::Ask, Some(0), Some(LetterState::Delivered)),
        (Fallback::Never, None, Some(LetterState::Queued)),
    ] {
        let mut w = World::new(2, 9, policy());
        w.nodes.iter_mut().for_each(|node| node.policy.letters.fallback = fallback);
        w.start_all();
        let ask = w.push(0, Draft { hops, ..draft(1, b"hello") });
        w.run_for(secs(3));
        match (w.nodes[0].pushed[&ask].clone(), outcome) {
            (Err(error), None) => assert_eq!(error, PushError::NoRelay),
            (Ok(letter), Some(state)) => {
                let now = w.nodes[0].turned.get(&letter.id).copied();
                assert_eq!(now.unwrap_or(LetterState::Queued), state, "{fallback:?}");
            }
            (other, _) => panic!("{fallback:?}: {other:?}"),
        }
    }
}

#[test]
fn a_letter_that_was_taken_does_not_go_straight_because_the_relays_went() {
    let mut w = World::new(4, 10, policy_with(|policy| policy.letters.fallback = Fallback::Ask));
    w.start_all();
    w.crash(1, ms(1));
    w.run_for(secs(1));
    let ask = w.letter(0, 1, b"hello");
    w.run_for(secs(1));
    w.crash(2, ms(1));
    w.crash(3, ms(1));
    w.run_for(secs(1));
    w.start(1);
    w.run_for(secs(5));
    assert!(w.nodes[1].disk.came.is_empty());
    assert!(w.core(0).letter(&taken(&w, 0, ask)).expect("it waits").why.contains("relay"));
    w.start(2);
    w.run_until(secs(5), World::all_delivered);
    assert!(w.nodes[0].routes.iter().all(|(_, route)| route.len() > 2), "never direct");
}

#[test]
fn a_letter_expires_in_time_and_not_before_it_is_safe() {
    let mut w = world(4, 11);
    w.crash(1, ms(1));
    w.run_for(secs(1));
    let ask = w.push(0, Draft { ttl_s: Some(20), ..draft(1, b"hello") });
    w.run_for(secs(19));
    assert_ne!(w.nodes[0].turned.get(&taken(&w, 0, ask)), Some(&LetterState::Expired));
    w.run_for(secs(2));
    assert_eq!(w.nodes[0].turned[&taken(&w, 0, ask)], LetterState::Expired);
    let none = w.push(0, Draft { ttl_s: Some(0), ..draft(1, b"hello") });
    w.run_for(secs(3));
    assert_eq!(w.nodes[0].turned[&taken(&w, 0, none)], LetterState::Expired);
    w.nodes[0].disk.fails = true;
    let none = w.push(0, Draft { ttl_s: Some(0), ..draft(1, b"hello") });
    w.run_for(secs(3));
    assert!(matches!(refused(&w, 0, none), PushError::Disk(_)));
    w.quiet().expect("nothing is left over");
}

#[test]
#[ignore = "full: slow"]
fn a_thousand_letters_arrive_in_whatever_order_they_travel() {
    let mut w = world(8, 12);
    // Later packets overtake earlier ones.
    w.weather.delay = (ms(1), ms(400));
    for n in 0..1000_u32 {
        w.letter(0, 1, &n.to_be_bytes());
    }
    w.run_until(secs(120), World::all_delivered);
    assert_eq!(w.nodes[1].disk.came.len(), 1000);
    w.run_for(secs(2));
    w.quiet().expect("nothing is left over");
}

#[test]
fn that_it_was_shown_reaches_its_sender() {
    let mut w = world(6, 14);
    let ask = w.letter(0, 1, b"hello");
    w.run_for(secs(1));
    let letter = taken(&w, 0, ask);
    w.give(1, Event::Shown(vec![(id(0), letter)]));
    w.run_for(secs(1));
    assert_eq!(w.nodes[0].turned[&letter], LetterState::Read);
    assert_eq!(w.nodes[0].disk.sent[&letter].0.state, LetterState::Read);
}

#[test]
fn a_lost_read_receipt_is_sent_again_until_its_receiver_has_saved_it() {
    let mut w = world(6, 14);
    let asks = [w.letter(0, 1, b"one"), w.letter(0, 1, b"two")];
    w.run_for(secs(1));
    let [one, two] = asks.map(|ask| taken(&w, 0, ask));
    let state = |w: &World, letter| w.nodes[0].disk.sent[&letter].0.state;
    let shown = |letter| Event::Shown(vec![(id(0), letter)]);
    w.weather.loss_permille = 1000;
    w.give(1, shown(one));
    w.run_for(secs(60));
    assert_eq!(state(&w, one), LetterState::Delivered);
    w.weather.loss_permille = 0;
    w.nodes[0].disk.fails = true;
    w.run_for(secs(600));
    assert_eq!(state(&w, one), LetterState::Delivered);
    w.nodes[0].disk.fails = false;
    w.run_for(secs(600));
    assert_eq!(state(&w, one), LetterState::Read);

    // The sender is away, and has no mailbox.
    w.crash(0, ms(50));
    w.run_for(secs(1));
    w.give(1, shown(two));
    w.run_for(secs(60));
    w.start(0);
    w.run_for(secs(5));
    assert_eq!(state(&w, two), LetterState::Read);
    let waiting = |w: &World| w.core(1).rooms().into_iter().find(|room| room.0 == "read receipts");
    assert_eq!(waiting(&w).expect("a list").1, 0, "both were confirmed");
    let sealed = w.nodes[1].sealed.len();
    w.run_for(secs(3600));
    assert_eq!(w.nodes[1].sealed.len(), sealed, "nothing is repeated");
}

#[test]
fn many_read_letters_need_few_receipts() {
    let mut w = world(6, 16);
    let asks: Vec<_> = (0..200_u8).map(|n| w.letter(0, 1, &[n])).collect();
    w.run_until(secs(30), World::all_delivered);
    w.run_for(secs(1));
    let sealed = w.nodes[1].sealed.len();
    // A person reads one letter each millisecond.
    for ask in &asks {
        let letter = taken(&w, 0, *ask);
        w.give(1, Event::Shown(vec![(id(0), letter)]));
        w.run_for(ms(1));
    }
    w.run_for(secs(5));
    assert!(w.nodes[0].disk.sent.values().all(|(letter, _)| letter.state == LetterState::Read));
    let receipts = w.nodes[1].sealed.len() - sealed;
    assert!(receipts <= 20, "{receipts} receipts for 200 letters");
}

#[test]
fn a_reader_that_is_back_is_served_at_once() {
    let mut w = world(6, 15);
    w.crash(1, ms(50));
    w.run_for(secs(1));
    for n in 0..200_u32 {
        w.letter(0, 1, &n.to_be_bytes());
    }
    w.run_for(secs(1000));
    w.start(1);
    let took = w.run_until(secs(5), World::all_delivered);
    assert!(took < secs(3), "{took:?}");
}

#[test]
fn full_lanes_and_loss_only_cost_time() {
    let mut w = world(8, 16);
    w.weather.full_permille = 300;
    w.weather.loss_permille = 100;
    for n in 0..300_u32 {
        w.letter(0, 1, &n.to_be_bytes());
    }
    w.run_for(secs(60));
    // A letter and its receipt take eight hops together, and each hop loses a tenth of the packets. So a few letters
    // are not delivered yet and pause between tries.
    assert!(w.core(0).under_way_count() < 15);
    assert!(w.nodes[0].routes.iter().all(|(_, route)| route.len() == 5), "no way is shorter");
    w.weather.loss_permille = 0;
    w.run_until(secs(400), World::all_delivered);
}

#[test]
#[ignore = "full: slow"]
fn a_disk_that_is_far_behind_is_no_place_to_put_more() {
    let mut w = world(4, 18);
    w.weather.disk = (secs(60), secs(60));
    w.weather.loss_permille = 1000;
    let asks: Vec<u64> = (0..9000).map(|_| w.letter(0, 1, &[1; 60_000])).collect();
    let refused = asks.iter().filter(|ask| w.nodes[0].pushed.contains_key(ask)).count();
    assert!(refused > 7000, "{refused} were refused");
    w.weather.loss_permille = 0;
    w.run_for(secs(200));
    w.run_until(secs(600), World::all_delivered);
}

#[test]
#[ignore = "full: slow"]
fn texts_in_memory_are_bounded_and_all_arrive() {
    let mut w = World::new(8, 17, policy_with(|policy| policy.letters.body_bytes_max = 1 << 20));
    // These limits are so high that no packet is refused.
    w.nodes.iter_mut().for_each(|node| node.policy.relay.packets_per_second = 100_000);
    w.nodes.iter_mut().for_each(|node| node.policy.relay.packets_per_second_per_link = 100_000);
    w.start_all();
    w.crash(1, ms(50));
    w.run_for(secs(1));
    for n in 0..30 {
        w.letter(0, 1, &vec![n; 1 << 20]);
    }
    w.run_for(secs(2));
    w.crash(0, ms(50));
    w.run_for(secs(1));
    w.start(0);
    w.start(1);
    w.run_until(secs(120), World::all_delivered);
}
