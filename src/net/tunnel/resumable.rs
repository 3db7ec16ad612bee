//! Drives a [`Tunnel`] between a local end and the streams that the Forwarder hands to it.

use std::future::poll_fn;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};

use kith_streams::tunnel::{Tunnel, TunnelOutcome, TunnelSide};

use super::control::{Attachment, Command, Commands, Stop};
use super::local::{Input, LocalEnd, LocalIo};
use super::{Progress, ROUNDS};
use crate::streams::LinkStream;

struct Driver<'a, E, R> {
    tunnel: Tunnel,
    local: &'a mut LocalIo<E>,
    /// The current stream. A broken one is kept until it is replaced, because it may hold unread bytes.
    stream: LinkStream,
    attempt: u64,
    broken: bool,
    established: bool,
    /// Why the tunnel will not be resumed.
    given_up: Option<String>,
    /// This tunnel's part of the node's replay buffers.
    buffered: usize,
    report: R,
}

pub(super) async fn run<E: LocalEnd>(
    local: &mut LocalIo<E>,
    role: TunnelSide,
    Attachment { stream, attempt }: Attachment,
    commands: &mut Commands,
    report: impl Fn(Progress),
) -> TunnelOutcome {
    let mut driver = Driver {
        tunnel: Tunnel::new(role),
        local,
        stream,
        attempt,
        broken: false,
        established: false,
        given_up: None,
        buffered: 0,
        report,
    };
    poll_fn(|cx| driver.poll(cx, commands)).await
}

impl<E: LocalEnd, R: Fn(Progress)> Driver<'_, E, R> {
    fn poll(&mut self, cx: &mut Context<'_>, commands: &mut Commands) -> Poll<TunnelOutcome> {
        while let Some(command) = commands.take(cx) {
            self.obey(command);
        }
        let mut rounds = 0..ROUNDS;
        loop {
            self.read_status(cx);
            if self.tunnel.outcome().is_some() || !(self.receive(cx) | self.send(cx)) {
                break;
            }
            if rounds.next().is_none() {
                cx.waker().wake_by_ref();
                break;
            }
        }
        let doomed = self.given_up.is_some() || self.tunnel.is_reset();
        if doomed && !self.local.pending.is_empty() && self.local.is_stalled(cx) {
            self.tunnel.abort(self.given_up.as_deref().unwrap_or_default());
        }
        self.send_status();
        self.account();
        self.tunnel.outcome().cloned().map_or(Poll::Pending, Poll::Ready)
    }

    fn obey(&mut self, command: Command) {
        match command {
            Command::Attach(Attachment { stream, attempt }) => {
                if self.established {
                    self.local.meters.node.resumed.fetch_add(1, Ordering::Relaxed);
                }
                self.stream = stream;
                self.attempt = attempt;
                self.broken = false;
                self.tunnel.attach();
            }
            Command::Stop(Stop { why, drain: true }) => self.given_up = Some(why),
            Command::Stop(Stop { why, drain: false }) => self.tunnel.abort(&why),
        }
    }

    fn read_status(&mut self, cx: &Context<'_>) {
        while !self.broken
            && let Poll::Ready(status) = self.stream.poll_status(cx)
        {
            match status {
                Ok(status) => self.tunnel.status_received(status),
                Err(_) => self.broken = true,
            }
            if self.tunnel.is_synchronised() && !std::mem::replace(&mut self.established, true) {
                self.local.established();
                (self.report)(Progress::Established);
            }
            if self.broken && self.tunnel.outcome().is_none() {
                (self.report)(Progress::Detached(self.attempt));
            }
        }
    }

    fn send_status(&mut self) {
        if let Some(status) = self.tunnel.take_status() {
            self.stream.send_status(status);
        }
    }

    /// Moves bytes towards the local program. Returns whether there may be more to do.
    fn receive(&mut self, cx: &mut Context<'_>) -> bool {
        if self.local.poll_deliver(cx).is_pending() {
            return false;
        }
        if self.tunnel.is_at_eof() && self.local.deliver_eof(cx) {
            self.tunnel.eof_delivered();
        }
        self.tunnel.bytes_delivered();
        // An error of the stream is handled where its status is read.
        if let Poll::Ready(Ok(Some(bytes))) = self.stream.poll_bytes(cx, usize::MAX) {
            if self.tunnel.bytes_received(bytes.len()) {
                self.local.pending = bytes;
            }
            return true;
        }
        if let Some(why) = &self.given_up {
            self.tunnel.abort(why);
        }
        false
    }

    /// Moves bytes towards the other node. Returns whether there may be more to do.
    fn send(&mut self, cx: &mut Context<'_>) -> bool {
        let mut moved = false;
        if self.tunnel.has_bytes()
            && let Poll::Ready(Ok(_)) = self.stream.poll_room(cx)
            && let Some(bytes) = self.tunnel.take_bytes()
        {
            self.stream.write(bytes);
            moved = true;
        }
        if self.tunnel.is_reset() {
            return moved;
        }
        let room = self.tunnel.has_room(self.local.meters.node.buffered.load(Ordering::Relaxed));
        match self.local.poll_input(cx, room) {
            Poll::Ready(Input::Bytes(bytes)) => self.tunnel.write(bytes),
            Poll::Ready(Input::Eof) => self.tunnel.finish(),
            Poll::Ready(Input::Reset(why)) => self.tunnel.reset(&why),
            Poll::Pending => return moved,
        }
        true
    }

    fn account(&mut self) {
        let before = std::mem::replace(&mut self.buffered, self.tunnel.buffered());
        let total = &self.local.meters.node.buffered;
        total.fetch_add(self.buffered, Ordering::Relaxed);
        total.fetch_sub(before, Ordering::Relaxed);
    }
}

impl<E, R> Drop for Driver<'_, E, R> {
    fn drop(&mut self) {
        self.local.meters.node.buffered.fetch_sub(self.buffered, Ordering::Relaxed);
    }
}
