//! One end of a tunnel: a TCP connection between two nodes that outlives the streams that carry it.
//!
//! Both ends count bytes from the start of the tunnel, and keep what they have sent until the other end acknowledges
//! it. On a new stream, each end first sends its [`TunnelStatus`], and then continues at the offset that the other
//! end's status names. Flow control is left to the stream.

use std::collections::VecDeque;

use bytes::{Buf, Bytes};
use kith_base::wire::bounded::Text;

use super::frame::TunnelStatus;
use super::multiplexer::append;

/// Size up to which every replay buffer may grow, whatever other tunnels hold.
pub const REPLAY_MIN: usize = 64 * 1024;
/// Maximum size of one replay buffer: the largest receive window, and what waits in the stream.
pub const REPLAY_MAX: usize = 9 * 1024 * 1024;
/// While all replay buffers of a node together hold this much, none grows beyond [`REPLAY_MIN`].
pub const REPLAY_SHARED: usize = 128 * 1024 * 1024;
/// Received bytes are acknowledged once there are this many, so that a keystroke costs no extra packet.
const ACKNOWLEDGE_FROM: u64 = 4 * 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TunnelSide {
    /// The end at the client. It opens all streams of the tunnel.
    Opener,
    /// The end at the offered port.
    Acceptor,
}

/// How a tunnel ended. It is `Ok` only if all bytes and the EOF were passed on in both directions.
pub type TunnelOutcome = Result<(), String>;

/// A violation of the tunnel protocol by the other end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Violation {
    #[error("it acknowledged bytes that were not sent, or withdrew an acknowledgement")]
    Acknowledgement,
    #[error("it announced an end that contradicts what it sent")]
    End,
}

/// The bytes that the other end has not acknowledged.
#[derive(Debug, Default)]
struct ReplayBuffer {
    /// Bytes that were handed to the current stream.
    sent: VecDeque<Bytes>,
    /// The bytes after them.
    unsent: VecDeque<Bytes>,
    /// The offset of the first byte in the buffer.
    start: u64,
    /// The offset after the last byte that was handed to any stream.
    sent_max: u64,
    /// The offset of the first unsent byte.
    next: u64,
    /// The offset after the last byte.
    end: u64,
}

impl ReplayBuffer {
    fn len(&self) -> usize {
        usize::try_from(self.end - self.start).unwrap_or(usize::MAX)
    }

    fn push(&mut self, bytes: Bytes) {
        self.end += bytes.len() as u64;
        append(&mut self.unsent, bytes);
    }

    fn take(&mut self) -> Option<Bytes> {
        let bytes = self.unsent.pop_front()?;
        self.next += bytes.len() as u64;
        self.sent_max = self.sent_max.max(self.next);
        append(&mut self.sent, bytes.clone());
        Some(bytes)
    }

    /// Marks all bytes as unsent.
    fn rewind(&mut self) {
        self.sent.append(&mut self.unsent);
        std::mem::swap(&mut self.sent, &mut self.unsent);
        self.next = self.start;
    }

    /// Frees the bytes before `offset`, which must not exceed `sent_max`.
    fn acknowledge(&mut self, offset: u64) {
        while self.start < offset {
            let queue = if self.sent.is_empty() { &mut self.unsent } else { &mut self.sent };
            let Some(first) = queue.front_mut() else { break };
            let count = usize::try_from(offset - self.start).unwrap_or(usize::MAX).min(first.len());
            first.advance(count);
            if first.is_empty() {
                queue.pop_front();
            }
            self.start += count as u64;
        }
        self.next = self.next.max(self.start);
    }
}

/// One end of a tunnel.
#[derive(Debug)]
pub struct Tunnel {
    role: TunnelSide,
    replay: ReplayBuffer,
    ours: TunnelStatus,
    theirs: TunnelStatus,
    /// The status that was last sent on the current stream.
    reported: Option<TunnelStatus>,
    /// A status has arrived on the current stream, so this end knows where to continue.
    synchronised: bool,
    outcome: Option<TunnelOutcome>,
}

impl Tunnel {
    pub fn new(role: TunnelSide) -> Tunnel {
        Tunnel {
            role,
            replay: ReplayBuffer::default(),
            ours: TunnelStatus::default(),
            theirs: TunnelStatus::default(),
            reported: None,
            synchronised: false,
            outcome: None,
        }
    }

    /// Continues on a new stream. The caller must pass on nothing more from earlier streams.
    pub fn attach(&mut self) {
        self.replay.rewind();
        self.reported = None;
        self.synchronised = false;
    }

    /// The size of the replay buffer in bytes.
    pub fn buffered(&self) -> usize {
        self.replay.len()
    }

    /// Whether the tunnel takes more bytes now. `shared` is the size of all replay buffers of this node.
    pub fn has_room(&self, shared: usize) -> bool {
        let limit = if shared < REPLAY_SHARED { REPLAY_MAX } else { REPLAY_MIN };
        let open = self.ours.length.is_none() && !self.is_reset() && self.outcome.is_none();
        open && self.replay.unsent.is_empty() && self.replay.len() < limit
    }

    /// Takes bytes of the local program, if [`Tunnel::has_room`].
    pub fn write(&mut self, bytes: Bytes) {
        if !bytes.is_empty() {
            self.replay.push(bytes);
        }
    }

    /// Sends an EOF after the bytes that were written.
    pub fn finish(&mut self) {
        if self.ours.length.is_none() {
            self.ours.length = Some(self.replay.end);
            self.ours.eof = true;
        }
    }

    /// Sends a reset after the bytes that were written, because the local connection has failed.
    pub fn reset(&mut self, why: &str) {
        if self.outcome.is_none() && self.ours.reset.is_none() {
            self.ours.length = Some(self.replay.end);
            self.ours.reset = Some(Text::first_of(why));
            self.settle();
        }
    }

    /// Ends the tunnel at once, without waiting for the other end.
    pub fn abort(&mut self, why: &str) {
        let why = self.ours.reset.as_deref().or(self.theirs.reset.as_deref()).unwrap_or(why);
        let status = TunnelStatus::abort(why);
        if self.outcome.get_or_insert_with(|| Err(why.to_owned())).is_err() {
            self.ours = status;
        }
        self.ours.closed = true;
    }

    /// Takes the next bytes for the current stream.
    pub fn take_bytes(&mut self) -> Option<Bytes> {
        if self.has_bytes() { self.replay.take() } else { None }
    }

    pub fn has_bytes(&self) -> bool {
        let wanted = self.theirs.reset.is_none() && !self.ours.closed;
        self.synchronised && wanted && !self.replay.unsent.is_empty()
    }

    /// Takes the status for the current stream, if the other end needs a new one.
    pub fn take_status(&mut self) -> Option<TunnelStatus> {
        let known = self.reported.as_ref().is_some_and(|reported| {
            let unacknowledged = self.ours.received.saturating_sub(reported.received);
            unacknowledged < ACKNOWLEDGE_FROM
                && *reported == TunnelStatus { received: reported.received, ..self.ours.clone() }
        });
        if known {
            return None;
        }
        self.reported = Some(self.ours.clone());
        self.reported.clone()
    }

    /// Handles a status from the current stream.
    pub fn status_received(&mut self, status: TunnelStatus) {
        if let TunnelStatus { reset: Some(why), length: None, closed: true, .. } = &status {
            return self.abort(why);
        }
        if let Err(violation) = self.check(&status) {
            return self.violated(violation);
        }
        self.replay.acknowledge(status.received);
        self.synchronised = true;
        self.theirs = status;
        self.settle();
    }

    /// Counts bytes from the current stream. If it returns false, they must not be passed on.
    #[must_use]
    pub fn bytes_received(&mut self, count: usize) -> bool {
        let received = self.ours.received + count as u64;
        if self.theirs.length.is_some_and(|length| received > length) {
            self.violated(Violation::End);
        }
        if !self.ours.closed {
            self.ours.received = received;
        }
        !self.ours.closed
    }

    /// Whether the next thing to pass on to the local program is the other end's EOF.
    pub fn is_at_eof(&self) -> bool {
        self.theirs.eof && self.has_received_all() && !self.ours.eof_delivered && !self.ours.closed
    }

    pub fn eof_delivered(&mut self) {
        self.ours.eof_delivered = true;
        self.settle();
    }

    /// Notes that all received bytes were passed on. A reset by the other end takes effect only then.
    pub fn bytes_delivered(&mut self) {
        if let Some(why) = &self.theirs.reset
            && self.has_received_all()
        {
            self.outcome.get_or_insert_with(|| Err(why.to_string()));
            self.ours.closed = true;
        }
    }

    /// Whether either end has reset the tunnel.
    pub fn is_reset(&self) -> bool {
        self.ours.reset.is_some() || self.theirs.reset.is_some()
    }

    /// Whether the other end has answered on the current stream.
    pub fn is_synchronised(&self) -> bool {
        self.synchronised
    }

    /// How the tunnel ended, once this end may be forgotten. The last status must still be sent.
    pub fn outcome(&self) -> Option<&TunnelOutcome> {
        self.outcome.as_ref().filter(|_| self.ours.closed)
    }

    fn has_received_all(&self) -> bool {
        self.theirs.length == Some(self.ours.received)
    }

    fn check(&self, status: &TunnelStatus) -> Result<(), Violation> {
        let sent = if self.synchronised { self.replay.next } else { self.replay.sent_max };
        let complete = self.ours.eof && status.received == self.replay.end;
        if !(self.replay.start..=sent).contains(&status.received)
            || status.eof_delivered && !complete
        {
            return Err(Violation::Acknowledgement);
        }
        let consistent = status.length.is_some() == (status.eof || status.reset.is_some())
            && status.length.is_none_or(|length| length >= self.ours.received);
        let unchanged = self.theirs.length.is_none()
            || (self.theirs.length, self.theirs.eof) == (status.length, status.eof);
        if consistent && unchanged { Ok(()) } else { Err(Violation::End) }
    }

    fn violated(&mut self, violation: Violation) {
        self.abort(&format!("the other device violated the tunnel protocol: {violation}"));
    }

    /// Decides the outcome, and whether the other end still needs this one.
    fn settle(&mut self) {
        if let Some(why) = &self.ours.reset {
            if self.theirs.closed || self.theirs.reset.is_some() {
                self.outcome.get_or_insert_with(|| Err(why.to_string()));
                self.ours.closed = true;
            }
        } else if self.ours.eof_delivered && self.theirs.eof_delivered {
            self.outcome.get_or_insert(Ok(()));
            // The acceptor stays until the opener has closed. Otherwise, the loss of its last status would turn a
            // complete transfer into an error for the client.
            self.ours.closed |= self.role == TunnelSide::Opener || self.theirs.closed;
        } else if self.theirs.closed {
            self.abort("the other device closed the connection early");
        }
    }
}

#[cfg(test)]
mod tests;
