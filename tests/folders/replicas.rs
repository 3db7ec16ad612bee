//! Encrypted replicas, and what their tests share.

mod attributes;
mod bad_input;
mod directories;
mod files;
mod git;
mod keys;
mod mirror;
mod names;
pub(super) mod on_disks;
mod plugging;
mod recovery;
mod secrecy;
mod storage;
mod syncing;

use std::fs::{self, File};
use std::process::Command;

use serde_json::Value;

use crate::common::{Done, program, program_within, text, wait_until};
use crate::folders::machine::{Files, Machine, files_in, mentions, row_of, running};
use crate::folders::sharing::{enable_list, until_offered};

const KIB: usize = 1 << 10;
/// The replica's directory, in its home.
const STORE: &str = "disk/store";
/// The file with the recovery code, in the admin's home.
const CODE: &str = "code";

/// Running machines on a member list. The first is the admin and has the folder, and the second is its replica.
fn replicated<const N: usize>(labels: [&str; N], policy: &[&str]) -> [Machine; N] {
    let machines = running(labels);
    replicate(&machines.each_ref(), policy);
    machines
}

fn on_a_list(admin: &Machine, others: &[&Machine]) {
    for other in others {
        wait_until("the admin knows the device", || admin.node().sees(&other.id) == "alive");
    }
    enable_list(admin, others);
}

pub(super) fn replicate(machines: &[&Machine], policy: &[&str]) {
    let (admin, replica) = (machines[0], machines[1]);
    on_a_list(admin, &machines[1..]);
    admin.add(&[]);
    share_encrypted(admin, replica);
    until_offered(replica, 1);
    replica.folder(&[&["accept", "notes", STORE], policy].concat());
    visit(admin, replica);
}

fn share_encrypted(admin: &Machine, replica: &Machine) {
    let shared = admin.folder_json(&["share", "notes", "--with", &replica.id, "--encrypted"]);
    fs::write(admin.at(CODE), text(&shared["nodes"][0]["recovery_code"])).expect("written");
}

/// Waits until the replica answers, and syncs in both directions.
pub(super) fn visit(member: &Machine, replica: &Machine) {
    member.until("the replica is online", |status| row_of(status, replica)["presence"] == "online");
    member.wait_for(&[replica]);
}

fn until_notice(member: &Machine, part: &str) {
    member.until(part, |status| mentions(&status["notices"], part));
}

/// What a replica says about itself.
fn hosted(replica: &Machine) -> Value {
    replica.node().json("folders")["replicas"][0].take()
}

pub(super) fn directory(replica: &Machine) -> String {
    replica.at(STORE).display().to_string()
}

fn address(replica: &Machine) -> String {
    replica.node().addr.to_string()
}

/// Runs `folder recover` into the directory `recovered`. The machine's daemon need not run.
fn try_recover(admin: &Machine, source: &str, options: &[&str]) -> Done {
    with_code(admin, &[&["recover", source, "recovered"], options].concat())
}

/// A `folder` command with the recovery code as its input.
fn given_code(admin: &Machine, args: &[&str]) -> Command {
    let mut command = program(admin.home.path());
    command.env("KITH_STATE", admin.at("state")).stdin(File::open(admin.at(CODE)).expect("there"));
    command.arg("folder").args(args);
    command
}

fn with_code(admin: &Machine, args: &[&str]) -> Done {
    Done::of(given_code(admin, args).output().expect("it starts"))
}

/// Runs a program as an ordinary user who has the files of this one.
pub(super) const AS_A_USER: [&str; 3] = ["unshare", "--map-user=1000", "--map-group=1000"];

/// Runs `folder ARGS` with the recovery code, within a wrapper command.
pub(super) fn with_code_within(admin: &Machine, wrapper: &[&str], args: &[&str]) -> Done {
    let wrapper = Vec::from_iter(wrapper.iter().map(ToString::to_string));
    let mut command = program_within(&wrapper, admin.home.path());
    command.arg("folder").args(args);
    Done::of(command.stdin(File::open(admin.at(CODE)).expect("there")).output().expect("it starts"))
}

/// What rsync would change to make a copy equal to the original, apart from its top directory.
pub(super) fn differences(machine: &Machine, original: &str, copy: &str) -> Vec<String> {
    let found = machine
        .sh(&format!("rsync -ncaHAXi --delete --exclude=.kith {original}/ {copy}/ | cat -v"));
    found
        .lines()
        .filter(|line| !(line.starts_with(".d") && line.ends_with(" ./")))
        .map(Into::into)
        .collect()
}

/// Returns the recovered files, and deletes them.
fn take_recovered(admin: &Machine) -> Files {
    let mut files = files_in(&admin.at("recovered"));
    files.remove(".kith-tmp-recovery");
    fs::remove_dir_all(admin.at("recovered")).expect("there");
    files
}

#[track_caller]
fn recover(admin: &Machine, source: &str, options: &[&str]) -> Files {
    let done = try_recover(admin, source, options);
    assert_eq!(done.code, Some(0), "{done:?}");
    take_recovered(admin)
}
