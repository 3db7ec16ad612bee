//! The paths whose entries a member has yet to be sent, and their order.
//!
//! A few fresh changes go first. Everything else is the bulk: large bursts of changes, and the buckets in which the
//! member's index differs. Those are read from the index with a cursor.

use std::collections::{BTreeSet, VecDeque};

use super::index::{BUCKETS, FolderPath, Index, bucket};
use super::member::Priority;
use super::packed::PackedMap;

/// More changes than this at once are bulk.
pub(super) const FRESH_MAX: usize = 64;
/// Number of paths that a sweep reads from the index at once.
const READ_AHEAD: usize = 256;
/// A [`Group`] of moves is complete with this many deletions.
pub(super) const GROUP_MOVES: usize = 2_048;
/// Maximum number of groups, in each of which a path may wait. The last one takes all the rest.
const GROUPS_MAX: usize = 1_024;

/// The waiting paths.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    fresh: BTreeSet<(Priority, FolderPath)>,
    /// Changes that are bulk. No group is empty.
    queued: VecDeque<Group>,
    /// The sweep that is under way, and at most one that follows it.
    sweeps: VecDeque<Sweep>,
}

/// Changes that are sent before all later ones, by priority. A member recognises a move only if its
/// new path soon follows the deletion, so the deletions of a large rename must not all go first.
#[derive(Debug, Default)]
struct Group {
    paths: [PackedMap; Priority::ALL.len()],
    /// How many paths of each priority it has got.
    added: [usize; Priority::ALL.len()],
}

impl Group {
    fn add(&mut self, priority: Priority, path: &str) {
        let is_new = self.paths[priority as usize].insert(path, &[]).is_none();
        self.added[priority as usize] += usize::from(is_new);
    }

    fn len(&self) -> usize {
        self.paths.iter().map(PackedMap::len).sum()
    }

    fn first(&self) -> Option<Priority> {
        Priority::ALL.into_iter().find(|priority| !self.paths[*priority as usize].is_empty())
    }

    fn deletions(&self) -> usize {
        self.added[Priority::Deletion as usize]
    }

    /// Whether it has about as many files as deletions.
    fn may_be_moves(&self) -> bool {
        let (deletions, files) = (self.deletions(), self.added[Priority::File as usize]);
        files <= 2 * deletions && deletions <= 2 * files
    }

    fn is_complete(&self) -> bool {
        self.may_be_moves() && self.deletions() >= GROUP_MOVES
    }
}

/// A pass over the entries in some buckets: one priority after the other, each by path.
#[derive(Debug)]
struct Sweep {
    buckets: Vec<bool>,
    /// Paths that are read already.
    ahead: VecDeque<(Priority, FolderPath)>,
    /// Where reading goes on; none at the end.
    cursor: Option<(Priority, String)>,
    /// About how many paths are not read yet.
    unread: usize,
}

impl Sweep {
    fn new(buckets: Vec<bool>, index: &Index) -> Sweep {
        let count = |priority: &Priority| index.count_in_buckets(&buckets, *priority);
        let unread = Priority::ALL[1..].iter().map(count).sum();
        let cursor = Some((Priority::Directory, String::new()));
        Sweep { buckets, ahead: VecDeque::new(), cursor, unread }
    }

    /// Reads until there is a path ahead, or the sweep is at its end.
    fn read(&mut self, index: &Index) {
        while self.ahead.is_empty()
            && let Some((priority, first)) = self.cursor.take()
        {
            let most = READ_AHEAD.min(index.count_in_buckets(&self.buckets, priority));
            let paths = index.in_buckets(&self.buckets, priority, &first).take(most);
            self.ahead.extend(paths.map(|path| (priority, path)));
            self.unread = self.unread.saturating_sub(self.ahead.len());
            self.cursor = match self.ahead.get(READ_AHEAD - 1) {
                Some((_, last)) => Some((priority, format!("{last}\0"))),
                None => Priority::ALL.get(priority as usize + 1).map(|next| (*next, String::new())),
            };
        }
    }

    fn will_read(&self, priority: Priority, path: &str) -> bool {
        let is_later = |(at, first): &(Priority, String)| (*at, first.as_str()) <= (priority, path);
        self.buckets[bucket(path)] && self.cursor.as_ref().is_some_and(is_later)
    }
}

impl Outbox {
    /// Number of waiting paths. It is an estimate while the index changes during a sweep, but zero only if none waits.
    pub fn len(&self) -> usize {
        let swept = self.sweeps.iter().map(|sweep| (sweep.ahead.len() + sweep.unread).max(1));
        self.fresh.len() + self.queued.iter().map(Group::len).chain(swept).sum::<usize>()
    }

    /// Adds a changed path.
    pub fn add(&mut self, priority: Priority, path: FolderPath) {
        self.fresh.insert((priority, path));
    }

    /// Whether a sweep has yet to finish this bucket.
    pub fn is_sweeping(&self, bucket: usize) -> bool {
        self.sweeps.iter().any(|sweep| sweep.buckets[bucket])
    }

    /// Adds all entries in the buckets for which `wanted` is true. A sweep that is under way is finished first, so that
    /// repeated digests cannot keep the last paths from being sent. Returns whether there are such entries.
    pub fn add_buckets(&mut self, mut wanted: Vec<bool>, index: &Index) -> bool {
        debug_assert_eq!(wanted.len(), BUCKETS);
        let rules = index.count_in_buckets(&wanted, Priority::Rules);
        for path in index.in_buckets(&wanted, Priority::Rules, "").take(rules) {
            self.add(Priority::Rules, path);
        }
        for waiting in self.sweeps.drain(self.sweeps.len().min(1)..) {
            wanted.iter_mut().zip(waiting.buckets).for_each(|(wanted, also)| *wanted |= also);
        }
        let sweep = Sweep::new(wanted, index);
        let has_others = sweep.unread > 0;
        self.sweeps.extend(has_others.then_some(sweep));
        rules > 0 || has_others
    }

    /// Makes the fresh changes bulk if there are many. They also must not overtake queued deletions, which may be the old
    /// paths of moved files. Both paths of a move are added between two calls.
    pub fn sort_fresh(&mut self) {
        if self.fresh.len() <= FRESH_MAX
            && self.queued.len() <= 1
            && self.first_queued().is_none_or(|first| first == Priority::File)
        {
            return;
        }
        let is_full = self.queued.len() >= GROUPS_MAX;
        let open = self.queued.pop_back_if(|last| is_full || !last.is_complete());
        let mut group = open.unwrap_or_default();
        for (priority, path) in self.fresh.split_off(&(Priority::Directory, FolderPath::default()))
        {
            match self.sweeps.front_mut().filter(|sweep| sweep.will_read(priority, &path)) {
                Some(sweep) => sweep.unread += 1,
                None => group.add(priority, &path),
            }
        }
        self.queued.extend((group.len() > 0).then_some(group));
    }

    fn first_queued(&self) -> Option<Priority> {
        self.queued.front()?.first()
    }

    /// Whether deletions have been taken whose files are probably about to follow at new paths.
    pub fn is_amid_moves(&self) -> bool {
        self.queued.front().is_some_and(|group| {
            group.may_be_moves()
                && group.paths[Priority::Deletion as usize].len() < group.deletions()
        })
    }

    /// Takes the next fresh change, if its priority is `last` or an earlier one.
    pub fn next_fresh(&mut self, last: Priority) -> Option<(Priority, FolderPath)> {
        self.fresh.first().filter(|(priority, _)| *priority <= last)?;
        self.fresh.pop_first()
    }

    /// Takes the next path of the bulk.
    pub fn next_bulk(&mut self, index: &Index) -> Option<(Priority, FolderPath)> {
        let swept = self.first_swept(index);
        match self.first_queued().filter(|queued| swept.is_none_or(|swept| *queued <= swept)) {
            Some(priority) => {
                let (path, _) = self.queued.front_mut()?.paths[priority as usize].pop_first()?;
                self.queued.pop_front_if(|group| group.len() == 0);
                Some((priority, path.into()))
            }
            None => {
                let next = self.sweeps.front_mut()?.ahead.pop_front();
                self.first_swept(index);
                next
            }
        }
    }

    /// The priority of the next path of the sweeps. Finished sweeps are removed.
    fn first_swept(&mut self, index: &Index) -> Option<Priority> {
        loop {
            let sweep = self.sweeps.front_mut()?;
            sweep.read(index);
            if let Some((priority, _)) = sweep.ahead.front() {
                return Some(*priority);
            }
            self.sweeps.pop_front();
        }
    }
}
