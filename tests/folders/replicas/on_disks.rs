//! Backups in a directory of the only computer. `plugging` has those that need a real disk.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::{CODE, KIB, on_a_list};
use crate::common::wait_until;
use crate::common::{Done, program, text};
use crate::folders::machine::{
    Files, Machine, disk_use, files_in, list, mentions, noise, running, walk,
};

/// Runs a command with the kept recovery codes as its input.
pub fn given_code(machine: &Machine, args: &[&str]) -> Done {
    let code = File::open(machine.at(CODE)).expect("there");
    Done::of(machine.node().command(args).stdin(code).output().expect("it starts"))
}

/// Backs a directory up until all is written, and keeps any code that this prints.
#[track_caller]
pub fn back_up(machine: &Machine, dir: &str, destination: &Path, options: &[&str]) -> String {
    fs::create_dir_all(machine.at(dir)).expect("made");
    let destination = destination.display().to_string();
    let said = machine.node().tell(&[&["backup", dir, &destination], options].concat());
    let earlier = fs::read_to_string(machine.at(CODE)).unwrap_or_default();
    fs::write(machine.at(CODE), earlier + &said).expect("written");
    said
}

/// Runs `restore` on a computer that has only the codes of a machine.
pub fn try_restore(machine: &Machine, dir: &Path, from: &Path, options: &[&str]) -> Done {
    let home = tempfile::tempdir().expect("a directory");
    let mut command = program(home.path());
    command.arg("restore").arg(dir).arg("--from").arg(from).args(options);
    Done::of(
        command.stdin(File::open(machine.at(CODE)).expect("there")).output().expect("it starts"),
    )
}

/// The files of the folder `notes` on a disk.
#[track_caller]
pub fn restored(machine: &Machine, from: &Path) -> Files {
    let dir = tempfile::tempdir().expect("a directory");
    let done = try_restore(machine, &dir.path().join("notes"), from, &[]);
    assert_eq!(done.code, Some(0), "{done:?}");
    files_in(&dir.path().join("notes"))
}

/// The rows of `backup --json` for the first folder.
pub fn backups(machine: &Machine) -> Vec<Value> {
    list(&machine.node().json("backup")["folders"][0]["backups"]).to_vec()
}

/// The directory of a folder's replica in a destination.
pub fn replica_in(destination: &Path, name: &str) -> PathBuf {
    let mut all =
        destination.read_dir().expect("there").map(|entry| entry.expect("readable").path());
    all.find(|path| path.file_name().is_some_and(|last| last.to_string_lossy().starts_with(name)))
        .expect("there")
}

fn wait(machine: &Machine) {
    machine.folder(&["wait", "notes", "--allow-only-here", "--timeout", "40"]);
}

/// The only device on its member list, as after `kith up`.
fn alone(label: &str) -> Machine {
    let [machine] = running([label]);
    on_a_list(&machine, &[]);
    machine
}

/// A laptop whose folder has a file and an empty one, and is backed up to the returned directory.
fn laptop() -> (Machine, PathBuf) {
    let laptop = alone("laptop");
    laptop.write("thesis.odt", "first");
    laptop.write("empty", "");
    let undo = laptop.at("undo");
    back_up(&laptop, "notes", &undo, &[]);
    (laptop, undo)
}

#[test]
#[ignore = "full: slow"]
fn the_state_of_a_backup_includes_a_save_of_a_moment_ago_also_through_another_name() {
    let (laptop, undo) = laptop();
    let saves = ["echo second >notes/thesis.odt", "echo new >other; ln other notes/linked"];
    for save in saves.into_iter().chain(["echo unnoticed >>other"]) {
        laptop.sh(save);
        wait_until("a complete backup", || {
            laptop.node().tell(&["backup"]).contains("complete as of now")
        });
        assert_eq!(restored(&laptop, &undo), laptop.files(), "{save}");
    }
}

#[test]
#[ignore = "full: slow"]
fn a_preview_does_not_promise_a_file_whose_name_a_directory_has_taken() {
    let (laptop, _) = laptop();
    laptop.sh("rm notes/thesis.odt; mkdir notes/thesis.odt; touch notes/thesis.odt/inside");
    wait(&laptop);
    for preview in [&["--dry-run"][..], &[]] {
        let done = laptop.node().ask(&[&["folder", "restore", "notes"], preview].concat());
        let said = format!("{}{}", done.stdout, done.stderr);
        assert!(done.code == Some(1) && said.contains("non-empty directory"), "{done:?}");
    }
}

#[test]
fn a_directory_on_the_same_disk_is_an_undo_and_no_second_copy() {
    let (laptop, undo) = laptop();
    laptop.write("thesis.odt", "second");
    wait(&laptop);
    laptop.node().tell(&["restore", "notes/thesis.odt"]);
    assert_eq!(laptop.read("thesis.odt").as_deref(), Some("first"));
    let shown = laptop.node().tell(&["backup"]);
    assert!(shown.contains("complete as of now") && shown.contains("is no second copy"), "{shown}");
    assert!(shown.contains("KiB, for 5 B of files"), "{shown}");
    let safety = &laptop.node().json("backup")["folders"][0]["safety"];
    assert_eq!((&safety["copies"], &safety["only_here"]), (&1.into(), &2.into()), "{safety}");
    assert_eq!(safety["has_backup"], false);
    assert_eq!(restored(&laptop, &undo), laptop.files());
    assert!(
        walk(&undo)
            .iter()
            .all(|(_, path)| !fs::read(path).unwrap().windows(6).any(|part| part == b"thesis"))
    );
}

#[test]
fn restore_suggests_an_undo_where_there_is_no_history() {
    let [laptop] = running(["laptop"]);
    laptop.write("thesis.odt", "first");
    for _ in ["no folder", "a folder"] {
        let refused = laptop.node().ask(&["restore", "notes/thesis.odt"]);
        assert!(refused.code == Some(1) && refused.stderr.contains("the same disk"), "{refused:?}");
        laptop.try_folder(&["add", "notes"]);
    }
}

#[test]
fn a_lost_file_is_found_and_the_printed_command_restores_it() {
    let (laptop, _) = laptop();
    laptop.write("old/Tax return.pdf", "due");
    wait(&laptop);
    let time = jiff::Timestamp::now().to_string();
    fs::remove_dir_all(laptop.path("old")).unwrap();
    laptop.write("thesis.odt", "second");
    wait(&laptop);
    let found = laptop.folder(&["find", "tax"]);
    assert!(found.contains("Tax return.pdf  3 B, deleted") && !found.contains("thesis"), "{found}");
    let (_, path) = found.split_once(" restore '").expect("a command");
    assert_eq!(laptop.folder(&["cat", "notes/old/Tax return.pdf", "--at", &time]), "due");
    assert_eq!(laptop.folder(&["cat", "notes/thesis.odt", "--at", &time]), "first");
    assert_eq!(laptop.folder(&["cat", "notes/thesis.odt", "--at", "now"]), "second");
    laptop.node().tell(&["restore", path.trim_end().trim_end_matches('\'')]);
    assert_eq!(laptop.read("old/Tax return.pdf").as_deref(), Some("due"));
    let versions = &laptop.folder_json(&["find", "*.odt"])["folders"][0]["versions"];
    assert_eq!((list(versions).len(), &versions[1]["bytes"]), (2, &5.into()), "{versions}");
    assert_eq!(laptop.try_folder(&["find", "nothing"]).code, Some(1));
}

#[test]
fn several_folders_go_to_one_destination_under_one_code() {
    let (mut laptop, undo) = laptop();
    laptop.stop();
    laptop.start();
    laptop.sh("mkdir photos; echo sea >photos/a.jpg; touch undo/.DS_Store; mkdir undo/.Trashes");
    assert!(!back_up(&laptop, "photos", &undo, &[]).contains("kithreplica"));
    let unnamed = try_restore(&laptop, &laptop.at("copy"), &undo, &[]);
    assert!(unnamed.stderr.contains("it has backups of notes, photos"), "{unnamed:?}");
    assert_eq!(
        try_restore(&laptop, &laptop.at("copy"), &undo, &["--folder", "photos"]).code,
        Some(0)
    );
    assert_eq!(files_in(&laptop.at("copy")), files_in(&laptop.at("photos")));
    assert_eq!(restored(&laptop, &undo), laptop.files());
}

#[test]
#[ignore = "full: slow"]
fn a_new_computer_recovers_and_goes_on_with_the_same_backup() {
    let (mut laptop, undo) = laptop();
    laptop.write("film", noise(1, 900 * KIB));
    laptop.write("thesis.odt", "second");
    wait(&laptop);
    laptop.crash();
    let mut new = alone("new");
    fs::copy(laptop.at(CODE), new.at(CODE)).unwrap();
    let from = undo.display().to_string();
    assert_eq!(given_code(&new, &["restore", "notes", "--from", &from]).code, Some(0));
    new.write("added", "third");
    let refused = new.node().ask(&["backup", "notes", &from]);
    assert!(
        refused.stderr.contains("recovery code")
            && list(&new.node().poll("folders")["folders"]).is_empty(),
        "{refused:?}"
    );
    let done = given_code(&new, &["backup", "notes", &from]);
    assert!(done.code == Some(0) && !done.stdout.contains("kithreplica"), "{done:?}");
    assert_eq!(undo.read_dir().unwrap().count(), 1);
    assert!(backups(&new)[0]["replica"]["bytes"].as_u64().unwrap() < 1_200 << 10);
    new.stop();
    new.start();
    new.node().tell(&["restore", "notes/thesis.odt"]);
    assert_eq!(new.read("thesis.odt").as_deref(), Some("first"));
    wait(&new);
    assert_eq!(restored(&laptop, &undo), new.files());

    // The old one reads and writes nothing more until it is given the code.
    new.stop();
    laptop.start();
    laptop.until("it is locked out", |status| {
        mentions(&status["notices"], "enter its recovery code")
    });
    assert_eq!(laptop.read("added"), None);
    let refused = laptop.try_folder(&["set", "notes", "--keep", "1d"]);
    assert!(
        refused.code == Some(1) && refused.stderr.contains("needs its recovery code"),
        "{refused:?}"
    );
    let done = given_code(&laptop, &["backup", "notes", &from]);
    assert!(done.code == Some(0) && done.stdout.contains("not applied here: added"), "{done:?}");
    laptop.folder(&["verify", "notes", "--removed", "keep"]);
    wait(&laptop);
    assert_eq!(laptop.read("added").as_deref(), Some("third"));
    assert_eq!(restored(&laptop, &undo), laptop.files());
}

#[test]
#[ignore = "full: slow"]
fn what_was_edited_and_deleted_since_a_recovery_does_not_stop_the_backup() {
    let (mut laptop, undo) = laptop();
    laptop.fill("old", 3);
    wait(&laptop);
    laptop.crash();
    let new = alone("new");
    fs::copy(laptop.at(CODE), new.at(CODE)).unwrap();
    assert_eq!(try_restore(&laptop, &new.path(""), &undo, &[]).code, Some(0));
    new.sh("echo edited >notes/thesis.odt; rm notes/old/0");
    let done = given_code(&new, &["backup", "notes", &undo.display().to_string()]);
    assert!(done.code == Some(0) && done.stdout.contains("not applied here: old/0"), "{done:?}");
    new.folder(&["verify", "notes", "--removed", "discard"]);
    wait(&new);
    assert_eq!((new.files().len(), restored(&laptop, &undo)), (4, new.files()));
    assert_eq!(new.read("thesis.odt").as_deref(), Some("edited\n"));
}

#[test]
#[ignore = "full: slow"]
fn a_backup_does_not_go_on_before_the_recovery_has_finished() {
    let (mut laptop, undo) = laptop();
    laptop.write("film", noise(1, 2_000 * KIB));
    wait(&laptop);
    laptop.crash();
    let new = alone("new");
    fs::copy(laptop.at(CODE), new.at(CODE)).unwrap();
    let pack = replica_in(&undo, "notes").join("data-00000000.pack");
    let whole = fs::read(&pack).unwrap();
    fs::write(&pack, &whole[..whole.len() / 2]).unwrap();
    assert_eq!(try_restore(&laptop, &new.path(""), &undo, &[]).code, Some(1));
    fs::write(&pack, whole).unwrap();

    let go_on = || given_code(&new, &["backup", "notes", &undo.display().to_string()]);
    let refused = go_on();
    assert!(
        refused.code == Some(1) && refused.stderr.contains("its recovery is unfinished"),
        "{refused:?}"
    );
    assert_eq!(try_restore(&laptop, &new.path(""), &undo, &[]).code, Some(0));
    let done = go_on();
    assert!(done.code == Some(0) && !done.stdout.contains("not applied"), "{done:?}");
    assert_eq!((undo.read_dir().unwrap().count(), new.files()), (1, laptop.files()));
}

#[test]
#[ignore = "full: slow"]
fn a_deleted_folder_is_restored_from_its_disk_by_one_command() {
    let (laptop, undo) = laptop();
    let files = laptop.files();
    fs::remove_dir_all(laptop.path("")).unwrap();
    laptop.until_state("missing");
    let restore = ["restore", "notes", "--from", &undo.display().to_string()];
    let plan = laptop.node().tell(&[&restore[..], &["--dry-run"]].concat());
    assert_eq!(plan, "would fetch the missing directory again\n");
    assert!(!laptop.path("").exists());
    assert!(laptop.node().tell(&restore).starts_with("restored "));
    assert_eq!(laptop.files(), files);
}

#[test]
fn neither_a_second_directory_nor_the_disk_itself_becomes_a_new_destination() {
    let [laptop] = running(["laptop"]);
    laptop.sh("mkdir notes music usb");
    assert_eq!(laptop.node().ask(&["backup", "notes", "./music", "usb/kith"]).code, Some(2));
    back_up(&laptop, "notes", &laptop.at("usb/kith"), &[]);
    back_up(&laptop, "notes", &laptop.at("usb"), &[]);
    assert_eq!((laptop.sh("ls music; ls usb"), backups(&laptop).len()), ("kith\n".into(), 1));
}

#[test]
#[ignore = "full: slow"]
fn a_directory_that_only_has_the_name_of_a_backup_does_not_join_it() {
    let (mut laptop, undo) = laptop();
    laptop.stop();
    let [desk] = running(["desk"]);
    fs::copy(laptop.at(CODE), desk.at(CODE)).unwrap();
    desk.write("other", "mine");
    assert_eq!(given_code(&desk, &["backup", "notes", &undo.display().to_string()]).code, Some(0));
    assert_eq!((undo.read_dir().unwrap().count(), desk.files().len()), (2, 1));

    // The other backup can still be asked for by name.
    let id = text(&backups(&desk)[0]["id"])[..8].to_owned();
    let mut names = undo.read_dir().unwrap().map(|entry| entry.unwrap().file_name());
    let other = names.find(|name| !name.to_string_lossy().ends_with(&id)).unwrap();
    let (from, other) = (undo.display().to_string(), other.to_string_lossy());
    let args = ["restore", "notes", "--to", "copy", "--from", &from, "--folder", &other];
    let done = given_code(&desk, &args);
    assert_eq!((done.code, files_in(&desk.at("copy"))), (Some(0), laptop.files()), "{done:?}");
}

#[test]
#[ignore = "full: slow"]
fn a_new_code_opens_all_folders_and_the_old_one_no_new_data() {
    let (laptop, undo) = laptop();
    back_up(&laptop, "photos", &undo, &[]);
    let renewed = laptop.folder(&["rekey", "notes", "--new-code"]);
    laptop.sh("echo sea >photos/a.jpg; echo second >notes/thesis.odt");
    laptop.folder(&["wait", "--allow-only-here"]);
    for (name, kept_code) in
        [("notes", false), ("photos", false), ("notes", true), ("photos", true)]
    {
        if kept_code {
            fs::write(laptop.at(CODE), &renewed).unwrap();
        }
        let copy = tempfile::tempdir().unwrap();
        let done = try_restore(&laptop, &copy.path().join(name), &undo, &[]);
        let is_current = files_in(&copy.path().join(name)) == files_in(&laptop.at(name));
        assert_eq!((done.code == Some(0), is_current), (kept_code, kept_code), "{name}: {done:?}");
    }
}

#[test]
#[ignore = "full: slow"]
fn the_policy_applies_and_a_full_backup_keeps_what_it_has_confirmed() {
    let (laptop, undo) = laptop();
    let to = undo.display().to_string();
    let refused = laptop.node().ask(&["backup", "notes", &to, "--keep", "6m"]);
    assert!(refused.code == Some(2) && refused.stderr.contains("ambiguous"), "{refused:?}");
    back_up(&laptop, "notes", &undo, &["--keep", "6mo", "--max", "1MiB"]);
    let details = &backups(&laptop)[0]["replica"];
    assert_eq!(
        (&details["keep_s"], &details["max_bytes"]),
        (&(186 * 86_400).into(), &(1 << 20).into())
    );
    laptop.write("film", noise(1, 2_000 * KIB));
    let full = laptop.node().ask(&["backup", "notes", &to]);
    assert!(full.code == Some(1) && full.stderr.contains("--max SIZE"), "{full:?}");
    try_restore(&laptop, &laptop.at("copy"), &undo, &[]);
    assert_eq!(fs::read_to_string(laptop.at("copy/thesis.odt")).unwrap(), "first");
    laptop.folder(&["set", "notes", "--max", "0"]);
    wait(&laptop);
    assert_eq!(restored(&laptop, &undo), laptop.files());

    laptop.write("film", "short");
    wait(&laptop);
    laptop.folder(&["set", "notes", "--keep", "1s", "--now"]);
    laptop.until("the old version has expired", |_| {
        laptop.folder(&["verify", "notes"]);
        backups(&laptop)[0]["replica"]["bytes"].as_u64().unwrap() < 500 << 10
    });
}

#[test]
#[ignore = "full: slow"]
fn purge_frees_the_versions_of_a_period() {
    let (laptop, undo) = laptop();
    let since = jiff::Timestamp::now().to_string();
    laptop.write("junk", noise(1, 900 * KIB));
    wait(&laptop);
    fs::remove_file(laptop.path("junk")).unwrap();
    wait(&laptop);
    laptop.folder(&["verify", "notes"]);
    laptop.folder(&["purge", "notes", "--since", &since, "--yes"]);
    assert!(disk_use(&undo) < 200 << 10, "{}", disk_use(&undo));
    assert_eq!(restored(&laptop, &undo), laptop.files());
}

#[test]
#[ignore = "full: slow"]
fn verify_repairs_rot_and_a_damaged_charter_is_no_obstacle() {
    let (mut laptop, undo) = laptop();
    laptop.write("film", noise(1, 300 * KIB));
    back_up(&laptop, "notes", &undo, &[]);
    laptop.stop();
    let replica = replica_in(&undo, "notes");
    let pack = replica.join("data-00000000.pack");
    let charter = fs::read(replica.join("charter-0")).unwrap();
    let mut rotten = fs::read(&pack).unwrap();
    rotten[100 * KIB] ^= 1;
    fs::write(&pack, rotten).unwrap();
    fs::write(replica.join("charter-0"), "").unwrap();
    assert_eq!(restored(&laptop, &undo), laptop.files());
    laptop.start();
    laptop.folder(&["verify", "notes", "--all"]);
    // A pack is repaired by copying its items to a new one.
    assert!(!pack.exists() && fs::read(replica.join("charter-0")).unwrap() == charter);
    assert_eq!(restored(&laptop, &undo), laptop.files());
}

#[test]
#[ignore = "full: slow"]
fn verify_uploads_every_file_again_whose_content_is_beyond_repair() {
    let (mut laptop, undo) = laptop();
    (0..4).for_each(|n| laptop.write(&format!("photo{n}"), noise(n, 100 * KIB)));
    back_up(&laptop, "notes", &undo, &[]);
    laptop.stop();
    let pack = replica_in(&undo, "notes").join("data-00000000.pack");
    fs::write(&pack, vec![0; fs::read(&pack).unwrap().len()]).unwrap();
    laptop.start();
    let verified = &laptop.folder_json(&["verify", "notes", "--all"])["replicas"][0]["verified"];
    assert_eq!((&verified["files"], &verified["lost"]), (&5.into(), &0.into()), "{verified}");
    assert_eq!(restored(&laptop, &undo), laptop.files());
}

#[test]
#[ignore = "full: slow"]
fn a_deleted_backup_is_not_called_complete_and_can_be_begun_again() {
    let (laptop, undo) = laptop();
    fs::remove_dir_all(&undo).unwrap();
    let shown = laptop.node().tell(&["backup"]);
    assert!(
        !shown.contains("complete as of") && shown.contains("to begin again") && !undo.exists(),
        "{shown}"
    );
    assert!(back_up(&laptop, "notes", &undo, &[]).contains("kithreplica"));
    assert_eq!((backups(&laptop).len(), restored(&laptop, &undo)), (1, laptop.files()));
    laptop.folder(&["unshare", "notes", "--with", &undo.display().to_string()]);
    assert_eq!((backups(&laptop).len(), restored(&laptop, &undo)), (0, laptop.files()));
}

#[test]
fn a_backup_inside_its_folder_is_left_out_of_it_and_one_inside_another_is_refused() {
    let [laptop] = running(["laptop"]);
    laptop.write("thesis.odt", "first");
    let before = laptop.files();
    back_up(&laptop, "notes", &laptop.path("undo"), &[]);
    wait(&laptop);
    assert_eq!(restored(&laptop, &laptop.path("undo")), before);
    fs::create_dir(laptop.at("photos")).unwrap();
    for (destination, why) in
        [("notes/other", "lies in another folder"), ("media/usb/kith", "does not exist")]
    {
        let refused = laptop.node().ask(&["backup", "photos", destination]);
        assert!(refused.code == Some(1) && refused.stderr.contains(why), "{refused:?}");
    }
    let all = laptop.node().json("backup");
    assert!(!mentions(&all, "photos") && !laptop.at("media").exists(), "{all}");
    assert_eq!(text(&all["folders"][0]["backups"][0]["copy"]["state"]), "complete");
}
