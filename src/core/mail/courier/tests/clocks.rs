//! Tests with clocks that are wrong or are set: letters arrive in both directions, none expires early, and people are
//! told which clock is wrong.

use super::letters::taken;
use crate::courier::testing::*;
use crate::event::Draft;
use crate::rows::LetterState;

const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 24 * 60 * MINUTE_MS;
/// Errors of clocks: a few minutes, a time zone, weeks, a machine without a battery, a typing error.
const WRONG_MS: [i64; 8] = [
    20 * MINUTE_MS,
    -20 * MINUTE_MS,
    120 * MINUTE_MS,
    30 * DAY_MS,
    -30 * DAY_MS,
    DAY_MS - START_MS as i64,
    34 * 365 * DAY_MS,
    -10 * DAY_MS,
];

/// A world in which node 1 has a wrong clock and the last node is a mailbox.
fn world(count: usize, skew_ms: i64) -> World {
    let mut w = World::new(count, 1, policy());
    w.nodes[1].skew_ms = skew_ms;
    w.nodes[count - 1].policy.relay.mailbox = true;
    w.start_all();
    w.run_for(secs(2));
    w
}

#[track_caller]
fn arrives(w: &mut World, from: usize, ask: u64, to: usize) {
    let letter = taken(w, from, ask);
    w.run_until(secs(10), |w| match w.has(from, &id(to), letter) {
        true => Ok(()),
        false => Err(format!("it is {:?}", w.nodes[from].turned.get(&letter))),
    });
}

#[test]
fn letters_go_both_ways_whatever_two_clocks_say() {
    for skew_ms in WRONG_MS {
        for count in [2, 5] {
            let mut w = world(count, skew_ms);
            for n in 0..10 {
                w.letter(0, 1, &[n]);
                w.letter(1, 0, &[n]);
            }
            w.run_until(secs(5), World::all_delivered);
            w.quiet().expect("nothing is left over");
        }
    }
}

#[test]
fn a_mailbox_keeps_what_was_written_by_another_clock() {
    for skew_ms in WRONG_MS {
        for (writer, reader) in [(0, 1), (1, 0)] {
            let mut w = world(5, skew_ms);
            w.crash(reader, ms(50));
            w.run_for(secs(1));
            let ask = w.letter(writer, reader, b"hello");
            w.run_until(secs(10), |w| w.all_stored(writer));
            w.crash(writer, ms(50));
            w.run_for(secs(3600));
            w.start(reader);
            arrives(&mut w, writer, ask, reader);
        }
    }
}

#[test]
fn a_clock_that_is_set_ends_no_letter() {
    for skew_ms in WRONG_MS {
        let mut w = world(5, 0);
        w.crash(0, ms(50));
        w.configure(4, |policy| policy.relay.mailbox = false);
        w.run_for(secs(100));
        let before = w.letter(1, 0, b"before");
        w.run_for(secs(10));
        w.set_clock(1, skew_ms);
        w.run_for(secs(1300));
        let wrong = w.letter(1, 0, b"while it was wrong");
        w.run_for(secs(700));
        w.set_clock(1, 0);
        w.run_for(secs(1300));
        w.start(0);
        arrives(&mut w, 1, before, 0);
        arrives(&mut w, 1, wrong, 0);
        w.run_until(secs(10), World::all_delivered);
        assert!(w.nodes[1].notices.iter().any(|text| text.contains("the clock was set")));
    }
}

#[test]
fn what_was_written_before_the_clock_was_right_leaves_after_a_restart() {
    for skew_ms in WRONG_MS {
        let mut w = world(4, skew_ms);
        w.crash(0, ms(50));
        w.run_for(secs(1));
        w.configure(3, |policy| policy.relay.mailbox = false);
        let ask = w.letter(1, 0, b"hello");
        w.run_for(secs(1));
        let letter = taken(&w, 1, ask);
        w.crash(1, ms(50));
        w.nodes[1].skew_ms = 0;
        w.run_for(secs(1));
        w.start(1);
        w.run_for(secs(5));
        assert_ne!(w.nodes[1].turned.get(&letter), Some(&LetterState::Expired));
        w.start(0);
        arrives(&mut w, 1, ask, 0);
    }
}

#[test]
#[ignore = "full: slow"]
fn a_letter_whose_time_ran_out_while_its_writer_was_off_is_tried_for_as_long_again_and_then_ends() {
    let mut w = world(4, 0);
    w.crash(0, ms(50));
    w.run_for(secs(1));
    w.configure(3, |policy| policy.relay.mailbox = false);
    let ask = w.push(1, Draft { ttl_s: Some(3 * 24 * 3600), ..draft(0, b"hello") });
    w.run_for(secs(1));
    let letter = taken(&w, 1, ask);
    w.crash(1, ms(50));
    w.run_for(secs(10 * 24 * 3600));
    w.start(1);
    w.run_for(secs(2 * 24 * 3600));
    assert_ne!(w.nodes[1].turned.get(&letter), Some(&LetterState::Expired));
    // Another restart does not extend the lifetime again.
    w.crash(1, ms(50));
    w.start(1);
    w.run_for(secs(2 * 24 * 3600));
    assert_eq!(w.nodes[1].turned.get(&letter), Some(&LetterState::Expired));
}

#[test]
fn a_wrong_clock_throws_away_nothing_that_is_kept_for_others() {
    let mut w = world(5, 0);
    w.crash(0, ms(50));
    w.run_for(secs(1));
    let ask = w.letter(1, 0, b"hello");
    w.run_until(secs(10), |w| w.all_stored(1));
    w.crash(1, ms(50));
    w.set_clock(4, 30 * DAY_MS);
    w.run_for(secs(300));
    w.set_clock(4, 0);
    w.run_for(secs(3600));
    w.start(0);
    arrives(&mut w, 1, ask, 0);
}

#[test]
fn people_are_told_whose_clock_is_wrong() {
    for skew_ms in [20 * MINUTE_MS, -20 * MINUTE_MS, 30 * DAY_MS, -30 * DAY_MS] {
        let mut w = World::new(4, 1, policy_with(|policy| policy.relay.mailbox = true));
        w.nodes[1].skew_ms = skew_ms;
        w.start_all();
        w.run_for(secs(5));
        let said = w.nodes[1].clock_wrong.clone().expect("most others disagree with it");
        let way = if skew_ms > 0 { "ahead of" } else { "behind" };
        let by = if skew_ms.abs() < DAY_MS { "20 min" } else { "30 days" };
        assert!(
            said.contains(&format!("{by} {way} those of 3 of its 3 connected devices")),
            "{said}"
        );
        for n in [0, 2, 3] {
            assert_eq!(w.nodes[n].clock_wrong, None, "n{n} is right");
        }
        // After a restart, node 1 has not heard the time of any other node. It can only see a large difference, from
        // the dates of the other nodes' keys.
        w.run_for(secs(700));
        w.crash(1, ms(50));
        w.start(1);
        w.run_for(secs(5));
        assert_eq!(w.nodes[1].clock_wrong.is_some(), skew_ms.abs() > DAY_MS);
        w.set_clock(1, 0);
        w.run_for(secs(5));
        assert_eq!(w.nodes[1].clock_wrong, None);
    }
    // With two nodes nobody knows which clock is wrong.
    let mut w = World::new(2, 1, policy_with(|policy| policy.relay.mailbox = true));
    w.nodes[1].skew_ms = -20 * MINUTE_MS;
    w.start_all();
    w.run_for(secs(5));
    for node in &w.nodes[..2] {
        let said = node.clock_wrong.clone().expect("they disagree");
        assert!(said.contains("are 20 min apart"), "{said}");
    }
    w.set_clock(1, 0);
    w.run_for(secs(5));
    assert_eq!([&w.nodes[0].clock_wrong, &w.nodes[1].clock_wrong], [&None, &None]);
}
