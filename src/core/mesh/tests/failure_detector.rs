use std::time::Duration;

use kith_base::wire::bounded::Text;

use super::*;
use crate::failure_detector::{Beat, Effect, Event, FailureDetector, Policy};
use crate::gossip::HeartbeatMessage;
use crate::record::{Card, Record};
use crate::{Core, Time};

const MS: u64 = 1000;
const POLICY: Policy =
    Policy { period: Duration::from_secs(1), timeout: Duration::from_secs(3), low_power: false };

/// A failure detector in a full mesh, with a clock. This node has dialled a link to each of `peers`.
struct Bench {
    pulse: FailureDetector,
    now: Time,
    peers: Vec<u8>,
    /// The peers that answer pings at once.
    answering: Vec<u8>,
    /// What neighbors answer when they are asked about a peer: the milliseconds since they heard it.
    word: Option<u32>,
    silent: Vec<(u8, bool, u64)>,
    health: u32,
    /// The pinged peers, one entry for each ping.
    pinged: Vec<u8>,
    /// The round trip of the next answer, from the number of pings so far.
    sample_us: fn(usize) -> u32,
}

impl Bench {
    fn new(peers: &[u8]) -> Bench {
        let policy = POLICY;
        let mut bench = Bench {
            pulse: FailureDetector::new(policy, 7),
            now: Time(0),
            peers: peers.to_vec(),
            answering: peers.to_vec(),
            word: None,
            silent: Vec::new(),
            health: 0,
            pinged: Vec::new(),
            sample_us: |_| 1000,
        };
        for peer in peers {
            bench.tell(Event::LinkUp { peer: id(*peer), dir: Direction::Out, rtt_us: 1000 });
        }
        bench
    }

    fn number(&self, peer: &NodeId) -> u8 {
        self.peers.iter().copied().find(|n| id(*n) == *peer).expect("one of ours")
    }

    fn tell(&mut self, event: Event) {
        let mut out = Vec::new();
        self.pulse.handle(self.now, event, &mut out);
        self.perform(out);
    }

    fn pings(&self, peer: u8) -> usize {
        self.pinged.iter().filter(|n| **n == peer).count()
    }

    fn perform(&mut self, out: Vec<Effect>) {
        for effect in out {
            if let Effect::Send { peer, beat: HeartbeatMessage::Ping { .. } } = &effect {
                let peer = self.number(peer);
                self.pinged.push(peer);
            }
            match effect {
                Effect::Witnesses { of } => {
                    let neighbors = self.peers.iter().map(|n| id(*n)).filter(|n| *n != of);
                    let neighbors = neighbors.collect();
                    self.tell(Event::Witnesses { of, neighbors });
                }
                Effect::Send { peer, beat: HeartbeatMessage::Ping { .. } }
                    if self.answering.contains(&self.number(&peer)) =>
                {
                    let heard = Event::HeartbeatReceived {
                        peer,
                        at: self.now,
                        beat: Beat::Pong(Some((self.sample_us)(self.pinged.len()))),
                    };
                    self.tell(heard);
                }
                Effect::Send { peer, beat: HeartbeatMessage::Ask { target } } => {
                    let beat = HeartbeatMessage::Answer { target, age_ms: self.word };
                    self.tell(Event::FromPeer { peer, beat });
                }
                Effect::Silent { peer, vouched, .. } => {
                    let n = self.number(&peer);
                    self.silent.push((n, vouched, self.now.as_ms()));
                    self.tell(Event::LinkDown { peer });
                }
                Effect::Health(health) => self.health = health,
                _ => {}
            }
        }
    }

    /// Runs all timers at their exact times until `ms`.
    fn run_to(&mut self, ms: u64) {
        while let Some(at) = self.pulse.next_wake().filter(|at| at.0 <= ms * MS) {
            assert!(at >= self.now, "it asks to be woken in the past");
            self.now = at;
            let mut out = Vec::new();
            self.pulse.wake(at, &mut out);
            self.perform(out);
        }
        self.now = Time(ms * MS);
    }
}

#[test]
fn who_answers_is_never_silent() {
    let mut b = Bench::new(&[1, 2, 3, 4]);
    b.run_to(600_000);
    assert_eq!(b.silent, []);
    assert_eq!(b.health, 0);
}

#[test]
fn many_links_get_fewer_heartbeats_each_and_about_six_a_second_in_all() {
    for (links, a_minute) in [(1, 63), (2, 126), (3, 126), (4, 126), (12, 379), (32, 379)] {
        let mut bench = Bench::new(&(1..=links).collect::<Vec<_>>());
        bench.run_to(60_000);
        let sent = bench.pinged.len().abs_diff(usize::from(links));
        assert!(sent.abs_diff(a_minute) <= a_minute / 12 + 1, "{links} links: {sent}");
    }
}

#[test]
fn who_is_pinged_waits_for_a_dialler_with_a_dozen_links() {
    let mut bench = Bench::new(&[]);
    bench.peers = vec![2];
    bench.tell(Event::LinkUp { peer: id(2), dir: Direction::In, rtt_us: 1000 });
    for turn in 1..=40 {
        // A dialler with 12 links pings each peer every 1.8 to 2 s.
        bench.run_to(turn * 1900 + if turn % 2 == 0 { 100 } else { 0 });
        bench.tell(Event::HeartbeatReceived {
            peer: id(2),
            at: bench.now,
            beat: Beat::Ping(Some(1000)),
        });
    }
    assert!(bench.pings(2) <= 2, "only before it knows the pace: {}", bench.pings(2));
    bench.run_to(40 * 1900 + 100 + 2400);
    assert_eq!(bench.pings(2), 3, "it missed its turn");
}

#[test]
fn silence_is_judged_after_the_timeout_and_says_whether_others_hear_the_peer() {
    for (word, vouched) in [(None, false), (Some(0), true)] {
        let mut b = Bench::new(&[1, 2, 3, 4]);
        b.word = word;
        b.run_to(10_000);
        b.answering.retain(|n| *n != 2);
        b.run_to(20_000);
        let [(peer, said, at)] = b.silent[..] else { panic!("{:?}", b.silent) };
        assert_eq!((peer, said), (2, vouched));
        assert!((13_000..=15_200).contains(&at), "two periods and 3 s, not {at} ms");
    }
}

#[test]
fn the_accepting_end_of_a_new_link_has_longer_for_its_first_answer() {
    let mut b = Bench::new(&[1, 2, 3]);
    b.run_to(10_000);
    b.peers.push(4);
    b.tell(Event::LinkUp { peer: id(4), dir: Direction::Out, rtt_us: 1000 });
    b.run_to(18_900);
    assert_eq!((b.silent.len(), b.pings(4)), (0, 1), "one ping, and no verdict yet");
    b.run_to(24_000);
    assert!(matches!(b.silent[..], [(4, false, _)]), "{:?}", b.silent);
}

#[test]
fn an_answer_ends_all_doubt() {
    let mut b = Bench::new(&[1, 2, 3, 4]);
    b.run_to(10_000);
    b.answering.retain(|n| *n != 2);
    b.run_to(12_500);
    b.answering.push(2);
    b.run_to(60_000);
    assert_eq!(b.silent, []);
}

#[test]
fn who_gives_is_not_silent_however_long_its_answers_wait_behind_the_bytes() {
    let mut b = Bench::new(&[1, 2, 3, 4]);
    b.run_to(10_000);
    b.answering.retain(|n| *n != 2);
    let mut asked = 0;
    for ms in (10_000..40_000).step_by(800) {
        b.run_to(ms);
        b.tell(Event::Alive { peer: id(2), at: b.now });
        asked = b.pings(2);
    }
    assert_eq!(b.silent, []);
    assert!(asked >= 19, "{asked} pings in 40 s: bytes put none off");
    b.run_to(60_000);
    assert!(matches!(b.silent[..], [(2, ..)]), "{:?}", b.silent);
}

#[test]
fn what_a_dialler_gives_does_not_put_our_own_pings_off() {
    let mut b = Bench::new(&[1, 2, 3, 4]);
    b.tell(Event::LinkUp { peer: id(5), dir: Direction::In, rtt_us: 1000 });
    b.peers.push(5);
    for ms in (0..10_000).step_by(250) {
        b.run_to(ms);
        b.tell(Event::Alive { peer: id(5), at: b.now });
    }
    assert!(b.pings(5) >= 4, "{} pings: it hears nothing else of us", b.pings(5));
}

#[test]
fn what_another_has_given_up_is_given_up_after_one_look_of_our_own_unless_vouched_for() {
    for (word, limit) in [(None, 10_800), (Some(0), 14_300)] {
        let mut b = Bench::new(&[1, 2, 3, 4]);
        b.word = word;
        b.run_to(10_000);
        b.answering.retain(|n| *n != 2);
        b.tell(Event::LostByOther { peer: id(2) });
        b.run_to(20_000);
        let [(2, _, at)] = b.silent[..] else { panic!("{:?}", b.silent) };
        assert!(at > 10_700 && at <= limit, "{at} ms");
        assert!(word.is_none() || at >= 13_000, "vouched for, yet given up after {at} ms");
    }
}

#[test]
fn a_deadline_that_turns_out_to_be_past_does_not_make_us_late() {
    let mut b = Bench::new(&[1, 2, 3, 4]);
    b.run_to(10_000);
    b.answering.retain(|n| *n != 2);
    b.run_to(13_500);
    b.tell(Event::LostByOther { peer: id(2) });
    b.run_to(13_501);
    assert!(matches!(b.silent[..], [(2, false, 13_500)]), "{:?}", b.silent);
    assert_eq!(b.health, 0);
}

#[test]
fn one_accuser_alone_kills_nobody() {
    let mut b = Bench::new(&[1, 2, 3, 4]);
    b.run_to(10_000);
    for _ in 0..20 {
        b.tell(Event::LostByOther { peer: id(2) });
    }
    b.run_to(60_000);
    assert_eq!(b.silent, []);
}

#[test]
fn when_all_are_silent_at_once_verdicts_are_frozen_and_the_first_answer_begins_the_wait_anew() {
    let mut b = Bench::new(&[1, 2, 3, 4]);
    b.run_to(10_000);
    b.answering.clear();
    b.run_to(18_000);
    assert_eq!(b.silent, [], "the sick one is most likely this node");
    b.answering = vec![3];
    b.tell(Event::HeartbeatReceived { peer: id(3), at: b.now, beat: Beat::Pong(None) });
    b.run_to(18_900);
    assert_eq!(b.silent, [], "the others' answers may be on their way");
    b.run_to(23_500);
    let mut judged: Vec<u8> = b.silent.iter().map(|(n, ..)| *n).collect();
    judged.sort_unstable();
    assert_eq!(judged, [1, 2, 4]);
}

#[test]
fn after_a_suspend_nothing_counts_that_was_not_heard_in_it() {
    // The result is the same whether a timer or a message comes first.
    for message_first in [false, true] {
        let mut b = Bench::new(&[1, 2, 3, 4]);
        b.run_to(10_000);
        b.answering.clear();
        b.run_to(12_500);
        b.now = Time(20_000 * MS);
        if message_first {
            b.tell(Event::HeartbeatReceived { peer: id(1), at: b.now, beat: Beat::Pong(None) });
        }
        let mut out = Vec::new();
        b.pulse.wake(b.now, &mut out);
        b.perform(out);
        assert_eq!(b.silent, []);
        assert_eq!(b.health, 1);
        b.run_to(20_900);
        assert_eq!(b.silent, []);
    }
}

#[test]
fn lateness_stretches_every_wait_and_wears_off() {
    let mut b = Bench::new(&[1, 2, 3, 4]);
    b.run_to(10_000);
    for _ in 0..20 {
        let Some(at) = b.pulse.next_wake() else { panic!("it has links") };
        b.now = at + Duration::from_millis(300);
        let mut out = Vec::new();
        b.pulse.wake(b.now, &mut out);
        b.perform(out);
    }
    assert!(b.health > 2 && b.health <= 8, "{}", b.health);
    let end = b.now.as_ms() + 15_000;
    b.run_to(end);
    assert_eq!(b.health, 0);
}

#[test]
fn the_first_ping_replaces_what_the_handshake_took_and_an_acceptor_believes_the_dialler() {
    let rtt = |dir: Direction, heard: &[u32]| {
        let policy = POLICY;
        let mut pulse = FailureDetector::new(policy, 7);
        let (mut out, peer) = (Vec::new(), id(1));
        pulse.handle(Time(0), Event::LinkUp { peer, dir, rtt_us: 5000 }, &mut out);
        let beat = if dir == Direction::Out { Beat::Pong } else { Beat::Ping };
        for (n, rtt_us) in heard.iter().enumerate() {
            let now = Time(n as u64 * 5000 * MS);
            pulse.handle(
                now,
                Event::HeartbeatReceived { peer, at: now, beat: beat(Some(*rtt_us)) },
                &mut out,
            );
        }
        let measured = |effect: Effect| match effect {
            Effect::Measured { rtt_us, .. } => Some(rtt_us),
            _ => None,
        };
        out.into_iter().filter_map(measured).collect::<Vec<_>>()
    };
    assert_eq!(rtt(Direction::Out, &[80, 160]), [80, 80]);
    assert_eq!(rtt(Direction::In, &[80, 90]), [80, 90]);
    // A lost segment causes one long round trip, which does not count.
    // A link that stays slow is noticed soon.
    assert_eq!(rtt(Direction::Out, &[800, 200_000, 800]), [800; 3]);
    assert!(
        rtt(Direction::Out, &[[800].as_slice(), &[200_000; 40]].concat()).last() > Some(&180_000)
    );
    // Long round trips of a busy start are forgotten faster than they were learned.
    let calm = rtt(Direction::Out, &[[100_000].as_slice(), &[300; 20]].concat());
    assert!(calm.last() < Some(&700), "{calm:?}");
}

#[test]
fn a_round_trip_that_hardly_changes_is_reported_now_and_then() {
    let policy = POLICY;
    let (mut pulse, peer) = (FailureDetector::new(policy, 7), id(1));
    pulse.handle(Time(0), Event::LinkUp { peer, dir: Direction::In, rtt_us: 0 }, &mut Vec::new());
    let mut reported = |second: u64, rtt_us: u32| {
        let (mut out, at) = (Vec::new(), Time(second * 1000 * MS));
        pulse.handle(
            at,
            Event::HeartbeatReceived { peer, at, beat: Beat::Ping(Some(rtt_us)) },
            &mut out,
        );
        out.contains(&Effect::Measured { peer, rtt_us })
    };
    assert!(reported(0, 800));
    assert!((1..5).all(|second| !reported(second, 810)));
    assert!(reported(5, 810));
    assert!(reported(6, 1000), "a change is reported at once");
}

#[test]
fn noisy_round_trips_cause_no_further_heartbeats_between_two_nodes() {
    let mut b = Bench::new(&[1]);
    b.sample_us = |pings| if pings % 3 == 0 { 5_000 } else { 1_000 };
    b.run_to(90_000);
    assert!((90..=100).contains(&b.pings(1)), "{}", b.pings(1));
}

/// A detector in low-power mode whose links have come to rest.
fn low_power(peers: &[u8]) -> Bench {
    let mut b = Bench::new(peers);
    b.tell(Event::Configure(Policy { low_power: true, ..POLICY }));
    b.run_to(46_000);
    b.pinged.clear();
    b
}

/// A card of a peer with these tags arrives.
fn tagged(peer: u8, seq: u64, tags: &str) -> Event {
    let plain = Card::clone(card(peer, seq).card().expect("a card"));
    let card = Card { tags: Text::first_of(tags), ..plain };
    Event::Cards(vec![Record::sign(card.into(), &node(peer))])
}

#[test]
fn resting_links_share_one_wake_up() {
    let mut b = low_power(&[1, 2]);
    assert_eq!(b.pulse.next_wake(), Some(Time(90_000 * MS)));
    b.run_to(90_000);
    assert_eq!(b.pinged, [1, 2]);
    assert_eq!(b.pulse.next_wake(), Some(Time(135_000 * MS)));
}

#[test]
fn only_the_newest_card_of_a_peer_says_whether_its_link_rests() {
    let mut b = Bench::new(&[1]);
    b.tell(tagged(1, 2, "low-power"));
    b.tell(tagged(1, 1, ""));
    b.run_to(46_000);
    assert!(b.pings(1) <= 8, "{}", b.pings(1));
    b.pinged.clear();
    b.tell(tagged(1, 3, ""));
    b.run_to(56_000);
    assert!(b.pings(1) >= 10, "{}", b.pings(1));
}

#[test]
fn a_transfer_wakes_a_resting_link_and_a_single_record_does_not() {
    let mut b = low_power(&[1]);
    b.tell(Event::Alive { peer: id(1), at: b.now });
    b.tell(Event::Alive { peer: id(1), at: b.now });
    b.run_to(60_000);
    assert_eq!(b.pings(1), 0);
    for ms in (60_000..70_000).step_by(250) {
        b.run_to(ms);
        b.tell(Event::Alive { peer: id(1), at: b.now });
    }
    assert!(b.pings(1) >= 9, "{} pings: the sender hears nothing else of us", b.pings(1));
    b.run_to(80_000);
    assert_eq!(b.pulse.next_wake(), Some(Time(90_000 * MS)));
}

#[test]
fn after_a_change_of_network_a_resting_link_is_checked_at_once_and_given_more_time() {
    let mut b = low_power(&[1]);
    b.answering.clear();
    b.tell(Event::CheckLinks);
    b.run_to(80_000);
    assert_eq!(b.silent, [(1, false, 55_000)]);
}

#[test]
fn a_node_that_is_cut_off_loses_its_resting_links_together_with_the_others() {
    let mut b = Bench::new(&[1, 2]);
    b.tell(tagged(1, 1, "low-power"));
    b.run_to(46_000);
    b.answering.clear();
    b.run_to(60_000);
    assert_eq!(b.silent.len(), 2, "{:?}", b.silent);
}

/// A detector with four links, of which those with 3 and 4 are spare and have come to rest.
fn with_spare_links() -> Bench {
    let mut b = Bench::new(&[1, 2, 3, 4]);
    b.tell(Event::SpareLinks([id(3), id(4)].into()));
    b.run_to(20_000);
    b.pinged.clear();
    b
}

#[test]
fn a_spare_link_rests_unless_streams_use_it_even_after_it_is_replaced() {
    let mut b = with_spare_links();
    b.tell(Event::LinkUse { peer: id(4), used: true });
    b.run_to(22_000);
    assert!(b.pings(4) >= 1, "a new stream wakes the link");
    for peer in [3, 4] {
        b.tell(Event::LinkUp { peer: id(peer), dir: Direction::Out, rtt_us: 1000 });
    }
    b.run_to(100_000);
    assert!(b.pings(1) >= 40 && b.pings(4) >= 40 && b.pings(3) <= 14, "{:?}", b.pinged);
    b.tell(Event::LinkUse { peer: id(4), used: false });
    b.pinged.clear();
    b.run_to(180_000);
    assert!(b.pings(4) <= 12, "{:?}", b.pinged);
}

#[test]
fn a_node_that_is_cut_off_checks_its_spare_links_before_it_accuses_anybody() {
    let mut b = with_spare_links();
    b.answering.clear();
    b.run_to(28_000);
    assert_eq!(b.silent, []);
}

#[test]
fn a_broken_spare_link_is_given_up() {
    let mut b = with_spare_links();
    b.answering.retain(|n| *n != 3);
    b.run_to(35_000);
    assert!(matches!(b.silent[..], [(3, ..)]), "{:?}", b.silent);
}
