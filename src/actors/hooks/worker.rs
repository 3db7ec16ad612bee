//! The queue of one hook, and the record of its runs.

use std::collections::VecDeque;
use std::sync::Arc;

use kith_settings::Hook;
use tokio::sync::{oneshot, watch};

use super::backlog::is_kept;
use super::filter::matches;
use super::hook_queue::QueueKey;
use super::{Event, EventKind, Run};

/// Maximum number of events that wait for one hook.
pub(super) const QUEUE_MAX: usize = 1000;

/// Keeps the hooks of some events from starting, until it is dropped.
#[derive(Default)]
pub struct Gate(watch::Sender<()>);

/// An event that waits for a hook.
pub(super) struct Task {
    pub event: Arc<Event>,
    /// Who waits for the result of a test or a query.
    pub reply: Option<oneshot::Sender<Run>>,
    /// Where the event is stored for the next start.
    pub stored: Option<QueueKey>,
    gate: Option<watch::Receiver<()>>,
    /// Whether the hook was idle when the event came.
    found_idle: bool,
}

impl Task {
    pub fn new(event: Arc<Event>, stored: Option<QueueKey>, gate: Option<&Gate>) -> Task {
        let gate = gate.map(|gate| gate.0.subscribe());
        Task { event, reply: None, stored, gate, found_idle: false }
    }

    /// A test or a query.
    pub fn with_reply(event: Arc<Event>, reply: oneshot::Sender<Run>) -> Task {
        Task { reply: Some(reply), ..Task::new(event, None, None) }
    }

    pub async fn pass_gate(&mut self) {
        if let Some(gate) = &mut self.gate {
            // Nothing is ever sent, so this ends with an error once the gate is dropped.
            let _ = gate.changed().await;
        }
    }
}

pub(super) struct Worker {
    /// Stays the same across reloads that keep the hook.
    pub id: u64,
    pub hook: Hook,
    queue: VecDeque<Task>,
    /// Whether a task is working through the queue.
    pub busy: bool,
    pub runs: u64,
    pub failures: u64,
    pub dropped: u64,
    pub last: Option<Run>,
    /// The latest failure since the last success.
    failure: Option<String>,
    /// Number of events dropped since the hook last caught up.
    recent_drops: u64,
}

impl Worker {
    pub fn new(id: u64, hook: Hook) -> Worker {
        Worker {
            id,
            hook,
            queue: VecDeque::new(),
            busy: false,
            runs: 0,
            failures: 0,
            dropped: 0,
            last: None,
            failure: None,
            recent_drops: 0,
        }
    }

    /// Whether a hook from a reload is this one, perhaps on another line or with other limits.
    pub fn continues_as(&self, hook: &Hook) -> bool {
        self.is_edited_to(hook)
            && self.hook.events == hook.events
            && self.hook.nodes == hook.nodes
            && self.hook.folders == hook.folders
            && self.hook.tags == hook.tags
            && self.hook.topics == hook.topics
            && self.hook.disabled == hook.disabled
    }

    /// Whether a hook from a reload is this one with other events, filters or permissions.
    pub fn is_edited_to(&self, hook: &Hook) -> bool {
        self.hook.command == hook.command && self.hook.handler() == hook.handler()
    }

    /// Continues as another hook, and returns the events that do not match it. A disabled hook
    /// keeps its stored events until it is enabled.
    pub fn reconfigure(&mut self, hook: Hook) -> VecDeque<Task> {
        let (kept, unwanted) = self.queue.drain(..).partition(|task| {
            (task.reply.is_some() || matches(&hook, &task.event))
                && (hook.disabled.is_none() || task.stored.is_some())
        });
        (self.hook, self.queue) = (hook, kept);
        unwanted
    }

    pub fn queued(&self) -> usize {
        self.queue.len()
    }

    pub fn has_room(&self) -> bool {
        self.queue.len() < QUEUE_MAX
    }

    /// Queues an event, or drops it if the queue is full. Returns whether a task must be started for the queue.
    pub fn push(&mut self, task: Task) -> bool {
        if !self.has_room() {
            if self.recent_drops == 0 {
                log::warn!("hook {} is too slow; dropping new events", self.hook.name);
            }
            if is_kept(&task.event) {
                log::warn!("hook {}: dropping {}", self.hook.name, task.event.for_log());
            }
            self.dropped += 1;
            self.recent_drops += 1;
            return false;
        }
        self.queue.push_back(Task { found_idle: !self.busy, ..task });
        self.wake()
    }

    /// Returns whether a task must be started for the queue.
    pub fn wake(&mut self) -> bool {
        let is_due = !self.busy && !self.queue.is_empty() && self.hook.disabled.is_none();
        self.busy |= is_due;
        is_due
    }

    /// The next event. After `None`, the task must end.
    pub fn pop(&mut self) -> Option<Task> {
        let task = if self.hook.disabled.is_none() { self.queue.pop_front() } else { None };
        self.busy = task.is_some();
        task
    }

    /// Empties the queue.
    pub fn drain(&mut self) -> VecDeque<Task> {
        std::mem::take(&mut self.queue)
    }

    /// Records a run. A failed test raises no problem, because the sample's files do not exist.
    pub fn record(&mut self, task: &Task, run: &Run) {
        let name = &self.hook.name;
        self.runs += 1;
        self.last = Some(run.clone());
        if run.outcome.is_success() {
            log::debug!("hook {name} ran on {}", run.event);
            self.failure = None;
            // The successes of the backlog must not hide that events were dropped.
            if task.found_idle && self.queue.is_empty() {
                self.recent_drops = 0;
            }
            return;
        }
        self.failures += 1;
        // The caller of a query gets its failure, and must not be able to raise alarms here.
        if !task.event.test && run.event != EventKind::Query {
            let failure = format!("failed on {}: {}", run.event, run.outcome);
            if self.failure.as_ref() != Some(&failure) {
                log::warn!("hook {name} {failure}");
            }
            self.failure = Some(failure);
        }
    }

    /// What the user should know about this hook.
    pub fn problem(&self) -> Option<String> {
        let disabled = self.hook.disabled.as_ref().map(|why| format!("is disabled: {why}"));
        let drops = (self.recent_drops > 0)
            .then(|| format!("was too slow, dropped events: {}", self.recent_drops));
        let parts: Vec<String> =
            [disabled, self.failure.clone(), drops].into_iter().flatten().collect();
        (!parts.is_empty()).then(|| parts.join(", and "))
    }
}
