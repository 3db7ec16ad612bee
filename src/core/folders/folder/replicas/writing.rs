//! Uploads content to a replica, and then appends the records that name it.
//!
//! History expires only below the base of the log. A checkpoint raises the base: it begins with a key record, and repeats
//! every state from before that. The states come from the log and never from the index, which may exclude paths.

use std::collections::BTreeMap;

use kith_base::wire::bounded::Text;
use kith_mesh::Time;

use super::paths::{LARGE_BYTES, Step};
use super::{Action, Confirmation, Purpose, Replica, Retry};
use crate::event::FileState;
use crate::folder::{FolderView, Turn};
use crate::index::FolderPath;
use crate::packed::PackedMap;
use crate::replica::cipher::KeyId;
use crate::replica::encode;
use crate::replica::job::{Draft, Skipped, Task};
use crate::replica::ledger::Slot;
use crate::replica::protocol::{Denial, ReplicaError};
use crate::replica::record::{
    AttributeChange, CHANGES_BYTES, Condition, ITEMS_MAX, PathChange, StoredEntry,
};

/// Maximum number of paths in one upload.
const BATCH_MAX: usize = 1_024;
/// Number of uploads of small files at a time. One sends while the other waits for an answer.
const BATCHES_MAX: usize = 2;
/// The same for a disk, and the size of its uploads. A record follows each, and its syncs take as
/// long as several megabytes.
const DISK_BATCHES: (usize, u64) = (3, 48 << 20);

/// A state on its way to the replica.
#[derive(Debug)]
pub(super) struct Pending {
    stored: StoredEntry,
    /// The slot that it was compared with. It is void once that has changed.
    replaces: Option<Slot>,
    /// Whether it comes from the index, and not from the log.
    is_own: bool,
}

/// A checkpoint under way.
#[derive(Debug)]
pub(super) struct Checkpoint {
    /// The base that it will set.
    base: u64,
    /// All states up to this path are repeated.
    repeated: FolderPath,
    /// The first path whose attributes are not; none once all are.
    attributes_from: Option<FolderPath>,
}

/// What is on its way to a replica.
#[derive(Debug, Default)]
pub(super) struct Outgoing {
    pub uploading: BTreeMap<FolderPath, Pending>,
    /// States whose content is there.
    pub ready: BTreeMap<FolderPath, Pending>,
    pub checkpoint: Option<Checkpoint>,
    /// What the checkpoint is once the running append has succeeded, and whether that append brings a new key.
    appending: (Option<Checkpoint>, bool),
    /// The files that could not be uploaded, and when they are tried again.
    pub unreadable: PackedMap,
    pub unfitting: PackedMap,
    pub skipped: Retry,
    /// Whether the current key record is known to suit the member list.
    pub has_granted: bool,
    /// The earliest time for the next key record that no command asks for.
    pub grants_at: Time,
    pub needs_new_key: bool,
    pub needs_checkpoint: bool,
}

impl Outgoing {
    pub fn forget_skipped(&mut self, path: &str) {
        self.unreadable.remove(path);
        self.unfitting.remove(path);
    }

    /// Plans to repeat a state with another condition.
    pub fn amend(&mut self, path: FolderPath, slot: Slot, condition: Condition) {
        let stored = StoredEntry { condition, ..slot.stored.clone() };
        self.ready.insert(path, Pending { stored, replaces: Some(slot), is_own: false });
    }
}

/// The changes of one record.
#[derive(Debug, Default)]
struct Changes {
    list: Vec<PathChange>,
    bytes: usize,
}

impl Changes {
    fn is_full(&self) -> bool {
        self.list.len() >= ITEMS_MAX || self.bytes >= CHANGES_BYTES
    }

    fn push(&mut self, path: &str, stored: StoredEntry) {
        let change = (Text::first_of(path), stored);
        self.bytes += encode(&change).len();
        self.list.push(change);
    }
}

impl Replica {
    pub(super) fn appended(&mut self, turn: &mut Turn) {
        let (checkpoint, has_new_key) = std::mem::take(&mut self.outgoing.appending);
        self.outgoing.needs_checkpoint &= checkpoint.is_none();
        self.outgoing.checkpoint = checkpoint;
        self.writing = Retry::default();
        if has_new_key {
            self.outgoing.needs_new_key = false;
            self.rekeyed(turn);
        }
    }

    pub(super) fn write_failed(&mut self, purpose: &Purpose, error: ReplicaError, turn: &mut Turn) {
        self.give_back(purpose);
        if error == Denial::Outdated.into() {
            // The next record that is read ends this wait. A replica that has none must not keep this node busy.
            self.outgoing.grants_at = turn.now;
            self.writing.postpone(turn.now);
        } else {
            self.fail_commands(&error, turn);
            self.writing.fail(error, turn.now);
        }
    }

    /// Ends the pause after a failure. Only the next attempt says whether its cause is still there.
    pub(super) fn write_again(&mut self) {
        self.writing = Retry::default();
        let unfitting = std::mem::take(&mut self.outgoing.unfitting);
        unfitting.iter_from("").for_each(|item| self.comparison.touch(&item.path()));
    }

    /// By the next link, the rows may be outdated, and the replica may have lost content that no record names.
    pub(super) fn plan_uploads_again(&mut self) {
        self.outgoing.ready.retain(|path, pending| {
            self.comparison.touch(path);
            !pending.is_own
        });
    }

    /// Whether something is still to be written that can be.
    pub(super) fn is_writing(&self) -> bool {
        let Outgoing { uploading, ready, checkpoint, .. } = &self.outgoing;
        self.comparison.has_uploads()
            || !uploading.is_empty()
            || !ready.is_empty()
            || checkpoint.is_some()
            || self.needs_checkpoint()
            || self.uses_log()
    }

    pub fn write_replica(&mut self, folder: &FolderView, turn: &mut Turn) {
        if !folder.writes()
            || turn.now < self.writing.at
            || self.obstacle(folder).is_some()
            || !self.grant_keys(folder, turn)
        {
            return;
        }
        // New ignore rules may cover what is queued.
        if folder.wants.awaits_rules() {
            return;
        }
        let Outgoing { unreadable, unfitting, skipped, .. } = &mut self.outgoing;
        if unreadable.is_empty() && unfitting.is_empty() {
            *skipped = Retry::default();
        } else if skipped.at <= turn.now {
            skipped.postpone(turn.now);
            unreadable
                .iter_from("")
                .chain(unfitting.iter_from(""))
                .for_each(|item| self.comparison.touch(&item.path()));
        }
        let (batches, bytes_max) =
            if self.disk.is_some() { DISK_BATCHES } else { (BATCHES_MAX, LARGE_BYTES) };
        for (large, most) in [(false, batches), (true, 1)] {
            let is_alike = |purpose: &&Purpose| matches!(purpose, Purpose::Upload { is_large, .. } if *is_large == large);
            while self.jobs.values().filter(is_alike).count() < most
                && self.outgoing.ready.len() < ITEMS_MAX
                && self.upload(folder, (large, bytes_max), turn)
            {}
        }
        if !self.uses_log() && !self.is_stale {
            self.append_changes(folder, turn);
        }
    }

    /// Takes a batch from a queue. Returns whether there was any.
    fn upload(
        &mut self,
        folder: &FolderView,
        (is_large, bytes_max): (bool, u64),
        turn: &mut Turn,
    ) -> bool {
        let mut paths = Vec::new();
        let mut files = Vec::new();
        let mut bytes = 0;
        while paths.len() < BATCH_MAX && bytes < bytes_max {
            let queue =
                if is_large { &mut self.comparison.large } else { &mut self.comparison.small };
            let Some(path) = queue.pop() else { break };
            let is_under_way = self.outgoing.uploading.contains_key(&path)
                || self.outgoing.ready.contains_key(&path);
            let (Step::Upload(row), false) = (self.step(folder, &path), is_under_way) else {
                continue;
            };
            if self.references.holds(folder.git(), &path, &row.entry.kind, |git| {
                self.comparison.lacks_objects(git, folder)
            }) {
                continue;
            }
            let stamp = row.stamp.filter(|_| row.kind().is_like(&row.entry.kind));
            let stored = StoredEntry {
                entry: row.entry,
                key: KeyId::default(),
                condition: Condition::Sound,
            };
            if let Some(content) = stored.content() {
                let known = self.log.ledger.key_of(&content);
                let is_edit = known.is_none() && self.log.ledger.get(&path).is_some();
                if is_edit && !self.pacing.admits(&path, content, turn.now) {
                    continue;
                }
                bytes += if known.is_none() { content.bytes } else { 0 };
                files.push((
                    FileState { folder: folder.id, path: path.clone(), content, stamp },
                    known,
                ));
            }
            let pending = Pending { stored, replaces: self.log.ledger.get(&path), is_own: true };
            self.outgoing.uploading.insert(path.clone(), pending);
            paths.push(path);
        }
        let has_any = !paths.is_empty();
        if files.is_empty() {
            self.uploaded(folder, paths, Vec::new());
        } else {
            self.start(folder, Purpose::Upload { is_large, paths }, Task::Upload(files), turn);
        }
        has_any
    }

    /// `results` has one item for each path with content.
    pub(super) fn uploaded(
        &mut self,
        folder: &FolderView,
        paths: Vec<FolderPath>,
        results: Vec<Result<KeyId, Skipped>>,
    ) {
        let outgoing = &mut self.outgoing;
        let mut results = results.into_iter();
        for path in paths {
            let Some(mut pending) = outgoing.uploading.remove(&path) else { continue };
            outgoing.forget_skipped(&path);
            match pending.stored.content().and_then(|_| results.next()).transpose() {
                Ok(key) => {
                    pending.stored.key = key.unwrap_or_default();
                    outgoing.ready.insert(path, pending);
                }
                Err(_)
                    if folder
                        .index
                        .get(&path)
                        .is_none_or(|row| row.entry != pending.stored.entry) =>
                {
                    self.comparison.touch(&path)
                }
                Err(Skipped::NoRoom) => _ = outgoing.unfitting.insert(&path, &[]),
                Err(Skipped::Unreadable) => {
                    outgoing.unreadable.insert(&path, &[]);
                    self.actions.push(Action::Look(path));
                }
            }
        }
    }

    fn append_changes(&mut self, folder: &FolderView, turn: &mut Turn) {
        let Some(position) = self.log.position else { return };
        let has_more = !self.outgoing.ready.is_empty() || self.outgoing.checkpoint.is_some();
        let mut attributes = self.attribute_changes(folder, has_more);
        let recorder = self.next_recorder(folder);
        let ledger = &self.log.ledger;
        let outgoing = &mut self.outgoing;
        let mut changes = Changes::default();
        outgoing.ready.retain(|path, pending| {
            if changes.is_full() {
                return true;
            }
            let is_valid = ledger.get(path) == pending.replaces
                && (!pending.is_own || folder.index.get(path).is_some());
            if is_valid {
                changes.push(path, pending.stored.clone())
            } else {
                self.comparison.touch(path)
            }
            is_valid
        });
        let mut base = position.base;
        let mut next = None;
        let loses = outgoing.ready.values().any(|one| one.stored.condition == Condition::Lost);
        let whole = self.log.whole_state().filter(|_| !loses);
        outgoing.checkpoint.take_if(|_| whole.is_none());
        if let Some((checkpoint, whole)) = outgoing.checkpoint.as_ref().zip(whole) {
            let mut slots = whole.ledger().after(&checkpoint.repeated);
            let mut repeated = checkpoint.repeated.clone();
            while !changes.is_full()
                && let Some((path, Slot { number, stored })) = slots.next()
            {
                let is_obsolete =
                    folder.index.get(&path).is_none() && folder.is_collected(&stored.entry);
                if number < checkpoint.base && !is_obsolete && !outgoing.ready.contains_key(&path) {
                    changes.push(&path, stored);
                }
                repeated = path;
            }
            let repeat = |first: &FolderPath| attributes.repeat(ledger, checkpoint.base, first);
            let attributes_from = checkpoint.attributes_from.as_ref().and_then(repeat);
            if slots.next().is_some() || attributes_from.is_some() {
                next = Some(Checkpoint { base: checkpoint.base, repeated, attributes_from });
            } else {
                base = base.max(checkpoint.base);
            }
        }
        if !changes.list.is_empty()
            || !attributes.is_empty()
            || recorder != ledger.recorder
            || outgoing.checkpoint.is_some()
            || self.owes_confirmation(folder)
        {
            let (changes, attributes) = (changes.list, attributes.into_list());
            let digest = self.digest_after(&changes, &attributes, folder);
            let draft =
                Draft { changes, recorder, attributes, position, base, digest, grants: None };
            self.outgoing.appending = (next, false);
            self.start(folder, Purpose::Append, Task::Append(draft), turn);
        } else if !self.is_writing() && self.audit.is_none() {
            self.writing = Retry::default();
        }
    }

    /// The digest for a record with these changes.
    pub(super) fn digest_after(
        &self,
        changes: &[PathChange],
        attributes: &[AttributeChange],
        folder: &FolderView,
    ) -> u64 {
        let behind = &self.comparison.behind;
        let is_last = |(path, stored): &&PathChange| {
            behind.get(path).is_some()
                && folder.index.get(path).is_some_and(|row| row.entry == stored.entry)
        };
        let is_finished = self.comparison.is_done()
            && self.ends_attributes(attributes)
            && behind.len() <= changes.len()
            && behind.len() == changes.iter().filter(is_last).count();
        Confirmation::digest_of(folder.index.digest(), is_finished)
    }

    /// Appends a key record, which begins a checkpoint if one is due.
    pub(super) fn append_keys(&mut self, folder: &FolderView, draft: Draft, turn: &mut Turn) {
        let checkpoint = self.needs_checkpoint().then(|| Checkpoint {
            base: draft.position.head.next,
            repeated: "".into(),
            attributes_from: Some("".into()),
        });
        self.outgoing.appending =
            (checkpoint, draft.grants.as_ref().is_some_and(|plan| plan.new_key));
        self.start(folder, Purpose::Append, Task::Append(draft), turn);
    }

    /// Whether the log needs a record of this node, even if that has no changes.
    pub(super) fn owes_confirmation(&self, folder: &FolderView) -> bool {
        let last = self.log.confirmations.get(folder.me);
        // What was left to upload may have been dropped since. A recovery would report it as missing.
        let has_promised_more =
            || last.is_some_and(|last| !last.is_finished()) && self.comparison.is_done();
        // Members without a link can learn only from the log that this node has their changes.
        let is_awaited = || {
            folder.wants.len() == 0
                && self.comparison.incoming() == 0
                && folder.known().any(|id| {
                    !folder.members.contains_key(&id)
                        && folder.has_joined(&id)
                        && !folder.is_excluded(&id)
                })
        };
        folder.writes()
            && self.comparison.behind.is_empty()
            && self.ends_attributes(&[])
            && (has_promised_more() || is_awaited())
            && last.is_none_or(|last| last.digest != folder.index.digest())
    }
}
