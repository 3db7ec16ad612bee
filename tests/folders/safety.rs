//! A folder says what is not safe: changes without a second copy, unreadable files, open offers.

use crate::folders::machine::{column, running, share, sharing, stopped};

#[test]
#[ignore = "full: slow"]
fn the_age_of_a_change_that_is_only_here_survives_a_crash() {
    let [mut desk, mut nas] = sharing(["desk", "nas"]);
    nas.stop();
    desk.write("thesis", "one");
    let before = desk.until("it is only here", |status| status["safety"]["only_here"] == 1);
    // The history is read only once the rows before it are saved.
    desk.folder(&["versions", "notes/thesis"]);
    desk.crash();
    desk.start();
    desk.until("it is as old as before", |status| status["safety"] == before["safety"]);
    assert!(desk.folder(&["status", "notes"]).contains("only here"));
    nas.start();
    desk.until("it is safe", |status| {
        status["safety"]["only_here"] == 0 && status["safety"]["copies"] == 2
    });
}

#[test]
#[ignore = "full: slow"]
fn only_unreadable_paths_that_should_be_synced_are_a_problem() {
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    nas.drop_privileges();
    desk.start();
    nas.start();
    desk.write(".kithignore", "cache\n");
    share(&[&desk, &nas]);
    nas.sh("cd notes; mkfifo pipe; umask 777; mkdir cache lost+found locked; echo x >secret");
    nas.until("two paths are a problem", |status| {
        column(&status["notices"], "text").iter().any(|text| text.starts_with("2 paths cannot"))
    });
    nas.sh("cd notes; chmod 755 locked secret");
    nas.until("it is over", |status| {
        !column(&status["notices"], "kind").contains(&"unreadable".into())
    });
    nas.sh("cd notes; rmdir cache lost+found");
}

#[test]
#[ignore = "full: slow"]
fn a_wait_names_the_open_offers() {
    let [desk, nas, _lap] = running(["desk", "nas", "lap"]);
    share(&[&desk, &nas]);
    crate::common::wait_until("lap is offered the folder", || {
        desk.try_folder(&["share", "notes", "--with", "lap"]);
        desk.status()["open_offers"][0] == "lap"
    });
    let waited = desk.folder_json(&["wait", "notes"]);
    assert_eq!(waited["folders"][0]["warnings"][0], "offered to lap, but not accepted yet");
}
