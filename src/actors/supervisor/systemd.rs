//! Messages to systemd: the daemon is ready, its status, signs of life, and that the daemon stops.
//!
//! A timer on the main thread sends the signs of life. If the main thread hangs, the mesh stands still, and systemd
//! starts the daemon again. Another thread writes the messages, because systemd may read them late, and the mesh must
//! not wait for systemd. The environment variables of systemd stay set: unsetting them is not safe while other threads
//! run, and the daemon starts no programs that could read them.

use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;

use actix::{AsyncContext, Context, Handler};
use sd_notify::NotifyState;

use super::Supervisor;
use crate::actors::messages::Answers;
use crate::mesh::view::View;
use crate::net::cadence;
use crate::store::sync::bytes_read;
use crate::text::size;

/// Maximum time between two signs of life.
const PERIOD: Duration = Duration::from_secs(5);
/// Minimum time between two signs of life.
const PERIOD_MIN: Duration = Duration::from_millis(50);
/// How often progress of a long start is reported.
const START_PERIOD: Duration = Duration::from_secs(5);
/// How long systemd waits for the next progress report.
const START_MORE: Duration = Duration::from_secs(60);
/// Maximum number of messages that wait to be written.
const WAITING_MAX: usize = 8;

/// The service manager that started this process.
pub(super) struct Systemd {
    words: SyncSender<String>,
    watched: bool,
    period: Duration,
    /// Replaces `period` in low-power mode.
    slow_period: Duration,
    /// The status that was sent last.
    status: String,
}

impl Systemd {
    /// Reads the environment variables that a service manager sets. None if no service manager wants messages.
    pub(super) fn from_environment() -> Option<Systemd> {
        std::env::var_os("NOTIFY_SOCKET")?;
        let (words, waiting) = sync_channel::<String>(WAITING_MAX);
        let send = move || {
            for words in waiting {
                if let Err(error) = notify(&words) {
                    log::warn!("cannot send {words:?} to systemd: {error}");
                }
            }
        };
        if let Err(error) = std::thread::Builder::new().name("systemd".into()).spawn(send) {
            log::warn!("cannot notify systemd: {error}");
            return None;
        }
        let watchdog = sd_notify::watchdog_enabled();
        let at_most = |max| watchdog.map_or(max, |within| (within / 2).clamp(PERIOD_MIN, max));
        let period = at_most(PERIOD);
        let slow_period = at_most(cadence::SHORT);
        Some(Systemd {
            words,
            watched: watchdog.is_some(),
            period,
            slow_period,
            status: String::new(),
        })
    }

    fn tell(&self, states: &[NotifyState]) {
        let lines: Vec<String> = states.iter().map(ToString::to_string).collect();
        if self.words.try_send(lines.join("\n")).is_err() {
            log::debug!("systemd is not listening: {lines:?} was lost");
        }
    }

    /// Sends a sign of life, and the status if it has changed.
    fn tell_life(&mut self, status: String) {
        let alive = self.watched.then_some(NotifyState::Watchdog);
        let news = (self.status != status).then_some(NotifyState::Status(&status));
        let states: Vec<NotifyState> = alive.into_iter().chain(news).collect();
        if !states.is_empty() {
            self.tell(&states);
        }
        self.status = status;
    }
}

/// Sends these lines to the service manager, if there is one.
fn notify(lines: &str) -> io::Result<()> {
    match std::env::var_os("NOTIFY_SOCKET") {
        Some(socket) => send(&socket, lines),
        None => Ok(()),
    }
}

/// Sends these lines to a socket. The crate `sd-notify` cannot reach sockets in the abstract namespace, whose names
/// begin with `@`.
fn send(socket: &OsStr, lines: &str) -> io::Result<()> {
    let to = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(lines.as_bytes(), &to).map(drop)
}

/// Reports the progress of a long start to systemd and the log for as long as this value exists. Without reports,
/// systemd would kill the start at its time limit, and the next start would begin from nothing.
pub struct LongStart {
    /// Dropping this sender ends the thread.
    _started: SyncSender<()>,
}

impl LongStart {
    /// Starts a thread that reports how much was read from the databases.
    pub fn watch() -> Option<LongStart> {
        let (started, ended) = sync_channel(0);
        let watch = move || {
            let mut before = bytes_read();
            while ended.recv_timeout(START_PERIOD) == Err(RecvTimeoutError::Timeout) {
                let now = bytes_read();
                // Without progress nothing is reported, so that systemd can end the start.
                if now == before {
                    continue;
                }
                before = now;
                let status = format!("starting: read {} of the databases", size(now));
                log::info!("{status}");
                let micros = u32::try_from(START_MORE.as_micros()).unwrap_or(u32::MAX);
                let more = NotifyState::ExtendTimeoutUsec(micros);
                if let Err(error) = notify(&format!("{more}\n{}", NotifyState::Status(&status))) {
                    log::warn!("cannot extend the systemd start timeout: {error}");
                }
            }
        };
        // If this thread cannot be started, the daemon starts anyway. Only a long start needs the thread.
        std::thread::Builder::new().name("long start".into()).spawn(watch).ok()?;
        Some(LongStart { _started: started })
    }
}

/// The status line that `systemctl status` shows. It contains no text from peers.
fn status(view: &View) -> String {
    let alive = view.alive().count();
    let links = view.links.iter().filter(|link| [link.from, link.to].contains(&view.me));
    format!("nodes alive: {alive}, links: {}", links.filter(|link| link.confirmed).count())
}

impl Supervisor {
    /// Sends a sign of life now and after each period.
    pub(super) fn tell_life(&mut self, ctx: &mut Context<Self>) {
        let Some(systemd) = &mut self.systemd else { return };
        if !self.stopping {
            systemd.tell_life(status(&self.boot.view.borrow()));
        }
        let wait = self.boot.shared.cadence.wait(systemd.period, systemd.slow_period);
        ctx.run_later(wait, Supervisor::tell_life);
    }

    /// Tells systemd that the daemon stops, and why.
    pub(super) fn tell_stopping(&self, why: &str) {
        if let Some(systemd) = &self.systemd {
            let status = format!("stopping: {why}");
            systemd.tell(&[NotifyState::Stopping, NotifyState::Status(&status)]);
        }
    }
}

/// Tells systemd that the daemon is ready once the API listens. The socket of the mesh listens already.
impl Handler<Answers> for Supervisor {
    type Result = ();

    fn handle(&mut self, _: Answers, _: &mut Context<Self>) {
        if let Some(systemd) = &self.systemd
            && !self.stopping
        {
            systemd.tell(&[NotifyState::Ready]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_socket_is_reached_by_its_path_and_by_an_abstract_name() {
        let tmp = tempfile::tempdir().unwrap();
        let path = tmp.path().join("notify");
        let name = format!("kith-test-{}", std::process::id());
        let abstract_name = SocketAddr::from_abstract_name(&name).unwrap();
        for (socket, manager) in [
            (path.clone().into_os_string(), UnixDatagram::bind(&path).unwrap()),
            (format!("@{name}").into(), UnixDatagram::bind_addr(&abstract_name).unwrap()),
        ] {
            send(&socket, "READY=1").unwrap();
            let mut heard = [0; 16];
            let len = manager.recv(&mut heard).unwrap();
            assert_eq!(&heard[..len], b"READY=1");
        }
    }
}
