//! A clock that keeps running while the machine sleeps, and a timer for idle times.

use std::time::{Duration, Instant};

/// Milliseconds since boot, including sleep. Unlike the time of day, this clock cannot be set.
pub fn boot_ms() -> u64 {
    crate::sys::clock::boot_ms()
}

/// Like [`tokio::time::sleep`], which wakes its thread once for each level of its timer wheel. On
/// Linux this wakes it only at the end, but takes a file descriptor meanwhile.
pub fn sleep(wait: Duration) -> impl Future<Output = ()> {
    let end = Instant::now() + wait;
    async move {
        #[cfg(target_os = "linux")]
        if !*crate::sys::clock::MAY_BE_MOVED {
            match crate::sys::clock::sleep_until(end).await {
                Ok(()) => return,
                Err(error) => log::debug!("the system has no timer to spare: {error}"),
            }
        }
        tokio::time::sleep_until(end.into()).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_sleep_ends_but_never_early() {
        for wait in [0, 1, 80].map(Duration::from_millis) {
            let begin = Instant::now();
            tokio::time::timeout(Duration::from_secs(60), sleep(wait)).await.expect("it ends");
            assert!(begin.elapsed() >= wait);
        }
    }

    /// Runs in a process of its own, because the children of other tests send SIGCHLD, which can
    /// wake any thread.
    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_sleep_wakes_its_thread_once() {
        if std::env::var_os("IS_ALONE").is_some() {
            sleep(Duration::from_millis(160)).await;
            let parks = tokio::runtime::Handle::current().metrics().worker_park_count(0);
            assert!(parks <= 1, "{parks} wake-ups");
            return;
        }
        let mut alone = std::process::Command::new(std::env::current_exe().unwrap());
        let output = alone.arg("a_sleep_wakes_its_thread_once").env("IS_ALONE", "1").output();
        let report = String::from_utf8(output.unwrap().stdout).unwrap();
        assert!(report.contains("ok. 1 passed"), "{report}");
    }

    #[test]
    fn the_clock_counts_milliseconds() {
        let before = boot_ms();
        std::thread::sleep(std::time::Duration::from_millis(100));
        // The clock of Windows advances in steps of 16 ms.
        assert!((60..60_000).contains(&(boot_ms() - before)));
    }
}
