//! Delivers events to hooks and subscribers. Emitting an event never waits for either.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use actix_rt::Arbiter;
use kith_health::Kind;
use kith_mesh::NodeId;
use kith_mesh::access::Access;
use kith_mesh::query::{QueryAnswer, QueryHandler};
use kith_mesh::view::View;
use kith_settings::{DEFAULT_HOLD, Hook};
use kith_text::program::KITH;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, broadcast, oneshot, watch};
use tokio::time::timeout;

use super::backlog::{Backlog, fingerprint, is_kept};
use super::filter::{admits_replica, matches, tested_event};
use super::process::Process;
use super::running::{Running, StopDelay};
use super::sample::sample;
use super::worker::{Gate, Task, Worker};
use super::{Event, EventKind, NodeRef, Run, RunOutcome};
use crate::alarms::{Alarms, Topic};

/// Maximum number of events that a subscriber may lag behind.
const LAG_MAX: usize = 1024;
/// Maximum number of hooks that the alarm names.
const PROBLEMS_NAMED: usize = 3;
/// Maximum time for each step of [`Dispatcher::finish`].
const GRACE: Duration = Duration::from_secs(1);
/// The end of a command that got SIGTERM.
const TERMINATED: RunOutcome = RunOutcome::Killed(15);

#[derive(Clone, Debug)]
pub struct HookStatus {
    pub hook: Hook,
    pub running: bool,
    /// Number of events that wait for it.
    pub queued: usize,
    pub runs: u64,
    pub failures: u64,
    /// Number of events that did not fit into its queue.
    pub dropped: u64,
    pub last: Option<Run>,
    /// What is wrong with it.
    pub problem: Option<String>,
}

#[derive(Clone, Debug)]
pub struct TestRun {
    pub name: String,
    pub run: Run,
}

/// The hooks and subscribers of one daemon. Clones share them.
#[derive(Clone)]
pub struct Dispatcher(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    subscribers: broadcast::Sender<Arc<Event>>,
    /// Notified after a reload or a new subscription.
    changed: Notify,
    view: watch::Receiver<Arc<View>>,
    alarms: Alarms,
    state_dir: Option<PathBuf>,
}

#[derive(Default)]
struct State {
    /// The encrypted replicas, except this node.
    replicas: BTreeSet<NodeId>,
    workers: Vec<Worker>,
    last_id: u64,
    backlog: Backlog,
    running: Running,
    /// The thread that starts and watches commands. It exists only once a hook has been configured.
    thread: Option<Arbiter>,
    stopped: bool,
}

impl State {
    fn worker(&mut self, id: u64) -> Option<&mut Worker> {
        self.workers.iter_mut().find(|worker| worker.id == id)
    }

    fn discard(&mut self, hook: &Hook, tasks: VecDeque<Task>) {
        log_unstored(hook, &tasks);
        for task in tasks {
            let Some(key) = task.stored else { continue };
            log::warn!("hook {}: discarding {}", hook.name, task.event.for_log());
            self.backlog.discard(key);
        }
    }

    fn enabled(&self) -> impl Iterator<Item = &Hook> {
        self.workers.iter().map(|worker| &worker.hook).filter(|hook| hook.disabled.is_none())
    }

    fn holds(&self) -> BTreeSet<Duration> {
        let held = self.enabled().filter(|hook| hook.events.iter().any(|kind| kind.has_hold()));
        held.map(|hook| hook.hold).collect()
    }
}

impl Dispatcher {
    /// A dispatcher without hooks. `view` provides the names of nodes, and hooks get `state_dir` as `KITH_STATE`.
    pub fn new(
        view: watch::Receiver<Arc<View>>,
        alarms: Alarms,
        state_dir: Option<PathBuf>,
    ) -> Dispatcher {
        let backlog = Backlog::of(state_dir.as_deref());
        Dispatcher(Arc::new(Shared {
            state: Mutex::new(State { backlog, ..State::default() }),
            subscribers: broadcast::Sender::new(LAG_MAX),
            changed: Notify::new(),
            view,
            alarms,
            state_dir,
        }))
    }

    /// Replaces the hooks. A hook with the same command keeps its record, and the events that still
    /// match. The running command of a removed hook may finish. Needs an actix system.
    pub fn configure(&self, hooks: Vec<Hook>) {
        let mut state = self.state();
        if state.stopped {
            return;
        }
        let mut old = std::mem::take(&mut state.workers);
        let mut take = |is_it: fn(&Worker, &Hook) -> bool, hook: &Hook| {
            old.iter().position(|worker| is_it(worker, hook)).map(|index| old.remove(index))
        };
        // Several hooks can have one command, so the unchanged ones choose first.
        let unchanged = Vec::from_iter(hooks.iter().map(|hook| take(Worker::continues_as, hook)));
        for (hook, kept) in hooks.into_iter().zip(unchanged) {
            let kept = kept.or_else(|| take(Worker::is_edited_to, &hook));
            let mut worker = kept.unwrap_or_else(|| {
                state.last_id += 1;
                Worker::new(state.last_id, hook.clone())
            });
            let unwanted = worker.reconfigure(hook);
            state.discard(&worker.hook, unwanted);
            let thread = state.thread.get_or_insert_with(Arbiter::new);
            if worker.wake() {
                self.start(Some(thread), worker.id);
            }
            state.workers.push(worker);
        }
        for mut worker in old {
            let unwanted = worker.drain();
            state.discard(&worker.hook, unwanted);
        }
        self.update_alarm(&state);
        self.0.changed.notify_one();
    }

    /// Queues the events that the last run has left for the configured hooks. This reads the disk,
    /// and must come before the first new event.
    pub fn resume(&self) -> Gate {
        let gate = Gate::default();
        let mut state = self.state();
        let State { workers, thread, backlog, .. } = &mut *state;
        for (key, event) in backlog.load() {
            let worker = workers.iter_mut().find(|worker| {
                let hook = &worker.hook;
                fingerprint(hook) == key.hook && matches(hook, &event) && worker.has_room()
            });
            let Some(worker) = worker else {
                log::warn!("discarding {}, because its hook has changed", event.for_log());
                backlog.discard(key);
                continue;
            };
            if worker.push(Task::new(Arc::new(event), Some(key), Some(&gate))) {
                self.start(thread.as_ref(), worker.id);
            }
        }
        gate
    }

    /// Follows the member list.
    pub fn set_access(&self, access: &Access, me: NodeId) {
        let replicas = access.roster.iter().flat_map(|roster| roster.replicas.keys());
        self.state().replicas = replicas.map(|(_, id)| *id).filter(|id| *id != me).collect();
    }

    /// A node with its current name.
    pub fn node(&self, id: NodeId) -> NodeRef {
        NodeRef { id, name: self.0.view.borrow().name(&id) }
    }

    /// Whether any hook or subscriber may want events of this type.
    pub fn wants(&self, kind: EventKind) -> bool {
        self.0.subscribers.receiver_count() > 0
            || self.state().enabled().any(|hook| hook.events.contains(&kind))
    }

    /// The hold times of the hooks, or else the default. Subscribers get the events of the shortest one.
    pub fn holds(&self) -> BTreeSet<Duration> {
        let holds = self.state().holds();
        if holds.is_empty() { BTreeSet::from([DEFAULT_HOLD]) } else { holds }
    }

    /// Waits until [`wants`](Self::wants) or [`holds`](Self::holds) may have changed. Only for one caller.
    pub async fn changed(&self) {
        self.0.changed.notified().await;
    }

    pub fn emit(&self, event: Event) {
        self.deliver(event, None);
    }

    /// Queues an event at once, but lets nobody act on it before `ready` has ended.
    pub fn emit_after<F: Future>(
        &self,
        event: Event,
        ready: F,
    ) -> impl Future<Output = ()> + use<F> {
        let (hooks, event) = (self.clone(), self.with_tags(event));
        let gate = Gate::default();
        self.queue(&event, None, Some(&gate));
        async move {
            ready.await;
            hooks.tell_subscribers(&event);
            drop(gate);
        }
    }

    /// For work that ends with an event that nothing would repeat. `None` means that the daemon is
    /// about to exit, so the work must not begin.
    pub fn delay_stop(&self) -> Option<StopDelay> {
        self.state().running.delay()
    }

    /// Reports an event to those with this hold time.
    pub fn emit_held(&self, event: Event, hold: Duration) {
        self.deliver(event, Some(hold));
    }

    /// The queries that the hooks answer.
    pub fn handlers(&self) -> Vec<QueryHandler> {
        self.state().workers.iter().filter_map(|worker| worker.hook.handler()).collect()
    }

    /// Runs the hook of a handler, unless a reload has removed it or changed its callers.
    pub async fn answer(&self, handler: &QueryHandler, event: Event) -> QueryAnswer {
        let event = self.with_tags(event);
        self.tell_subscribers(&event);
        let run = self.queue_query(handler, event).await;
        run.map_or_else(|_| QueryAnswer::not_run("the hook is disabled or was removed"), Into::into)
    }

    fn queue_query(&self, handler: &QueryHandler, event: Arc<Event>) -> oneshot::Receiver<Run> {
        let (reply, run) = oneshot::channel();
        let mut state = self.state();
        let State { workers, thread, .. } = &mut *state;
        let mut enabled = workers.iter_mut().filter(|worker| worker.hook.disabled.is_none());
        if let Some(worker) = enabled.find(|worker| worker.hook.handler().as_ref() == Some(handler))
            && worker.push(Task::with_reply(event, reply))
        {
            self.start(thread.as_ref(), worker.id);
        }
        run
    }

    /// Adds the current tags of the event's node, unless the event has its own.
    fn with_tags(&self, event: Event) -> Arc<Event> {
        Arc::new(match event.node_id.as_deref().map(str::parse) {
            Some(Ok(id)) if event.node_tags.is_none() => {
                event.with_tags(&self.0.view.borrow().tags(&id))
            }
            _ => event,
        })
    }

    fn tell_subscribers(&self, event: &Arc<Event>) {
        // Sending fails only if nobody has subscribed.
        let _ = self.0.subscribers.send(event.clone());
    }

    fn deliver(&self, event: Event, hold: Option<Duration>) {
        let event = self.with_tags(event);
        if hold.is_none() || hold == self.holds().first().copied() {
            self.tell_subscribers(&event);
        }
        self.queue(&event, hold, None);
    }

    fn queue(&self, event: &Arc<Event>, hold: Option<Duration>, gate: Option<&Gate>) {
        let mut state = self.state();
        let State { workers, thread, replicas, backlog, stopped, .. } = &mut *state;
        let node = event.node_id.as_deref().and_then(|id| id.parse::<NodeId>().ok());
        let is_of_replica = node.is_some_and(|id| replicas.contains(&id));
        for worker in workers {
            let hook = &worker.hook;
            let is_for_hook = (hook.disabled.is_none() || is_kept(event))
                && hold.is_none_or(|hold| hold == hook.hold)
                && matches(hook, event)
                && (!is_of_replica || admits_replica(hook, event));
            if !is_for_hook {
                continue;
            }
            let stored = if worker.has_room() { backlog.add(hook, event) } else { None };
            if !*stopped && worker.push(Task::new(event.clone(), stored, gate)) {
                self.start(thread.as_ref(), worker.id);
            }
        }
        self.update_alarm(&state);
    }

    /// Subscribes to all later events.
    pub fn subscribe(&self) -> broadcast::Receiver<Arc<Event>> {
        let receiver = self.0.subscribers.subscribe();
        self.0.changed.notify_one();
        receiver
    }

    /// All hooks, in the order of the configuration.
    pub fn list(&self) -> Vec<HookStatus> {
        self.state().workers.iter().map(status).collect()
    }

    /// Runs hooks with a sample event. `kind` and `name` select the hooks; without `kind`, each gets its first event.
    pub async fn test(&self, kind: Option<EventKind>, name: Option<&str>) -> Vec<TestRun> {
        let mut results = Vec::new();
        for (name, kind, run) in self.queue_tests(kind, name) {
            let run = match run {
                Ok(run) => run.await.map_err(|_| "the hook was removed".to_owned()),
                Err(why) => Err(why),
            };
            results.push(TestRun { name, run: run.unwrap_or_else(|why| Run::not_run(kind, why)) });
        }
        results
    }

    fn queue_tests(&self, kind: Option<EventKind>, name: Option<&str>) -> Vec<QueuedTest> {
        let mut tests = Vec::new();
        let mut state = self.state();
        let State { workers, thread, .. } = &mut *state;
        for worker in workers {
            let hook = worker.hook.clone();
            let Some(event) = tested_event(&hook, kind, name) else {
                continue;
            };
            let run = if let Some(why) = &hook.disabled {
                Err(format!("the hook is disabled: {why}"))
            } else if worker.queued() > 0 {
                Err("other events are waiting for the hook".to_owned())
            } else {
                let (reply, run) = oneshot::channel();
                if worker.push(Task::with_reply(Arc::new(sample(event, &hook)), reply)) {
                    self.start(thread.as_ref(), worker.id);
                }
                Ok(run)
            };
            tests.push((hook.name, event, run));
        }
        tests
    }

    /// Starts no more commands. Events are still stored for the next run.
    pub fn stop(&self) {
        let mut state = self.state();
        state.stopped = true;
        for worker in &mut state.workers {
            let tasks = worker.drain();
            log_unstored(&worker.hook, &tasks);
        }
    }

    /// Ends a stop: lets commands and delays finish, sends SIGTERM to the commands that have not,
    /// and waits until the last events are stored.
    pub async fn finish(self) {
        let mut ended = Box::pin(self.state().running.close());
        if timeout(GRACE, &mut ended).await.is_err() {
            self.state().running.terminate();
            // What is left gets SIGKILL at the exit.
            let _ = timeout(GRACE, ended).await;
        }
        let written = self.state().backlog.written();
        if timeout(GRACE, written).await.is_err() {
            log::warn!("stopping: the disk does not answer; hooks may miss the last files");
        }
    }

    /// Sends SIGKILL to the commands that are still running.
    pub fn kill(&self) {
        let mut state = self.state();
        state.stopped = true;
        state.workers.clear();
        state.running.kill();
    }

    fn start(&self, thread: Option<&Arbiter>, id: u64) {
        if !thread.is_some_and(|thread| thread.spawn(self.clone().work(id))) {
            log::error!("cannot run a hook: its thread has ended");
        }
    }

    /// Runs a hook for each event in its queue.
    async fn work(self, id: u64) {
        while let Some((hook, mut task)) = self.next_task(id) {
            task.pass_gate().await;
            let Some(_delay) = self.delay_stop().filter(|_| !self.state().stopped) else {
                continue;
            };
            let run = match self.start_command(id, &hook, &task).await {
                Ok(process) => self.supervise(process, &hook, &task).await,
                Err(error) => Run::not_run(task.event.event, error.to_string()),
            };
            self.record(id, &task, &run);
            if let Some(reply) = task.reply.take() {
                // The caller may have stopped waiting.
                let _ = reply.send(run);
            }
        }
    }

    async fn start_command(&self, id: u64, hook: &Hook, task: &Task) -> io::Result<Process> {
        if let Some(key) = task.stored {
            let noted = self.state().backlog.begin(key);
            noted.await.map_err(|error| {
                io::Error::other(format!("cannot remove its event from the disk: {error}"))
            })?;
        }
        if self.state().worker(id).is_none() {
            return Err(io::Error::other("the hook was removed"));
        }
        Process::start(hook, &task.event, self.0.state_dir.as_deref())
    }

    fn next_task(&self, id: u64) -> Option<(Hook, Task)> {
        let mut state = self.state();
        let worker = state.worker(id)?;
        let task = worker.pop()?;
        Some((worker.hook.clone(), task))
    }

    async fn supervise(&self, process: Process, hook: &Hook, task: &Task) -> Run {
        let group = process.group();
        self.state().running.add(group.clone(), hook.name.clone(), task.event.clone());
        let run = process.finish().await;
        self.state().running.remove(&group);
        run
    }

    fn record(&self, id: u64, task: &Task, run: &Run) {
        let mut state = self.state();
        // A service manager may signal the command before the daemon knows of the stop.
        let is_interrupted = state.running.has_interrupted() || run.outcome == TERMINATED;
        if let Some(key) = task.stored.filter(|_| !is_interrupted) {
            state.backlog.discard(key);
        }
        // A command that the stop has ended is no failure.
        if !state.stopped
            && let Some(worker) = state.worker(id)
        {
            worker.record(task, run);
        }
        self.update_alarm(&state);
    }

    fn update_alarm(&self, state: &State) {
        let problems = state.workers.iter().filter_map(|worker| {
            worker.problem().map(|problem| format!("hook {} {problem}", worker.hook.name))
        });
        let mut problems: Vec<String> = problems.collect();
        if problems.is_empty() {
            return self.0.alarms.clear(Topic::Hooks);
        }
        if problems.len() > PROBLEMS_NAMED {
            let more = problems.split_off(PROBLEMS_NAMED).len();
            problems.push(format!("and {more} more"));
        }
        self.0.alarms.raise(
            Topic::Hooks,
            Kind::Hook,
            format!("{}; see {KITH} hooks", problems.join("; ")),
        );
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock()
    }
}

/// A hook's name, the type of its sample, and the pending run or the reason why there is none.
type QueuedTest = (String, EventKind, Result<oneshot::Receiver<Run>, String>);

fn status(worker: &Worker) -> HookStatus {
    HookStatus {
        hook: worker.hook.clone(),
        running: worker.busy,
        queued: worker.queued(),
        runs: worker.runs,
        failures: worker.failures,
        dropped: worker.dropped,
        last: worker.last.clone(),
        problem: worker.problem(),
    }
}

fn log_unstored(hook: &Hook, discarded: &VecDeque<Task>) {
    let events = discarded.iter().filter(|task| task.stored.is_none()).count();
    if events > 0 {
        log::warn!("hook {}: discarding {events} queued events", hook.name);
    }
}
