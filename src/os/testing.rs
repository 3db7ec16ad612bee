//! Shared by the tests of all packages.

/// Reports that a test was skipped, and why. Fails if `KITH_TESTS_COMPLETE` is set. `scripts/test.sh` sets this
/// variable if the machine can run every test.
pub fn skipped(why: &str) {
    let complete = std::env::var_os("KITH_TESTS_COMPLETE").is_some();
    assert!(!complete, "KITH_TESTS_COMPLETE is set, so nothing may be skipped, but {why}");
    eprintln!("SKIPPED: {why}");
}
