//! The order and repair of shouts, with neighbors that are old or lie.

use std::time::Duration;

use kith_base::wire::bounded::{List, Text};
use proptest::prelude::*;

use super::*;
use crate::graph::{Graph, GraphLimits};
use crate::record::{Broadcast, Record, RecordBody};
use crate::replay_window::ReplayWindow;
use crate::shouts::{
    BroadcastCounter, Moment, Position, SeriesId, ShoutEffect, ShoutMessage, Shouts, number_of,
};
use crate::{ClockReading, Time, Ver};

/// Node 1, which gets the shouts of node 3 from its neighbor, node 2.
struct Bench {
    shouts: Shouts,
    graph: Graph,
    now: Time,
    delivered: Vec<(u64, u32)>,
    missed: u64,
    sent: Vec<ShoutMessage>,
}

fn series(epoch: u64) -> SeriesId {
    SeriesId { author: id(3), epoch }
}

impl Bench {
    fn new() -> Bench {
        let limits =
            GraphLimits { nodes_max: 9, records_per_second: 1, forget_after: Duration::MAX };
        let mut shouts = Shouts::default();
        shouts.link_up(id(2));
        let graph = Graph::new(id(1), 0, limits);
        Bench {
            shouts,
            graph,
            now: Time::from_ms(1000),
            delivered: Vec::new(),
            missed: 0,
            sent: Vec::new(),
        }
    }

    fn shout(&mut self, epoch: u64, number: u32) {
        let ver = Ver { epoch, seq: 1 << 32 | u64::from(number) };
        let shout = Broadcast { id: id(3), ver, shout: true, text: Text::default() };
        let record = Record::sign(RecordBody::Cast(shout), &node(3));
        self.shouts.insert(Moment::new(self.now, &self.graph), record, 1, 0);
        self.wait(0);
    }

    fn receive(&mut self, message: ShoutMessage) {
        self.shouts.receive(Moment::new(self.now, &self.graph), id(2), message, |_| None);
        self.wait(0);
    }

    fn have(&mut self, epoch: u64, number: u32, age_ms: u64) {
        self.receive(ShoutMessage::Have(List::first_of([(
            series(epoch),
            Position { number, age_ms },
        )])));
    }

    fn wait(&mut self, seconds: u64) {
        self.now = self.now + Duration::from_secs(seconds);
        self.shouts.wake(Moment::new(self.now, &self.graph), &self.graph);
        assert!(self.shouts.next_wake().is_none_or(|at| at > self.now), "it spins");
        for effect in self.shouts.take_effects() {
            match effect {
                ShoutEffect::Send(_, message) => self.sent.push(message),
                ShoutEffect::Missed { count, .. } => self.missed += u64::from(count),
                ShoutEffect::Deliver { record, .. } => {
                    let number = record.broadcast().and_then(number_of).unwrap();
                    self.delivered.push((record.ver().epoch, number));
                }
            }
        }
    }
}

#[test]
fn every_numbered_ping_and_shout_counts_as_new() {
    let mut counter = BroadcastCounter::default();
    let mut seqs = [true, false, false, true, true, true, false].map(|shout| counter.next(shout));
    seqs.swap(3, 5);
    let mut window = ReplayWindow::default();
    assert!(seqs.into_iter().all(|seq| window.insert(id(3), Ver { epoch: 1, seq })));
}

#[test]
fn without_a_neighbor_shouts_are_ordered_and_gaps_reported_without_a_message() {
    let mut bench = Bench::new();
    bench.shouts.link_down(&id(2));
    [8, 7, 10].into_iter().for_each(|number| bench.shout(1, number));
    bench.wait(1);
    assert_eq!((&bench.delivered[..], bench.missed), (&[(1, 7), (1, 8)][..], 0));
    bench.wait(1);
    assert_eq!((bench.delivered.last(), bench.missed), (Some(&(1, 10)), 1));
    assert_eq!(bench.sent, []);
}

#[test]
fn a_neighbor_that_lies_about_its_position_cannot_silence_the_author() {
    let mut bench = Bench::new();
    bench.have(1, u32::MAX, u64::MAX);
    bench.have(u64::MAX, 1, u64::MAX);
    bench.shout(1, 1);
    // Nor can it hold shouts back with gaps in runs that it invents.
    for epoch in 2..12 {
        bench.have(epoch, 5, 0);
        bench.shout(99, 1);
        bench.wait(5);
    }
    assert_eq!(bench.delivered, [(1, 1), (99, 1)]);
}

#[test]
fn a_late_copy_is_not_delivered_again() {
    let mut bench = Bench::new();
    bench.shout(1, 1);
    bench.wait(86_400);
    bench.shout(1, 1);
    assert_eq!((bench.delivered.len(), bench.missed), (1, 0));
}

#[test]
fn a_shout_ages_while_this_machine_sleeps() {
    let mut bench = Bench::new();
    bench.graph.read_clock(bench.now, ClockReading { unix_ms: 1000, running_ms: 1000 });
    bench.shout(1, 1);
    bench.graph.read_clock(bench.now, ClockReading { unix_ms: 901_000, running_ms: 901_000 });
    bench.receive(ShoutMessage::Want { series: series(1), after: 0, within_ms: u64::MAX });
    let omitted = Some(Position { number: 1, age_ms: 900_000 });
    assert_eq!(
        bench.sent,
        [ShoutMessage::Repair { series: series(1), omitted, shouts: List::default() }]
    );
}

proptest! {
    #[test]
    fn whatever_arrives_shouts_are_delivered_in_order_or_reported(
        steps in prop::collection::vec((0..4u8, 1..4u64, 0..8u32), 0..60),
    ) {
        let mut bench = Bench::new();
        let mut last = [0; 4];
        for (step, epoch, number) in steps {
            match step {
                0 => bench.wait(number.into()),
                1 => bench.have(epoch, number, 0),
                _ => bench.shout(epoch, number),
            }
            last[epoch as usize] = last[epoch as usize].max(number * u32::from(step > 0));
        }
        (0..30).for_each(|_| bench.wait(30));
        prop_assert!(bench.delivered.is_sorted_by(|a, b| a < b), "{:?}", bench.delivered);
        let accounted = bench.delivered.len() as u64 + bench.missed;
        prop_assert!(accounted >= last.iter().sum::<u32>().into());
    }
}
