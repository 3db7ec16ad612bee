//! A clock that keeps running while the machine sleeps.

/// Milliseconds since boot, including sleep. Unlike the time of day, this clock cannot be set.
pub fn boot_ms() -> u64 {
    crate::sys::clock::boot_ms()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_counts_milliseconds() {
        let before = boot_ms();
        std::thread::sleep(std::time::Duration::from_millis(100));
        // The clock of Windows advances in steps of 16 ms.
        assert!((60..60_000).contains(&(boot_ms() - before)));
    }
}
