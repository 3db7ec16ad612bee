//! How `scripts/steps.sh` runs the steps of a tier.

use std::path::Path;
use std::process::Command;

use crate::common::{Done, wait_until};

/// Runs one shell line as the step `behind` in the background, and another as the step `front`.
/// Both run in `dir`.
fn run_steps(dir: &Path, behind: &str, front: &str) -> Done {
    let script = r#"set -euo pipefail
        source "$0/lib.sh" && source "$0/steps.sh"
        selected=(behind front) behind=$1
        computing() { step behind sh -c "$behind"; }
        beside front computing
        step 'not selected' false
        step front sh -c "$2"
        await_background
        summary"#;
    let scripts = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts");
    let mut bash = Command::new("bash");
    bash.args(["-c", script, scripts, behind, front]).current_dir(dir);
    Done::of(bash.output().expect("bash"))
}

/// The result of a step in the summary.
fn result<'a>(done: &'a Done, step: &str) -> Option<&'a str> {
    done.stdout.lines().find(|line| line.starts_with(step))?.rsplit("  ").next()
}

#[test]
fn steps_in_the_background_run_beside_the_others_and_are_reported() {
    let dir = tempfile::tempdir().expect("a directory");
    let behind = "timeout 40 sh -c 'until [ -e front ]; do sleep 0.01; done' && echo computed";
    let done = run_steps(dir.path(), behind, "touch front");
    assert_eq!(done.code, Some(0), "{}", done.stdout);
    assert!(done.stdout.contains("== behind\ncomputed\n"), "{}", done.stdout);
    assert_eq!([result(&done, "behind"), result(&done, "front")], [Some("ok"); 2]);
}

#[test]
fn a_failure_in_the_background_fails_the_tier_and_shows_its_output() {
    let dir = tempfile::tempdir().expect("a directory");
    let done = run_steps(dir.path(), "echo the cause >&2; exit 3", "true");
    assert_eq!(done.code, Some(1));
    assert!(done.stdout.contains("the cause"), "{}", done.stdout);
    assert_eq!(result(&done, "behind"), Some("FAILED (exit status 3)"));
}

#[test]
fn a_failure_in_the_foreground_stops_the_steps_in_the_background() {
    let dir = tempfile::tempdir().expect("a directory");
    let front = "timeout 40 sh -c 'until [ -s pid ]; do sleep 0.01; done'; exit 4";
    let done = run_steps(dir.path(), "echo $$ >pid; exec sleep 100", front);
    assert_eq!((done.code, result(&done, "front")), (Some(1), Some("FAILED (exit status 4)")));
    let pid = std::fs::read_to_string(dir.path().join("pid")).expect("it has started");
    let stat = format!("/proc/{}/stat", pid.trim());
    // It stays a zombie if nobody reaps orphans, as in some containers.
    wait_until("it has ended", || {
        std::fs::read_to_string(&stat).map_or(true, |stat| stat.contains(") Z "))
    });
}
