//! Decides when a folder must next talk to a member with which it has no conversation.

use std::collections::BTreeMap;
use std::time::Duration;

use kith_base::backoff;
use kith_mesh::view::{NodeState, View};
use kith_mesh::{NodeId, Time};

use super::frame::Progress;
use super::index::FolderPath;
use super::member::Stamps;

/// How often indexes are compared with a member although no change is known.
const REFRESH_EVERY: Duration = Duration::from_secs(1_800);
/// How often a member that does not sync the folder is asked again. It normally reports back by itself.
const ABSENT_EVERY: Duration = Duration::from_secs(300);
/// How long a linked member may take to answer a `Join`.
const GREETING_TAKES: Duration = Duration::from_secs(3);
/// How long a command waits for a member to report.
const REPORT_AWAITED: Duration = Duration::from_secs(10);
/// Maximum wait after a conversation that was interrupted, or that ended with a backlog.
const RETRY_MAX: Duration = Duration::from_secs(60);
/// First wait before a member that is still applying changes is asked for its progress.
const CONFIRM_AFTER: Duration = Duration::from_secs(4);

/// Why a member is contacted, the most urgent reason first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    /// A command needs the history of all members at once.
    Job,
    /// The member lacks a change, this node has just started, or the user waits.
    Change,
    /// A conversation is unfinished.
    Retry,
    /// The member has probably received the changes from their author, but has not confirmed it.
    Routine,
}

/// The result of the last conversation with a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// There was none since either side started or came back, or it was interrupted.
    Unknown,
    /// Both sides had exchanged all entries. The member opens a link when it has a change.
    Idle,
    /// The member does not sync the folder: it said so, or did not answer.
    Absent,
}

/// A node that is reachable through the mesh.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sighting {
    /// Differs for each start of the node.
    epoch: u64,
    /// When its state in the graph last changed.
    since_ms: u64,
}

impl Sighting {
    /// None if the node is not reachable.
    pub fn of(graph: &View, id: &NodeId) -> Option<Sighting> {
        let node = graph.node(id)?;
        matches!(node.state, NodeState::Alive | NodeState::Suspect)
            .then(|| Sighting { epoch: node.card.ver.epoch, since_ms: node.since_ms })
    }
}

/// The schedule for one member.
#[derive(Debug)]
pub(super) struct Contact {
    pub standing: Standing,
    pub sighting: Option<Sighting>,
    /// The member's last report.
    pub progress: Progress,
    /// What the member was last told.
    pub told: Stamps,
    /// Number of changes that the member had yet to deliver when the link closed.
    pub owed: usize,
    /// Number of those that could not be applied. It counts only while `errors` has any.
    pub failing: usize,
    /// How many of those have found the disk full.
    pub unfitting: usize,
    /// The size of all that it has yet to deliver, if some of that finds the disk full.
    pub unfitting_bytes: u64,
    /// The first of them, each with the reason.
    pub errors: BTreeMap<FolderPath, Box<str>>,
    urgency: Urgency,
    due: Time,
    /// The end of the wait after a failure.
    not_before: Time,
    /// Number of conversations in a row that were interrupted or did not begin.
    failures: u32,
    /// Number of conversations in a row that ended with a backlog.
    unconfirmed: u32,
    /// When an unanswered `Join` counts as a failure.
    greeted_until: Option<Time>,
    /// Until when a command waits for the member's report.
    awaited_until: Option<Time>,
}

impl Contact {
    /// A member that is contacted as soon as it is reachable.
    pub fn new(sighting: Option<Sighting>, now: Time) -> Contact {
        Contact {
            standing: Standing::Unknown,
            sighting,
            progress: Progress::default(),
            told: Stamps::default(),
            owed: 0,
            failing: 0,
            unfitting: 0,
            unfitting_bytes: 0,
            errors: BTreeMap::new(),
            urgency: Urgency::Change,
            due: now,
            not_before: now,
            failures: 0,
            unconfirmed: 0,
            greeted_until: None,
            awaited_until: None,
        }
    }

    /// Why the member must be contacted now, if it must.
    pub fn due(&self, now: Time) -> Option<Urgency> {
        (self.sighting.is_some() && self.due.max(self.not_before) <= now).then_some(self.urgency)
    }

    /// Whether a command waits for the member's report.
    pub fn is_awaited(&self) -> bool {
        self.awaited_until.is_some()
    }

    /// Whether a `Join` is unanswered.
    pub fn is_greeted(&self) -> bool {
        self.greeted_until.is_some()
    }

    /// Plans a contact, unless the member does not sync or a more urgent one is planned.
    pub fn request(&mut self, urgency: Urgency, at: Time) {
        if self.standing != Standing::Absent && urgency <= self.urgency {
            self.urgency = urgency;
            self.due = self.due.min(at);
        }
    }

    /// A command needs a fresh report of the member.
    pub fn await_report(&mut self, urgency: Urgency, now: Time) {
        if self.sighting.is_some() {
            self.plan(urgency.min(self.urgency), now);
            self.not_before = now;
            self.awaited_until = Some(now + REPORT_AWAITED);
        }
    }

    /// Follows the graph. Returns whether the member has restarted or come back.
    pub fn sighted(&mut self, sighting: Option<Sighting>, now: Time) -> bool {
        let before = std::mem::replace(&mut self.sighting, sighting);
        if before.map(|seen| seen.epoch) == sighting.map(|seen| seen.epoch) {
            return false;
        }
        self.standing = Standing::Unknown;
        self.failures = 0;
        self.unconfirmed = 0;
        self.not_before = now;
        if sighting.is_none() {
            self.owed = 0;
            self.errors.clear();
            self.end_wait();
        }
        sighting.is_some()
    }

    /// A `Join` was sent to the member.
    pub fn greeted(&mut self, now: Time) {
        self.greeted_until = Some(now + GREETING_TAKES);
    }

    /// A conversation has begun.
    pub fn met(&mut self) {
        self.standing = Standing::Unknown;
        self.greeted_until = None;
        self.owed = 0;
        self.end_wait();
    }

    /// The link has closed before a conversation began.
    pub fn unlinked(&mut self, now: Time) {
        if self.greeted_until.take().is_some() {
            self.fail(RETRY_MAX, now);
        }
    }

    /// The link has closed after both sides had exchanged all entries. `confirmed`: whether the member has applied them.
    pub fn finished(&mut self, confirmed: bool, now: Time) {
        self.standing = Standing::Idle;
        self.errors.clear();
        self.failures = 0;
        self.not_before = now;
        self.plan(
            Urgency::Routine,
            now + backoff::after(CONFIRM_AFTER, self.unconfirmed, RETRY_MAX),
        );
        self.unconfirmed = self.unconfirmed.saturating_add(1);
        if confirmed {
            self.confirmed(now);
        }
    }

    /// The member has all changes, so no routine contact is needed for now.
    pub fn confirmed(&mut self, now: Time) {
        self.unconfirmed = 0;
        if self.urgency == Urgency::Routine {
            self.due = now + REFRESH_EVERY;
        }
    }

    /// The link has closed with work left. `exchanged`: whether only changes that cannot be applied are left.
    pub fn interrupted(&mut self, exchanged: bool, now: Time) {
        self.standing = if exchanged { Standing::Idle } else { Standing::Unknown };
        self.plan(Urgency::Retry, now);
        self.fail(RETRY_MAX, now);
    }

    /// The member says that it does not sync the folder.
    pub fn declined(&mut self, now: Time) {
        self.met();
        self.standing = Standing::Absent;
        self.errors.clear();
        self.plan(Urgency::Routine, now + ABSENT_EVERY);
    }

    /// Ends the waits that are over.
    pub fn expire(&mut self, now: Time) {
        if self.greeted_until.take_if(|until| *until <= now).is_some() {
            self.declined(now);
            // The `Join` or its answer may have been lost.
            self.due = now;
            self.fail(ABSENT_EVERY, now);
        }
        if self.awaited_until.is_some_and(|until| until <= now) {
            self.end_wait();
            if self.standing == Standing::Idle {
                self.standing = Standing::Unknown;
            }
        }
    }

    /// The next time at which something changes without an event.
    pub fn next_wake(&self, now: Time) -> Option<Time> {
        let due = self.sighting.map(|_| self.due.max(self.not_before)).filter(|at| *at > now);
        [due, self.greeted_until, self.awaited_until].into_iter().flatten().min()
    }

    fn end_wait(&mut self) {
        self.awaited_until = None;
        self.urgency = self.urgency.max(Urgency::Change);
    }

    fn plan(&mut self, urgency: Urgency, at: Time) {
        self.urgency = urgency;
        self.due = at;
    }

    /// The first failure is retried at once.
    fn fail(&mut self, most: Duration, now: Time) {
        let earlier = self.failures.checked_sub(1);
        let wait = earlier.map(|earlier| backoff::after(Duration::from_secs(1), earlier, most));
        self.not_before = now + wait.unwrap_or_default();
        self.failures = self.failures.saturating_add(1);
    }
}
