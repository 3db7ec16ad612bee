//! Folders on disks that are full, write-protected or taken away, and on a USB stick whose file system ignores case and
//! has no links.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use super::mounts::{Disk, text};
use super::{linked, notes};
use crate::common::{Node, wait_or_say};

/// Adds a folder on the first node, and joins it on the second node with a directory on the disk.
fn share(nodes: &[Node], disk: &Disk) -> PathBuf {
    fs::create_dir_all(notes(&nodes[0])).expect("made");
    let ticket = nodes[0].tell(&["folder", "add", "notes"]);
    let there = disk.path.join("notes");
    nodes[1].tell(&["folder", "join", ticket.trim(), text(&there)]);
    there
}

fn wait(nodes: &[Node], what: &str, done: impl FnMut() -> bool) {
    let said = || nodes.iter().map(|node| node.tell(&["folders"])).collect::<String>();
    wait_or_say(what, done, said);
}

fn holds(path: &Path, text: &str) -> bool {
    fs::read_to_string(path).is_ok_and(|there| there == text)
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_full_disk_and_a_write_protected_one_keep_waiting_only_what_they_must() {
    let nodes = linked(&["desk", "nas"]);
    let Some(disk) = Disk::in_memory(&nodes[1].home.path().join("disk"), 4) else { return };
    let (here, there) = (notes(&nodes[0]), share(&nodes, &disk));
    let problem = |part: &str| nodes[1].tell(&["folders"]).contains(part);
    let film: Vec<u8> = (0..1_500_000u32).flat_map(u32::to_le_bytes).collect();
    fs::write(here.join("film"), &film).expect("written");
    wait(&nodes, "the film is named", || problem("film"));
    fs::write(here.join("small"), "fits").expect("written");
    wait(&nodes, "what fits is there", || holds(&there.join("small"), "fits"));
    assert!(!there.join("film").exists(), "half a file is none");
    let copy = nodes[1].ask(&["folder", "restore", text(&there), "--at", "now", "--to", "copy"]);
    assert_eq!(copy.code, Some(1), "an incomplete copy is a failure");
    assert!(copy.stdout.contains("film: it has not arrived"), "{}", copy.stdout);
    assert!(holds(&nodes[1].home.path().join("copy/small"), "fits"));
    disk.remount("size=32m");
    wait(&nodes, "the film is there", || fs::read(there.join("film")).is_ok_and(|b| b == film));

    disk.remount("ro");
    fs::write(here.join("small"), "changed").expect("written");
    wait(&nodes, "the file is named", || problem("small"));
    disk.remount("rw");
    wait(&nodes, "the change is there", || holds(&there.join("small"), "changed"));
    assert!(here.join("film").exists());
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_stick_takes_what_it_can_and_may_be_unplugged() {
    let nodes = linked(&["desk", "lap"]);
    let Some(disk) = Disk::stick(&nodes[1].home.path().join("disk")) else { return };
    let (here, there) = (notes(&nodes[0]), share(&nodes, &disk));
    fs::write(here.join("run.sh"), "#!/bin/sh\n").expect("written");
    fs::set_permissions(here.join("run.sh"), fs::Permissions::from_mode(0o755)).expect("set");
    fs::write(here.join("list"), "one").expect("written");
    wait(&nodes, "both are there", || {
        holds(&there.join("list"), "one") && there.join("run.sh").exists()
    });
    let date = |path: &Path| fs::metadata(path).and_then(|meta| meta.modified()).expect("there");
    let before = date(&here.join("run.sh"));

    // Files that the stick cannot store must wait, without harm to other files.
    fs::write(here.join("LIST"), "another").expect("written");
    fs::write(here.join("what: now"), "a name for Linux").expect("written");
    symlink("list", here.join("link")).expect("made");
    let problem = |part: &str| nodes[1].tell(&["folders"]).contains(part);
    wait(&nodes, "one of them is named", || problem("LIST") || problem("what: now"));

    fs::write(here.join("list"), "two").expect("written");
    wait(&nodes, "a file was replaced", || holds(&there.join("list"), "two"));
    fs::write(there.join("list"), "three").expect("written");
    wait(&nodes, "a change comes back", || holds(&here.join("list"), "three"));

    disk.unplug();
    wait(&nodes, "it is missed", || problem("missing"));
    fs::write(here.join("new"), "meanwhile").expect("written");
    disk.plug_in();
    wait(&nodes, "it goes on", || holds(&there.join("new"), "meanwhile"));
    // The stick does not keep permissions, inode numbers and exact dates. These differences must not count as changes.
    fs::write(there.join("last"), "done").expect("written");
    wait(&nodes, "all changes are here", || holds(&here.join("last"), "done"));
    let mode = fs::metadata(here.join("run.sh")).expect("there").permissions().mode();
    assert_eq!((mode & 0o777, date(&here.join("run.sh"))), (0o755, before));
    assert!(holds(&here.join("LIST"), "another") && holds(&here.join("list"), "three"));
    assert!(holds(&here.join("what: now"), "a name for Linux") && here.join("link").is_symlink());
    let names: Vec<_> = fs::read_dir(&here).expect("there").flatten().collect();
    assert_eq!(names.len(), 8, "no conflicts: {names:?}");

    // Nor must a rename there lose them.
    for (old, new) in [("run.sh", "start.sh"), ("start.sh", "Start.sh")] {
        fs::rename(there.join(old), there.join(new)).expect("renamed");
        wait(&nodes, "the rename is here", || here.join(new).exists() && !here.join(old).exists());
        let mode = fs::metadata(here.join(new)).expect("there").permissions().mode();
        assert_eq!((mode & 0o777, date(&here.join(new))), (0o755, before), "{new}");
    }

    // The stick opens `last` by this name too, so the user takes it for excluded.
    nodes[1].tell(&["folder", "exclude", there.join("LAST").to_str().expect("text")]);
    let folders: serde_json::Value =
        serde_json::from_str(&nodes[1].tell(&["folders", "--json"])).expect("JSON");
    assert_eq!(folders["folders"][0]["excluded"], serde_json::json!(["last"]));
}

#[test]
#[ignore = "system: needs a mount"]
fn system_free_and_purge_make_room_when_another_program_has_filled_the_disk_of_the_state() {
    use super::machine::{share, stopped, sync};

    let [mut nas, mut lap] = stopped(["nas", "lap"]);
    let Some(disk) = Disk::in_memory(lap.home.path(), 64) else { return };
    [&mut nas, &mut lap].into_iter().for_each(|machine| machine.start());
    nas.fill("small", 300);
    nas.write("videos/a", vec![1; 8 << 20]);
    nas.write("old", vec![2; 12 << 20]);
    share(&[&nas, &lap]);
    nas.sh("rm notes/old");
    sync(&[&nas, &lap]);
    for command in [&["purge", "notes", "--yes"][..], &["free", "notes/videos"]] {
        lap.folder(&["rescan", "notes"]);
        lap.sh("! cat /dev/zero >>filler 2>/dev/null");
        lap.folder(command);
        assert!(disk.free_bytes() > 7 << 20, "{command:?}");
    }
    assert!(nas.path("videos/a").exists() && !lap.path("videos/a").exists());
    lap.stop();
}
