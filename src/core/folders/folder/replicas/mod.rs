//! Keeps a folder in sync with its encrypted replicas.
//!
//! - `reading` follows a replica's log, and `paths` compares it with the index.
//! - `writing` uploads as `spacing` allows and appends, and `granting` decides who gets which key.
//! - `verifying` checks and repairs, `commands` serves the user, and `report` describes it all.
//!
//! The puller knows a replica only by a stand-in id that no link has, so none of its frames can reach the replica.

mod commands;
mod granting;
mod paths;
mod reading;
mod report;
mod spacing;
mod verifying;
mod writing;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use self::commands::Waiting;
use self::paths::Comparison;
use self::reading::LogView;
use self::spacing::Spacing;
use self::verifying::Audit;
use self::writing::Outgoing;
use super::wants::Origin;
use super::{Folder, Miss, Phase, Turn};
use crate::backoff;
use crate::folders::contact::{Sighting, Urgency};
use crate::folders::entry::Content;
use crate::folders::event::Effect;
use crate::folders::frame::NamedPart;
use crate::folders::index::FolderPath;
use crate::folders::link_budget::Need;
use crate::folders::packed::PackedMap;
use crate::folders::replica::cipher::KeyId;
use crate::folders::replica::job::{Done, ReplicaJob, StoredPart, Task};
use crate::folders::replica::log::Keyring;
use crate::folders::replica::protocol::ReplicaError;
use crate::folders::replica::status::ReplicaMemo;
use crate::mesh::access::{FolderRole, ReplicaKeys};
use crate::mesh::record::REPLICAS;
use crate::mesh::{NodeId, Time};

/// The first and the longest wait after a failure.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(300));
/// The pause between two turns of a long comparison.
const BREATH: Duration = Duration::from_millis(1);

/// The id under which the puller knows a replica, and the reverse.
fn stand_in(id: &NodeId) -> NodeId {
    NodeId(id.0.map(|byte| !byte))
}

/// The replicas of a folder.
#[derive(Debug, Default)]
pub(in crate::folders) struct Replicas {
    all: BTreeMap<NodeId, Replica>,
    /// The stand-ins of those that can be asked for content now.
    sources: BTreeSet<NodeId>,
    /// Paths whose row or want has changed; none while there is no replica.
    touched: Option<PackedMap>,
}

impl Replicas {
    pub fn is_source(&self, peer: &NodeId) -> bool {
        self.sources.contains(peer)
    }

    pub fn sources(&self) -> impl Iterator<Item = NodeId> {
        self.sources.iter().copied()
    }

    /// The stand-ins of all replicas.
    pub fn stand_ins(&self) -> impl Iterator<Item = NodeId> {
        self.all.keys().map(stand_in)
    }

    /// The device that a holder is, or stands for.
    pub fn device(&self, holder: NodeId) -> NodeId {
        Some(stand_in(&holder)).filter(|id| self.all.contains_key(id)).unwrap_or(holder)
    }

    /// When a member last wrote to any of them, Unix milliseconds.
    pub fn heard_ms(&self, member: &NodeId) -> Option<u64> {
        self.all.values().filter_map(|replica| replica.memo.heard_ms.get(member).copied()).max()
    }

    /// The row or the want of a path has changed.
    pub fn touch(&mut self, path: &str) {
        if let Some(touched) = &mut self.touched {
            touched.insert(path, &[]);
        }
    }

    /// Compares all paths again.
    pub fn touch_all(&mut self) {
        self.all.values_mut().for_each(|replica| replica.comparison.sweep());
    }

    /// Reads the log of one replica, or of all, without delay.
    pub fn refresh(&mut self, which: Option<&NodeId>) {
        for replica in
            self.all.values_mut().filter(|replica| which.is_none_or(|id| *id == replica.id))
        {
            replica.is_stale = true;
            replica.reading.at = Time(0);
            replica.writing.at = Time(0);
        }
    }

    /// The user waits, so busy files are uploaded at once.
    pub fn hurry(&mut self) {
        for replica in self.all.values_mut() {
            replica.spacing.release().for_each(|path| replica.comparison.touch(&path));
        }
    }

    fn is_touched(&self) -> bool {
        self.touched.as_ref().is_some_and(|touched| !touched.is_empty())
    }
}

/// The failures of one kind of work.
#[derive(Debug, Default)]
struct Retry {
    error: Option<ReplicaError>,
    failures: u32,
    at: Time,
}

impl Retry {
    fn postpone(&mut self, now: Time) {
        self.at = now + backoff::after(RETRY.0, self.failures, RETRY.1);
        self.failures = self.failures.saturating_add(1);
    }

    fn fail(&mut self, error: ReplicaError, now: Time) {
        self.error = Some(error);
        self.postpone(now);
    }
}

/// What a running job is for.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Purpose {
    Read,
    Append,
    Upload { is_large: bool, paths: Vec<FolderPath> },
    Audit,
    History,
    Fetch(u64),
}

/// One replica, as this node knows it.
#[derive(Debug)]
struct Replica {
    id: NodeId,
    listed: ReplicaKeys,
    memo: ReplicaMemo,
    keyring: Arc<Keyring>,
    is_reachable: bool,
    is_older: bool,
    is_linked: bool,
    /// Whether the log may have records that no job has asked for.
    is_stale: bool,
    poll_at: Time,
    reading: Retry,
    writing: Retry,
    jobs: BTreeMap<u64, Purpose>,
    log: LogView,
    comparison: Comparison,
    outgoing: Outgoing,
    spacing: Spacing,
    /// The keys of the versions that running restores may fetch.
    listed_keys: BTreeMap<Content, KeyId>,
    audit: Option<Audit>,
    commands: Vec<Waiting>,
}

impl Replica {
    fn new(id: NodeId, listed: ReplicaKeys, memo: ReplicaMemo) -> Replica {
        Replica {
            id,
            listed,
            memo,
            keyring: Arc::default(),
            is_reachable: false,
            is_older: false,
            is_linked: false,
            is_stale: true,
            poll_at: Time(0),
            reading: Retry::default(),
            writing: Retry::default(),
            jobs: BTreeMap::new(),
            log: LogView::default(),
            comparison: Comparison::default(),
            outgoing: Outgoing::default(),
            spacing: Spacing::default(),
            listed_keys: BTreeMap::new(),
            audit: None,
            commands: Vec::new(),
        }
    }

    fn runs(&self, purpose: &Purpose) -> bool {
        self.jobs.values().any(|running| running == purpose)
    }

    fn uses_log(&self) -> bool {
        self.runs(&Purpose::Read) || self.runs(&Purpose::Append)
    }

    fn is_reading(&self) -> bool {
        self.is_stale || self.runs(&Purpose::Read)
    }

    fn cancel(&mut self, which: impl Fn(&Purpose) -> bool, turn: &mut Turn) {
        for (number, purpose) in std::mem::take(&mut self.jobs) {
            if which(&purpose) {
                turn.out.push(Effect::CancelReplicaJob(number));
                self.give_back(&purpose);
            } else {
                self.jobs.insert(number, purpose);
            }
        }
    }

    /// Plans the work of a job again.
    fn give_back(&mut self, purpose: &Purpose) {
        match purpose {
            Purpose::Read | Purpose::Append => self.is_stale = true,
            Purpose::Upload { paths, .. } => {
                for path in paths {
                    self.outgoing.uploading.remove(path);
                    self.comparison.touch(path);
                }
            }
            Purpose::Audit | Purpose::History | Purpose::Fetch(_) => {}
        }
    }

    /// Forgets what the log has said, and reads it again. The keys stay.
    fn restart(&mut self, turn: &mut Turn) {
        self.cancel(|purpose| !matches!(purpose, Purpose::History | Purpose::Fetch(_)), turn);
        Arc::make_mut(&mut self.keyring).rewind();
        self.log = LogView::default();
        self.comparison = Comparison::default();
        self.outgoing = Outgoing::default();
        self.is_stale = true;
    }
}

impl Folder {
    /// Runs a function on a replica and the rest of the folder.
    fn on_replica<T>(
        &mut self,
        id: &NodeId,
        run: impl FnOnce(&mut Folder, &mut Replica) -> T,
    ) -> Option<T> {
        let mut replica = self.replicas.all.remove(id)?;
        let result = run(self, &mut replica);
        self.replicas.all.insert(*id, replica);
        Some(result)
    }

    fn on_replicas(&mut self, mut run: impl FnMut(&mut Folder, &mut Replica)) {
        for id in Vec::from_iter(self.replicas.all.keys().copied()) {
            self.on_replica(&id, &mut run);
        }
    }

    fn writes_replicas(&self) -> bool {
        self.key.writes() && self.own_role == FolderRole::Write
    }

    /// Follows the member list and the graph.
    pub(super) fn follow_replicas(&mut self, turn: &mut Turn) {
        let own = self.access.replicas().filter(|(folder, id, _)| {
            *folder == self.id.0 && self.access.permits(id) && self.own_role != FolderRole::Excluded
        });
        let listed = BTreeMap::from_iter(own.map(|(_, id, keys)| (id, keys)));
        self.on_replicas(|folder, replica| {
            if listed.get(&replica.id) != Some(&replica.listed) {
                folder.stop_replica(replica, turn);
                // What it has confirmed says nothing about a new recovery code.
                folder
                    .state
                    .replicas
                    .insert(replica.id, ReplicaMemo { backlog: None, ..replica.memo.clone() });
                folder.state_changed(turn.now);
            }
        });
        self.replicas.all.retain(|id, replica| listed.get(id) == Some(&replica.listed));
        self.replicas.touched =
            (!listed.is_empty()).then(|| self.replicas.touched.take().unwrap_or_default());
        for (id, keys) in listed {
            self.replicas.all.entry(id).or_insert_with(|| {
                let new = || ReplicaMemo { scrubbed_ms: turn.unix_ms, ..ReplicaMemo::default() };
                Replica::new(id, keys, self.state.replicas.get(&id).cloned().unwrap_or_else(new))
            });
        }
        self.on_replicas(|folder, replica| {
            let is_reachable = Sighting::of(turn.graph, &replica.id).is_some();
            if !std::mem::replace(&mut replica.is_reachable, is_reachable) && is_reachable {
                replica.is_stale = true;
                replica.reading.at = turn.now;
            }
            replica.is_older =
                turn.graph.node(&replica.id).is_some_and(|node| !node.card.speaks(REPLICAS));
            if folder.access.is_code_exposed(&folder.id.0, &replica.id) {
                replica.cancel(|purpose| matches!(purpose, Purpose::Upload { .. }), turn);
            }
            replica.outgoing.has_granted = false;
            if replica.log.signers.iter().any(|(id, trusted)| folder.trusts_signer(id) != *trusted)
            {
                folder.disconnect(replica, turn);
                replica.restart(turn);
            }
        });
    }

    /// Does everything that is due.
    pub(super) fn tend_replicas(&mut self, turn: &mut Turn) {
        let touched = self.replicas.touched.as_mut().map(std::mem::take).unwrap_or_default();
        self.on_replicas(|folder, replica| {
            if replica.log.was_read {
                touched.iter_from("").for_each(|item| replica.comparison.touch(&item.path()));
            }
            let is_linked = turn.peers.get(&replica.id).is_some_and(|peer| peer.replicas)
                && !folder.access.is_held(&replica.id);
            if replica.is_linked && !is_linked {
                folder.disconnect(replica, turn);
            }
            replica.is_stale |= is_linked && !replica.is_linked;
            replica.is_linked = is_linked;
            replica
                .spacing
                .take_due(turn.now)
                .iter()
                .for_each(|path| replica.comparison.touch(path));
            if folder.jobs.is_empty() {
                replica.listed_keys.clear();
            }
            folder.compare_paths(replica, turn);
            folder.serve_commands(replica, turn);
            if folder.is_ready(replica) {
                folder.take_changes(replica, turn);
                folder.follow_confirmations(replica, turn);
                folder.write_replica(replica, turn);
                folder.audit(replica, turn);
            }
            folder.read_log(replica, turn);
        });
    }

    /// Whether the log was read on the present link, and all paths are compared with it.
    fn is_ready(&self, replica: &Replica) -> bool {
        self.replicas.is_source(&stand_in(&replica.id))
            && replica.log.is_at_end
            && replica.comparison.is_done()
    }

    fn connect(&mut self, replica: &Replica, turn: &mut Turn) {
        let source = stand_in(&replica.id);
        if self.replicas.sources.insert(source) {
            turn.requests.allow_bundles(source, false);
            self.state_changed(turn.now);
            for (_, want) in self.wants.iter_mut().filter(|(_, want)| want.origin == Origin::Revert)
            {
                want.add_holder(source);
            }
        }
    }

    /// Ends all jobs, and the wants that only this replica could deliver.
    fn disconnect(&mut self, replica: &mut Replica, turn: &mut Turn) {
        replica.cancel(|_| true, turn);
        replica.plan_uploads_again();
        replica.is_linked = false;
        let source = stand_in(&replica.id);
        if self.replicas.sources.remove(&source) {
            for part in turn.requests.take_folder(source, self.id, turn.out) {
                self.missed(&part, &source, Miss::Lacks);
            }
            self.state.replicas.insert(replica.id, self.memo_of(replica));
            self.end_conversation(&source, turn);
            self.restart_gathering(turn.now);
        }
    }

    fn stop_replica(&mut self, replica: &mut Replica, turn: &mut Turn) {
        replica.refuse_commands("the folder has stopped syncing with it", turn);
        self.disconnect(replica, turn);
    }

    pub(super) fn halt_replicas(&mut self, turn: &mut Turn) {
        self.on_replicas(|folder, replica| folder.stop_replica(replica, turn));
    }

    /// The link to a peer is down, or was replaced.
    pub(super) fn replica_unlinked(&mut self, peer: &NodeId, turn: &mut Turn) {
        self.on_replica(peer, |folder, replica| folder.disconnect(replica, turn));
    }

    fn start(&self, replica: &mut Replica, purpose: Purpose, task: Task, turn: &mut Turn) -> u64 {
        let number = turn.next_number();
        replica.jobs.insert(number, purpose);
        turn.out.push(Effect::ReplicaJob(Box::new(ReplicaJob {
            number,
            replica: replica.id,
            key: self.key,
            task,
            name: self.name.clone(),
            listed: replica.listed,
            keyring: replica.keyring.clone(),
        })));
        number
    }

    /// Turns a request of the puller to a stand-in into a job.
    pub fn fetch_from_replica(
        &mut self,
        request: (NodeId, u64),
        parts: &[NamedPart],
        turn: &mut Turn,
    ) {
        self.on_replica(&stand_in(&request.0), |folder, replica| {
            let stored = |(_, content, part): &NamedPart| StoredPart {
                key: replica
                    .log
                    .ledger
                    .key_of(content)
                    .or(replica.listed_keys.get(content).copied())
                    .unwrap_or_default(),
                content: *content,
                part: *part,
            };
            let task = Task::Fetch { request, parts: parts.iter().map(stored).collect() };
            folder.start(replica, Purpose::Fetch(request.1), task, turn);
        });
    }

    /// The puller has given up a request.
    pub fn cancel_fetch(&mut self, (source, request): (NodeId, u64), turn: &mut Turn) {
        if let Some(replica) = self.replicas.all.get_mut(&stand_in(&source)) {
            replica.cancel(|purpose| *purpose == Purpose::Fetch(request), turn);
        }
    }

    /// Asks a source for its versions. Returns the number of the query; none if it cannot be asked now.
    pub(super) fn ask_replica(
        &mut self,
        source: &NodeId,
        path: &FolderPath,
        turn: &mut Turn,
    ) -> Option<u64> {
        let id = self.replicas.is_source(source).then(|| stand_in(source))?;
        self.on_replica(&id, |folder, replica| {
            folder.start(replica, Purpose::History, Task::History(path.clone(), turn.unix_ms), turn)
        })
    }

    /// A job has ended. If it was a fetch, returns the puller's request.
    pub fn replica_job_ended(
        &mut self,
        id: &NodeId,
        number: u64,
        result: Result<Done, ReplicaError>,
        turn: &mut Turn,
    ) -> Option<(NodeId, u64)> {
        self.on_replica(id, |folder, replica| {
            match (replica.jobs.remove(&number)?, result) {
                (Purpose::Fetch(request), _) => return Some((stand_in(id), request)),
                (Purpose::History, result) => folder.history_listed(replica, number, result, turn),
                (Purpose::Read, Err(error)) => folder.read_failed(replica, error, turn),
                (purpose, Err(error)) => replica.write_failed(&purpose, error, turn),
                (purpose, Ok(Done::Log(page))) => {
                    if purpose == Purpose::Append {
                        replica.appended(turn);
                    }
                    folder.log_read(replica, *page, turn);
                }
                (Purpose::Upload { paths, .. }, Ok(Done::Uploaded(results))) => {
                    folder.uploaded(replica, paths, results, turn)
                }
                (_, Ok(done)) => folder.audited(replica, done, turn),
            }
            None
        })?
    }

    /// Whether something must pass between this node and a replica now.
    fn has_business(&self, replica: &Replica, now: Time) -> bool {
        let uploads = self.writes_replicas()
            && replica.writing.at <= now
            && !self.is_locked(replica)
            && (replica.audit.is_some()
                || self.obstacle(replica).is_none()
                    && (replica.comparison.has_uploads() || !replica.outgoing.ready.is_empty()));
        let is_due = replica.is_stale
            || replica.comparison.incoming() > 0
            || !replica.commands.is_empty()
            || uploads;
        self.phase == Phase::Running && !replica.is_older && replica.reading.at <= now && is_due
    }

    /// The replicas to which a link is needed.
    pub(super) fn replica_demands(&self, now: Time) -> impl Iterator<Item = (NodeId, Urgency)> {
        let due = self
            .replicas
            .all
            .values()
            .filter(move |replica| replica.is_reachable && self.has_business(replica, now));
        due.map(|replica| (replica.id, Urgency::Change))
    }

    /// How much the link to a peer is needed, if it is a replica.
    pub(super) fn replica_need(&self, peer: &NodeId, now: Time) -> Option<Need> {
        let replica = self.replicas.all.get(peer)?;
        let is_busy =
            !replica.jobs.is_empty() || self.has_business(replica, now) || self.wants.len() > 0;
        Some(match is_busy {
            _ if !self.jobs.is_empty() || !replica.commands.is_empty() => Need::Job,
            true => Need::Sync,
            false => Need::Nothing,
        })
    }

    pub(super) fn next_for_replicas(&self, now: Time) -> Option<Time> {
        let times = self.replicas.all.values().flat_map(|replica| {
            let compares = self.replicas.is_touched()
                || replica.log.is_at_end && !replica.comparison.is_done();
            let waits = [
                replica.poll_at,
                replica.reading.at,
                replica.writing.at,
                replica.outgoing.skipped.at,
                replica.outgoing.grants_at,
            ];
            let deadlines = replica
                .commands
                .iter()
                .map(|waiting| waiting.until)
                .chain(replica.spacing.next_due());
            waits.into_iter().chain(deadlines).chain(compares.then(|| now + BREATH))
        });
        times.filter(|at| *at > now).min()
    }
}
