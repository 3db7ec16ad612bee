//! Offers of folders, and the roles on the member list.

use serde_json::Value;

use crate::common::{Done, node, text, wait_or_say, wait_until};
use crate::folders::machine::{
    Machine, column, converge, list, mentions, row_of, running, sharing,
};

fn offers(machine: &Machine) -> Value {
    machine.node().json("folders")["offers"].take()
}

pub fn until_offered(machine: &Machine, count: usize) -> Value {
    let what = format!("{} has {count} offers", machine.label);
    wait_or_say(&what, || list(&offers(machine)).len() == count, || offers(machine).to_string());
    offers(machine)
}

/// Waits until `folder members` shows a value for another machine.
fn until_listed(machine: &Machine, other: &Machine, field: &str, value: &str) {
    let members = || machine.folder_json(&["members", "notes"]);
    let shown = || row_of(&members(), other)[field] == value;
    wait_or_say(&format!("{field} is {value}"), shown, || members().to_string());
}

/// Creates a member list with the first machine as its admin, and has the others enforce it.
pub fn enable_list(admin: &Machine, others: &[&Machine]) {
    // The list begins with the devices that the admin knows.
    let is_known = |other: &&Machine| admin.node().sees(&other.id) == "alive";
    wait_until("the admin sees all", || others.iter().all(is_known));
    admin.node().tell(&["members", "enable"]);
    let id = text(&admin.node().json("members")["list"]);
    for other in others {
        let members = || other.node().json("members");
        let offered = || !list(&members()["offered"]).is_empty();
        wait_or_say("the list is offered", offered, || members().to_string());
        other.node().tell(&["members", "accept", &id]);
        let enforced = || members()["list"] == id.as_str();
        wait_or_say("the list is enforced", enforced, || members().to_string());
    }
}

#[track_caller]
pub fn assert_refused(done: Done, why: &str) {
    assert!(done.code != Some(0) && done.stderr.contains(why), "{done:?}");
}

#[test]
#[ignore = "full: slow"]
fn an_offer_survives_restarts_and_nothing_is_written_before_it_is_accepted() {
    let [mut desk, mut lap] = running(["desk", "lap"]);
    desk.add(&[]);
    desk.write("todo", "milk");
    lap.stop();
    desk.folder(&["share", "notes", "--with", &lap.id]);
    desk.crash();
    desk.start();
    until_listed(&desk, &lap, "offer", "queued");
    lap.start();
    until_listed(&desk, &lap, "offer", "offered");
    lap.crash();
    lap.start();
    assert_eq!(until_offered(&lap, 1)[0]["from"]["id"], desk.id.as_str());
    assert!(lap.node().tell(&["folders"]).contains("notes"));
    assert!(!lap.path("").exists());

    lap.folder(&["accept", "notes"]);
    lap.until_has("todo", "milk");
    lap.write("reply", "done");
    assert_eq!(converge(&[&lap, &desk]).len(), 2);
    until_offered(&lap, 0);
    assert!(desk.folder(&["members", "notes"]).contains("read-write"));
}

#[test]
#[ignore = "full: slow"]
fn an_offer_can_be_declined_withdrawn_and_made_again_with_more_access() {
    let [desk, lap] = running(["desk", "lap"]);
    desk.add(&[]);
    desk.write("todo", "milk");
    let share = ["share", "notes", "--with", &lap.id];
    desk.folder(&share);
    until_offered(&lap, 1);
    lap.folder(&["decline", "notes"]);
    until_listed(&desk, &lap, "offer", "declined");
    desk.folder(&share);
    until_offered(&lap, 1);
    desk.folder(&["unshare", "notes", "--with", &lap.id]);
    until_offered(&lap, 0);
    assert_refused(lap.try_folder(&["accept", "notes"]), "no offer");

    desk.folder(&[&share[..], &["--read-only"]].concat());
    assert_eq!(until_offered(&lap, 1)[0]["read_only"], true);
    lap.folder(&["accept", "--all"]);
    lap.until_has("todo", "milk");
    lap.write("own", "later");
    lap.until("the change stays here", |status| status["local_changes"] == 1);
    assert_refused(lap.try_folder(&["share", "notes", "--with", &desk.id]), "--read-only");
    desk.folder(&share);
    assert_eq!(until_offered(&lap, 1)[0]["upgrade"], true);
    lap.folder(&["accept", "notes"]);
    lap.until_held("restricted");
    lap.folder(&["confirm", "notes"]);
    desk.until_has("own", "later");
    desk.write("todo", "bread");
    lap.until_has("todo", "bread");
}

#[test]
#[ignore = "full: slow"]
fn accepting_publishes_no_existing_directory_and_equal_names_stay_apart() {
    let [desk, nas, lap] = running(["desk", "nas", "lap"]);
    lap.write("diary", "private");
    for sender in [&desk, &nas] {
        sender.add(&[]);
        sender.write("from", &sender.label);
        sender.folder(&["share", "notes", "--with", &lap.id]);
    }
    let ids = column(&until_offered(&lap, 2), "id");
    assert_refused(lap.try_folder(&["accept", "notes"]), "several offers");
    assert_refused(lap.try_folder(&["accept", &ids[0][..8], "notes"]), "not empty");
    lap.folder(&["accept", "--all"]);
    lap.folder(&["wait"]);
    assert_eq!(lap.sh("cat notes-2/from notes-3/from | wc -c").trim(), "7");
    assert_eq!(lap.sh("ls -A notes"), "diary\n");
    assert_eq!((desk.files().len(), nas.files().len()), (1, 1));
}

#[test]
#[ignore = "full: slow"]
fn an_offer_can_be_accepted_without_publishing_what_git_ignores() {
    let [desk, lap] = running(["desk", "lap"]);
    desk.add(&[]);
    desk.folder(&["share", "notes", "--with", &lap.id]);
    until_offered(&lap, 1);
    lap.write(".gitignore", ".env");
    lap.write(".env", "private");
    lap.folder(&["accept", "notes", "notes", "--merge", "--gitignore"]);
    lap.wait_for(&[&desk]);
    assert_eq!(Vec::from_iter(desk.files().into_keys()), [".gitignore"]);
}

#[test]
#[ignore = "full: slow"]
fn without_a_member_list_access_cannot_be_taken_back() {
    let [desk, lap] = sharing(["desk", "lap"]);
    assert_refused(desk.try_folder(&["unshare", "notes", "--with", "lap"]), "member list");
    assert_refused(
        desk.try_folder(&["share", "notes", "--with", "lap", "--read-only"]),
        "member list",
    );
    lap.write("todo", "milk");
    desk.until_has("todo", "milk");
}

#[test]
#[ignore = "full: slow"]
fn a_directory_with_files_is_joined_only_with_merge() {
    let [desk, lap] = running(["desk", "lap"]);
    desk.add(&[]);
    lap.write("taxes", "mine");
    let ticket = desk.folder(&["ticket", "notes"]);
    assert_refused(lap.try_folder(&["join", ticket.trim(), "notes"]), "--merge");
    assert!(!lap.path(".kith").exists());
    lap.folder(&["join", ticket.trim(), "notes", "--merge"]);
    desk.until_has("taxes", "mine");
}

#[test]
#[ignore = "full: slow"]
fn rules_and_the_files_that_they_ignore_need_no_merge() {
    let [desk, lap] = running(["desk", "lap"]);
    desk.write("note", "text");
    desk.add(&[]);
    for (path, text) in [(".kithignore", "build/\n"), ("build/a.o", "built"), ("taxes", "mine")] {
        lap.write(path, text);
    }
    let ticket = desk.folder(&["ticket", "notes"]);
    assert_refused(lap.try_folder(&["join", ticket.trim(), "notes"]), "--merge");
    lap.sh("rm notes/taxes");
    lap.folder(&["join", ticket.trim(), "notes"]);
    lap.until_has("note", "text");
    lap.wait_for(&[&desk]);
    assert!(!desk.path("build").exists());
}

#[test]
#[ignore = "full: slow"]
fn a_reader_that_is_offered_write_access_holds_what_it_has_changed() {
    let [desk, lap] = running(["desk", "lap"]);
    desk.write("shared", "text");
    desk.add(&[]);
    let ticket = desk.folder(&["ticket", "notes", "--read-only"]);
    lap.folder(&["join", ticket.trim(), "notes"]);
    lap.until_has("shared", "text");
    lap.sh("rm notes/shared");
    lap.until("it has seen that", |status| status["local_changes"] == 1);
    desk.folder(&["share", "notes", "--with", "lap"]);
    until_offered(&lap, 1);
    lap.folder(&["accept", "notes"]);
    lap.until_held("restricted");
    assert_eq!(desk.read("shared").as_deref(), Some("text"));
    lap.folder(&["revert", "notes"]);
    lap.until_has("shared", "text");
    lap.write("new", "from lap");
    desk.until_has("new", "from lap");
}

#[test]
#[ignore = "full: slow"]
fn a_writer_that_rejoins_read_only_stays_a_reader_after_a_restart() {
    let [mut desk, mut lap] = sharing(["desk", "lap"]);
    lap.folder(&["leave", "notes"]);
    let ticket = desk.folder(&["ticket", "notes", "--read-only"]);
    lap.folder(&["join", ticket.trim(), "notes"]);
    until_listed(&desk, &lap, "access", "read_only");
    desk.wait_for(&[&lap]);
    lap.stop();
    desk.stop();
    desk.start();
    until_listed(&desk, &lap, "access", "read_only");
}

#[test]
#[ignore = "full: slow"]
fn a_banned_member_leaves_the_status_and_does_not_block_a_wait() {
    let [desk, nas, lap] = sharing(["desk", "nas", "lap"]);
    desk.node().tell(&["ban", &lap.id]);
    desk.until("lap is gone", |status| !mentions(&status["members"], &lap.id));
    desk.write("todo", "milk");
    desk.folder(&["wait"]);
    assert_eq!(nas.read("todo").as_deref(), Some("milk"));
}

#[test]
#[ignore = "full: slow"]
fn an_admin_restricts_excludes_and_readmits_a_member_on_all_machines() {
    let [desk, nas, lap] = sharing(["desk", "nas", "lap"]);
    enable_list(&desk, &[&nas, &lap]);
    assert_refused(nas.try_folder(&["unshare", "notes", "--with", "lap"]), "admin");

    desk.folder(&["share", "notes", "--with", "lap", "--read-only"]);
    until_listed(&nas, &lap, "access", "read_only");
    lap.until("it only reads", |status| status["restriction"] == "read_only");
    lap.write("own", "kept");
    nas.write("first", "1");
    lap.until_has("first", "1");

    desk.folder(&["unshare", "notes", "--with", "lap"]);
    until_listed(&nas, &lap, "access", "excluded");
    lap.until("it is excluded", |status| status["restriction"] == "excluded");
    assert_refused(lap.try_folder(&["wait"]), "no longer shared");
    assert_refused(nas.try_folder(&["share", "notes", "--with", "lap"]), "admin");
    nas.write("second", "2");
    nas.folder(&["wait"]);
    assert_eq!((lap.read("second"), desk.read("own")), (None, None));

    desk.folder(&["share", "notes", "--with", "lap"]);
    lap.until_has("second", "2");
    lap.until_held("restricted");
    assert_eq!(nas.read("own"), None);
    lap.folder(&["confirm", "notes"]);
    nas.until_has("own", "kept");
    assert_eq!(converge(&[&desk, &nas, &lap]).len(), 3);
    until_offered(&lap, 0);
}

#[test]
#[ignore = "full: slow"]
fn a_machine_that_replaces_another_is_offered_its_folders() {
    let [desk, mut lap] = sharing(["desk", "lap"]);
    enable_list(&desk, &[&lap]);
    desk.write("todo", "milk");
    lap.crash();
    let invitation = desk.node().tell(&["invite", "--replace", "lap"]);
    let new = node("new").joins_by(&invitation).start();
    let offered = || new.json("folders")["offers"][0]["name"] == "notes";
    wait_or_say("the folder is offered", offered, || new.stderr());
    new.tell(&["folder", "accept", "--all"]);
    new.tell(&["folder", "wait"]);
    assert!(new.home.path().join("notes/todo").exists());
    desk.folder(&["wait"]);
}
