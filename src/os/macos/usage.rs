//! The resource usage of this process.

use rustix::time::{ClockId, clock_gettime};

use super::processes::task_info;
use crate::unix::clock::milliseconds;
use crate::usage::Usage;

pub(crate) fn read() -> Usage {
    let info = task_info(std::process::id());
    // One of the descriptors is the open directory itself.
    let fds = std::fs::read_dir("/dev/fd").map(|fds| fds.count().saturating_sub(1));
    Usage {
        // The times in `info` have a unit that depends on the processor.
        cpu_s: Some(milliseconds(clock_gettime(ClockId::ProcessCPUTime)) as f64 / 1000.0),
        started_s: info.map(|info| info.pbsd.pbi_start_tvsec as f64),
        resident_bytes: info.map(|info| info.ptinfo.pti_resident_size as f64),
        virtual_bytes: info.map(|info| info.ptinfo.pti_virtual_size as f64),
        threads: info.map(|info| info.ptinfo.pti_threadnum.into()),
        open_fds: fds.ok().map(|count| count as f64),
        max_fds: Some(crate::limits::open_files() as f64),
    }
}
