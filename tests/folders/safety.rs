//! A folder says what is not safe: changes without a second copy, unreadable files, open offers.

use crate::folders::machine::{column, noise, running, share, sharing, stopped};
use crate::folders::sharing::enable_list;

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

#[test]
#[ignore = "full: slow"]
fn a_signal_sends_the_last_save_and_a_stop_names_what_is_left() {
    let [mut laptop, mut desk] = sharing(["laptop", "desk"]);
    let is_paced = (0..12).any(|save| {
        laptop.write_atomically("books.db", [noise(1, 4 << 20), vec![save]].concat());
        let status = laptop.until("the save is sent or waits", |status| {
            status["busy"][0] == "books.db" || laptop.files() == desk.files()
        });
        status["busy"][0] == "books.db"
    });
    assert!(is_paced);
    desk.until("it knows of the save", |status| status["received"]["state"] == "incomplete");
    laptop.stop();
    assert!(desk.files() == laptop.files() || laptop.log().contains("notes: "), "{}", laptop.log());

    laptop.start();
    laptop.wait_for(&[&desk]);
    desk.stop();
    laptop.write("thesis", "one");
    laptop.until("it is only here", |status| status["safety"]["only_here"] == 1);
    let done = laptop.node().ask(&["stop"]);
    assert!(done.stderr.contains("confirmed 1 file, such as thesis"), "{done:?}");
}

#[test]
#[ignore = "full: slow"]
fn leaving_says_that_the_members_lose_files_and_a_rejoin_gets_them_from_a_read_only_copy() {
    let [laptop, nas] = running(["laptop", "nas"]);
    laptop.fill("photos", 3);
    laptop.add(&[]);
    let ticket = laptop.folder(&["ticket", "notes"]);
    nas.folder(&["join", laptop.folder(&["ticket", "notes", "--read-only"]).trim(), "notes"]);
    laptop.wait_for(&[&nas]);
    assert_eq!(laptop.try_folder(&["leave", "notes"]).stderr, "");

    laptop.sh("rm -r notes");
    laptop.folder(&["join", ticket.trim(), "notes"]);
    laptop.until("it names the step", |status| status.to_string().contains("--from-read-only"));
    assert!(laptop.folder(&["list"]).contains("incomplete"));
    nas.until("it has the last copy", |status| status["safety"]["only_here"] == 3);
    assert_eq!(nas.try_folder(&["wait", "notes", "--timeout", "1"]).code, Some(4));
    laptop.folder(&["restore", "notes", "--from-read-only"]);
    laptop.wait_for(&[&nas]);
    assert_eq!((laptop.files().len(), laptop.files()), (3, nas.files()));

    nas.folder(&["exclude", "notes/photos"]);
    laptop.until("they are only here", |status| status["safety"]["only_here"] == 3);
    let left = laptop.try_folder(&["leave", "notes"]);
    assert!(left.stderr.contains("the last copy of 3 files"), "{left:?}");
}

#[test]
#[ignore = "full: slow"]
fn a_wait_for_one_device_names_the_folders_that_it_lacks() {
    let [desk, _nas] = sharing(["desk", "nas"]);
    desk.sh("mkdir taxes; echo x >taxes/return");
    desk.folder(&["add", "taxes"]);
    let waited = desk.try_folder(&["wait", "--for", "nas"]);
    assert!(waited.stderr.contains("taxes: it is not shared"), "{waited:?}");
    assert_eq!(desk.folder_json(&["wait", "--for", "nas"])["unshared"][0], "taxes");
}

#[test]
#[ignore = "full: slow"]
fn leaving_the_network_and_replacing_a_device_warn_of_last_copies() {
    let [desk, nas] = running(["desk", "nas"]);
    crate::common::wait_until("they are connected", || desk.node().sees(&nas.id) == "alive");
    enable_list(&desk, &[&nas]);
    desk.write("thesis", "one");
    share(&[&desk, &nas]);
    let invited = desk.node().ask(&["invite", "--replace", "nas"]);
    assert!(invited.stderr.contains("may then be only on this device"), "{invited:?}");

    nas.sh("mkdir taxes; echo x >taxes/return");
    nas.folder(&["add", "taxes"]);
    nas.folder(&["pause", "notes"]);
    let left = nas.node().ask(&["leave", "--yes"]);
    assert!(left.stderr.contains("taxes: no other device has it"), "{left:?}");
    assert!(left.stderr.contains("notes: not all files were read"), "{left:?}");
}
