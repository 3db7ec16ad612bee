//! The channel through which the Forwarder hands streams to a running connection, or stops it. Only the latest stream
//! is kept, so nothing can queue up.

use std::sync::Arc;
use std::task::{Context, Waker};

use kith_streams::TunnelStatus;
use parking_lot::Mutex;

use crate::streams::LinkStream;

/// A stream for a forwarded connection.
#[derive(Debug)]
pub struct Attachment {
    pub stream: LinkStream,
    /// Its number among the streams of its tunnel.
    pub attempt: u64,
}

impl Attachment {
    /// Ends the stream, and tells the other end not to try again.
    pub fn refuse(self, why: &str) {
        self.stream.send_status(TunnelStatus::abort(why));
        self.stream.refuse(why);
    }
}

/// The order to end a connection with a reset.
#[derive(Debug)]
pub(super) struct Stop {
    pub(super) why: String,
    /// Whether the bytes that have already arrived are passed on first.
    pub(super) drain: bool,
}

pub(super) enum Command {
    Attach(Attachment),
    Stop(Stop),
}

#[derive(Debug, Default)]
struct Slot {
    attachment: Option<Attachment>,
    stop: Option<Stop>,
    aborted: bool,
    waker: Option<Waker>,
}

/// The Forwarder's side. Dropping it aborts the connection.
#[derive(Debug)]
pub struct Control(Arc<Mutex<Slot>>);

/// The connection's side.
#[derive(Debug)]
pub struct Commands(Arc<Mutex<Slot>>);

pub fn control() -> (Control, Commands) {
    let slot = Arc::<Mutex<Slot>>::default();
    (Control(slot.clone()), Commands(slot))
}

impl Control {
    fn change(&self, change: impl FnOnce(&mut Slot)) {
        let mut slot = self.0.lock();
        if !slot.aborted {
            change(&mut slot);
        }
        if let Some(waker) = slot.waker.take() {
            waker.wake();
        }
    }

    /// Replaces the connection's stream.
    pub fn attach(&self, attachment: Attachment) {
        self.change(|slot| slot.attachment = Some(attachment));
    }

    /// Resets the connection after it has passed on the bytes that have already arrived.
    pub fn give_up(&self, why: String) {
        self.change(|slot| slot.stop = Some(Stop { why, drain: true }));
    }

    /// Resets the connection at once.
    pub fn abort(&self, why: &str) {
        self.change(|slot| {
            slot.stop = Some(Stop { why: why.to_owned(), drain: false });
            slot.aborted = true;
        });
    }
}

impl Drop for Control {
    fn drop(&mut self) {
        self.abort("kith is stopping");
    }
}

impl Commands {
    /// Takes the next command. The task is woken by later ones.
    pub(super) fn take(&mut self, cx: &Context<'_>) -> Option<Command> {
        let mut slot = self.0.lock();
        slot.waker = Some(cx.waker().clone());
        let attach = slot.attachment.take().map(Command::Attach);
        attach.or_else(|| slot.stop.take().map(Command::Stop))
    }

    pub(super) fn is_aborted(&self) -> bool {
        self.0.lock().aborted
    }

    /// Refuses the stream that waits here, because the connection is over.
    pub fn refuse(self, why: &str) {
        let waiting = self.0.lock().attachment.take();
        if let Some(attachment) = waiting {
            attachment.refuse(why);
        }
    }
}
