//! Letters count as read only when the output is safe.

use std::process::Command;

use crate::common::letters::{cluster, pull, push, wait_state};
use crate::common::{Done, Node};

/// Runs `node pull` with this redirection of its output.
fn pull_to(reader: &Node, redirection: &str) -> Done {
    let shell = format!("exec \"$0\" pull {redirection}");
    let mut command = Command::new("sh");
    command.args(["-c", &shell, env!("CARGO_BIN_EXE_kith")]).env("KITH_STATE", &reader.state);
    Done::of(command.current_dir(reader.home.path()).output().expect("a shell"))
}

fn unread(reader: &Node) -> u64 {
    reader.json("letters")["conversations"][0]["unread"].as_u64().expect("a number")
}

#[test]
#[ignore = "full: slow"]
fn what_could_not_be_printed_stays_unread() {
    let nodes = cluster(&["alice", "bob"], |_, setup| setup);
    let (alice, bob) = (&nodes[0], &nodes[1]);
    let deliver = |msg| {
        let id = push(alice, &bob.id, msg, &[]);
        wait_state(alice, &id, &["delivered"]);
    };
    deliver("one");
    for nowhere in [">&-", "</dev/null 1<&0"] {
        let done = pull_to(bob, nowhere);
        assert!(done.stderr.contains("they stay unread"), "{nowhere} {done:?}");
        assert_eq!((done.code, unread(bob)), (Some(1), 1), "{nowhere} {done:?}");
    }
    assert_eq!(pull(bob), ["one"], "and is lent to nobody");
    deliver("two");
    assert_eq!(pull_to(bob, ">/dev/null").code, Some(0), "that is somebody's wish");
    assert_eq!(unread(bob), 0);
    deliver("three");
    assert_eq!(pull_to(bob, ">letters").code, Some(0));
    assert_eq!(unread(bob), 0);
    let kept = std::fs::read_to_string(bob.home.path().join("letters")).expect("written");
    assert!(kept.contains("three"), "{kept}");
    deliver("four");
    let done = pull_to(bob, ">/dev/full");
    assert!(done.stderr.contains("they stay unread"), "{done:?}");
    assert_eq!((done.code, unread(bob)), (Some(1), 1));
}
