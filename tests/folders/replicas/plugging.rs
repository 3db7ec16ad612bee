//! Backups on disks that come and go.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use kith_os::testing::bus;
use serde_json::Value;

use super::on_disks::{back_up, backups, given_code, replica_in, restored, try_restore};
use super::{CODE, KIB, on_a_list};
use crate::common::clock::{Clock, DAY, HOUR, MINUTE};
use crate::common::{LONG, control, desktop, wait_or_say, wait_until};
use crate::folders::machine::{Machine, list, mentions, noise, running, share, stopped, walk};
use crate::folders::mounts::{Disk, text};

/// A laptop with one file, which is backed up to a disk.
fn backed_up(laptop: &Machine, make: fn(&Path) -> Option<Disk>) -> Option<(Disk, PathBuf)> {
    let disk = make(&laptop.at("usb"))?;
    let destination = disk.path.join("kith");
    laptop.write("thesis.odt", "first");
    back_up(laptop, "notes", &destination, &[]);
    Some((disk, destination))
}

/// Waits without a command that would look for the disk.
fn until_caught_up(machine: &Machine, destination: &Path) {
    let is_done = |one: &Value| {
        let disk = &one["replica"]["disk"];
        disk["can_unplug"] == true && disk["path"] == text(destination)
    };
    machine.until("the disk has caught up", |status| list(&status["members"]).iter().any(is_done));
}

/// Saves a file while no disk is attached.
fn save_meanwhile(machine: &Machine, content: &str) {
    machine.write("thesis.odt", content);
    machine.folder(&["rescan", "notes"]);
}

fn on_a_clock() -> (Machine, Clock) {
    let [mut laptop] = stopped(["laptop"]);
    let clock = Clock::new(laptop.home.path());
    laptop.env = clock.environment().to_vec();
    laptop.start();
    (laptop, clock)
}

fn problems(machine: &Machine) -> String {
    let all: Value =
        control::get(&machine.at("state"), "/api/v1/health").unwrap().read_json().unwrap();
    let serious = list(&all["problems"]).iter().filter(|one| one["severity"] != "note");
    serious.map(|one| one["line"].to_string()).collect()
}

fn comes_and_goes(make: fn(&Path) -> Option<Disk>) {
    let [mut laptop] = running(["laptop"]);
    let Some((mut disk, _)) = backed_up(&laptop, make) else { return };
    assert_eq!(laptop.node().json("backup")["folders"][0]["safety"]["copies"], 2);
    disk.unplug();
    laptop.stop();
    laptop.start();
    let shown = desktop(laptop.home.path());
    assert!(laptop.node().tell(&["backup"]).contains("not connected; has all changes"));
    save_meanwhile(&laptop, "second");
    let state = laptop.node().tell(&["backup"]);
    assert!(state.contains("not connected; lacks up to 1 change"), "{state}");
    assert_eq!(problems(&laptop), "");
    assert!(laptop.node().ask(&["restore", "notes/thesis.odt"]).stderr.contains("plug in"));
    let refused = laptop.node().ask(&["backup", "notes", "usb/kith"]);
    assert!(refused.stderr.contains("no disk is mounted"), "{refused:?}");
    assert_eq!(laptop.at("usb").read_dir().unwrap().count(), 0);

    let stranger = Disk::external(&laptop.at("stranger")).map(|mut other| {
        other.unplug();
        other.plug_in_at(&laptop.at("usb"));
        fs::create_dir(other.path.join("kith")).unwrap();
        other
    });
    disk.plug_in_at(&laptop.at("media/other place"));
    assert!(bus::has(
        &shown.recv_timeout(LONG).unwrap(),
        "other place/kith is up to date; its disk can be unplugged"
    ));
    assert_eq!(walk(&stranger.unwrap().path), []);
    disk.cut_power();
    disk.plug_in();
    assert_eq!(restored(&laptop, &disk.path), laptop.files());
}

#[test]
#[ignore = "system: needs root"]
fn system_an_ext4_disk_catches_up_wherever_it_returns_and_nothing_else_is_written() {
    comes_and_goes(Disk::external);
}

#[test]
#[ignore = "system: needs root"]
fn system_an_exfat_disk_catches_up_wherever_it_returns_and_nothing_else_is_written() {
    comes_and_goes(Disk::stick);
}

#[test]
#[ignore = "system: needs root"]
fn system_an_absent_disk_lacks_a_change_of_mode_also_after_a_restart() {
    let [mut laptop] = running(["laptop"]);
    let Some((disk, destination)) = backed_up(&laptop, Disk::external) else { return };
    let shows = |laptop: &Machine, state: &str| {
        laptop.folder(&["rescan", "notes"]);
        let shown = laptop.node().tell(&["backup"]);
        assert!(shown.contains(state), "{shown}");
    };
    disk.unplug();
    laptop.until("the disk is away", |status| {
        status["members"][0]["replica"]["disk"]["attached"] == false
    });
    laptop.sh("touch notes");
    shows(&laptop, "has all changes");
    laptop.sh("chmod 400 notes/thesis.odt");
    shows(&laptop, "lacks up to 1 change");
    disk.plug_in();
    until_caught_up(&laptop, &destination);
    shows(&laptop, "complete as of now");

    disk.unplug();
    laptop.stop();
    laptop.start();
    shows(&laptop, "has all changes");
    laptop.sh("chmod o+t notes");
    shows(&laptop, "lacks up to 1 change");
}

#[test]
#[ignore = "system: needs root"]
fn system_a_network_mount_takes_a_backup_and_may_be_away() {
    let [mut laptop] = stopped(["laptop"]);
    laptop.drop_privileges();
    laptop.start();
    let share = |path: &Path| Disk::network(path, &path.with_extension("server"));
    let Some((disk, destination)) = backed_up(&laptop, share) else { return };
    disk.unplug();
    save_meanwhile(&laptop, "second");
    assert_eq!((walk(&disk.path), problems(&laptop)), (Vec::new(), String::new()));
    disk.plug_in();
    until_caught_up(&laptop, &destination);
    assert_eq!(restored(&laptop, &destination), laptop.files());
}

#[test]
#[ignore = "system: needs root"]
fn system_an_idle_disk_is_left_alone_and_an_absent_one_is_a_problem_only_when_changes_have_waited()
{
    let (laptop, mut clock) = on_a_clock();
    let Some((disk, destination)) = backed_up(&laptop, Disk::external) else { return };
    let daemon = [laptop.node().process()];
    let mut pass = |time: Duration| {
        clock.skip(time, &daemon);
        (0..12).for_each(|_| clock.skip(MINUTE / 6, &daemon));
    };
    // Any use of a backup opens its lock file first, and would make a missing one again.
    let lock = replica_in(&destination, "notes").join("lock");
    pass(MINUTE);
    fs::remove_file(&lock).unwrap();
    (0..3).for_each(|_| pass(8 * HOUR));
    assert!(!lock.exists());
    disk.unplug();
    pass(10 * DAY);
    assert_eq!(problems(&laptop), "");
    save_meanwhile(&laptop, "second");
    pass(2 * DAY);
    assert_eq!(problems(&laptop), "");
    pass(2 * DAY);
    assert!(problems(&laptop).contains("plug that disk in"), "{}", problems(&laptop));
    disk.plug_in();
    until_caught_up(&laptop, &destination);
    wait_until("the problem has ended", || problems(&laptop).is_empty());
}

#[test]
#[ignore = "system: needs root"]
fn system_yesterdays_version_a_lost_laptop_and_going_on_take_six_commands_and_one_code() {
    let (mut laptop, mut clock) = on_a_clock();
    let Some((_disk, destination)) = backed_up(&laptop, Disk::stick) else { return };
    clock.skip(DAY + HOUR, &[laptop.node().process()]);
    laptop.write("thesis.odt", "ruined");
    let mut restore = laptop.node().command(&["restore", "notes/thesis.odt", "--at", "yesterday"]);
    let done = restore.envs(clock.environment()).output().unwrap();
    assert_eq!(laptop.read("thesis.odt").as_deref(), Some("first"), "{done:?}");
    until_caught_up(&laptop, &destination);
    laptop.crash();

    let [mut new] = stopped(["new"]);
    new.env = clock.environment().to_vec();
    assert_eq!(try_restore(&laptop, &new.path(""), &destination, &[]).code, Some(0));
    new.start();
    fs::copy(laptop.at(CODE), new.at(CODE)).unwrap();
    new.write("more", "text");
    let done = given_code(&new, &["backup", "notes", text(&destination)]);
    assert!(done.code == Some(0) && !done.stdout.contains("kithreplica"), "{done:?}");
    assert_eq!(restored(&laptop, &destination), new.files());
}

#[test]
#[ignore = "system: needs root"]
fn system_two_disks_take_turns_at_one_mount_point() {
    let (laptop, mut clock) = on_a_clock();
    let Some((first, destination)) = backed_up(&laptop, Disk::external) else { return };
    first.unplug();
    let mut second = Disk::stick(&laptop.at("second")).unwrap();
    second.unplug();
    second.plug_in_at(&first.path);
    save_meanwhile(&laptop, "second");
    back_up(&laptop, "notes", &destination, &[]);
    (0..20).for_each(|_| clock.skip(DAY / 2, &[laptop.node().process()]));
    let shown = laptop.node().tell(&["backup"]);
    let line = |part: &str| shown.lines().find(|line| line.contains(part)).unwrap_or_default();
    assert!(
        line("kith (2)").contains("complete as of now")
            && line("kith  ").contains("lacks up to 1 change"),
        "{shown}"
    );
    assert_eq!(
        (problems(&laptop), restored(&laptop, &destination)),
        (String::new(), laptop.files())
    );
    laptop.folder(&["verify", "notes"]);
    second.unplug();
    first.plug_in();
    save_meanwhile(&laptop, "third");
    until_caught_up(&laptop, &destination);
    assert_eq!(
        (restored(&laptop, &destination), destination.read_dir().unwrap().count()),
        (laptop.files(), 1)
    );
}

#[test]
#[ignore = "system: needs root"]
fn system_any_member_uses_a_disk_that_is_plugged_in_there_and_a_stranger_does_not() {
    let [mut laptop, mut desk, other] = running(["laptop", "desk", "other"]);
    on_a_list(&laptop, &[&desk, &other]);
    share(&[&laptop, &desk]);
    other.add(&[]);
    desk.stop();
    let Some((disk, destination)) = backed_up(&laptop, Disk::external) else { return };
    disk.unplug();
    desk.start();
    laptop.wait_for(&[&desk]);
    laptop.stop();
    desk.write("thesis.odt", "from the desk");
    desk.folder(&["rescan", "notes"]);
    disk.plug_in();
    until_caught_up(&desk, &destination);
    assert_eq!(restored(&laptop, &destination), desk.files());
    assert_eq!(backups(&other), [] as [Value; 0]);
    desk.stop();
    laptop.start();
    laptop.until_has("thesis.odt", "from the desk");

    // The desk hears from the laptop what the disk has got since.
    laptop.write("later", "from the laptop");
    back_up(&laptop, "notes", &destination, &[]);
    disk.unplug();
    desk.start();
    desk.until_has("later", "from the laptop");
    let shown = || desk.node().tell(&["backup"]);
    wait_or_say(
        "the desk knows",
        || shown().contains("has all changes"),
        || shown() + &desk.node().tell(&["backup", "--json"]),
    );
}

#[test]
#[ignore = "system: needs root"]
fn system_a_deleted_folder_goes_on_without_the_file_that_its_disk_never_got() {
    let [laptop] = running(["laptop"]);
    let Some((disk, destination)) = backed_up(&laptop, Disk::external) else { return };
    disk.unplug();
    laptop.write("unsaved", "gone");
    laptop.folder(&["rescan", "notes"]);
    fs::remove_dir_all(laptop.path("")).unwrap();
    laptop.until_state("missing");
    disk.plug_in();
    wait_until("the disk is found", || backups(&laptop)[0]["replica"]["disk"]["attached"] == true);
    let done = laptop.node().ask(&["restore", "notes", "--from", text(&destination)]);
    assert!(done.code == Some(1) && done.stderr.contains("folder confirm"), "{done:?}");
    laptop.folder(&["confirm", "notes"]);
    back_up(&laptop, "notes", &destination, &[]);
    assert_eq!(laptop.read("thesis.odt").as_deref(), Some("first"));
    assert_eq!(restored(&laptop, &destination), laptop.files());
}

#[test]
#[ignore = "system: needs root"]
fn system_a_full_disk_is_reported_keeps_the_confirmed_state_and_goes_on_when_there_is_room() {
    for make in [Disk::external, Disk::stick] {
        let [laptop] = running(["laptop"]);
        let Some((disk, destination)) = backed_up(&laptop, make) else { return };
        let filler = disk.fill();
        laptop.write("film", noise(1, 3_000 * KIB));
        let full = laptop.node().ask(&["backup", "notes", text(&destination)]);
        assert!(full.code == Some(1) && full.stderr.contains("full"), "{full:?}");
        assert!(!mentions(&backups(&laptop)[0]["copy"]["state"], "\"complete"));
        try_restore(&laptop, &laptop.at("copy"), &destination, &[]);
        assert_eq!(fs::read_to_string(laptop.at("copy/thesis.odt")).unwrap(), "first");
        // The pauses between the daemon's own attempts grow, but a command does not wait for them.
        for _ in 0..3 {
            let full = laptop.node().ask(&["backup", "notes", text(&destination)]);
            assert!(full.code == Some(1) && full.stderr.contains("full"), "{full:?}");
        }
        fs::remove_file(filler).unwrap();
        back_up(&laptop, "notes", &destination, &[]);
        assert_eq!(restored(&laptop, &destination), laptop.files());
    }
}

#[test]
#[ignore = "system: needs root"]
fn system_a_read_only_disk_restores_and_an_older_copy_of_a_disk_is_brought_up_to_date() {
    let [laptop] = running(["laptop"]);
    let Some((disk, destination)) = backed_up(&laptop, Disk::external) else { return };
    laptop.sh("cp -a usb/kith older");
    laptop.write("thesis.odt", "second");
    back_up(&laptop, "notes", &destination, &[]);
    disk.remount("ro");
    assert_eq!(restored(&laptop, &destination), laptop.files());
    laptop.node().tell(&["restore", "notes/thesis.odt", "--to", "look"]);
    assert_eq!(fs::read_to_string(laptop.at("look/thesis.odt")).unwrap(), "first");
    disk.remount("rw");
    laptop.sh("rm -r usb/kith; cp -a older usb/kith");
    disk.unplug();
    disk.plug_in();
    laptop.folder(&["wait", "notes", "--for", text(&destination), "--timeout", "40"]);
    assert_eq!(restored(&laptop, &destination), laptop.files());
}
