//! Counts file-system calls, so that another thread can tell whether a disk hangs.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::Op;

#[derive(Debug, Default)]
struct Counts {
    begun: AtomicU64,
    ended: AtomicU64,
}

/// The calls on a disk. Writes are counted apart, because a frozen disk can still be read.
#[derive(Debug, Default)]
pub struct Activity {
    reads: Counts,
    writes: Counts,
}

/// A call that is under way until this is dropped.
#[derive(Debug)]
#[must_use]
pub struct Call<'a>(&'a Counts);

impl Drop for Call<'_> {
    fn drop(&mut self) {
        self.0.ended.fetch_add(1, Ordering::Relaxed);
    }
}

impl Activity {
    /// Counts a call.
    pub fn begin(&self, op: Op) -> Call<'_> {
        let reads = matches!(op, Op::Open | Op::List | Op::Stat | Op::Read);
        let counts = if reads { &self.reads } else { &self.writes };
        counts.begun.fetch_add(1, Ordering::Relaxed);
        Call(counts)
    }

    /// For reads and for writes: how many calls have ended, or none if no call is under way.
    pub fn sample(&self) -> [Option<u64>; 2] {
        [&self.reads, &self.writes].map(|counts| {
            let ended = counts.ended.load(Ordering::Relaxed);
            (counts.begun.load(Ordering::Relaxed) > ended).then_some(ended)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_do_not_hide_a_write_that_hangs() {
        let activity = Activity::default();
        let write = activity.begin(Op::Create);
        drop(activity.begin(Op::Stat));
        assert_eq!(activity.sample(), [None, Some(0)]);
        drop(write);
        assert_eq!(activity.sample(), [None, None]);
    }
}
