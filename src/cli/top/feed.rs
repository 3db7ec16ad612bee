//! Gets data from the daemon with two threads. One thread reads the event stream. The other thread sends requests for
//! everything that the stream lacks: every second, and immediately after a change that the stream reports.
//!
//! If the daemon disappears, it is searched for again, since a restart may change its address.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender, TrySendError};
use std::thread;
use std::time::{Duration, Instant};

use kith_api::op;
use kith_base::backoff;

use super::news::{EventMeaning, News, interpret};
use crate::cli::base::client::{Client, stream};
use crate::cli::base::daemon::Daemon;
use crate::cli::base::error::{CliError, Exit};

/// Interval of requests.
const PERIOD: Duration = Duration::from_secs(1);
/// Minimum interval between two requests, however often something changes.
const PERIOD_MIN: Duration = Duration::from_millis(200);
/// Pause before the next search for the daemon. Doubles up to the maximum.
const PAUSE: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// Maximum number of queued wake-ups. More would have no effect.
const WAKES_MAX: usize = 4;

/// Wakes the thread that sends requests.
enum Wake {
    /// Switches to another daemon, or to none.
    Ask(Option<Daemon>),
    Changed,
}

/// Wraps news for the receiver.
pub type Tell<T> = fn(News) -> T;

/// Returns the functions that the two threads run: one sends requests, the other reads the event stream. `find` finds
/// the current daemon. `tell` wraps all news, which is then sent to `to`. Both threads end when the receiver of `to` is
/// gone.
pub fn parts<T: Send + 'static>(
    find: impl FnMut() -> Result<Daemon, CliError> + Send + 'static,
    to: &SyncSender<T>,
    tell: Tell<T>,
) -> (impl FnOnce() + Send + 'static, impl FnOnce() + Send + 'static) {
    let (wake, wakes) = mpsc::sync_channel(WAKES_MAX);
    let asking = NewsSender { to: to.clone(), tell };
    let listening = NewsSender { to: to.clone(), tell };
    (move || ask(&wakes, &asking), move || listen(find, &wake, &listening))
}

struct NewsSender<T> {
    to: SyncSender<T>,
    tell: Tell<T>,
}

/// The receiver is gone.
struct Disconnected;

impl<T> NewsSender<T> {
    /// Sends news. Blocks while the channel is full, which slows down reading from the daemon.
    fn tell(&self, news: News) -> Result<(), Disconnected> {
        self.to.send((self.tell)(news)).map_err(|_| Disconnected)
    }
}

fn listen<T>(
    mut find: impl FnMut() -> Result<Daemon, CliError>,
    wake: &SyncSender<Wake>,
    to: &NewsSender<T>,
) {
    let (mut pause, mut refused) = (PAUSE, String::new());
    loop {
        let stream = find().and_then(|daemon| {
            let client = Client::to(daemon.clone());
            let asked = wake.send(Wake::Ask(Some(daemon.clone()))).map_err(|_| Disconnected);
            Ok((asked, daemon.addr, client.stream(&op::events())?))
        });
        let told = match stream {
            Ok((asked, addr, events)) => {
                (pause, refused) = (PAUSE, String::new());
                asked
                    .and_then(|()| to.tell(News::Found(addr)))
                    .and_then(|()| hear_all(events, wake, to))
                    .and_then(|why| lose(why, wake, to))
            }
            // The daemon refuses the stream. Requests may still work.
            Err(trouble) if trouble.exit() == Exit::Failed => {
                let why = trouble.in_short();
                match why == refused {
                    true => Ok(()),
                    false => {
                        refused.clone_from(&why);
                        to.tell(News::Odd(why))
                    }
                }
            }
            Err(trouble) => lose(trouble.in_short(), wake, to),
        };
        if told.is_err() {
            return;
        }
        // This may return early, which is harmless.
        thread::park_timeout(pause);
        pause = backoff::next(pause, PAUSE_MAX);
    }
}

fn lose<T>(why: String, wake: &SyncSender<Wake>, to: &NewsSender<T>) -> Result<(), Disconnected> {
    wake.send(Wake::Ask(None)).map_err(|_| Disconnected)?;
    to.tell(News::Lost(why))
}

/// Forwards events until the stream ends, and returns the reason.
fn hear_all<T>(
    events: impl Iterator<Item = std::io::Result<stream::Event>>,
    wake: &SyncSender<Wake>,
    to: &NewsSender<T>,
) -> Result<String, Disconnected> {
    for event in events {
        match event.as_ref().map(interpret) {
            Ok(EventMeaning::News(news)) => to.tell(news)?,
            Ok(EventMeaning::Changed) => match wake.try_send(Wake::Changed) {
                // If the queue is full, a request is due anyway.
                Ok(()) | Err(TrySendError::Full(_)) => {}
                Err(TrySendError::Disconnected(_)) => return Err(Disconnected),
            },
            Ok(EventMeaning::Nothing) => {}
            Err(error) => return Ok(error.to_string()),
        }
    }
    Ok("the daemon has stopped".into())
}

/// Schedules the next request.
struct Schedule {
    asked: Instant,
    due: Instant,
}

impl Schedule {
    /// Records a request.
    fn ask(&mut self, now: Instant) {
        (self.asked, self.due) = (now, now + PERIOD);
    }

    /// Schedules a request after a change.
    fn hurry(&mut self) {
        self.due = self.due.min(self.asked + PERIOD_MIN);
    }
}

fn ask<T>(wakes: &Receiver<Wake>, to: &NewsSender<T>) {
    let mut client: Option<Client> = None;
    let begun = Instant::now();
    let mut pace = Schedule { asked: begun, due: begun };
    loop {
        match wakes.recv_timeout(pace.due.saturating_duration_since(Instant::now())) {
            Ok(Wake::Ask(daemon)) => {
                client = daemon.map(Client::to);
                pace.due = Instant::now();
            }
            Ok(Wake::Changed) => pace.hurry(),
            Err(RecvTimeoutError::Timeout) => {
                pace.ask(Instant::now());
                let told = match client.as_ref().map(|client| ask_all(client, to)) {
                    None => Ok(()),
                    Some(Ok(told)) => told,
                    Some(Err(trouble)) => to.tell(News::Lost(trouble.in_short())),
                };
                if told.is_err() {
                    return;
                }
            }
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}

fn ask_all<T>(client: &Client, to: &NewsSender<T>) -> Result<Result<(), Disconnected>, CliError> {
    let status = client.call(&op::status())?;
    let peers = client.call(&op::peers())?;
    let letters = client.call(&op::letters().with("limit", 100))?;
    let folders = client.call(&op::folders())?;
    let all = [
        News::Status(Box::new(status)),
        News::Peers(peers),
        News::Letters(letters),
        News::Folders(folders),
    ];
    Ok(all.into_iter().try_for_each(|news| to.tell(news)))
}

#[cfg(test)]
mod tests;
