//! Tells a service from a daemon that was started by hand.
//!
//! Neither redirected output nor the mere presence of systemd's variables is evidence: every
//! terminal of a desktop session inherits them.

use std::io::{IsTerminal, stdout};
use std::sync::OnceLock;

static IS_SERVICE: OnceLock<bool> = OnceLock::new();

/// Declares this process a service. It must precede the first call of [`is_service`].
pub fn declare_service() {
    IS_SERVICE.get_or_init(|| true);
}

/// Whether this process runs as a service. The answer never changes.
pub fn is_service() -> bool {
    *IS_SERVICE.get_or_init(|| {
        // The container image sets KITH_SERVICE.
        !stdout().is_terminal()
            && (variable_is("KITH_SERVICE", "1") || is_main_process() || prints_to_journal())
    })
}

fn variable_is(name: &str, value: &str) -> bool {
    std::env::var_os(name).is_some_and(|found| found == value)
}

/// Whether systemd has started this very process. Before version 248, only a watchdog shows that.
fn is_main_process() -> bool {
    let pid = std::process::id().to_string();
    variable_is("SYSTEMD_EXEC_PID", &pid) || variable_is("WATCHDOG_PID", &pid)
}

/// The test of systemd.exec(5), which also works behind a wrapper script.
fn prints_to_journal() -> bool {
    #[cfg(target_os = "linux")]
    return rustix::fs::fstat(stdout())
        .is_ok_and(|out| variable_is("JOURNAL_STREAM", &format!("{}:{}", out.st_dev, out.st_ino)));
    #[cfg(not(target_os = "linux"))]
    false
}
