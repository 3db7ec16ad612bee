//! What the default tier must contain, and how `scripts/tiers.sh` runs tests.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::common::Done;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(ROOT).join(path)).expect(path)
}

#[test]
fn the_default_tier_has_a_test_of_each_capability_and_simulator() {
    for path in [
        "tests/cluster/broadcasts.rs",
        "tests/cluster/forwarding.rs",
        "tests/cluster/hooks.rs",
        "tests/cluster/inviting.rs",
        "tests/cluster/link.rs",
        "tests/cluster/members.rs",
        "tests/cluster/queries.rs",
        "tests/cluster/remote_ui.rs",
        "tests/cluster/routing.rs",
        "tests/folders/browsing.rs",
        "tests/folders/deletions.rs",
        "tests/health/telling.rs",
        "tests/mail/losing.rs",
        "tests/pieces/fetching.rs",
        "src/core/folders/tests/folders_sim/main.rs",
        "src/core/mail/tests/mail_sim/storm.rs",
        "src/core/tests/sim/joining.rs",
        "src/core/tests/tunnel_sim/main.rs",
    ] {
        assert!(read(path).contains("#[test]\nfn "), "all tests of {path} are ignored");
    }
    for test in ["what_the_readme_sets_up", "the_page_on_replicas_works"] {
        assert!(read("tests/docs.rs").contains(&format!("#[test]\nfn {test}")), "{test}");
    }
}

#[test]
fn the_default_tier_uses_the_profile_of_the_start_script_which_optimises_none_of_our_crates() {
    let manifest: toml::Table = toml::from_str(&read("Cargo.toml")).unwrap();
    let profiles = &manifest["profile"];
    assert_eq!((profiles.get("test"), profiles["dev"].get("opt-level")), (None, None));
    let optimised = profiles["dev"]["package"].as_table().unwrap();
    assert_eq!(optimised.keys().find(|name| name.starts_with("kith")), None);
}

/// Runs functions of `tiers.sh` with a shell script in place of cargo, in a tree whose only written
/// test is `long`.
fn with_cargo(cargo: &str, commands: &str) -> Done {
    let dir = tempfile::tempdir().unwrap();
    let script = format!(
        r#"set -euo pipefail
        for part in lib toolchain steps tiers; do source "$0/scripts/$part.sh"; done
        mkdir src tests && printf '#[test]\nfn long()' >tests/one.rs
        printf '#!/bin/bash\n%s' "$1" >cargo && chmod +x cargo
        HOST=host PATH=$PWD:$PATH
        {commands}"#
    );
    let mut bash = Command::new("bash");
    Done::of(bash.args(["-c", &script, ROOT, cargo]).current_dir(&dir).output().unwrap())
}

#[test]
fn a_failed_unit_test_fails_the_step_and_the_other_programs_still_run() {
    let done = with_cargo(r#"echo "ran $1"; [[ $* != *--lib* ]]"#, "slow_tests");
    assert_eq!((done.code, &*done.stdout), (Some(1), "ran test\nran test-optimised\n"), "{done:?}");
}

#[test]
fn a_test_that_is_not_compiled_is_found() {
    assert_eq!(with_cargo("echo 'one::long: test'", "all_tests_have_a_tier").code, Some(0));
    let done = with_cargo("echo 'one::other: test'", "all_tests_have_a_tier");
    assert!(done.code == Some(1) && done.stderr.contains("in no tier: long"), "{done:?}");
}

#[test]
fn a_process_that_a_failed_test_leaves_behind_does_not_hold_up_the_run() {
    let done = with_cargo(
        "sleep 40 & echo $! >left; echo 'SKIPPED one' >&2; exit 3",
        r#"run_tests test -- || say $?; skipped_tests; ((SECONDS < 40)) && kill "$(<left)""#,
    );
    assert_eq!((done.code, &*done.stdout), (Some(0), "SKIPPED one\n3\none\n"), "{done:?}");
}
