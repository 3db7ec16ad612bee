//! Folders and the self-test on disks that behave as those of Windows and macOS do.

use std::fs;
use std::io::Write;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use crate::common::{Done, program, wait_until};
use crate::folders::machine::{
    Machine, converge, list, names, share, sharing, stopped, texts, walk,
};
use crate::folders::mounts::Disk;

fn with_disk(profile: &str) -> [Machine; 2] {
    let mut machines = stopped(["desk", "lap"]);
    machines[1].env.push(("KITH_TEST_DISK", profile.into()));
    machines.iter_mut().for_each(Machine::start);
    share(&machines.each_ref());
    machines
}

#[test]
#[ignore = "full: slow"]
fn a_fat_disk_brings_no_file_back_makes_no_conflict_and_changes_no_attributes() {
    let [desk, mut lap] = with_disk("fat");
    desk.sh("cd notes; for name in deleted edited script lower; do printf $name > $name; done");
    desk.sh("chmod 700 notes/script; touch -d @1600000001.5 notes/script");
    converge(&[&desk, &lap]);
    desk.sh("cd notes; rm deleted; printf new > edited; mv lower LOWER");
    converge(&[&desk, &lap]);
    lap.stop();
    // FAT stores local time, so all dates move when daylight saving time begins.
    lap.sh("touch -d @1600003601.5 notes/script");
    lap.start();
    let files = converge(&[&desk, &lap]);
    assert_eq!(names(&files), ["LOWER", "edited", "script"]);
    assert_eq!(lap.read("edited").unwrap(), "new");
    assert_eq!(desk.sh("stat -c '%a %.1Y' notes/script").trim(), "700 1600000001.5");
}

#[test]
#[ignore = "full: slow"]
fn quick_saves_of_equal_length_arrive_from_a_disk_that_rounds_times_up() {
    let [desk, lap] = with_disk("fat");
    for text in ["1", "2", "3"] {
        lap.write("counter", text);
        desk.until_has("counter", text);
    }
}

#[test]
#[ignore = "full: slow"]
fn a_late_write_to_a_replaced_file_is_kept_although_its_id_has_changed() {
    let [desk, lap] = with_disk("smb");
    desk.write("report", "first");
    converge(&[&desk, &lap]);
    desk.write_atomically("report", "second");
    converge(&[&desk, &lap]);
    let (_, old) =
        walk(&lap.path(".kith/trash")).into_iter().find(|(_, path)| path.is_file()).unwrap();
    fs::File::options().append(true).open(old).unwrap().write_all(b" and more").unwrap();
    lap.folder(&["purge", "notes", "--yes"]);
    assert!(texts(&converge(&[&lap, &desk])).contains(&"first and more"));
}

/// The exit status, and the text of the checks with this result.
fn self_test(dir: &Path, env: &[(&str, &str)], result: &str) -> (Option<i32>, String) {
    let home = TempDir::new().unwrap();
    let entries = |dir: &Path| fs::read_dir(dir).unwrap().count();
    let before = entries(dir);
    let mut command = program(home.path());
    command.args(["doctor", "--json", "--self-test"]).arg(dir).env("TMPDIR", home.path());
    let done = Done::of(command.envs(env.iter().copied()).output().unwrap());
    eprintln!("{}{}", done.stdout, done.stderr);
    assert_eq!((entries(dir), entries(home.path())), (before, 0), "something was left behind");
    let report: Value = serde_json::from_str(&done.stdout).unwrap();
    let checks = list(&report["checks"]).iter().filter(|check| check["result"] == result);
    (done.code, checks.map(|check| check["what"].to_string()).collect())
}

#[test]
#[ignore = "full: slow"]
fn the_self_test_passes_inside_a_folder_and_leaves_the_real_node_alone() {
    let [desk, lap] = sharing(["desk", "lap"]);
    let state = desk.node().state.to_str().unwrap();
    let (code, passed) =
        self_test(&desk.path(""), &[("KITH_STATE", state), ("KITH__STATE__DIR", state)], "ok");
    assert!(code == Some(0) && passed.contains("half-closed"));
    assert!(converge(&[&desk, &lap]).is_empty());
    assert!(list(&desk.folder_json(&["log", "notes"])["changes"]).is_empty());
    assert_eq!(list(&desk.node().json("peers")["peers"]).len(), 1);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_the_self_test_passes_on_exfat_and_folder_add_names_the_same_limits() {
    let [mut desk] = stopped(["desk"]);
    let Some(stick) = Disk::stick(&desk.at("stick")) else { return };
    let (code, warnings) = self_test(&stick.path, &[], "warning");
    assert_eq!(code, Some(0));
    desk.start();
    let added = desk.try_folder(&["add", "stick"]);
    assert!(added.stdout.starts_with("kithfolder"), "{added:?}");
    for limit in ["ignores case", "symbolic links", "executable bit"] {
        assert!(warnings.contains(limit) && added.stderr.contains(limit), "{limit}: {added:?}");
    }
    desk.stop();
}

#[test]
#[ignore = "full: slow"]
fn the_self_test_names_the_guarantee_that_is_broken() {
    let dir = TempDir::new().unwrap();
    let faults = dir.path().join("faults");
    fs::write(&faults, "1000 sync").unwrap();
    for (injection, reason) in [
        (("KITH_TEST_DISK", "false-holes"), "data was reported as a hole"),
        (("KITH_TEST_DISK", "replacing-rename"), "a rename replaced a file"),
        (("KITH_TEST_DISK", "frozen-times"), "edits can be missed"),
        (("KITH_TEST_FAULTS", faults.to_str().unwrap()), "Input/output error"),
    ] {
        let (code, failures) = self_test(dir.path(), &[injection], "failed");
        assert!(code == Some(1) && failures.contains(reason), "{injection:?}: {failures}");
    }
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_the_self_test_names_the_file_system_and_does_not_blame_a_full_one() {
    let home = TempDir::new().unwrap();
    let Some(disk) = Disk::in_memory(&home.path().join("disk"), 12) else { return };
    let (code, passed) = self_test(&disk.path, &[], "ok");
    assert!(code == Some(0) && passed.contains("tmpfs (local"));
    fs::write(disk.path.join("filler"), vec![1; 11 << 20]).unwrap();
    let done =
        Done::of(program(home.path()).args(["doctor", "--self-test", "disk"]).output().unwrap());
    assert!(
        done.code == Some(1) && done.stdout.is_empty() && done.stderr.contains("more free space"),
        "{done:?}"
    );
}

#[test]
fn the_nodes_of_a_killed_self_test_end_too() {
    let home = TempDir::new().unwrap();
    let named = |name: &str| {
        Vec::from_iter(
            walk(home.path()).into_iter().map(|(_, path)| path).filter(|path| path.ends_with(name)),
        )
    };
    let mut test = program(home.path())
        .args(["doctor", "--self-test"])
        .env("TMPDIR", home.path())
        .spawn()
        .unwrap();
    wait_until("both nodes run", || named("test/control.addr").len() == 2);
    test.kill().unwrap();
    test.wait().unwrap();
    let locks = named("test/lock");
    assert_eq!(locks.len(), 2);
    wait_until("both nodes have ended", || {
        locks.iter().all(|lock| fs::File::open(lock).unwrap().try_lock().is_ok())
    });
}
