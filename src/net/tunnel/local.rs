//! The local end of a forwarded connection, and how its reads, writes and errors add up to an EOF or a reset.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use kith_streams::tunnel::{TunnelOutcome, TunnelSide};
use tokio::time::Sleep;

use super::{DRAIN_WITHIN, Meters};

const CLIENT: &str = "the client";
const RESET: &str = "reset the connection";
const CLOSED_EARLY: &str = "closed the connection before it had read all data";

/// Whether the reason for a reset, which both ends get as text, only says that the client has left.
pub fn says_client_left(why: &str) -> bool {
    why.strip_prefix(CLIENT).is_some_and(|rest| [RESET, CLOSED_EARLY].contains(&rest.trim_start()))
}

/// The connection to a program on this machine.
pub trait LocalEnd: Send {
    /// Reads the next bytes; `None` at the EOF.
    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>>;

    /// Writes some of these bytes, and returns how many.
    fn poll_write(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>>;

    /// Passes on an EOF.
    fn poll_shutdown(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>>;

    /// Waits for an error after the EOF was read.
    fn poll_failed(&mut self, cx: &mut Context<'_>) -> Poll<io::Error>;

    /// Learns that the other node has accepted the connection.
    fn established(&mut self) {}

    /// Closes the connection so that the program can tell the outcome. With `flush`, a reset waits for the bytes that
    /// were written.
    fn close(self, outcome: &TunnelOutcome, flush: bool) -> impl Future<Output = ()> + Send;
}

/// What comes next from the local program.
pub(super) enum Input {
    Bytes(Bytes),
    Eof,
    Reset(String),
}

/// A local end, with what has been read from it and written to it.
pub(super) struct LocalIo<E> {
    end: E,
    role: TunnelSide,
    pub(super) meters: Meters,
    /// Received bytes that are not written yet.
    pub(super) pending: Bytes,
    /// Why a write failed. What the program sent before is still read, and further output is discarded.
    write_error: Option<io::Error>,
    eof_read: bool,
    eof_written: bool,
    /// Runs while the connection can only end in a reset, and starts again with each write.
    drain_deadline: Option<Pin<Box<Sleep>>>,
}

impl<E: LocalEnd> LocalIo<E> {
    pub(super) fn new(end: E, role: TunnelSide, meters: Meters) -> LocalIo<E> {
        LocalIo {
            end,
            role,
            meters,
            pending: Bytes::new(),
            write_error: None,
            eof_read: false,
            eof_written: false,
            drain_deadline: None,
        }
    }

    pub(super) fn into_end(self) -> E {
        self.end
    }

    pub(super) fn established(&mut self) {
        self.end.established();
    }

    /// The next input. Without `room`, bytes stay unread.
    pub(super) fn poll_input(&mut self, cx: &mut Context<'_>, room: bool) -> Poll<Input> {
        let error = if self.eof_read {
            match self.write_error.as_ref().map(io::Error::kind) {
                Some(kind) => kind.into(),
                None if self.eof_written => return Poll::Pending,
                None => ready!(self.end.poll_failed(cx)),
            }
        } else if room {
            let failed_write = self.write_error.as_ref().map(io::Error::kind);
            match (ready!(self.end.poll_read(cx)), failed_write) {
                (Ok(Some(bytes)), _) => {
                    self.meters.count(|traffic| &traffic.sent, bytes.len());
                    return Poll::Ready(Input::Bytes(bytes));
                }
                // A socket reports a reset only once, so after a failed write it reads as if it had ended. The EOF is
                // real only if it came before the reset, and then the write fails with "broken pipe".
                (Ok(None), Some(kind)) if kind != ErrorKind::BrokenPipe => kind.into(),
                (Ok(None), _) => {
                    self.eof_read = true;
                    return Poll::Ready(Input::Eof);
                }
                (Err(error), _) => error,
            }
        } else {
            return Poll::Pending;
        };
        Poll::Ready(Input::Reset(self.explain(&error)))
    }

    pub(super) fn poll_deliver(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while !self.pending.is_empty() && self.write_error.is_none() {
            match ready!(self.end.poll_write(cx, &self.pending)) {
                Ok(count) => {
                    self.pending.advance(count);
                    self.meters.count(|traffic| &traffic.received, count);
                    self.drain_deadline = None;
                }
                Err(error) => self.write_error = Some(error),
            }
        }
        // This also frees the buffer that an empty slice would keep.
        self.pending = Bytes::new();
        Poll::Ready(())
    }

    /// Passes on the EOF. Returns false if that is pending, or if the program did not get all bytes.
    pub(super) fn deliver_eof(&mut self, cx: &mut Context<'_>) -> bool {
        if self.write_error.is_none() && !self.eof_written {
            match self.end.poll_shutdown(cx) {
                Poll::Ready(Ok(())) => self.eof_written = true,
                Poll::Ready(Err(error)) => {
                    self.write_error = Some(error);
                    cx.waker().wake_by_ref();
                }
                Poll::Pending => {}
            }
        }
        self.eof_written
    }

    /// Whether the program has read nothing for [`DRAIN_WITHIN`], counted from the first call.
    pub(super) fn is_stalled(&mut self, cx: &mut Context<'_>) -> bool {
        let deadline =
            self.drain_deadline.get_or_insert_with(|| Box::pin(tokio::time::sleep(DRAIN_WITHIN)));
        deadline.as_mut().poll(cx).is_ready()
    }

    fn explain(&self, error: &io::Error) -> String {
        let program = match self.role {
            TunnelSide::Opener => CLIENT,
            TunnelSide::Acceptor => "the service",
        };
        match error.kind() {
            ErrorKind::ConnectionReset => format!("{program} {RESET}"),
            ErrorKind::BrokenPipe | ErrorKind::NotConnected => {
                format!("{program} {CLOSED_EARLY}")
            }
            _ => format!("the connection to {program} failed: {error}"),
        }
    }
}
