//! Changes of shared files.

use std::fs;
use std::io::{Seek, SeekFrom, Write};

use crate::common::wait_or_say;
use crate::pieces::files::{MIB, begin, cluster, end, file, percent, share, str, wait_transfer};

#[test]
#[ignore = "full: slow"]
fn a_changed_file_is_said_to_be_and_never_served_under_its_old_hash() {
    let nodes = cluster(&["alice", "bob"], |_, setup| setup);
    let (path, bytes) = file(&nodes[0], "notes", 4 * MIB);
    let old = share(&nodes[0], &path);
    let mut changed = bytes;
    changed[2 * MIB] ^= 1;
    fs::write(&path, &changed).expect("written");
    let out = nodes[1].home.path().join("notes");
    let done = nodes[1].ask(&["get", &old, "--timeout", "2"]);
    assert_eq!(done.code, Some(4), "{done:?}");
    assert!(!out.exists());
    wait_or_say(
        "alice says so",
        || nodes[0].tell(&["pieces"]).contains("changed"),
        || nodes[0].tell(&["pieces"]) + &nodes[0].stderr(),
    );
    let new = share(&nodes[0], &path);
    assert_ne!(new, old);
    let other = nodes[1].home.path().join("new notes");
    nodes[1].tell(&["get", &new, "--out", str(&other)]);
    assert_eq!(fs::read(&other).expect("in place"), changed);
}

#[test]
#[ignore = "full: slow"]
fn a_file_on_a_disk_that_was_away_is_given_again_to_those_who_wait() {
    let nodes = cluster(&["alice", "bob"], |_, setup| setup);
    let (disk, away) = (nodes[0].home.path().join("disk"), nodes[0].home.path().join("away"));
    fs::create_dir(&disk).expect("made");
    let (path, bytes) = file(&nodes[0], "disk/film", 2 * MIB);
    let ticket = share(&nodes[0], &path);
    fs::rename(&disk, &away).expect("unplugged");
    let out = nodes[1].home.path().join("film");
    let done = nodes[1].ask(&["get", &ticket, "--out", str(&out), "--timeout", "2"]);
    assert_eq!(done.code, Some(4), "{done:?}");
    let pieces = || nodes[0].tell(&["pieces"]);
    wait_or_say("alice says so", || pieces().contains("as soon as it is back"), pieces);
    fs::rename(&away, &disk).expect("plugged in");
    wait_transfer(&nodes[1], "the file, without a restart", |t| t["phase"] == "done");
    assert_eq!(fs::read(&out).expect("in place"), bytes);
    wait_or_say("alice gives it", || !pieces().contains("not served"), pieces);
    let log = nodes[0].stderr();
    assert_eq!(log.matches("as soon as it is back").count(), 1, "the log says it once: {log}");
    assert!(!log.contains("has changed"), "{log}");
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_was_only_touched_is_served_on() {
    let nodes = cluster(&["alice", "bob"], |_, setup| setup);
    let (path, bytes) = file(&nodes[0], "notes", 2 * MIB);
    let ticket = share(&nodes[0], &path);
    fs::write(&path, &bytes).expect("written again, the same");
    nodes[1].tell(&["get", &ticket]);
    assert_eq!(fs::read(nodes[1].home.path().join("notes")).expect("in place"), bytes);
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_changes_while_it_is_fetched_leaves_no_wrong_byte() {
    let nodes = cluster(&["alice", "bob", "carol"], |_, setup| {
        setup.set("pieces.upload_bytes_per_second=8388608")
    });
    let (path, bytes) = file(&nodes[0], "film", 24 * MIB);
    fs::copy(&path, nodes[1].home.path().join("film")).expect("copied");
    share(&nodes[1], &nodes[1].home.path().join("film"));
    let ticket = share(&nodes[0], &path);
    let out = nodes[2].home.path().join("film");
    let get = begin(&nodes[2], &ticket, &out);
    wait_transfer(&nodes[2], "a third of it", |t| percent(t) >= 33);
    let mut file = fs::OpenOptions::new().write(true).open(&path).expect("opened");
    file.seek(SeekFrom::Start(1)).expect("within");
    file.write_all(&[7; 20 * MIB]).expect("written");
    assert_eq!(end(get).code, Some(0));
    assert_eq!(fs::read(&out).expect("in place"), bytes, "bob's copy was good");
}
