//! The states that must still be brought to this disk, and how far each has come.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_base::backoff;
use kith_mesh::Time;

use super::twins::Twins;
use crate::entry::{Entry, Verdict};
use crate::event::Apply;
use crate::filter::is_rules_file;
use crate::git::GitDirs;
use crate::git::order::Arrivals;
use crate::holder::Holder;
use crate::index::{FolderPath, above, below};
use crate::layout::Part;
use crate::member::Priority;
use crate::requests::Manner;

/// How long a change waits at most for another one.
const TURN_WAIT_MAX: Duration = Duration::from_secs(86_400);
/// Files of up to this size are quick to copy and to index. They are fetched first, in the order of their paths, in which
/// they compress best.
pub const SMALL_BYTES: u64 = 1 << 20;
/// Maximum number of changes that are being made at once. Each batch of them costs several disk syncs.
const ACTIVE_MAX: usize = 2_048;
/// Maximum number of files above [`SMALL_BYTES`] among them.
const LARGE_MAX: usize = 256;
/// Maximum number of moves, which are two changes each and need no partial files.
const MOVING_MAX: usize = 4 * ACTIVE_MAX;
/// Fresh changes may exceed these limits by this number.
const FRESH_ROOM: usize = 128;
/// The wait after the first failure. It doubles with each further one.
const RETRY_FIRST: Duration = Duration::from_secs(1);
/// The longest wait while few changes fail.
const RETRY_MAX: Duration = Duration::from_secs(8);
/// Each time this many changes are waiting, the longest wait grows by a second, so that a full disk costs little.
const RETRIED_A_SECOND: usize = 500;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// Another member has made it.
    Remote,
    /// The file at the path is only renamed, to make room for a directory.
    Aside,
    /// It is the members' state, and replaces a local change.
    Revert,
    /// The file is in this state, except for its date, which a copy or a backup has changed.
    Date,
    /// The restore with this number brings it back. The entry has no version yet.
    Restore(u64),
}

/// The order in which the wants of one [`Priority`] begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    Fresh,
    Small,
    Large,
}

/// A state of a path that is not on this disk yet.
#[derive(Debug)]
pub(super) struct Want {
    pub entry: Entry,
    /// Members that should have the content. The first `lacking` have not delivered it in this attempt.
    pub holders: Vec<Holder>,
    pub lacking: usize,
    pub origin: Origin,
    pub stage: Stage,
    pub failures: u8,
    /// Whether this is a single edit and not part of a large change. It then goes ahead of other wants.
    pub fresh: bool,
    /// Whether it is half of a move that waits for a program. It needs no holder, and
    /// nothing replaces it.
    pub pinned: bool,
    /// Until when it may wait for another want with the same content, once it has begun to.
    twin_deadline: Option<Time>,
}

#[derive(Debug)]
pub(super) enum Stage {
    Ready,
    /// The disk makes room for the new content, and looks for parts of it that are here already.
    Preparing,
    /// Missing parts of the content come from other members.
    Fetching {
        /// Parts that must still be requested. The next request is for the last part in this list.
        missing: Vec<Part>,
        /// Number of parts that were requested and are not on the disk yet.
        open: usize,
        /// How the parts are requested. Whether it is urgent never changes.
        manner: Manner,
    },
    /// The disk is making the change.
    Applying {
        change: Box<Apply>,
        /// Whether the disk must look at the path again afterwards.
        look: bool,
    },
    /// The attempt has failed. The next one starts from scratch.
    Waiting {
        until: Time,
        why: Box<str>,
        /// Whether the cause usually passes by itself. It is then shown only if it persists, and the wait ends when the
        /// path, or one above or below it, changes.
        passing: bool,
    },
}

impl Want {
    fn is_large(&self) -> bool {
        self.entry.kind.bytes() > SMALL_BYTES
    }

    fn class(&self) -> Class {
        match self.is_large() {
            _ if self.fresh => Class::Fresh,
            false => Class::Small,
            true => Class::Large,
        }
    }

    pub fn is_applying(&self) -> bool {
        matches!(self.stage, Stage::Applying { .. })
    }

    /// Whether an obstacle that may pass has ended its last attempt.
    pub fn is_blocked(&self) -> bool {
        self.failures > 0 && matches!(self.stage, Stage::Waiting { passing: true, .. })
    }

    /// Whether the store holds a partial file for this want.
    pub fn is_prepared(&self) -> bool {
        matches!(self.stage, Stage::Preparing | Stage::Fetching { .. } | Stage::Applying { .. })
    }

    /// The members that have not failed to deliver the content.
    pub fn sources(&self) -> &[Holder] {
        &self.holders[self.lacking..]
    }

    /// Whether nobody offers this change any more, and nothing here depends on it.
    pub fn is_abandoned(&self) -> bool {
        self.holders.is_empty()
            && self.origin == Origin::Remote
            && !self.is_applying()
            && !self.pinned
    }

    pub fn add_holder(&mut self, peer: Holder) {
        self.remove_holder(&peer);
        self.holders.push(peer);
    }

    /// Returns whether the peer was a holder.
    pub fn remove_holder(&mut self, peer: &Holder) -> bool {
        let Some(at) = self.holders.iter().position(|holder| holder == peer) else { return false };
        self.holders.remove(at);
        self.lacking -= usize::from(at < self.lacking);
        true
    }

    /// The peer is not asked again in this attempt.
    pub fn mark_lacking(&mut self, peer: &Holder) {
        if self.remove_holder(peer) {
            self.holders.insert(0, *peer);
            self.lacking += 1;
        }
    }

    /// Why the want is stuck, if the user should know.
    pub fn error(&self) -> Option<&str> {
        match &self.stage {
            Stage::Waiting { why, passing, .. } if !passing || self.failures > 2 => Some(why),
            _ => None,
        }
    }
}

/// All wants of a folder, indexed by stage.
#[derive(Debug, Default)]
pub(super) struct Wants {
    all: BTreeMap<FolderPath, Want>,
    /// The paths among them that are rule files.
    rules: BTreeSet<FolderPath>,
    ready: BTreeSet<(Priority, Class, FolderPath)>,
    /// Wants with parts to request: urgent ones, then small files, then the others by size.
    hungry: BTreeSet<(u64, FolderPath)>,
    waiting: BTreeSet<(Time, FolderPath)>,
    /// The last error of each want. It stays while the want is tried again.
    errors: BTreeMap<FolderPath, Box<str>>,
    /// Those among them whose last write has found the disk full.
    unfitting: BTreeSet<FolderPath>,
    /// Number of wants that use the disk or the network, and of large files and deletions among them.
    active: usize,
    large: usize,
    deleting: usize,
    reverting: usize,
    twins: Twins,
    pub arrivals: Arrivals,
    /// Entries that came for a path while its want could not be replaced.
    deferred: BTreeMap<FolderPath, Vec<(Holder, Entry)>>,
}

impl Wants {
    /// Number of paths with changes to come.
    pub fn len(&self) -> usize {
        self.all.len() + self.deferred.len()
    }

    /// Number of wants that are not stuck.
    pub fn under_way(&self) -> usize {
        self.len() - self.errors.len()
    }

    /// The size of all wanted files.
    pub fn bytes(&self) -> u64 {
        self.all.values().map(|want| want.entry.kind.bytes()).sum()
    }

    pub fn active(&self) -> usize {
        self.active
    }

    pub fn reverting(&self) -> usize {
        self.reverting
    }

    pub fn get(&self, path: &str) -> Option<&Want> {
        self.all.get(path)
    }

    /// Changes the want of a path, and keeps the indexes in step.
    pub fn update<T>(
        &mut self,
        path: &FolderPath,
        change: impl FnOnce(&mut Want) -> T,
    ) -> Option<T> {
        self.index(path, false);
        let result = self.all.get_mut(path).map(change);
        self.index(path, true);
        result
    }

    pub fn iter(&self) -> impl Iterator<Item = (&FolderPath, &Want)> {
        self.all.iter()
    }

    /// A holder has gone. Returns the wants that nobody offers any more.
    pub fn remove_holder(&mut self, holder: &Holder) -> Vec<FolderPath> {
        let held = self.all.iter_mut().filter_map(|(path, want)| {
            (want.remove_holder(holder) && want.is_abandoned()).then(|| path.clone())
        });
        held.collect()
    }

    /// A holder has connected. It may have what the reverts need.
    pub fn offer_reverts(&mut self, holder: Holder) {
        let reverts = self.all.values_mut().filter(|want| want.origin == Origin::Revert);
        reverts.for_each(|want| want.add_holder(holder));
    }

    /// The paths of the changes that holders have offered.
    pub fn offered(&self) -> impl Iterator<Item = &FolderPath> {
        let remote = self.all.iter().filter(|(_, want)| want.origin == Origin::Remote);
        remote.map(|(path, _)| path).chain(self.deferred.keys())
    }

    /// The wants that a member can deliver.
    pub fn held_by(&self, peer: &Holder) -> impl Iterator<Item = (&FolderPath, &Want)> {
        self.all.iter().filter(move |(_, want)| want.holders.contains(peer))
    }

    /// Whether a member has sent a deferred entry, or can deliver a want that is not stuck.
    pub fn depend_on(&self, peer: &Holder) -> bool {
        self.held_by(peer).any(|(_, want)| want.error().is_none())
            || self.deferred.values().flatten().any(|(sender, _)| sender == peer)
    }

    pub fn is_applying(&self, path: &str) -> bool {
        self.get(path).is_some_and(Want::is_applying)
    }

    pub fn not_applying(&self) -> Vec<FolderPath> {
        self.all
            .iter()
            .filter(|(_, want)| !want.is_applying())
            .map(|(path, _)| path.clone())
            .collect()
    }

    /// Whether anything will appear at or below a path.
    pub fn fills(&self, path: &str) -> bool {
        self.all
            .get_key_value(path)
            .into_iter()
            .chain(below(&self.all, path))
            .any(|(_, want)| want.entry.kind.is_live())
    }

    /// Whether the disk is deleting something below a path.
    pub fn is_deleting_below(&self, path: &str) -> bool {
        self.deleting > 0
            && below(&self.all, path)
                .any(|(_, want)| want.is_applying() && !want.entry.kind.is_live())
    }

    /// Whether new ignore rules are on their way.
    pub fn awaits_rules(&self) -> bool {
        self.rules.iter().filter_map(|path| self.get(path)).any(|want| want.failures < 2)
    }

    /// Adds a want for a path that has none.
    pub fn insert(&mut self, path: FolderPath, entry: Entry, holders: Vec<Holder>, origin: Origin) {
        debug_assert!(!self.all.contains_key(&path), "{path} is wanted already");
        self.arrivals.count(&path, &entry.kind, true);
        self.reverting += usize::from(origin == Origin::Revert);
        self.rules.extend(is_rules_file(&path).then(|| path.clone()));
        self.all.insert(
            path.clone(),
            Want {
                entry,
                holders,
                lacking: 0,
                origin,
                stage: Stage::Ready,
                failures: 0,
                fresh: false,
                pinned: false,
                twin_deadline: None,
            },
        );
        self.index(&path, true);
    }

    pub fn remove(&mut self, path: &FolderPath) -> Option<Want> {
        self.index(path, false);
        self.errors.remove(path);
        self.unfitting.remove(path);
        self.rules.remove(path);
        let want = self.all.remove(path)?;
        self.arrivals.count(path, &want.entry.kind, false);
        self.reverting -= usize::from(want.origin == Origin::Revert);
        Some(want)
    }

    /// Lets a want go ahead of the others, if it has not begun yet.
    pub fn mark_fresh(&mut self, path: &str) {
        let Some((path, Want { stage: Stage::Ready, .. })) = self.all.get_key_value(path) else {
            return;
        };
        self.update(&path.clone(), |want| want.fresh = true);
    }

    /// How the parts of a want are requested.
    pub fn manner(&self, path: &str) -> Manner {
        match self.get(path) {
            Some(Want { stage: Stage::Fetching { manner, .. }, .. }) => *manner,
            _ => Manner::Bundled,
        }
    }

    pub fn set_stage(&mut self, path: &FolderPath, stage: Stage) {
        self.update(path, |want| want.stage = stage);
    }

    /// Adds a want to the index of its stage, or removes it from there.
    fn index(&mut self, path: &FolderPath, add: bool) {
        fn toggle<T: Ord>(set: &mut BTreeSet<T>, key: T, add: bool) {
            if add {
                set.insert(key);
            } else {
                set.remove(&key);
            }
        }
        let Some(want) = self.all.get(path) else { return };
        let kind = &want.entry.kind;
        match &want.stage {
            Stage::Ready => {
                toggle(&mut self.ready, (Priority::of(path, kind), want.class(), path.clone()), add)
            }
            Stage::Waiting { until, .. } => toggle(&mut self.waiting, (*until, path.clone()), add),
            Stage::Fetching { missing, manner, .. } => {
                let rank =
                    if *manner == Manner::Urgent { 0 } else { kind.bytes().max(SMALL_BYTES) };
                toggle(&mut self.hungry, (rank, path.clone()), add && !missing.is_empty())
            }
            Stage::Preparing | Stage::Applying { .. } => {}
        }
        if want.is_prepared() {
            let count = |count: &mut usize, counts: bool| {
                *count =
                    if add { *count + usize::from(counts) } else { *count - usize::from(counts) };
            };
            count(&mut self.active, true);
            count(&mut self.large, want.is_large());
            count(&mut self.deleting, !kind.is_live());
            if let Some(content) = kind.content() {
                self.twins.count(content, add);
            }
        }
    }

    /// Ends the current attempt of a want.
    pub fn wait(&mut self, path: &FolderPath, why: &str, passing: bool, now: Time) {
        let longest =
            RETRY_MAX + Duration::from_secs((self.waiting.len() / RETRIED_A_SECOND) as u64);
        let Some(want) = self.all.get_mut(path) else { return };
        let until = now + backoff::after(RETRY_FIRST, want.failures.into(), longest);
        want.failures = want.failures.saturating_add(1);
        want.lacking = 0;
        self.set_stage(path, Stage::Waiting { until, why: why.into(), passing });
        if let Some(why) = self.all.get(path).and_then(Want::error) {
            self.errors.insert(path.clone(), why.into());
        }
    }

    /// Lets a want wait if another one is getting the same content. Returns whether it does.
    pub fn wait_for_twin(&mut self, path: &FolderPath, now: Time) -> bool {
        let Some(want) = self.all.get_mut(path) else { return false };
        let until = want.twin_deadline.unwrap_or(now + TURN_WAIT_MAX);
        let content = want.entry.kind.content().filter(|_| want.origin == Origin::Remote);
        if now >= until || !content.is_some_and(|content| self.twins.wait_for(content, path)) {
            return false;
        }
        want.twin_deadline = Some(until);
        let why = "a file with the same content is being fetched".into();
        self.set_stage(path, Stage::Waiting { until, why, passing: true });
        true
    }

    pub fn follow_repositories(&mut self, git: &GitDirs) {
        let wanted = self.all.iter().map(|(path, want)| (&**path, &want.entry.kind));
        self.arrivals.follow(git, wanted);
    }

    /// Lets a change of a git repository wait for those that precede it. Returns whether it does.
    pub fn wait_for_objects(&mut self, path: &FolderPath, now: Time) -> bool {
        let waits = self.all.get(path).is_some_and(|want| {
            want.origin == Origin::Remote
                && want
                    .holders
                    .first()
                    .is_some_and(|one| self.arrivals.holds(path, &want.entry.kind, *one))
        });
        if waits {
            let why = "other files of its git repository must arrive first".into();
            self.set_stage(path, Stage::Waiting { until: now + TURN_WAIT_MAX, why, passing: true });
        }
        waits
    }

    /// Ends such waits. `midway`: the holders that may have more entries to send. Returns whether
    /// any has ended.
    pub fn release_references(&mut self, midway: impl Iterator<Item = Holder>) -> bool {
        let due = self.arrivals.release(midway);
        for path in &due {
            if matches!(self.get(path), Some(Want { stage: Stage::Waiting { .. }, .. })) {
                self.set_stage(path, Stage::Ready);
            }
        }
        !due.is_empty()
    }

    /// Lets the wants begin again whose wait is over.
    pub fn retry_due(&mut self, now: Time) {
        for path in self.twins.release() {
            let Some(want) = self.all.get_mut(&path) else { continue };
            // The copies do not wait for each other.
            want.twin_deadline = Some(now);
            if matches!(want.stage, Stage::Waiting { .. }) {
                self.set_stage(&path, Stage::Ready);
            }
        }
        while let Some((_, path)) = self.waiting.first().filter(|(until, _)| *until <= now).cloned()
        {
            self.set_stage(&path, Stage::Ready);
        }
    }

    pub fn next_retry(&self, now: Time) -> Option<Time> {
        let twin = self.twins.can_release().then_some(now);
        twin.or(self.waiting.first().map(|(until, _)| *until))
    }

    /// Lets blocked changes at, above and below this path begin, because the obstacle may be gone.
    pub fn unblock_around(&mut self, path: &str) {
        if self.waiting.is_empty() {
            return;
        }
        let near = above(path)
            .chain([path])
            .filter_map(|path| self.all.get_key_value(path))
            .chain(below(&self.all, path));
        let blocked =
            near.filter(|(_, want)| matches!(want.stage, Stage::Waiting { passing: true, .. }));
        for path in blocked.map(|(path, _)| path.clone()).collect::<Vec<_>>() {
            self.set_stage(&path, Stage::Ready);
        }
    }

    /// Whether a deletion and a file may begin.
    pub fn has_room_for_move(&self) -> bool {
        self.active + 2 <= MOVING_MAX
            && !self.awaits_rules()
            && self.ready.first().is_none_or(|(priority, ..)| *priority >= Priority::Deletion)
    }

    /// The next want that may begin, if its priority is `last` or an earlier one.
    pub fn next_ready(&self, last: Priority) -> Option<FolderPath> {
        let (priority, class, path) = self.ready.first().filter(|(first, ..)| *first <= last)?;
        let room = if *class == Class::Fresh { FRESH_ROOM } else { 0 };
        let is_large = self.all.get(path)?.is_large();
        if self.active >= ACTIVE_MAX + room || is_large && self.large >= LARGE_MAX + room {
            return None;
        }
        let held_back = match priority {
            Priority::Rules => false,
            Priority::Directory | Priority::Deletion => self.awaits_rules(),
            Priority::File => self.awaits_rules() || self.deleting > 0,
        };
        (!held_back).then(|| path.clone())
    }

    /// The next want with parts to request, in the order of `hungry`.
    pub fn next_hungry(&self, after: Option<&(u64, FolderPath)>) -> Option<(u64, FolderPath)> {
        use std::ops::Bound::{Excluded, Unbounded};
        self.hungry.range((after.map_or(Unbounded, Excluded), Unbounded)).next().cloned()
    }

    /// Paths whose changes keep failing, and the reasons.
    pub fn errors(&self) -> impl ExactSizeIterator<Item = (&FolderPath, &str)> {
        self.errors.iter().map(|(path, why)| (path, &**why))
    }

    /// The paths among them that do not fit on the disk.
    pub fn unfitting(&self) -> &BTreeSet<FolderPath> {
        &self.unfitting
    }

    pub fn set_unfitting(&mut self, path: &FolderPath, is_unfitting: bool) {
        if is_unfitting && self.errors.contains_key(path) {
            self.unfitting.insert(path.clone());
        } else {
            self.unfitting.remove(path);
        }
    }

    /// The last error of a want, even while it is tried again.
    pub fn last_error(&self, path: &str) -> Option<&str> {
        self.errors.get(path).map(|why| &**why)
    }

    /// Keeps a member's entry until the want of its path can be replaced.
    pub fn defer(&mut self, path: FolderPath, peer: Holder, entry: Entry) {
        let entries = self.deferred.entry(path).or_default();
        entries.retain(|(known, _)| *known != peer);
        entries.push((peer, entry));
    }

    /// Whether a deferred entry would replace the want of a path, and make the file exist or not.
    pub fn is_overtaken(&self, path: &str, exists: bool) -> bool {
        let Some((want, deferred)) = self.get(path).zip(self.deferred.get(path)) else {
            return false;
        };
        deferred.iter().any(|(_, entry)| {
            entry.kind.is_live() == exists
                && matches!(want.entry.judge(entry), Verdict::Take { .. })
        })
    }

    /// Removes the deferred entries that can be handled now.
    pub fn take_deferred(&mut self) -> Vec<(FolderPath, Vec<(Holder, Entry)>)> {
        let free: Vec<FolderPath> =
            self.deferred.keys().filter(|path| !self.is_fixed(path)).cloned().collect();
        free.iter().filter_map(|path| self.deferred.remove_entry(path)).collect()
    }

    /// Whether the want of a path must not be replaced by a member's entry.
    pub fn is_fixed(&self, path: &str) -> bool {
        self.get(path).is_some_and(|want| {
            want.pinned
                || want.is_applying()
                || matches!(want.origin, Origin::Restore(_) | Origin::Aside)
        })
    }
}
