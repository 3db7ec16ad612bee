//! Networks with a member list whose nodes are away for long, are removed, replaced or restored.

use std::time::Duration;

use super::letters::taken;
use crate::LetterId;
use crate::courier::testing::*;
use crate::event::{Draft, Event, Fallback, PushError};
use crate::rows::LetterState;

const SENDER: usize = 0;
const READER: usize = 1;

/// Members that are all mailboxes. The last of the nodes has not joined yet.
pub fn household(members: usize) -> World {
    let mut w = World::new(
        members + 1,
        1,
        policy_with(|policy| {
            policy.relay.mailbox = true;
            policy.letters.ttl = days(30);
        }),
    );
    (0..members).for_each(|n| w.admit(n));
    only(&mut w, &Vec::from_iter(0..members));
    w
}

pub fn days(n: u64) -> Duration {
    secs(n * 24 * 3600)
}

/// Stops all other nodes, starts these, and lets them work for five seconds.
pub fn only(w: &mut World, up: &[usize]) {
    for n in (0..w.nodes.len()).filter(|n| !up.contains(n)) {
        w.crash(n, ms(10));
    }
    w.run_for(ms(200));
    for n in up {
        if !w.is_up(*n) {
            w.start(*n);
        }
    }
    w.run_for(secs(5));
}

/// Lets time pass while all nodes are off.
fn skip(w: &mut World, long: Duration) {
    only(w, &[]);
    w.run_for(long);
}

pub fn write(w: &mut World, from: usize, draft: Draft) -> LetterId {
    let ask = w.push(from, draft);
    w.run_for(secs(2));
    taken(w, from, ask)
}

fn hello(w: &mut World) -> LetterId {
    write(w, SENDER, draft(READER, b"hello"))
}

fn state(w: &World, letter: LetterId) -> LetterState {
    w.nodes[SENDER].disk.sent[&letter].0.state
}

fn has_come(w: &World, letter: LetterId) -> bool {
    w.has(SENDER, &id(READER), letter)
}

#[test]
fn a_letter_and_its_receipts_pass_from_mailbox_to_mailbox() {
    let mut w = household(5);
    only(&mut w, &[SENDER]);
    let letter = hello(&mut w);
    for pair in [[SENDER, 2], [2, 3], [3, 4], [4, READER]] {
        skip(&mut w, days(3));
        only(&mut w, &pair);
    }
    assert!(has_come(&w, letter));
    only(&mut w, &[READER]);
    w.give(READER, Event::Shown(vec![(id(SENDER), letter)]));
    w.run_for(secs(1));
    for pair in [[READER, 3], [3, 2], [2, SENDER]] {
        skip(&mut w, days(3));
        only(&mut w, &pair);
    }
    assert_eq!(state(&w, letter), LetterState::Read);
    only(&mut w, &[0, 1, 2, 3, 4]);
    assert!(w.nodes.iter().all(|node| node.disk.kept_count() == 0), "no copy is left");
}

#[test]
fn a_reader_that_has_been_away_for_months_gets_its_letters() {
    let mut w = household(3);
    skip(&mut w, days(200));
    only(&mut w, &[SENDER, 2]);
    let letter = hello(&mut w);
    // The reader replaces its keys while it is alone, and is off for weeks again.
    only(&mut w, &[READER]);
    skip(&mut w, days(29));
    only(&mut w, &[READER]);
    w.run_for(secs(3600));
    only(&mut w, &[READER, 2]);
    assert!(has_come(&w, letter));
}

#[test]
fn a_promise_outlasts_the_absence_of_a_reader_without_a_member_list() {
    let mut w = World::new(3, 1, policy());
    w.nodes[2].policy.relay.mailbox = true;
    w.start_all();
    only(&mut w, &[SENDER, 2]);
    // The reader has not renewed the promise in time.
    w.crash(2, ms(10));
    let ends_ms = w.clock(2) + 10_000;
    w.nodes[2].disk.memo.grants.iter_mut().for_each(|(_, until_ms)| *until_ms = ends_ms);
    w.start(2);
    w.run_for(secs(20));
    let letter = hello(&mut w);
    only(&mut w, &[READER, 2]);
    assert!(has_come(&w, letter));
}

#[test]
fn a_mailbox_that_joined_while_the_reader_was_away_replaces_a_removed_one() {
    let mut w = household(3);
    only(&mut w, &[SENDER, 2]);
    let letter = hello(&mut w);
    w.expel(2);
    w.admit(3);
    only(&mut w, &[SENDER, 3]);
    w.update_roster(READER);
    only(&mut w, &[READER, 3]);
    assert!(has_come(&w, letter));
}

#[test]
fn a_letter_of_a_newcomer_stays_at_the_mailbox_until_the_reader_knows_of_the_newcomer() {
    let mut w = household(3);
    only(&mut w, &[2]);
    w.admit(3);
    only(&mut w, &[2, 3]);
    let letter = write(&mut w, 3, draft(READER, b"hello"));
    only(&mut w, &[READER, 2]);
    assert!(!w.has(3, &id(READER), letter));
    w.update_roster(READER);
    w.run_for(secs(1));
    assert!(w.has(3, &id(READER), letter));
}

#[test]
fn a_reader_that_wants_no_mailbox_gets_none() {
    let mut w = World::new(3, 1, policy_with(|policy| policy.relay.mailbox = true));
    w.nodes[READER].policy.letters.mailboxes = 0;
    (0..3).for_each(|n| w.admit(n));
    w.start_all();
    only(&mut w, &[SENDER, 2]);
    let letter = hello(&mut w);
    assert_eq!((state(&w, letter), w.nodes[2].disk.kept_count()), (LetterState::Queued, 0));
}

#[test]
fn restarts_of_the_sender_make_no_further_copies() {
    let mut w = household(3);
    only(&mut w, &[SENDER, 2]);
    hello(&mut w);
    for _ in 0..3 {
        only(&mut w, &[2]);
        only(&mut w, &[SENDER, 2]);
    }
    assert_eq!(w.nodes[2].disk.kept_count(), 1);
}

#[test]
fn a_mailbox_does_not_take_a_fetched_letter_again() {
    let mut w = household(4);
    only(&mut w, &[SENDER, 2, 3]);
    hello(&mut w);
    only(&mut w, &[READER, 2]);
    only(&mut w, &[]);
    only(&mut w, &[2, 3]);
    assert_eq!([2, 3].map(|n| w.nodes[n].disk.kept[&id(READER)].len()), [0, 1]);
}

#[test]
fn a_letter_for_keys_that_a_restored_reader_has_lost_is_sealed_again() {
    let mut w = household(3);
    let backup = w.nodes[READER].disk.clone();
    skip(&mut w, days(10));
    only(&mut w, &[SENDER, READER, 2]);
    only(&mut w, &[SENDER, 2]);
    let letter = hello(&mut w);
    w.nodes[READER].disk = backup;
    only(&mut w, &[READER, 2]);
    assert!(!has_come(&w, letter));
    only(&mut w, &[SENDER, 2]);
    only(&mut w, &[READER, 2]);
    assert!(has_come(&w, letter));
}

#[test]
fn a_restored_sender_hears_again_that_its_letter_has_arrived() {
    let mut w = household(3);
    only(&mut w, &[SENDER]);
    let letter = hello(&mut w);
    let backup = w.nodes[SENDER].disk.clone();
    only(&mut w, &[SENDER, READER, 2]);
    skip(&mut w, days(5));
    w.nodes[SENDER].disk = backup;
    for pair in [[READER, 2], [SENDER, 2], [READER, 2], [SENDER, 2]] {
        only(&mut w, &pair);
    }
    assert_eq!((state(&w, letter), w.nodes[READER].disk.came.len()), (LetterState::Delivered, 1));
}

#[test]
fn a_letter_does_not_expire_while_its_receipt_may_wait_at_an_absent_mailbox() {
    let mut w = household(3);
    only(&mut w, &[SENDER, 2]);
    let letter = write(&mut w, SENDER, Draft { ttl_s: Some(100), ..draft(READER, b"hello") });
    only(&mut w, &[READER, 2]);
    only(&mut w, &[SENDER]);
    w.run_for(secs(120));
    assert_eq!(state(&w, letter), LetterState::Stored);
    only(&mut w, &[SENDER, 2]);
    assert_eq!(state(&w, letter), LetterState::Delivered);
}

#[test]
fn a_receipt_reaches_a_sender_that_was_off_but_still_seemed_online() {
    let mut w = household(3);
    only(&mut w, &[SENDER, 2]);
    let letter = hello(&mut w);
    w.crash(SENDER, secs(4));
    w.start(READER);
    w.run_for(secs(10));
    assert!(has_come(&w, letter));
    only(&mut w, &[2]);
    only(&mut w, &[SENDER, 2]);
    assert_eq!(state(&w, letter), LetterState::Delivered);
}

#[test]
fn a_late_receipt_corrects_an_expired_letter() {
    let mut w = household(3);
    only(&mut w, &[SENDER, 2]);
    let letter = write(&mut w, SENDER, Draft { ttl_s: Some(20), ..draft(READER, b"hello") });
    w.run_for(secs(20));
    assert_eq!(state(&w, letter), LetterState::Expired);
    only(&mut w, &[SENDER, READER, 2]);
    assert!(has_come(&w, letter));
    assert_eq!(w.nodes[SENDER].turned[&letter], LetterState::Delivered);
    assert_eq!(state(&w, letter), LetterState::Delivered);
}

#[test]
fn a_letter_that_a_mailbox_stored_without_a_sequence_arrives() {
    for body in [b"hello".to_vec(), vec![7; 40_000]] {
        let mut w = household(3);
        only(&mut w, &[SENDER, 2]);
        w.unordered = true;
        let letter = write(&mut w, SENDER, draft(READER, &body));
        assert_eq!(state(&w, letter), LetterState::Stored);
        only(&mut w, &[]);
        w.unordered = false;
        only(&mut w, &[READER, 2]);
        assert!(has_come(&w, letter));
        only(&mut w, &[SENDER, 2]);
        assert_eq!(state(&w, letter), LetterState::Delivered);
    }
}

/// A node that is not upgraded yet counts as offline, with the card that the others have stored.
#[test]
fn a_letter_arrives_once_while_the_nodes_come_back_one_at_a_time() {
    for [first, second, third] in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]]
    {
        let mut w = household(3);
        only(&mut w, &[SENDER, 2]);
        let stored = hello(&mut w);
        only(&mut w, &[SENDER]);
        let queued = hello(&mut w);
        only(&mut w, &[]);
        only(&mut w, &[first]);
        only(&mut w, &[first, second]);
        only(&mut w, &[first, second, third]);
        assert_eq!([stored, queued].map(|letter| state(&w, letter)), [LetterState::Delivered; 2]);
        assert_eq!(w.nodes[READER].disk.came.len(), 2);
    }
}

#[test]
fn a_stored_letter_is_sent_again_soon_while_its_reader_counts_as_online() {
    let mut w = household(3);
    let asleep = w.nodes[READER].core.take();
    let letter = hello(&mut w);
    w.run_until(secs(120), |w| match state(w, letter) {
        LetterState::Stored => Ok(()),
        other => Err(format!("it is {other:?}")),
    });
    // The mailbox hands nothing over, and the graph does not change.
    w.configure(SENDER, |policy| policy.letters.hops = 0);
    let _stuck = w.nodes[2].core.take();
    w.nodes[READER].core = asleep;
    w.run_for(secs(60));
    assert_eq!(state(&w, letter), LetterState::Delivered);
}

#[test]
fn a_removed_node_refuses_new_letters_and_fails_waiting_ones() {
    let mut w = household(2);
    only(&mut w, &[SENDER]);
    let waiting = hello(&mut w);
    w.expel(SENDER);
    let ask = w.letter(SENDER, READER, b"hello");
    w.run_for(secs(1));
    assert_eq!(w.nodes[SENDER].pushed[&ask], Err(PushError::Removed));
    assert_eq!(state(&w, waiting), LetterState::Failed);
}

#[test]
fn a_sleeping_or_removed_relay_delays_nobody() {
    for removed in [false, true] {
        let mut w = household(3);
        if removed {
            w.expel(2);
        } else {
            w.low_power.insert(2);
            w.news();
        }
        w.run_for(secs(1));
        // The relay does nothing, but still counts as alive.
        let _asleep = w.nodes[2].core.take();
        w.letter(SENDER, READER, b"hello");
        w.run_for(ms(200));
        w.all_delivered().expect("the first try was enough");
    }
}

#[test]
fn a_relay_in_low_power_mode_is_used_if_there_is_no_other_way() {
    for apart in [false, true] {
        let mut w = household(3);
        w.low_power.insert(2);
        match apart {
            true => w.part(SENDER, READER, true),
            false => w.configure(SENDER, |policy| policy.letters.fallback = Fallback::Never),
        }
        w.run_for(secs(5));
        let letter = hello(&mut w);
        assert_eq!(state(&w, letter), LetterState::Delivered);
        assert_eq!(w.nodes[SENDER].disk.sent[&letter].0.paths, [[id(2)]]);
    }
}
