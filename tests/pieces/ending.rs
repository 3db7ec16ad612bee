//! A download whose end was reported does not come back, even if a slow disk and a crash meet.

use std::path::PathBuf;

use crate::common::{Node, Setup, node, preloadable, wait_for_full_mesh};
use crate::pieces::files::{MIB, begin, file, percent, share, wait_transfer};

/// Moves a received file that is called `fatal` away, and then kills the daemon.
const HOOK: &str =
    "[[hooks]]\nevent = 'file-received'\ncommand = 'mv fatal moved && kill -9 $PPID'";

/// A holder, and a node with a slow disk.
fn pair(holder: Setup) -> [Node; 2] {
    let alice = holder.start();
    let library = preloadable("slow_disk", alice.home.path());
    let bob = node("bob").configured(HOOK).env("LD_PRELOAD", library.to_str().unwrap());
    let bob = bob.joins(alice.addr).start();
    let nodes = [alice, bob];
    wait_for_full_mesh(&nodes);
    nodes
}

fn path(at: &Node, name: &str) -> PathBuf {
    at.home.path().join(name)
}

fn ticket(holder: &Node, name: &str, bytes: usize) -> String {
    share(holder, &file(holder, name, bytes).0)
}

/// Kills a node, and checks that it downloads nothing by itself after its next start.
fn assert_nothing_resumes(holder: &Node, bob: Node) {
    let bob = node("bob").at(bob.kill()).joins(holder.addr).start();
    // This request is answered only after the downloads of the earlier run have begun again.
    bob.tell(&["get", &ticket(holder, "later", 5), "--out", "later"]);
    let all = bob.json("transfers");
    let names = Vec::from_iter(all["transfers"].as_array().unwrap().iter().map(|one| &one["name"]));
    assert_eq!(names, ["later"]);
}

#[test]
#[ignore = "full: slow"]
fn a_local_copy_is_not_repeated_once_get_has_ended() {
    let [alice, bob] = pair(node("alice"));
    let ticket = ticket(&alice, "photo", 6);
    bob.tell(&["get", &ticket, "--out", "photo"]);
    bob.tell(&["get", &ticket, "--out", "copy"]);
    assert_nothing_resumes(&alice, bob);
}

#[test]
#[ignore = "full: slow"]
fn a_download_or_a_copy_that_a_hook_has_moved_away_does_not_return() {
    // The copy should end after its request is saved, and the download soon after it has begun.
    for (is_copy, bytes) in [(true, 32 * MIB), (false, 6)] {
        let [alice, mut bob] = pair(node("alice"));
        let ticket = ticket(&alice, "photo", bytes);
        if is_copy {
            bob.tell(&["get", &ticket, "--out", "photo"]);
        }
        bob.ask(&["get", &ticket, "--out", "fatal"]);
        bob.end();
        assert!(path(&bob, "moved").exists());
        assert_nothing_resumes(&alice, bob);
    }
}

#[test]
#[ignore = "full: slow"]
fn a_download_that_was_stopped_or_forgotten_does_not_resume() {
    for words in [&["transfers", "--stop", "1"][..], &["forget", "film"]] {
        let [alice, bob] = pair(node("alice").set("pieces.upload_bytes_per_second=1048576"));
        let mut get = begin(&bob, &ticket(&alice, "film", 32 * MIB), &path(&bob, "film"));
        wait_transfer(&bob, "a piece", |transfer| percent(transfer) > 0);
        bob.tell(words);
        assert_nothing_resumes(&alice, bob);
        get.wait().unwrap();
    }
}
