//! The resource usage of this process.

use windows_sys::Win32::System::ProcessStatus::{K32GetProcessMemoryInfo, PROCESS_MEMORY_COUNTERS};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, GetProcessHandleCount};

use super::processes::{Process, threads_of};
use crate::usage::Usage;

const TICKS_PER_SECOND: f64 = 1e7;
/// Seconds from 1601 to 1970.
const UNIX_EPOCH_S: f64 = 11_644_473_600.0;

pub(crate) fn read() -> Usage {
    let pid = std::process::id();
    let times = Process::open(pid).and_then(|process| process.times()).ok();
    let memory = memory();
    Usage {
        cpu_s: times.as_ref().map(|times| times.cpu as f64 / TICKS_PER_SECOND),
        started_s: times.map(|times| times.started as f64 / TICKS_PER_SECOND - UNIX_EPOCH_S),
        resident_bytes: memory.map(|memory| memory.WorkingSetSize as f64),
        virtual_bytes: memory.map(|memory| memory.PagefileUsage as f64),
        threads: threads_of(pid).ok().map(|threads| threads.len() as f64),
        open_fds: handles().map(f64::from),
        max_fds: Some(crate::limits::open_files() as f64),
    }
}

fn memory() -> Option<PROCESS_MEMORY_COUNTERS> {
    let mut counters = PROCESS_MEMORY_COUNTERS::default();
    let size = size_of_val(&counters) as u32;
    // SAFETY: the structure has the given size.
    let result = unsafe { K32GetProcessMemoryInfo(GetCurrentProcess(), &mut counters, size) };
    (result != 0).then_some(counters)
}

fn handles() -> Option<u32> {
    let mut count = 0;
    // SAFETY: the pointer is valid.
    let result = unsafe { GetProcessHandleCount(GetCurrentProcess(), &mut count) };
    // Wine does not count, and reports 0.
    (result != 0 && count > 0).then_some(count)
}
