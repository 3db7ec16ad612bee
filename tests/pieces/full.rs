//! Downloads to a full or missing disk.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use crate::common::{node, skipped, wait_or_say};
use crate::pieces::files::{
    MIB, begin, cluster, end, file, percent, share, transfer, wait_transfer,
};

/// A small file system. `mount` prints a reason and returns `None` if this process may not mount one.
pub struct Small(pub PathBuf);

impl Small {
    pub fn mount(path: PathBuf, mib: usize) -> Option<Small> {
        fs::create_dir_all(&path).expect("made");
        let size = format!("size={mib}m");
        let mount =
            Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(&path).output();
        if mount.as_ref().is_ok_and(|done| done.status.success()) {
            return Some(Small(path));
        }
        skipped(&format!("a small file system cannot be mounted here ({mount:?})"));
        None
    }
}

impl Drop for Small {
    fn drop(&mut self) {
        // Unmounts even if files are still open, so that failing tests leave no mount behind.
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_disk_that_fills_up_half_way_is_said_and_waited_for() {
    let nodes =
        cluster(&["alice", "bob"], |_, setup| setup.set("pieces.upload_bytes_per_second=8388608"));
    let Some(small) = Small::mount(nodes[1].home.path().join("small"), 200) else { return };
    let (path, bytes) = file(&nodes[0], "film", 64 * MIB);
    let ticket = share(&nodes[0], &path);
    let out = small.0.join("film");
    let get = begin(&nodes[1], &ticket, &out);
    // There was enough space at the start. Then another program fills the disk.
    wait_transfer(&nodes[1], "a little of it", |t| percent(t) >= 20);
    let hog = small.0.join("hog");
    // Writing fails when the disk is full, as intended.
    let _ = fs::write(&hog, vec![1; 256 * MIB]);
    let row = wait_transfer(&nodes[1], "the disk is full", |t| t["phase"] == "full");
    let problem = row["problem"].as_str().expect("a text").to_owned();
    assert!(
        problem.contains("space") || problem.contains("full") || problem.contains("room"),
        "{problem}"
    );
    let before = transfer(&nodes[1])["pieces_done"].as_u64().expect("a number");
    assert!(before > 0);
    fs::remove_file(&hog).expect("removed");
    wait_or_say(
        "the download resumes automatically",
        || transfer(&nodes[1])["phase"] == "done",
        || format!("{:#}", transfer(&nodes[1])),
    );
    assert_eq!(end(get).code, Some(0));
    assert_eq!(fs::read(&out).expect("in place"), bytes);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_full_state_directory_is_one_problem() {
    let home = Arc::new(tempfile::TempDir::new().expect("a directory"));
    let Some(small) = Small::mount(home.path().join("state"), 16) else { return };
    let alice = node("alice").at(home.clone()).start();
    let _ = fs::write(small.0.join("hog"), vec![1; 32 * MIB]);
    assert_ne!(alice.ask(&["ban", &"ab".repeat(32)]).code, Some(0), "it cannot be saved");
    let problems = || alice.json("status")["problems"].to_string();
    let told = || problems().contains("the disk of the state directory");
    wait_or_say("the reason", told, problems);
    assert_eq!(
        alice.json("status")["problems"].as_array().map(Vec::len),
        Some(1),
        "{}",
        problems()
    );
    fs::remove_file(small.0.join("hog")).expect("removed");
    wait_or_say("nothing is wrong any more", || problems() == "[]", problems);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_what_does_not_fit_is_said_before_anything_is_fetched() {
    let nodes = cluster(&["alice", "bob"], |_, setup| setup);
    let Some(small) = Small::mount(nodes[1].home.path().join("small"), 8) else { return };
    let (path, _) = file(&nodes[0], "film", 16 * MIB);
    let ticket = share(&nodes[0], &path);
    let out = small.0.join("film");
    let done =
        nodes[1].ask(&["get", &ticket, "--out", crate::pieces::files::str(&out), "--timeout", "2"]);
    assert_ne!(done.code, Some(0), "{done:?}");
    let row = wait_transfer(&nodes[1], "there is no room", |t| t["phase"] == "full");
    assert_eq!(row["bytes_done"].as_u64(), Some(0), "{row:#}");
    assert!(!out.exists());
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_download_that_finds_no_room_after_a_restart_goes_on_by_itself_once_there_is_some() {
    let slow = |setup: crate::common::Setup| setup.set("pieces.upload_bytes_per_second=16777216");
    let mut nodes = cluster(&["alice", "bob"], |_, setup| slow(setup));
    let Some(small) = Small::mount(nodes[1].home.path().join("small"), 200) else { return };
    let (path, bytes) = file(&nodes[0], "film", 64 * MIB);
    let ticket = share(&nodes[0], &path);
    let out = small.0.join("film");
    let get = begin(&nodes[1], &ticket, &out);
    wait_transfer(&nodes[1], "a third of it", |t| percent(t) >= 33);
    let home = nodes.pop().expect("bob").kill();
    assert_eq!(end(get).code, Some(3), "the verb says that the daemon is gone");
    let hog = small.0.join("hog");
    let _ = fs::write(&hog, vec![1; 256 * MIB]);
    let bob = slow(crate::common::node("bob")).at(home).joins(nodes[0].addr).start();
    let row = wait_transfer(&bob, "there is no room", |t| t["phase"] == "full");
    assert!(row["problem"].as_str().is_some_and(|p| p.contains("not enough space")), "{row:#}");
    fs::remove_file(&hog).expect("removed");
    let row = wait_transfer(&bob, "the rest", |t| t["phase"] == "done");
    assert!(crate::pieces::files::number(&row, "bytes_received") < bytes.len() as u64, "{row:#}");
    assert_eq!(fs::read(&out).expect("in place"), bytes);
}
