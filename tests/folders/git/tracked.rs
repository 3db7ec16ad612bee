//! Git's ignore rules do not apply to the files that it tracks.

use super::{git, repository};
use crate::folders::machine::{mentions, running, sync};
use crate::folders::mounts::Disk;

const RULES: &str = r"; mkdir ide; save ide/tasks; save ide/other; save a.log; save b.log
    printf 'ide/\n*.log\n.env\n' >.gitignore; echo key >ide/own";

#[test]
#[ignore = "system: needs git"]
fn system_a_tracked_file_is_synced_until_it_is_untracked() {
    for format in [
        "",
        "; git config index.version 4",
        "; git config core.splitIndex true; git config splitIndex.maxPercentChange 100",
    ] {
        let [mut desk, lap] = repository(&format!(
            "{format}{RULES}; echo b.log >.kithignore; git -c splitIndex.maxPercentChange=0 add .gitignore"
        ));
        sync(&[&desk, &lap]);
        assert_eq!(git(&lap, "ls *.log ide/*"), "a.log\nide/other\nide/tasks\n");
        desk.stop();
        git(&desk, "echo edit >ide/tasks; git rm -q ide/other");
        desk.start();
        git(
            &desk,
            "git rm -q --cached a.log; echo secret >a.log; echo new >c.log; git add -f c.log",
        );
        sync(&[&desk, &lap]);
        git(&desk, "echo secret >ide/other");
        sync(&[&desk, &lap]);
        assert_eq!(git(&lap, "cat *.log ide/*"), "a.log\nnew\nedit\n", "{format}");
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_tracked_files_arrive_without_a_further_scan() {
    let [mut desk, lap] = running(["desk", "lap"]);
    git(&desk, &format!("git init -q{RULES}; echo edit >a.log"));
    desk.add(&["--gitignore"]);
    lap.join(&desk, &["--gitignore"]);
    lap.until_has("code/a.log", "edit\n");
    desk.stop();
    git(&desk, "echo new >c.log; git add -f c.log");
    desk.start();
    lap.until_has("code/c.log", "new\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_a_repository_that_fills_an_empty_directory_brings_its_uncommitted_edits() {
    let [mut desk, lap] = repository("; mkdir ../empty");
    desk.stop();
    git(&desk, &format!("cd ../empty; git init -q{RULES}; echo edit >a.log"));
    desk.start();
    lap.until_has("empty/a.log", "edit\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_a_restart_does_not_forget_which_files_were_tracked() {
    for rule in ["", "echo '*.tmp' >>.gitignore"] {
        let [mut desk, lap] = repository(RULES);
        git(&desk, "git rm -q --cached a.log; rm b.log");
        sync(&[&desk, &lap]);
        desk.stop();
        git(&desk, &format!("echo secret >a.log; echo again >b.log; git reset -q; {rule}"));
        desk.start();
        sync(&[&desk, &lap]);
        lap.until_has("code/b.log", "again\n");
        assert_eq!(git(&lap, "cat a.log*"), "a.log\n");
        assert_eq!(desk.status()["withheld"], serde_json::json!(["code/a.log"]));
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_an_edit_travels_if_a_rule_above_the_repository_was_added_while_kith_was_off() {
    let [mut desk, lap] = repository("");
    desk.stop();
    git(&desk, "echo first >../.gitignore; echo edit >first");
    desk.start();
    lap.until_has("code/first", "edit\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_a_repository_that_was_ignored_for_a_while_is_not_new() {
    let [desk, lap] = repository(RULES);
    git(&lap, "echo secret >.env");
    git(&desk, "echo sample >.env; git add -f .env");
    lap.until("it is kept private", |status| mentions(&status["withheld"], ".env"));
    lap.write_atomically(".kithignore", ".kithignore\ncode\n");
    lap.until("it is ignored", |status| {
        status["files"] == 0 && !mentions(&status["withheld"], ".env")
    });
    lap.write_atomically(".kithignore", ".kithignore\n");
    lap.until("it is kept private again", |status| mentions(&status["withheld"], ".env"));
    sync(&[&lap, &desk]);
    assert_eq!(git(&desk, "cat .env*"), "sample\n");
}

#[test]
#[ignore = "system: needs root and git"]
fn system_an_edit_travels_after_the_disk_of_a_repository_was_away() {
    let [mut desk, lap] = running(["desk", "lap"]);
    let Some(disk) = Disk::bound(&desk.path("code"), &desk.at("card")) else { return };
    git(&desk, &format!("git init -q{RULES}"));
    desk.add(&["--gitignore"]);
    lap.join(&desk, &["--gitignore"]);
    sync(&[&desk, &lap]);
    desk.stop();
    disk.unplug();
    desk.start();
    desk.until_held("unmounted");
    desk.folder(&["rescan", "notes"]);
    desk.sh("echo edit >card/a.log");
    disk.plug_in();
    desk.folder(&["rescan", "notes"]);
    desk.until("the edit is held", |status| mentions(&status["local_paths"], "a.log"));
    desk.folder(&["confirm", "notes"]);
    lap.until_has("code/a.log", "edit\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_a_tracked_file_is_synced_once_kithignore_stops_naming_it() {
    let [desk, lap] = repository(&format!("{RULES}; echo b.log >.kithignore"));
    git(&desk, "echo other >.kithignore");
    lap.until_has("code/b.log", "b.log\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_an_excluded_repository_may_have_a_damaged_index() {
    let [desk, _lap] = repository("");
    git(&desk, "echo junk >.git/index");
    desk.until("it says so", |status| mentions(&status["notices"], "index is damaged"));
    desk.folder(&["exclude", "notes/code"]);
    desk.until("it is quiet", |status| !mentions(&status["notices"], "index is damaged"));
}

#[test]
#[ignore = "system: needs git"]
fn system_a_new_rule_leaves_a_tracked_file_synced_but_an_exclusion_does_not() {
    let [desk, lap] = repository("; save second");
    lap.folder(&["exclude", "notes/code/second"]);
    git(&desk, r"printf 'first\nsecond\n' >.gitignore; echo edit | tee first second");
    sync(&[&desk, &lap]);
    assert_eq!(git(&lap, "cat first* second*"), "edit\nsecond\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_tracking_a_file_elsewhere_does_not_publish_this_devices_own() {
    let [desk, mut lap] = repository(RULES);
    // The two files differ only in their content, as when one script has made both.
    let write = |text| format!("echo {text} >.env; touch -d @1700000000.25 .env");
    git(&lap, &write("secret"));
    git(&desk, &format!("{}; git add -f .env", write("sample")));
    lap.until("it is kept private", |status| mentions(&status["withheld"], ".env"));
    assert!(lap.folder(&["status", "notes"]).contains("move yours out of the folder"));
    lap.stop();
    lap.start();
    sync(&[&lap, &desk]);
    assert_eq!([&desk, &lap].map(|one| git(one, "cat .env*")), ["sample\n", "secret\n"]);
    git(&lap, "mv .env ../..");
    lap.folder(&["include", "notes/code/.env"]);
    lap.until_has("code/.env", "sample\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_tracking_a_path_elsewhere_does_not_publish_this_devices_clone_there() {
    let submodule = "(git init -q ../../library; cd ../../library; save other)
        git -c protocol.file.allow=always submodule -q add -f file://$PWD/../../library ide/library";
    for track in ["mkdir ide/library; echo text >ide/library/a; git add -f ide/library", submodule]
    {
        let [desk, mut lap] = repository(RULES);
        git(&lap, "git init -q ide/library; cd ide/library; save secret");
        git(&desk, track);
        sync(&[&desk, &lap]);
        lap.stop();
        lap.start();
        sync(&[&lap, &desk]);
        git(&lap, "echo '*.tmp' >>.gitignore");
        sync(&[&lap, &desk]);
        lap.folder(&["rescan", "notes"]);
        let why = lap.folder(&["why", "notes/code/ide/library/secret"]);
        assert!(why.contains("ignored by line 1 of code/.gitignore"), "{track}: {why}");
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_a_submodule_in_an_ignored_directory_is_synced() {
    let [desk, lap] = repository(&format!(
        "{RULES}; (git init -q ../../library; cd ../../library; save one)
         git -c protocol.file.allow=always submodule -q add -f file://$PWD/../../library ide/library"
    ));
    sync(&[&desk, &lap]);
    git(&lap, "echo edit >>ide/library/one");
    sync(&[&lap, &desk]);
    assert_eq!(git(&desk, "cat ide/library/one"), "one\nedit\n");
}

#[test]
#[ignore = "system: needs git"]
fn system_an_index_that_was_never_synced_publishes_no_secret_after_a_restart() {
    // Either kith ignores the repository, or a loss of power has erased the row of a received index.
    for before in ["echo .git >.kithignore", "rm .git/index"] {
        let [mut desk] = running(["desk"]);
        git(&desk, "git init -q; save .env; git rm -q .env; git commit -qm removed");
        git(&desk, &format!("echo .env >.gitignore; echo secret >.env; {before}"));
        desk.add(&["--gitignore"]);
        desk.until("it has scanned", |status| status["files"] != 0 && status["scanning"] == false);
        desk.stop();
        git(&desk, "git reset -q HEAD~");
        desk.start();
        desk.until("it is kept private", |status| mentions(&status["withheld"], ".env"));
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_no_tracked_file_is_published_while_the_index_is_unreadable() {
    for restarts in [false, true] {
        let [mut desk, lap] = repository(RULES);
        if restarts {
            desk.stop();
        }
        git(&desk, "cp .git/index ../../index; echo junk >.git/index");
        git(&desk, "echo secret >a.log; echo edit >b.log; echo edit >first");
        if restarts {
            desk.start();
        }
        lap.until_has("code/first", "edit\n");
        desk.until("it says so", |status| mentions(&status["notices"], "index is damaged"));
        assert_eq!(git(&lap, "cat *.log"), "a.log\nb.log\n");
        git(
            &desk,
            "GIT_INDEX_FILE=$PWD/../../index git rm -qf --cached a.log; mv ../../index .git",
        );
        desk.folder(&["rescan", "notes"]);
        sync(&[&desk, &lap]);
        assert_eq!(git(&lap, "cat *.log"), "a.log\nedit\n");
    }
}

#[test]
#[ignore = "system: needs git"]
fn system_an_unreadable_file_stays_private_when_it_is_tracked_elsewhere() {
    let [desk, mut lap] = repository(RULES);
    lap.stop();
    lap.drop_privileges();
    git(&lap, "echo secret >.env; chmod 0 .env");
    lap.start();
    git(&desk, "echo sample >.env; git add -f .env");
    lap.until("it is kept private", |status| mentions(&status["withheld"], ".env"));
}

#[test]
#[ignore = "system: needs git"]
fn system_a_submodule_has_its_own_tracked_files_and_its_index_is_only_refreshed() {
    let [desk, lap] = repository(&format!(
        "; (git init -q ../../library; cd ../../library{RULES}; git add .; save last)
         git -c protocol.file.allow=always submodule -q add file://$PWD/../../library src/hooks"
    ));
    let before = desk.files();
    sync(&[&desk, &lap]);
    assert_eq!(git(&lap, "cd src/hooks; git status -s; git fsck"), "");
    sync(&[&lap, &desk]);
    assert_eq!(desk.files(), before);
}

#[test]
#[ignore = "system: needs git"]
fn system_a_reset_publishes_no_secret_but_an_added_file_may_have_other_line_endings() {
    let [desk, lap] = repository(&format!("; save .env; git rm -q .env{RULES}"));
    git(
        &desk,
        r"echo secret >.env; git reset -q $(git rev-list HEAD | tail -1) .env
          printf 'text\r\n' >c.log; git -c core.autocrlf=input add -f c.log",
    );
    sync(&[&desk, &lap]);
    assert_eq!([lap.read("code/.env"), lap.read("code/c.log")], [None, Some("text\r\n".into())]);
}
