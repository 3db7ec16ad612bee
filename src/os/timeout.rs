//! A time limit for calls that offer none.

use std::sync::mpsc::sync_channel;
use std::time::Duration;

/// Runs `call` on a thread of its own. Returns `None` after `time`, and leaves that thread to finish alone.
pub fn within<T: Send + 'static>(
    time: Duration,
    call: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    let (sender, receiver) = sync_channel(1);
    let thread = std::thread::Builder::new().spawn(move || {
        // The caller may have stopped waiting.
        drop(sender.send(call()));
    });
    thread.ok().and_then(|_| receiver.recv_timeout(time).ok())
}
