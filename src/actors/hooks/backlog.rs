//! Keeps the events of received files on disk until their hooks have ended.
//!
//! Nothing repeats these events, so a stop must not lose them.
//! The events of messages are not kept, because their text would outlast a deletion.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use actix_rt::Arbiter;
use kith_settings::{Hook, HookCommand};
use sha2::{Digest, Sha256};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::hook_queue::{HookQueue, QueueKey};
use super::{Event, EventKind};

/// How long a hook waits for its start to be noted. It may be the one that reports a hung disk.
const NOTED_WITHIN: Duration = Duration::from_secs(5);
/// How often a command is started for one event. One that restarts kith would otherwise never end.
const STARTS_MAX: usize = 3;

/// The default keeps nothing.
#[derive(Default)]
pub(super) struct Backlog {
    queue: Option<HookQueue>,
    last_number: u64,
    /// Changes the queue, in order. It exists only once it is needed.
    thread: Option<Arbiter>,
}

impl Backlog {
    pub fn of(state_dir: Option<&Path>) -> Backlog {
        Backlog { queue: state_dir.map(HookQueue::of), ..Backlog::default() }
    }

    /// Reads the events that earlier runs have left, oldest first.
    pub fn load(&mut self) -> Vec<(QueueKey, Event)> {
        let Some(queue) = self.queue.clone() else { return Vec::new() };
        let keys = queue.keys().unwrap_or_else(|error| {
            log::error!("cannot read the events that wait for hooks: {error}");
            Vec::new()
        });
        let mut events = Vec::new();
        for key in keys {
            self.last_number = key.number;
            match queue.read(key) {
                Ok(Some(event)) => events.push((key, event)),
                Ok(None) => {
                    log::warn!("discarding a damaged event that waited for a hook");
                    self.discard(key);
                }
                Err(error) => log::error!("cannot read an event that waits for a hook: {error}"),
            }
        }
        events
    }

    /// Stores an event for a hook soon, if events of its type are kept.
    pub fn add(&mut self, hook: &Hook, event: &Arc<Event>) -> Option<QueueKey> {
        if !is_kept(event) {
            return None;
        }
        self.last_number = self.last_number.wrapping_add(1);
        let key = QueueKey { number: self.last_number, hook: fingerprint(hook) };
        let event = Arc::clone(event);
        let is_tried = self.change(move |queue| {
            if let Err(error) = queue.add(key, &*event) {
                log::warn!("cannot store a {} event for its hook: {error}", event.event);
            }
        });
        is_tried.then_some(key)
    }

    /// Notes that the hook of an event is about to start. An event whose starts are used up, or
    /// cannot be counted, is removed now. After an error, it is still stored.
    pub fn begin(&mut self, key: QueueKey) -> impl Future<Output = io::Result<()>> + use<> {
        let (tell, told) = oneshot::channel();
        self.change(move |queue| {
            let may_repeat = queue.count_start(key).is_ok_and(|starts| starts < STARTS_MAX);
            // The hook may have stopped waiting.
            _ = tell.send(if may_repeat { Ok(()) } else { queue.remove(key) });
        });
        async {
            let Ok(Ok(noted)) = timeout(NOTED_WITHIN, told).await else {
                log::warn!("the disk does not answer; a hook may run again at the next start");
                return Ok(());
            };
            noted
        }
    }

    /// Removes an event whose hook has ended, or that no hook will get.
    pub fn discard(&mut self, key: QueueKey) {
        self.change(move |queue| {
            if let Err(error) = queue.remove(key) {
                log::warn!("cannot remove an event that waited for a hook: {error}");
            }
        });
    }

    /// The receiver wakes once the changes so far are made.
    pub fn written(&self) -> oneshot::Receiver<()> {
        let (waiter, written) = oneshot::channel();
        if let Some(thread) = &self.thread {
            thread.spawn_fn(move || drop(waiter));
        }
        written
    }

    /// Returns whether the change will be tried.
    fn change(&mut self, call: impl FnOnce(&HookQueue) + Send + 'static) -> bool {
        let Some(queue) = self.queue.clone() else { return false };
        self.thread.get_or_insert_with(Arbiter::new).spawn_fn(move || call(&queue))
    }
}

pub(super) fn is_kept(event: &Event) -> bool {
    event.event == EventKind::FileReceived
}

/// Recognizes a hook in a later run by its command. Its name changes whenever its line moves.
pub(super) fn fingerprint(hook: &Hook) -> u64 {
    let text = match &hook.command {
        HookCommand::Shell(script) => script.clone(),
        HookCommand::Program(program, arguments) => format!("{program}\0{}", arguments.join("\0")),
    };
    Sha256::digest(text).iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
}
