//! Nothing stays stuck: failed steps are retried, and one bad file or member blocks nothing else.

use std::fs::File;
use std::io::Write;

use crate::folders::machine::{
    converge, mentions, names, noise, running, share, sharing, stopped, summary, sync,
};
use crate::folders::mounts::Disk;

#[test]
#[ignore = "full: slow"]
fn changes_that_a_locked_directory_refused_arrive_once_it_is_unlocked() {
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    nas.drop_privileges();
    desk.start();
    nas.start();
    desk.fill("locked", 3);
    share(&[&desk, &nas]);
    nas.sh("chmod 0 notes/locked");
    desk.sh("cd notes; echo changed >locked/0; rm locked/1; mv locked/2 moved; echo new >locked/3");
    let files = desk.files();
    nas.until_has("moved", "locked 2");
    nas.until("the cause is named", |status| mentions(&status["waiting"], "locked/"));
    nas.sh("chmod 700 notes/locked");
    assert_eq!(converge(&[&desk, &nas]), files);
}

#[test]
#[ignore = "full: slow"]
fn a_folder_recovers_after_each_kind_of_disk_operation_has_failed() {
    let operations = [
        "open",
        "list",
        "stat",
        "read",
        "write",
        "sync",
        "create",
        "rename",
        "remove",
        "attributes",
    ];
    let [desk, nas] = sharing(["desk", "nas"]);
    for operation in operations {
        desk.fill(operation, 4);
    }
    converge(&[&desk, &nas]);
    for (n, operation) in operations.into_iter().enumerate() {
        let (changer, other) = if n % 2 == 0 { (&desk, &nas) } else { (&nas, &desk) };
        for machine in [changer, other] {
            machine.fail_disk(&format!("500 {operation}"));
        }
        changer.write(&format!("{operation}/0"), noise(n as u64, 300_000));
        changer.sh(&format!("cd notes/{operation}; mkdir sub; mv 1 sub; rm 2; chmod +x 3"));
        changer.try_wait_for(&[other], 1);
    }
    for machine in [&desk, &nas] {
        machine.fail_disk("");
        machine.until("it runs", |status| status["stopped"].is_null());
    }
    let files = converge(&[&desk, &nas]);
    for (n, operation) in operations.into_iter().enumerate() {
        assert_eq!(files[&format!("{operation}/0")], summary(&noise(n as u64, 300_000)));
        assert_eq!(files[&format!("{operation}/sub/1")], format!("{operation} 1"));
    }
    assert_eq!(files.len(), 3 * operations.len(), "{files:#?}");
}

#[test]
#[ignore = "full: slow"]
fn oversized_unreadable_and_special_files_are_named_and_block_nothing() {
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    desk.drop_privileges();
    desk.start();
    nas.start();
    share(&[&desk, &nas]);
    desk.sh("truncate -s 2T huge; echo x >forbidden; chmod 0 forbidden; mkfifo pipe");
    desk.sh("mv huge forbidden pipe notes");
    desk.write("plain", "text");
    desk.wait_for(&[&nas]);
    assert_eq!(names(&nas.files()), ["plain"]);
    let left_out = &desk.status()["left_out"];
    assert!(mentions(left_out, "huge") && mentions(left_out, "forbidden"), "{left_out}");

    desk.sh("chmod 600 notes/forbidden");
    nas.until_has("forbidden", "x\n");
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_never_stops_growing_arrives_in_some_state_and_blocks_nothing() {
    let [desk, nas] = sharing(["desk", "nas"]);
    let mut recording = File::create(desk.path("recording")).expect("made");
    recording.write_all(&noise(1, 20 << 20)).expect("written");
    desk.write("plain", "text");
    nas.until("both arrive", |_| {
        (&recording).write_all(b"more").expect("written");
        nas.path("plain").exists() && nas.path("recording").exists()
    });
    drop(recording);
    converge(&[&desk, &nas]);
}

#[test]
#[ignore = "full: slow"]
fn a_download_moves_to_another_member_when_its_source_hangs() {
    let [mut desk, mut nas, mut lap] = stopped(["desk", "nas", "lap"]);
    lap.settings.push("pieces.download_bytes_per_second=1000000".into());
    [&mut desk, &mut nas, &mut lap].into_iter().for_each(|machine| machine.start());
    desk.write("film", noise(1, 4 << 20));
    share(&[&desk, &nas]);
    nas.folder(&["pause", "notes"]);
    lap.join(&desk, &[]);
    lap.until_downloading();
    desk.node().signal("STOP");
    nas.folder(&["resume", "notes"]);
    nas.wait_for(&[&lap]);
    assert_eq!(lap.files(), desk.files());
}

#[test]
#[ignore = "full: slow"]
fn members_with_different_rules_become_up_to_date() {
    let [desk, nas, lap] = running(["desk", "nas", "lap"]);
    for (machine, rule) in [(&desk, "*.o"), (&nas, "cache/"), (&lap, "*\n!/readme")] {
        machine.write(".kithignore", format!("/.kithignore\n{rule}\n"));
    }
    desk.fill("cache", 3);
    desk.write("main.o", "desk");
    nas.write("cache/0", "nas");
    nas.write("main.o", "nas");
    nas.write("readme", "for all");
    share(&[&desk, &nas, &lap]);
    for machine in [&desk, &nas, &lap] {
        assert_eq!(machine.until_state("up_to_date")["conflicts"], 0);
    }
    assert_eq!(names(&lap.files()), [".kithignore", "readme"]);
    assert_eq!(
        (desk.read("main.o"), nas.read("cache/0")),
        (Some("desk".into()), Some("nas".into()))
    );
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_submount_takes_new_changed_moved_and_deleted_files_and_keeps_their_history() {
    let [desk, nas] = running(["desk", "nas"]);
    let Some(_disk) = Disk::in_memory(&nas.path("sub"), 16) else { return };
    desk.fill("sub", 3);
    desk.write("top", "outside the mount");
    share(&[&desk, &nas]);
    desk.sh(
        "cd notes; echo changed >sub/0; rm sub/1; mv sub/2 out; mv top sub/in; echo new >sub/3",
    );
    let files = desk.files();
    assert_eq!(converge(&[&desk, &nas]), files);
    desk.folder(&["restore", "notes/sub/1"]);
    assert_eq!(desk.read("sub/1").as_deref(), Some("sub 1"));
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_disk_that_refuses_timestamps_takes_files_and_changes_no_date_elsewhere() {
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    let Some(_disk) = Disk::network(&nas.at("notes"), &nas.at("server")) else { return };
    nas.drop_privileges();
    desk.start();
    nas.start();
    share(&[&desk, &nas]);
    for text in ["first", "second"] {
        desk.sh(&format!("echo {text} >new; touch -d @1000000000 new; mv new notes/old"));
        assert_eq!(converge(&[&desk, &nas]).len(), 1);
    }
    nas.folder(&["rescan", "notes", "--verify"]);
    sync(&[&nas, &desk]);
    assert_eq!(desk.sh("stat -c %Y notes/old"), "1000000000\n");
}

#[test]
#[ignore = "full: slow"]
fn adding_a_directory_again_after_the_state_was_lost_gives_advice_that_works() {
    let [mut desk, nas] = running(["desk", "nas"]);
    desk.fill("docs", 2);
    desk.add(&[]);
    desk.stop();
    desk.sh("rm state/folders.redb");
    desk.start();
    let refusal = desk.try_folder(&["add", "notes"]).stderr;
    assert!(refusal.contains("join") && refusal.contains("notes/.kith/folder"), "{refusal}");
    desk.sh("rm notes/.kith/folder");
    share(&[&desk, &nas]);
    assert_eq!(names(&nas.files()), ["docs/0", "docs/1"]);
}
