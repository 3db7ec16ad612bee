//! What git does unasked: packing, fetching and maintenance.

use super::{git, repository};
use crate::folders::machine::{Machine, list, mentions, running, share, sync};

const REFERENCES: &str = "git for-each-ref";
const PRUNE: &str = "git reflog expire --expire=now --all; git gc -q --prune=now";

/// Checks that both have the same sound repository, and nothing to report.
#[track_caller]
fn agree(machines: [&Machine; 2]) {
    sync(&machines);
    sync(&machines);
    let [one, other] = machines.map(|machine| {
        let status = machine.status();
        assert!(
            list(&status["alerts"]).is_empty() && !mentions(&status, ".conflict-"),
            "{status:#}"
        );
        assert_eq!(git(machine, "git fsck >&2; find . -name '*.conflict-*'"), "");
        git(machine, REFERENCES)
    });
    assert_eq!(one, other);
}

/// Gives the repository an origin outside the folder. Returns a command that enters it.
fn add_origin(machine: &Machine) -> String {
    let origin = machine.at("origin").display().to_string();
    git(
        machine,
        &format!(
            "git clone -q --no-local . {origin}; git remote add origin {origin}; git fetch -q"
        ),
    );
    format!("cd {origin}")
}

#[test]
#[ignore = "system: needs git"]
fn system_packing_is_neither_undone_nor_published() {
    let [mut desk, lap] = repository("; save root; git branch a/b; git tag -am one v1");
    let before = lap.files();
    git(&desk, "git pack-refs --all");
    agree([&desk, &lap]);
    desk.stop();
    desk.start();
    agree([&desk, &lap]);
    assert_eq!(git(&desk, "find .git/refs -type f"), "");
    assert_eq!(lap.files(), before);
    assert!(desk.folder(&["why", "notes/code/.git/refs/tags/v1"]).contains("synced"));
    desk.folder(&["restore", "notes/code", "--at", "now", "--to", "restored"]);
    assert_eq!(desk.sh("cat $(find restored -name v1)"), git(&desk, "git rev-parse v1"));

    git(&lap, "save second; git branch -D a/b; git branch a; git pack-refs --all");
    agree([&lap, &desk]);
    git(&desk, "git branch -D a; git tag -d v1; git pack-refs --all");
    agree([&desk, &lap]);
    assert_eq!(
        git(&lap, "git for-each-ref --format='%(refname) %(subject)'"),
        "refs/heads/main second\n"
    );
}

#[test]
#[ignore = "system: needs git"]
fn system_maintenance_on_a_device_that_is_behind_revives_nothing() {
    let [desk, mut lap] =
        repository("; save root; git branch done; git tag rc; echo a >root; git stash -q");
    lap.stop();
    git(
        &desk,
        &format!("git branch -D done; git tag -d rc; git stash pop -q; save second; {PRUNE}"),
    );
    let expected = git(&desk, REFERENCES);
    git(&lap, "git gc -q; git multi-pack-index write");
    lap.start();
    agree([&desk, &lap]);
    assert_eq!(git(&desk, REFERENCES), expected);
}

/// Version 0.5 would let a new date bring back the log of a stash that it has just dropped.
#[test]
#[ignore = "system: needs git"]
fn system_a_log_that_gc_rewrites_unchanged_is_not_published() {
    const DATES: &str = "find .git/logs -type f | sort | xargs stat -c '%n %y'";
    let [mut desk, mut lap] = repository("; save root; echo a >root; git stash -q");
    let before = git(&lap, DATES);
    git(&desk, "git gc -q");
    assert_ne!(git(&desk, DATES), before, "git has rewritten its logs");
    agree([&desk, &lap]);
    desk.stop();
    desk.start();
    agree([&desk, &lap]);
    assert_eq!(git(&lap, DATES), before);

    lap.stop();
    git(&lap, "git stash drop -q; echo b >root; git stash -qm second");
    git(&desk, "git gc -q");
    lap.start();
    agree([&lap, &desk]);
    assert_eq!(git(&desk, "git stash list --format=%s"), "On main: second\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_fetches_and_the_same_pull_on_two_devices_are_no_conflict() {
    let [desk, mut lap] = repository("");
    let origin = add_origin(&desk);
    sync(&[&desk, &lap]);
    lap.stop();
    git(&desk, &format!("{origin}; save second; git tag v2"));
    git(&desk, "git pull -q origin main");
    git(&lap, "git -c core.compression=0 pull -q origin main");
    git(&lap, &format!("({origin}; save third); git fetch -q"));
    lap.start();
    agree([&desk, &lap]);
    assert_eq!(git(&desk, "git status -s; git log -1 --format=%s origin/main"), "third\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_a_repack_frees_space_although_it_has_missed_a_commit() {
    let [desk, mut lap] = repository("");
    lap.stop();
    git(&desk, "git repack -qd");
    git(&lap, "save second");
    lap.start();
    agree([&desk, &lap]);
    assert!(git(&desk, "git count-objects").starts_with("3 objects"));
}

#[test]
#[ignore = "system: needs git"]
fn system_two_devices_that_keep_different_packs_do_not_lose_both() {
    let [desk, mut lap] = repository("");
    git(
        &desk,
        "git repack -qad; git -c pack.compression=0 repack -qaF; test $(ls .git/objects/pack/*.idx | wc -l) = 2",
    );
    sync(&[&desk, &lap]);
    lap.stop();
    for (machine, end) in [(&desk, "head"), (&lap, "tail")] {
        git(machine, &format!("p=$(ls .git/objects/pack/*.idx | {end} -1); rm -f ${{p%idx}}*"));
    }
    lap.start();
    agree([&desk, &lap]);
}

#[test]
#[ignore = "system: needs git"]
fn system_a_linked_work_tree_outlasts_pruning_and_a_rename_on_another_device() {
    let [desk, lap] = repository("; echo text >.git/description");
    git(
        &desk,
        "git worktree add -q --detach ../../fix; cd ../../fix; save detached; echo b >b; git add b",
    );
    sync(&[&desk, &lap]);
    git(&lap, &format!("git worktree prune; {PRUNE}; test -e .git/worktrees/fix/index"));
    sync(&[&lap, &desk]);
    git(&lap, "rm -r .git/worktrees/fix");
    sync(&[&lap, &desk]);
    lap.until("the record is back", |_| lap.path("code/.git/worktrees/fix/index").exists());
    sync(&[&desk, &lap]);
    lap.sh("mv notes/code notes/moved");
    sync(&[&lap, &desk]);
    git(&desk, "git -C ../moved worktree repair");
    assert_eq!(
        git(&desk, "cd ../../fix; git status -s; git show :b HEAD:detached"),
        "A  b\nb\ndetached\n"
    );
}

#[test]
#[ignore = "system: needs git"]
fn system_a_packed_repository_is_renamed_freed_and_deleted_whole() {
    let [desk, lap] = repository("; save root; git tag v1; git gc -q");
    let expected = git(&desk, REFERENCES);
    let pack = "git pack-refs --all; git commit-graph write --reachable; git fetch -q .";
    git(&lap, pack);
    desk.sh("mv notes/code notes/moved");
    sync(&[&desk, &lap]);
    lap.until("the old name is gone", |_| !lap.path("code").exists());
    desk.sh("mv notes/moved notes/code");
    agree([&desk, &lap]);
    git(&lap, pack);
    lap.folder(&["free", "notes/code"]);
    assert_eq!(lap.read("code/.git/packed-refs"), None);
    lap.folder(&["include", "notes/code"]);
    agree([&lap, &desk]);
    assert_eq!(git(&desk, REFERENCES), expected);
    lap.sh("rm -rf notes/code");
    desk.until("it is gone", |_| !desk.path("code").exists());
}

#[test]
#[ignore = "system: needs git"]
fn system_a_bare_repository_keeps_its_locks_and_gets_advice_that_fits() {
    let [desk, mut lap] = running(["desk", "lap"]);
    git(
        &desk,
        "cd ../..; git init -qb main work; cd work; save first; git clone -q --bare --no-local . ../notes/b.git",
    );
    desk.write("b.git/refs/heads/other.lock", "");
    share(&[&desk, &lap]);
    assert_eq!(lap.read("b.git/refs/heads/other.lock"), None);
    lap.stop();
    for machine in [&desk, &lap] {
        git(
            machine,
            &format!(
                "cd ../..; git clone -q --no-local notes/b.git; cd b; save {}; git push -q",
                machine.label
            ),
        );
    }
    lap.start();
    desk.until("it says so", |status| mentions(&status["notices"], "git push --delete"));
    sync(&[&desk, &lap]);
    git(
        &desk,
        "cd ../../b; git fetch -q; b=$(git -C ../notes/b.git branch --list '*.conflict-*' | xargs)
         git merge origin/main origin/$b; git push -q; git push -q --delete origin $b",
    );
    sync(&[&desk, &lap]);
    assert_eq!(
        git(&lap, "cd ../b.git; git branch; git ls-tree --name-only main"),
        "* main\ndesk\nfirst\nlap\n"
    );
}

#[test]
#[ignore = "system: needs git"]
fn system_a_conflict_between_packed_references_can_be_resolved() {
    let [desk, mut lap] = repository("; save second");
    lap.stop();
    git(&desk, "git tag release HEAD~");
    git(&lap, "git tag release");
    lap.start();
    desk.until("it says so", |status| mentions(&status["notices"], "release.conflict-"));
    sync(&[&desk, &lap]);
    let other = git(&desk, "git gc -q; git rev-parse $(git tag -l 'release.conflict-*')");

    desk.folder(&["resolve", "notes/code/.git/refs/tags/release", "--keep", "copy"]);
    agree([&desk, &lap]);
    assert_eq!(git(&lap, "git tag; git rev-parse release"), format!("release\n{other}"));
}
