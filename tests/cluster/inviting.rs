//! Joining a second machine with an invitation.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::common::{Node, node, run, wait_until};

/// The line that `invite` prints.
fn invitation(node: &Node) -> String {
    let done = node.ask(&["invite"]);
    assert_eq!((done.code, done.stdout.lines().count()), (Some(0), 1), "{done:?}");
    assert!(done.stdout.starts_with("kithjoin1"), "{done:?}");
    assert!(done.stderr.contains("so send it privately"), "{done:?}");
    assert!(done.stderr.contains("works on this device only"), "{done:?}");
    done.stdout.trim().into()
}

fn letter(from: &Node, to: &Node, text: &str) {
    from.tell(&["push", "--to", &to.id, "--msg", text, "--wait"]);
    assert!(to.tell(&["pull"]).contains(text), "{text}");
}

#[test]
#[ignore = "full: slow"]
fn a_second_machine_needs_the_line_and_nothing_else() {
    let alice = node("alice").set("network.name=ours").set("network.secret=hush hush").start();
    let first_words = "only nodes on this machine can join";
    wait_until("the first words", || alice.stderr().contains(first_words));
    let line = invitation(&alice);
    // A mail program may have added quotes and a line break, and changed letters to capitals.
    let (half, rest) = line.split_at(40);
    let bob = node("bob").joins_by(&format!("\"{half}\r\n {}\"\n", rest.to_uppercase())).start();
    wait_until("a link", || alice.linked(&bob.id) && bob.linked(&alice.id));
    letter(&alice, &bob, "welcome");
    letter(&bob, &alice, "thank you");

    let settings = bob.home.path().join(".config/kith/network/home.toml");
    assert_eq!(fs::metadata(&settings).expect("written").permissions().mode() & 0o777, 0o600);
    let seen = fs::read_to_string(format!("/proc/{}/cmdline", bob.pid())).expect("it runs");
    assert!(!seen.to_lowercase().contains("kithjoin1") && !seen.contains("hush"), "{seen:?}");

    // The settings stay, so the next start needs no invitation.
    let home = bob.kill();
    let bob = node("bob").at(home).arg("-p").arg("home").start();
    wait_until("a link after a restart", || bob.linked(&alice.id));

    // A node does not leave its network by mistake.
    let before = fs::read_to_string(&settings).expect("written");
    let other = node("other").set("network.secret=another").start();
    let state = format!("state.dir={}", bob.state.display());
    let join = |line: &str, more: &[&str]| {
        run(bob.home.path(), &[&["join", line, "--no-run", "-s", &state], more].concat())
    };
    let done = join(&invitation(&other), &[]);
    assert_eq!((done.code, done.errors().len()), (Some(1), 1), "{done:?}");
    assert!(done.stderr.contains("knows 1 other device") && done.stderr.contains("--replace"));
    assert_eq!(fs::read_to_string(&settings).expect("written"), before);

    // Joining the same network again succeeds without `--replace`.
    let done = join(&line, &[]);
    assert_eq!(done.code, Some(0), "{done:?}");
    let done = join(&invitation(&other), &["--replace"]);
    assert_eq!(done.code, Some(0), "{done:?}");
    assert!(done.stdout.contains("until it is restarted"), "{done:?}");
    let after = fs::read_to_string(&settings).expect("written");
    assert!(after.contains("secret = \"another\"") && after.contains("# Before join"), "{after}");
}

#[test]
fn the_secret_of_a_service_is_written_where_it_reads_it() {
    let alice = node("alice").set("network.secret=hush").start();
    let home = tempfile::tempdir().expect("a directory");
    let dir = home.path().join("kith");
    fs::create_dir_all(dir.join("network")).expect("ours");
    let state = home.path().join("state");
    let settings = format!("# Mine.\n[state]\ndir = \"{}\"\n", state.display());
    fs::write(dir.join("network/default.toml"), settings).expect("ours");
    fs::write(dir.join("environment"), "KITH__NETWORK__SECRET=made-at-installation\n")
        .expect("ours");
    let done = run(home.path(), &["-c", "kith", "join", &invitation(&alice)]);
    assert_eq!(done.code, Some(0), "{done:?}");
    assert!(done.stdout.contains("systemctl restart kith"), "{done:?}");
    let read = |name: &str| fs::read_to_string(dir.join(name)).expect("written");
    let (settings, environment) = (read("network/default.toml"), read("environment"));
    assert!(settings.contains(&alice.addr.to_string()) && !settings.contains("hush"), "{settings}");
    assert!(settings.starts_with("# Mine."), "{settings}");
    assert!(environment.ends_with("\nKITH__NETWORK__SECRET=hush\n"), "{environment}");
}

#[test]
fn joining_a_service_warns_if_nobody_answers() {
    let alice = node("alice").set("network.secret=hush").start();
    let line = invitation(&alice);
    let home = tempfile::tempdir().expect("a directory");
    let dir = home.path().join("kith");
    fs::create_dir_all(dir.join("network")).expect("ours");
    let settings = format!("[state]\ndir = \"{}\"\n", home.path().join("state").display());
    fs::write(dir.join("network/default.toml"), settings).expect("ours");
    fs::write(dir.join("environment"), "").expect("ours");
    let done = run(home.path(), &["-c", "kith", "join", &line]);
    assert_eq!((done.code, done.stderr.as_str()), (Some(0), ""), "{done:?}");
    let addr = alice.addr.to_string();
    alice.kill();
    let done = run(home.path(), &["-c", "kith", "join", &line]);
    assert_eq!(done.code, Some(0), "{done:?}");
    assert!(done.stderr.contains("no address of the invitation answers"), "{done:?}");
    assert!(done.stderr.contains(&addr), "{done:?}");
}
