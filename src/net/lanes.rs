//! The outgoing queues of a link, bounded in bytes.
//!
//! The writer always takes the next frame of the highest lane. So a heartbeat waits only for the rest of one frame and
//! for the unsent data in the kernel. The link's [`Quantum`] sizes both to the measured rate.
//!
//! The bulk lane has a queue for each [`Flow`]. They take turns, one block each.
//!
//! Streams have no lane. The bytes of a stream wait in the stream itself, and take turns with the blocks of files.
//! Interactive streams, which have little to send, go ahead of the normal and bulk lanes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use kith_core::wire::compression::{CompressedChunk, compress_frame};
use kith_core::wire::{BlockHeader, ByeFrame, Frame, Lane, LaneLimits, encode};
use kith_mesh::gossip::HeartbeatMessage;
use kith_mesh::peers::CloseReason;
use kith_mesh::{ConnId, NodeId};
use kith_streams::pacing::{LOSS_PROBE_DELAY, PriorityBudget, Quantum};
use kith_streams::{Outgoing, StreamFrame, StreamId};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use super::compressor::Compressor;
use super::counters::LinkCounters;
use super::pending_requests::PendingRequests;
use super::streams::LinkStreams;

/// Maximum number of bytes in the urgent lane. Its frames, such as heartbeats, are small.
const URGENT_BYTES_MAX: usize = 64 * 1024;
/// Small frames are written together up to this size, which fits one packet on every path.
const PACKET_BYTES: usize = 1_200;
/// Number of items for which an empty lane keeps memory.
const IDLE_ITEMS: usize = 4;
/// The size of a queued ping, as counted for the limit of its lane.
const PING_BYTES: usize = 32;

/// Why a frame was dropped. The link is unaffected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    #[error("the lane is full")]
    Full,
    /// The link is closing.
    #[error("the link is closing")]
    Closed,
    #[error("the frame is too large")]
    TooLarge,
}

/// The queues of the bulk lane. The chunks of one request all belong to the same flow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flow {
    /// Shared files, and the frames of the bulk lane.
    Files,
    /// The files of folders.
    Folders,
    /// Small changes of folders, which must not wait for large ones.
    UrgentFolders,
}

const FLOWS: usize = 3;
/// The index of the first queue of the bulk lane.
const BULK: usize = Lane::Bulk as usize;
const QUEUES: usize = BULK + FLOWS;

/// A part of the answer to a request.
#[derive(Debug)]
pub struct Payload {
    pub bytes: Bytes,
    /// The length of the part, if `bytes` is its compressed form.
    pub decompressed: Option<u32>,
}

#[derive(Debug)]
pub(super) enum Item {
    /// An encoded frame.
    Bytes(Bytes),
    /// A ping. Its timestamp is taken when the ping is written.
    Ping {
        rtt_us: u32,
    },
    /// The encoded answer to a ping.
    Pong(Bytes),
    /// Bytes of a file, written one block at a time.
    Chunk(Chunk),
    Stream(StreamId, Bytes),
}

/// The unwritten rest of the bytes that answer a request.
#[derive(Debug)]
pub(super) struct Chunk {
    /// The request, and the offset of the next byte.
    pub header: BlockHeader,
    /// The bytes that are not written yet.
    pub bytes: Bytes,
    /// The size of the whole chunk, decompressed. `None` for each block that is cut off from its beginning.
    pub total: Option<u32>,
    /// What must be sent before the first block of a compressed chunk.
    pub announcement: Option<CompressedChunk>,
}

impl Item {
    fn len(&self) -> usize {
        match self {
            Item::Bytes(bytes) | Item::Pong(bytes) => bytes.len(),
            Item::Ping { .. } => PING_BYTES,
            Item::Chunk(chunk) => chunk.bytes.len(),
            Item::Stream(_, bytes) => bytes.len(),
        }
    }
}

#[derive(Debug)]
struct Queues {
    lanes: [VecDeque<Item>; QUEUES],
    bytes: [usize; QUEUES],
    /// The queue of the bulk lane that had the last turn.
    last_bulk: usize,
    /// When the link began to close. A closing link accepts no new frames, but still writes the queued frames of the
    /// urgent and normal lanes.
    closing_since: Option<Instant>,
    /// When a lane was first found full; none once the writer has made progress.
    stuck_since: Option<Instant>,
    /// Whether bytes of streams are written next, before blocks of files.
    streams_first: bool,
    quantum: Quantum,
    /// Limits how much interactive streams send ahead of the lanes.
    priority: PriorityBudget,
}

impl Queues {
    /// The queue of a lane that has the next turn; none if the lane is empty.
    fn next_of(&self, lane: Lane) -> Option<usize> {
        let filled = |i: &usize| !self.lanes[*i].is_empty();
        match lane {
            Lane::Bulk => (self.last_bulk + 1..QUEUES).chain(BULK..=self.last_bulk).find(filled),
            lane => Some(lane as usize).filter(filled),
        }
    }
}

/// The lanes of one link, shared by all senders and its writer.
#[derive(Debug)]
pub struct Lanes {
    limits: [usize; 3],
    queues: Mutex<Queues>,
    streams: Arc<LinkStreams>,
    compressor: Arc<Compressor>,
    changed: Arc<Notify>,
    counters: Arc<LinkCounters>,
}

impl Lanes {
    /// Empty lanes that count written and refused frames in `tally`. `dialled` tells whether we dialled the link.
    pub fn new(limits: LaneLimits, tally: Arc<LinkCounters>, dialled: bool) -> Lanes {
        let changed = Arc::new(Notify::new());
        Lanes {
            limits: [URGENT_BYTES_MAX, limits.normal, limits.bulk],
            queues: Mutex::new(Queues {
                lanes: Default::default(),
                bytes: [0; QUEUES],
                last_bulk: BULK,
                closing_since: None,
                stuck_since: None,
                streams_first: false,
                quantum: Quantum::MAX,
                priority: PriorityBudget::default(),
            }),
            streams: Arc::new(LinkStreams::new(dialled, changed.clone())),
            compressor: Arc::default(),
            changed,
            counters: tally,
        }
    }

    fn queues(&self) -> MutexGuard<'_, Queues> {
        self.queues.lock()
    }

    pub fn streams(&self) -> &Arc<LinkStreams> {
        &self.streams
    }

    pub fn compressor(&self) -> &Arc<Compressor> {
        &self.compressor
    }

    /// Sets the size of blocks, and of the frames and queues of streams.
    pub(super) fn set_quantum(&self, quantum: Quantum) {
        self.queues().quantum = quantum;
        self.streams.set_quantum(quantum);
    }

    fn push(&self, lane: Lane, item: Item) -> Result<(), SendError> {
        self.hold(lane, lane as usize, item)?;
        self.changed.notify_one();
        Ok(())
    }

    /// Adds an item to queue `i` of a lane without waking the writer.
    fn hold(&self, lane: Lane, i: usize, item: Item) -> Result<(), SendError> {
        let mut queues = self.queues();
        if queues.closing_since.is_some() {
            return Err(SendError::Closed);
        }
        // Blocks of files often fill the bulk lane. Other frames get extra room there, so that blocks do not keep them
        // out.
        let beyond = match (lane, &item) {
            (Lane::Bulk, Item::Bytes(_)) => self.limits[Lane::Normal as usize],
            _ => 0,
        };
        if queues.bytes[i] + item.len() > self.limits[lane as usize] + beyond {
            queues.stuck_since.get_or_insert_with(Instant::now);
            self.counters.frames_refused.of(lane).add(1);
            return Err(SendError::Full);
        }
        queues.bytes[i] += item.len();
        queues.lanes[i].push_back(item);
        Ok(())
    }

    /// Puts a frame into its lane.
    pub fn send(&self, frame: &Frame) -> Result<(), SendError> {
        match frame {
            Frame::Beat(HeartbeatMessage::Ping { rtt_us, .. }) => {
                self.push(Lane::Urgent, Item::Ping { rtt_us: *rtt_us })
            }
            Frame::Beat(HeartbeatMessage::Pong { .. }) => {
                self.push(Lane::Urgent, Item::Pong(encode(frame).map_err(|_| SendError::TooLarge)?))
            }
            frame => {
                let mut bytes = encode(frame).map_err(|_| SendError::TooLarge)?;
                if self.compressor.is_enabled()
                    && let Some(compressed) = compress_frame(frame, &bytes)
                {
                    bytes = encode(&compressed).map_err(|_| SendError::TooLarge)?;
                }
                self.push(frame.lane(), Item::Bytes(bytes))
            }
        }
    }

    /// Puts a frame into its lane without waking the writer. The frame is sent together with the next frame, at the
    /// latest with the next heartbeat.
    pub fn send_with_next(&self, frame: &Frame) -> Result<(), SendError> {
        let bytes = encode(frame).map_err(|_| SendError::TooLarge)?;
        self.hold(frame.lane(), frame.lane() as usize, Item::Bytes(bytes))
    }

    /// Appends small frames from the normal lane to `first`: together they cost one TLS record and one packet.
    pub(super) fn fill_packet(&self, first: Bytes) -> Bytes {
        let normal = Lane::Normal as usize;
        let mut queues = self.queues();
        let mut packet = BytesMut::new();
        while queues.lanes[Lane::Urgent as usize].is_empty()
            && let Some(Item::Bytes(next)) = queues.lanes[normal].front()
            && first.len().max(packet.len()) + next.len() <= PACKET_BYTES
        {
            if packet.is_empty() {
                packet.extend_from_slice(&first);
            }
            packet.extend_from_slice(next);
            let len = next.len();
            queues.lanes[normal].pop_front();
            queues.bytes[normal] = queues.bytes[normal].saturating_sub(len);
            self.counters.frames_out.of(Lane::Normal).add(1);
        }
        if packet.is_empty() { first } else { packet.freeze() }
    }

    /// Queues a part of the answer to a request in the bulk lane. The part starts at `header.offset` of the requested
    /// range.
    pub fn send_chunk(
        &self,
        flow: Flow,
        header: BlockHeader,
        Payload { bytes, decompressed }: Payload,
    ) -> Result<(), SendError> {
        let len = u32::try_from(bytes.len()).map_err(|_| SendError::TooLarge)?;
        let BlockHeader { request, offset } = header;
        let announcement =
            decompressed.map(|bytes| CompressedChunk { request, offset, bytes, compressed: len });
        let chunk = Chunk { header, bytes, total: decompressed.or(Some(len)), announcement };
        self.hold(Lane::Bulk, BULK + flow as usize, Item::Chunk(chunk))?;
        self.changed.notify_one();
        Ok(())
    }

    /// Removes the queued blocks of a request for a shared file.
    pub fn cancel(&self, request: u64) {
        let mut queues = self.queues();
        let of_it = |item: &Item| matches!(item, Item::Chunk(c) if c.header.request == request);
        queues.lanes[BULK].retain(|item| !of_it(item));
        queues.bytes[BULK] = queues.lanes[BULK].iter().map(Item::len).sum();
    }

    /// Queues a goodbye after the urgent and normal frames, drops bulk frames, and refuses new frames.
    pub fn close(&self, bye: ByeFrame) {
        let goodbye = encode(&Frame::Bye(bye)).map(Item::Bytes);
        let mut queues = self.queues();
        if queues.closing_since.is_none() {
            queues.closing_since = Some(Instant::now());
            queues.lanes[BULK..].iter_mut().for_each(VecDeque::clear);
            queues.bytes[BULK..].fill(0);
            queues.lanes[Lane::Normal as usize].extend(goodbye);
        }
        drop(queues);
        self.changed.notify_one();
    }

    /// Whether the link is closing. Frames that still arrive on it are ignored.
    pub fn is_closing(&self) -> bool {
        self.queues().closing_since.is_some()
    }

    /// How long the link has been closing.
    pub(super) fn closing_for(&self) -> Duration {
        self.queues().closing_since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// How long a lane has been full while the writer made no progress.
    pub(super) fn stuck_for(&self) -> Duration {
        self.queues().stuck_since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Waits for the next item to write. `None` once the link is closing and everything is written.
    pub(super) async fn next(&self) -> Option<Item> {
        loop {
            let changed = self.changed.notified();
            if let Some(next) = self.pop() {
                return next;
            }
            changed.await;
        }
    }

    /// Like [`Lanes::next`], but returns the loss probe of the previous item if nothing else follows that in time.
    pub(super) async fn next_or(&self, probe: Option<StreamFrame>) -> Option<Item> {
        // The messages of streams are far below the limit of a frame.
        let Some(Ok(probe)) = probe.map(|probe| encode(&Frame::Stream(probe))) else {
            return self.next().await;
        };
        tokio::time::timeout(LOSS_PROBE_DELAY, self.next()).await.unwrap_or_else(|_| {
            self.counters.frames_out.of(Lane::Bulk).add(1);
            Some(Item::Bytes(probe))
        })
    }

    /// Takes the next item. `None` if there is no item now, `Some(None)` if there will be no more.
    fn pop(&self) -> Option<Option<Item>> {
        let mut queues = self.queues();
        let quantum = queues.quantum;
        for lane in [Lane::Urgent, Lane::Normal, Lane::Bulk] {
            let next = queues.next_of(lane);
            if lane == Lane::Normal
                && queues.closing_since.is_none()
                && queues.priority.allows(quantum)
                && self.streams.has_interactive()
                && let Some(item) = self.pop_stream()
            {
                queues.priority.spend(item.as_ref().map_or(0, Item::len));
                return Some(item);
            }
            if lane == Lane::Bulk
                && queues.closing_since.is_none()
                && (queues.streams_first || next.is_none())
                && let Some(item) = self.pop_stream()
            {
                queues.streams_first = false;
                queues.priority.reset();
                return Some(item);
            }
            let Some(i) = next else { continue };
            if lane == Lane::Bulk {
                queues.last_bulk = i;
            }
            let item = match queues.lanes[i].front_mut() {
                Some(Item::Chunk(rest))
                    if quantum.next_block(rest.bytes.len()) < rest.bytes.len() =>
                {
                    let bytes = rest.bytes.split_to(quantum.next_block(rest.bytes.len()));
                    let give = rest.header;
                    rest.header.offset += bytes.len() as u32;
                    let announcement = rest.announcement.take();
                    Some(Item::Chunk(Chunk { header: give, bytes, total: None, announcement }))
                }
                _ => queues.lanes[i].pop_front(),
            };
            if queues.lanes[i].is_empty() {
                queues.lanes[i].shrink_to(IDLE_ITEMS);
            }
            let len = item.as_ref().map_or(0, Item::len);
            queues.bytes[i] = queues.bytes[i].saturating_sub(len);
            queues.streams_first = true;
            if lane != Lane::Urgent {
                queues.priority.reset();
            }
            queues.stuck_since = None;
            self.counters.frames_out.of(lane).add(1);
            return Some(item);
        }
        queues.closing_since.map(|_| None)
    }

    /// The next item of the streams, in the form that [`Lanes::pop`] returns.
    fn pop_stream(&self) -> Option<Option<Item>> {
        let item = match self.streams.next()? {
            Outgoing::Data(stream, bytes) => Item::Stream(stream, bytes),
            // The messages of streams are far below the limit of a frame.
            Outgoing::Message(message) => Item::Bytes(encode(&Frame::Stream(message)).ok()?),
        };
        self.counters.frames_out.of(Lane::Bulk).add(1);
        Some(Some(item))
    }
}

/// A live link: the handle for sending to a peer.
#[derive(Clone, Debug)]
pub struct Link {
    pub peer: NodeId,
    pub conn: ConnId,
    /// The outgoing lanes of the link.
    pub lanes: Arc<Lanes>,
    /// The requests on this link that are not answered yet.
    pub requests: Arc<PendingRequests>,
}

impl Link {
    /// Puts a frame into its lane; never blocks.
    pub fn try_send(&self, frame: &Frame) -> Result<(), SendError> {
        self.lanes.send(frame)
    }

    pub fn close(&self, why: CloseReason) {
        self.lanes.close(ByeFrame::without_cards(why));
    }
}

#[cfg(test)]
mod tests {
    use kith_base::wire::bounded::List;
    use kith_base::wire::{BLOCK_BYTES_MIN, FILLING_BYTES};
    use kith_mesh::gossip::{BucketSet, Gossip};
    use kith_mesh::record::{RecordKind, SignedRecord};
    use kith_streams::StreamTarget;
    use tokio::io::AsyncWriteExt;

    use super::*;
    use crate::counters::ByLane;

    fn plain(bytes: Bytes) -> Payload {
        Payload { bytes, decompressed: None }
    }

    fn lanes(normal: usize) -> Lanes {
        Lanes::new(LaneLimits { normal, bulk: 1 << 20 }, Arc::default(), true)
    }

    fn gossip() -> Frame {
        Frame::Gossip(Gossip::Digest(List::first_of([u64::MAX; 256])))
    }

    const ASK: Frame = Frame::Beat(HeartbeatMessage::Ask { target: NodeId([1; 32]) });

    #[test]
    fn a_small_change_waits_for_one_block_of_each_large_transfer() {
        let lanes = lanes(1 << 18);
        let flows = [(Flow::Files, 1 << 20), (Flow::Folders, 1 << 20), (Flow::UrgentFolders, 10)];
        for ((flow, bytes), request) in flows.into_iter().zip(0..) {
            let payload = Payload { bytes: vec![0; bytes].into(), decompressed: None };
            lanes.send_chunk(flow, BlockHeader { request, offset: 0 }, payload).expect("room");
        }
        let next = |_| match lanes.pop() {
            Some(Some(Item::Chunk(block))) => block.header.request,
            other => panic!("{other:?}"),
        };
        assert_eq!(Vec::from_iter((0..6).map(next)), [1, 2, 0, 1, 0, 1]);
    }

    #[test]
    fn urgent_frames_overtake_and_each_lane_keeps_its_order() {
        let lanes = lanes(1 << 18);
        lanes.send(&gossip()).expect("room");
        lanes.send(&ASK).expect("room");
        let ask = encode(&ASK).expect("encodes");
        match lanes.pop() {
            Some(Some(Item::Bytes(first))) => assert_eq!(first, ask),
            other => panic!("{other:?}"),
        }
        assert!(matches!(lanes.pop(), Some(Some(_))));
        assert!(lanes.pop().is_none());
    }

    #[tokio::test]
    async fn what_can_wait_shares_a_packet_with_the_next_heartbeat() {
        let lanes = lanes(1 << 18);
        let waiting = Frame::Gossip(Gossip::Prune);
        let mut next = std::pin::pin!(lanes.next());
        assert!(futures_util::poll!(&mut next).is_pending());
        lanes.send_with_next(&waiting).expect("room");
        assert!(futures_util::poll!(&mut next).is_pending(), "nobody was woken");
        lanes.send(&ASK).expect("room");
        let Some(Item::Bytes(first)) = next.await else { panic!("a frame") };
        let [ask, held] = [&ASK, &waiting].map(|frame| encode(frame).expect("encodes"));
        assert_eq!(first, ask);
        assert_eq!(lanes.fill_packet(first), [ask, held].concat());
        lanes.send(&gossip()).expect("room");
        let large = Bytes::from_static(&[0; 9]);
        assert_eq!(lanes.fill_packet(large.clone()), large, "it fits no packet");
        assert!(matches!(lanes.pop(), Some(Some(_))), "the large frame is still queued");
    }

    #[test]
    fn a_full_lane_refuses_and_the_others_do_not() {
        let one = encode(&gossip()).expect("encodes").len();
        let lanes = lanes(2 * one);
        assert_eq!(lanes.send(&gossip()), Ok(()));
        assert_eq!(lanes.send(&gossip()), Ok(()));
        assert_eq!(lanes.stuck_for(), Duration::ZERO);
        assert_eq!(lanes.send(&gossip()), Err(SendError::Full));
        let counts = |of: &ByLane| [Lane::Urgent, Lane::Normal, Lane::Bulk].map(|l| of.of(l).now());
        assert_eq!(counts(&lanes.counters.frames_refused), [0, 1, 0]);
        assert!(lanes.queues().stuck_since.is_some());
        assert_eq!(lanes.send(&ASK), Ok(()));
        assert!(matches!(lanes.pop(), Some(Some(_))));
        assert!(lanes.queues().stuck_since.is_none(), "the writer moves again");
        assert_eq!(counts(&lanes.counters.frames_out), [1, 0, 0]);
    }

    #[test]
    fn what_neighbors_compare_goes_behind_everything_else_and_finds_room_behind_files() {
        let lanes = lanes(1 << 18);
        let one = || {
            Arc::new(SignedRecord {
                kind: RecordKind::Links,
                key: [1; 32],
                body: Default::default(),
                sig: Default::default(),
            })
        };
        let records = |n| Frame::Gossip(Gossip::Records(List::first_of((0..n).map(|_| one()))));
        assert_eq!((records(2).lane(), records(3).lane()), (Lane::Normal, Lane::Bulk));
        lanes
            .send_chunk(
                Flow::Files,
                BlockHeader { request: 3, offset: 0 },
                plain(Bytes::from(vec![1; 1 << 20])),
            )
            .expect("room");
        assert_eq!(lanes.send(&records(3)), Ok(()));
        assert_eq!(
            lanes.send_chunk(
                Flow::Files,
                BlockHeader { request: 4, offset: 0 },
                plain(Bytes::from(vec![1; 9]))
            ),
            Err(SendError::Full)
        );
        let evened = Frame::Gossip(Gossip::Evened(BucketSet::default()));
        assert_eq!((evened.lane(), lanes.send(&evened)), (Lane::Bulk, Ok(())));
        lanes.send(&gossip()).expect("room");
        lanes.send(&records(2)).expect("room");
        let popped = || match lanes.pop() {
            Some(Some(Item::Bytes(bytes))) => bytes,
            Some(Some(Item::Chunk(_))) => Bytes::new(),
            other => panic!("{other:?}"),
        };
        let frame = |frame: &Frame| encode(frame).expect("encodes");
        assert_eq!((popped(), popped()), (frame(&gossip()), frame(&records(2))));
        let rest: Vec<Bytes> =
            std::iter::repeat_with(popped).skip_while(Bytes::is_empty).take(2).collect();
        assert_eq!(rest, [frame(&records(3)), frame(&evened)]);
    }

    #[test]
    fn a_heartbeat_overtakes_every_block_that_waits() {
        let lanes = lanes(1 << 18);
        let bytes = Bytes::from(vec![1; 3 * FILLING_BYTES]);
        lanes
            .send_chunk(Flow::Files, BlockHeader { request: 3, offset: 100 }, plain(bytes))
            .expect("room");
        let block = |lanes: &Lanes| match lanes.pop() {
            Some(Some(Item::Chunk(c))) => (c.header.offset, c.bytes.len(), c.total),
            other => panic!("{other:?}"),
        };
        assert_eq!(block(&lanes), (100, FILLING_BYTES, None));
        lanes.send(&ASK).expect("room");
        assert!(matches!(lanes.pop(), Some(Some(Item::Bytes(_)))));
        assert_eq!(block(&lanes), (100 + 64_000, FILLING_BYTES, None));
        assert_eq!(block(&lanes), (100 + 128_000, FILLING_BYTES, Some(3 * 64_000)));
        assert_eq!(lanes.queues().bytes, [0; QUEUES]);
    }

    #[test]
    fn no_chunk_is_cut_so_that_a_crumb_is_left() {
        let lanes = lanes(1 << 18);
        for over in [1, BLOCK_BYTES_MIN - 1, BLOCK_BYTES_MIN, FILLING_BYTES - 1, FILLING_BYTES] {
            let bytes = Bytes::from(vec![1; FILLING_BYTES + over]);
            lanes
                .send_chunk(Flow::Files, BlockHeader { request: 3, offset: 0 }, plain(bytes))
                .expect("room");
            let mut at = 0;
            while let Some(Some(Item::Chunk(block))) = lanes.pop() {
                assert_eq!(block.header.offset as usize, at);
                assert!((BLOCK_BYTES_MIN..=FILLING_BYTES).contains(&block.bytes.len()), "{over}");
                at += block.bytes.len();
            }
            assert_eq!((at, lanes.queues().bytes), (FILLING_BYTES + over, [0; QUEUES]));
        }
    }

    fn tunnel_to(port: u16) -> StreamTarget {
        let request =
            kith_streams::TunnelRequest { id: port.into(), port, attempt: 1, resume: false };
        StreamTarget::Tunnel(request)
    }

    /// Regression test for the symptom of rust-libp2p issue 5387: pongs waited a minute behind the data of a stream.
    #[tokio::test]
    async fn on_a_slow_link_a_heartbeat_and_a_keystroke_overtake_all_other_traffic() {
        let lanes = lanes(1 << 18);
        lanes.set_quantum(Quantum::MIN);
        let mut upload = lanes.streams().open(tunnel_to(1)).expect("room");
        let mut shell = lanes.streams().open(tunnel_to(2)).expect("room");
        while lanes.pop().is_some() {}
        let written = AsyncWriteExt::write(&mut upload, &[0; FILLING_BYTES]).await.expect("open");
        assert_eq!(written, Quantum::MIN.frame_bytes());
        let chunk = Bytes::from(vec![1; FILLING_BYTES]);
        lanes
            .send_chunk(Flow::Files, BlockHeader { request: 3, offset: 0 }, plain(chunk))
            .expect("room");
        lanes.send(&gossip()).expect("room");
        shell.write_all(b"x").await.expect("open");
        lanes.send(&ASK).expect("room");
        let sizes: Vec<usize> = std::iter::from_fn(|| lanes.pop()?).map(|i| i.len()).collect();
        let [ask, gossip] = [ASK, gossip()].map(|frame| encode(&frame).expect("encodes").len());
        assert_eq!(sizes[..5], [ask, 1, gossip, written, BLOCK_BYTES_MIN]);
    }

    #[tokio::test]
    async fn interactive_streams_do_not_starve_the_lanes() {
        let lanes = lanes(1 << 18);
        lanes.set_quantum(Quantum::MIN);
        let mut shell = lanes.streams().open(tunnel_to(2)).expect("room");
        let chunk = Bytes::from(vec![1; FILLING_BYTES]);
        lanes
            .send_chunk(Flow::Files, BlockHeader { request: 3, offset: 0 }, plain(chunk))
            .expect("room");
        lanes.send(&gossip()).expect("room");
        // About 70 keystrokes go ahead of each of the 15 blocks.
        for _ in 0..1500 {
            shell.write_all(b"x").await.expect("open");
            lanes.pop().expect("an item");
        }
        assert_eq!(lanes.queues().bytes, [0; QUEUES]);
    }

    #[tokio::test]
    async fn a_loss_probe_is_sent_only_if_no_other_frame_follows() {
        let lanes = lanes(1 << 18);
        let probe = StreamFrame::Credit { stream: 0, bytes: 0 };
        lanes.send(&ASK).expect("room");
        for expected in [ASK, Frame::Stream(probe.clone())] {
            match lanes.next_or(Some(probe.clone())).await {
                Some(Item::Bytes(sent)) => assert_eq!(sent, encode(&expected).expect("encodes")),
                other => panic!("{other:?}"),
            }
        }
    }

    #[test]
    fn what_is_cancelled_is_not_written_any_more() {
        let lanes = lanes(1 << 18);
        for request in [1, 2, 1] {
            let bytes = Bytes::from(vec![0; 100_000]);
            lanes
                .send_chunk(Flow::Files, BlockHeader { request, offset: 0 }, plain(bytes))
                .expect("room");
        }
        assert!(matches!(lanes.pop(), Some(Some(Item::Chunk(_)))));
        lanes.cancel(1);
        assert_eq!(lanes.queues().bytes, [0, 0, 100_000, 0, 0]);
        let large = Bytes::from(vec![0; 1 << 20]);
        assert_eq!(
            lanes.send_chunk(Flow::Files, BlockHeader { request: 9, offset: 0 }, plain(large)),
            Err(SendError::Full)
        );
    }

    #[test]
    fn a_closing_link_writes_what_waits_and_then_its_goodbye() {
        let lanes = lanes(1 << 18);
        lanes.send(&gossip()).expect("room");
        lanes.close(ByeFrame::without_cards(CloseReason::Leaving));
        assert_eq!(lanes.send(&ASK), Err(SendError::Closed));
        assert!(matches!(lanes.pop(), Some(Some(_))));
        assert!(matches!(lanes.pop(), Some(Some(_))));
        assert!(matches!(lanes.pop(), Some(None)));
    }
}
