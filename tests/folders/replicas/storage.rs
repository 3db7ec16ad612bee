//! A replica's storage fills up, fails, expires and is interrupted. `KITH_REPLICA_KILLS` sets the number of crashes.

use std::collections::BTreeSet;
use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use kith_folders::FolderId;
use kith_mesh::NodeId;
use kith_store::replicas::{HostChange, ReplicaStore};

use super::{
    KIB, STORE, address, directory, hosted, on_a_list, recover, replicate, replicated,
    share_encrypted, take_recovered, try_recover, until_notice, visit,
};
use crate::common::{LONG, wait_until};
use crate::folders::machine::{Machine, disk_use, mentions, names, noise, running, walk};
use crate::folders::mounts::Disk;
use crate::folders::sharing::assert_refused;
use crate::folders::sharing::until_offered;

#[test]
#[ignore = "full: slow"]
fn a_full_replica_takes_what_fits_and_the_rest_once_its_quota_is_raised() {
    let [desk, vps] = replicated(["desk", "vps"], &["--max", "1MiB"]);
    desk.write_atomically("large", noise(1, 1_100 * KIB));
    until_notice(&desk, "it is full");
    desk.write("small", "fits");
    assert_refused(desk.try_wait_for(&[&vps], 1), "it is full");
    wait_until("the small file is stored", || {
        let done = try_recover(&desk, &address(&vps), &[]);
        assert!(done.code == Some(0) || done.stderr.contains("had not finished"), "{done:?}");
        names(&take_recovered(&desk)) == ["small"]
    });
    assert!(disk_use(&vps.at(STORE)) <= 1 << 20);
    vps.folder(&["set", "notes", "--max", "4MiB"]);
    desk.wait_for(&[&vps]);
    assert_eq!(recover(&desk, &address(&vps), &[]), desk.files());
    assert!(!mentions(&desk.status()["notices"], "full"));
}

#[test]
#[ignore = "full: slow"]
fn a_replica_that_ransomware_has_filled_gets_room_and_keeps_the_good_history() {
    let [desk, vps] = replicated(["desk", "vps"], &["--max", "1MiB"]);
    desk.write("photo", "good");
    desk.wait_for(&[&vps]);
    let (good, time) = (desk.files(), jiff::Timestamp::now().to_string());
    desk.write_atomically("photo", noise(1, 700 * KIB));
    desk.wait_for(&[&vps]);
    desk.write_atomically("new", noise(2, 500 * KIB));
    until_notice(&desk, "folder purge");
    let purge = ["purge", "notes", "--since", &time, "--yes"];
    assert_refused(vps.try_folder(&purge), "restore or delete the files");
    desk.folder(&["restore", "notes", "--at", &time]);
    desk.folder(&["verify", "notes"]);
    assert_refused(vps.try_folder(&purge[..4]), "KiB), for good");
    vps.folder(&purge);
    desk.wait_for(&[&vps]);
    assert_eq!(recover(&desk, &address(&vps), &["--at", &time]), good);
    assert_eq!(recover(&desk, &address(&vps), &[]), desk.files());
    assert!(
        desk.try_folder(&["remove", "notes"])
            .stderr
            .contains("backup on the encrypted replica vps")
    );
}

/// The names of the packs of a series.
fn packs(replica: &Machine, series: &str) -> BTreeSet<String> {
    let names = walk(&replica.at(STORE)).into_iter().map(|(name, _)| name);
    names.filter(|name| name.starts_with(series) && name.ends_with(".pack")).collect()
}

/// Changes the latest pack of a series, beyond the help of its parity.
fn damage(replica: &Machine, series: &str, change: fn(&mut Vec<u8>)) {
    let path = replica.at(STORE).join(packs(replica, series).last().expect("a pack"));
    let mut bytes = fs::read(&path).expect("there");
    change(&mut bytes);
    fs::write(path.with_extension("parity"), "").expect("written");
    fs::write(path, bytes).expect("written");
}

#[test]
#[ignore = "full: slow"]
fn damaged_truncated_and_rolled_back_storage_is_reported_and_repaired() {
    let [desk, mut vps] = replicated(["desk", "vps"], &[]);
    desk.write("sound", "milk");
    desk.wait_for(&[&vps]);
    vps.sh("cp -a disk backup");
    let flip: fn(&mut Vec<u8>) = |bytes| *bytes.last_mut().expect("not empty") ^= 1;
    let cut: fn(&mut Vec<u8>) = |bytes| bytes.truncate(bytes.len() - 20);
    let faults =
        [Some(("data", flip)), Some(("data", cut)), Some(("log", flip)), Some(("log", cut)), None];
    for (fault, round) in faults.into_iter().zip(1..) {
        desk.write_atomically("data", noise(round, 10 * KIB));
        desk.wait_for(&[&vps]);
        let files = desk.files();
        vps.crash();
        match fault {
            Some((series, change)) => damage(&vps, series, change),
            None => drop(vps.sh("rm -r disk; mv backup disk")),
        }
        if let Some(("data", _)) = fault {
            assert_refused(try_recover(&desk, &directory(&vps), &[]), "data: it is damaged");
            assert_eq!(names(&take_recovered(&desk)), ["sound"]);
        }
        vps.start();
        desk.folder(&["verify", "notes"]);
        until_notice(&desk, "check its disk");
        desk.wait_for(&[&vps]);
        assert_eq!(desk.files(), files, "round {round}");
        assert_eq!(recover(&desk, &address(&vps), &[]), files, "round {round}");
        desk.folder(&["dismiss", "notes"]);
        assert!(!mentions(&desk.status()["notices"], "check its disk"), "round {round}");
    }
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_an_unmounted_replica_writes_nothing_and_goes_on_when_its_disk_is_back() {
    let [desk, vps] = running(["desk", "vps"]);
    let Some(disk) = Disk::bound(&vps.at(STORE), &vps.at("device")) else { return };
    desk.write("before", "1");
    replicate(&[&desk, &vps], &[]);
    disk.unplug();
    desk.write("after", "2");
    until_notice(&desk, "not mounted");
    assert!(mentions(&hosted(&vps)["problem"], "not mounted"));
    wait_until("the replica is degraded", || {
        mentions(&vps.node().json("status")["problems"], "not mounted")
    });
    assert_eq!(walk(&vps.at(STORE)), []);
    disk.plug_in();
    visit(&desk, &vps);
    assert_eq!(names(&recover(&desk, &address(&vps), &[])), ["after", "before"]);
    assert!(!mentions(&desk.status()["notices"], "check its disk"));
}

/// Returns as soon as a condition holds. Meanwhile it adds empty files, because an idle replica is rarely tidied.
fn work_until(member: &Machine, what: &str, done: impl Fn() -> bool) {
    let begun = Instant::now();
    let mut next = begun;
    while !done() {
        assert!(begun.elapsed() < LONG, "waited in vain until {what}\n{:#}", member.status());
        if next <= Instant::now() {
            member.write(&format!("tick-{}", jiff::Timestamp::now().as_millisecond()), "");
            next = Instant::now() + Duration::from_millis(500);
        }
        sleep(Duration::from_millis(1));
    }
}

#[test]
#[ignore = "full: slow"]
fn old_versions_expire_and_current_files_do_not() {
    let [desk, vps] = replicated(["desk", "vps"], &[]);
    desk.write("current", noise(1, 200 * KIB));
    desk.write("replaced", noise(2, 500 * KIB));
    desk.wait_for(&[&vps]);
    let (earlier, time) = (desk.files(), jiff::Timestamp::now().to_string());
    desk.write("replaced", "short");
    desk.wait_for(&[&vps]);
    assert_eq!(recover(&desk, &address(&vps), &["--at", &time]), earlier);
    for (keep, said) in
        [("6months", "186d"), ("1y", "365d"), ("6min", "folder set notes --keep 365d")]
    {
        let policy = vps.folder(&["set", "notes", "--keep", keep]);
        assert!(
            policy.contains(said) && policy.contains("will delete") == (keep == "6min"),
            "{policy}"
        );
    }
    vps.folder(&["set", "notes", "--keep", "1s", "--now"]);
    work_until(&desk, "the room is free", || disk_use(&vps.at(STORE)) < 400 << 10);
    desk.wait_for(&[&vps]);
    assert_refused(try_recover(&desk, &address(&vps), &["--at", &time]), "oldest state");
    assert_eq!(recover(&desk, &address(&vps), &[]), desk.files());
    assert!(desk.folder(&["verify", "notes", "--all"]).contains("no damage"));
}

#[test]
#[ignore = "full: slow"]
fn every_confirmed_file_survives_crashes_during_uploads_and_compactions() {
    let kills =
        std::env::var("KITH_REPLICA_KILLS").map_or(4, |text| text.parse().expect("a number"));
    let [mut desk, mut vps] = replicated(["desk", "vps"], &["--keep", "1s"]);
    for round in 0..kills {
        let (kills_replica, is_compacting) = (round % 2 == 0, round % 4 >= 2);
        desk.write_atomically(&format!("confirmed-{}", round % 5), noise(2 * round, 150 * KIB));
        visit(&desk, &vps);
        let mut confirmed = desk.files();
        let (old_packs, old_bytes) = (packs(&vps, "data"), disk_use(&vps.at(STORE)));
        desk.write_atomically("busy", noise(2 * round + 1, 1_200 * KIB));
        let versions = [confirmed.remove("busy"), desk.files().remove("busy")];
        if is_compacting {
            work_until(&desk, "a pack is rewritten", || packs(&vps, "data") != old_packs);
        } else {
            work_until(&desk, "data arrives", || {
                disk_use(&vps.at(STORE)).abs_diff(old_bytes) > 100 << 10
            });
        }
        sleep(Duration::from_micros(round / 4 % 25 * 400));
        let source = if kills_replica { directory(&vps) } else { address(&vps) };
        if kills_replica {
            vps.crash()
        } else {
            desk.crash()
        }

        // The replica may have stored a state in the middle of the upload, and then says so.
        let done = try_recover(&desk, &source, &[]);
        if done.code != Some(0) {
            assert_refused(done, "an upload had not finished");
        }
        let mut found = take_recovered(&desk);
        assert!(versions.contains(&found.remove("busy")), "round {round}");
        found.retain(|path, _| confirmed.contains_key(path));
        assert_eq!(found, confirmed, "round {round}");
        if kills_replica { vps.start() } else { desk.start() }
    }
    visit(&desk, &vps);
    assert_eq!(recover(&desk, &address(&vps), &[]), desk.files());
    assert!(desk.folder(&["verify", "notes", "--all"]).contains("no damage"));
    assert!(!mentions(&desk.status()["notices"], "check its disk"), "a crash is no damage");
}

#[test]
#[ignore = "full: slow"]
fn an_older_version_replaces_a_lost_one_only_when_the_user_says_so() {
    check_giving_up(&["dismiss", "notes"]);
    check_giving_up(&["verify", "notes", "--give-up", "--yes"]);
}

fn check_giving_up(command: &[&str]) {
    let [mut desk, vps, mut lap] = replicated(["desk", "vps", "lap"], &[]);
    desk.write("report", "old");
    lap.folder(&["join", desk.folder(&["ticket", "notes"]).trim(), "notes"]);
    desk.wait_for(&[&vps]);
    visit(&lap, &vps);
    lap.stop();
    desk.write_atomically("report", noise(1, 10 * KIB));
    desk.wait_for(&[&vps]);
    desk.stop();
    damage(&vps, "data", |bytes| *bytes.last_mut().expect("not empty") ^= 1);

    lap.start();
    until_notice(&lap, "lost the latest version of 1 file");
    assert_refused(lap.try_folder(&["verify", "notes"]), "1 damaged file");
    assert_refused(try_recover(&desk, &address(&vps), &[]), "report: it is damaged");
    assert!(take_recovered(&desk).is_empty());
    assert_refused(lap.try_folder(&["verify", "notes", "--give-up"]), "Giving up drops");
    lap.folder(command);
    lap.wait_for(&[&vps]);
    assert_eq!(recover(&desk, &address(&vps), &[]), lap.files());
}

#[test]
#[ignore = "full: slow"]
fn a_replica_that_is_offline_or_removed_does_not_pass_for_a_backup() {
    let [desk, mut vps] = replicated(["desk", "vps"], &[]);
    vps.stop();
    wait_until("the replica is offline", || {
        desk.status()["with"].as_array().is_some_and(Vec::is_empty)
    });
    let wait = |options: &[&str]| {
        desk.try_folder(&[&["wait", "notes", "--timeout", "1"], options].concat())
    };
    assert_refused(wait(&["--for", "vps"]), "vps is not connected");
    desk.folder(&["unshare", "notes", "--with", "vps"]);
    share_encrypted(&desk, &vps);
    assert_refused(wait(&[]), "has not reported its backlog");
    desk.node().tell(&["remove", "vps", "--yes"]);
    until_notice(&desk, "the folder has no replica");
    desk.folder(&["dismiss", "notes"]);
    assert!(!mentions(&desk.status()["notices"], "replica"));
}

#[test]
#[ignore = "full: slow"]
fn a_directory_with_a_damaged_marker_is_not_taken_for_another_folder() {
    let [_desk, mut vps] = replicated(["desk", "vps"], &[]);
    vps.stop();
    fs::write(vps.at(STORE).join("kith-replica"), "").expect("written");
    let (store, other) = (ReplicaStore::open(None), FolderId([1; 16]));
    store.greeted(other, "other", NodeId([2; 32]), [3; 32]).expect("an offer");
    let accept = HostChange::Set { directory: Some(vps.at(STORE)), keep_s: None, max_bytes: None };
    let refusal = store.change(other, accept).expect_err("it is occupied").to_string();
    assert!(refusal.contains("no replica of this folder"), "{refusal}");
    vps.start();
    vps.folder(&["accept", "notes", STORE]);
}

#[test]
#[ignore = "full: slow"]
fn a_backup_that_was_declined_can_be_offered_again() {
    let [desk, nas] = running(["desk", "nas"]);
    on_a_list(&desk, &[&nas]);
    desk.add(&[]);
    share_encrypted(&desk, &nas);
    until_offered(&nas, 1);
    nas.folder(&["decline", "notes"]);
    desk.until("it knows", |status| mentions(&status["notices"], "has declined"));
    share_encrypted(&desk, &nas);
    until_offered(&nas, 1);
    nas.folder(&["accept", "notes", STORE]);
    visit(&desk, &nas);
}
