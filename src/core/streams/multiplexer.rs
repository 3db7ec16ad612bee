//! Keeps the streams of one link, chooses what is sent next, and hands incoming frames to their streams.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use kith_base::wire::bounded::Text;
use kith_mesh::Time;

use super::frame::{StreamFrame, StreamTarget, TunnelStatus};
use super::pacing::{PriorityBudget, Quantum};
use super::receive_window::{FIRST, ReceiveWindow};

/// Maximum number of streams that each end of a link may have open.
pub const STREAMS_MAX: usize = 10_000;
/// A stream with at most this many bytes to send counts as interactive. Bulk streams write more than this at once.
const INTERACTIVE_BYTES_MAX: usize = 1024;
/// Maximum number of bytes of a stream in one frame. With its header, such a frame fills four TLS records.
pub const DATA_BYTES_MAX: usize = 64 * 1024 - 16;
/// Maximum total growth of all windows of a link, bytes. It limits the memory for streams that were read fast at first
/// and are not read any more.
const SPARE: u32 = 32 * 1024 * 1024;
/// Maximum number of messages that wait to be sent. Far fewer wait as long as the other end reads.
const MESSAGES_MAX: usize = 4 * STREAMS_MAX;

/// Two waiting parts of a stream are joined if both are shorter than this. Otherwise, many short parts would take much
/// more memory than their bytes.
const SHORT: usize = 4 * 1024;

/// The number of a stream on its link.
pub type StreamId = u32;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Read {
    Bytes(Bytes),
    /// No bytes are there yet.
    Nothing,
    /// The other end has finished the stream, and all its bytes were read.
    End,
    Reset(String),
}

/// What a frame of the other end means for this end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamEvent {
    /// The other end opens a stream. It must be accepted or reset.
    Opened(StreamId, StreamTarget),
    /// The reader or the writer of a stream can go on.
    Changed(StreamId),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outgoing {
    Message(StreamFrame),
    Data(StreamId, Bytes),
}

/// The error if the other end broke a rule. The link is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StreamError {
    /// The other end opened a stream with a number that belongs to this end or was used before.
    #[error("it opened a stream with a wrong number")]
    Number,
    /// The other end named a stream that was never opened.
    #[error("it named a stream that nobody opened")]
    Unknown,
    /// The other end sent more bytes than it was allowed to, or sent bytes after it had finished.
    #[error("it sent more on a stream than it was allowed to")]
    TooMuch,
    /// The other end sent a tunnel status on a stream of another kind.
    #[error("it sent a tunnel status on a stream without a tunnel")]
    NoTunnel,
    /// The other end sends messages that must be answered, and does not read the answers.
    #[error("it opens streams and does not read our answers")]
    Unread,
}

#[derive(Debug)]
struct Stream {
    /// Whether the receiver of the `Open` message has accepted the stream.
    accepted: bool,
    unsent: VecDeque<Bytes>,
    unsent_bytes: usize,
    /// Number of bytes that this end may still send.
    credit: u64,
    /// None while the writer may still write. After that, whether the other end was told that no more bytes follow.
    finished: Option<bool>,
    unread: VecDeque<Bytes>,
    window: ReceiveWindow,
    /// The other end has finished the stream.
    ended: bool,
    reset: Option<String>,
    /// The stream is in `turns` or `interactive`, the queues of streams that can send.
    queued: bool,
    /// Nobody at this end reads or writes the stream any more.
    released: bool,
    /// Whether a tunnel uses the stream.
    tunnel: bool,
    /// Whether a relayed link runs inside the stream.
    carries_link: bool,
    /// The latest status of the other end, until it is taken.
    status: Option<TunnelStatus>,
}

impl Stream {
    fn new(to: &StreamTarget) -> Stream {
        Stream {
            tunnel: matches!(to, StreamTarget::Tunnel(_)),
            carries_link: matches!(to, StreamTarget::Link | StreamTarget::Carry(_)),
            status: None,
            accepted: false,
            unsent: VecDeque::new(),
            unsent_bytes: 0,
            credit: FIRST.into(),
            finished: None,
            unread: VecDeque::new(),
            window: ReceiveWindow::new(),
            ended: false,
            reset: None,
            queued: false,
            released: false,
        }
    }

    fn can_send(&self) -> bool {
        match self.unsent.is_empty() {
            true => self.finished == Some(false),
            false => self.credit > 0,
        }
    }

    fn is_over(&self) -> bool {
        self.reset.is_some() || self.ended && self.finished == Some(true)
    }
}

/// The streams of one link.
#[derive(Debug)]
pub struct Multiplexer {
    /// The numbers of the streams that this end opens, modulo 2: 0 if it dialled the link, else 1.
    ours: u32,
    /// The number of the next stream that this end opens.
    next: u32,
    /// The lowest number with which the other end may open its next stream.
    next_theirs: u32,
    streams: BTreeMap<StreamId, Stream>,
    /// The numbers of open streams with even and with odd numbers.
    counts: [usize; 2],
    messages: VecDeque<StreamFrame>,
    /// For each status in `messages`, a newer one that is sent in its place.
    statuses: BTreeMap<StreamId, Option<TunnelStatus>>,
    /// Streams that can send, the next one first.
    turns: VecDeque<StreamId>,
    /// Streams that have little to send. They go ahead of `turns`, as far as `priority` allows.
    interactive: VecDeque<StreamId>,
    priority: PriorityBudget,
    quantum: Quantum,
    spare: u32,
}

impl Multiplexer {
    /// A multiplexer without streams. `dialled`: whether this end dialled the link.
    pub fn new(dialled: bool) -> Multiplexer {
        let ours = u32::from(!dialled);
        Multiplexer {
            ours,
            next: ours,
            next_theirs: 1 - ours,
            streams: BTreeMap::new(),
            counts: [0; 2],
            messages: VecDeque::new(),
            statuses: BTreeMap::new(),
            turns: VecDeque::new(),
            interactive: VecDeque::new(),
            priority: PriorityBudget::default(),
            quantum: Quantum::MAX,
            spare: SPARE,
        }
    }

    /// Sets the size of frames, and of the queue of each stream.
    pub fn set_quantum(&mut self, quantum: Quantum) {
        self.quantum = quantum;
    }

    /// Maximum number of bytes in the next frame.
    pub fn frame_bytes(&self) -> usize {
        self.quantum.frame_bytes()
    }

    pub fn is_empty(&self) -> bool {
        self.streams.is_empty()
    }

    /// Opens a stream. None if too many streams are open.
    pub fn open(&mut self, to: StreamTarget) -> Option<StreamId> {
        let ours = self.counts[parity(self.ours)];
        let full = ours >= STREAMS_MAX || self.messages.len() > MESSAGES_MAX;
        let next = self.next.checked_add(2).filter(|_| !full)?;
        let stream = std::mem::replace(&mut self.next, next);
        self.insert(stream, &to);
        self.messages.push_back(StreamFrame::Open { stream, to });
        Some(stream)
    }

    /// Accepts a stream that the other end has opened.
    pub fn accept(&mut self, stream: StreamId) {
        if let Some(known) = self.streams.get_mut(&stream)
            && !std::mem::replace(&mut known.accepted, true)
        {
            self.messages.push_back(StreamFrame::Accept { stream });
        }
    }

    /// Whether the stream is accepted. If it was reset, the error is the reason.
    pub fn accepted(&self, stream: StreamId) -> Result<bool, String> {
        match self.streams.get(&stream) {
            None => Err(String::new()),
            Some(Stream { reset: Some(why), .. }) => Err(why.clone()),
            Some(stream) => Ok(stream.accepted),
        }
    }

    /// How many bytes the writer of the stream may write now. None if the stream takes no more bytes.
    pub fn room(&self, stream: StreamId) -> Option<usize> {
        let stream = self.streams.get(&stream)?;
        let open = stream.reset.is_none() && stream.finished.is_none();
        open.then(|| self.quantum.stream_unsent_bytes().saturating_sub(stream.unsent_bytes))
    }

    /// Takes bytes from the writer of a stream: at most [`Multiplexer::room`], or one whole frame if that is more.
    pub fn write(&mut self, stream: StreamId, bytes: Bytes) {
        if let Some(known) = self.streams.get_mut(&stream)
            && !bytes.is_empty()
        {
            known.unsent_bytes += bytes.len();
            append(&mut known.unsent, bytes);
            self.queue(stream);
        }
    }

    /// Notes that the writer of a stream has no more to send.
    pub fn finish(&mut self, stream: StreamId) {
        if let Some(known) = self.streams.get_mut(&stream) {
            known.finished.get_or_insert(false);
            self.queue(stream);
        }
    }

    /// The next bytes for the reader of a stream, at most `most`.
    pub fn read(&mut self, stream: StreamId, most: usize) -> Read {
        self.read_with(stream, most, ReceiveWindow::taken)
    }

    /// Like [`Multiplexer::read`], for a stream that this node relays. Its window is kept as small as the onward rate
    /// allows.
    pub fn read_to_relay(&mut self, now: Time, stream: StreamId, most: usize) -> Read {
        let read = self
            .read_with(stream, most, |window, bytes, spare| window.forwarded(now, bytes, spare));
        if read == Read::Nothing
            && let Some(known) = self.streams.get_mut(&stream)
        {
            known.window.starved(now);
        }
        read
    }

    /// Reads from a stream. `credit_for` counts the bytes in its window, and returns the credit that is due.
    fn read_with(
        &mut self,
        stream: StreamId,
        most: usize,
        credit_for: impl FnOnce(&mut ReceiveWindow, u32, &mut u32) -> Option<u32>,
    ) -> Read {
        let Some(known) = self.streams.get_mut(&stream) else { return Read::End };
        let Some(first) = known.unread.front_mut() else {
            return match &known.reset {
                Some(why) => Read::Reset(why.clone()),
                None if known.ended => Read::End,
                None => Read::Nothing,
            };
        };
        let bytes = first.split_to(most.min(first.len()));
        if first.is_empty() {
            known.unread.pop_front();
        }
        let count = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        let credit = credit_for(&mut known.window, count, &mut self.spare);
        if let Some(bytes) = credit
            && !known.ended
            && known.reset.is_none()
        {
            self.messages.push_back(StreamFrame::Credit { stream, bytes });
        }
        Read::Bytes(bytes)
    }

    /// Sends the status of a tunnel, ahead of the bytes that wait. It replaces a status that is not sent yet.
    pub fn send_status(&mut self, stream: StreamId, status: TunnelStatus) {
        if self.streams.get(&stream).is_none_or(|known| known.reset.is_some()) {
            return;
        }
        if let Some(newer) = self.statuses.get_mut(&stream) {
            *newer = Some(status);
        } else {
            self.statuses.insert(stream, None);
            self.messages.push_back(StreamFrame::Status { stream, status });
        }
    }

    /// Takes the latest status that the other end of a tunnel has sent.
    pub fn take_status(&mut self, stream: StreamId) -> Option<TunnelStatus> {
        self.streams.get_mut(&stream)?.status.take()
    }

    /// Ends a stream in both directions, and tells the other end why.
    pub fn reset(&mut self, stream: StreamId, why: &str) {
        let Some(known) = self.streams.get_mut(&stream) else { return };
        if !known.is_over() {
            known.reset = Some(why.to_owned());
            let why = Text::first_of(why);
            self.messages.push_back(StreamFrame::Reset { stream, why });
        }
        self.forget_if_over(stream);
    }

    /// Notes that nobody at this end uses the stream any more. Unless both ends have finished, the stream is reset.
    pub fn release(&mut self, stream: StreamId) {
        let Some(known) = self.streams.get_mut(&stream) else { return };
        known.released = true;
        if !known.ended || known.finished.is_none() {
            self.reset(stream, "");
        }
        self.forget_if_over(stream);
    }

    /// Takes a message from the other end.
    pub fn received(&mut self, frame: StreamFrame) -> Result<Option<StreamEvent>, StreamError> {
        if self.messages.len() > MESSAGES_MAX {
            return Err(StreamError::Unread);
        }
        match frame {
            StreamFrame::Open { stream, to } => self.opened(stream, to),
            StreamFrame::Accept { stream } => self.update(stream, |stream| stream.accepted = true),
            StreamFrame::Credit { stream, bytes } => {
                let changed = self.update(stream, |stream| stream.credit += u64::from(bytes))?;
                self.queue(stream);
                Ok(changed)
            }
            StreamFrame::Finish { stream } => {
                let changed = self.update(stream, |stream| stream.ended = true)?;
                self.forget_if_over(stream);
                Ok(changed)
            }
            StreamFrame::Status { stream, status } => {
                if self.streams.get(&stream).is_some_and(|known| !known.tunnel) {
                    return Err(StreamError::NoTunnel);
                }
                self.update(stream, |stream| stream.status = Some(status))
            }
            StreamFrame::Reset { stream, why } => {
                let changed = self.update(stream, |stream| {
                    stream.reset.get_or_insert(why.to_string());
                    stream.unsent.clear();
                    stream.unsent_bytes = 0;
                })?;
                self.forget_if_over(stream);
                Ok(changed)
            }
        }
    }

    /// Takes bytes of a stream from the other end.
    pub fn received_data(
        &mut self,
        stream: StreamId,
        bytes: Bytes,
    ) -> Result<Option<StreamEvent>, StreamError> {
        let Some(known) = self.streams.get_mut(&stream) else { return self.unknown(stream) };
        let count = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        if known.ended || !known.window.received(count, known.unread.is_empty()) {
            return Err(StreamError::TooMuch);
        }
        if known.reset.is_some() || bytes.is_empty() {
            return Ok(None);
        }
        append(&mut known.unread, bytes);
        Ok(Some(StreamEvent::Changed(stream)))
    }

    /// What is sent next: messages first, then interactive streams, then the other streams in turn. If it is bytes of
    /// a stream, the second value names this stream, because its writer has more room now.
    pub fn take_next(&mut self) -> Option<(Outgoing, Option<StreamId>)> {
        if let Some(mut message) = self.messages.pop_front() {
            if let StreamFrame::Status { stream, status } = &mut message
                && let Some(newer) = self.statuses.remove(stream).flatten()
            {
                *status = newer;
            }
            return Some((Outgoing::Message(message), None));
        }
        while let Some((stream, interactive)) = self.next_turn() {
            let Some(known) = self.streams.get_mut(&stream) else { continue };
            known.queued = false;
            if !known.can_send() || known.reset.is_some() {
                continue;
            }
            if interactive {
                self.priority.spend(known.unsent_bytes);
            } else {
                self.priority.reset();
            }
            let Some(first) = known.unsent.front_mut() else {
                known.finished = Some(true);
                self.forget_if_over(stream);
                return Some((Outgoing::Message(StreamFrame::Finish { stream }), None));
            };
            let credit = usize::try_from(known.credit).unwrap_or(usize::MAX);
            let bytes = first.split_to(first.len().min(self.quantum.frame_bytes()).min(credit));
            if first.is_empty() {
                known.unsent.pop_front();
            }
            known.credit -= bytes.len() as u64;
            known.unsent_bytes -= bytes.len();
            self.queue(stream);
            return Some((Outgoing::Data(stream, bytes), Some(stream)));
        }
        None
    }

    /// The loss probe for a frame with `bytes` of a stream, if that frame was interactive. It is sent if the link then
    /// stays silent for [`LOSS_PROBE_DELAY`](super::pacing::LOSS_PROBE_DELAY), and has no effect at the receiver.
    ///
    /// TCP notices a lost segment within a round trip only if a later one arrives. Otherwise it waits at least 200 ms.
    /// A relayed link sends its own probes, which cross all hops, so its heartbeats cause none.
    pub fn loss_probe(&self, stream: StreamId, bytes: usize) -> Option<StreamFrame> {
        let known = self.streams.get(&stream)?;
        let interactive = bytes <= INTERACTIVE_BYTES_MAX && known.unsent.is_empty();
        (interactive && !known.carries_link).then_some(StreamFrame::Credit { stream, bytes: 0 })
    }

    /// Whether [`Multiplexer::take_next`] may return something.
    pub fn has_next(&self) -> bool {
        let sends = |stream| self.streams.get(stream).is_some_and(|s| s.can_send());
        !self.messages.is_empty() || self.interactive.iter().chain(&self.turns).any(sends)
    }

    /// Whether a message or an interactive stream waits.
    pub fn has_interactive(&self) -> bool {
        !self.messages.is_empty() || !self.interactive.is_empty()
    }

    /// Takes the stream that sends next from its queue. The second value tells whether it is interactive.
    fn next_turn(&mut self) -> Option<(StreamId, bool)> {
        if self.turns.is_empty() {
            self.priority.reset();
        }
        if self.priority.allows(self.quantum)
            && let Some(stream) = self.interactive.pop_front()
        {
            return Some((stream, true));
        }
        self.turns.pop_front().map(|stream| (stream, false))
    }

    fn opened(
        &mut self,
        stream: StreamId,
        to: StreamTarget,
    ) -> Result<Option<StreamEvent>, StreamError> {
        if stream % 2 == self.ours || stream < self.next_theirs {
            return Err(StreamError::Number);
        }
        self.next_theirs = stream.checked_add(2).ok_or(StreamError::Number)?;
        let theirs = self.counts[parity(stream)];
        self.insert(stream, &to);
        if theirs >= STREAMS_MAX {
            self.reset(stream, "too many streams are open on this connection");
            self.release(stream);
            return Ok(None);
        }
        Ok(Some(StreamEvent::Opened(stream, to)))
    }

    fn insert(&mut self, stream: StreamId, to: &StreamTarget) {
        self.counts[parity(stream)] += 1;
        self.streams.insert(stream, Stream::new(to));
    }

    fn update(
        &mut self,
        stream: StreamId,
        change: impl FnOnce(&mut Stream),
    ) -> Result<Option<StreamEvent>, StreamError> {
        let Some(known) = self.streams.get_mut(&stream) else { return self.unknown(stream) };
        change(known);
        Ok(Some(StreamEvent::Changed(stream)))
    }

    /// Handles a frame for a stream that is not open. If the stream is over, the frame is ignored, because the other
    /// end may not know that yet. If the stream was never opened, the frame is an error.
    fn unknown(&self, stream: StreamId) -> Result<Option<StreamEvent>, StreamError> {
        let next = if stream % 2 == self.ours { self.next } else { self.next_theirs };
        if stream < next { Ok(None) } else { Err(StreamError::Unknown) }
    }

    fn queue(&mut self, stream: StreamId) {
        if let Some(known) = self.streams.get_mut(&stream)
            && known.can_send()
            && !std::mem::replace(&mut known.queued, true)
        {
            if known.unsent_bytes <= INTERACTIVE_BYTES_MAX {
                self.interactive.push_back(stream);
            } else {
                self.turns.push_back(stream);
            }
        }
    }

    fn forget_if_over(&mut self, stream: StreamId) {
        if let Some(known) = self.streams.get(&stream)
            && known.released
            && known.is_over()
        {
            self.spare += known.window.extra();
            self.streams.remove(&stream);
            self.counts[parity(stream)] -= 1;
        }
    }
}

fn parity(stream: StreamId) -> usize {
    usize::from(stream % 2 == 1)
}

/// Puts bytes at the end of a queue, and joins short parts.
pub(super) fn append(queue: &mut VecDeque<Bytes>, bytes: Bytes) {
    match queue.back_mut() {
        Some(last) if last.len() < SHORT && bytes.len() < SHORT => {
            *last = [&last[..], &bytes[..]].concat().into();
        }
        _ => queue.push_back(bytes),
    }
}
