//! Checks the guarantees of [`kith_os`] that do not depend on a disk.

use std::env::consts::{ARCH, OS};
use std::io;
use std::time::{Duration, Instant};

use jiff::tz::TimeZone;
use kith_os::clock::boot_ms;
use kith_os::inspect;

use super::{ensure, eventually, judged};
use crate::cli::doctor::Check;
use crate::cli::doctor::checks::{ok, warning};

pub fn checks() -> Vec<Check> {
    let system = inspect::system_name().unwrap_or_else(|| OS.into());
    let kernel = inspect::kernel_version().unwrap_or_else(|| "unknown".into());
    vec![
        ok(
            "system",
            format!("version {} on {system} ({ARCH}), kernel {kernel}", env!("CARGO_PKG_VERSION")),
        ),
        judged("clock", "the boot clock keeps up with the timers", clock_advances()),
        match TimeZone::try_system() {
            Ok(_) => ok("time zone", "the local time zone is known"),
            Err(error) => {
                warning("time zone", format!("the local time zone is unknown: {error}"), "set TZ")
            }
        },
    ]
}

fn clock_advances() -> io::Result<()> {
    const SPAN: Duration = Duration::from_millis(100);
    let before_ms = boot_ms();
    let begun = Instant::now();
    eventually(SPAN, || Ok(begun.elapsed() >= SPAN))?;
    // Its steps can be as long as 16 ms.
    ensure(Duration::from_millis(boot_ms().saturating_sub(before_ms)) >= SPAN / 2, "it is too slow")
}
