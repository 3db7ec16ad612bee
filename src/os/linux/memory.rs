//! The heap of glibc.
#![allow(unsafe_code)]

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// About as many threads compute at one time, so they rarely wait for each other's arena.
const ARENAS_MAX: libc::c_int = 4;

/// The default is eight for each processor.
pub(crate) fn limit_arenas() {
    // SAFETY: it takes only integers.
    if unsafe { libc::mallopt(libc::M_ARENA_MAX, ARENAS_MAX) } == 0 {
        log::debug!("the allocator takes no limit on its arenas");
    }
}

/// The time that all threads of this process have computed.
pub(crate) fn processor_time() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(time.tv_sec.cast_unsigned(), time.tv_nsec as u32)
}

/// Gives the free pages of the heap back.
pub(crate) fn trim() {
    // SAFETY: it takes no pointer, and locks each arena while it works on it.
    unsafe { libc::malloc_trim(0) };
}
