//! The resource usage of this process, from `/proc/self`.

use std::fs;

use procfs::process::Process;

use crate::usage::Usage;

pub(crate) fn read() -> Usage {
    // One of the descriptors is the open directory itself.
    let fds = fs::read_dir("/proc/self/fd").map(|fds| fds.count().saturating_sub(1));
    let Ok(stat) = Process::myself().and_then(|me| me.stat()) else { return Usage::default() };
    let seconds = |ticks: u64| ticks as f64 / procfs::ticks_per_second() as f64;
    Usage {
        cpu_s: Some(seconds(stat.utime + stat.stime)),
        started_s: procfs::boot_time_secs().ok().map(|boot| boot as f64 + seconds(stat.starttime)),
        resident_bytes: Some((stat.rss * procfs::page_size()) as f64),
        virtual_bytes: Some(stat.vsize as f64),
        threads: Some(stat.num_threads as f64),
        open_fds: fds.ok().map(|count| count as f64),
        max_fds: Some(crate::limits::open_files() as f64),
    }
}
