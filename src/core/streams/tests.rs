//! Tests of streams: two ends of a link that write, send, deliver and read in any order.

mod latency;

use std::collections::{BTreeMap, VecDeque};
use std::sync::LazyLock;

use bytes::Bytes;
use kith_base::wire::bounded::Text;
use proptest::prelude::*;

use super::multiplexer::DATA_BYTES_MAX;
use super::*;

/// Two ends of a link. Frames wait between them until [`Pair::deliver`].
struct Pair {
    ends: [Multiplexer; 2],
    between: [VecDeque<Outgoing>; 2],
    opened: Vec<(usize, StreamId, StreamTarget)>,
}

impl Pair {
    fn new() -> Pair {
        let ends = [Multiplexer::new(true), Multiplexer::new(false)];
        Pair { ends, between: Default::default(), opened: Vec::new() }
    }

    /// Lets an end send its next frame. Returns false if there is none.
    fn send(&mut self, end: usize) -> bool {
        let next = self.ends[end].take_next();
        if let Some((Outgoing::Data(_, bytes), _)) = &next {
            assert!((1..=DATA_BYTES_MAX).contains(&bytes.len()));
        }
        self.between[end].extend(next.into_iter().map(|(frame, _)| frame));
        !self.between[end].is_empty()
    }

    /// Delivers the oldest frame that the end `from` has sent.
    fn deliver(&mut self, from: usize) {
        let to = 1 - from;
        let event = match self.between[from].pop_front() {
            None => return,
            Some(Outgoing::Message(frame)) => self.ends[to].received(frame),
            Some(Outgoing::Data(stream, bytes)) => self.ends[to].received_data(stream, bytes),
        };
        if let Some(StreamEvent::Opened(stream, target)) = event.expect("both ends keep the rules")
        {
            self.opened.push((to, stream, target));
        }
    }

    fn run(&mut self) {
        while self.send(0) | self.send(1) {
            self.deliver(0);
            self.deliver(1);
        }
    }

    fn read_all(&mut self, end: usize, stream: StreamId) -> Vec<u8> {
        let mut all = Vec::new();
        while let Read::Bytes(bytes) = self.ends[end].read(stream, usize::MAX) {
            all.extend(bytes);
            self.run();
        }
        all
    }
}

/// Bytes that depend on their position and on `seed`. They are computed only once.
fn text(length: usize, seed: usize) -> Bytes {
    static TEXT: LazyLock<Bytes> =
        LazyLock::new(|| (0..1_000_000usize).map(|i| ((i * 31) ^ (i >> 8)) as u8).collect());
    let from = seed % 400_000;
    TEXT.slice(from..from + length)
}

fn tunnel_to(port: u16) -> StreamTarget {
    StreamTarget::Tunnel(crate::TunnelRequest { id: port.into(), port, attempt: 1, resume: false })
}

#[test]
fn a_stream_is_agreed_on_and_ends_once_both_ends_have_finished() {
    let mut pair = Pair::new();
    let stream = pair.ends[0].open(tunnel_to(22)).expect("room");
    pair.ends[0].write(stream, text(10, 1));
    pair.run();
    assert_eq!(pair.opened, [(1, stream, tunnel_to(22))]);
    assert_eq!(pair.ends[0].accepted(stream), Ok(false));
    pair.ends[1].accept(stream);
    pair.run();
    assert_eq!(pair.ends[0].accepted(stream), Ok(true));
    pair.ends[0].finish(stream);
    pair.run();
    assert_eq!(pair.read_all(1, stream), text(10, 1));
    assert_eq!(pair.ends[1].read(stream, 1), Read::End);
    pair.ends[1].write(stream, text(7, 2));
    pair.ends[1].finish(stream);
    pair.ends[1].release(stream);
    assert!(!pair.ends[1].is_empty(), "its last bytes are still to be sent");
    pair.run();
    assert_eq!(pair.read_all(0, stream), text(7, 2));
    pair.ends[0].release(stream);
    assert!(pair.ends.iter().all(Multiplexer::is_empty));
}

#[test]
fn a_refusal_says_why_and_bytes_on_their_way_do_no_harm() {
    let mut pair = Pair::new();
    let stream = pair.ends[1].open(StreamTarget::Link).expect("room");
    pair.send(1);
    pair.deliver(1);
    pair.ends[1].write(stream, text(9, 0));
    pair.ends[0].reset(stream, "it is not offered");
    pair.ends[0].release(stream);
    assert!(pair.ends[0].is_empty());
    pair.run();
    assert_eq!(pair.ends[1].accepted(stream), Err("it is not offered".into()));
    assert_eq!(pair.ends[1].read(stream, 1), Read::Reset("it is not offered".into()));
    assert_eq!(pair.ends[1].room(stream), None);
}

#[test]
#[ignore = "full: slow"]
fn a_stream_that_nobody_reads_stalls_no_other_and_costs_one_window() {
    let mut pair = Pair::new();
    let [stalled, moving] = [1, 2].map(|port| pair.ends[0].open(tunnel_to(port)));
    let (stalled, moving) = (stalled.expect("room"), moving.expect("room"));
    let (mut sent, mut read) = ([0; 2], 0);
    for _ in 0..100 {
        for (i, stream) in [stalled, moving].into_iter().enumerate() {
            let room = pair.ends[0].room(stream).expect("open");
            pair.ends[0].write(stream, text(room, 0));
            sent[i] += room;
        }
        pair.run();
        read += pair.read_all(1, moving).len();
    }
    assert_eq!(read, sent[1]);
    assert!(read > 20 * 1024 * 1024, "{read}");
    assert_eq!(sent[0], 2 * 256 * 1024, "one window there, one queue here");
}

#[test]
fn streams_take_turns() {
    let mut pair = Pair::new();
    let streams: Vec<StreamId> =
        (0..3).map(|port| pair.ends[0].open(tunnel_to(port)).expect("room")).collect();
    for stream in &streams {
        pair.ends[0].write(*stream, text(2 * DATA_BYTES_MAX, 0));
    }
    let sent =
        std::iter::from_fn(|| pair.ends[0].take_next()).filter_map(|(frame, _)| match frame {
            Outgoing::Data(stream, _) => Some(stream),
            Outgoing::Message(_) => None,
        });
    assert_eq!(sent.collect::<Vec<_>>(), [&streams[..], &streams[..]].concat());
}

#[test]
fn more_streams_than_there_may_be_are_refused_and_the_link_goes_on() {
    let mut pair = Pair::new();
    let opened: Vec<StreamId> =
        std::iter::from_fn(|| pair.ends[0].open(StreamTarget::Link)).collect();
    assert_eq!(opened.len(), STREAMS_MAX);
    pair.run();
    // The first end opens one stream more than the maximum, as if it did not know the limit.
    let next = opened[opened.len() - 1] + 2;
    let open = StreamFrame::Open { stream: next, to: StreamTarget::Link };
    assert_eq!(pair.ends[1].received(open), Ok(None));
    assert!(matches!(
        pair.ends[1].take_next(),
        Some((Outgoing::Message(StreamFrame::Reset { stream, .. }), _)) if stream == next
    ));
    for stream in opened {
        pair.ends[0].release(stream);
    }
    pair.run();
    assert!(pair.ends[0].is_empty() && pair.ends[0].open(StreamTarget::Link).is_some());
}

#[test]
fn who_breaks_a_rule_is_found_out() {
    let open = |stream| StreamFrame::Open { stream, to: StreamTarget::Link };
    let mut end = Multiplexer::new(true);
    assert_eq!(end.received(open(2)), Err(StreamError::Number), "even numbers are ours");
    assert_eq!(end.received(open(3)), Ok(Some(StreamEvent::Opened(3, StreamTarget::Link))));
    assert_eq!(end.received(open(3)), Err(StreamError::Number));
    assert_eq!(end.received(open(1)), Err(StreamError::Number), "numbers rise");
    assert_eq!(end.received(StreamFrame::Finish { stream: 0 }), Err(StreamError::Unknown));
    assert_eq!(end.received_data(5, text(1, 0)), Err(StreamError::Unknown));
    assert_eq!(end.received_data(3, text(256 * 1024 + 1, 0)), Err(StreamError::TooMuch));
    let status = StreamFrame::Status { stream: 3, status: TunnelStatus::default() };
    assert_eq!(end.received(status), Err(StreamError::NoTunnel));
    assert!(end.received(StreamFrame::Finish { stream: 3 }).is_ok());
    assert_eq!(end.received_data(3, text(1, 0)), Err(StreamError::TooMuch));
    let mut answered = (5..).step_by(2).map(|stream| {
        let opened = end.received(open(stream))?;
        end.reset(stream, "no");
        end.release(stream);
        Ok(opened)
    });
    assert_eq!(answered.find_map(Result::err), Some(StreamError::Unread));
}

#[derive(Clone, Debug)]
enum Step {
    Open(usize),
    Write(usize, prop::sample::Index, usize),
    Read(usize, prop::sample::Index, usize),
    Finish(usize, prop::sample::Index),
    Reset(usize, prop::sample::Index),
    Send(usize, usize),
    Deliver(usize, usize),
}

fn step() -> impl Strategy<Value = Step> {
    let (end, which) = (0..2usize, any::<prop::sample::Index>());
    prop_oneof![
        2 => end.clone().prop_map(Step::Open),
        6 => (end.clone(), which.clone(), 1..200_000usize).prop_map(|(e, w, n)| Step::Write(e, w, n)),
        8 => (end.clone(), which.clone(), 1..300_000usize).prop_map(|(e, w, n)| Step::Read(e, w, n)),
        1 => (end.clone(), which.clone()).prop_map(|(e, w)| Step::Finish(e, w)),
        1 => (end.clone(), which).prop_map(|(e, w)| Step::Reset(e, w)),
        8 => (end.clone(), 1..20usize).prop_map(|(e, n)| Step::Send(e, n)),
        8 => (end, 1..20usize).prop_map(|(e, n)| Step::Deliver(e, n)),
    ]
}

/// For each writing end and stream: what was written, what the other end has read, and whether the writer has finished.
type Pipes = BTreeMap<(usize, StreamId), (Vec<u8>, Vec<u8>, bool)>;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    /// All bytes arrive in the order in which they were written. After a reset, the last bytes may be missing.
    #[test]
    #[ignore = "full: slow"]
    fn every_byte_arrives_in_order(steps in prop::collection::vec(step(), 1..150)) {
        let mut pair = Pair::new();
        let mut streams: Vec<StreamId> = Vec::new();
        let mut pipes = Pipes::new();
        let mut reset: Vec<StreamId> = Vec::new();
        let read = |pair: &mut Pair, pipes: &mut Pipes, end: usize, stream, most| {
            if let Read::Bytes(bytes) = pair.ends[end].read(stream, most) {
                pipes.entry((1 - end, stream)).or_default().1.extend(bytes);
                return true;
            }
            false
        };
        for step in steps {
            match step {
                Step::Open(end) => streams.extend(pair.ends[end].open(StreamTarget::Link)),
                Step::Send(end, n) => (0..n).for_each(|_| { pair.send(end); }),
                Step::Deliver(end, n) => (0..n).for_each(|_| pair.deliver(end)),
                _ if streams.is_empty() => {}
                Step::Write(end, which, n) => {
                    let stream = *which.get(&streams);
                    let room = pair.ends[end].room(stream).unwrap_or(0).min(n);
                    let pipe = pipes.entry((end, stream)).or_default();
                    let bytes = text(room, pipe.0.len());
                    pipe.0.extend(&bytes);
                    pair.ends[end].write(stream, bytes);
                }
                Step::Read(end, which, n) => {
                    read(&mut pair, &mut pipes, end, *which.get(&streams), n);
                }
                Step::Finish(end, which) => {
                    let stream = *which.get(&streams);
                    if pair.ends[end].room(stream).is_some() {
                        pair.ends[end].finish(stream);
                        pipes.entry((end, stream)).or_default().2 = true;
                    }
                }
                Step::Reset(end, which) => {
                    reset.push(*which.get(&streams));
                    pair.ends[end].reset(*which.get(&streams), "over");
                }
            }
        }
        loop {
            pair.run();
            let mut some = false;
            for stream in &streams {
                some |= read(&mut pair, &mut pipes, 0, *stream, usize::MAX);
                some |= read(&mut pair, &mut pipes, 1, *stream, usize::MAX);
            }
            if !some { break }
        }
        for ((end, stream), (written, read, finished)) in &pipes {
            prop_assert!(written.starts_with(read), "{end} {stream}");
            if !reset.contains(stream) {
                prop_assert_eq!(written.len(), read.len());
                let at_end = pair.ends[1 - end].read(*stream, 1);
                prop_assert_eq!(at_end, if *finished { Read::End } else { Read::Nothing });
            }
        }
        for stream in streams {
            pair.ends[0].release(stream);
            pair.ends[1].release(stream);
        }
        pair.run();
        prop_assert!(pair.ends.iter().all(Multiplexer::is_empty));
    }

    #[test]
    fn no_message_makes_an_end_panic(frames in prop::collection::vec((0..6u8, 0..8u32, 0..400_000u32), 0..60)) {
        let mut end = Multiplexer::new(false);
        for (kind, stream, n) in frames {
            let _ = match kind {
                0 => end.received(StreamFrame::Open { stream, to: StreamTarget::Link }),
                1 => end.received(StreamFrame::Accept { stream }),
                2 => end.received(StreamFrame::Credit { stream, bytes: n.saturating_mul(10_000) }),
                3 => end.received(StreamFrame::Finish { stream }),
                4 => end.received(StreamFrame::Reset { stream, why: Text::default() }),
                _ => end.received_data(stream, text(n as usize, 0)),
            };
            end.take_next();
            end.read(stream, n as usize + 1);
        }
    }
}
