//! Letters on loan.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::super::loans::LENT_FOR;
use super::*;

const MAX: usize = usize::MAX;

/// Lends at most `limit` letters: those of the sender `with`, or those of all senders.
fn lend(store: &LetterStore, with: Option<u8>, limit: usize, now: Instant) -> Portion {
    let wanted = Wanted { with: with.map(node), limit, bytes_max: MAX, ..Wanted::default() };
    store.lend(&wanted, now).unwrap()
}

fn filled(letters: u64) -> LetterStore {
    let store = memory(LIMITS);
    let batch: Vec<_> = (1..=letters).map(|n| receive(n, 1 + (n % 2) as u8)).collect();
    store.commit(&batch).unwrap();
    store
}

fn numbers(portion: &Portion) -> Vec<u64> {
    portion.letters.iter().map(|letter| letter.seq).collect()
}

fn read(store: &LetterStore, letters: &[InLetter]) {
    let names: Vec<_> = letters.iter().map(|letter| (letter.from, letter.id)).collect();
    assert_eq!(store.mark_read(&names).unwrap().len(), letters.len());
}

#[test]
fn each_letter_is_lent_once_and_the_counts_are_true() {
    let (store, now) = (filled(40), Instant::now());
    let counts = |portion: &Portion| (portion.unread, portion.more, portion.lent);
    let all = Wanted { limit: MAX, bytes_max: MAX, ..Wanted::default() };
    let first = lend(&store, None, 10, now);
    assert_eq!((numbers(&first), counts(&first)), ((1..=10).collect(), (40, 30, 0)));
    let second = lend(&store, None, 10, now);
    assert_eq!((numbers(&second), counts(&second)), ((11..=20).collect(), (40, 20, 10)));
    read(&store, &first.letters);
    let third = lend(&store, Some(1), 5, now);
    // Node 1 sent the even letters: 5 were read, 5 are on loan, 10 are left.
    assert_eq!((numbers(&third), counts(&third)), (vec![22, 24, 26, 28, 30], (30, 5, 5)));
    let seen = store.peek(&Wanted { after: 38, ..all.clone() }, now).unwrap();
    assert_eq!((numbers(&seen), counts(&seen)), (vec![39, 40], (30, 15, 15)));
    assert_eq!(lend(&store, None, MAX, now).letters.len(), 15);
    let none = lend(&store, None, MAX, now);
    assert_eq!((numbers(&none), counts(&none)), (vec![], (30, 0, 30)));
    // Letters without an acknowledgement are handed out again.
    let early = lend(&store, None, MAX, now + LENT_FOR - Duration::from_millis(1));
    assert!(early.letters.is_empty());
    let again = lend(&store, None, MAX, now + LENT_FOR);
    assert_eq!((numbers(&again), counts(&again)), ((11..=40).collect(), (30, 0, 0)));
    read(&store, &again.letters);
    assert_eq!(lend(&store, None, MAX, now), Portion::default());
    counts_are_right(&store);
}

#[test]
#[ignore = "full: slow"]
fn a_portion_is_found_behind_any_number_of_lent_letters() {
    let (store, now) = (filled(6_000), Instant::now());
    assert_eq!(lend(&store, None, 5_000, now).letters.len(), 5_000);
    let next = lend(&store, None, 10, now);
    assert_eq!(numbers(&next), (5_001..=5_010).collect::<Vec<_>>());
    // Each text has nine bytes. One letter is always returned.
    for (bytes_max, given) in [(18, 2), (0, 1)] {
        let wanted = Wanted { limit: MAX, bytes_max, ..Wanted::default() };
        assert_eq!(store.lend(&wanted, now).unwrap().letters.len(), given);
    }
}

#[test]
fn letters_of_senders_that_are_left_out_are_neither_given_nor_counted() {
    let (store, now) = (filled(6), Instant::now());
    let but = BTreeSet::from([node(1), node(9)]);
    let wanted = Wanted { but, limit: 2, bytes_max: MAX, ..Wanted::default() };
    let seen = store.peek(&Wanted { limit: MAX, ..wanted.clone() }, now).unwrap();
    assert_eq!((numbers(&seen), seen.unread, seen.more), (vec![1, 3, 5], 6, 3));
    let lent = store.lend(&wanted, now).unwrap();
    assert_eq!((numbers(&lent), lent.more, lent.lent), (vec![1, 3], 1, 0));
    read(&store, &lent.letters);
    let seen = store.peek(&Wanted { limit: MAX, ..wanted.clone() }, now).unwrap();
    assert_eq!((numbers(&seen), seen.more), (vec![1, 3, 5], 1), "in order, read or not");
    assert!(store.peek(&Wanted { with: Some(node(1)), ..wanted }, now).unwrap().letters.is_empty());
}

#[test]
fn readers_at_the_same_time_are_lent_different_letters() {
    let (store, now) = (filled(200), Instant::now());
    let reader = || {
        let mut seen = Vec::new();
        loop {
            let portion = lend(&store, None, 7, now);
            if portion.letters.is_empty() {
                return seen;
            }
            seen.extend(numbers(&portion));
            read(&store, &portion.letters);
        }
    };
    let seen: Vec<u64> = std::thread::scope(|scope| {
        let readers = [(); 4].map(|()| scope.spawn(reader));
        readers.into_iter().flat_map(|reader| reader.join().unwrap()).collect()
    });
    assert_eq!(seen.len(), 200, "none twice");
    assert_eq!(seen.into_iter().collect::<BTreeSet<_>>().len(), 200, "and none by nobody");
    assert_eq!(store.unread(), 0);
}
