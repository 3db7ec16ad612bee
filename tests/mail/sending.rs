//! Files that are sent with a letter.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::common::letters::{cluster, pull, wait_state};
use crate::common::{Node, node, text, wait_until};

/// Writes a file at a node's home and returns its path.
fn file(at: &Node, name: &str, content: &[u8]) -> String {
    let path = at.home.path().join(name);
    fs::write(&path, content).expect("written");
    path.to_str().expect("UTF-8").to_owned()
}

/// All files below a directory, except unfinished downloads.
fn files(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let whole = entries.filter(|path| path.extension().is_none_or(|end| end != "part"));
    whole.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

/// Sends files and returns the id of the letter.
fn send(from: &Node, to: &str, paths: &[&str]) -> String {
    let args = [&["send", "--to", to, "--json"], paths].concat();
    let sent: Value = serde_json::from_str(&from.tell(&args)).expect("JSON");
    assert_eq!(sent["files"].as_array().map(Vec::len), Some(paths.len()), "{sent:#}");
    text(&sent["letter"]["id"])
}

#[test]
#[ignore = "full: slow"]
fn a_file_is_sent_with_one_command_and_got_with_one() {
    let nodes = cluster(&["alice", "bob"], |_, setup| setup);
    let (alice, bob) = (&nodes[0], &nodes[1]);
    let notes = file(alice, "notes.txt", b"the notes");
    let said = alice.tell(&["send", &notes, "--to", "bob", "--msg", "for you"]);
    assert!(said.starts_with("notes.txt (9 B) for bob ("), "{said}");
    let mut letters = Vec::new();
    wait_until("the letter", || {
        letters.extend(pull(bob));
        !letters.is_empty()
    });
    let lines: Vec<&str> = letters[0].lines().collect();
    assert_eq!(lines[..2], ["for you", "notes.txt (9 B)"]);
    let out = bob.home.path().join("got");
    bob.tell(&["get", lines[2], "--out", out.to_str().expect("UTF-8")]);
    assert_eq!(fs::read(out).expect("it is there"), b"the notes");
}

#[test]
#[ignore = "full: slow"]
fn what_cannot_be_sent_is_not_shared_either() {
    let nodes = cluster(&["alice", "bob"], |_, setup| setup);
    let notes = file(&nodes[0], "notes.txt", b"the notes");
    for (args, code) in [
        (&["send", "/nowhere/notes.txt", "--to", "bob"][..], 2),
        (&["send", &notes, "/nowhere/notes.txt", "--to", "bob"], 2),
        (&["send", &notes, "--to", "nobody"], 1),
        (&["send", "--to", "bob"], 2),
        (&["send", &notes], 2),
    ] {
        let refused = nodes[0].ask(args);
        assert_eq!(refused.code, Some(code), "{refused:?}");
    }
    assert_eq!(nodes[0].json("pieces")["pieces"], Value::Array(vec![]));
}

#[test]
#[ignore = "full: slow"]
fn files_of_pinned_nodes_come_by_themselves_if_the_settings_say_so() {
    let received = tempfile::tempdir().expect("a directory");
    let set = format!("mail.files_dir={}", received.path().display());
    let mut nodes = cluster(&["alice", "bob"], |name, setup| match name {
        "bob" => setup.set(&set).set("mail.files_bytes_max=1000"),
        _ => setup,
    });
    let one = file(&nodes[0], "one.txt", b"of a stranger");
    let id = send(&nodes[0], "bob", &[&one]);
    wait_state(&nodes[0], &id, &["delivered"]);
    nodes[1].tell(&["pin", "alice"]);
    let (two, large) =
        (file(&nodes[0], "two.txt", b"of a friend"), file(&nodes[0], "large", &[7; 1001]));
    let id = send(&nodes[0], "bob", &[&large]);
    wait_state(&nodes[0], &id, &["delivered"]);
    // Two files with the same name must not replace each other.
    for _ in 0..2 {
        send(&nodes[0], "bob", &[&two]);
    }
    wait_until("two files", || files(received.path()).len() == 2);
    let contents = |dir: &Path| -> Vec<Vec<u8>> {
        files(dir).iter().map(|path| fs::read(path).expect("a file")).collect()
    };
    assert_eq!(contents(received.path()), [b"of a friend"; 2]);

    // After a kill, finished files are not downloaded again. Files that were sent in the meantime are downloaded.
    fs::write(files(received.path()).remove(0), "changed by its reader").expect("written");
    let (seed, home) = (nodes[0].addr, nodes.pop().expect("bob").kill());
    let three = file(&nodes[0], "three.txt", b"while away");
    send(&nodes[0], "bob", &[&three]);
    let bob = node("bob").at(home).joins(seed).set(&set).set("mail.files_bytes_max=1000");
    let _bob = bob.start();
    // At its start, bob also looks at older unread letters. By now their sender is pinned, so `one.txt` comes, too.
    wait_until("the other files", || files(received.path()).len() == 4);
    let contents = contents(received.path());
    for said in ["changed by its reader", "of a friend", "while away", "of a stranger"] {
        assert!(contents.iter().any(|content| content == said.as_bytes()), "{said}");
    }
}
