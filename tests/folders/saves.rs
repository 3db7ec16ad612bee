//! What a program has saved survives the ways in which editors save, and power failures.

use std::fs::{self, File};
use std::time::Duration;

use rustix::fs::{XattrFlags, getxattr, setxattr};

use crate::folders::machine::{converge, files_in, list, mentions, sharing, sync, texts};
use crate::folders::sharing::assert_refused;

#[test]
#[ignore = "full: slow"]
fn an_office_program_that_closes_its_document_to_save_it_overwrites_no_waiting_edit() {
    let [desk, lap] = sharing(["desk", "lap"]);
    desk.write("letter.odt", "draft");
    lap.until_has("letter.odt", "draft");
    let open = File::options().write(true).open(lap.path("letter.odt")).expect("there");
    lap.write(".~lock.letter.odt#", "user");
    desk.write("letter.odt", "the desk's paragraph");
    lap.until("the edit waits", |status| mentions(&status["waiting"], "has it open"));

    drop(open);
    lap.until("it still waits", |status| mentions(&status["waiting"], "an office program"));
    lap.write_atomically("letter.odt", "the laptop's paragraph");
    fs::remove_file(lap.path(".~lock.letter.odt#")).expect("there");
    let files = converge(&[&desk, &lap]);
    let mut kept = texts(&files);
    kept.sort_unstable();
    assert_eq!(kept, ["the desk's paragraph", "the laptop's paragraph"]);
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_a_power_failure_has_emptied_is_repaired_but_one_that_a_program_has_emptied_is_not() {
    let [desk, mut lap] = sharing(["desk", "lap"]);
    for name in ["unflushed", "emptied"] {
        lap.write(name, "a text");
    }
    sync(&[&lap, &desk]);
    lap.crash();
    // The file system has recorded the time of the write, but not its data.
    let file = File::options().write(true).open(lap.path("unflushed")).expect("there");
    let written = file.metadata().and_then(|meta| meta.modified()).expect("a date");
    file.set_len(0).and_then(|()| file.set_modified(written)).expect("emptied");
    drop(file);
    let file = File::create(lap.path("emptied")).expect("emptied");
    file.set_modified(written + Duration::from_millis(100)).expect("a later date");
    drop(file);

    lap.start();
    lap.until_has("unflushed", "a text");
    desk.until_has("emptied", "");
    sync(&[&lap, &desk]);
    assert_eq!(desk.read("unflushed").as_deref(), Some("a text"));
    assert_eq!(lap.status()["repaired"], serde_json::json!(["unflushed"]));
}

#[test]
#[ignore = "full: slow"]
fn the_tags_of_a_file_survive_an_edit_on_another_device_and_do_not_travel() {
    let [desk, lap] = sharing(["desk", "lap"]);
    let name = if cfg!(target_os = "macos") { "com.apple.metadata:tags" } else { "user.xdg.tags" };
    desk.write("photo", "first");
    lap.until_has("photo", "first");
    setxattr(lap.path("photo"), name, b"wedding", XattrFlags::empty()).expect("tagged");
    lap.sh("chmod 400 notes/photo");
    desk.write("photo", "second");
    lap.until_has("photo", "second");
    let mut value = [0; 7];
    getxattr(lap.path("photo"), name, &mut value).expect("still tagged");
    assert_eq!(&value, b"wedding");
    sync(&[&lap, &desk]);
    assert!(getxattr(desk.path("photo"), name, &mut value).is_err());
}

#[test]
#[ignore = "full: slow"]
#[cfg(target_os = "linux")]
fn a_rewritten_file_waits_for_its_program_but_a_log_a_disk_image_and_an_open_document_do_not() {
    use std::io::Write;
    use std::os::unix::fs::FileExt;

    let [desk, nas] = sharing(["desk", "nas"]);
    for name in ["shorter", "longer", "empty", "log", "rotated", "image", "document", "update"] {
        desk.write(name, "old text");
    }
    sync(&[&desk, &nas]);
    let dumps = [("shorter", "new"), ("longer", "new text that is"), ("empty", "")];
    let dumps = dumps.map(|(name, text)| {
        let mut file = File::create(desk.path(name)).expect("emptied");
        file.write_all(text.as_bytes()).expect("written");
        file
    });
    let log = File::options().write(true).open(desk.path("log")).expect("there");
    log.write_all_at(b" and more", 8).expect("written");
    let mut rotated = File::options().append(true).open(desk.path("rotated")).expect("there");
    rotated.set_len(0).and_then(|()| rotated.write_all(b"line")).expect("written");
    let image = File::options().read(true).write(true).open(desk.path("image")).expect("there");
    image.write_all_at(b"new blocks", 0).expect("written");
    let mut update =
        File::options().read(true).write(true).open(desk.path("update")).expect("there");
    update.set_len(0).and_then(|()| update.write_all(b"new")).expect("written");
    desk.write(".~lock.document#", "user");
    let mut document =
        File::options().read(true).write(true).open(desk.path("document")).expect("there");
    document.set_len(0).and_then(|()| document.write_all(b"saved")).expect("written");
    nas.until_has("document", "saved");
    for (name, text) in [("log", "old text and more"), ("rotated", "line"), ("image", "new blocks")]
    {
        nas.until_has(name, text);
    }
    desk.until("the others are busy", |status| list(&status["busy"]).len() == 4);
    for name in ["shorter", "longer", "empty", "update"] {
        assert_eq!(nas.read(name).as_deref(), Some("old text"), "{name}");
    }

    for mut file in dumps.into_iter().chain([update]) {
        file.write_all(b" whole").expect("written");
    }
    nas.until_has("shorter", "new whole");
    nas.until_has("update", "new whole");
    nas.until_has("longer", "new text that is whole");
    nas.until_has("empty", " whole");
}

#[test]
#[ignore = "full: slow"]
fn an_id_names_the_same_version_after_further_saves() {
    let [desk, nas] = sharing(["desk", "nas"]);
    let save = |text| {
        desk.write("letter", text);
        nas.until_has("letter", text);
    };
    save("first");
    save("second");
    let listed = desk.folder_json(&["versions", "notes/letter"]);
    let id = crate::common::text(&listed["versions"][1]["id"]);
    save("third");
    desk.folder(&["restore", "notes/letter", "--id", &id]);
    desk.until_has("letter", "first");
    assert_refused(
        desk.try_folder(&["restore", "notes/letter", "--id", "0"]),
        "not in the history",
    );
}

#[test]
#[ignore = "full: slow"]
fn litter_in_a_directory_that_another_device_deletes_goes_to_the_history() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.write("album/photo", "photo");
    nas.until_has("album/photo", "photo");
    nas.write("album/desktop.ini", "my settings");
    nas.write("album/@eaDir/photo/tags", "my tags");
    desk.sh("rm -r notes/album");
    crate::common::wait_until("the directory is gone", || !nas.path("album").exists());
    assert_eq!(texts(&files_in(&nas.path(".kith/trash"))), ["my settings", "my tags", "photo"]);
}

#[test]
#[ignore = "system: needs a time namespace"]
#[cfg(target_os = "linux")]
fn system_a_file_that_is_empty_after_a_reboot_is_held_although_kith_has_not_seen_its_save() {
    let [desk, mut lap] = sharing(["desk", "lap"]);
    lap.write("thesis", "a text");
    sync(&[&lap, &desk]);
    lap.crash();
    lap.sh("sleep 0.1; : >notes/thesis; sleep 2");
    let uptime = lap.sh("cut -d. -f1 /proc/uptime");
    let offset: &str = format!("--boottime=-{}", uptime.trim()).leak();
    if !std::process::Command::new("unshare")
        .args(["--time", offset, "true"])
        .status()
        .is_ok_and(|it| it.success())
    {
        return crate::common::skipped("cannot make a time namespace");
    }
    lap.within = vec!["unshare", "--time", offset];
    lap.start();
    lap.until_held("damaged");
    assert_eq!(desk.read("thesis").as_deref(), Some("a text"));
    lap.folder(&["revert", "notes"]);
    lap.until_has("thesis", "a text");
}

#[test]
#[ignore = "full: slow"]
fn an_edit_stays_and_is_reported_if_its_path_is_too_long_for_a_conflict_copy() {
    let [desk, mut lap] = sharing(["desk", "lap"]);
    // With the folder in front, the path is too long for the system.
    let path = format!("{}note.txt", format!("{}/", "d".repeat(203)).repeat(20));
    let write = |text| format!("cd notes; mkdir -p $(dirname {path}); printf '{text}' >{path}");
    lap.stop();
    lap.sh(&write("the earlier edit"));
    desk.sh("sleep 0.1");
    desk.sh(&write("the later edit"));
    lap.start();
    lap.until("it says so", |status| mentions(status, "would be too long"));
    lap.sh(&format!("cd notes; mv {path} note.txt"));
    sync(&[&lap, &desk]);
    assert_eq!(desk.read("note.txt").as_deref(), Some("the earlier edit"));
    assert_eq!(lap.sh(&format!("cd notes; cat {path}")), "the later edit");
}
