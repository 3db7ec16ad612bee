//! Disk use is bounded, and the versions that matter outlast the bounds.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::process::Command;

use crate::common::{Done, skipped};
use crate::folders::machine::{
    Machine, converge, disk_use, mentions, noise, running, share, sharing, stopped, summary,
};
use crate::folders::mounts::Disk;

const MIB: usize = 1 << 20;

fn until_own_files_fit(machine: &Machine, bytes: usize) {
    let what = format!(".kith takes at most {bytes} bytes");
    machine.until(&what, |_| disk_use(&machine.path(".kith")) <= bytes as u64);
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_grows_in_small_steps_leaves_only_a_few_versions() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.write_atomically("mbox", noise(0, 2 * MIB));
    for n in 0..20 {
        let mut file = File::options().append(true).open(desk.path("mbox")).expect("there");
        writeln!(file, "message {n}").expect("written");
        drop(file);
        desk.wait_for(&[&nas]);
    }
    // Three recent versions, and one for each minute that the test has touched.
    until_own_files_fit(&nas, 13 * MIB);
    assert!(nas.status()["history"]["versions"].as_u64() >= Some(3));
}

#[test]
#[ignore = "full: slow"]
fn the_cap_removes_intermediate_versions_and_spares_a_deleted_file() {
    let [desk, nas] = sharing(["desk", "nas"]);
    nas.folder(&["set", "notes", "--history-max", "1MiB"]);
    desk.write_atomically("thesis", noise(99, MIB));
    desk.wait_for(&[&nas]);
    desk.sh("rm notes/thesis");
    for n in 0..8 {
        desk.write_atomically("scratch", noise(n, MIB / 4));
        desk.wait_for(&[&nas]);
    }
    until_own_files_fit(&nas, MIB + MIB / 4 + 4096);
    desk.folder(&["restore", "notes/thesis"]);
    assert_eq!(desk.files()["thesis"], summary(&noise(99, MIB)));
}

#[test]
#[ignore = "full: slow"]
fn the_state_before_a_mass_rewrite_outlasts_the_cap_and_later_rewrites() {
    let [desk, nas] = sharing(["desk", "nas"]);
    nas.folder(&["set", "notes", "--history-max", "4KiB"]);
    desk.fill("docs", 12);
    let files = converge(&[&desk, &nas]);
    for round in 0..2 {
        files.keys().for_each(|path| desk.write(path, format!("{path} encrypted {round}")));
        desk.wait_for(&[&nas]);
    }
    let status = desk.until("an alert", |status| status["alerts"][0]["rewritten"] == 12);
    let before_ms = status["alerts"][0]["before_ms"].as_u64().expect("a time");
    desk.folder(&["restore", "notes", "--at", &crate::folders::commands::time(before_ms)]);
    assert_eq!(converge(&[&desk, &nas]), files);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_old_versions_make_room_on_a_small_disk_and_protected_ones_ask_for_a_purge() {
    let [desk, nas] = running(["desk", "nas"]);
    let Some(disk) = Disk::in_memory(&nas.at("notes"), 20) else { return };
    share(&[&desk, &nas]);
    nas.folder(&["set", "notes", "--history-max", "1GiB"]);
    for n in 0..5 {
        desk.write_atomically("backup", noise(n, 6 * MIB));
        desk.wait_for(&[&nas]);
    }
    desk.sh("rm notes/backup");
    desk.wait_for(&[&nas]);

    // This file would fit beside the deleted one, but not with the reserve.
    desk.write_atomically("film", noise(9, 14 * MIB - MIB / 4));
    let status = nas.until("it says so", |status| status["history"]["fills_disk"] == true);
    assert!(mentions(&status["notices"], "folder purge"), "{status:#}");
    assert!(disk.free_bytes() > MIB as u64 / 2 && !nas.path("film").exists());
    nas.folder(&["purge", "notes", "--yes"]);
    converge(&[&desk, &nas]);
}

#[test]
#[ignore = "system: needs faketime"]
fn system_a_clock_that_is_years_ahead_expires_nothing() {
    let asked =
        Command::new("faketime").args(["-m", "-f", "+0", "printenv", "LD_PRELOAD"]).output();
    let Ok(library) = asked.map(Done::of) else { return skipped("faketime is missing") };
    let [desk, mut nas] = sharing(["desk", "nas"]);
    desk.write("will", "the only copy");
    desk.wait_for(&[&nas]);
    desk.sh("rm notes/will");
    desk.wait_for(&[&nas]);

    nas.stop();
    nas.env = vec![
        ("LD_PRELOAD", library.stdout.trim().into()),
        ("FAKETIME", "+3y".into()),
        ("DONT_FAKE_MONOTONIC", "1".into()),
        ("NO_FAKE_STAT", "1".into()),
    ];
    nas.start();
    nas.until("the history is tidied", |status| status["history"]["max_bytes"] != 0);
    nas.stop();
    nas.env.clear();
    nas.start();
    nas.folder(&["restore", "notes/will"]);
    assert_eq!(nas.read("will").as_deref(), Some("the only copy"));
}

#[test]
#[ignore = "full: slow"]
fn a_moved_directory_keeps_its_inodes_on_other_machines_and_adds_no_history() {
    let [desk, nas] = sharing(["desk", "nas"]);
    for n in 0..300 {
        desk.write(&format!("m/{n}"), noise(n, 8192));
    }
    desk.wait_for(&[&nas]);
    let inodes = |dir: &str| -> Vec<u64> {
        let inode = |n| fs::metadata(nas.path(&format!("{dir}/{n}"))).expect("there").ino();
        (0..300).map(inode).collect()
    };
    let before = inodes("m");
    // The new name sorts after the old one, and then before it.
    for (from, to) in [("m", "x"), ("x", "b")] {
        fs::rename(desk.path(from), desk.path(to)).expect("renamed");
        converge(&[&desk, &nas]);
        assert_eq!(inodes(to), before, "{from} to {to}");
    }
    until_own_files_fit(&nas, 4096);
}

#[test]
#[ignore = "full: slow"]
fn downloads_that_are_overtaken_or_cancelled_leave_no_partial_files() {
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    nas.settings.push("pieces.download_bytes_per_second=500000".into());
    desk.start();
    nas.start();
    share(&[&desk, &nas]);
    for n in 0..3 {
        desk.write_atomically("image", noise(n, 8 * MIB));
        desk.folder(&["rescan", "notes"]);
        nas.until_downloading();
    }
    nas.crash();
    desk.sh("rm notes/image");
    desk.until("the deletion is published", |status| status["files"] == 0);
    nas.start();
    assert!(converge(&[&desk, &nas]).is_empty());
    until_own_files_fit(&nas, 4096);
}
