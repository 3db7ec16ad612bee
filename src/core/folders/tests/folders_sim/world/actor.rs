//! Drives the core of one machine, as the daemon's actor does.

use std::collections::BTreeSet;
use std::sync::Arc;

use kith_base::wire::bounded::Text;
use kith_folders::Holder;
use kith_folders::browsing::DiskResult;
use kith_folders::delta::Slices;
use kith_folders::event::{
    Apply, ApplyObstacle, Command, ContentPart, Effect, Event, OpenFolder, RateLimits, WriteError,
};
use kith_folders::filter::RULES_FILE;
use kith_folders::index::FolderPath;
use kith_folders::index::Index;
use kith_folders::layout::Part;
use kith_folders::scan::{ScanReport, Scope, WatchReport};
use kith_folders::status::StopReason;
use kith_folders::switches::Switches;
use kith_folders::{Folders, LocalNode};
use kith_mesh::{ClockReading, Core, Time};
use kith_pieces::frame::Reject;

use super::{KEY, Message, Next, Operation, SECOND, Task, World, id_of, number_of};
use crate::store::{Reading, Write};

const IO_ERROR: &str = "input/output error";
/// How often in a row a core may be due again right after a turn.
const OVERDUE_MAX: u32 = 2;

fn as_deltas(parts: Vec<Part>) -> Vec<Part> {
    let delta = |part| if let Part::Piece(piece) = part { Part::Chunks(piece) } else { part };
    parts.into_iter().map(delta).collect()
}

impl World {
    pub fn uptime(&self, i: usize) -> Time {
        Time(self.now - self.machines[i].booted_at)
    }

    pub fn boot(&mut self, i: usize) {
        if self.machines[i].core.is_some() {
            return;
        }
        let label = Text::first_of(&format!("m{i}"));
        let seed = self.rng.below(u64::MAX);
        let home = LocalNode { me: id_of(i), label, start_ms: self.unix_ms(i), seed };
        let machine = &mut self.machines[i];
        machine.core = Some(Folders::new(home, RateLimits::default()));
        machine.boot += 1;
        machine.booted_at = self.now;
        machine.busy_until = self.now;
        machine.wake_at = None;
        let access = Event::Access(machine.access.clone());
        let shares = Event::SharesLoaded(Ok(machine.shares.clone()));
        self.tell(i, access);
        self.tell(i, shares);
        self.tell_disks(i);
        self.open(i);
        self.spread_graph();
        let at = self.now + self.rng.below(SECOND);
        self.meet_others(at, i);
    }

    /// Stops a machine. The last `lost` writes to its database may be undone.
    pub fn crash(&mut self, i: usize, lost: usize) {
        self.note_crash(i);
        let machine = &mut self.machines[i];
        // Rows that were still waiting for the disk are lost in any case.
        let core = machine.core.take();
        let rows = core.iter().filter_map(|core| core.index(&KEY.id())).flat_map(Index::iter);
        let waiting = rows.filter(|(path, row)| machine.store.db.rows.get(path) != Some(row));
        let mut unsaved: Vec<_> = waiting.map(|(_, row)| row.entry).collect();
        machine.jobs.clear();
        machine.requests.clear();
        machine.replica_jobs.clear();
        machine.heard_at.clear();
        unsaved.extend(machine.store.crash(lost));
        if !unsaved.is_empty() {
            machine.forgot_at = Some(self.now);
        }
        self.ledger.forgotten.extend(unsaved);
        self.all().for_each(|other| self.link(i, other, false));
        self.unlink_replicas(i);
        self.spread_graph();
    }

    /// Opens the folder with the saved index.
    pub fn open(&mut self, i: usize) {
        let machine = &mut self.machines[i];
        if machine.left || machine.core.is_none() {
            return;
        }
        if machine.busy_until > self.now {
            let at = machine.busy_until + 1;
            return self.task(at, i, Task::Open);
        }
        machine.filter = None;
        let opened = OpenFolder {
            key: if machine.reads_only { KEY.reader() } else { KEY },
            name: "notes".into(),
            // A `Read` key makes a folder receive-only even if this setting is off.
            receive_only: machine.receive_only && !machine.reads_only,
            paused: machine.paused,
            switches: Switches {
                confirm_deletes: self.setup.confirm_deletes,
                ..Switches::default()
            },
            index: machine.store.index(),
            state: machine.store.db.state.clone(),
            members: machine.store.db.members.iter().copied().collect(),
            readers: machine.store.db.readers.iter().copied().collect(),
        };
        self.tell(i, Event::Open(Box::new(opened)));
    }

    /// Gives a command. Returns the number of its answer.
    pub fn command(&mut self, i: usize, command: Command) -> u64 {
        self.steps += 1;
        let job = self.steps;
        if self.machines[i].core.is_none() {
            return job;
        }
        let mut at = self.now;
        if matches!(command, Command::Confirm | Command::Revert) {
            let store = &mut self.machines[i].store;
            store.sync();
            store.db.anchors.give_up_mounts();
            if store.tree.missing {
                self.recreate_root(i);
                self.machines[i].store.db.anchors.distrust_root();
                self.open(i);
                at += SECOND;
            }
        }
        self.machines[i].jobs.insert(job, command.clone());
        self.task(at, i, Task::Tell(Event::Command { folder: KEY.id(), job, command }));
        job
    }

    /// The system reports a change, after up to `delay`.
    pub fn notice(&mut self, i: usize, path: &str, delay: u64) {
        self.notice_all(i, &[path], delay);
    }

    /// The system reports changes together.
    pub fn notice_all(&mut self, i: usize, paths: &[&str], delay: u64) {
        let notice = WatchReport { verify: false, finished: true };
        let paths = paths.iter().map(|path| ((*path).into(), notice)).collect();
        let at = self.now + self.rng.below(delay);
        self.task(at, i, Task::Tell(Event::Noticed { folder: KEY.id(), paths, rescan: false }));
    }

    /// The system reports that the root has changed.
    pub fn notice_root(&mut self, i: usize) {
        self.tell(i, Event::Noticed { folder: KEY.id(), paths: Vec::new(), rescan: true });
    }

    pub(super) fn run_task(&mut self, i: usize, task: Task) {
        match task {
            Task::Disk(effect) => self.use_disk(i, effect),
            Task::Sync => self.machines[i].store.sync(),
            Task::Tell(first) if self.setup.batches_results && ends_change(&first) => {
                let others = std::iter::from_fn(|| self.take_result(i));
                let results = Event::Results([first].into_iter().chain(others).collect());
                self.tell(i, results);
            }
            Task::Tell(event) => self.tell(i, event),
            Task::Open => self.open(i),
            Task::Converse(r, epoch, job) => self.converse(i, r, epoch, &job),
            Task::Wake => {
                if self.machines[i].wake_at.take_if(|at| *at <= self.now).is_some() {
                    self.turn(i, |core, now, out| core.wake(now, out));
                }
            }
        }
    }

    /// Takes the next task of a machine, if that is the result of a change.
    fn take_result(&mut self, i: usize) -> Option<Event> {
        let own = (i, self.machines[i].boot);
        let (key, task) = self.queue.iter().find_map(|(key, next)| match next {
            Next::Task(i, boot, task) if (*i, *boot) == own => Some((*key, task)),
            _ => None,
        })?;
        let is_result = matches!(task, Task::Tell(event) if ends_change(event));
        match is_result.then(|| self.queue.remove(&key))?? {
            Next::Task(_, _, Task::Tell(event)) => Some(event),
            _ => None,
        }
    }

    pub fn tell(&mut self, i: usize, event: Event) {
        self.note_event(i, &event);
        let machine = &mut self.machines[i];
        if matches!(event, Event::Open(_) | Event::Pause(_)) {
            machine.conversations.clear();
        }
        if let Event::Conditions { conditions, .. }
        | Event::DiskAnswered { result: Ok(DiskResult::Defer(_, conditions)), .. } = &event
            && machine.filter.as_ref().is_none_or(|(epoch, _)| *epoch < conditions.epoch)
        {
            machine.filter = Some((conditions.epoch, Arc::clone(&conditions.filter)));
            let old = machine.last_filter.replace(Arc::clone(&conditions.filter));
            if old.is_some_and(|old| old != conditions.filter) {
                machine.forgot_at = Some(self.now);
            }
        }
        self.turn(i, |core, now, out| core.handle(now, event, out));
    }

    fn turn(&mut self, i: usize, run: impl FnOnce(&mut Folders, Time, &mut Vec<Effect>)) {
        if self.machines[i].core.is_none() {
            return;
        }
        let now = self.uptime(i);
        let reading = ClockReading { unix_ms: self.unix_ms(i), running_ms: now.as_ms() };
        let unpublished = self.unpublished(i);
        let machine = &mut self.machines[i];
        let core = machine.core.as_mut().expect("it runs");
        let mut out = Vec::new();
        core.read_clock(now, reading);
        run(core, now, &mut out);
        machine.turns += 1;
        let wake = core.next_wake();
        machine.overdue = if wake.is_some_and(|at| at <= now) { machine.overdue + 1 } else { 0 };
        assert!(machine.overdue <= OVERDUE_MAX, "member {i} is always due: {wake:?} at {now:?}");
        let wake = wake.map(|at| self.now.max(at.0 + machine.booted_at));
        if std::mem::replace(&mut machine.wake_at, wake) != wake
            && let Some(at) = wake
        {
            self.task(at, i, Task::Wake);
        }
        self.check_claims(i);
        for effect in out {
            self.log(format_args!("  {i}: {effect:?}"));
            self.check_effect(i, &effect);
            self.record_effect(i, &effect, &unpublished);
            self.perform(i, effect);
        }
        self.check_backlogs(i);
        (0..self.replicas.len()).for_each(|r| self.check_replica_backlog(i, r));
    }

    fn perform(&mut self, i: usize, effect: Effect) {
        let Some(effect) = self.perform_for_replica(i, effect) else { return };
        let machine = &mut self.machines[i];
        match effect {
            Effect::Send { peer, frame } => self.send_frame(i, number_of(&peer), frame),
            Effect::Ask { peer, request, frame, .. } => {
                self.send_request(i, number_of(&peer), request, frame)
            }
            Effect::Drop { peer, request } => {
                machine.open.retain(|(from, open)| (id_of(*from), *open) != (peer, request));
            }
            Effect::CloseLink { peer } => self.close(i, number_of(&peer)),
            Effect::NeedLink { peer } if self.setup.relay.is_some() => {
                self.request_link(i, number_of(&peer));
            }
            Effect::NeedLink { peer } => {
                let at = self.now + self.rng.below(SECOND);
                self.at(at, Next::Link(i, number_of(&peer)));
            }
            Effect::Remember { member, writes, .. } => {
                machine.store.sync();
                let db = &mut machine.store.db;
                if writes {
                    db.members.insert(member);
                    db.readers.remove(&member);
                } else {
                    db.members.remove(&member);
                    db.readers.insert(member);
                }
            }
            Effect::Shared { job, result } => {
                assert!(self.share_results.insert(job, result).is_none(), "answered twice");
            }
            Effect::Answer { job, answer } => {
                assert!(machine.jobs.remove(&job).is_some(), "command {job} is answered twice");
                self.answers.insert(job, answer);
            }
            Effect::Browsed { job, outcome } => {
                assert!(machine.requests.remove(&job).is_some(), "request {job} has ended twice");
                self.outcomes.insert(job, outcome);
            }
            Effect::Warn { .. } | Effect::Decided { .. } | Effect::LookForDisks => {}
            effect => self.enqueue(i, Task::Disk(effect)),
        }
    }

    /// The work of a disk and its answers stay in order.
    pub fn enqueue(&mut self, i: usize, task: Task) {
        let machine = &mut self.machines[i];
        machine.busy_until = machine.busy_until.max(self.now) + 1 + self.rng.below(3_000);
        let at = machine.busy_until;
        self.task(at, i, task);
    }

    pub(super) fn fails(&mut self, i: usize, operation: Operation) -> bool {
        self.machines[i].failing.contains(&operation) && self.rng.below(4) > 0
    }

    fn save(&mut self, i: usize, write: Write) {
        if let (Write::Row(path, ..), Some(entry)) = (&write, write.entry()) {
            self.record_row(i, path, entry);
        }
        if self.machines[i].store.is_synced() {
            let at = self.now + self.rng.below(2 * SECOND);
            self.task(at, i, Task::Sync);
        }
        self.machines[i].store.write(write);
    }

    fn use_disk(&mut self, i: usize, effect: Effect) {
        let operation = match effect {
            Effect::Scan { .. } => Some(Operation::Scan),
            Effect::Reopen(_) => Some(Operation::Reopen),
            Effect::Prepare { .. } => Some(Operation::Prepare),
            Effect::Store { .. } => Some(Operation::Store),
            Effect::Apply(_) => Some(Operation::Apply),
            Effect::Read { .. } | Effect::AskDisk { .. } => Some(Operation::Read),
            Effect::Prune { .. } => Some(Operation::Prune),
            Effect::Tidy { .. } => Some(Operation::Tidy),
            Effect::ReadHistory { .. } => Some(Operation::History),
            _ => None,
        };
        let fails = operation.is_some_and(|operation| self.fails(i, operation));
        let is_full = self.machines[i].is_full;
        let store = &mut self.machines[i].store;
        let works = !fails && !store.tree.missing;
        let event = match effect {
            Effect::Save { path, update, at_ms, .. } => {
                return self.save(i, Write::Row(path, update, at_ms));
            }
            Effect::SaveState { state, .. } => return self.save(i, Write::State(state)),
            Effect::SaveShares(book) => {
                let machine = &mut self.machines[i];
                if machine.failing.contains(&Operation::SaveShares) {
                    Event::SharesSaved(Err(IO_ERROR.into()))
                } else {
                    machine.shares = book;
                    Event::SharesSaved(Ok(()))
                }
            }
            Effect::Release { path, .. } => return drop(store.partials.remove(&path)),
            Effect::Reopen(_) if fails => return,
            Effect::Reopen(_) => return self.open(i),
            Effect::Scan { folder, scan, .. } if fails => {
                Event::Scanned { folder, scan, report: Err(StopReason::Disk(IO_ERROR.into())) }
            }
            Effect::Scan { folder, scan, scope: Scope::Probe, .. } => {
                let report = store.probe().map(|()| ScanReport::default());
                Event::Scanned { folder, scan, report }
            }
            Effect::Scan { scan, scope, paced, .. } => return self.scan(i, scan, &scope, &paced),
            Effect::FollowGitignore { .. } => panic!("nobody chooses git's rules"),
            Effect::Select { rules, .. } => return self.follow_renames(i, &rules),
            Effect::AskDisk { number, task, .. } => {
                return self.do_disk_task(i, number, &task, works);
            }
            Effect::Trust { folder, epoch } => {
                Event::Conditions { folder, conditions: store.trust(epoch) }
            }
            Effect::Prune { folder, directories } => {
                for path in directories.iter().filter(|_| works) {
                    self.machines[i].store.tree.remove_if_empty(path);
                    self.notice(i, path, SECOND / 10);
                }
                Event::Pruned(folder)
            }
            Effect::Tidy { folder, .. } => {
                Event::Tidied { folder, usage: works.then(|| store.tidy()), open: false }
            }
            Effect::RestoreAttributes { folder, job, .. } => {
                Event::AttributesRestored { folder, job, report: Default::default() }
            }
            Effect::Review { folder, removed } => {
                let mut accepted = Default::default();
                for (path, row) in &store.db.rows {
                    let since_ms = store.db.since.get(path).copied().unwrap_or(0);
                    removed.review(&row.entry, since_ms, &mut accepted);
                }
                Event::Reviewed { folder, removed, accepted: Some(accepted) }
            }
            Effect::ReadHistory { folder, reader, path, cursor } => {
                let page = works.then(|| store.page(&path, &cursor, reader.peer.is_none()));
                Event::History { folder, reader, page: page.ok_or_else(|| IO_ERROR.into()) }
            }
            Effect::Prepare { folder, path, content } if works && !is_full => {
                let replaces = store.db.rows.contains_key(&path);
                let missing = store.prepare(path.clone(), content);
                let missing = if replaces { as_deltas(missing) } else { missing };
                Event::Prepared { folder, path, content, missing }
            }
            Effect::Prepare { folder, path, content } => {
                let why = WriteError { text: IO_ERROR.into(), is_full };
                Event::NotPrepared { folder, path, content, why }
            }
            Effect::Store { folder, peer, bytes, parts, .. } => {
                let mut events = vec![Event::Freed { folder, bytes }];
                for (_, part) in parts {
                    events.push(self.store_part(i, peer, part, works));
                }
                return self.enqueue(i, Task::Tell(Event::Results(events)));
            }
            Effect::Apply(apply) => self.apply(i, *apply, fails),
            Effect::Read { peer, request, parts, offset, bytes, .. } => {
                let total: u32 =
                    parts.iter().map(|(file, part)| file.content.part_bytes(*part)).sum();
                if fails || !parts.iter().all(|(file, _)| store.can_read(file)) {
                    let why = if fails { Reject::Disk } else { Reject::Changed };
                    Event::ReadFailed { peer, request, why }
                } else {
                    if offset + bytes == total {
                        self.send(i, number_of(&peer), Message::Whole(request));
                    }
                    Event::Sent { peer, request, bytes }
                }
            }
            other => panic!("not for the disk: {other:?}"),
        };
        self.enqueue(i, Task::Tell(event));
    }

    /// A delta completes its piece, needs slices, or falls back to the whole piece.
    fn store_part(&mut self, i: usize, peer: Holder, wanted: ContentPart, works: bool) -> Event {
        let ContentPart { folder, path, content, part } = wanted;
        let next = match (part, self.rng.below(3)) {
            (Part::Chunks(piece), 0) => Some(Part::Slices(piece, Slices([1, 0]))),
            (Part::Chunks(_) | Part::Slices(..), 1) => Some(part.plain()),
            _ => None,
        };
        if let Some(part) = next {
            return Event::Needs { folder, path, content, part };
        }
        let good = works && !self.mishap(50);
        match good.then(|| self.machines[i].store.store(&path, content, part.plain())).flatten() {
            Some(missing) => Event::Prepared { folder, path, content, missing: as_deltas(missing) },
            None => Event::Stored { folder, path, content, part, peer, good },
        }
    }

    /// Scans run beside the other work of a disk. The disk may have changed when the core gets the results.
    fn scan(&mut self, i: usize, scan: u64, scope: &Scope, paced: &BTreeSet<FolderPath>) {
        let folder = KEY.id();
        let machine = &mut self.machines[i];
        let conditions = match machine.store.observe() {
            Ok(conditions) => conditions,
            Err(why) => {
                return self
                    .enqueue(i, Task::Tell(Event::Scanned { folder, scan, report: Err(why) }));
            }
        };
        let failing = machine.failing.contains(&Operation::Hash);
        let (mut found, report) = machine.store.scan(scope, paced, || match self.rng.below(20) {
            0 if self.stormy => Reading::Moving,
            5.. if failing => Reading::Failed,
            _ => Reading::Good,
        });
        let later = found.split_off(found.len() - self.rng.index(found.len()));
        let events = [
            Event::Conditions { folder, conditions },
            Event::Found { folder, scan, found },
            Event::Found { folder, scan, found: later },
            Event::Scanned { folder, scan, report: Ok(report) },
        ];
        let slow = self.stormy && matches!(scope, Scope::Full { .. } | Scope::Large(_));
        let mut at = self.now;
        for event in events {
            at += self.rng.below(if slow { SECOND } else { 10_000 });
            self.task(at, i, Task::Tell(event));
        }
    }

    fn apply(&mut self, i: usize, apply: Apply, fails: bool) -> Event {
        let folder = apply.folder;
        let path = apply.path.clone();
        let machine = &mut self.machines[i];
        let result = match &apply.export {
            _ if fails => Err(ApplyObstacle::Failed(IO_ERROR.into())),
            Some((_, to)) => machine.store.take_partial(&path, apply.row.kind()).map(|()| {
                machine.exported.insert(to.to_string(), apply.row.kind().clone());
                (None, None)
            }),
            None => machine.store.apply(&apply),
        };
        let (stamp, kept) = match result {
            Ok(stamps) => stamps,
            Err(why) => return Event::NotApplied { folder, path, why },
        };
        if apply.export.is_none() {
            self.record_applied(i, &apply);
            // The watcher sees kith's own changes, too.
            self.notice(i, &path, SECOND / 10);
            if &*path == RULES_FILE {
                let conditions = Arc::clone(&self.machines[i].store.conditions);
                self.enqueue(i, Task::Tell(Event::Conditions { folder, conditions }));
            }
        }
        Event::Applied { folder, path, stamp, kept }
    }
}

fn ends_change(event: &Event) -> bool {
    matches!(event, Event::Applied { .. } | Event::NotApplied { .. })
}
