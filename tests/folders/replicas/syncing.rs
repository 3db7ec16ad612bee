//! Members sync through a replica.

use std::fs::File;
use std::net::Ipv4Addr;
use std::os::unix::fs::FileExt;

use super::{KIB, directory, recover, replicate, replicated, until_notice, visit};
use crate::common::internet::{Internet, Place};
use crate::common::wait_until;
use crate::folders::efficiency::traffic;
use crate::folders::machine::{Machine, list, mentions, noise, stopped, texts};

#[test]
#[ignore = "full: slow"]
fn members_that_are_never_on_together_converge_and_keep_both_sides_of_a_conflict() {
    let [mut desk, mut vps, mut lap] = replicated(["desk", "vps", "lap"], &[]);
    let ticket = desk.folder(&["ticket", "notes"]);
    lap.stop();
    desk.sh("cd notes; printf first >list; printf gone >old; printf moved >here");
    desk.wait_for(&[&vps]);
    vps.crash();
    desk.stop();
    vps.start();

    lap.start();
    lap.folder(&["join", ticket.trim(), "notes"]);
    visit(&lap, &vps);
    assert_eq!(lap.files(), desk.files());
    lap.sh("cd notes; printf lap >list; rm old; mv here there");
    lap.wait_for(&[&vps]);
    lap.crash();
    desk.write("list", "desk");
    desk.start();
    visit(&desk, &vps);
    desk.crash();
    lap.start();
    visit(&lap, &vps);
    assert_eq!(texts(&lap.files()), ["desk", "lap", "moved"]);
    assert_eq!(lap.files(), desk.files());

    // This device has deleted the file itself, so only the replica has its content.
    lap.folder(&["restore", "notes/old"]);
    lap.until_has("old", "gone");
}

#[test]
#[ignore = "full: slow"]
fn renames_and_copies_upload_no_content_and_an_edit_uploads_only_the_chunks_around_it() {
    let [desk, vps] = replicated(["desk", "vps"], &[]);
    let cost = |change: &dyn Fn()| {
        traffic(&vps, || {
            change();
            desk.wait_for(&[&vps]);
        })
    };
    assert!(cost(&|| desk.write_atomically("a", noise(1, 4_096 * KIB))) > 4_096 * KIB);
    // The cuts depend on a random key. Wherever they are, the last bytes are in the last chunk,
    // which has at most 512 KiB.
    let edit = cost(&|| {
        let file = File::options().write(true).open(desk.path("a")).expect("there");
        file.write_all_at(b"1", 4_096 * KIB as u64 - 1).expect("written");
    });
    assert!(edit < (512 + 64) * KIB, "{edit}");
    for (rekeys, script) in [
        (false, "mv notes/a notes/b"),
        (true, "mv notes/b notes/c"),
        (false, "cp notes/c draft; mv draft notes/d"),
    ] {
        if rekeys {
            desk.folder(&["rekey", "notes"]);
        }
        let sent = cost(&|| drop(desk.sh(script)));
        assert!(sent < 64 * KIB, "{script}: {sent}");
    }
    assert_eq!(recover(&desk, &directory(&vps), &[]), desk.files());
}

#[test]
#[ignore = "full: slow"]
fn changes_of_a_removed_device_wait_until_they_are_kept_or_discarded() {
    for (decision, expected) in [("keep", &["edited", "new"][..]), ("discard", &["first"])] {
        let [mut desk, mut vps, mut lap] = replicated(["desk", "vps", "lap"], &[]);
        desk.write("list", "first");
        lap.join(&desk, &[]);
        desk.wait_for(&[&vps, &lap]);
        desk.stop();
        lap.write("list", "edited");
        lap.write("more", "new");
        visit(&lap, &vps);
        lap.crash();
        vps.stop();

        desk.start();
        desk.until("the folder is read", |status| mentions(&status["members"], &vps.id));
        let advice = desk.node().tell(&["remove", "lap", "--yes"]);
        assert!(advice.contains("folder rekey notes"), "{advice}");
        vps.start();
        until_notice(&desk, "2 changes of a lost, removed");
        desk.folder(&["rekey", "notes"]);
        assert_eq!(texts(&desk.files()), ["first"]);
        let notices = desk.status()["notices"].to_string();
        assert!(notices.find("--removed keep") < notices.find("--removed discard"), "{notices}");
        let like = desk.node().command(&["folder", "verify", "notes", "--removed", "discard"]);
        let words = [like.get_program()].into_iter().chain(like.get_args());
        let line: String = words.map(|word| format!("'{}' ", word.display())).collect();
        desk.sh("echo n >answer");
        let answer = std::fs::File::open(desk.at("answer")).expect("written");
        let asked =
            crate::common::terminal(&line, &like).stdin(answer).output().expect("it starts");
        let shown = String::from_utf8_lossy(&asked.stdout);
        assert!(shown.contains("2 changes") && shown.contains("nothing was changed"), "{shown}");
        desk.folder(&["verify", "notes", "--removed", decision]);
        desk.wait_for(&[&vps]);
        assert_eq!(texts(&desk.files()), expected);
        assert_eq!(recover(&desk, &directory(&vps), &[]), desk.files());
        assert!(!mentions(&desk.status()["notices"], "--removed keep"));
    }
}

#[test]
#[ignore = "full: slow"]
fn an_upload_and_a_download_go_on_after_a_pause() {
    let [desk, vps, lap] = stopped(["desk", "vps", "lap"]).map(|mut machine| {
        machine.limit_uploads(0);
        machine.start();
        machine
    });
    replicate(&[&desk, &vps, &lap], &[]);
    let interrupt = |member: &Machine, sender: &Machine, begin: &dyn Fn()| {
        let sent = || sender.node().metric("kith_link_bytes_total{direction=\"out\"}");
        sender.limit_uploads(65_536);
        let before = sent();
        begin();
        wait_until("content is on its way", || sent() > before + 40_000.0);
        member.folder(&["pause", "notes"]);
        sender.limit_uploads(0);
    };
    interrupt(&desk, &desk, &|| desk.write_atomically("film", noise(1, 2_048 * KIB)));
    assert_eq!(recover(&desk, &directory(&vps), &[]).len(), 0);
    desk.folder(&["resume", "notes"]);
    visit(&desk, &vps);

    let ticket = desk.folder(&["ticket", "notes", "--read-only"]);
    desk.folder(&["leave", "notes"]);
    interrupt(&lap, &vps, &|| drop(lap.folder(&["join", ticket.trim(), "notes"])));
    assert_eq!(lap.files().len(), 0);
    lap.folder(&["resume", "notes"]);
    visit(&lap, &vps);
    assert_eq!(lap.files(), desk.files());
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_replica_behind_nat_is_written_and_read_through_a_relay() {
    let Some(mut internet) = Internet::new() else { return };
    let hosts = [Place::Open, Place::RandomPorts, Place::RandomPorts].map(|at| internet.host(at));
    let mut machines = stopped(["relay", "desk", "nas"]);
    for (machine, host) in machines.iter_mut().zip(&hosts) {
        machine.within = host.machine.within().map(|word| &*word.leak()).into();
        let ip = if host.routers.is_empty() { host.public } else { Ipv4Addr::UNSPECIFIED };
        machine.settings.push(format!("network.controller.listen.addr={ip}"));
        machine.start();
    }
    let [relay, desk, nas] = &machines;
    desk.write("film", noise(1, 600 * KIB));
    replicate(&[desk, nas, relay], &[]);
    let verified = desk.folder_json(&["verify", "notes", "--all"]);
    assert_eq!(verified["replicas"][0]["verified"]["decrypted"], 600 * KIB);
    assert!(!list(&desk.node().peer(&nas.id)["over"]).is_empty());
    assert_eq!(recover(desk, &directory(nas), &[]), desk.files());
}

#[test]
#[ignore = "full: slow"]
fn a_backup_is_not_confirmed_while_a_file_is_unreadable() {
    let [mut desk, vps] = replicated(["desk", "vps"], &[]);
    desk.stop();
    desk.sh("cd notes; umask 777; echo x >secret");
    let written_ms = std::time::UNIX_EPOCH.elapsed().expect("after 1970").as_millis() as u64;
    desk.drop_privileges();
    desk.start();
    desk.write("plain", "text");
    desk.wait_for(&[&vps]);
    let is_confirmed =
        |status: &serde_json::Value| status["safety"]["backup_ms"].as_u64() > Some(written_ms);
    assert!(!is_confirmed(&desk.status()), "{:#}", desk.status());
    desk.sh("chmod 644 notes/secret");
    desk.until("the backup is confirmed", is_confirmed);
}

#[test]
#[ignore = "full: slow"]
fn a_device_on_demand_verifies_the_whole_replica_and_does_not_hide_what_it_cannot_restore() {
    let [desk, vps, lap] = replicated(["desk", "vps", "lap"], &[]);
    desk.fill("photos", 3);
    visit(&desk, &vps);
    lap.join(&desk, &["--on-demand"]);
    visit(&lap, &vps);
    assert_eq!(lap.folder_json(&["verify", "notes"])["replicas"][0]["verified"]["files"], 3);
    let exported = lap.try_folder(&["restore", "notes", "--at", "0s ago", "--to", "out"]);
    crate::folders::sharing::assert_refused(exported, "run this on desk");
}
