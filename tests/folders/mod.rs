//! Synced folders, with real daemons on loopback and real files. Each invariant in ARCHITECTURE.md has a module.

mod applications;
mod browsing;
mod causality;
mod commands;
mod conflicts;
mod databases;
mod deletions;
mod disk_use;
mod disks;
mod efficiency;
mod freeing;
mod git;
mod guards;
mod handing_out;
mod laws;
mod life;
mod liveness;
mod machine;
pub mod mounts;
mod only_here;
mod operations;
mod past;
mod paths;
mod platforms;
mod privacy;
mod renamed_secrets;
mod replicas;
mod safety;
mod saves;
mod selection;
mod sharing;
mod status;

use std::fs;
use std::io::Write;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use crate::common::{Node, node, wait_or_say, wait_until};

/// Starts nodes with these labels, and waits until all are linked with each other.
fn linked(labels: &[&str]) -> Vec<Node> {
    let mut nodes: Vec<Node> = Vec::new();
    for label in labels {
        let setup = match nodes.first() {
            Some(first) => node(label).joins(first.addr),
            None => node(label),
        };
        nodes.push(setup.start());
    }
    crate::common::wait_for_full_mesh(&nodes);
    nodes
}

fn notes(node: &Node) -> PathBuf {
    node.home.path().join("notes")
}

/// Adds a folder on the first node, and joins it on the others.
fn shared(nodes: &[Node]) {
    fs::create_dir_all(notes(&nodes[0])).expect("made");
    let ticket = nodes[0].tell(&["folder", "add", "notes"]);
    for node in &nodes[1..] {
        node.tell(&["folder", "join", ticket.trim(), "notes"]);
    }
}

/// What is in a folder: paths, contents, modes and dates.
fn contents(dir: &Path) -> Vec<String> {
    let (mut found, mut dirs) = (Vec::new(), vec![dir.to_owned()]);
    while let Some(at) = dirs.pop() {
        for entry in fs::read_dir(&at).into_iter().flatten().flatten() {
            let (path, meta) = (entry.path(), entry.metadata());
            let Ok(meta) = meta else { continue };
            let name = path.strip_prefix(dir).expect("below").display().to_string();
            if name == ".kith" {
                continue;
            }
            if meta.is_dir() {
                found.push(name);
                dirs.push(path);
            } else if meta.is_symlink() {
                found.push(format!("{name} -> {:?}", fs::read_link(&path)));
            } else {
                let bytes = fs::read(&path).unwrap_or_default();
                let sum = bytes
                    .iter()
                    .fold(7u64, |sum, byte| sum.wrapping_mul(31).wrapping_add(u64::from(*byte)));
                let run = meta.permissions().mode() & 0o100 != 0;
                let date = meta.mtime() * 1_000_000_000 + meta.mtime_nsec();
                found.push(format!("{name} {} {sum:x} {run} {date}", bytes.len()));
            }
        }
    }
    found.sort();
    found
}

fn wait_same(nodes: &[Node]) {
    let all = || nodes.iter().map(|node| contents(&notes(node))).collect::<Vec<_>>();
    let same = || all().windows(2).all(|two| two[0] == two[1]);
    let state = || {
        let shown = nodes.iter().map(|node| node.tell(&["folders"])).collect::<String>();
        format!("{:#?}\n{shown}", all())
    };
    wait_or_say("the folders are equal", same, state);
}

#[test]
#[ignore = "full: slow"]
fn what_is_saved_on_one_machine_is_on_the_others_as_it_was() {
    let nodes = linked(&["desk", "nas", "lap"]);
    let dir = notes(&nodes[0]);
    fs::create_dir_all(dir.join("deep/er")).expect("made");
    fs::create_dir_all(dir.join("empty")).expect("made");
    for i in 0..200 {
        fs::write(dir.join(format!("deep/{i} ünï.txt")), "x".repeat(i * 37)).expect("written");
    }
    fs::write(dir.join("run.sh"), "#!/bin/sh\n").expect("written");
    fs::set_permissions(dir.join("run.sh"), fs::Permissions::from_mode(0o755)).expect("set");
    symlink("run.sh", dir.join("link")).expect("made");
    let large: Vec<u8> = (0..3_000_000u32).flat_map(|i| (i / 7).to_le_bytes()).collect();
    fs::write(dir.join("deep/er/large"), &large).expect("written");
    let old = SystemTime::UNIX_EPOCH + Duration::from_secs(1_000_000_000);
    fs::File::options()
        .append(true)
        .open(dir.join("run.sh"))
        .expect("there")
        .set_modified(old)
        .expect("set");
    shared(&nodes);
    wait_until("something has come", || notes(&nodes[2]).join("run.sh").exists());
    wait_same(&nodes);

    // Changes on each node must reach all others.
    fs::write(notes(&nodes[1]).join("todo"), "milk").expect("written");
    fs::remove_file(notes(&nodes[2]).join("deep/0 ünï.txt")).expect("removed");
    fs::rename(notes(&nodes[2]).join("deep/er"), notes(&nodes[2]).join("moved")).expect("renamed");
    wait_until("a new file has come", || dir.join("todo").exists());
    wait_until("a directory has moved", || dir.join("moved/large").exists());
    wait_until("a file has gone", || !dir.join("deep/0 ünï.txt").exists());
    wait_same(&nodes);
    assert_eq!(fs::read(dir.join("moved/large")).expect("there"), large);
    nodes[0].tell(&["folder", "restore", "notes/deep/0 ünï.txt"]);
    wait_same(&nodes);
    assert!(notes(&nodes[1]).join("deep/0 ünï.txt").exists());
    wait_until("the folder is up to date with the others", || {
        let said = nodes[0].tell(&["folders"]);
        said.contains("up to date") && said.contains("nas")
    });
}

#[test]
#[ignore = "full: slow"]
fn a_folder_is_not_up_to_date_while_a_large_file_in_it_is_being_written() {
    let nodes = linked(&["desk", "nas"]);
    shared(&nodes);
    let says = |text| nodes[0].tell(&["folders"]).contains(text);
    wait_until("the folder is up to date", || says("up to date"));
    let mut film = fs::File::create(notes(&nodes[0]).join("film")).expect("made");
    film.write_all(&vec![7; 20 << 20]).expect("written");
    wait_until("the folder is being read", || {
        film.write_all(b"more").expect("written");
        says("scanning")
    });
    drop(film);
    wait_same(&nodes);
    wait_until("the folder is up to date again", || says("up to date"));
}

#[test]
#[ignore = "full: slow"]
fn who_was_away_catches_up_and_both_versions_of_a_conflict_stay() {
    let mut nodes = linked(&["desk", "nas"]);
    shared(&nodes);
    fs::write(notes(&nodes[0]).join("list.txt"), "one").expect("written");
    wait_until("it has come", || notes(&nodes[1]).join("list.txt").exists());
    wait_same(&nodes);
    let (addr, away) = (nodes[0].addr, nodes.pop().expect("nas").kill());
    fs::write(away.path().join("notes/list.txt"), "two, on the nas").expect("written");
    fs::write(away.path().join("notes/new.txt"), "made while away").expect("written");
    let later = SystemTime::now() + Duration::from_secs(60);
    fs::write(notes(&nodes[0]).join("list.txt"), "two, on the desk").expect("written");
    let file = fs::File::options().append(true).open(notes(&nodes[0]).join("list.txt"));
    file.expect("there").set_modified(later).expect("set");
    nodes.push(node("nas").at(away).joins(addr).start());
    wait_until("what was made while away has come", || notes(&nodes[0]).join("new.txt").exists());
    let lost = |node: &Node| {
        let names = contents(&notes(node)).into_iter();
        names.filter(|name| name.starts_with("list.conflict-nas-")).count() == 1
    };
    wait_until("the earlier version lies beside", || nodes.iter().all(lost));
    wait_same(&nodes);
    let now = fs::read_to_string(notes(&nodes[1]).join("list.txt")).expect("there");
    assert_eq!(now, "two, on the desk");
    let said = nodes[0].tell(&["folders"]);
    assert!(said.contains("conflict cop"), "{said}");
}

#[test]
#[ignore = "full: slow"]
fn a_folder_that_is_not_there_counts_as_nothing_deleted() {
    let nodes = linked(&["desk", "nas"]);
    shared(&nodes);
    fs::write(notes(&nodes[0]).join("keep.txt"), "me").expect("written");
    wait_until("it has come", || notes(&nodes[1]).join("keep.txt").exists());
    let hidden = nodes[0].home.path().join("elsewhere");
    fs::rename(notes(&nodes[0]), &hidden).expect("moved");
    wait_until("it is said", || nodes[0].tell(&["folders"]).contains("missing"));
    fs::write(notes(&nodes[1]).join("more.txt"), "meanwhile").expect("written");
    std::thread::sleep(Duration::from_secs(2));
    assert!(notes(&nodes[1]).join("keep.txt").exists(), "nothing was deleted");
    fs::rename(&hidden, notes(&nodes[0])).expect("moved back");
}
