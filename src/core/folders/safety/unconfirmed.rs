//! The published changes of this device that nobody has confirmed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::folders::index::FolderPath;
use crate::folders::status::PATHS_SHOWN;
use crate::mesh::Time;

/// Maximum number of changes whose paths are kept. Further ones are only counted.
const NAMED_MAX: usize = 1_024;

#[derive(Clone, Copy, Debug)]
struct Span {
    /// The first change that is not confirmed, Unix milliseconds.
    since_ms: u64,
    /// The last change.
    changed_at: Time,
}

impl Span {
    fn extend(&mut self, later: Span) {
        self.since_ms = self.since_ms.min(later.since_ms);
        self.changed_at = self.changed_at.max(later.changed_at);
    }

    /// Cuts off what came before a moment. Returns whether anything is left.
    fn cut(&mut self, at: Time, at_ms: u64) -> bool {
        self.since_ms = self.since_ms.max(at_ms);
        self.changed_at >= at
    }
}

/// [`Unconfirmed`] as it is saved.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::folders) struct Saved {
    /// The first paths, each with its time.
    named: Vec<(String, u64)>,
    /// The number of the others, and the time of the oldest.
    unnamed: Option<(u64, u64)>,
}

/// The changes, one for each path.
#[derive(Debug, Default)]
pub(in crate::folders) struct Unconfirmed {
    named: BTreeMap<FolderPath, Span>,
    unnamed: Option<(u64, Span)>,
}

impl Unconfirmed {
    pub fn load(saved: &Saved) -> Unconfirmed {
        let span = |since_ms| Span { since_ms, changed_at: Time(0) };
        Unconfirmed {
            named: saved.named.iter().map(|(path, ms)| (path.as_str().into(), span(*ms))).collect(),
            unnamed: saved.unnamed.map(|(count, since_ms)| (count, span(since_ms))),
        }
    }

    pub fn save(&self) -> Saved {
        let first = self.named.iter().take(PATHS_SHOWN);
        let named = Vec::from_iter(first.map(|(path, span)| (path.to_string(), span.since_ms)));
        let oldest = self.times().skip(named.len()).min();
        Saved { unnamed: oldest.map(|ms| (self.count() - named.len() as u64, ms)), named }
    }

    pub fn count(&self) -> u64 {
        self.named.len() as u64 + self.unnamed.map_or(0, |(count, _)| count)
    }

    pub fn since_ms(&self) -> Option<u64> {
        self.times().min()
    }

    fn times(&self) -> impl Iterator<Item = u64> {
        let unnamed = self.unnamed.iter().map(|(_, span)| span);
        self.named.values().chain(unnamed).map(|span| span.since_ms)
    }

    pub fn paths(&self) -> impl Iterator<Item = &FolderPath> {
        self.named.keys()
    }

    pub fn add(&mut self, path: &FolderPath, since_ms: u64, now: Time) {
        let span = Span { since_ms, changed_at: now };
        if let Some(known) = self.named.get_mut(path) {
            known.extend(span);
        } else if self.named.len() < NAMED_MAX {
            self.named.insert(path.clone(), span);
        } else {
            self.add_unnamed(1, since_ms, now);
        }
    }

    pub fn add_unnamed(&mut self, more: u64, since_ms: u64, now: Time) {
        if more > 0 {
            let span = Span { since_ms, changed_at: now };
            let (count, known) = self.unnamed.get_or_insert((0, span));
            *count += more;
            known.extend(span);
        }
    }

    pub fn remove(&mut self, path: &str) {
        self.named.remove(path);
    }

    /// Another device has everything from before a moment, which is given by both clocks.
    pub fn confirm_before(&mut self, at: Time, at_ms: u64) {
        self.named.retain(|_, span| span.cut(at, at_ms));
        self.unnamed.take_if(|(_, span)| !span.cut(at, at_ms));
    }

    /// Another device lacks only these paths, each since the given time at the earliest.
    /// `is_own` tells which paths may be among the changes that were only counted.
    pub fn confirm_except(&mut self, lacking: &[(FolderPath, u64)], is_own: impl Fn(&str) -> bool) {
        let before = std::mem::take(self);
        for (path, since_ms) in lacking {
            let unnamed = || before.unnamed.filter(|_| is_own(path)).map(|(_, span)| span);
            if let Some(span) = before.named.get(path).copied().or_else(unnamed) {
                self.add(path, span.since_ms.max(*since_ms), span.changed_at);
            }
        }
        // The device lacks old changes, too, which cannot be told from the counted ones.
        if self.count() > before.count() {
            *self = before;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn many(count: u64) -> Unconfirmed {
        let mut all = Unconfirmed::default();
        (0..count).for_each(|n| all.add(&n.to_string().into(), 10 + n, Time(n)));
        all
    }

    #[test]
    fn a_file_that_keeps_changing_is_as_old_as_its_first_unconfirmed_change() {
        let mut all = many(2);
        all.add(&"0".into(), 60, Time(50));
        assert_eq!((all.count(), all.since_ms()), (2, Some(10)));
        all.confirm_before(Time(40), 50);
        assert_eq!((all.count(), all.since_ms()), (1, Some(50)));
    }

    #[test]
    fn any_number_of_changes_is_counted_and_saved_in_bounded_space() {
        let all = many(5_000);
        let saved = all.save();
        assert_eq!((all.paths().count(), saved.named.len()), (NAMED_MAX, PATHS_SHOWN));
        let mut all = Unconfirmed::load(&saved);
        assert_eq!((all.count(), all.since_ms()), (5_000, Some(10)));
        all.confirm_except(&[("4999".into(), 70), ("theirs".into(), 0)], |path| path != "theirs");
        assert_eq!(all.save(), Saved { named: vec![("4999".into(), 70)], unnamed: None });
    }
}
