//! Git repositories.

mod background;
mod layouts;
mod own_files;
mod private;
mod tracked;
mod unmergeable;

use super::machine::{Machine, list, mentions, running, share, sync};

/// Runs a script in the repository. `save NAME` commits a new file.
#[track_caller]
pub(super) fn git(machine: &Machine, script: &str) -> String {
    machine.sh(&format!(
        "export HOME=/dev/null GIT_CONFIG_NOSYSTEM=1 EMAIL=test@example.org
         export GIT_AUTHOR_NAME=test GIT_COMMITTER_NAME=test
         save() {{ echo $1 >$1; git add $1; git commit -qm $1; }}
         mkdir -p notes/code; cd notes/code; {script}"
    ))
}

/// Syncs, and checks that both have the same files. The bytes of the index may differ: if it was
/// sent between `git add` and `git commit`, the commit has only refreshed it.
#[track_caller]
fn converge(machines: &[&Machine; 2]) {
    sync(machines);
    let [one, other] = machines.map(|machine| {
        let mut files = machine.files();
        files.insert("code/.git/index".into(), git(machine, "git ls-files --stage"));
        files
    });
    assert_eq!(one, other);
}

/// Whether git has the reftable format. If not, the test is noted as skipped.
fn has_reftable() -> bool {
    let help = std::process::Command::new("git").args(["init", "-h"]).output().expect("git runs");
    let has = String::from_utf8_lossy(&help.stdout).contains("ref-format");
    if !has {
        eprintln!("SKIPPED the reftable format needs git 2.45");
    }
    has
}

/// Two machines with a repository. `setup` follows the arguments of `git init`.
fn repository(setup: &str) -> [Machine; 2] {
    let [desk, lap] = running(["desk", "lap"]);
    git(&desk, &format!("git init -qb main --template= {setup}; save first"));
    desk.add(&["--gitignore"]);
    lap.join(&desk, &[]);
    sync(&[&desk, &lap]);
    [desk, lap]
}

/// The commands with which the status says to merge a branch that two devices have changed.
fn merge_advice(machine: &Machine) -> String {
    let commands = |status: &serde_json::Value| {
        let mut advice = list(&status["notices"]).iter().filter_map(|one| one["advice"].as_str());
        advice.find_map(|text| Some(text.split_once("in the stash: ")?.1.to_owned()))
    };
    commands(&machine.until("it says so", |status| commands(status).is_some())).expect("it does")
}

#[test]
#[ignore = "system: needs git"]
fn system_reading_a_repository_changes_nothing_on_another_device() {
    for setup in ["", "--object-format=sha256", "; git config feature.manyFiles true"] {
        let [desk, mut lap] = repository(setup);
        let before = desk.files();
        git(&lap, "git status");
        assert_ne!(lap.files(), before, "git has refreshed its index");
        sync(&[&lap, &desk]);
        assert_eq!(desk.files(), before);

        git(&desk, "save second");
        sync(&[&desk, &lap]);
        lap.stop();
        git(&desk, "save third");
        git(&lap, "git status");
        lap.start();
        converge(&[&lap, &desk]);
        assert_eq!(git(&desk, "save fourth; git show --format= --name-only"), "fourth\n");
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_no_rule_of_git_applies_to_its_own_files() {
    let [desk, lap] = repository(r"; printf '*.idx\nrelease/\n.*\n' >.gitignore");
    git(&desk, "git branch release/1; git gc -q");
    sync(&[&desk, &lap]);
    assert_eq!(git(&lap, "git fsck --strict; git log --format=%s release/1"), "first\n");
    git(&lap, "git branch -D release/1");
    sync(&[&lap, &desk]);
    assert_eq!(git(&desk, "git branch"), "* main\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_commits_on_two_devices_stay_reachable_and_the_advice_merges_them() {
    for [on_desk, on_lap] in [["", ""], ["git gc -q", ""], ["git gc -q", "git gc -q"]] {
        let [desk, mut lap] = repository("");
        lap.stop();
        git(&desk, &format!("save desk; git tag d; {on_desk}"));
        git(&lap, &format!("save lap; git tag l; {on_lap}"));
        lap.start();
        sync(&[&desk, &lap]);
        sync(&[&desk, &lap]);
        for machine in [&desk, &lap] {
            assert_eq!(
                git(machine, "git fsck d l >&2; git log --branches --format=%s | sort"),
                "desk\nfirst\nlap\n"
            );
            assert!(mentions(&machine.status(), "two devices have changed main"));
        }
        let refused =
            desk.try_folder(&["resolve", "notes/code/.git/refs/heads/main", "--keep", "current"]);
        assert!(refused.code == Some(1) && refused.stderr.contains("git stash"), "{refused:?}");
        git(&desk, &format!("echo key >private; {}", merge_advice(&desk)));
        git(&desk, "test -z \"$(git log --all -- private)\"; rm private .git/index.conflict-*");
        sync(&[&desk, &lap]);
        assert_eq!(git(&lap, "git status -s; git ls-files"), "desk\nfirst\nlap\n");
        assert!(!mentions(&lap.status(), "two devices"));
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_the_advice_merges_the_right_branch_whichever_is_checked_out() {
    // The later commit keeps the name of the branch.
    for (leaves, first) in [([true, true], 0), ([true, false], 0), ([true, false], 1)] {
        let mut machines = repository("; seq 9 >shared; git add shared; git commit -qm shared");
        git(&machines[0], "git switch -qc 'to$pic'");
        sync(&machines.each_ref());
        machines[1].stop();
        for i in [first, 1 - first] {
            let (label, line) = (&machines[i].label, 1 + 8 * i);
            let leave = if leaves[i] { "git switch -q main" } else { "" };
            let script =
                format!("sed -i {line}s/$/x/ shared; git add shared; save {label}; {leave}");
            git(&machines[i], &script);
        }
        machines[1].start();
        let [desk, lap] = &machines;
        let advice = merge_advice(desk);
        sync(&[desk, lap]);
        git(desk, &format!("echo edit >first; {advice}"));
        sync(&[desk, lap]);
        let files = git(lap, "git ls-tree --name-only main; git ls-files; grep x shared");
        assert_eq!(
            files, "first\nshared\ndesk\nfirst\nlap\nshared\n1x\n9x\n",
            "{leaves:?} {first}"
        );
        assert_eq!(git(lap, "git show stash:first; git branch"), "edit\n  main\n* to$pic\n");
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_a_checkout_of_older_rules_publishes_nothing_until_the_user_says_so() {
    for rules in [".gitignore", ".kithignore"] {
        let [desk, lap] = repository(&format!(
            "; echo '*.o' >{rules}; git add .; save old
             echo .env >>{rules}; echo key >.env; git add {rules}"
        ));
        git(&desk, "git checkout -q HEAD~");
        desk.until("it is kept private", |status| mentions(&status["withheld"], ".env"));
        sync(&[&desk, &lap]);
        assert_eq!(lap.read("code/.env"), None);
        desk.folder(&["include", "notes/code/.env"]);
        lap.until_has("code/.env", "key\n");
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_a_lock_of_git_is_respected_and_one_that_kith_has_left_is_removed() {
    let [desk, lap] = repository("");
    lap.write("code/.git/index.lock", "");
    git(&desk, "save second");
    lap.until("the index waits", |status| mentions(&status["waiting"], ".git/index"));
    assert_eq!(git(&lap, "git ls-files"), "first\n");
    lap.write("code/.git/index.lock", "kith is replacing this file\n");
    converge(&[&desk, &lap]);
}

#[test]
#[ignore = "system: needs git"]
fn system_gc_deletes_no_object_that_work_on_another_device_needs() {
    for (work, name) in [
        ("git merge old", "main"),
        ("git tag kept old", "kept"),
        ("git switch -q old; echo edit >root; git stash; git switch -q main", "stash"),
    ] {
        let [desk, mut lap] =
            repository("; save root; git switch -qc old; save old; git switch -q main");
        lap.stop();
        git(
            &desk,
            "git branch -D old; git reflog expire --expire=now --all; git gc -q --prune=now",
        );
        git(&lap, work);
        lap.start();
        sync(&[&desk, &lap]);
        sync(&[&desk, &lap]);
        for machine in [&desk, &lap] {
            assert_eq!(git(machine, &format!("git fsck >&2; git show {name}:old")), "old\n");
        }
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_nor_does_it_if_the_commit_came_through_a_third_device_before_the_gc() {
    let [mut desk, mut lap, nas] = running(["desk", "lap", "nas"]);
    git(&desk, "git init -qb main --template=; save root; git switch -qc old; save old");
    git(&desk, "git switch -q main");
    share(&[&desk, &lap, &nas]);
    lap.stop();
    git(&lap, "git merge old");
    nas.folder(&["pause", "notes"]);
    desk.folder(&["pause", "notes"]);
    // The commit is older than the last contact of desk and nas, and gc is younger.
    lap.start();
    lap.folder(&["rescan", "notes"]);
    lap.stop();
    nas.folder(&["resume", "notes"]);
    desk.folder(&["resume", "notes"]);
    sync(&[&desk, &nas]);
    desk.stop();
    lap.start();
    sync(&[&lap, &nas]);
    lap.stop();
    git(&desk, "git branch -D old; git reflog expire --expire=now --all; git gc -q --prune=now");
    desk.start();
    sync(&[&desk, &nas]);
    sync(&[&desk, &nas]);
    for machine in [&desk, &nas] {
        assert_eq!(git(machine, "git fsck >&2; git show main:old"), "old\n");
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_gc_frees_space_on_all_devices_once_it_has_seen_their_commits() {
    let [desk, lap] = repository("");
    git(&lap, "save second; echo unwanted | git hash-object -w --stdin");
    sync(&[&lap, &desk]);
    git(&desk, "git gc -q --prune=now");
    sync(&[&desk, &lap]);
    assert_eq!(git(&lap, "git fsck --strict; git count-objects"), "0 objects, 0 kilobytes\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_the_user_is_told_if_a_commit_meets_staged_changes() {
    let [desk, mut lap] = repository("");
    lap.stop();
    git(&desk, "save second");
    git(&lap, "echo new >new; git add new");
    lap.start();
    desk.until("it says so", |status| mentions(&status["notices"], "run git reset"));
}

#[test]
#[ignore = "system: needs git"]
fn system_an_exception_applies_in_a_new_directory_but_uncovers_nothing_in_an_old_one() {
    let [desk, lap] = repository(
        "; echo '*.log' >.gitignore; mkdir new old; echo '!*.log' >new/.gitignore
         echo text | tee new/a.log old/a.log old/b",
    );
    assert!(lap.path("code/new/a.log").exists());
    git(&desk, "cp new/.gitignore old");
    desk.until("it is kept private", |status| mentions(&status["withheld"], "old/a.log"));
}

#[test]
#[ignore = "system: needs git"]
fn system_the_user_is_told_if_two_devices_switch_to_different_branches() {
    let [desk, mut lap] = repository("");
    lap.stop();
    git(&desk, "git switch -qc one");
    git(&lap, "git switch -qc two");
    lap.start();
    desk.until("it says so", |status| mentions(&status["notices"], "have changed HEAD"));
    sync(&[&desk, &lap]);
    git(&desk, "git read-tree one; git stash; git switch -q one; rm .git/HEAD.conflict-*");
    sync(&[&desk, &lap]);
    assert_eq!(git(&lap, "git status -sb"), "## one\n");
    assert!(!mentions(&lap.status()["notices"], "have changed HEAD"));
}

#[test]
#[ignore = "system: needs git"]
fn system_the_advice_saves_all_stashes_of_two_devices() {
    // The later file keeps its name, and the other is named after its date. So the copies of the
    // reference and its log get different names in the second case, and different sides in the third.
    for (stashes, log_ages) in [("1 2", [0, 0]), ("1 2", [60, 30]), ("1", [30, 60])] {
        let [desk, mut lap] = repository("");
        git(&desk, "echo both >first; git stash -q");
        sync(&[&desk, &lap]);
        lap.stop();
        let mut expected = String::from("both\n");
        for (machine, minutes) in [&desk, &lap].into_iter().zip(log_ages) {
            let label = &machine.label;
            let stash = format!(
                "for n in {stashes}; do echo {label}$n >first; git stash -q; done
                 touch -d '{minutes} minutes ago' .git/logs/refs/stash"
            );
            git(machine, &stash);
            expected.extend(stashes.split(' ').map(|n| format!("{label}{n}\n")));
        }
        lap.start();
        desk.until("it says so", |status| mentions(&status["notices"], "git stash store"));
        sync(&[&desk, &lap]);
        for copy in git(&desk, "ls .git/refs/stash.* .git/logs/refs/stash.*").lines() {
            let refused =
                desk.try_folder(&["resolve", &format!("notes/code/{copy}"), "--keep", "current"]);
            assert!(
                refused.code == Some(1) && refused.stderr.contains("git stash store"),
                "{refused:?}"
            );
        }
        let shown = desk.folder(&["status", "notes"]);
        git(&desk, shown.lines().find_map(|line| line.split_once("one twice: ")).expect(&shown).1);
        sync(&[&desk, &lap]);
        let stashed =
            "for id in $(git stash list --format=%H); do git show $id:first; done | sort -u";
        assert_eq!(git(&lap, stashed), expected, "{log_ages:?}");
        assert!(git(&lap, "git stash list").lines().count() <= expected.lines().count() + 1);
        assert_eq!(
            git(&lap, "find .git -name '*stash.*'; git stash list | sed '/WIP on main/d'"),
            ""
        );
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_the_user_is_told_if_a_stash_meets_a_rename() {
    let [desk, mut lap] = repository("; echo text >.git/description");
    lap.stop();
    desk.sh("mv notes/code notes/moved");
    git(&lap, "echo edit >first; git stash -q");
    lap.start();
    desk.until("it says so", |status| mentions(&status["notices"], "a commit on refs/stash"));
}

#[test]
#[ignore = "system: needs git"]
fn system_the_user_is_told_if_a_commit_meets_a_rename_and_the_advice_saves_it() {
    let [desk, mut lap] = repository("; echo text >.git/description");
    lap.stop();
    desk.sh("mv notes/code notes/moved");
    git(&lap, "save second");
    lap.start();
    sync(&[&desk, &lap]);
    sync(&[&desk, &lap]);
    for machine in [&desk, &lap] {
        assert!(mentions(&machine.status()["notices"], "code/.git got a commit on main"));
    }
    let advice = "cd ../moved; cp -rn ../code/.git/objects .git
        git branch saved $(cat ../code/.git/refs/heads/main); rm -r ../code; git show saved:second";
    assert_eq!(git(&desk, advice), "second\n");
    sync(&[&desk, &lap]);
    assert!(!mentions(&lap.status()["notices"], "got a commit"));
}
