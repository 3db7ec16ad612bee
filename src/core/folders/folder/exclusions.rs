//! Lets an exclusion follow a rename on another device. Here, a freed path counts as one.
//!
//! This device has no rows for excluded files, but a deletion names the content that it deletes.
//! If that content appears in a new directory, the directory is not fetched until the members have
//! sent their entries again. If nothing is left at the excluded path, the new one is excluded, too.
//! While no member is connected, the log of a replica shows that.
//!
//! Unrelated directories share files, such as a licence. So only the best match counts, and it must
//! have at least half of the deleted files.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_mesh::Time;

use super::FolderView;
use super::replicas::Replicas;
use crate::entry::Entry;
use crate::filter::{PathState, Selection, is_rules_file};
use crate::index::{FolderPath, above, fnv1a, is_within};
use crate::member::Member;
use crate::state::{FolderState, PendingRename};

/// Maximum number of remembered deletions. A sample of a directory is enough.
const DELETIONS_MAX: usize = 16_384;
/// Maximum number of those with one content that are compared with a new file.
const TWINS_MAX: usize = 256;
/// Maximum number of moves that count for a candidate. Each may count for many rules.
const MOVES_MAX: usize = 256;
/// Maximum number of renames that are being checked, and of paths that were once excluded.
pub(super) const PATHS_MAX: usize = 4_096;
/// How long members may take to publish the rest of a rename.
pub(super) const PUBLISHED_WITHIN: Duration = Duration::from_secs(60);
/// The pause before members are asked, and before an exclusion is saved again.
pub(super) const PAUSE: Duration = Duration::from_secs(2);

/// A path that an exclusion may have been renamed to.
#[derive(Debug)]
struct Candidate {
    /// The excluded path.
    rule: FolderPath,
    state: PathState,
    /// Whether only the contents of excluded files suggest it, and no move of a synced one.
    is_by_content: bool,
    /// Hashes of the new paths of the files that suggest it.
    matches: BTreeSet<u64>,
    step: Step,
    since: Time,
}

impl Candidate {
    fn new(rule: &str, state: PathState, is_by_content: bool, now: Time) -> Candidate {
        let (rule, matches) = (rule.into(), BTreeSet::new());
        Candidate { rule, state, is_by_content, matches, step: Step::Settling, since: now }
    }

    /// Candidates compete if this is equal. An excluded path and its parent may move apart.
    fn contest(&self, from: &FolderPath) -> (FolderPath, bool) {
        (self.rule.clone(), self.rule == *from)
    }

    /// The number of matching files, and then of the last names that both paths share.
    fn score(&self, to: &str) -> (usize, usize) {
        let names = self.rule.rsplit('/').zip(to.rsplit('/'));
        (self.matches.len(), names.take_while(|(old, new)| old == new).count())
    }
}

/// The new name of `from`, which is at or above the path of a candidate.
fn new_name<'a>(from: &str, to: &'a str, folder: &FolderView) -> &'a str {
    let Some(all) = selection(folder) else { return to };
    let has_rule = |new: &&str| {
        let old = format!("{from}{}", &to[new.len()..]);
        all.rule(&old).0 == old
    };
    above(to).find(has_rule).unwrap_or(to)
}

/// The times of deletions, by the fingerprints of their contents and their paths.
type Deletions = BTreeMap<(u64, FolderPath), u64>;

/// The number of different files that were the last to be deleted at or below a path.
fn count_last_deleted(deleted: &Deletions, from: &str) -> usize {
    let within = || deleted.iter().filter(|((_, path), _)| is_within(path, from));
    let last_ms = within().map(|(_, ms)| *ms).max().unwrap_or_default();
    let last = within().filter(|(_, ms)| Duration::from_millis(last_ms - **ms) < PUBLISHED_WITHIN);
    let (contents, paths): (BTreeSet<u64>, BTreeSet<&str>) =
        last.map(|((content, path), _)| (*content, &**path)).unzip();
    contents.len().min(paths.len())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Settling,
    Asking,
    /// For the rest of an upload to a replica.
    Waiting,
    Refuted,
    Excluding,
}

#[derive(Debug, Default)]
pub(super) struct Actions {
    /// Have the members send their entries again.
    pub recheck: bool,
    /// Scan for the files that were not published meanwhile.
    pub rescan: bool,
    pub rules: Vec<(String, PathState)>,
}

/// The renames that may concern excluded paths.
#[derive(Debug, Default)]
pub(super) struct Exclusions {
    /// The deletions of excluded paths.
    deleted: Deletions,
    /// By their new paths, and the old ones that must turn out to be gone. An old path is the
    /// excluded one, or a directory above it.
    candidates: BTreeMap<(FolderPath, FolderPath), Candidate>,
    /// The keys of candidates that were no rename.
    refuted: BTreeSet<(FolderPath, FolderPath)>,
    /// If such a path is synced, the user has included it.
    once_excluded: BTreeSet<u64>,
}

/// None if it has no rule that this follows.
fn selection<'a>(folder: &FolderView<'a>) -> Option<&'a Selection> {
    folder.selection().filter(|all| !all.excluded.is_empty() || !all.freed.is_empty())
}

/// The rules below a directory that leave something out.
fn rules_below<'a>(
    all: &'a Selection,
    directory: &str,
) -> impl Iterator<Item = (&'a String, PathState)> {
    all.rules_below(directory).filter(|(_, state)| *state != PathState::Kept)
}

/// The deepest such rule at or above a path.
fn rule_of<'a>(all: &Selection, path: &'a str) -> Option<(&'a str, PathState)> {
    let mut levels = above(path).chain([path]).map(|at| all.rule(at));
    levels.find(|(rule, state)| !rule.is_empty() && *state != PathState::Kept)
}

/// The new name of a directory, if a path at or below it has been renamed with it.
pub(super) fn renamed<'a>(directory: &str, from: &str, to: &'a str) -> Option<&'a str> {
    to.strip_suffix(from.strip_prefix(directory)?).filter(|new| !new.is_empty())
}

/// Whether files at or below a path are synced. Rules arrive ahead of the rest of a rename.
pub(super) fn has_files(path: &str, folder: &FolderView) -> bool {
    let mut rows = folder.index.starting_with(path);
    rows.any(|(file, row)| {
        is_within(&file, path)
            && row.kind().has_content()
            && !is_rules_file(&file)
            && folder.wants.get(&file).is_none_or(|want| want.entry.kind.is_live())
    })
}

fn syncs_more_than(state: PathState, path: &str, folder: &FolderView) -> bool {
    folder.state_of(path, true) != PathState::Ignored
        && folder.selection().is_some_and(|all| all.state(path) > state)
}

impl Exclusions {
    /// Takes its share of a saved state.
    pub fn take_from(state: &mut FolderState, now: Time) -> Exclusions {
        let pending = state.pending_renames.extract_if(.., |one| one.state != PathState::Kept);
        let candidates = pending.map(|PendingRename { from, to, state, moved: (flag, _) }| {
            // Moves are not seen again, so their candidates have no rivals after a restart.
            let is_by_content = flag > 0;
            let rule = if is_by_content { &from } else { &to };
            let candidate = Candidate::new(rule, state, is_by_content, now);
            ((to.into(), from.into()), candidate)
        });
        Exclusions {
            candidates: candidates.collect(),
            once_excluded: std::mem::take(&mut state.renames.once_excluded),
            ..Exclusions::default()
        }
    }

    pub fn save_to(&self, state: &mut FolderState) {
        state.renames.once_excluded = self.once_excluded.clone();
        state.pending_renames.extend(self.candidates.iter().map(|((to, from), one)| {
            PendingRename {
                from: from.to_string(),
                to: to.to_string(),
                state: one.state,
                moved: (one.is_by_content.into(), 0),
            }
        }));
    }

    /// The filter has changed. Returns whether the state must be saved.
    pub fn follow_filter(&mut self, folder: &FolderView) -> bool {
        let was_pending = self.is_pending();
        self.candidates.retain(|(path, _), one| syncs_more_than(one.state, path, folder));
        let before = self.once_excluded.len();
        if before > PATHS_MAX {
            self.once_excluded.clear();
        }
        let paths =
            selection(folder).into_iter().flat_map(|all| rules_below(all, "")).take(PATHS_MAX);
        self.once_excluded.extend(paths.map(|(path, _)| fnv1a(path.bytes())));
        was_pending || self.once_excluded.len() != before
    }

    /// Notes a member's entry for a path that is left out.
    pub fn note_ignored(&mut self, path: &str, entry: &Entry, folder: &FolderView) {
        if selection(folder).and_then(|all| rule_of(all, path)).is_none() {
            return;
        }
        // A member may be behind with the rename.
        if entry.kind.has_content()
            && !self.deleted.contains_key(&(entry.kind.fingerprint(), path.into()))
        {
            let asking = self.candidates.iter_mut().filter(|(_, one)| one.step == Step::Asking);
            asking
                .filter(|((_, from), _)| is_within(path, from))
                .for_each(|(_, one)| one.step = Step::Refuted);
        } else if !entry.kind.is_live() {
            let contents = entry.version.fingerprints();
            self.deleted.extend(contents.map(|one| ((one, path.into()), entry.version.latest())));
            // Fingerprints are random, so an even sample stays.
            while self.deleted.len() > DELETIONS_MAX {
                self.deleted.pop_last();
            }
        }
    }

    /// Notes a member's entry for any other path. Returns whether there is a new candidate.
    pub fn note_offered(
        &mut self,
        path: &str,
        entry: &Entry,
        folder: &FolderView,
        now: Time,
    ) -> bool {
        let Some(all) = selection(folder).filter(|_| entry.kind.has_content()) else {
            return false;
        };
        let content = entry.kind.fingerprint();
        let same = self.deleted.range((content, FolderPath::default())..).map(|(key, _)| key);
        let same = same.take_while(|(one, _)| *one == content).take(TWINS_MAX);
        let before = self.candidates.len();
        for old in Vec::from_iter(same.map(|(_, old)| old.clone())) {
            if let Some((rule, state)) = rule_of(all, &old)
                && let Some(to) = renamed(rule, &old, path)
                // Empty files and links are too common to suggest anything by themselves.
                && (entry.kind.bytes() > 0 || self.holds(to))
            {
                self.propose((rule, to), Candidate::new(rule, state, true, now), path, folder);
            }
        }
        self.candidates.len() > before
    }

    /// Notes that a file was moved. The directory above an exclusion may have been, although
    /// no member has the excluded files. Returns whether there is a new candidate.
    pub fn note_move(&mut self, from: &str, to: &str, folder: &FolderView, now: Time) -> bool {
        let Some(all) = selection(folder) else { return false };
        let before = self.candidates.len();
        if let Some((rule, state)) = rule_of(all, from)
            && let Some(new) = renamed(rule, from, to)
        {
            self.propose((rule, new), Candidate::new(rule, state, false, now), to, folder);
        }
        let pairs = above(from).map_while(|old| Some((old, renamed(old, from, to)?)));
        if let Some((old, new)) = pairs.last() {
            for (rule, state) in rules_below(all, old) {
                let new = format!("{new}{}", &rule[old.len()..]);
                self.propose((old, &new), Candidate::new(rule, state, false, now), to, folder);
            }
        }
        self.candidates.len() > before
    }

    /// Counts a file that suggests a rename.
    fn propose(
        &mut self,
        (from, to): (&str, &str),
        new: Candidate,
        file: &str,
        folder: &FolderView,
    ) {
        let key: (FolderPath, FolderPath) = (to.into(), from.into());
        if self.candidates.contains_key(&key)
            || self.candidates.len() < PATHS_MAX
                && !self.once_excluded.contains(&fnv1a(to.bytes()))
                && !self.refuted.contains(&key)
                && syncs_more_than(new.state, to, folder)
                && !has_files(to, folder)
        {
            let is_by_content = new.is_by_content;
            let candidate = self.candidates.entry(key).or_insert(new);
            candidate.is_by_content &= is_by_content;
            if candidate.matches.len() < if is_by_content { DELETIONS_MAX } else { MOVES_MAX } {
                candidate.matches.insert(fnv1a(file.bytes()));
            }
        }
    }

    /// The candidates at and above a path.
    fn covering<'a>(&'a self, path: &'a str) -> impl Iterator<Item = &'a Candidate> {
        above(path).chain([path]).flat_map(move |level| {
            let later = self.candidates.range((level.into(), FolderPath::default())..);
            later.take_while(move |((to, _), _)| **to == *level).map(|(_, one)| one)
        })
    }

    /// Whether a path must not be fetched for now.
    pub fn holds(&self, path: &str) -> bool {
        self.is_pending() && self.covering(path).next().is_some()
    }

    /// Whether a path must not be published for now, either.
    pub fn may_exclude(&self, path: &str) -> bool {
        self.is_pending() && self.covering(path).any(|one| one.state == PathState::Excluded)
    }

    pub fn is_pending(&self) -> bool {
        !self.candidates.is_empty()
    }

    /// Takes each candidate to its next step, if it is ready for that.
    pub fn advance(&mut self, folder: &FolderView, replicas: &Replicas, now: Time) -> Actions {
        let mut actions = Actions::default();
        let members = || folder.members.values();
        // The best score in each contest, and whether a rival is not ready to be judged.
        let mut contests = BTreeMap::<_, ((usize, usize), bool)>::new();
        for ((to, from), one) in &self.candidates {
            let (best, is_open) = contests.entry(one.contest(from)).or_default();
            *best = one.score(to).max(*best);
            *is_open |= one.step == Step::Settling;
        }
        self.candidates.retain(|(to, from), one| {
            let waited = now.since(one.since);
            let directory = || new_name(from, to, folder);
            let (best, is_open) = contests[&one.contest(from)];
            let has_half = || {
                !one.is_by_content
                    || 2 * one.matches.len() >= count_last_deleted(&self.deleted, from)
                    || members().len() == 0 && replicas.is_arriving(directory(), folder)
            };
            let is_renamed = || !has_files(from, folder) && has_half();
            let next = match one.step {
                Step::Settling
                    if waited >= PUBLISHED_WITHIN
                        || waited >= PAUSE && members().all(Member::has_published) =>
                {
                    Step::Asking
                }
                Step::Asking if is_open => return true,
                Step::Asking if members().len() == 0 => {
                    match replicas.is_gone(from, directory(), folder) {
                        Some(true) if is_renamed() => Step::Excluding,
                        None if !folder.member_ids().is_empty() => return true,
                        _ => Step::Refuted,
                    }
                }
                Step::Asking if !members().all(|member| member.has_sent_all(now)) => return true,
                Step::Asking if is_renamed() => Step::Excluding,
                Step::Asking | Step::Refuted => Step::Refuted,
                Step::Excluding if waited >= PAUSE => Step::Excluding,
                Step::Waiting
                    if !replicas.is_arriving(directory(), folder)
                        || replicas.is_gone(from, directory(), folder) == Some(true)
                            && members().len() == 0
                            && !has_files(from, folder) =>
                {
                    Step::Settling
                }
                Step::Settling | Step::Waiting | Step::Excluding => return true,
            };
            // A better match is judged first.
            if next == Step::Excluding && one.step == Step::Asking && one.score(to) < best {
                return true;
            }
            if next == Step::Refuted && replicas.is_arriving(directory(), folder) {
                one.step = Step::Waiting;
                return true;
            }
            one.step = next;
            one.since = now;
            if next == Step::Excluding {
                actions.rules.push((to.to_string(), one.state));
            } else {
                actions.recheck = true;
            }
            if next == Step::Refuted {
                actions.rescan = true;
                if self.refuted.len() >= PATHS_MAX {
                    self.refuted.clear();
                }
                self.refuted.insert((to.clone(), from.clone()));
            }
            next != Step::Refuted
        });
        self.refute_losers();
        actions
    }

    /// Refutes the rivals of the confirmed candidates, unless they match equally well.
    fn refute_losers(&mut self) {
        let winners = self.candidates.iter().filter(|(_, one)| one.step == Step::Excluding);
        let winners = winners.map(|((to, from), one)| (one.contest(from), one.score(to)));
        let winners = BTreeMap::from_iter(winners);
        for ((to, from), one) in &mut self.candidates {
            if one.step == Step::Asking && winners.get(&one.contest(from)) > Some(&one.score(to)) {
                one.step = Step::Refuted;
            }
        }
    }

    pub fn next_wake(&self, now: Time) -> Option<Time> {
        let times = self
            .candidates
            .values()
            .flat_map(|one| [one.since + PAUSE, one.since + PUBLISHED_WITHIN]);
        times.filter(|at| *at > now).min()
    }
}
