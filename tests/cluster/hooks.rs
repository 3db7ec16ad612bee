//! Hooks and `events` with real daemons.

use std::fs;
use std::process::{Child, Stdio};
use std::sync::Arc;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::common::namespace::Machine;
use crate::common::{
    Node, Setup, node, program, text, wait_for_full_mesh, wait_or_say, wait_until,
};

const CONFIG: &str = "config/network/default.toml";

/// A hook that appends these events to the file `events` in the node's home.
fn recorder(events: &str) -> String {
    format!("[[hooks]]\nevent = [{events}]\ncommand = 'cat >> events'\n")
}

fn start_with(setup: Setup, config: &str) -> Node {
    setup.configured(config).start()
}

fn start_at(setup: Setup, home: Arc<TempDir>) -> Node {
    setup.at(home).arg("-c").arg("config").start()
}

fn path(node: &Node, name: &str) -> String {
    node.home.path().canonicalize().unwrap().join(name).display().to_string()
}

fn read(node: &Node, name: &str) -> String {
    fs::read_to_string(path(node, name)).unwrap_or_default()
}

fn recorded(node: &Node) -> Vec<Value> {
    let all = read(node, "events");
    let lines = all.split_inclusive('\n').filter(|line| line.ends_with('\n'));
    lines.map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn kinds(node: &Node) -> Vec<String> {
    recorded(node).iter().map(|event| text(&event["event"])).collect()
}

/// Waits for the first event of this type.
fn wait_for(node: &Node, kind: &str) -> Value {
    let found = || recorded(node).into_iter().find(|event| event["event"] == kind);
    wait_or_say(kind, || found().is_some(), || read(node, "events") + &node.tell(&["hooks"]));
    found().unwrap()
}

fn problems(node: &Node) -> String {
    node.json("status")["problems"].to_string()
}

/// Sends a request to the API, and returns the status and the body.
fn api(node: &Node, route: &str, body: Option<Value>) -> (u16, String) {
    let line = format!("{} {route}", if body.is_some() { "POST" } else { "GET" });
    let mut answer = crate::common::control::request(&node.state, &line, body.as_ref()).unwrap();
    (answer.status().as_u16(), answer.body_mut().read_to_string().unwrap())
}

/// Starts `events`, and returns once it has subscribed. It ends with the daemon at the latest.
fn follow(node: &Node, args: &[&str], streams: usize) -> Child {
    let mut command = program(node.home.path());
    command.env("KITH_STATE", &node.state).arg("events").args(args).stdout(Stdio::piped());
    let child = command.spawn().unwrap();
    let gauge = format!("api_event_streams {streams}");
    wait_until("the subscription", || api(node, "/metrics", None).1.contains(&gauge));
    child
}

fn output(mut child: Child) -> String {
    wait_until("the end of events", || child.try_wait().unwrap().is_some());
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success());
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[ignore = "full: slow"]
fn the_only_peer_is_reported_down_and_up_to_hooks_and_to_events() {
    let patient = "[[hooks]]\nevent = ['node-down', 'node-up']\nhold = '1h'\ncommand = 'false'";
    let config = format!("{}hold = 1\n{patient}", recorder("'node-down', 'node-up', 'offline'"));
    let alice = start_with(node("alice"), &config);
    let bob = node("bob").joins(alice.addr).start();
    let id = bob.id.clone();
    wait_until("bob", || alice.sees(&id) == "alive");
    let as_json = follow(&alice, &["node-down", "node-up", "--json", "--count", "2"], 1);
    let only_up = follow(&alice, &["node-up", "--count", "1"], 2);
    let home = bob.kill();
    let down = wait_for(&alice, "node-down");
    assert_eq!((&down["node_id"], &down["summary"]), (&json!(id), &json!("bob is down (failed)")));
    let _bob = node("bob").at(home).start();
    wait_for(&alice, "node-up");
    assert_eq!(kinds(&alice), ["node-down", "node-up"]);
    assert_eq!(output(as_json), read(&alice, "events"));
    assert!(output(only_up).ends_with("  node-up           bob is up again\n"));
    assert_eq!(alice.json("hooks")["hooks"][1]["runs"], 0, "the outage was shorter than its hold");
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_laptop_that_loses_its_network_blames_nobody_else() {
    if !Machine::allowed() {
        return;
    }
    let laptop = Machine::new();
    let server = Machine::new();
    laptop.run(&format!("ip link add wifi type veth peer name lan netns {}", server.pid()));
    laptop.script("ip addr add 10.7.0.1/24 dev wifi; ip link set wifi up");
    server.script("ip addr add 10.7.0.2/24 dev lan; ip link set lan up");
    let nas = server.node("nas").start();
    let config = recorder("'node-down', 'node-up', 'offline', 'online'") + "hold = 2";
    let setup = laptop.node("alice").joins(([10, 7, 0, 2], nas.addr.port()).into());
    let alice = start_with(setup, &config);
    wait_until("the link", || alice.sees(&nas.id) == "alive");
    laptop.run("ip link set wifi down");
    assert_eq!(wait_for(&alice, "offline")["reason"], "network-lost");
    laptop.run("ip link set wifi up");
    wait_for(&alice, "online");
    wait_until("the new link", || alice.sees(&nas.id) == "alive");
    nas.kill();
    assert_eq!(wait_for(&alice, "node-down")["node_name"], "nas");
    assert_eq!(kinds(&alice), ["offline", "online", "node-down"]);
}

#[test]
#[ignore = "full: slow"]
fn messages_and_files_are_reported_once_and_stay_unread() {
    let alice = start_with(node("alice"), &recorder("'message-received', 'file-received'"));
    let bob = node("bob").joins(alice.addr).start();
    let nodes = [alice, bob];
    wait_for_full_mesh(&nodes);
    let [alice, bob] = nodes;
    bob.tell(&["push", "--to", "alice", "--msg", "$(reboot)"]);
    let message = wait_for(&alice, "message-received");
    assert_eq!(
        (&message["message_text"], &message["node_name"]),
        (&json!("$(reboot)"), &json!("bob"))
    );

    fs::write(path(&bob, "photo.jpg"), "pixels").unwrap();
    let shared = bob.tell(&["share", "photo.jpg"]);
    alice.tell(&["get", shared.trim(), "--out", "copy.jpg"]);
    let file = wait_for(&alice, "file-received");
    assert_eq!(fs::read_to_string(text(&file["file_path"])).unwrap(), "pixels");
    assert_eq!(file["file_bytes"], 6);
    alice.tell(&["get", shared.trim(), "--out", "again.jpg"]);
    wait_until("content that is here already", || recorded(&alice).len() == 3);
    let again = recorded(&alice).remove(2);
    assert_eq!(again["summary"], "received again.jpg (6 B)");
    let queue = alice.state.join("hook-queue");
    wait_until("the end of its hook", || fs::read_dir(&queue).unwrap().next().is_none());

    let alice = start_at(node("alice").joins(bob.addr), alice.kill());
    alice.tell(&["hooks", "test"]);
    let tests: Vec<Value> = recorded(&alice).iter().map(|event| event["test"].clone()).collect();
    assert_eq!(tests, [false, false, false, true], "nothing is replayed");
    assert!(alice.tell(&["pull"]).contains("$(reboot)"), "the message is still unread");
}

#[test]
#[ignore = "full: slow"]
fn the_files_that_wait_for_a_hook_outlast_a_stop_and_their_commands_reach_the_daemon() {
    let kith = env!("CARGO_BIN_EXE_kith");
    let command = format!("\"{kith}\" hooks && cat >> events; [ -e go ] || sleep 600");
    let config = format!("[[hooks]]\nevent = 'file-received'\ncommand = '''{command}'''\n");
    let alice = start_with(node("alice"), &config);
    let bob = node("bob").joins(alice.addr).start();
    let nodes = [alice, bob];
    wait_for_full_mesh(&nodes);
    let [mut alice, bob] = nodes;
    for name in ["1", "22", "333"] {
        fs::write(path(&bob, name), name).unwrap();
        alice.tell(&["get", bob.tell(&["share", name]).trim(), "--out", name]);
    }
    wait_for(&alice, "file-received");
    wait_until("the queue", || alice.json("hooks")["hooks"][0]["queued"] == 2);
    alice.signal("TERM");
    assert!(alice.end().success());
    let interrupted = format!("on file-received for {}", path(&alice, "1"));
    assert!(alice.stderr().contains(&interrupted), "{}", alice.stderr());
    drop(bob);

    fs::write(path(&alice, "go"), "").unwrap();
    let alice = start_at(node("alice"), alice.home.clone());
    wait_until("the other runs", || alice.json("hooks")["hooks"][0]["runs"] == 3);
    let sizes = recorded(&alice).into_iter().map(|event| event["file_bytes"].clone());
    assert_eq!(Vec::from_iter(sizes), [1, 1, 2, 3]);
}

#[test]
#[ignore = "full: slow"]
fn a_folder_reports_its_offer_changes_conflicts_and_problems() {
    let config = recorder("'folder-offered', 'folder-synced', 'folder-conflict', 'folder-problem'");
    let alice = start_with(node("alice"), &config);
    let bob = start_with(node("bob").joins(alice.addr), &config);
    let nodes = [alice, bob];
    wait_for_full_mesh(&nodes);
    let [alice, bob] = nodes;
    fs::create_dir(path(&bob, "notes")).unwrap();
    for number in 0..20 {
        fs::write(path(&bob, &format!("notes/{number}.txt")), "first").unwrap();
    }
    bob.tell(&["folder", "add", "notes"]);
    bob.tell(&["folder", "share", "notes", "--with", "alice"]);
    assert_eq!(wait_for(&alice, "folder-offered")["summary"], "bob offers the folder notes");
    alice.tell(&["folder", "accept", "notes", &path(&alice, "notes")]);
    let synced = wait_for(&alice, "folder-synced");
    assert_eq!(
        (&synced["changes"], &synced["folder_path"]),
        (&json!(20), &json!(path(&alice, "notes")))
    );
    assert_eq!(kinds(&bob), [""; 0], "local changes are no event");

    alice.tell(&["folder", "pause", "notes"]);
    fs::write(path(&alice, "notes/0.txt"), "by alice").unwrap();
    fs::write(path(&bob, "notes/0.txt"), "by bob").unwrap();
    bob.tell(&["folder", "rescan", "notes"]);
    alice.tell(&["folder", "resume", "notes"]);
    for node in [&alice, &bob] {
        let conflict = wait_for(node, "folder-conflict");
        assert_eq!(conflict["file_path"], path(node, "notes/0.txt"));
        assert!(fs::read_to_string(text(&conflict["conflict_path"])).unwrap().starts_with("by "));
    }

    fs::rename(path(&alice, "notes"), path(&alice, "elsewhere")).unwrap();
    assert_eq!(wait_for(&alice, "folder-problem")["reason"], "stopped");
    for once in ["folder-offered", "folder-conflict", "folder-problem"] {
        assert_eq!(kinds(&alice).iter().filter(|kind| *kind == once).count(), 1, "{once}");
    }
}

#[test]
#[ignore = "full: slow"]
fn a_failure_shows_in_status_and_no_secret_leaves_with_it() {
    let config = "[[hooks]]\nname = 'alert'\nevent = 'message-received'\n\
                  command = 'env > env; echo hunter2; exit 3'";
    let secret = ("KITH__NETWORK__SECRET", "swordfish");
    let setup = node("alice").env(secret.0, secret.1).env("KITH_TOKEN", "swordfish");
    let alice = start_with(setup.env("WATCHDOG_PID", "1").env("MINE", "kept"), config);
    let bob = node("bob").env(secret.0, secret.1).joins(alice.addr).start();
    wait_until("alice", || bob.sees(&alice.id) == "alive");
    bob.tell(&["push", "--to", "alice", "--msg", "hello"]);
    let failure = "hook alert failed on message-received: exit status 3";
    wait_until("the problem", || problems(&alice).contains(failure));
    let env = read(&alice, "env");
    assert!(!env.contains("swordfish") && !env.contains("WATCHDOG"), "{env}");
    assert!(env.contains("MINE=kept") && env.contains("KITH_NODE_NAME=bob"), "{env}");
    assert!(alice.tell(&["hooks"]).ends_with("\n  hunter2\n"));
    let test = alice.ask(&["hooks", "test", "message-received"]);
    assert_eq!(test.code, Some(1));
    assert!(test.stdout.starts_with("alert on message-received: exit status 3 ("), "{test:?}");

    alice.ask(&["doctor", "--bundle", "bundle.json"]);
    let bundle = read(&alice, "bundle.json");
    assert!(bundle.contains(failure));
    for public in [bundle, alice.stderr(), alice.tell(&["-c", "config", "config"])] {
        assert!(!public.contains("hunter2"), "{public}");
    }

    fs::write(path(&alice, CONFIG), config.replace("event", "evnt")).unwrap();
    assert!(alice.ask(&["-c", "config", "check"]).stderr.contains("default.toml:3"));
    assert_ne!(alice.ask(&["reload"]).code, Some(0));
    assert!(problems(&alice).contains(failure), "the old hooks stay");
    fs::write(path(&alice, CONFIG), "").unwrap();
    assert!(alice.tell(&["reload"]).contains("hooks"));
    assert!(!problems(&alice).contains("hook"));
    assert_eq!(alice.ask(&["hooks", "test"]).code, Some(1));
}

#[test]
#[ignore = "full: slow"]
fn neither_the_api_nor_the_state_directory_nor_a_peer_can_supply_a_hook() {
    let alice = start_with(node("alice"), "");
    let hook = recorder("'online'");
    let setting = json!({"key": "hooks", "value": "[{event = 'online', command = 'true'}]"});
    assert_eq!(api(&alice, "/api/v1/settings", Some(setting)).0, 409);
    fs::write(path(&alice, "state/settings.toml"), &hook).unwrap();
    assert!(alice.ask(&["reload"]).stderr.contains("can only be defined in a profile"));
    assert_eq!(alice.json("hooks")["hooks"], json!([]));
    fs::remove_file(path(&alice, "state/settings.toml")).unwrap();

    let bob = node("bob").joins(alice.addr).start();
    wait_until("bob", || alice.sees(&bob.id) == "alive");
    alice.tell(&["folder", "add", &path(&alice, "config")]);
    let ticket = alice.tell(&["folder", "ticket", "config"]);
    bob.tell(&["folder", "join", ticket.trim(), &path(&bob, "config")]);
    fs::create_dir_all(path(&bob, "config/network")).unwrap();
    fs::write(path(&bob, CONFIG), &hook).unwrap();
    fs::write(path(&bob, "config/other"), "synced").unwrap();
    // Alice refuses the profile, so it stays only on bob.
    bob.tell(&["folder", "wait", "config", "--allow-only-here"]);
    assert_eq!(read(&alice, "config/other"), "synced");
    alice.tell(&["reload"]);
    assert_eq!(alice.json("hooks")["hooks"], json!([]));
}

#[test]
fn a_hook_can_call_kith_and_ends_with_the_daemon() {
    let config = format!(
        "[[hooks]]\nevent = 'online'\ncommand = ['{}', 'status', '--json']\n\
         [[hooks]]\nevent = 'offline'\ncommand = 'trap \"\" TERM; echo $$ > pid; exec sleep 600'",
        env!("CARGO_BIN_EXE_kith")
    );
    let mut alice = start_with(node("alice"), &config);
    assert!(alice.tell(&["hooks", "test", "online"]).contains(&alice.id));
    let mut test = program(alice.home.path());
    let mut test = test
        .env("KITH_STATE", &alice.state)
        .args(["hooks", "test", "offline"])
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    wait_until("the hook", || read(&alice, "pid").ends_with('\n'));
    let stat = format!("/proc/{}/stat", read(&alice, "pid").trim());
    alice.signal("TERM");
    assert_eq!(alice.end().code(), Some(0));
    assert!(!test.wait().unwrap().success());
    wait_until("its end", || !fs::read_to_string(&stat).is_ok_and(|stat| !stat.contains(") Z ")));
}
