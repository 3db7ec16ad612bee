//! A set that remembers only the latest values.

use std::collections::{BTreeSet, VecDeque};

/// The last `MAX` distinct values that were inserted.
#[derive(Debug)]
pub(super) struct Recent<T, const MAX: usize> {
    values: BTreeSet<T>,
    oldest_first: VecDeque<T>,
}

impl<T, const MAX: usize> Default for Recent<T, MAX> {
    fn default() -> Self {
        Recent { values: BTreeSet::new(), oldest_first: VecDeque::new() }
    }
}

impl<T: Copy + Ord, const MAX: usize> Recent<T, MAX> {
    pub fn contains(&self, value: &T) -> bool {
        self.values.contains(value)
    }

    pub fn remove(&mut self, value: &T) {
        if self.values.remove(value) {
            self.oldest_first.retain(|other| other != value);
        }
    }

    /// Returns whether the value is new.
    pub fn insert(&mut self, value: T) -> bool {
        if !self.values.insert(value) {
            return false;
        }
        self.oldest_first.push_back(value);
        if self.oldest_first.len() > MAX
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.values.remove(&oldest);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_value_is_forgotten() {
        let mut recent = Recent::<u8, 2>::default();
        assert_eq!([3, 1, 3, 2].map(|value| recent.insert(value)), [true, true, false, true]);
        assert_eq!([1, 2, 3].map(|value| recent.contains(&value)), [true, true, false]);
        recent.remove(&1);
        assert!(recent.insert(1) && recent.contains(&2));
    }
}
