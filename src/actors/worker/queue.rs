//! The queue and the threads of a pool. The pool runs a fixed number of calls at a time, and so does each of its lanes. A
//! slow call stops counting for the pool, so the other lanes get another thread, which ends when it is idle.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};

/// A call holds up other lanes for at most this long.
const SLOW_AFTER: Duration = Duration::from_millis(200);
/// An additional thread ends after this long without a call.
const LINGER: Duration = Duration::from_secs(2);
const THREADS_MAX: usize = 1_024;

/// The number of a lane; none for the lane that a pool begins with.
pub(super) type Lane = Option<u64>;
/// A call on a store `S`, which also sends the answer.
type Call<S> = Box<dyn FnOnce(&S) + Send>;
type ReportCrash = Box<dyn Fn() + Send + Sync>;

/// A thread without a call sleeps at once: the queues of actix and of std look for new calls several times before, which
/// takes processor time from whoever waits for the answer.
pub(super) struct Queue<S> {
    /// How many calls run at a time.
    width: usize,
    store: S,
    report_crash: ReportCrash,
    calls: Mutex<Calls<S>>,
    changed: Condvar,
}

struct Calls<S> {
    /// The calls of each lane that has any, with their numbers.
    waiting: BTreeMap<Lane, VecDeque<(u64, Call<S>)>>,
    last_number: u64,
    /// The lane and start of each call that runs, oldest first.
    running: Vec<(Lane, Instant)>,
    threads: usize,
    /// Whether no more calls will come.
    closed: bool,
}

impl<S> Calls<S> {
    fn starts_in(&self, lane: Lane) -> impl Iterator<Item = Instant> {
        self.running.iter().filter(move |(other, _)| *other == lane).map(|(_, start)| *start)
    }

    /// Of the lanes with room for another call, the one that has waited longest.
    fn next_lane(&self, width: usize) -> Option<Lane> {
        let free = self.waiting.iter().filter(|(lane, _)| self.starts_in(**lane).count() < width);
        free.min_by_key(|(_, calls)| calls.front().map(|call| call.0)).map(|(lane, _)| *lane)
    }

    /// For how much longer the pool has no room for another call, unless one ends.
    fn full_for(&self, width: usize) -> Option<Duration> {
        let (_, start) = self.running.iter().nth_back(width.saturating_sub(1))?;
        SLOW_AFTER.checked_sub(start.elapsed())
    }

    fn pop(&mut self, lane: Lane) -> Option<Call<S>> {
        let calls = self.waiting.get_mut(&lane)?;
        let (_, call) = calls.pop_front()?;
        if calls.is_empty() {
            self.waiting.remove(&lane);
        }
        Some(call)
    }
}

/// Reports the panic of its thread.
struct Watch<'a>(&'a ReportCrash);

impl Drop for Watch<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            (self.0)();
        }
    }
}

impl<S> Queue<S> {
    pub fn new(width: usize, store: S, report_crash: ReportCrash) -> Queue<S> {
        let calls = Mutex::new(Calls {
            waiting: BTreeMap::new(),
            last_number: 0,
            running: Vec::new(),
            threads: 0,
            closed: false,
        });
        Queue { width, store, report_crash, calls, changed: Condvar::new() }
    }

    fn calls(&self) -> MutexGuard<'_, Calls<S>> {
        self.calls.lock()
    }

    /// Ends the threads once the waiting calls are done.
    pub fn close(&self) {
        self.calls().closed = true;
        self.changed.notify_all();
    }

    /// Whether a lane has been full of the same calls for so long.
    pub fn is_stalled(&self, lane: Lane, time: Duration) -> bool {
        self.calls().starts_in(lane).filter(|start| start.elapsed() >= time).count() >= self.width
    }

    #[cfg(test)]
    pub fn threads(&self) -> usize {
        self.calls().threads
    }
}

impl<S: Send + Sync + 'static> Queue<S> {
    pub fn push(self: &Arc<Self>, lane: Lane, call: Call<S>) {
        let mut calls = self.calls();
        calls.last_number += 1;
        let number = calls.last_number;
        calls.waiting.entry(lane).or_default().push_back((number, call));
        self.find_thread(calls);
    }

    /// Wakes or starts a thread if a call needs one.
    fn find_thread(self: &Arc<Self>, mut calls: MutexGuard<'_, Calls<S>>) {
        if calls.next_lane(self.width).is_none() {
            return;
        }
        if calls.threads > calls.running.len() {
            drop(calls);
            self.changed.notify_one();
        } else if calls.threads < THREADS_MAX {
            let queue = Arc::clone(self);
            match thread::Builder::new().spawn(move || queue.work()) {
                Ok(_) => calls.threads += 1,
                Err(error) if calls.threads > 0 => {
                    log::debug!("a call waits for a thread: {error}")
                }
                Err(error) => {
                    log::error!("cannot start a thread: {error}");
                    (self.report_crash)();
                }
            }
        }
    }

    fn work(self: &Arc<Self>) {
        let _watch = Watch(&self.report_crash);
        let mut calls = self.calls();
        while let Some((call, entry)) = self.next(calls) {
            call(&self.store);
            calls = self.calls();
            if let Some(at) = calls.running.iter().position(|other| *other == entry) {
                calls.running.remove(at);
            }
        }
    }

    /// Waits for the next call, and returns it with its entry in `running`. None if this thread is not needed any more.
    fn next(
        self: &Arc<Self>,
        mut calls: MutexGuard<'_, Calls<S>>,
    ) -> Option<(Call<S>, (Lane, Instant))> {
        let mut timed_out = false;
        loop {
            let is_additional = calls.threads > self.width;
            let timeout = match (calls.next_lane(self.width), calls.full_for(self.width)) {
                (Some(lane), None) => {
                    let call = calls.pop(lane)?;
                    let entry = (lane, Instant::now());
                    calls.running.push(entry);
                    self.find_thread(calls);
                    return Some((call, entry));
                }
                (Some(_), full_for) => full_for,
                (None, _) if calls.closed || is_additional && timed_out => {
                    calls.threads -= 1;
                    return None;
                }
                (None, _) => is_additional.then_some(LINGER),
            };
            match timeout {
                Some(timeout) => timed_out = self.changed.wait_for(&mut calls, timeout).timed_out(),
                None => {
                    self.changed.wait(&mut calls);
                    timed_out = false;
                }
            }
        }
    }
}
