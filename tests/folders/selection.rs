//! Including paths below exclusions, and freeing the space of excluded ones.

use crate::common::{Done, wait_until};
use crate::folders::browsing::on_demand;
use crate::folders::machine::{
    Machine, converge, list, mentions, names, noise, running, share, sharing, sync,
};
use crate::folders::mounts::Disk;
use crate::folders::sharing::{assert_refused, until_offered};

fn free(machine: &Machine, path: &str) -> Done {
    machine.try_folder(&["exclude", &format!("notes/{path}"), "--free"])
}

#[test]
#[ignore = "full: slow"]
fn the_deepest_rule_wins_down_to_one_file_and_after_a_restart() {
    let [nas, mut lap] = sharing(["nas", "lap"]);
    lap.folder(&["exclude", "notes/a", "notes/b"]);
    lap.folder(&["include", "notes/a/x/0", "notes/a/y"]);
    lap.folder(&["exclude", "notes/a/y/1"]);
    lap.crash();
    lap.start();
    ["a/x", "a/y", "b", "c"].iter().for_each(|dir| nas.fill(dir, 2));
    sync(&[&nas, &lap]);
    assert_eq!(names(&lap.files()), ["a/x/0", "a/y/0", "c/0", "c/1"]);

    // The watcher must reach an included file through its excluded directories.
    lap.write_atomically("a/x/0", "edited");
    nas.until_has("a/x/0", "edited");
    lap.folder(&["exclude", "notes/a"]);
    lap.sh("rm -r notes/a");
    sync(&[&lap, &nas]);
    assert_eq!(nas.files().len(), 8);
    lap.folder(&["include", "notes/a", "notes/b"]);
    sync(&[&nas, &lap]);
    assert_eq!((lap.files().len(), lap.read("a/y/1")), (7, None));
    lap.folder(&["include", "notes/a/y/1"]);
    assert_eq!(converge(&[&lap, &nas]).len(), 8);
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_is_saved_outside_the_selection_is_synced_or_reported() {
    let [nas, lap] = on_demand(["nas", "lap"], &[("a/old", b"old"), ("a/both", b"theirs")]);
    lap.write("a/new", "new");
    nas.until_has("a/new", "new");
    nas.write_atomically("a/new", "edited");
    lap.until_has("a/new", "edited");
    lap.write("a/both", "ours");
    sync(&[&lap, &nas, &lap]);
    let texts = Vec::from_iter(nas.files().into_values());
    assert!(
        ["ours", "theirs", "old"].iter().all(|text| texts.contains(&text.to_string())),
        "{texts:?}"
    );

    lap.folder(&["exclude", "notes/a"]);
    lap.folder(&["rescan", "notes"]);
    assert!(list(&lap.status()["unselected"]).is_empty(), "they are as they were synced");
    lap.write("a/deep/scan.pdf", "only here");
    let status = lap.until("it is reported", |status| mentions(&status["unselected"], "scan.pdf"));
    assert!(mentions(&status["notices"], "not synced: a/deep/scan.pdf"), "{status:#}");
    lap.folder(&["include", "notes/a/deep/scan.pdf"]);
    nas.until_has("a/deep/scan.pdf", "only here");
    lap.until("the report has ended", |status| list(&status["unselected"]).is_empty());
}

#[test]
#[ignore = "full: slow"]
fn a_file_gives_way_to_a_directory_that_is_on_demand_and_fetches_none_of_it() {
    let [nas, lap] = on_demand(["nas", "lap"], &[("a/1", b"1"), ("a/b/2", b"2")]);
    lap.write("a", "a file");
    nas.until("the file has arrived", |_| nas.files().into_values().any(|text| text == "a file"));
    sync(&[&lap, &nas]);
    assert_eq!((lap.files().len(), nas.files().len()), (1, 3), "{:?}", lap.files());
}

#[test]
#[ignore = "full: slow"]
fn an_include_does_not_bring_back_what_was_deleted_meanwhile() {
    let [nas, lap] = sharing(["nas", "lap"]);
    // The members' entries then come before the end of the scan.
    nas.fill("large", 3_000);
    nas.fill("old", 3);
    sync(&[&nas, &lap]);
    lap.folder(&["exclude", "notes/old", "notes/large"]);
    nas.sh("rm notes/old/0 notes/old/1");
    sync(&[&nas, &lap]);
    lap.write("old/1", "edited");
    lap.folder(&["include", "notes/old", "notes/large"]);
    let all = converge(&[&lap, &nas]);
    assert_eq!((all.get("old/0"), &*all["old/1"]), (None, "edited"));
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "full: slow"]
fn a_selected_path_may_begin_with_the_folders_name_and_have_any_bytes_but_not_be_ignored() {
    use std::os::unix::ffi::OsStrExt;

    let [nas, lap] = on_demand(["nas", "lap"], &[("a", b"1"), (".kithignore", b"*.key\n")]);
    nas.sh(r"printf 2 >notes/$(printf 'caf\351')");
    sync(&[&nas, &lap]);
    let mut command = lap.node().command(&["folder", "include", "notes/a"]);
    let command = command.arg(std::ffi::OsStr::from_bytes(b"notes/caf\xe9")).current_dir("/");
    assert!(command.output().expect("it runs").status.success());
    sync(&[&nas, &lap]);
    lap.sh(r"test -f notes/a -a -f notes/$(printf 'caf\351')");
    assert_refused(lap.try_folder(&["include", "notes/id.key"]), ".kithignore");
}

#[test]
#[ignore = "full: slow"]
fn a_directory_that_joins_again_says_what_it_still_excludes() {
    let [nas, lap] = sharing(["nas", "lap"]);
    lap.folder(&["exclude", "notes/private"]);
    lap.folder(&["leave", "notes"]);
    let done = lap.try_folder(&["join", nas.folder(&["ticket", "notes"]).trim(), "notes"]);
    assert!(done.stderr.contains("excluded here as before: private"), "{done:?}");
}

#[test]
#[ignore = "full: slow"]
fn deleting_or_renaming_on_a_device_on_demand_touches_only_what_it_has() {
    let [nas, lap] =
        on_demand(["nas", "lap"], &[("a/1", b"1"), ("a/2", b"2"), ("b/1", b"3"), ("b/2", b"4")]);
    let said = lap.folder(&["include", "notes/a/1", "notes/b/1", "notes/typo"]);
    assert!(said.contains("1 B will be downloaded") && said.contains("no such file"), "{said}");
    sync(&[&nas, &lap]);
    lap.sh("rm -r notes/a; mv notes/b notes/c");
    sync(&[&lap, &nas]);
    assert_eq!(names(&nas.files()), ["a/2", "b/2", "c/1"]);
    lap.folder(&["restore", "notes/a"]);
    nas.until_has("a/1", "1");
}

#[test]
#[ignore = "full: slow"]
fn included_files_stay_synced_when_the_exclusion_around_them_is_renamed() {
    let [nas, mut lap] = sharing(["nas", "lap"]);
    lap.write("all/old/trip/tram", "shared");
    sync(&[&lap, &nas]);
    lap.folder(&["exclude", "notes/all/old"]);
    lap.folder(&["include", "notes/all/old/trip"]);
    lap.folder(&["exclude", "notes/all/old/trip/diary"]);
    lap.write("all/old/secret", "private");
    lap.write("all/old/trip/diary", "private, too");
    sync(&[&lap, &nas]);
    lap.sh("mv notes/all/old notes/all/2023");
    sync(&[&lap, &nas]);
    assert_eq!(names(&nas.files()), ["all/2023/trip/tram"]);
    lap.crash();
    lap.sh("mv notes/all notes/years");
    lap.start();
    sync(&[&lap, &nas]);
    assert_eq!(names(&nas.files()), ["years/2023/trip/tram"]);
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_is_moved_into_an_excluded_path_is_reported_and_not_freed() {
    let [nas, lap] = sharing(["nas", "lap"]);
    nas.write("inbox/tram", "Lisbon");
    lap.folder(&["exclude", "notes/old"]);
    sync(&[&nas, &lap]);
    lap.sh("mv notes/inbox notes/old");
    lap.until("it is reported", |status| mentions(&status["notices"], "not synced: old/tram"));
    sync(&[&lap, &nas]);
    assert_refused(free(&lap, "old"), "1 file must stay");
    assert_eq!(nas.folder(&["cat", "notes/inbox/tram", "--version", "1"]), "Lisbon");
    lap.folder(&["include", "notes/old/tram"]);
    nas.until_has("old/tram", "Lisbon");
}

#[test]
#[ignore = "full: slow"]
fn files_that_are_there_before_a_folder_is_joined_on_demand_stay_and_are_synced() {
    let [nas, lap] = running(["nas", "lap"]);
    [&nas, &lap].iter().for_each(|machine| machine.write("a/copied", "same"));
    nas.write("a/theirs", "remote");
    nas.add(&[]);
    lap.join(&nas, &["--on-demand"]);
    sync(&[&lap, &nas]);
    assert_eq!(names(&lap.files()), ["a/copied"]);
    assert_eq!(names(&nas.files()), ["a/copied", "a/theirs"]);
    nas.write_atomically("a/copied", "edited");
    lap.until_has("a/copied", "edited");
}

#[test]
#[ignore = "full: slow"]
fn a_paused_folder_frees_nothing_then_or_later_and_freeing_everything_raises_no_alert() {
    let [nas, lap] = sharing(["nas", "lap"]);
    nas.fill("a", 120);
    let all = converge(&[&nas, &lap]);
    lap.folder(&["pause", "notes"]);
    assert_refused(free(&lap, "a"), "paused");
    lap.folder(&["resume", "notes"]);
    sync(&[&lap, &nas]);
    assert_eq!(lap.files(), all);
    assert_eq!(free(&lap, "a").code, Some(0));
    sync(&[&lap, &nas]);
    for machine in [&lap, &nas] {
        machine.folder(&["pause", "notes"]);
        let status = machine.status();
        assert!(list(&status["alerts"]).is_empty() && list(&status["holds"]).is_empty());
    }
    assert_eq!((lap.files().len(), nas.files()), (0, all));
}

#[test]
#[ignore = "full: slow"]
fn a_member_that_renames_an_included_directory_raises_no_alert() {
    let [nas, lap] = on_demand(["nas", "lap"], &[]);
    nas.fill("trip", 60);
    lap.folder(&["include", "notes/trip"]);
    sync(&[&nas, &lap]);
    nas.sh("mv notes/trip notes/lisbon");
    sync(&[&nas, &lap]);
    // A pause judges the changes so far.
    lap.folder(&["pause", "notes"]);
    assert!(list(&lap.status()["alerts"]).is_empty(), "{:#}", lap.status());
    assert_eq!(nas.files().len(), 60);
}

#[test]
#[ignore = "full: slow"]
fn free_removes_only_unchanged_files_that_a_member_has_on_its_disk() {
    let [nas, mut lap] = sharing(["nas", "lap"]);
    nas.fill("old/deep", 300);
    for name in ["edited", "rotten", "open"] {
        nas.write(&format!("old/{name}"), name);
    }
    nas.sh("ln -s edited notes/old/link");
    sync(&[&nas, &lap]);
    lap.folder(&["exclude", "notes/old"]);
    lap.sh("cp -p notes/old/edited was; printf EDITED >notes/old/edited; touch -r was notes/old/edited");
    lap.write("old/new", "only here");
    let _open = std::fs::File::options().append(true).open(lap.path("old/open")).expect("opened");
    // No notice tells nas of a write through a name outside the folder.
    nas.sh("ln notes/old/rotten other; printf ROTTEN >other");

    let done = free(&lap, "old");
    for line in [
        "in 301 files, confirmed by nas",
        "only one confirmed copy remains of 301 files, on nas",
        "old/edited: it has changed here",
        "old/new: it was never synced",
        "old/rotten: no other member has confirmed",
        "has it open",
    ] {
        assert!(done.stdout.contains(line), "{line}: {done:?}");
    }
    assert_refused(done, "4 files must stay");
    assert_eq!(names(&lap.files()), ["old/edited", "old/new", "old/open", "old/rotten"]);
    assert!(!lap.path("old/deep").exists());
    lap.crash();
    lap.start();
    sync(&[&lap, &nas]);
    assert_eq!(nas.files().len(), 304);
    assert!(nas.status()["safety"]["only_here"].as_u64() >= Some(301), "{:#}", nas.status());
}

#[test]
#[ignore = "full: slow"]
fn neither_an_absent_member_nor_one_that_has_excluded_a_file_counts_as_its_copy() {
    let [mut nas, desk, lap] = sharing(["nas", "desk", "lap"]);
    nas.fill("a", 2);
    nas.fill("b", 2);
    sync(&[&nas, &desk, &lap]);
    let done = free(&lap, "b");
    assert!(done.code == Some(0) && !done.stdout.contains("only one"), "{done:?}");

    nas.stop();
    desk.folder(&["exclude", "notes/a/0"]);
    let done = free(&lap, "a");
    assert!(done.stdout.contains("so its copies do not count"), "{done:?}");
    assert_refused(done, "1 file must stay");
    assert_eq!(names(&lap.files()), ["a/0"]);
    assert_refused(free(&desk, "a"), "2 files must stay");
    assert_eq!(desk.files().len(), 4);
}

#[test]
#[ignore = "full: slow"]
fn members_that_free_at_the_same_time_keep_a_copy() {
    let [nas, lap] = sharing(["nas", "lap"]);
    nas.fill("a", 600);
    let all = converge(&[&nas, &lap]);
    let freeing = [&nas, &lap].map(|machine| {
        let mut command = machine.node().command(&["folder", "exclude", "notes/a", "--free"]);
        std::thread::spawn(move || command.output().expect("it runs").status.success())
    });
    assert_ne!(freeing.map(|thread| thread.join().expect("no panic")), [true, true]);
    [&nas, &lap].iter().for_each(|machine| _ = machine.folder(&["include", "notes/a"]));
    assert_eq!(converge(&[&nas, &lap]), all);
}

#[test]
#[ignore = "full: slow"]
fn state_from_before_a_free_deletes_nothing() {
    let [nas, mut lap] = sharing(["nas", "lap"]);
    nas.fill("a", 3);
    let all = converge(&[&nas, &lap]);
    let state = lap.node().state.clone();
    lap.stop();
    lap.sh(&format!("cp -a {} backup", state.display()));
    lap.start();
    sync(&[&lap, &nas]);
    assert_eq!(free(&lap, "a").code, Some(0));
    lap.stop();
    lap.sh(&format!("rm -r {0}; mv backup {0}", state.display()));
    lap.start();
    lap.until("the deletions are held", |status| !list(&status["holds"]).is_empty());
    lap.folder(&["revert", "notes"]);
    assert_eq!(converge(&[&lap, &nas]), all);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_folder_that_does_not_fit_is_announced_reported_whole_and_freed() {
    let [nas, lap] = running(["nas", "lap"]);
    let Some(_disk) = Disk::in_memory(&lap.path(""), 20) else { return };
    (0..40).for_each(|n| nas.write(&format!("{}/{n}", n % 2), noise(n + 1, 1 << 20)));
    nas.add(&[]);
    nas.folder(&["rescan", "notes"]);
    nas.folder(&["share", "notes", "--with", &lap.id]);
    until_offered(&lap, 1);
    let done = lap.try_folder(&["accept", "notes", "notes"]);
    assert!(
        done.stderr.contains("needs 40 MiB") && done.stderr.contains("--on-demand"),
        "{done:?}"
    );
    lap.until("the whole shortfall is shown", |status| mentions(status, "all of them need 21"));
    lap.folder(&["exclude", "notes/0", "notes/1", "--free"]);
    assert!(lap.files().is_empty());
    sync(&[&lap, &nas]);
    assert_eq!(nas.files().len(), 40);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_members_own_directory_is_not_freed_through_a_mount_whoever_else_has_a_copy() {
    let [mut nas, desk, lap] = sharing(["nas", "desk", "lap"]);
    ["bound", "shared"].iter().for_each(|dir| nas.fill(dir, 3));
    let all = converge(&[&nas, &desk, &lap]);
    lap.folder(&["exclude", "notes/bound", "notes/shared"]);
    lap.sh("rm notes/bound/* notes/shared/*");
    let Some(_bound) = Disk::bound(&lap.path("bound"), &nas.path("bound")) else { return };
    let Some(_share) = Disk::network(&lap.path("shared"), &nas.path("shared")) else { return };
    let done = free(&lap, "bound");
    assert!(done.stdout.contains("this same file through a mount"), "{done:?}");
    assert_eq!(nas.sh("ls -A notes/bound").lines().count(), 3);
    nas.stop();
    let done = free(&lap, "shared");
    assert!(done.stdout.contains("on a network or FUSE mount"), "{done:?}");
    assert_eq!(nas.files(), all);
}

#[test]
#[ignore = "full: slow"]
fn a_free_that_a_crash_has_interrupted_is_finished_by_the_next() {
    let [nas, lap] = sharing(["nas", "lap"]);
    nas.write("old/a", "text");
    nas.write("new/a", "text");
    let all = converge(&[&nas, &lap]);
    lap.folder(&["exclude", "notes/old", "notes/new"]);
    // That is the name of `a` during its last check.
    let aside = ".kith-tmp-freed-af63dc4c8601ec8c";
    lap.sh(&format!("cd notes/old; mv a {aside}; touch .kith-tmp-freeing-0000000000000001"));
    lap.sh(&format!("cd notes/new; mv a {aside}; printf edit >{aside}"));
    assert!(free(&lap, "old").stdout.contains("freed 4 B in 1 file"));
    assert!(!lap.path("old").exists());
    assert_refused(free(&lap, "new"), "1 file must stay");
    assert_eq!((lap.read("new/a").as_deref(), nas.files()), (Some("edit"), all));
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_damage_that_a_free_finds_is_reported_on_both_sides_and_repaired_by_an_include() {
    let [mut nas, lap] = running(["nas", "lap"]);
    let Some(disk) = Disk::ext4(&nas.at("notes")) else { return };
    nas.sh("rmdir notes/lost+found; printf 'a sound photo' >notes/photo");
    share(&[&nas, &lap]);
    nas.stop();
    disk.unplug();
    disk.rot(b"sound photo", b"wrong");
    disk.plug_in();
    nas.start();
    sync(&[&nas, &lap]);
    for _ in 0..2 {
        let done = free(&lap, "photo");
        assert!(done.stdout.contains("seems damaged"), "{done:?}");
        nas.until("nas knows it", |status| mentions(&status["notices"], "damaged here"));
    }
    lap.folder(&["include", "notes/photo"]);
    nas.until_has("photo", "a sound photo");
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_a_member_has_changed_since_its_exclusion_stays_and_says_so() {
    let [nas, lap] = sharing(["nas", "lap"]);
    nas.write("plan", "first");
    sync(&[&nas, &lap]);
    lap.folder(&["exclude", "notes/plan"]);
    nas.write_atomically("plan", "second");
    sync(&[&nas, &lap]);
    let done = free(&lap, "plan");
    assert!(done.stdout.contains("member has changed or deleted it"), "{done:?}");
    assert_eq!(lap.read("plan").as_deref(), Some("first"));
}

#[test]
#[ignore = "full: slow"]
fn a_pause_stops_a_free_and_leaves_no_litter() {
    let [nas, lap] = sharing(["nas", "lap"]);
    nas.fill("a", 2);
    let all = converge(&[&nas, &lap]);
    nas.fail_disk("hang");
    let mut command = lap.node().command(&["folder", "exclude", "notes/a", "--free"]);
    let freeing = std::thread::spawn(move || Done::of(command.output().expect("it runs")));
    let is_tagged = || lap.sh("ls -A notes/a").contains(".kith-tmp-");
    wait_until("nas is asked", is_tagged);
    lap.folder(&["pause", "notes"]);
    nas.fail_disk("");
    let done = freeing.join().expect("no panic");
    assert!(done.stderr.contains("folder pause FOLDER stops it"), "{done:?}");
    assert_refused(done, "the folder is paused");
    wait_until("the tag is gone", || !is_tagged());
    assert_eq!(lap.files(), all);
}
