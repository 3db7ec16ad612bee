//! A deletion needs evidence: files vanish on other machines only if a person has deleted them.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use crate::common::text;
use crate::folders::machine::{
    Files, Machine, converge, list, names, pass, row_of, running, share, sharing, sharing_a_clock,
    sync,
};
use crate::folders::mounts::Disk;

/// Longer than a mass deletion takes to settle. A test lets this time pass to show that nothing is
/// published.
const SETTLED: Duration = Duration::from_secs(4);

/// Two machines with 24 files.
fn with_files() -> (Machine, Machine, Files) {
    let [desk, nas] = sharing_a_clock(["desk", "nas"]);
    desk.fill("letters", 12);
    desk.fill("photos/2024", 12);
    let files = converge(&[&desk, &nas]);
    (desk, nas, files)
}

#[test]
#[ignore = "full: slow"]
fn a_root_that_is_swapped_for_a_link_while_the_daemon_runs_deletes_nothing() {
    let (desk, nas, files) = with_files();
    nas.sh("mkdir big; mv notes big/; ln -s big/notes notes");
    nas.try_folder(&["rescan", "notes"]);
    pass(SETTLED, &[&desk, &nas]);
    assert_eq!(desk.files(), files);

    nas.folder(&["move", "notes", "big/notes"]);
    desk.write("later", "after the move");
    assert_eq!(converge(&[&desk, &nas]).len(), files.len() + 1);
}

#[test]
#[ignore = "full: slow"]
fn an_unfinished_copy_of_the_root_holds_its_deletions_until_the_files_are_fetched_back() {
    let (desk, mut nas, files) = with_files();
    nas.stop();
    nas.sh("mv notes old; mkdir notes; cp -a old/.kith old/letters notes; : >notes/letters/3");
    nas.start();
    let status = nas.until_held("replaced");
    let fixes = status["notices"][0]["fixes"].to_string();
    assert!(fixes.contains("folder revert") && fixes.contains("folder confirm"), "{fixes}");
    assert_ne!(nas.try_wait_for(&[&desk], 5).code, Some(0));

    nas.crash();
    nas.start();
    nas.until_held("replaced");
    pass(SETTLED, &[&desk, &nas]);
    assert_eq!(desk.files(), files);
    nas.folder(&["revert", "notes"]);
    assert_eq!(converge(&[&desk, &nas]), files);
}

#[test]
#[ignore = "full: slow"]
fn a_hold_ends_by_itself_when_the_copy_is_complete() {
    let (desk, mut nas, files) = with_files();
    let dates = |machine: &Machine| machine.sh("stat -c %y notes/letters/* notes/photos/*/*");
    let before = dates(&desk);
    nas.stop();
    nas.sh("mv notes old; mkdir notes; cp -a old/.kith notes");
    nas.start();
    nas.until_held("replaced");
    nas.sh("cp -r old/letters old/photos notes");
    nas.until_state("up_to_date");
    assert_eq!(converge(&[&desk, &nas]), files);
    assert_eq!([dates(&desk), dates(&nas)], [before.as_str(); 2]);
}

#[test]
#[ignore = "full: slow"]
fn a_backup_that_is_unpacked_into_the_same_directory_undoes_nothing_elsewhere() {
    let (desk, mut nas, _) = with_files();
    nas.sh("cp -a notes backup");
    desk.write("letters/1", "rewritten after the backup");
    desk.write("letters/new", "written after the backup");
    desk.sh("rm notes/letters/2");
    let files = converge(&[&desk, &nas]);

    nas.stop();
    nas.sh("find notes -mindepth 1 -delete; cp -a backup/. notes");
    nas.start();
    nas.until_held("restored");
    pass(SETTLED, &[&desk, &nas]);
    assert_eq!(desk.files(), files);
    nas.folder(&["revert", "notes"]);
    assert_eq!(converge(&[&desk, &nas]), files);
}

#[test]
#[ignore = "full: slow"]
fn a_root_that_is_removed_file_by_file_deletes_nothing_and_can_be_downloaded_again() {
    let (desk, nas, files) = with_files();
    for path in files.keys() {
        fs::remove_file(nas.path(path)).expect("removed");
        sleep(Duration::from_millis(60));
    }
    nas.sh("rm -r notes");
    nas.until("it stops", |status| status["stopped"] == "root_missing");
    desk.until("it is told", |status| row_of(status, &nas)["presence"] == "stopped");
    assert_eq!(desk.files(), files);

    nas.folder(&["revert", "notes"]);
    assert_eq!(converge(&[&desk, &nas]), files);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_removal_of_the_root_that_takes_long_in_ignored_files_deletes_nothing() {
    let [desk, nas] = running(["desk", "nas"]);
    let Some(_disk) = Disk::in_memory(&nas.at("disk"), 64) else { return };
    nas.sh("mkdir -p disk/notes/build; rm -rf notes; ln -s disk/notes notes");
    nas.write(".kithignore", "build/\n");
    nas.fill("letters", 24);
    nas.fill("build", 2_000);
    share(&[&nas, &desk]);
    let files = desk.files();

    nas.sh("rm -r notes/letters");
    for entry in fs::read_dir(nas.path("build")).expect("listed") {
        fs::remove_file(entry.expect("an entry").path()).expect("removed");
        sleep(Duration::from_millis(3));
    }
    nas.sh("rm -r disk/notes");
    nas.until("it stops", |status| status["stopped"] == "root_missing");
    assert_eq!(desk.files(), files);
}

#[test]
#[ignore = "full: slow"]
fn state_from_before_an_exclusion_does_not_publish_the_deletion_of_the_excluded_files() {
    let (desk, mut nas, files) = with_files();
    nas.stop();
    nas.sh("cp -a state backup");
    nas.start();
    nas.folder(&["exclude", "notes/photos"]);
    nas.sh("rm -r notes/photos");
    nas.stop();
    nas.sh("rm -r state; mv backup state");
    nas.start();
    nas.until_held("restored");
    pass(SETTLED, &[&desk, &nas]);
    assert_eq!(desk.files(), files);
}

#[test]
#[ignore = "full: slow"]
fn state_from_before_an_ignore_rule_does_not_publish_the_deletion_of_the_ignored_files() {
    let (mut desk, mut nas, files) = with_files();
    desk.stop();
    nas.stop();
    nas.sh("cp -a state backup");
    nas.start();
    nas.write(".kithignore", "photos/\n");
    nas.folder(&["rescan", "notes"]);
    nas.stop();
    nas.sh("rm -r notes/photos notes/.kithignore");
    nas.start();
    nas.folder(&["rescan", "notes"]);
    nas.stop();
    nas.sh("rm -r state; mv backup state");
    nas.start();
    desk.start();
    nas.until_held("restored");
    pass(SETTLED, &[&desk, &nas]);
    assert_eq!(desk.files(), files);
}

#[test]
#[ignore = "full: slow"]
fn state_that_is_restored_without_the_files_deletes_nothing() {
    let (desk, mut nas, files) = with_files();
    nas.stop();
    nas.sh("rm -r notes; mkdir notes; echo new >notes/first");
    nas.start();
    nas.until("it stops", |status| status["stopped"] == "root_missing");
    pass(SETTLED, &[&desk, &nas]);
    assert_eq!(desk.files(), files);

    nas.folder(&["revert", "notes"]);
    let mut after = converge(&[&desk, &nas]);
    assert_eq!(after.remove("first").as_deref(), Some("new\n"));
    assert_eq!(after, files);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_files_on_a_missing_submount_stay_while_other_deletions_propagate() {
    let [desk, mut nas] = running(["desk", "nas"]);
    let Some(disk) = Disk::bound(&nas.path("media/card"), &nas.at("card")) else { return };
    nas.fill("media/card", 3);
    nas.write("todo", "milk");
    share(&[&nas, &desk]);

    nas.stop();
    disk.unplug();
    nas.start();
    assert_eq!(nas.until_held("unmounted")["holds"][0]["path"], "media/card");
    nas.sh("rm notes/todo");
    desk.write("media/card/3", "while it was away");
    desk.until("the deletion arrives", |_| desk.read("todo").is_none());
    assert_eq!(desk.files().len(), 4);
    assert_eq!(nas.files(), Files::new(), "nothing is written below the mount point");

    disk.plug_in();
    nas.until_state("up_to_date");
    assert_eq!(converge(&[&desk, &nas]).len(), 4);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_disk_that_is_mounted_over_a_directory_deletes_nothing_that_it_hides() {
    let (desk, nas, files) = with_files();
    let Some(_disk) = Disk::in_memory(&nas.path("photos"), 16) else { return };
    nas.folder(&["rescan", "notes"]);
    nas.until_held("replaced");
    pass(SETTLED, &[&desk, &nas]);
    assert_eq!(desk.files(), files);
}

#[test]
#[ignore = "full: slow"]
fn files_that_a_later_rule_ignores_can_be_deleted_here_and_return_without_the_rule() {
    let (desk, nas, mut files) = with_files();
    nas.write(".kithignore", "/.kithignore\n2024/\n");
    nas.sh("rm -r notes/photos/2024/[0-5]; echo changed >notes/photos/2024/11");
    sync(&[&nas, &desk]);
    assert_eq!(desk.files(), files);

    nas.write(".kithignore", "/.kithignore\n");
    sync(&[&nas, &desk]);
    assert_eq!(nas.read("photos/2024/0"), files.remove("photos/2024/0"));
    let now = desk.files();
    assert!(now.values().any(|text| text == "changed\n"), "{now:#?}");
}

#[test]
#[ignore = "full: slow"]
fn excluding_a_directory_while_another_member_renames_it_deletes_nothing() {
    let (desk, nas, files) = with_files();
    desk.sh("mv notes/photos notes/pictures");
    nas.folder(&["exclude", "notes/pictures"]);
    nas.folder(&["exclude", "notes/photos"]);
    sync(&[&desk, &nas]);
    nas.sh("rm -rf notes/photos notes/pictures");
    sync(&[&nas, &desk]);
    let renamed = |(path, text): (String, String)| (path.replace("photos", "pictures"), text);
    let files: Files = files.into_iter().map(renamed).collect();
    assert_eq!(desk.files(), files);

    nas.folder(&["include", "notes/photos"]);
    nas.folder(&["include", "notes/pictures"]);
    assert_eq!(converge(&[&nas, &desk]), files);
}

#[test]
#[ignore = "full: slow"]
fn renaming_many_files_and_undoing_it_at_once_loses_none() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.fill("scans", 150);
    let files = converge(&[&desk, &nas]);
    for pause_ms in [0, 80, 400] {
        let renamed = |path: &str| desk.path(&format!("{path}.tiff"));
        for path in files.keys() {
            fs::rename(desk.path(path), renamed(path)).expect("renamed");
        }
        sleep(Duration::from_millis(pause_ms));
        for path in files.keys() {
            fs::rename(renamed(path), desk.path(path)).expect("renamed");
        }
    }
    assert_eq!(converge(&[&desk, &nas]), files);
}

#[test]
fn a_deliberate_mass_deletion_propagates_with_an_alert_whose_command_undoes_it() {
    let (desk, nas, files) = with_files();
    desk.sh("rm -r notes/photos notes/letters/[1-9]*");
    assert_eq!(names(&converge(&[&desk, &nas])), ["letters/0"]);
    let alerted = |status: &serde_json::Value| status["alerts"][0]["deleted"] == 23;
    assert_eq!(nas.until("an alert", alerted)["alerts"][0]["by"], "desk");

    let status = desk.until("an alert", alerted);
    let fixes = list(&status["notices"]).iter().flat_map(|notice| list(&notice["fixes"]));
    let undo = fixes.into_iter().find(|fix| fix["action"] == "restore").expect("an undo command");
    let command = text(&undo["command"]);
    desk.folder(&command.split(' ').skip_while(|word| *word != "restore").collect::<Vec<_>>());
    assert_eq!(converge(&[&desk, &nas]), files);

    nas.folder(&["dismiss", "notes"]);
    assert!(list(&nas.status()["alerts"]).is_empty());
}

#[test]
#[ignore = "full: slow"]
fn changes_reach_directories_that_their_owner_has_made_read_only() {
    let [mut laptop, mut desk] = crate::folders::machine::stopped(["laptop", "desk"]);
    laptop.drop_privileges();
    laptop.start();
    desk.start();
    laptop.fill("cache/old", 1);
    laptop.fill("cache/kept", 9);
    laptop.sh("chmod 555 notes/cache/* notes/cache");
    crate::folders::machine::share(&[&laptop, &desk]);
    desk.sh("cd notes/cache; rm -r old; echo edited >kept/0; echo new >kept/new");
    assert_eq!(converge(&[&laptop, &desk]).len(), 10);
    crate::common::wait_until("the empty directory is gone", || !laptop.path("cache/old").exists());
    let modes = laptop.sh("ls -ld notes/cache/kept | cut -c1-10; chmod -R u+w notes");
    assert_eq!(modes, "dr-xr-xr-x\n");
}
