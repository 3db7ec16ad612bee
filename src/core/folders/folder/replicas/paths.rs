//! Compares the index with what a replica has, path by path.
//!
//! A replica has one state of each path, and cannot keep the loser of a conflict. So a member replaces a state only after it
//! has done what the replica would have done as a member: taken the winner, or made the conflict copy.

use std::collections::BTreeMap;

use super::renames::NewFiles;
use super::{Action, Replica};
use crate::Holder;
use crate::entry::{Entry, Kind, Verdict};
use crate::filter::PathState;
use crate::folder::{FolderView, Turn};
use crate::git::Class;
use crate::index::{FolderPath, Row, Seen};
use crate::member::{Priority, Receipt, Untaken};
use crate::packed::PackedMap;
use crate::replica::ledger::Slot;
use crate::replica::record::Condition;

/// Maximum number of paths that are compared in one turn.
const COMPARED_AT_ONCE: usize = 2_048;
/// At most this many paths count as a single edit, which goes ahead of others.
const EDIT_MAX: usize = 16;
/// No further changes are taken while this many wants are under way.
const TAKEN_MAX: usize = 16_384;
/// Longer files are uploaded one by one, beside the others.
pub(super) const LARGE_BYTES: u64 = 8 << 20;

/// What a path needs.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    Nothing,
    /// The replica's entry wins.
    Take(Entry),
    /// The replica's entry loses, and this node's does not descend from it yet.
    Absorb(Entry),
    /// This row replaces what the replica has.
    Upload(Row),
    /// The replica has a later change that nobody vouches for.
    Ask,
    /// The replica has lost the content of a later change. An older version must not pass for it.
    Lost,
}

/// What a replica's log changes in the folder.
#[derive(Debug)]
pub(in crate::folder) enum Change {
    /// The puller should fetch this entry.
    Take(FolderPath, Entry),
    /// The same for the conflict copy of a loser.
    Copy(FolderPath, Entry),
    /// This row descends from a loser, whose copy is here.
    Absorb(FolderPath, Row),
}

/// Paths in the order of their ranks. A path may be queued twice, so its step is worked out again when it is taken.
#[derive(Debug, Default)]
pub(super) struct PathQueue(PackedMap);

impl PathQueue {
    fn push(&mut self, rank: u8, path: &str) {
        self.0.insert(&format!("{rank}/{path}"), &[]);
    }

    pub fn pop(&mut self) -> Option<FolderPath> {
        self.0.pop_first().map(|(ranked, _)| ranked[2..].into())
    }

    fn has_rules(&self) -> bool {
        self.0.starting_with("0/").next().is_some()
    }
}

/// How far a comparison of all paths has come.
#[derive(Debug)]
enum Sweep {
    Index(FolderPath),
    Ledger(FolderPath),
}

/// The differences between the index and a replica.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    sweep: Option<Sweep>,
    unchecked: PackedMap,
    incoming: PathQueue,
    pub small: PathQueue,
    pub large: PathQueue,
    /// The paths whose rows the replica lacks, each with a time up to which it has their changes.
    pub behind: PackedMap,
    /// When all paths had last been compared, Unix milliseconds; 0 before the first time.
    done_ms: u64,
    /// The paths that wait for the user.
    pub disputed: PackedMap,
    /// The paths that wait for a member that has them.
    pub lost: PackedMap,
    /// Its files that this device does not select.
    pub receipt: Receipt,
    pub new_files: NewFiles,
    /// The conflict copies that are being fetched, each with the path that waits for it.
    copies: BTreeMap<FolderPath, FolderPath>,
}

impl Comparison {
    pub fn sweep(&mut self) {
        self.sweep = Some(Sweep::Index("".into()));
        self.receipt = Receipt::default();
    }

    pub fn touch(&mut self, path: &str) {
        self.unchecked.insert(path, &[]);
    }

    pub fn is_done(&self) -> bool {
        self.sweep.is_none() && self.unchecked.is_empty()
    }

    pub fn incoming(&self) -> usize {
        self.incoming.0.len()
    }

    /// The items of `behind`.
    pub fn lacking(&self) -> Vec<(FolderPath, u64)> {
        self.behind.iter_from("").map(|item| (item.path().into(), time_in(item.value))).collect()
    }

    /// Whether objects of a git repository may have yet to be uploaded, or the replica may have
    /// references that cannot be merged with these.
    pub fn lacks_objects(&self, repository: &str, folder: &FolderView) -> bool {
        let objects = crate::index::join(repository, "objects/");
        let open =
            self.behind.starting_with(&objects).chain(self.unchecked.starting_with(&objects));
        self.sweep.is_some()
            || folder.wants.arrivals.is_split(repository)
            || open.map(|item| item.path()).any(|path| {
                folder.git().class_of(&path) == Some(Class::Object)
                    && folder.index.get(&path).is_some_and(|row| row.kind().has_content())
                    && self.lost.get(&path).or(self.disputed.get(&path)).is_none()
            })
    }

    pub fn has_uploads(&self) -> bool {
        !self.small.0.is_empty() || !self.large.0.is_empty()
    }
}

fn time_in(value: &[u8]) -> u64 {
    postcard::from_bytes(value).expect("the comparison has encoded it")
}

fn mark(set: &mut PackedMap, path: &str, is_member: bool) {
    if is_member {
        set.insert(path, &[])
    } else {
        set.remove(path)
    };
}

impl Replica {
    pub(super) fn step(&self, folder: &FolderView, path: &str) -> Step {
        let row = folder.index.get(path).filter(Row::is_shared);
        let Some(slot) = self.log.ledger.get(path) else {
            return row.map_or(Step::Nothing, Step::Upload);
        };
        let theirs = &slot.stored.entry;
        let is_left_out = || folder.state_for(path, theirs) != PathState::Kept;
        if slot.stored.condition != Condition::Sound {
            let is_implied = theirs.kind == Kind::Directory && folder.index.has_below(path);
            let is_news = !is_implied
                && row.as_ref().map_or(theirs.kind.is_live(), |row| {
                    theirs.version > row.entry.version && theirs.kind != row.entry.kind
                });
            // A read-only copy cannot answer, and the writers may all leave the directory out.
            let can_wait = !folder.writes()
                && theirs.kind == Kind::Directory
                && row.as_ref().is_none_or(|row| !row.entry.kind.is_live());
            return match slot.stored.condition {
                Condition::Lost if is_news => Step::Lost,
                _ if !is_news || is_left_out() => row.map_or(Step::Nothing, Step::Upload),
                _ if can_wait => Step::Nothing,
                _ => Step::Ask,
            };
        }
        match (folder.judge(path, theirs), row) {
            (Verdict::Keep, Some(row)) => {
                let is_kept = || conflict_copy(folder, path, theirs, &row.entry.kind).is_none();
                let descends = row.entry.version > theirs.version
                    || row.entry.version == theirs.version && is_kept();
                // The author of the loser then makes the copy on its own disk.
                let cannot_keep = || {
                    conflict_copy(folder, path, theirs, &row.entry.kind)
                        .is_some_and(|copy| !folder.keeps(&copy, false))
                };
                if descends || cannot_keep() {
                    Step::Upload(row)
                } else {
                    Step::Absorb(slot.stored.entry)
                }
            }
            (Verdict::Take { .. }, _) if is_left_out() => Step::Nothing,
            (Verdict::Take { .. }, None) if folder.is_collected(theirs) => Step::Nothing,
            (Verdict::Take { .. }, _) if self.is_displaced(folder, path, &slot) => {
                Step::Absorb(slot.stored.entry)
            }
            (Verdict::Take { .. }, _) => Step::Take(slot.stored.entry),
            _ => Step::Nothing,
        }
    }

    /// Whether a file on the replica is in the place of a directory with files that its author did not know.
    fn is_displaced(&self, folder: &FolderView, path: &str, file: &Slot) -> bool {
        let is_later = |(path, row): (FolderPath, Row)| {
            row.local_change.is_none()
                && row.kind().is_live()
                && self.log.ledger.get(&path).is_none_or(|slot| {
                    match row.entry.judge(&slot.stored.entry) {
                        // Only a checkpoint has both in one record, and it hides their order.
                        Verdict::Same => slot.number >= file.number,
                        verdict => verdict == Verdict::Keep,
                    }
                })
        };
        let loser = &file.stored.entry;
        loser.kind.has_content()
            && !folder.receive_only
            && folder.index.starting_with(&format!("{path}/")).any(is_later)
            && folder
                .index
                .get(path)
                .is_none_or(|row| row.local_change.is_none() && !row.kind().has_content())
            && conflict_copy(folder, path, loser, &Kind::Directory)
                .is_none_or(|copy| folder.keeps(&copy, false))
    }

    /// Sorts some of the unchecked paths into the queues. This goes on while the replica is offline.
    pub fn compare_paths(&mut self, folder: &FolderView, unix_ms: u64) {
        if !self.log.is_at_end {
            return;
        }
        let comparison = &mut self.comparison;
        let is_edit = comparison.sweep.is_none() && comparison.unchecked.len() <= EDIT_MAX;
        let unchecked =
            std::iter::from_fn(|| comparison.unchecked.pop_first()).take(COMPARED_AT_ONCE);
        let mut paths = Vec::from_iter(unchecked.map(|(path, _)| FolderPath::from(path)));
        while paths.len() < COMPARED_AT_ONCE
            && let Some(sweep) = comparison.sweep.take()
        {
            let more: Vec<FolderPath> = match &sweep {
                Sweep::Index(last) => {
                    folder.index.after(last).map(|(path, _)| path).take(COMPARED_AT_ONCE).collect()
                }
                Sweep::Ledger(last) => self
                    .log
                    .ledger
                    .after(last)
                    .map(|(path, _)| path)
                    .take(COMPARED_AT_ONCE)
                    .collect(),
            };
            comparison.sweep = match (sweep, more.last().cloned()) {
                (Sweep::Index(_), last) => {
                    Some(last.map_or(Sweep::Ledger("".into()), Sweep::Index))
                }
                (Sweep::Ledger(_), last) => last.map(Sweep::Ledger),
            };
            paths.extend(more);
        }
        for path in paths {
            self.compare_path(folder, &path, is_edit);
        }
        for path in self.references.release(|git| self.comparison.lacks_objects(git, folder)) {
            self.compare_path(folder, &path, is_edit);
        }
        if self.comparison.is_done() {
            self.comparison.done_ms = unix_ms;
            self.find_half_moves(folder);
        }
    }

    fn compare_path(&mut self, folder: &FolderView, path: &FolderPath, is_edit: bool) {
        let step = self.step(folder, path);
        self.recording.touch(path);
        if let Step::Take(entry) = &step {
            self.note_incoming(path, entry, folder);
        }
        let comparison = &mut self.comparison;
        if folder.wants.get(path).is_none()
            && let Some(original) = comparison.copies.remove(path)
        {
            comparison.touch(&original);
        }
        let is_behind = match &step {
            Step::Take(theirs) => folder.index.get(path).is_some_and(|row| {
                row.is_shared()
                    && theirs
                        .version
                        .partial_cmp(&row.entry.version)
                        .is_none_or(|order| order.is_le())
            }),
            // A read-only copy can neither vouch for a state nor add a deletion, and needs neither.
            Step::Upload(row) if !folder.writes() => {
                self.log.ledger.get(path).map_or(row.entry.kind.has_content(), |slot| {
                    slot.stored.condition == Condition::Lost || slot.stored.entry != row.entry
                })
            }
            Step::Absorb(_) | Step::Upload(_) | Step::Lost => true,
            // Until the user decides, this node's file is not the one that a recovery gives.
            Step::Ask => folder
                .index
                .get(path)
                .is_some_and(|row| row.is_shared() && row.kind().has_content()),
            Step::Nothing => false,
        };
        if is_behind {
            let until_ms = comparison.behind.get(path).map_or(comparison.done_ms, |known| {
                // A file that changes all day is always behind, although its versions arrive.
                let stored = self.log.ledger.get(path).map(|slot| slot.stored);
                let earlier = stored.filter(|stored| {
                    stored.condition == Condition::Sound && matches!(step, Step::Upload(_))
                });
                let stored_ms = earlier.map_or(0, |stored| stored.entry.version.latest());
                time_in(known).max(stored_ms.min(comparison.done_ms))
            });
            let mut buffer = [0; 10];
            let value = postcard::to_slice(&until_ms, &mut buffer).expect("any number fits");
            comparison.behind.insert(path, value);
        } else {
            comparison.behind.remove(path);
        }
        mark(&mut comparison.disputed, path, step == Step::Ask);
        mark(&mut comparison.lost, path, step == Step::Lost);
        if folder.conditions.is_some_and(|known| known.filter.selection.is_partial()) {
            let why = Untaken::of(folder.state_of(path, false));
            let stored = why.and_then(|_| self.log.ledger.get(path)).map(|slot| slot.stored);
            let is_file = stored.as_ref().is_some_and(|one| one.entry.kind.has_content());
            comparison.receipt.note(path, why.filter(|_| is_file), folder.index);
            let deleted =
                stored.filter(|one| one.condition == Condition::Sound && !one.entry.kind.is_live());
            self.actions.extend(deleted.map(|one| Action::Deleted(path.clone(), one.entry)));
        }
        if !is_behind {
            self.outgoing.forget_skipped(path);
        }
        let holder = Holder::Replica(self.id);
        if !matches!(step, Step::Take(_))
            && !comparison.copies.contains_key(path)
            && folder.wants.get(path).is_some_and(|want| want.holders.contains(&holder))
        {
            self.actions.push(Action::Withdraw(path.clone()));
        }
        // Rules come first, then single edits, then the rest.
        let rank = |order: u8| if order == 0 || is_edit { order } else { order + 3 };
        match step {
            Step::Take(entry) | Step::Absorb(entry) => {
                comparison.incoming.push(rank(Priority::of(path, &entry.kind) as u8), path)
            }
            Step::Upload(Row { entry: Entry { kind, .. }, .. }) if folder.writes() => {
                // If an upload is interrupted, a moved file must not be missing at both of its paths.
                let order = match Priority::of(path, &kind) {
                    Priority::Rules => 0,
                    Priority::File => 2,
                    Priority::Deletion
                        if !folder.index.has_below(path)
                            && folder.index.file_above(path).is_none() =>
                    {
                        3
                    }
                    Priority::Directory | Priority::Deletion => 1,
                };
                let is_large = kind.content().is_some_and(|content| {
                    content.bytes > LARGE_BYTES && self.log.ledger.key_of(&content).is_none()
                });
                let queue = if is_large { &mut comparison.large } else { &mut comparison.small };
                queue.push(rank(order), path);
            }
            Step::Upload(_) | Step::Nothing | Step::Ask | Step::Lost => {}
        }
    }

    /// Whether the changes that it has are so few that they count as a single edit.
    pub fn has_single_edit(&self) -> bool {
        self.comparison.incoming() <= EDIT_MAX
    }

    /// The next change, if the puller has room for it.
    pub fn next_change(&mut self, folder: &FolderView, turn: &Turn) -> Option<Change> {
        while (folder.wants.under_way() < TAKEN_MAX || self.comparison.incoming.has_rules())
            && let Some(path) = self.comparison.incoming.pop()
        {
            match self.step(folder, &path) {
                // Offering it again would end the pause after a failure.
                Step::Take(entry)
                    if folder.wants.get(&path).is_some_and(|want| {
                        want.entry == entry && want.holders.contains(&Holder::Replica(self.id))
                    }) => {}
                Step::Take(entry) => return Some(Change::Take(path, entry)),
                Step::Absorb(loser) if !folder.receive_only => {
                    if let Some(change) = self.absorb(folder, path, loser, turn) {
                        return Some(change);
                    }
                }
                Step::Upload(_) => self.comparison.touch(&path),
                Step::Absorb(_) | Step::Nothing | Step::Ask | Step::Lost => {}
            }
        }
        None
    }

    /// Fetches the conflict copy of a loser. Once that is here, makes this node's entry descend from the loser.
    fn absorb(
        &mut self,
        folder: &FolderView,
        path: FolderPath,
        loser: Entry,
        turn: &Turn,
    ) -> Option<Change> {
        let row = folder.index.get(&path);
        let winner = row.as_ref().map_or(&Kind::Deleted, |row| &row.entry.kind);
        if let Some(copy) = conflict_copy(folder, &path, &loser, winner) {
            self.comparison.copies.insert(copy.clone(), path);
            return folder.wants.get(&copy).is_none().then(|| {
                let entry = turn.successor(folder.index.get(&copy).as_ref(), Seen::of(&loser));
                Change::Copy(copy, Entry { by: loser.by, ..entry })
            });
        }
        if folder.wants.is_applying(&path) {
            return None;
        }
        let row = match row {
            Some(row) if folder.judge(&path, &loser) == Verdict::Keep => {
                Row { entry: row.entry.over(&loser), ..row }
            }
            Some(row) => Row::new(
                turn.entry(&loser.version.joined(&row.entry.version), row.seen()),
                row.stamp,
            ),
            None => Row::new(turn.entry(&loser.version, Seen::deleted(turn.unix_ms)), None),
        };
        Some(Change::Absorb(path, row))
    }
}

/// Where the copy of a loser must still be made.
fn conflict_copy(
    folder: &FolderView,
    path: &str,
    loser: &Entry,
    winner: &Kind,
) -> Option<FolderPath> {
    let is_lost = loser.kind.has_content() && !loser.kind.is_like(winner);
    is_lost.then(|| folder.path_beside(path, &Seen::of(loser), &loser.by).ok())?
}
