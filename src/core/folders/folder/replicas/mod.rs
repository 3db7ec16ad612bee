//! Keeps a folder in sync with its encrypted replicas.
//!
//! - `reading` follows a replica's log, and `paths` compares it with the index.
//! - `recording` compares its attributes with those on this disk.
//! - `writing` uploads and appends, and `granting` decides who gets which key.
//! - `verifying` checks and repairs, `commands` serves the user, and `report` describes it all.
//!
//! The puller knows a replica as a [`Holder::Replica`], so none of its frames can reach the
//! replica.

mod commands;
mod granting;
mod paths;
mod reading;
mod recording;
mod references;
mod renames;
mod report;

mod verifying;
mod writing;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kith_base::backoff;
use kith_mesh::access::{FolderRole, ReplicaKeys};
use kith_mesh::{NodeId, Time};

use self::commands::Waiting;
pub(super) use self::paths::Change;
use self::paths::Comparison;
pub(super) use self::reading::Confirmation;
use self::reading::LogView;
use self::recording::Recording;
use self::references::References;
use self::verifying::Audit;
use self::writing::Outgoing;
use super::removals::Acceptances;
use super::{FolderView, Phase, Turn};
use crate::Holder;
use crate::contact::{Sighting, Urgency};
use crate::copies::{SHORT_DIGEST, Summary};
use crate::entry::{Content, Entry};
use crate::event::Effect;
use crate::frame::NamedPart;
use crate::index::FolderPath;
use crate::link_budget::Need;
use crate::pacing::{Budget, Pacing};
use crate::packed::PackedMap;
use crate::replica::cipher::KeyId;
use crate::replica::disk::{Disk, Disks};
use crate::replica::job::{Done, ReplicaHistory, ReplicaJob, StoredPart, Task};
use crate::replica::log::Keyring;
use crate::replica::protocol::ReplicaError;
use crate::replica::status::ReplicaMemo;
use crate::state::MemberRecord;

/// The first and the longest wait after a failure.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(300));
/// The pause between two turns of a long comparison.
const BREATH: Duration = Duration::from_millis(1);

/// What a replica needs from its folder, which it can only read.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Its memo has changed.
    Save,
    /// It can be asked for content.
    Connected,
    /// It cannot any more.
    Disconnected,
    /// It does not offer the wanted entry of a path any more.
    Withdraw(FolderPath),
    /// It has the deletion of a path that is left out here.
    Deleted(FolderPath, Entry),
    /// An unfinished upload has repeated the first file at the second path.
    HalfMove(FolderPath, FolderPath),
    /// A file could not be read for an upload.
    Look(FolderPath),
    /// Its log names a member that may change the folder.
    Writer(NodeId),
    /// Its log tells this about a member that is out of reach.
    Heard(NodeId, MemberRecord),
    /// Such a member has the same index as this device.
    Equal(NodeId),
    /// These changes of removed devices are not suspect.
    Accept(Acceptances),
    /// A page of its log was read, and whether nothing hints at further records.
    Read(Summary, bool),
}

#[derive(Debug, Default)]
pub(crate) struct Replicas {
    all: BTreeMap<NodeId, Replica>,
    /// Those that are directories of this device. The member list has the others.
    pub disks: Disks,
    /// Paths whose row or want has changed; none while there is no replica.
    touched: Option<PackedMap>,
}

impl Replicas {
    pub fn ids(&self) -> Vec<NodeId> {
        self.all.keys().copied().collect()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (NodeId, &Replica)> {
        self.all.iter().map(|(id, replica)| (*id, replica))
    }

    pub(super) fn get(&self, id: &NodeId) -> Option<&Replica> {
        self.all.get(id)
    }

    pub(super) fn get_mut(&mut self, id: &NodeId) -> Option<&mut Replica> {
        self.all.get_mut(id)
    }

    /// Whether a replica can be asked for content now.
    pub fn is_source(&self, id: &NodeId) -> bool {
        self.all.get(id).is_some_and(|replica| replica.is_source)
    }

    pub fn sources(&self) -> impl Iterator<Item = Holder> {
        self.all.keys().filter(|id| self.is_source(id)).copied().map(Holder::Replica)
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

    /// Takes the paths whose row or want has changed.
    pub(super) fn take_touched(&mut self) -> PackedMap {
        self.touched.as_mut().map(std::mem::take).unwrap_or_default()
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
            let old = std::mem::replace(&mut replica.pacing, Pacing::new(Budget::REPLICA));
            old.waiting().for_each(|path| replica.comparison.touch(path));
        }
    }

    pub fn are_pacing(&self) -> bool {
        self.all.values().any(|replica| replica.pacing.is_active())
    }

    /// The next version of a busy file is uploaded at once.
    pub fn release(&mut self, path: &str, now: Time) {
        self.all.values_mut().for_each(|replica| replica.pacing.release(path, now));
    }

    /// The replicas that were taken away, or given other keys.
    pub(super) fn outdated(&self, folder: &FolderView) -> Vec<NodeId> {
        let listed = BTreeMap::from_iter(listed(folder, &self.disks));
        let outdated = self.all.values().filter(|one| listed.get(&one.id) != Some(&one.listed));
        outdated.map(|replica| replica.id).collect()
    }

    /// Removes a replica that has stopped. Returns what is remembered of it.
    pub(super) fn remove(&mut self, id: &NodeId) -> Option<ReplicaMemo> {
        // What it has confirmed says nothing about a new recovery code.
        self.all.remove(id).map(|replica| ReplicaMemo { backlog: None, ..replica.memo })
    }

    /// Adds the replicas that are new.
    pub(super) fn add_listed(&mut self, folder: &FolderView, unix_ms: u64) {
        for (id, keys) in listed(folder, &self.disks) {
            self.all.entry(id).or_insert_with(|| {
                let new = || ReplicaMemo { scrubbed_ms: unix_ms, ..ReplicaMemo::default() };
                Replica::new(id, keys, folder.state.replicas.get(&id).cloned().unwrap_or_else(new))
            });
        }
        self.touched = (!self.all.is_empty()).then(|| self.take_touched());
    }

    /// The puller has given up a request.
    pub fn cancel_fetch(&mut self, id: &NodeId, request: u64, turn: &mut Turn) {
        if let Some(replica) = self.all.get_mut(id) {
            replica.cancel(|purpose| *purpose == Purpose::Fetch(request), turn);
        }
    }

    /// Asks a replica for its versions. Returns the number of the query; none if it cannot be asked
    /// now.
    pub(super) fn ask_history(
        &mut self,
        id: &NodeId,
        path: &FolderPath,
        folder: &FolderView,
        turn: &mut Turn,
    ) -> Option<u64> {
        let replica = self.all.get_mut(id).filter(|replica| replica.is_source)?;
        let task = Task::History(path.clone(), turn.unix_ms);
        Some(replica.start(folder, Purpose::History, task, turn))
    }

    /// The replicas to which a link is needed.
    pub(super) fn demands(&self, folder: &FolderView, now: Time) -> Vec<(NodeId, Urgency)> {
        let remote = self.all.values().filter(|one| one.disk.is_none());
        let due = remote.filter(|one| one.is_reachable && one.has_business(folder, now));
        due.map(|replica| (replica.id, Urgency::Change)).collect()
    }

    /// How much the link to a peer is needed, if it is a replica.
    pub(super) fn need(
        &self,
        peer: &NodeId,
        is_restoring: bool,
        folder: &FolderView,
        now: Time,
    ) -> Option<Need> {
        let replica = self.all.get(peer)?;
        let is_busy =
            !replica.jobs.is_empty() || replica.has_business(folder, now) || folder.wants.len() > 0;
        Some(match is_busy {
            _ if is_restoring || !replica.commands.is_empty() => Need::Job,
            true => Need::Sync,
            false => Need::Nothing,
        })
    }

    pub(super) fn next_wake(&self, now: Time) -> Option<Time> {
        let times = self.all.values().flat_map(|replica| {
            let compares =
                self.is_touched() || replica.log.is_at_end && !replica.comparison.is_done();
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
                .chain(replica.pacing.next_due());
            waits.into_iter().chain(deadlines).chain(compares.then(|| now + BREATH))
        });
        times.filter(|at| *at > now).min()
    }

    fn is_touched(&self) -> bool {
        self.touched.as_ref().is_some_and(|touched| !touched.is_empty())
    }
}

/// The replicas that the member list gives a folder, and its disks.
fn listed(folder: &FolderView, disks: &Disks) -> impl Iterator<Item = (NodeId, ReplicaKeys)> {
    let all = folder.access.replicas();
    let remote = all.filter(|(of, id, _)| *of == folder.id.0 && folder.access.permits(id));
    let disks = disks.iter().map(|(id, disk)| (*id, disk.keys));
    let own = remote.map(|(_, id, keys)| (id, keys)).chain(disks);
    own.filter(|_| folder.own_role != FolderRole::Excluded)
}

/// A job that has ended, and that the folder has waited for.
pub(super) enum Delivery {
    /// The puller's request with this number.
    Fetch(u64),
    /// None if it has failed.
    History(Option<Box<ReplicaHistory>>),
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
pub(super) struct Replica {
    id: NodeId,
    listed: ReplicaKeys,
    /// Present if it is a directory of this device, which is linked while it is attached.
    disk: Option<Disk>,
    memo: ReplicaMemo,
    keyring: Arc<Keyring>,
    is_reachable: bool,
    is_linked: bool,
    /// Whether its log was read on the present link, so that it can be asked for content.
    is_source: bool,
    /// Whether the log may have records that no job has asked for.
    is_stale: bool,
    poll_at: Time,
    /// When the last job that reads the log began, Unix milliseconds.
    asked_ms: u64,
    reading: Retry,
    writing: Retry,
    jobs: BTreeMap<u64, Purpose>,
    log: LogView,
    comparison: Comparison,
    recording: Recording,
    /// Whether this device is to become the recorder of attributes, whoever is that now.
    takes_over: bool,
    outgoing: Outgoing,
    pacing: Pacing,
    references: References,
    /// The keys of the versions that running restores may fetch.
    listed_keys: BTreeMap<Content, KeyId>,
    audit: Option<Audit>,
    commands: Vec<Waiting>,
    actions: Vec<Action>,
}

impl Replica {
    fn new(id: NodeId, listed: ReplicaKeys, memo: ReplicaMemo) -> Replica {
        Replica {
            id,
            listed,
            disk: None,
            memo,
            keyring: Arc::default(),
            is_reachable: false,
            is_linked: false,
            is_source: false,
            is_stale: true,
            poll_at: Time(0),
            asked_ms: 0,
            reading: Retry::default(),
            writing: Retry::default(),
            jobs: BTreeMap::new(),
            log: LogView::default(),
            comparison: Comparison::default(),
            recording: Recording::default(),
            takes_over: false,
            outgoing: Outgoing::default(),
            pacing: Pacing::new(Budget::REPLICA),
            references: References::default(),
            listed_keys: BTreeMap::new(),
            audit: None,
            commands: Vec::new(),
            actions: Vec::new(),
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
    pub fn restart(&mut self, turn: &mut Turn) {
        self.cancel(|purpose| !matches!(purpose, Purpose::History | Purpose::Fetch(_)), turn);
        Arc::make_mut(&mut self.keyring).rewind();
        self.log = LogView::default();
        self.comparison = Comparison::default();
        self.recording = Recording::default();
        self.outgoing = Outgoing::default();
        self.is_stale = true;
    }

    pub fn take_actions(&mut self) -> Vec<Action> {
        std::mem::take(&mut self.actions)
    }

    /// Follows a disk that has come, gone or been elsewhere.
    pub fn follow_disk(&mut self, disk: Disk, turn: &mut Turn) {
        let attachment = disk.attachment;
        if self.disk.replace(disk).is_none_or(|old| old.attachment != attachment) {
            self.disconnect(turn);
            // What has failed when it was pulled out says nothing about it now.
            self.reading = Retry::default();
            self.writing = Retry::default();
            self.outgoing.skipped.at = turn.now;
        }
    }

    /// Whether it is a disk, and not attached.
    pub fn is_away(&self) -> bool {
        self.disk.as_ref().is_some_and(|disk| disk.attachment.is_none())
    }

    /// Follows the graph and the member list. Returns whether its log must be read again, because
    /// it has records of a device that has gained or lost trust.
    pub fn follow_network(&mut self, folder: &FolderView, turn: &mut Turn) -> bool {
        let is_reachable = match &self.disk {
            Some(disk) => disk.attachment.is_some(),
            None => Sighting::of(turn.graph, &self.id).is_some(),
        };
        if !std::mem::replace(&mut self.is_reachable, is_reachable) && is_reachable {
            self.is_stale = true;
            self.reading.at = turn.now;
        }
        if self.is_code_exposed(folder) {
            self.cancel(|purpose| matches!(purpose, Purpose::Upload { .. }), turn);
        }
        self.outgoing.has_granted = false;
        self.log.signers.iter().any(|(id, trusted)| folder.trusts_signer(id) != *trusted)
    }

    /// Follows the link, the changed paths and the time.
    pub fn catch_up(
        &mut self,
        touched: &PackedMap,
        is_restoring: bool,
        folder: &FolderView,
        turn: &mut Turn,
    ) {
        if self.log.was_read {
            touched.iter_from("").for_each(|item| self.comparison.touch(&item.path()));
        }
        let is_linked = match &self.disk {
            Some(disk) => disk.attachment.is_some(),
            None => turn.peers.contains(&self.id) && !folder.access.is_held(&self.id),
        };
        if self.is_linked && !is_linked {
            self.disconnect(turn);
        }
        self.is_stale |= is_linked && !self.is_linked;
        self.is_linked = is_linked;
        self.pacing.take_due(turn.now).iter().for_each(|(path, _)| self.comparison.touch(path));
        if !is_restoring {
            self.listed_keys.clear();
        }
    }

    /// Whether the log was read on the present link, and all paths are compared with it.
    pub fn is_ready(&self) -> bool {
        self.is_source && self.log.is_at_end && self.comparison.is_done()
    }

    fn connect(&mut self) {
        if !std::mem::replace(&mut self.is_source, true) {
            self.actions.push(Action::Connected);
        }
    }

    /// Ends all jobs.
    pub fn disconnect(&mut self, turn: &mut Turn) {
        self.cancel(|_| true, turn);
        self.plan_uploads_again();
        self.is_linked = false;
        if std::mem::take(&mut self.is_source) {
            self.actions.push(Action::Disconnected);
        }
    }

    pub fn stop(&mut self, turn: &mut Turn) {
        self.refuse_commands("the folder has stopped syncing with it", turn);
        self.disconnect(turn);
    }

    /// Turns a request of the puller into a job.
    pub fn fetch(
        &mut self,
        request: u64,
        parts: &[NamedPart],
        folder: &FolderView,
        turn: &mut Turn,
    ) {
        let stored = |(_, content, part): &NamedPart| {
            let key = self.log.ledger.key_of(content).or(self.listed_keys.get(content).copied());
            StoredPart { key: key.unwrap_or_default(), content: *content, part: *part }
        };
        let task = Task::Fetch { request, parts: parts.iter().map(stored).collect() };
        self.start(folder, Purpose::Fetch(request), task, turn);
    }

    pub fn job_ended(
        &mut self,
        number: u64,
        result: Result<Done, ReplicaError>,
        folder: &FolderView,
        turn: &mut Turn,
    ) -> Option<Delivery> {
        match (self.jobs.remove(&number)?, result) {
            (Purpose::Fetch(request), _) => return Some(Delivery::Fetch(request)),
            (Purpose::History, Ok(Done::History(all))) => {
                return Some(Delivery::History(Some(all)));
            }
            (Purpose::History, _) => return Some(Delivery::History(None)),
            (Purpose::Read, Err(error)) => self.read_failed(folder, error, turn),
            (purpose, Err(error)) => self.write_failed(&purpose, error, turn),
            (purpose, Ok(Done::Log(page))) => {
                if purpose == Purpose::Append {
                    self.appended(turn);
                }
                let mark = page.summary.head.next;
                let is_latest = !self.is_stale;
                self.log_read(folder, *page, turn);
                let is_known =
                    self.log.is_at_end && self.log.doubt().is_none() && !self.is_locked(folder);
                let digest = is_known.then(|| self.log.ledger.digest() & SHORT_DIGEST);
                let summary =
                    Summary { mark, digest, heard_ms: turn.unix_ms, ..Summary::default() };
                self.actions.push(Action::Read(summary, is_latest));
            }
            (Purpose::Upload { paths, .. }, Ok(Done::Uploaded(results))) => {
                self.uploaded(folder, paths, results)
            }
            (_, Ok(done)) => self.audited(folder, done, turn),
        }
        None
    }

    fn start(&mut self, folder: &FolderView, purpose: Purpose, task: Task, turn: &mut Turn) -> u64 {
        let number = turn.next_number();
        if matches!(purpose, Purpose::Read | Purpose::Append) {
            self.asked_ms = turn.unix_ms;
        }
        self.jobs.insert(number, purpose);
        turn.out.push(Effect::ReplicaJob(Box::new(ReplicaJob {
            number,
            replica: self.id,
            key: *folder.key,
            task,
            name: folder.name.to_owned(),
            listed: self.listed,
            keyring: self.keyring.clone(),
        })));
        number
    }

    /// Whether something must pass between this node and a replica now.
    fn has_business(&self, folder: &FolderView, now: Time) -> bool {
        let uploads = folder.writes()
            && self.writing.at <= now
            && !self.is_locked(folder)
            && (self.audit.is_some()
                || self.obstacle(folder).is_none()
                    && (self.comparison.has_uploads()
                        || !self.outgoing.ready.is_empty()
                        || self.has_attributes_due(folder)));
        let is_due =
            self.is_stale || self.comparison.incoming() > 0 || !self.commands.is_empty() || uploads;
        *folder.phase == Phase::Running && self.reading.at <= now && is_due
    }
}
