//! A replica gets no plain text, and no port that is not meant for it.

use std::fs;
use std::io::Write;
use std::net::TcpListener;

use data_encoding::HEXLOWER;
use kith_folders::FolderKey;
use kith_folders::ticket::FolderTicket;
use sha2::{Digest, Sha256};

use super::{
    CODE, KIB, address, hosted, recover, replicate, replicated, share_encrypted, take_recovered,
    try_recover, visit,
};
use crate::common::{Done, wait_until};
use crate::folders::machine::{Machine, converge, list, noise, stopped, walk};
use crate::folders::sharing::{assert_refused, until_offered};

/// The secrets that occur, raw or in hex, in a machine's files, its log or its API.
fn known_to(machine: &Machine, secrets: &[Vec<u8>]) -> Vec<String> {
    let mut seen = machine.log().into_bytes();
    for verb in ["folders", "status", "members", "graph", "peers", "transfers"] {
        seen.extend(machine.node().tell(&[verb, "--json"]).bytes());
    }
    for (name, path) in walk(machine.home.path()) {
        seen.extend(name.bytes());
        match fs::read(&path) {
            // Most of a database is empty.
            Ok(bytes) => bytes
                .chunks(512)
                .filter(|block| *block != [0; 512])
                .for_each(|block| seen.extend_from_slice(block)),
            Err(error) => assert!(!path.is_file(), "{name}: {error}"),
        }
    }
    let seen = HEXLOWER.encode(&seen);
    let secrets = secrets.iter().map(|secret| HEXLOWER.encode(secret));
    secrets
        .filter(|hex| seen.contains(hex) || seen.contains(&HEXLOWER.encode(hex.as_bytes())))
        .collect()
}

#[test]
#[ignore = "full: slow"]
fn a_replica_sees_no_name_content_hash_or_key() {
    let [mut desk, mut vps, mut lap] = stopped(["desk", "vps", "lap"]);
    vps.env.push(("RUST_LOG", "debug".into()));
    [&mut desk, &mut vps, &mut lap].into_iter().for_each(Machine::start);
    replicate(&[&desk, &vps, &lap], &[]);
    // Noise would survive compression.
    let [large, first, ours, theirs] =
        [256 * KIB, 100, 101, 102].map(|bytes| noise(bytes as u64, bytes));
    desk.write("hush-directory/hush-large", &large);
    desk.write("hush-list", &first);
    desk.sh("ln -s hush-target notes/hush-link");
    lap.join(&desk, &[]);
    desk.wait_for(&[&vps, &lap]);
    lap.stop();
    lap.write("hush-list", &theirs);
    desk.write("hush-list", &ours);
    desk.sh("mv notes/hush-directory notes/hush-moved");
    desk.wait_for(&[&vps]);
    desk.folder(&["rekey", "notes"]);
    lap.start();
    visit(&lap, &vps);
    assert_eq!(converge(&[&lap, &desk]).len(), 4);
    desk.folder(&["restore", "notes/hush-directory/hush-large"]);
    desk.wait_for(&[&vps]);
    desk.folder(&["verify", "notes", "--all"]);
    assert_eq!(recover(&desk, &address(&vps), &[]), desk.files());

    let mut secrets =
        vec![b"hush-".to_vec(), fs::read(desk.at(CODE)).expect("there")[12..32].into()];
    let hashes = Vec::from_iter(large.chunks(128 * KIB).flat_map(Sha256::digest));
    for plain in large.chunks(128 * KIB).chain([&first[..], &ours, &theirs, &hashes]) {
        secrets.extend([plain[..8].to_vec(), Sha256::digest(plain)[..8].to_vec()]);
    }
    for options in [&[][..], &["--read-only"]] {
        let ticket = desk.folder(&[&["ticket", "notes"], options].concat());
        let ticket: FolderTicket = ticket.trim().parse().expect("a ticket");
        let (FolderKey::Write(key) | FolderKey::Read(key)) = &ticket.key;
        secrets.push(key.to_vec());
    }
    assert!(vps.log().contains("DEBUG"));
    assert_eq!(known_to(&vps, &secrets), [""; 0]);
    assert!(known_to(&desk, &secrets).len() >= 6, "the search finds them on a member");
}

#[test]
#[ignore = "full: slow"]
fn no_command_turns_a_replica_into_a_member_or_a_member_into_a_replica() {
    let [desk, vps, lap] = replicated(["desk", "vps", "lap"], &[]);
    desk.folder(&["share", "notes", "--with", "lap"]);
    assert_refused(
        desk.try_folder(&["share", "notes", "--with", "lap", "--encrypted"]),
        "has had this folder's key",
    );
    lap.join(&desk, &[]);
    visit(&lap, &vps);
    let assert_locked_out = |file: &str| {
        for member in [&desk, &lap] {
            for what in [&["notes"][..], &["notes", "--read-only"], &["--all"]] {
                let done = member.try_folder(&[&["share"], what, &["--with", "vps"]].concat());
                let is_skipped = what == ["--all"] && done.stderr.contains("vps stays");
                if !is_skipped {
                    assert_refused(done, "replica");
                }
            }
        }
        assert_refused(desk.node().ask(&["members", "promote", "vps"]), "replica");
        desk.write(file, "hush-content");
        desk.wait_for(&[&lap]);
        assert!(list(&vps.node().json("folders")["offers"]).is_empty());
        assert_eq!(known_to(&vps, &[b"hush-".to_vec()]), [""; 0]);
    };
    assert_locked_out("hush-shared");
    desk.folder(&["unshare", "notes", "--with", "vps"]);
    wait_until("the replica knows", || hosted(&vps)["shared"] == false);
    assert_locked_out("hush-unshared");
    vps.folder(&["join", desk.folder(&["ticket", "notes"]).trim(), "notes"]);
    vps.until("it is excluded", |status| status["restriction"] == "excluded");
    assert_locked_out("hush-ticket");
}

#[test]
#[ignore = "full: slow"]
fn after_sharing_again_the_old_code_opens_no_new_data() {
    let [desk, vps] = replicated(["desk", "vps"], &[]);
    desk.write("old", "1");
    desk.wait_for(&[&vps]);
    let (old_files, old_code) = (desk.files(), fs::read(desk.at(CODE)).expect("there"));
    desk.folder(&["unshare", "notes", "--with", "vps"]);
    share_encrypted(&desk, &vps);
    desk.write("new", "2");
    visit(&desk, &vps);
    assert_eq!(recover(&desk, &address(&vps), &[]), desk.files());
    fs::write(desk.at(CODE), old_code).expect("written");
    assert_refused(try_recover(&desk, &address(&vps), &[]), "newer recovery code");
    assert_eq!(take_recovered(&desk), old_files);
}

#[test]
#[ignore = "full: slow"]
fn a_replica_gets_only_the_ports_that_are_offered_to_it_by_name() {
    let [desk, vps, lap] = replicated(["desk", "vps", "lap"], &[]);
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("bound").port().to_string();
    std::thread::spawn(move || {
        for client in listener.incoming() {
            client.and_then(|mut client| client.write_all(b"hello")).expect("written");
        }
    });
    let connect = ["forward", "-", &format!("desk:{port}")];
    desk.node().tell(&["offer", &port]);
    assert_eq!(lap.node().tell(&connect), "hello");
    assert_refused(vps.node().ask(&connect), "not offered");
    desk.node().tell(&["offer", &port, "--to", "vps"]);
    assert_eq!(vps.node().tell(&connect), "hello");
}

#[test]
#[ignore = "full: slow"]
fn a_replica_gets_another_folder_in_plain_text_only_on_purpose() {
    let [desk, vps] = replicated(["desk", "vps"], &[]);
    desk.sh("mkdir photos");
    desk.folder(&["add", "photos"]);
    assert_refused(desk.try_folder(&["share", "photos", "--with", "vps"]), "--plain");
    assert!(desk.folder(&["members", "photos"]).contains("no other members"));
    assert!(desk.folder(&["share", "photos", "--with", "vps", "--plain"]).contains("offered"));
    until_offered(&vps, 1);
    vps.folder(&["accept", "photos", "photos"]);
    desk.sh("echo sun > photos/a");
    wait_until("the replica has the file", || vps.at("photos/a").exists());
}

#[test]
#[ignore = "full: slow"]
fn a_replica_that_has_only_a_ticket_is_told_why_the_folder_does_not_come() {
    let [desk, vps] = replicated(["desk", "vps"], &[]);
    desk.sh("mkdir photos; echo sun > photos/a");
    desk.folder(&["add", "photos"]);
    vps.folder(&["join", desk.folder(&["ticket", "photos"]).trim(), "photos"]);
    let said = || format!("{:?}", vps.try_folder(&["wait", "photos", "--timeout", "1"]));
    crate::common::wait_or_say("it is told", || said().contains("desk is online, but"), said);
    assert!(!vps.at("photos/a").exists());

    desk.folder(&["share", "photos", "--with", "vps", "--plain"]);
    vps.folder(&["wait", "photos"]);
    assert!(vps.at("photos/a").exists());
    assert!(!said().contains("--plain"));
}

#[test]
#[ignore = "full: slow"]
fn the_folder_of_a_replica_is_joined_only_on_purpose() {
    let [desk, vps] = replicated(["desk", "vps"], &[]);
    vps.sh("mkdir a b c");
    vps.node().tell(&["sync", "a", "desk"]);
    vps.node().tell(&["sync", "b", "desk"]);
    vps.folder(&["add", "c"]);
    let ticket = vps.folder(&["ticket", "c"]);
    until_offered(&desk, 2);
    for line in ["sync a", "sync a --plain", "sync a vps", "folder accept a a"] {
        assert_needs_plain(desk.node().ask(&Vec::from_iter(line.split(' '))));
    }
    assert_needs_plain(desk.try_folder(&["accept", "--all"]));
    assert_needs_plain(desk.try_folder(&["join", ticket.trim(), "c"]));
    assert_eq!(list(&desk.node().json("folders")["folders"]).len(), 1);

    desk.node().tell(&["sync", "a", "vps", "--plain"]);
    desk.folder(&["accept", "b", "b", "--plain"]);
    desk.folder(&["join", ticket.trim(), "c", "--plain"]);
    desk.sh("for dir in a b c; do echo text > $dir/file; done");
    wait_until("the replica has the files", || {
        ["a/file", "b/file", "c/file"].iter().all(|path| vps.at(path).exists())
    });
}

#[track_caller]
fn assert_needs_plain(done: Done) {
    assert!(done.code != Some(0) && format!("{done:?}").contains("--plain"), "{done:?}");
}

#[test]
#[ignore = "full: slow"]
fn a_replica_runs_only_the_handlers_that_name_it() {
    let [mut desk, mut vps, mut lap] = stopped(["desk", "vps", "lap"]);
    let handlers = [("all", "*"), ("named", "vps")].map(|(name, allow)| {
        format!(
            "[[hooks]]\nevent = 'query'\nname = '{name}'\nallow = ['{allow}']\ncommand = 'true'\n"
        )
    });
    fs::create_dir_all(desk.at("config/network")).expect("created");
    fs::write(desk.at("config/network/default.toml"), handlers.concat()).expect("written");
    [&mut desk, &mut vps, &mut lap].into_iter().for_each(Machine::start);
    replicate(&[&desk, &vps, &lap], &[]);
    let runs = |caller: &Machine, name| {
        caller.node().ask(&["query", name, "--to", "desk"]).code == Some(0)
    };
    assert!(runs(&lap, "all") && runs(&vps, "named") && !runs(&vps, "all"));
}
