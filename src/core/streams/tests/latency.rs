//! Tests of how long interactive traffic waits beside bulk traffic, in virtual time.

use std::collections::VecDeque;

use kith_mesh::Time;

use super::{text, tunnel_to};
use crate::pacing::Quantum;
use crate::{Multiplexer, Outgoing, Read, StreamFrame, StreamId, StreamTarget};

/// A multiplexer on a slow link, with streams whose `Open` messages are sent.
fn slow_link<const N: usize>() -> (Multiplexer, [StreamId; N]) {
    let mut link = Multiplexer::new(true);
    link.set_quantum(Quantum::MIN);
    let streams = [(); N].map(|()| link.open(StreamTarget::Link).expect("room"));
    while link.take_next().is_some() {}
    (link, streams)
}

fn next_data(link: &mut Multiplexer) -> Option<(StreamId, usize)> {
    match link.take_next()?.0 {
        Outgoing::Data(stream, bytes) => Some((stream, bytes.len())),
        Outgoing::Message(message) => panic!("{message:?}"),
    }
}

#[test]
fn a_keystroke_overtakes_any_number_of_uploads() {
    let (mut link, [shell, uploads @ ..]) = slow_link::<20>();
    for upload in uploads {
        link.write(upload, text(64_000, 0));
        assert_eq!(link.room(upload), Some(0));
    }
    for upload in uploads {
        link.write(shell, text(36, 0));
        assert_eq!(next_data(&mut link), Some((shell, 36)));
        assert_eq!(next_data(&mut link), Some((upload, Quantum::MIN.frame_bytes())));
    }
}

/// The loss probes of all frames that one write to a new stream causes.
fn loss_probes(to: StreamTarget, bytes: usize) -> Vec<StreamFrame> {
    let (mut link, []) = slow_link();
    let stream = link.open(to).expect("room");
    link.take_next().expect("its opening");
    link.write(stream, text(bytes, 0));
    let mut probes = Vec::new();
    while let Some((stream, bytes)) = next_data(&mut link) {
        probes.extend(link.loss_probe(stream, bytes));
    }
    probes
}

#[test]
fn a_keystroke_has_a_loss_probe_but_uploads_and_relayed_heartbeats_have_none() {
    let port = tunnel_to(22);
    assert_eq!(loss_probes(port.clone(), 36), [StreamFrame::Credit { stream: 0, bytes: 0 }]);
    assert_eq!(loss_probes(port.clone(), 10 * Quantum::MIN.frame_bytes()), []);
    assert_eq!(loss_probes(port, 1_000_000), [], "its last frame is cut short by its credit");
    assert_eq!(loss_probes(StreamTarget::Link, 36), []);
    assert_eq!(loss_probes(StreamTarget::Carry(Default::default()), 36), []);
}

#[test]
fn a_loss_probe_is_accepted_without_an_answer_even_after_its_stream_has_ended() {
    let to = tunnel_to(22);
    let probe = loss_probes(to.clone(), 1).remove(0);
    let mut receiver = Multiplexer::new(false);
    receiver.received(StreamFrame::Open { stream: 0, to }).expect("valid");
    receiver.received(probe.clone()).expect("valid");
    assert!(!receiver.has_next());
    receiver.release(0);
    assert_eq!(receiver.received(probe), Ok(None));
}

#[test]
fn a_stream_of_short_writes_does_not_starve_an_upload() {
    let (mut link, [chatty, upload]) = slow_link();
    link.write(upload, text(64_000, 0));
    let mut uploaded = 0;
    for _ in 0..200 {
        link.write(chatty, text(500, 0));
        if let Some((stream, bytes)) = next_data(&mut link)
            && stream == upload
        {
            uploaded += bytes;
        }
    }
    assert_eq!(uploaded, 64_000);
}

/// In moqx issue 347, a stream with priority and without credit blocked all others.
#[test]
fn an_interactive_stream_without_credit_blocks_no_other() {
    let (mut link, [blocked, upload]) = slow_link();
    link.write(blocked, text(256 * 1024, 0));
    while link.take_next().is_some() {}
    link.write(blocked, text(1, 0));
    link.write(upload, text(2_000, 0));
    assert!(!link.has_interactive());
    assert_eq!(next_data(&mut link), Some((upload, Quantum::MIN.frame_bytes())));
}

/// An upload to a relay over a link of unlimited rate. The relay forwards it at a given rate.
struct Relay {
    /// The sender and the relay.
    ends: [Multiplexer; 2],
    /// The frames that each end has sent, with their times of arrival.
    in_flight: [VecDeque<(u64, Outgoing)>; 2],
    stream: StreamId,
    one_way_ms: u64,
    now_ms: u64,
    /// Number of bytes that wait at the relay.
    queued: usize,
}

#[derive(Debug)]
struct Outcome {
    /// The share of the onward rate that was used.
    used_percent: usize,
    /// The longest time that a byte waited at the relay.
    delay_ms: usize,
}

impl Relay {
    fn new(round_trip_ms: u64) -> Relay {
        let mut ends = [Multiplexer::new(true), Multiplexer::new(false)];
        let stream = ends[0].open(StreamTarget::Link).expect("room");
        let one_way_ms = round_trip_ms / 2;
        Relay { ends, in_flight: Default::default(), stream, one_way_ms, now_ms: 0, queued: 0 }
    }

    /// Runs an upload that always has data.
    fn run(&mut self, seconds: usize, onward_per_ms: usize) -> Outcome {
        self.run_with(seconds, usize::MAX, onward_per_ms)
    }

    fn run_with(&mut self, seconds: usize, written_per_ms: usize, onward_per_ms: usize) -> Outcome {
        let mut forwarded = 0;
        let mut longest_queue = 0;
        for _ in 0..seconds * 1000 {
            forwarded += self.tick(written_per_ms, onward_per_ms);
            longest_queue = longest_queue.max(self.queued);
        }
        Outcome {
            used_percent: forwarded * 100 / (onward_per_ms * seconds * 1000),
            delay_ms: longest_queue / onward_per_ms,
        }
    }

    /// Runs one millisecond. Returns how many bytes the relay has forwarded.
    fn tick(&mut self, written: usize, onward: usize) -> usize {
        self.now_ms += 1;
        let room = self.ends[0].room(self.stream).expect("open");
        self.ends[0].write(self.stream, text(room.min(written), 0));
        self.exchange(0);
        self.exchange(1);
        self.forward(onward)
    }

    /// Sends the frames of one end, and delivers those that are due.
    fn exchange(&mut self, from: usize) {
        while let Some((frame, _)) = self.ends[from].take_next() {
            self.in_flight[from].push_back((self.now_ms + self.one_way_ms, frame));
        }
        while self.in_flight[from].front().is_some_and(|(due, _)| *due <= self.now_ms) {
            let to = &mut self.ends[1 - from];
            let event = match self.in_flight[from].pop_front().expect("due").1 {
                Outgoing::Message(message) => to.received(message),
                Outgoing::Data(stream, bytes) => {
                    self.queued += bytes.len();
                    to.received_data(stream, bytes)
                }
            };
            event.expect("both ends keep the rules");
        }
    }

    fn forward(&mut self, most: usize) -> usize {
        let now = Time::from_ms(self.now_ms);
        let mut forwarded = 0;
        while forwarded < most
            && let Read::Bytes(bytes) =
                self.ends[1].read_to_relay(now, self.stream, most - forwarded)
        {
            forwarded += bytes.len();
        }
        self.queued -= forwarded;
        forwarded
    }
}

/// In kcptun issue 722, a download filled the buffer of the node in between, and all other connections waited.
#[test]
fn a_relay_keeps_a_short_queue_for_a_slow_onward_link_and_keeps_it_busy() {
    for round_trip_ms in [2, 20, 100, 300] {
        // 1, 8 and 160 Mbit/s.
        for onward_per_ms in [125, 1_000, 20_000] {
            if round_trip_ms as usize * onward_per_ms > 4 << 20 {
                // This path needs more than the largest window.
                continue;
            }
            let mut relay = Relay::new(round_trip_ms);
            relay.run(10, onward_per_ms);
            let outcome = relay.run(20, onward_per_ms);
            let case = format!("{round_trip_ms} ms, {onward_per_ms} kB/s: {outcome:?}");
            assert!(outcome.used_percent >= 99 && outcome.delay_ms <= 80, "{case}");
        }
    }
}

#[test]
fn the_window_of_a_relay_grows_again_when_the_onward_link_becomes_fast() {
    let mut relay = Relay::new(50);
    relay.run(60, 16);
    relay.run(2, 20_000);
    let outcome = relay.run(5, 20_000);
    assert!(outcome.used_percent >= 99, "{outcome:?}");
}

#[test]
fn the_window_of_a_relay_grows_again_when_the_round_trip_becomes_longer() {
    for one_way_ms in [20, 50, 250] {
        let mut relay = Relay::new(2);
        relay.run(10, 125);
        relay.one_way_ms = one_way_ms;
        relay.run(10, 125);
        let outcome = relay.run(10, 125);
        assert!(outcome.used_percent >= 99 && outcome.delay_ms <= 80, "{one_way_ms}: {outcome:?}");
    }
}

#[test]
fn a_burst_after_a_retransmission_does_not_inflate_the_window_of_a_relay() {
    let mut relay = Relay::new(10);
    relay.run(10, 125);
    for _ in 0..10 {
        for _ in 0..30 {
            relay.tick(usize::MAX, 20_000);
        }
        let outcome = relay.run(3, 125);
        assert!(outcome.delay_ms <= 100, "{outcome:?}");
    }
}

#[test]
fn a_long_and_slow_session_does_not_inflate_the_window_of_a_relay() {
    let mut relay = Relay::new(20);
    relay.run_with(300, 10, 125);
    let outcome = relay.run(10, 125);
    assert!(outcome.delay_ms <= 2_100, "the first window takes 2.1 s: {outcome:?}");
}
