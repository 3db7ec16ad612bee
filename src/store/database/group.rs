//! Lets the threads that write at the same time share one transaction, and so one disk sync.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::{Condvar, Mutex, MutexGuard};

/// The writes to one database. A change of type `T` must be harmless if it is committed twice.
#[derive(derive_more::Debug)]
#[debug("GroupCommit")]
pub struct GroupCommit<T> {
    writes: Mutex<Writes<T>>,
    commit_ended: Condvar,
}

/// Each write has a number. It is saved once that number is neither waiting nor committing.
struct Writes<T> {
    next: u64,
    waiting: BTreeMap<u64, Vec<T>>,
    committing: BTreeSet<u64>,
}

impl<T> Writes<T> {
    fn must_wait(&self, number: u64) -> bool {
        self.committing.contains(&number)
            || !self.committing.is_empty() && self.waiting.contains_key(&number)
    }
}

impl<T> GroupCommit<T> {
    pub fn new() -> GroupCommit<T> {
        let writes = Writes { next: 0, waiting: BTreeMap::new(), committing: BTreeSet::new() };
        GroupCommit { writes: Mutex::new(writes), commit_ended: Condvar::new() }
    }

    /// Returns once the changes are saved, by another thread or by `commit`, which must not panic.
    pub fn write<E>(
        &self,
        changes: Vec<T>,
        commit: impl FnOnce(&[&T]) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut writes = self.writes.lock();
        let number = writes.next;
        writes.next += 1;
        writes.waiting.insert(number, changes);
        self.commit_ended.wait_while(&mut writes, |writes| writes.must_wait(number));
        if !writes.waiting.contains_key(&number) {
            return Ok(());
        }
        let mut group = std::mem::take(&mut writes.waiting);
        writes.committing.extend(group.keys());
        let all = Vec::from_iter(group.values().flatten());
        let result = MutexGuard::unlocked(&mut writes, || commit(&all));
        if result.is_err() {
            // The others try again, so that each gets an error of its own.
            group.remove(&number);
            writes.waiting.append(&mut group);
        }
        writes.committing.clear();
        self.commit_ended.notify_all();
        result
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    /// Writes 1, 2 and 3 while 0 is being committed. Returns each commit, and the number of failed
    /// writes.
    fn commits(failing: usize) -> (Vec<Vec<u8>>, usize) {
        let (group, commits) = (&GroupCommit::new(), &Mutex::new(Vec::new()));
        let commit = move |changes: &[&u8]| {
            let mut changes = Vec::from_iter(changes.iter().copied().copied());
            changes.sort_unstable();
            let mut commits = commits.lock();
            commits.push(changes);
            if commits.len() == failing { Err(()) } else { Ok(()) }
        };
        let failures = thread::scope(|scope| {
            let mut others = Vec::new();
            let first = group.write(vec![0], |changes| {
                others.extend((1..=3).map(|n| scope.spawn(move || group.write(vec![n], commit))));
                while group.writes.lock().waiting.len() < 3 {
                    thread::yield_now();
                }
                commit(changes)
            });
            let others = others.into_iter().map(|other| other.join().unwrap());
            others.chain([first]).filter(Result::is_err).count()
        });
        (commits.lock().clone(), failures)
    }

    #[test]
    fn the_writes_that_come_during_a_commit_share_the_next() {
        assert_eq!(commits(0), (vec![vec![0], vec![1, 2, 3]], 0));
    }

    #[test]
    fn after_a_failed_commit_no_write_counts_as_saved_without_another() {
        assert_eq!(commits(1), (vec![vec![0], vec![1, 2, 3]], 1));
        let (commits, failures) = commits(2);
        assert_eq!((commits.len(), commits[2].len(), failures), (3, 2, 1));
    }
}
