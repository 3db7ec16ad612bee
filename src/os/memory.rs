//! Returns freed memory to the system.
//!
//! The allocator of glibc keeps nearly all that it has ever handed out, so a daemon would stay as
//! large as its largest job. The allocators of other systems give memory back by themselves.

use std::time::Duration;

/// A process that has computed this long between two calls may have freed much.
const BUSY: Duration = Duration::from_millis(100);

/// Makes threads share their freed memory. Otherwise each worker keeps the buffers of its last job,
/// and a process grows with the number of threads that have ever worked. To be called before any
/// thread starts.
pub fn share_between_threads() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    crate::sys::memory::limit_arenas();
}

/// Trims the heap after work, and leaves an idle process alone.
#[derive(Debug, Default)]
pub struct Trimmer {
    /// The processor time at the last call.
    used: Duration,
    was_busy: bool,
}

impl Trimmer {
    /// To be called every few seconds.
    pub fn tick(&mut self) {
        #[cfg(all(target_os = "linux", target_env = "gnu"))]
        if self.is_due(crate::sys::memory::processor_time()) {
            crate::sys::memory::trim();
        }
    }

    /// A job may free its memory just after a call, so one more trim follows the work.
    #[cfg_attr(not(all(target_os = "linux", target_env = "gnu")), allow(dead_code))]
    fn is_due(&mut self, used: Duration) -> bool {
        let is_busy = used.saturating_sub(std::mem::replace(&mut self.used, used)) >= BUSY;
        std::mem::replace(&mut self.was_busy, is_busy) || is_busy
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heap_is_trimmed_until_once_after_the_work() {
        let mut trimmer = Trimmer::default();
        let due =
            [5, 10, 900, 2_000, 2_010, 2_020].map(|ms| trimmer.is_due(Duration::from_millis(ms)));
        assert_eq!(due, [false, false, true, true, true, false]);
    }
}
