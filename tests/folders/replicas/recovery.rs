//! `folder recover`.

use std::fs;
use std::io::{self, Read};
use std::net::{Shutdown, TcpListener, TcpStream};

use kith_folders::FolderKey;
use kith_folders::replica::code::RecoveryCode;

use super::{
    CODE, KIB, STORE, address, directory, given_code, recover, replicated, take_recovered,
    try_recover, until_notice, visit, with_code,
};
use crate::common::{Done, terminal, wait_until};
use crate::folders::contents;
use crate::folders::machine::{disk_use, files_in, list, names, noise};
use crate::folders::sharing::assert_refused;

#[test]
#[ignore = "full: slow"]
fn only_the_right_code_recovers_any_state_by_name_address_or_directory() {
    let [mut desk, mut vps] = replicated(["desk", "vps"], &[]);
    desk.write("deep/er/fïlm", noise(1, 300 * KIB));
    desk.sh("cd notes; echo one >list; echo old >old; touch run; chmod +x run; ln -s run link; mkdir empty");
    desk.wait_for(&[&vps]);
    let (earlier, time) = (desk.files(), jiff::Timestamp::now().to_string());
    desk.folder(&["rekey", "notes"]);
    desk.sh("cd notes; echo two >list; rm old");
    desk.wait_for(&[&vps]);
    assert_eq!(recover(&desk, "vps", &[]), desk.files());
    desk.crash();

    let code = fs::read_to_string(desk.at(CODE)).expect("there");
    let mut mistyped = code.clone();
    let other = if mistyped.pop() == Some('a') { 'b' } else { 'a' };
    mistyped.push(other);
    let foreign = RecoveryCode::new(&FolderKey::Write([7; 32]), Default::default()).to_string();
    for source in [address(&vps), directory(&vps)] {
        for (wrong, why) in
            [(&mistyped, "cannot read the recovery code"), (&foreign, "its own code")]
        {
            fs::write(desk.at(CODE), wrong).expect("written");
            assert_refused(try_recover(&desk, &source, &[]), why);
        }
        fs::write(desk.at(CODE), code.to_uppercase()).expect("written");
        assert_refused(try_recover(&desk, &source, &["--at", "3d ago"]), "oldest state");
        assert_eq!(try_recover(&desk, &source, &["--dry-run"]).code, Some(0));
        assert!(!desk.at("recovered").exists());
        assert_eq!(recover(&desk, &source, &["--at", &time]), earlier);
        assert_eq!(recover(&desk, &source, &[]), desk.files());
    }

    vps.crash();
    assert_eq!(try_recover(&desk, &directory(&vps), &[]).code, Some(0));
    assert_refused(try_recover(&desk, &directory(&vps), &["--at", &time]), "not empty");
    assert_eq!(contents(&desk.at("recovered")), contents(&desk.path("")));
}

#[test]
#[ignore = "full: slow"]
fn files_and_changes_are_listed_and_one_path_is_fetched_with_the_best_of_several_codes() {
    let [desk, vps] = replicated(["desk", "vps"], &[]);
    desk.sh("cd notes; mkdir d; printf one >d/a; printf other >dd");
    desk.wait_for(&[&vps]);
    let old = fs::read_to_string(desk.at(CODE)).expect("there");
    let new = desk.folder(&["rekey", "notes", "--new-code"]);
    desk.write_atomically("d/a", "two");
    desk.wait_for(&[&vps]);
    assert_refused(try_recover(&desk, &address(&vps), &["--dry-run"]), "newer recovery code");
    assert_refused(with_code(&desk, &["rejoin", "vps", "notes"]), "has replaced this one");
    let foreign = RecoveryCode::new(&FolderKey::Write([7; 32]), Default::default());
    fs::write(desk.at(CODE), format!("{foreign}\n{new}\n{old}")).expect("written");
    for source in [address(&vps), directory(&vps)] {
        let listed =
            |options: &[&str]| with_code(&desk, &[&["recover", &source], options].concat()).stdout;
        assert_eq!(listed(&["--list", "--folder", "notes"]).lines().count(), 2);
        let changes: serde_json::Value =
            listed(&["--changes", "--path", "d", "--json"]).parse().expect("JSON");
        let [first, _] = list(&changes["changes"]) else { panic!("{changes}") };
        let early =
            recover(&desk, &source, &["--path", "./d/", "--change", &first["number"].to_string()]);
        assert_eq!((names(&early), early["d/a"].as_str()), (vec!["d/a"], "one"));
        assert_refused(try_recover(&desk, &source, &["--path", "e"]), "has no e");
        assert_eq!(recover(&desk, &source, &[]), desk.files());
    }
}

/// Forwards one connection for each limit, and ends it after so many KiB. Returns its address.
fn breaking_proxy(target: String, limits: &'static [u64]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("bound").to_string();
    std::thread::spawn(move || {
        for (caller, number) in listener.incoming().zip(0..) {
            let (Ok(caller), Some(limit)) = (caller, limits.get(number)) else { continue };
            let replica = TcpStream::connect(&target).expect("it listens");
            let mut requests = caller.try_clone().expect("a socket");
            let mut to_replica = replica.try_clone().expect("a socket");
            // The caller may keep its end open until it has dialed again.
            std::thread::spawn(move || io::copy(&mut requests, &mut to_replica));
            // A reset would drop what a slow caller has not read yet.
            std::thread::spawn(move || {
                io::copy(&mut replica.take(limit << 10), &mut &caller)
                    .and(caller.shutdown(Shutdown::Write))
            });
        }
    });
    address
}

#[test]
#[ignore = "full: slow"]
fn a_recovery_goes_on_within_a_file_after_it_was_killed_and_after_its_connection_broke() {
    let [desk, vps] = replicated(["desk", "vps"], &[]);
    desk.write("a", "first");
    desk.write_atomically("film", noise(1, 6_000 * KIB));
    desk.wait_for(&[&vps]);
    let source = breaking_proxy(address(&vps), &[4_800]);
    let log = fs::File::create(desk.at("log")).expect("created");
    let mut first = given_code(&desk, &["recover", &source, "recovered"])
        .stderr(log)
        .spawn()
        .expect("it starts");
    wait_until("the connection breaks", || desk.sh("cat log").contains("trying again"));
    first.kill().expect("it runs");
    first.wait().expect("it ends");
    assert_refused(try_recover(&desk, &address(&vps), &["--change", "0"]), "another recovery");
    // Two connections do not carry the whole file.
    let done = try_recover(&desk, &breaking_proxy(address(&vps), &[600, 5_000]), &[]);
    assert!(done.code == Some(0) && done.stderr.contains("trying again"), "{done:?}");
    assert_eq!(files_in(&desk.at("recovered")), desk.files());
}

#[test]
#[ignore = "full: slow"]
fn a_device_with_only_the_code_goes_on_with_the_replica_and_its_history() {
    let [mut desk, vps, new] = replicated(["desk", "vps", "new"], &[]);
    desk.write_atomically("film", noise(1, 900 * KIB));
    desk.write("deleted", "history");
    desk.sh("mkdir notes/d");
    desk.wait_for(&[&vps]);
    desk.sh("rm notes/deleted; touch notes/d/inner");
    desk.wait_for(&[&vps]);
    fs::copy(desk.at(CODE), new.at(CODE)).expect("copied");
    desk.node().tell(&["members", "promote", "new"]);
    desk.node().tell(&["remove", "desk", "--yes", "--json"]);
    wait_until("the new device is an admin", || new.node().ask(&["invite"]).code == Some(0));
    desk.crash();

    let before = disk_use(&vps.at(STORE));
    assert_eq!(with_code(&new, &["recover", "vps", "notes"]).code, Some(0));
    let done = with_code(&new, &["rejoin", "vps", "notes"]);
    assert_eq!(done.code, Some(0), "{done:?}");
    fs::write(new.at(CODE), done.stdout).expect("written");
    new.write("later", "secret");
    visit(&new, &vps);
    assert!(disk_use(&vps.at(STORE)) < before + (100 << 10));
    assert_eq!(recover(&new, "vps", &[]), new.files());
    assert!(!new.status()["notices"].to_string().contains("not applied"));
    new.folder(&["restore", "notes/deleted"]);
    new.until_has("deleted", "history");
    assert_refused(try_recover(&desk, &address(&vps), &[]), "newer recovery code");
    assert_eq!(names(&take_recovered(&desk)), ["d/inner", "film"]);
}

#[test]
#[ignore = "full: slow"]
fn the_code_of_a_removed_admin_opens_no_later_file() {
    for is_scripted in [false, true] {
        let [desk, vps, lap] = replicated(["desk", "vps", "lap"], &[]);
        desk.node().tell(&["members", "promote", "lap"]);
        desk.write("old", "known");
        lap.join(&desk, &[]);
        desk.wait_for(&[&vps, &lap]);
        visit(&lap, &vps);
        fs::write(lap.at(CODE), lap.folder(&["rekey", "notes", "--new-code"])).expect("written");
        visit(&desk, &vps);
        assert_refused(desk.node().ask(&["remove", "lap"]), "Backups on vps stop");
        let mut said =
            desk.node().tell(&["remove", "lap", "--yes", "--json"][..3 + usize::from(is_scripted)]);
        if is_scripted {
            until_notice(&desk, "knows its recovery code");
            desk.write("new", "secret");
            assert_refused(desk.try_wait_for(&[&vps], 3), "recovery code");
            said = desk.folder(&["rekey", "notes"]);
        }
        fs::write(desk.at(CODE), said).expect("written");
        desk.write("new", "secret");
        visit(&desk, &vps);
        assert_eq!(recover(&desk, &address(&vps), &[]), desk.files());
        assert_refused(try_recover(&lap, &address(&vps), &[]), "newer recovery code");
        assert_eq!(names(&take_recovered(&lap)), ["old"]);
    }
}

#[test]
#[ignore = "full: slow"]
fn a_second_attempt_with_a_better_source_names_what_the_first_has_left() {
    let [desk, vps] = replicated(["desk", "vps"], &[]);
    desk.sh("mkdir notes/d; printf kept >notes/kept; printf gone >notes/d/gone; touch notes/d/x");
    desk.wait_for(&[&vps]);
    let new = desk.folder(&["rekey", "notes", "--new-code"]);
    desk.sh("rm notes/d/gone");
    desk.wait_for(&[&vps]);
    assert_refused(try_recover(&desk, &address(&vps), &[]), "newer recovery code");
    fs::write(desk.at(CODE), new).expect("written");
    desk.write("later", "new");
    desk.wait_for(&[&vps]);
    assert_refused(try_recover(&desk, &address(&vps), &[]), "d/gone: it is not part of this state");
    desk.sh("rm recovered/d/gone");
    // One urgent file does not end the recovery of all.
    assert_eq!(try_recover(&desk, &address(&vps), &["--path", "kept"]).code, Some(0));
    assert_eq!(recover(&desk, &address(&vps), &[]), desk.files());
}

#[test]
#[ignore = "full: slow"]
fn a_recovery_shows_its_progress_on_a_terminal() {
    let [desk, vps] = replicated(["desk", "vps"], &[]);
    desk.write_atomically("film", noise(1, 512 * KIB));
    desk.wait_for(&[&vps]);
    let like = given_code(&desk, &[]);
    let (program, source) = (like.get_program().display(), address(&vps));
    let line = format!("stty cols 80; '{program}' folder recover '{source}' recovered <{CODE}");
    let done = Done::of(terminal(&line, &like).output().expect("it starts"));
    assert!(done.code == Some(0) && done.stdout.contains(" of 512.00 KiB"), "{done:?}");
}

#[test]
#[ignore = "full: slow"]
fn a_path_is_found_in_any_unicode_form() {
    let [desk, vps] = replicated(["desk", "vps"], &[]);
    desk.write("Mu\u{308}nchen/map", "decomposed");
    desk.write("K\u{f6}ln/map", "composed");
    desk.wait_for(&[&vps]);
    for typed in ["M\u{fc}nchen", "Ko\u{308}ln/map"] {
        assert_eq!(recover(&desk, &address(&vps), &["--path", typed]).len(), 1, "{typed}");
    }
}

#[test]
#[ignore = "full: slow"]
fn the_recovery_of_an_unfinished_upload_writes_what_is_there_and_fails() {
    let [desk, vps] = replicated(["desk", "vps"], &["--max", "1MiB"]);
    desk.write("first", "text");
    desk.wait_for(&[&vps]);
    desk.write_atomically("large", noise(1, 1_100 << 10));
    until_notice(&desk, "it is full");
    desk.write("small", "fits");
    wait_until("the small file is stored", || {
        let done = try_recover(&desk, &address(&vps), &[]);
        let has_both = names(&take_recovered(&desk)) == ["first", "small"];
        assert!(
            !has_both || done.code == Some(1) && done.stderr.contains("had not finished"),
            "{done:?}"
        );
        has_both
    });
}
