//! Git neither stages nor cleans away what kith puts into a work tree.

use super::git;
use crate::common::wait_until;
use crate::folders::machine::{Machine, names, running, share, sync};

/// Two machines whose folder is itself a work tree.
fn work_tree() -> [Machine; 2] {
    let [desk, lap] = running(["desk", "lap"]);
    git(&desk, "cd ..; git init -q; echo .env > .gitignore; git add -A; git commit -qm first");
    share(&[&desk, &lap]);
    [desk, lap]
}

#[test]
#[ignore = "system: needs git"]
fn system_the_conflict_copy_of_a_file_that_git_ignores_is_staged_on_no_device() {
    let [desk, mut lap] = work_tree();
    lap.stop();
    desk.write(".env", "the desk's token");
    lap.write(".env", "the laptop's token");
    lap.start();
    sync(&[&desk, &lap, &desk]);
    for machine in [&desk, &lap] {
        let files = machine.files();
        let copies = Vec::from_iter(files.keys().filter(|name| name.contains(".conflict-")));
        assert!(matches!(&copies[..], [copy] if copy.starts_with(".env")), "{copies:?}");
        assert_eq!(git(machine, "cd ..; git add -A --dry-run"), "");
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_git_clean_spares_the_history() {
    let [desk, lap] = work_tree();
    desk.write("draft", "a draft");
    lap.until_has("draft", "a draft");
    desk.sh("rm notes/draft");
    sync(&[&desk, &lap]);
    lap.write("output", "built");
    git(&lap, "cd ..; git clean -qxdf");
    assert_eq!(lap.read("output"), None);
    assert_eq!(git(&lap, "cd ..; git add -A --dry-run"), "");
    desk.folder(&["restore", "notes/draft"]);
    desk.until_has("draft", "a draft");
}

#[test]
#[ignore = "system: needs git"]
fn system_git_clean_spares_the_history_although_the_repository_is_not_synced() {
    let [desk] = running(["desk"]);
    git(&desk, "cd ..; git init -q; echo .git > .kithignore; git add -A; git commit -qm first");
    desk.add(&[]);
    desk.folder(&["rescan", "notes"]);
    git(&desk, "cd ..; git clean -qxdf; test -f .kith/folder");
}

#[test]
#[ignore = "system: needs git"]
fn system_gitignore_covers_the_excludes_of_a_work_tree_and_their_removal_elsewhere_sends_nothing() {
    let [desk, lap] = super::repository("");
    git(&desk, "mkdir -p .git/info; echo '*.local' > .git/info/exclude; echo hush > a.local");
    sync(&[&desk, &lap]);
    assert_eq!(lap.read("code/a.local"), None);
    git(&lap, "echo > .git/info/exclude");
    sync(&[&lap, &desk]);
    wait_until("it is private", || {
        desk.status()["withheld"] == serde_json::json!(["code/a.local"])
    });
    assert!(!names(&lap.files()).contains(&"code/a.local"));
}
