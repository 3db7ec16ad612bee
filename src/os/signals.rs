//! Requests of the operating system to stop.

use std::io;

use crate::sys::signals as sys;

/// A request to this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// It should stop. The text names the cause, such as `SIGTERM` or `logoff`.
    Stop(&'static str),
    /// SIGHUP: a daemon should reload its configuration, and a command has lost its terminal. Windows has none.
    HangUp,
}

/// Receives signals in place of their default action, which ends the process.
pub struct Signals(sys::Signals);

impl Signals {
    /// Starts to listen. Must be called in a Tokio runtime.
    pub fn listen() -> io::Result<Signals> {
        sys::Signals::listen().map(Signals)
    }

    /// Waits for the next signal. After a closed console or a logoff, Windows allows about five seconds to exit.
    pub async fn next(&mut self) -> Signal {
        self.0.next().await
    }
}
