//! A set of paths that stays small, because people select and add whole directories.

use std::iter::once;
use std::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::index::Index;
use crate::packed::PackedItem;

/// Beyond either of these limits, neighbouring ranges are merged.
pub(super) const RANGES_MAX: usize = 256;
const BYTES_MAX: usize = 24 * 1024;
/// This many files are counted before any outside the set, which may lie behind many deleted ones.
const HEAD_START: u64 = 256;

/// The paths from `start` up to, but without, `end`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Range {
    start: Box<str>,
    end: Box<str>,
    since_ms: u64,
}

impl Range {
    fn bytes(&self) -> usize {
        self.start.len() + self.end.len()
    }
}

/// Sorted ranges of paths, each with the time since which it is in the set.
///
/// The set is exact about the files of an index, unless they are scattered over more ranges than
/// fit. It then has too many, but never too few.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PathRanges(Vec<Range>);

/// The first text that follows a path.
fn after(path: &str) -> String {
    [path, "\0"].concat()
}

/// A text that follows every path. It is longer than a name can be.
fn end_of_all() -> String {
    String::from_iter([char::MAX; 256])
}

impl PathRanges {
    pub fn all(since_ms: u64) -> PathRanges {
        PathRanges(vec![Range { start: "".into(), end: end_of_all().into(), since_ms }])
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The start and the end of each range.
    pub fn bounds(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|range| (&*range.start, &*range.end))
    }

    /// The published files in the set.
    pub fn files<'a>(&'a self, index: &'a Index) -> impl Iterator<Item = PackedItem<'a>> {
        self.bounds().flat_map(|range| index.files_between(range))
    }

    /// Their number. During a first sync the set has nearly all, and every status asks. So the
    /// others are counted alongside, and the count that ends first decides.
    pub fn count_files(&self, index: &Index) -> u64 {
        let last = end_of_all();
        let ends = once("").chain(self.bounds().map(|(_, end)| end));
        let starts = self.bounds().map(|(start, _)| start).chain([&*last]);
        let mut outside = ends.zip(starts).flat_map(|gap| index.files_between(gap));
        let (mut count, mut others) = (0, 0);
        for _ in self.files(index) {
            count += 1;
            if count > HEAD_START {
                if outside.next().is_none() {
                    return index.totals().files - index.edited_files() as u64 - others;
                }
                others += 1;
            }
        }
        count
    }

    /// The time of the oldest range.
    pub fn since_ms(&self) -> Option<u64> {
        self.0.iter().map(|range| range.since_ms).min()
    }

    /// The same among those that overlap a range.
    pub fn since_ms_within(&self, (start, end): (&str, &str)) -> Option<u64> {
        self.0[self.overlapping(start, end)].iter().map(|range| range.since_ms).min()
    }

    /// The time of the range that has a path.
    pub fn since_ms_of(&self, path: &str) -> Option<u64> {
        self.find(path).map(|at| self.0[at].since_ms)
    }

    fn overlapping(&self, start: &str, end: &str) -> std::ops::Range<usize> {
        let first = self.0.partition_point(|range| *range.end <= *start);
        first..first + self.0[first..].partition_point(|range| *range.start < *end)
    }

    pub fn contains(&self, path: &str) -> bool {
        self.find(path).is_some()
    }

    fn find(&self, path: &str) -> Option<usize> {
        let at = self.0.partition_point(|range| *range.end <= *path);
        self.0.get(at).is_some_and(|range| *range.start <= *path).then_some(at)
    }

    /// Adds a path. If it is there already, it keeps its time.
    pub fn insert(&mut self, path: &str, since_ms: u64, index: &Index) {
        if self.find(path).is_none() {
            self.insert_range((path, &after(path)), since_ms, index);
        }
    }

    /// Adds sorted paths. If there are many, it adds all between the first and the last instead.
    pub fn insert_sorted<'a>(
        &mut self,
        mut paths: impl DoubleEndedIterator<Item = &'a str>,
        index: &Index,
    ) {
        paths.by_ref().take(RANGES_MAX / 2).for_each(|path| self.insert(path, 0, index));
        if let Some(first) = paths.next() {
            self.insert_range((first, &after(paths.next_back().unwrap_or(first))), 0, index);
        }
    }

    pub fn insert_range(&mut self, (start, end): (&str, &str), since_ms: u64, index: &Index) {
        if start >= end {
            return;
        }
        let place = self.overlapping(start, end);
        let old = &self.0[place.clone()];
        let range = Range {
            start: old.first().map_or(start, |first| start.min(&first.start)).into(),
            end: old.last().map_or(end, |last| end.max(&last.end)).into(),
            since_ms: old.iter().map(|range| range.since_ms).fold(since_ms, u64::min),
        };
        self.0.splice(place, [range]);
        if self.0.len() > RANGES_MAX {
            self.compact(index);
        }
    }

    pub fn remove(&mut self, path: &str, index: &Index) {
        let Some(at) = self.find(path) else { return };
        let before = Range { end: path.into(), ..self.0[at].clone() };
        let behind = Range { start: after(path).into(), ..self.0[at].clone() };
        self.0.splice(at..=at, [before, behind].into_iter().filter(|part| part.start < part.end));
        if self.0.len() > RANGES_MAX {
            self.compact(index);
        }
    }

    /// Whether the next change may merge ranges.
    pub fn is_full(&self) -> bool {
        self.0.len() >= RANGES_MAX
    }

    /// Lets each range begin at a file of this index, so that searches pass no deleted ones.
    pub fn retain_files(&mut self, index: &Index) {
        self.begin_at(|range| index.files_between(range).next().map(|one| one.path()));
    }

    /// The same, but paths with local changes stay. A revert brings their files back, and is no
    /// change that would add them again.
    pub fn retain_published(&mut self, index: &Index) {
        self.begin_at(|(start, end)| {
            let file = index.files_between((start, end)).next().map(|one| one.path());
            let bounds = (Bound::Included(start), Bound::Excluded(end));
            let changed = index.local_changes().range::<str, _>(bounds).next();
            file.into_iter().chain(changed.map(|path| path.to_string())).min()
        });
    }

    /// Moves the start of each range, or drops it.
    fn begin_at(&mut self, first: impl Fn((&str, &str)) -> Option<String>) {
        self.0.retain_mut(|range| {
            first((&range.start, &range.end)).map(|path| range.start = path.into()).is_some()
        });
    }

    /// Merges the ranges between which this index has nothing, so that a directory takes one.
    pub fn merge_neighbours(&mut self, index: &Index) {
        self.merge_if(|gap| !index.has_between(gap));
    }

    /// Makes it small enough to be sent or saved.
    pub fn fit(&mut self, index: &Index) {
        if self.bytes() > BYTES_MAX {
            self.compact(index);
        }
    }

    fn bytes(&self) -> usize {
        self.0.iter().map(Range::bytes).sum()
    }

    fn compact(&mut self, index: &Index) {
        self.merge_if(|gap| index.files_between(gap).next().is_none());
        while self.0.len() > RANGES_MAX / 2 || self.bytes() > BYTES_MAX {
            // The longer the common prefix, the fewer files are likely to lie between.
            let gaps = self.0.windows(2).map(|pair| common_prefix((&pair[0].end, &pair[1].start)));
            let Some(longest) = gaps.max() else { return };
            self.merge_if(|gap| common_prefix(gap) == longest);
        }
    }

    fn merge_if(&mut self, closes: impl Fn((&str, &str)) -> bool) {
        self.0.dedup_by(|next, last| {
            let merges = closes((&last.end, &next.start));
            if merges {
                last.end = std::mem::take(&mut next.end);
                last.since_ms = last.since_ms.min(next.since_ms);
            }
            merges
        });
    }

    /// The paths that are in both, each with the later time.
    pub fn intersection(&self, other: &PathRanges) -> PathRanges {
        let common = self.0.iter().flat_map(|ours| {
            other.0[other.overlapping(&ours.start, &ours.end)].iter().map(|theirs| Range {
                start: (&ours.start).max(&theirs.start).clone(),
                end: (&ours.end).min(&theirs.end).clone(),
                since_ms: ours.since_ms.max(theirs.since_ms),
            })
        });
        PathRanges(common.collect())
    }
}

fn common_prefix((one, other): (&str, &str)) -> usize {
    one.bytes().zip(other.bytes()).take_while(|(a, b)| a == b).count()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;
    use crate::Version;
    use crate::entry::{Entry, Kind};
    use crate::index::Row;

    fn index_of(paths: &[String]) -> Index {
        let kind = Kind::Link { target: Default::default() };
        let entry = Entry { version: Version::of_unknown_origin(&kind), kind, ..Entry::unknown() };
        let mut index = Index::default();
        for path in paths {
            index.set(path.as_str().into(), Row::new(entry.clone(), None));
        }
        index
    }

    fn files(set: &PathRanges, index: &Index) -> BTreeSet<String> {
        set.files(index).map(|item| item.path()).collect()
    }

    #[test]
    fn large_directories_stay_exact_and_scattered_files_are_never_missed() {
        let paths = Vec::from_iter((0..1_800).map(|n| format!("{}/{n:0200}", n / 600)));
        let index = index_of(&paths);
        for step in [1, 2] {
            let chosen = paths.iter().step_by(step).filter(|path| !path.starts_with('1'));
            let chosen = BTreeSet::from_iter(chosen.cloned());
            let mut set = PathRanges::default();
            chosen.iter().for_each(|path| set.insert(path, 0, &index));
            set.fit(&index);
            let found = files(&set, &index);
            assert!(found.is_superset(&chosen) && found.len() <= 1_200);
            assert!(set.bytes() <= BYTES_MAX && set.0.len() <= RANGES_MAX);
        }
    }

    #[test]
    fn files_are_counted_whether_the_set_has_few_or_nearly_all() {
        let paths = Vec::from_iter((0..1_000).map(|n| format!("{n:03}")));
        let mut index = index_of(&paths);
        let edit = Box::new(index.get("500").unwrap().seen());
        index.set("500".into(), Row { local_change: Some(edit), ..index.get("500").unwrap() });
        index.set("501".into(), Row::new(Entry::unknown(), None));
        for ranges in
            [&[("0", "1")][..], &[("0", "6")], &[("002", "3"), ("31", "999")], &[("", "a")]]
        {
            let mut set = PathRanges::default();
            ranges.iter().for_each(|range| set.insert_range(*range, 0, &index));
            assert_eq!(set.count_files(&index), files(&set, &index).len() as u64, "{ranges:?}");
        }
        assert_eq!(PathRanges::all(0).count_files(&index), 998);
    }

    proptest! {
        #[test]
        fn it_acts_like_a_set(steps in prop::collection::vec((0..4, "[ab/]{1,3}", "[ab]{0,2}"), 0..20)) {
            let paths = Vec::from_iter(steps.iter().map(|(_, path, _)| path.clone()));
            let index = index_of(&paths);
            let mut set = PathRanges::default();
            let mut model = BTreeSet::new();
            for (step, path, end) in &steps {
                let before = (set.clone(), model.clone());
                if *step == 0 {
                    set.insert(path, 0, &index);
                    model.insert(path.clone());
                } else if *step == 1 {
                    set.remove(path, &index);
                    model.remove(path);
                } else if *step == 2 {
                    set.merge_neighbours(&index);
                } else {
                    set.insert_range((path, end), 0, &index);
                    model.extend(paths.iter().filter(|one| (path..end).contains(one)).cloned());
                }
                prop_assert_eq!(&files(&set, &index), &model);
                prop_assert_eq!(files(&set.intersection(&before.0), &index), &model & &before.1);
            }
        }
    }
}
