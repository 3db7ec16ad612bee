//! Repositories that are more than one `.git` with its own objects.

use super::{git, has_reftable, repository};
use crate::folders::machine::{Machine, mentions, running, share, sync};
use crate::folders::mounts::Disk;

/// Makes the repository `~/origin` with three commits, and then runs a script in the home directory.
fn with_origin(machine: &Machine, script: &str) {
    let origin = "git init -qb main origin; (cd origin; save a; save b; save c)";
    git(machine, &format!("cd ../..; rmdir notes/code; {origin}; {script}"));
}

fn conflict_copies(machine: &Machine) -> Vec<String> {
    machine.files().into_keys().filter(|name| name.contains(".conflict-")).collect()
}

#[test]
#[ignore = "system: needs git"]
fn system_a_bare_repository_is_recognized_under_any_name_and_as_the_folder_itself() {
    for place in ["notes", "notes/srv/app"] {
        let [desk, mut lap] = running(["desk", "lap"]);
        with_origin(&desk, &format!("git clone -q --bare --no-local origin {place}"));
        let run =
            |machine, script| git(machine, &format!("cd ..; rmdir code; cd ../{place}; {script}"));
        run(&desk, "git branch old");
        share(&[&desk, &lap]);
        assert!(!lap.at(place).join("packed-refs").exists(), "{place}");
        lap.stop();
        run(&desk, "git branch -qD old; git gc -q");
        git(&lap, &format!("cd ..; rmdir code; git -C ../{place} gc -q"));
        lap.start();
        sync(&[&desk, &lap, &desk]);
        for machine in [&desk, &lap] {
            let script = format!("cd ..; rmdir code; cd ../{place}; git fsck >&2; git branch");
            assert_eq!(git(machine, &script), "* main\n", "{place}");
        }
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_names_alone_make_no_repository_and_a_members_files_uncover_nothing() {
    let [desk, lap] = repository("; echo '*.pdf' >.gitignore; mkdir refs; echo hush >refs/a.pdf");
    for name in ["HEAD", "packed-refs", "FETCH_HEAD", "config", "objects/a", "refs/b"] {
        lap.write(&format!("code/{name}"), "text");
    }
    sync(&[&lap, &desk]);
    assert_eq!(desk.read("code/FETCH_HEAD").as_deref(), Some("text"));
    lap.sh("rm notes/code/packed-refs; cp notes/code/.git/config notes/code");
    desk.until("it is kept private", |status| mentions(&status["withheld"], "a.pdf"));
    sync(&[&desk, &lap]);
    assert_eq!(lap.read("code/refs/a.pdf"), None);
}

#[test]
#[ignore = "system: needs git"]
fn system_fetching_into_a_mirror_on_two_devices_makes_no_conflict() {
    let [desk, mut lap] = running(["desk", "lap"]);
    with_origin(&desk, "git clone -q --mirror --no-local origin notes/m.git");
    share(&[&desk, &lap]);
    lap.stop();
    for machine in [&desk, &lap] {
        git(&desk, &format!("cd ../../origin; save {}", machine.label));
        git(machine, "git -C ../m.git fetch -q");
    }
    lap.start();
    sync(&[&desk, &lap, &desk]);
    assert_eq!(conflict_copies(&desk), [""; 0]);
    assert_eq!(git(&desk, "git -C ../m.git log -1 --format=%s main"), "lap\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_shallow_fetches_on_two_devices_leave_both_sides_readable() {
    let [desk, mut lap] = running(["desk", "lap"]);
    with_origin(&desk, "git clone -q --depth 1 file://$PWD/origin notes/code");
    share(&[&desk, &lap]);
    lap.stop();
    for machine in [&desk, &lap] {
        let label = &machine.label;
        git(&desk, &format!("cd ../../origin; save {label}1; save {label}2"));
        git(
            machine,
            &format!("git fetch -q --depth 1; git branch -q --no-track {label} origin/main"),
        );
    }
    lap.start();
    for machine in [&desk, &lap] {
        let commits = || machine.read("code/.git/shallow").map(|text| text.lines().count());
        machine.until("the lists are merged", |_| commits() == Some(3));
    }
    sync(&[&desk, &lap, &desk]);
    assert_eq!(git(&lap, "git fsck >&2; git log --format=%s desk lap | sort"), "desk2\nlap2\n");
    assert_eq!(conflict_copies(&desk), [""; 0]);
}

#[test]
#[ignore = "system: needs git"]
fn system_a_repository_that_borrows_objects_from_outside_is_not_complete() {
    let [desk, lap] = running(["desk", "lap"]);
    with_origin(&desk, "git clone -q --shared origin notes/code");
    desk.add(&[]);
    lap.join(&desk, &[]);
    desk.until("it says so", |status| mentions(status, "borrows objects"));
    desk.until("the copy does not count", |status| {
        status["members"][0]["copy"]["state"] == "unknown"
    });
    git(&desk, "git repack -qad; rm .git/objects/info/alternates; rm -rf ../../origin");
    desk.until("it is quiet", |status| !mentions(status, "borrows objects"));
    lap.until("it is quiet", |status| !mentions(status, "borrows objects"));
    sync(&[&desk, &lap]);
    assert_eq!(git(&lap, "git log --format=%s"), "c\nb\na\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_the_branch_and_the_submodules_of_a_linked_work_tree_are_known_on_other_devices() {
    let [desk, lap] = running(["desk", "lap"]);
    let git_with_files = "git -c protocol.file.allow=always";
    with_origin(
        &desk,
        &format!(
            "git init -qb main notes/code; cd notes/code
             {git_with_files} submodule add -q ../../origin lib; git commit -qm lib
             git worktree add -q ../../fix; cd ../../fix
             {git_with_files} submodule update -q --init; cd lib; save unpushed"
        ),
    );
    share(&[&desk, &lap]);
    git(&lap, "git worktree prune; git gc -q; ! git switch -q fix 2>/dev/null");
    let log = "git --git-dir .git/worktrees/fix/modules/lib --work-tree . log -1 --format=%s";
    assert_eq!(git(&lap, log), "unpushed\n");
    sync(&[&lap, &desk]);
    git(&desk, "git worktree remove --force ../../fix");
    lap.until("the record is gone", |_| !lap.path("code/.git/worktrees/fix").exists());
    git(&lap, "git switch -q fix");
}

#[test]
#[ignore = "system: needs git"]
fn system_two_work_trees_with_one_name_are_not_mixed() {
    let [desk, mut lap] = repository("");
    lap.stop();
    for machine in [&desk, &lap] {
        git(machine, &format!("git worktree add -qb {} ../../fix", machine.label));
    }
    lap.start();
    for machine in [&desk, &lap] {
        machine.until("it says so", |status| mentions(&status["waiting"], "worktrees/fix"));
        let branch = git(machine, "cd ../../fix; git status -s; git branch --show-current");
        assert_eq!(branch.trim(), machine.label);
    }
    git(&desk, "git tag later");
    lap.until("the rest is synced", |_| lap.path("code/.git/refs/tags/later").exists());
}

#[test]
#[ignore = "system: needs git and a mount"]
fn system_a_stick_gets_branches_that_differ_in_case_and_shows_no_change_of_modes() {
    let [desk, lap] = running(["desk", "lap"]);
    let Some(_stick) = Disk::stick(&lap.path("")) else { return };
    with_origin(
        &desk,
        "git -C origin branch Fix/a; git -C origin branch fix/b; git clone -q --no-local origin notes/code",
    );
    share(&[&desk, &lap]);
    let branches = "git for-each-ref refs/remotes/origin/Fix/a refs/remotes/origin/fix/b | wc -l";
    assert_eq!(git(&lap, branches), "2\n");
    lap.until("git ignores modes", |_| git(&lap, "git config core.filemode") == "false\n");
    assert_eq!(git(&lap, "git status -s; git config user.name lap"), "");
    sync(&[&lap, &desk]);
    assert_eq!(git(&desk, "git config user.name; git config core.filemode"), "lap\ntrue\n");
    git(&desk, "git config user.name desk; git branch -qrD origin/Fix/a origin/fix/b");
    sync(&[&desk, &lap]);
    assert_eq!(git(&lap, &format!("git config user.name; {branches}")), "desk\n0\n");
    lap.until("it still does", |_| git(&lap, "git config core.filemode") == "false\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_a_switch_of_branches_in_a_submodule_or_a_linked_work_tree_raises_no_alert() {
    for tree in ["code/lib", "fix"] {
        switch_without_an_alert(tree, "");
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_a_switch_of_branches_with_reftable_raises_no_alert() {
    if has_reftable() {
        switch_without_an_alert("code", "--ref-format=reftable");
    }
}

/// Switches a work tree of a clone with these options to a branch that lacks most of the files.
fn switch_without_an_alert(tree: &str, options: &str) {
    let [desk, lap] = running(["desk", "lap"]);
    let script = format!(
        "git -C origin branch small; (cd origin; for n in $(seq 120); do echo $n >f$n; done; git add .; save many)
         git clone -q --no-local {options} origin notes/code; cd notes/code; git worktree add -q ../fix
         git -c protocol.file.allow=always submodule add -q ../origin lib"
    );
    with_origin(&desk, &script);
    share(&[&desk, &lap]);
    desk.sh("sleep 11");
    git(&desk, &format!("git -C ../{tree} checkout -q origin/small"));
    lap.until("it has switched", |_| !lap.path(tree).join("f120").exists());
    sync(&[&desk, &lap]);
    desk.sh("sleep 4");
    assert!(!mentions(&desk.status()["notices"], "mass"), "{tree}: {}", desk.status());
}
