//! Repositories whose format kith cannot merge.

use super::{git, has_reftable, repository};
use crate::folders::machine::{Machine, mentions, sync};

/// Works in turns, then on both sides, and follows the advice. `files`: those that it names.
fn split_and_mend([desk, mut lap]: [Machine; 2], files: &str) {
    git(&lap, "save second; git gc -q");
    sync(&[&lap, &desk]);
    git(&desk, "save third");
    sync(&[&desk, &lap]);
    lap.stop();
    git(&desk, "save desk; git gc -q --prune=now");
    git(&lap, "save lap; git gc -q --prune=now");
    lap.start();
    for machine in [&desk, &lap] {
        machine.until("it says so", |status| mentions(&status["notices"], "merge from the copy"));
    }
    assert_eq!(desk.try_wait_for(&[&lap], 5).code, Some(4));
    for machine in [&desk, &lap] {
        let log = git(machine, "git fsck >&2; git diff --cached; git log --format=%s");
        assert_eq!(log, format!("{}\nthird\nsecond\nfirst\n", machine.label));
    }
    git(&lap, &format!("cp -r . ../../copy; cd .git; rm {files}"));
    sync(&[&lap, &desk]);
    git(
        &lap,
        "git fetch -q ../../copy 'refs/heads/*:refs/heads/copy/*'
         git read-tree main copy/main; git stash; git merge copy/main; rm -f .git/index.conflict-*",
    );
    sync(&[&lap, &desk]);
    for machine in [&desk, &lap] {
        assert_eq!(
            git(machine, "git fsck >&2; git status -s; git show main:desk main:lap"),
            "desk\nlap\n"
        );
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_with_an_unknown_extension_each_side_keeps_its_own_until_one_gives_way() {
    split_and_mend(
        repository("; git config extensions.future true"),
        "index; git update-ref -d refs/heads/main",
    );
}

#[test]
#[ignore = "system: needs git"]
fn system_the_same_holds_for_reftable() {
    if !has_reftable() {
        return;
    }
    split_and_mend(repository("--ref-format=reftable"), "index reftable/tables.list");

    let [desk, mut lap] = repository("--ref-format=reftable");
    lap.stop();
    for machine in [&desk, &lap] {
        git(machine, &format!("echo text >{0}; git add {0}", machine.label));
    }
    lap.start();
    for machine in [&desk, &lap] {
        machine.until("it says so", |status| mentions(&status["notices"], "merge from the copy"));
        assert_eq!(git(machine, "git diff --cached --name-only"), format!("{}\n", machine.label));
    }

    let [desk, mut lap] = repository("--ref-format=reftable; echo text >.git/description");
    lap.stop();
    desk.sh("mv notes/code notes/moved");
    git(&lap, "save second");
    lap.start();
    desk.until("a rename is reported", |status| {
        mentions(&status["notices"], "git fsck --lost-found")
    });
}
