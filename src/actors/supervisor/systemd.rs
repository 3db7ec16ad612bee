//! Messages to systemd: the daemon is ready, its status, signs of life, and that the daemon stops.
//!
//! A timer on the main thread sends the signs of life. If the main thread hangs, the mesh stands still, and systemd
//! starts the daemon again. Another thread writes the messages, because systemd may read them late, and the mesh must
//! not wait for systemd. The environment variables of systemd stay set: unsetting them is not safe while other threads
//! run, and the daemon starts no programs that could read them.

use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;

use actix::{Context, Handler};
use kith_mesh::view::View;
use kith_net::cadence;
use kith_os::readiness::{Listener, Report};
use kith_store::sync::bytes_read;
use kith_text::size;

use super::Supervisor;
use crate::messages::Answers;
use crate::timer::run_after;

/// Maximum time between two signs of life.
const PERIOD: Duration = cadence::TICK;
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
    words: SyncSender<Vec<Report>>,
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
        let listener = Listener::from_environment()?;
        let watchdog = listener.watchdog;
        let (words, waiting) = sync_channel::<Vec<Report>>(WAITING_MAX);
        let send = move || {
            for words in waiting {
                if let Err(error) = listener.send(&words) {
                    log::warn!("cannot send {words:?} to systemd: {error}");
                }
            }
        };
        if let Err(error) = std::thread::Builder::new().name("systemd".into()).spawn(send) {
            log::warn!("cannot notify systemd: {error}");
            return None;
        }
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

    fn tell(&self, reports: &[Report]) {
        if self.words.try_send(reports.to_vec()).is_err() {
            log::debug!("systemd is not listening: {reports:?} was lost");
        }
    }

    /// Sends a sign of life, and the status if it has changed.
    fn tell_life(&mut self, status: String) {
        let alive = self.watched.then_some(Report::Alive);
        let news = (self.status != status).then(|| Report::Status(status.clone()));
        let states: Vec<Report> = alive.into_iter().chain(news).collect();
        if !states.is_empty() {
            self.tell(&states);
        }
        self.status = status;
    }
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
        let listener = Listener::from_environment();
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
                let reports = [Report::NeedsTime(START_MORE), Report::Status(status)];
                if let Some(Err(error)) = listener.as_ref().map(|listener| listener.send(&reports))
                {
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
        run_after(ctx, wait, Supervisor::tell_life);
    }

    pub(super) fn tell_stopping(&self, why: &str) {
        if let Some(systemd) = &self.systemd {
            let status = format!("stopping: {why}");
            systemd.tell(&[Report::Stopping, Report::Status(status)]);
        }
    }
}

/// Tells systemd that the daemon is ready once the API listens. The socket of the mesh listens already.
impl Handler<Answers> for Supervisor {
    type Result = ();

    fn handle(&mut self, _: Answers, _: &mut Context<Self>) {
        self.resumed_hooks = None;
        if let Some(systemd) = &self.systemd
            && !self.stopping
        {
            systemd.tell(&[Report::Ready]);
        }
    }
}
