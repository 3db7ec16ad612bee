//! The heap of glibc.
#![allow(unsafe_code)]

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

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
