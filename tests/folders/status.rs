//! "Up to date" is true: every change is found, and every problem is reported.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Command;
use std::time::{Duration, Instant};

use crate::common::clock::Clock;
use crate::common::{LONG, control, skipped};
use crate::folders::machine::{
    Machine, TIMED_OUT, column, converge, list, mentions, noise, row_of, running, share, sharing,
    stopped,
};
use crate::folders::mounts::Disk;

/// The body of the answer to a GET request to the daemon's API.
fn get(machine: &Machine, route: &str) -> impl BufRead {
    BufReader::new(control::get(&machine.at("state"), route).expect("an answer").into_reader())
}

fn metric(machine: &Machine, name: &str) -> f64 {
    let mut lines = get(machine, "/metrics").lines().map_while(Result::ok);
    let line = lines.find(|line| line.starts_with(&format!("kith_{name}{{"))).expect("a sample");
    line.rsplit(' ').next().and_then(|value| value.parse().ok()).expect("a number")
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_writes_through_a_memory_map_that_leave_the_timestamp_alone_are_found() {
    let [desk, nas] = running(["desk", "nas"]);
    // On tmpfs, only the first write to a mapped page sets the timestamp.
    let Some(_disk) = Disk::in_memory(&desk.at("notes"), 16) else { return };
    desk.write("db", "....");
    share(&[&desk, &nas]);
    let script = format!(
        "import mmap, os, time
with open('notes/db', 'r+b') as file, mmap.mmap(file.fileno(), 0) as mapped:
    mapped[0:1] = b'a'
    os.utime('notes/db')
    for _ in range(1000):
        if open('{}').read() == 'a...': break
        time.sleep(0.03)
    mapped[3:4] = b'z'",
        nas.path("db").display()
    );
    fs::write(desk.at("write.py"), script).expect("written");
    desk.sh("python3 write.py");
    nas.until_has("db", "a..z");
}

#[test]
#[ignore = "full: slow"]
fn a_change_through_one_hard_link_arrives_under_every_name() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.sh(
        "mkdir notes/a notes/b; echo one >notes/a/f; ln notes/a/f notes/b/f; ln notes/a/f outside",
    );
    desk.wait_for(&[&nas]);
    desk.sh("echo two >notes/b/f");
    nas.until_has("a/f", "two\n");
    assert_eq!(desk.status()["polling"], "hard_links");

    desk.sh("echo three >outside");
    assert_eq!(converge(&[&desk, &nas])["b/f"], "three\n");
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_saves_of_equal_length_within_one_tick_of_a_coarse_clock_all_arrive() {
    let [desk, nas] = running(["desk", "nas"]);
    let Some(_disk) = Disk::coarse(&desk.at("notes")) else { return };
    share(&[&desk, &nas]);
    for n in 0..10 {
        desk.write("counter", n.to_string());
        nas.until_has("counter", &n.to_string());
    }
}

#[test]
#[ignore = "full: slow"]
fn a_change_in_a_directory_that_has_just_arrived_is_found() {
    let [desk, nas] = sharing(["desk", "nas"]);
    for n in 0..10 {
        let path = format!("{n}/deep/er/file");
        desk.sh(&format!("mkdir -p {n}/deep/er; echo old >{path}; mv {n} notes"));
        let begun = Instant::now();
        while !nas.path(&path).exists() {
            assert!(begun.elapsed() < LONG, "{path} does not arrive");
            std::thread::sleep(Duration::from_micros(200));
        }
        nas.write(&path, "new");
    }
    for n in 0..10 {
        desk.until_has(&format!("{n}/deep/er/file"), "new");
    }
}

#[test]
#[ignore = "system: needs a user namespace"]
fn system_folders_are_polled_and_say_so_on_a_network_disk_and_beyond_the_watch_limit() {
    const LIMITED: &str = "echo 4 >/proc/sys/user/max_inotify_watches && exec \"$@\"";
    let within = vec!["unshare", "-Ur", "sh", "-c", LIMITED, "sh"];
    if !Command::new(within[0]).args(&within[1..]).arg("true").status().is_ok_and(|s| s.success()) {
        return skipped("a watch limit needs a user namespace");
    }
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    let Some(_disk) = Disk::network(&nas.at("notes"), &nas.at("server")) else { return };
    desk.within = within;
    desk.start();
    nas.start();
    share(&[&desk, &nas]);
    (0..8).for_each(|n| desk.write(&format!("{n}/file"), "old"));
    converge(&[&desk, &nas]);
    assert_eq!(desk.status()["polling"], "watch_limit");
    assert_eq!(nas.status()["polling"], "file_system");

    (0..8).for_each(|n| desk.write(&format!("{n}/file"), "new"));
    nas.sh("echo remote >server/made-elsewhere");
    (0..8).for_each(|n| nas.until_has(&format!("{n}/file"), "new"));
    desk.until_has("made-elsewhere", "remote\n");
}

#[test]
#[ignore = "full: slow"]
fn directories_that_are_moved_out_give_their_watches_back() {
    let [desk, nas] = sharing(["desk", "nas"]);
    let count = format!("cat /proc/{}/fdinfo/* | grep -c '^inotify wd' || true", desk.node().pid());
    let watches = || desk.sh(&count).trim().parse::<usize>().expect("a number");
    (0..40).for_each(|n| desk.write(&format!("tree/{n}/file"), ""));
    desk.wait_for(&[&nas]);
    assert!(watches() > 40);
    desk.sh("mv notes/tree away");
    desk.until("the watches are removed", |_| watches() < 5);
}

#[test]
#[ignore = "full: slow"]
fn an_offline_member_is_listed_with_its_backlog_and_last_contact_across_restarts() {
    let [mut desk, mut lap] = sharing(["desk", "lap"]);
    lap.stop();
    desk.fill("new", 3);
    desk.folder(&["rescan", "notes"]);
    desk.until("three changes are missing", |status| row_of(status, &lap)["backlog"] == 3);
    desk.stop();
    desk.start();
    let row = row_of(&desk.until_state("alone"), &lap);
    assert_eq!((&row["label"], &row["presence"]), (&"lap".into(), &"offline".into()), "{row}");
    // The count is saved once a second. After a restart, the last second counts as one change.
    assert!(row["backlog"].as_u64() >= Some(1) && row["last_contact_ms"].is_u64(), "{row}");
    assert_eq!(Some(metric(&desk, "folder_member_backlog")), row["backlog"].as_f64());

    lap.start();
    desk.wait_for(&[&lap]);
    assert_eq!(row_of(&desk.status(), &lap)["backlog"], 0);

    desk.folder(&["pause", "notes"]);
    assert_eq!(metric(&desk, "folder_member_backlog"), 1.0);
}

#[test]
#[ignore = "full: slow"]
fn a_member_that_cannot_store_a_file_is_shown_as_behind() {
    let [desk, nas] = sharing(["desk", "nas"]);
    nas.fail_disk("1000 write");
    desk.write("only-copy", "precious");
    let status = desk.until("it is told", |status| row_of(status, &nas)["failing"] == 1);
    assert_eq!(row_of(&status, &nas)["backlog"], 1);
    let waited = desk.try_wait_for(&[&nas], 1);
    assert!(waited.code == TIMED_OUT && waited.stderr.contains("nas"), "{waited:?}");
    nas.fail_disk("");
    converge(&[&desk, &nas]);
}

#[test]
#[ignore = "full: slow"]
fn wait_does_not_succeed_before_a_transfer_ends_so_the_original_can_be_deleted_after_it() {
    let [mut phone, mut nas] = stopped(["phone", "nas"]);
    nas.settings.push("pieces.download_bytes_per_second=1000000".into());
    phone.start();
    nas.start();
    share(&[&phone, &nas]);
    phone.write("video", noise(1, 3 << 20));
    let files = phone.files();
    phone.wait_for(&[&nas]);
    assert_eq!(nas.files(), files);

    // An original that is deleted too early leaves neither a fragment nor a download that never ends.
    phone.write("impatient", noise(2, 16 << 20));
    nas.until_downloading();
    assert_eq!(phone.try_wait_for(&[&nas], 1).code, TIMED_OUT);
    phone.sh("rm notes/impatient");
    assert_eq!(converge(&[&phone, &nas]), files);
    nas.until_state("up_to_date");
}

#[test]
#[ignore = "full: slow"]
fn wait_times_out_when_the_daemon_hangs() {
    let [desk] = running(["desk"]);
    desk.node().signal("STOP");
    let mut wait = desk.node().command(&["folder", "wait", "--timeout", "1"]);
    let done = Clock::new(desk.home.path()).hurry(&mut wait);
    assert_eq!(done.code, TIMED_OUT, "{done:?}");
    assert!(done.stderr.contains("did not answer within 6 seconds"), "{done:?}");
}

#[test]
#[ignore = "full: slow"]
fn a_command_without_a_timeout_ends_when_the_daemon_hangs() {
    let [desk] = running(["desk"]);
    desk.node().signal("STOP");
    let done =
        Clock::new(desk.home.path()).hurry(&mut desk.node().command(&["folder", "add", "."]));
    assert_eq!(done.code, TIMED_OUT, "{done:?}");
    assert!(done.stderr.contains("did not answer within 25 seconds"), "{done:?}");
}

#[test]
#[ignore = "full: slow"]
fn a_paused_folder_shows_its_options_and_nothing_that_it_cannot_know() {
    let [desk, laptop] = running(["desk", "laptop"]);
    desk.fill("site", 1);
    desk.add(&[]);
    laptop.join(&desk, &[]);
    converge(&[&desk, &laptop]);
    desk.folder(&["pause", "notes"]);
    desk.folder(&["set", "notes", "--history-max", "5MiB"]);
    assert_eq!(desk.status()["history"]["max_bytes"], 5 << 20);
    let shown = desk.node().tell(&["folders", "notes"]);
    assert!(shown.contains("not measured while paused"), "{shown}");
    assert!(!shown.contains("offline") && !shown.contains("has not reported"), "{shown}");
}

#[test]
#[ignore = "full: slow"]
fn local_changes_on_a_receive_only_copy_are_shown_on_both_sides_until_they_are_reverted() {
    let [desk, mirror] = running(["desk", "mirror"]);
    desk.fill("site", 3);
    desk.add(&[]);
    mirror.join(&desk, &["--receive-only"]);
    let files = converge(&[&desk, &mirror]);
    mirror.sh("cd notes/site; echo defaced >0; rm 1; echo extra >3");
    let status = mirror.until("it says so", |status| status["local_changes"] == 3);
    let mut actions = column(&status["local_paths"], "action");
    // The two files may have the same date.
    actions[..2].sort();
    assert_eq!(actions, ["added", "modified", "deleted"]);
    desk.until("it is told", |status| row_of(status, &mirror)["differing"] == 3);

    mirror.folder(&["revert", "notes"]);
    assert_eq!(converge(&[&mirror, &desk]), files);
    assert_eq!(mirror.status()["local_changes"], 0);
    mirror.folder(&["restore", "notes/site/3"]);
    assert_eq!(mirror.read("site/3").as_deref(), Some("extra\n"));
}

#[test]
#[ignore = "full: slow"]
fn a_stopped_folder_appears_in_status_doctor_events_and_metrics() {
    let [desk] = running(["desk"]);
    desk.add(&[]);
    desk.until_state("alone");
    assert_eq!(metric(&desk, "folder_problems"), 0.0);
    let mut events = get(&desk, "/api/v1/events").lines().map_while(Result::ok);
    desk.sh("mv notes elsewhere");
    assert!(events.any(|line| line.contains("missing")), "no event");
    assert_eq!([metric(&desk, "folder_stopped"), metric(&desk, "folder_problems")], [1.0, 1.0]);
    for command in ["status", "doctor"] {
        let said = desk.node().ask(&[command]).stdout;
        assert!(said.contains("notes") && said.contains("missing"), "{command}: {said}");
    }

    desk.sh("mv elsewhere notes");
    desk.until_state("alone");
    assert!(!mentions(&desk.node().json("status")["problems"], "notes"));
}

#[test]
#[ignore = "full: slow"]
fn a_damaged_index_is_reported_and_the_files_stay() {
    let [desk, mut nas] = sharing(["desk", "nas"]);
    desk.fill("docs", 2);
    let files = converge(&[&desk, &nas]);
    nas.stop();
    fs::write(nas.at("state/folders.redb"), noise(1, 100_000)).expect("written");
    nas.start();
    assert!(list(&nas.node().json("folders")["folders"]).is_empty());
    for command in ["status", "doctor"] {
        let said = nas.node().ask(&[command]).stdout;
        assert!(said.contains("folders.redb"), "{command}: {said}");
    }
    nas.join(&desk, &[]);
    assert_eq!(converge(&[&nas, &desk]), files);
}
