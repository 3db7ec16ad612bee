//! What the default tier must contain, and how `scripts/tiers.sh` selects the other tiers.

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

/// A test program whose ignored tests are in the file `marks`. The test `bad` fails.
const PROGRAM: &str = r#"#!/bin/bash
case "$*" in
*--list) sed 's/ .*/: test/' marks ;;
--exact*) sed -E 's/([^ ]+) /test \1 ... ignored, /' marks ;;
*) echo "ran ${*:4}" && [[ $* != *bad* ]] ;;
esac"#;

const MARKS: &str = "long full: slow\nmounts system: needs root, to mount a disk\n\
                     shell system: needs sh and bash\nrare system: needs sh and no-such-program\n";

/// Runs functions of `tiers.sh` on [`PROGRAM`], in a tree whose only written test is `long`.
fn with_marks(marks: &str, commands: &str) -> Done {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("marks"), marks).unwrap();
    let script = format!(
        r#"set -euo pipefail
        for part in lib toolchain steps tiers; do source "$0/scripts/$part.sh"; done
        mkdir src tests && printf '#[test]\nfn long()' >tests/one.rs
        say "$1" >program && chmod +x program
        printf '.\tone\t./program\n' >"$step_files/programs"
        {commands}"#
    );
    let mut bash = Command::new("bash");
    Done::of(bash.args(["-c", &script, ROOT, PROGRAM]).current_dir(&dir).output().unwrap())
}

#[test]
fn the_full_tier_runs_all_that_it_can_without_root_and_nothing_twice() {
    let ran = |commands| with_marks(MARKS, commands).stdout.replace("-- one\n", "");
    assert_eq!(ran("each_program slow_tests_of"), "ran long shell\n");
    assert_eq!(
        ran("selected=('system tests'); each_program slow_tests_of; each_program system_tests_of"),
        "ran long\nran mounts shell rare\n"
    );
    assert_eq!(
        ran("echo 'long full: slow' >marks; each_program system_tests_of; echo none"),
        "none\n"
    );
}

#[test]
fn a_failed_test_or_a_program_that_cannot_list_its_tests_fails_the_step() {
    for before in ["true", "rm program"] {
        let done = with_marks("bad full: slow\n", &format!("{before}; each_program slow_tests_of"));
        assert!(done.code == Some(1) && done.stderr.contains("have failed: one"), "{done:?}");
    }
}

#[test]
fn the_summary_says_what_was_left_out_and_how_to_run_it() {
    let said = with_marks(MARKS, "selected=(tests); step tests note_other_tiers; summary").stdout;
    for (what, how) in
        [("- 1 slow", "--full"), ("- 3 tests", "--system"), ("- macOS", "--platforms")]
    {
        assert!(said.lines().any(|line| line.starts_with(what) && line.ends_with(how)), "{said}");
    }
}

#[test]
fn a_test_that_is_not_compiled_or_has_no_known_tier_is_found() {
    assert_eq!(with_marks(MARKS, "all_tests_have_a_tier").code, Some(0));
    for marks in ["other full: slow\n", "long later: maybe\n"] {
        let done = with_marks(marks, "all_tests_have_a_tier");
        assert!(done.code == Some(1) && done.stderr.contains("in no tier: long"), "{done:?}");
    }
}

#[test]
fn a_process_that_a_failed_test_leaves_behind_does_not_hold_up_the_run() {
    let done = with_marks(
        MARKS,
        r#"with_output_in out sh -c 'sleep 40 & echo $! >left; echo failed >&2; exit 3' || say $?
        cat out; ((SECONDS < 40)) && kill "$(<left)""#,
    );
    assert_eq!((done.code, &*done.stdout), (Some(0), "failed\n3\nfailed\n"), "{done:?}");
}
