//! Console events, and the end of the session.

use std::io;

use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, CtrlShutdown};
use tokio::signal::windows::{ctrl_break, ctrl_c, ctrl_close, ctrl_shutdown};
use tokio::sync::watch;

use super::window;
use crate::signals::Signal;

pub(crate) struct Signals {
    interrupt: CtrlC,
    break_key: CtrlBreak,
    close: CtrlClose,
    shutdown: CtrlShutdown,
    window: watch::Receiver<&'static str>,
}

impl Signals {
    pub(crate) fn listen() -> io::Result<Signals> {
        let signals = Signals {
            interrupt: ctrl_c()?,
            break_key: ctrl_break()?,
            close: ctrl_close()?,
            shutdown: ctrl_shutdown()?,
            window: window::stop_requests(),
        };
        // Creating a window can be slow, and nothing has to wait for it.
        std::thread::Builder::new().spawn(|| {
            if let Err(error) = window::handle() {
                log::info!("a logoff will end this process without notice: {error}");
            }
        })?;
        Ok(signals)
    }

    pub(crate) async fn next(&mut self) -> Signal {
        Signal::Stop(tokio::select! {
            _ = self.interrupt.recv() => "Ctrl-C",
            _ = self.break_key.recv() => "Ctrl-Break",
            _ = self.close.recv() => "console closed",
            _ = self.shutdown.recv() => "shutdown",
            Ok(()) = self.window.changed() => *self.window.borrow(),
        })
    }
}

#[cfg(test)]
mod tests {
    use windows_sys::Win32::UI::WindowsAndMessaging::{WM_CLOSE, WM_ENDSESSION};

    use super::*;

    #[tokio::test]
    async fn taskkill_and_a_logoff_ask_to_stop() {
        let mut signals = Signals::listen().unwrap();
        for (message, cause) in [(WM_CLOSE, "taskkill"), (WM_ENDSESSION, "logoff")] {
            // SAFETY: these messages carry no pointers, and their handler does not use the window.
            std::thread::spawn(move || unsafe {
                window::on_message(std::ptr::null_mut(), message, 1, 0)
            });
            assert_eq!(signals.next().await, Signal::Stop(cause));
        }
    }
}
