//! Tests of deleting sent letters: a letter that was not sent yet never arrives, and readers' nodes are asked to delete
//! letters that were sent.

use super::letters::{taken, world};
use crate::LetterId;
use crate::courier::testing::*;
use crate::event::{Deletion, Event};
use crate::rows::{LetterState, Withdrawal};

/// Deletes letters of node 0. Returns the outcomes, once the disk has answered.
fn delete(w: &mut World, letters: &[LetterId], everywhere: bool) -> Result<Vec<Deletion>, String> {
    let newest = |id: &LetterId| {
        let disk = &w.nodes[0].disk.sent[id].0;
        w.core(0).letter(id).unwrap_or(disk).clone()
    };
    let letters = letters.iter().map(newest).collect();
    let ask = 1_000 + w.nodes[0].deleted.len() as u64;
    w.give(0, Event::Delete { ask, letters, everywhere });
    while !w.nodes[0].deleted.contains_key(&ask) {
        w.run_for(ms(1));
    }
    w.nodes[0].deleted[&ask].clone()
}

fn is_with_reader(w: &World, letter: LetterId) -> bool {
    w.nodes[1].disk.came.contains_key(&(id(0), letter))
}

#[test]
fn a_letter_that_had_not_left_never_arrives() {
    let mut w = world(5, 1);
    w.crash(1, ms(50));
    w.run_for(secs(1));
    let ask = w.letter(0, 1, b"never mind");
    w.run_for(secs(1));
    let letter = taken(&w, 0, ask);
    assert_eq!(delete(&mut w, &[letter], false), Ok(vec![Deletion::Withdrawn]));
    assert!(w.nodes[0].disk.sent.is_empty() && w.core(0).letter(&letter).is_none());
    w.start(1);
    w.run_for(secs(30));
    assert!(w.nodes[1].disk.came.is_empty());
}

#[test]
fn unread_letters_are_deleted_there_if_asked_and_read_ones_stay() {
    let mut w = world(5, 2);
    let asks = [w.letter(0, 1, b"one"), w.letter(0, 1, b"two"), w.letter(0, 1, b"three")];
    w.run_for(secs(2));
    let letters = asks.map(|ask| taken(&w, 0, ask));
    let [one, two, three] = letters;
    // The second letter was read, and the sender does not know that yet.
    w.nodes[1].disk.came.get_mut(&(id(0), two)).expect("it came").read = true;
    assert_eq!(delete(&mut w, &[one], false), Ok(vec![Deletion::There]));
    w.run_for(secs(5));
    assert!(is_with_reader(&w, one), "nobody was asked");
    assert_eq!(delete(&mut w, &[two, three], true), Ok(vec![Deletion::Asked; 2]));
    w.run_for(secs(5));
    assert_eq!([two, three].map(|letter| is_with_reader(&w, letter)), [true, false]);
    assert!(w.nodes[0].disk.withdrawals.is_empty(), "it was confirmed");
    w.quiet().expect("nothing is left over");
}

#[test]
fn a_letter_in_a_mailbox_is_withdrawn_also_by_a_sender_that_is_killed() {
    let mut w = World::new(6, 3, policy());
    w.nodes[5].policy.relay.mailbox = true;
    w.start_all();
    w.run_for(secs(2));
    w.crash(1, ms(50));
    w.run_for(secs(1));
    let ask = w.letter(0, 1, b"at the mailbox");
    w.run_for(secs(3));
    let letter = taken(&w, 0, ask);
    assert_eq!(w.nodes[0].turned[&letter], LetterState::Stored);
    assert_eq!(delete(&mut w, &[letter], false), Ok(vec![Deletion::Asked]));
    w.crash(0, ms(0));
    w.run_for(secs(1));
    w.start(0);
    w.run_for(secs(1));
    w.start(1);
    w.run_for(secs(20));
    assert!(!is_with_reader(&w, letter));
    assert!(w.nodes[0].disk.withdrawals.is_empty(), "it was confirmed");
    assert_eq!(w.nodes[5].disk.kept_count(), 0, "the mailbox has nothing left");
}

#[test]
fn requests_are_repeated_until_they_are_confirmed() {
    let mut w = world(5, 4);
    let ask = w.letter(0, 1, b"hello");
    w.run_for(secs(2));
    let letter = taken(&w, 0, ask);
    w.weather.loss_permille = 1000;
    assert_eq!(delete(&mut w, &[letter], true), Ok(vec![Deletion::Asked]));
    w.run_for(secs(60));
    assert!(is_with_reader(&w, letter));
    w.weather.loss_permille = 0;
    w.run_for(secs(600));
    assert!(!is_with_reader(&w, letter));
}

#[test]
fn a_disk_that_fails_deletes_nothing_and_the_letter_goes_on() {
    let mut w = world(5, 6);
    w.crash(1, ms(50));
    w.run_for(secs(1));
    let ask = w.letter(0, 1, b"hello");
    w.run_for(secs(1));
    let letter = taken(&w, 0, ask);
    w.nodes[0].disk.fails = true;
    assert!(delete(&mut w, &[letter], false).is_err());
    w.nodes[0].disk.fails = false;
    w.start(1);
    w.run_until(secs(30), World::all_delivered);
    assert!(is_with_reader(&w, letter));
}

#[test]
fn a_letter_that_had_not_left_is_known_not_to_have_left_after_a_failed_deletion() {
    let mut w = world(5, 7);
    w.crash(1, ms(50));
    w.run_for(secs(1));
    let ask = w.letter(0, 1, b"never mind");
    w.run_for(secs(1));
    let letter = taken(&w, 0, ask);
    w.nodes[0].disk.fails = true;
    assert!(delete(&mut w, &[letter], false).is_err());
    w.nodes[0].disk.fails = false;
    assert_eq!(delete(&mut w, &[letter], false), Ok(vec![Deletion::Withdrawn]));
}

#[test]
fn a_withdrawal_is_saved_as_a_kept_letter() {
    let withdrawal = Withdrawal { id: LetterId([7; 16]), reader: id(1), expires_ms: 5 };
    assert_eq!(Withdrawal::of(&withdrawal.kept()), Some(withdrawal));
}
