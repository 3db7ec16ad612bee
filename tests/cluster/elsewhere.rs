//! A node keeps its identity wherever it is started, and verbs find it from any directory.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use crate::common::{Done, program, text, wait_or_say};

/// A home directory with the directories `here` and `there`.
struct Home(TempDir);

/// A daemon that is killed on drop.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        // The daemon may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Home {
    fn new() -> Home {
        let home = tempfile::tempdir().expect("a directory");
        for dir in ["here", "there"] {
            fs::create_dir(home.path().join(dir)).expect("ours");
        }
        Home(home)
    }

    /// The canonical path, as printed by the daemon.
    fn path(&self, below: &str) -> PathBuf {
        self.0.path().canonicalize().expect("it is there").join(below)
    }

    /// Runs a verb in this directory.
    fn ask(&self, dir: &str, args: &[&str]) -> Done {
        let mut command = program(self.0.path());
        Done::of(command.current_dir(self.path(dir)).args(args).output().expect("starts"))
    }

    /// Starts a daemon in this directory, waits until it answers there, and returns its status.
    fn start(&self, dir: &str, args: &[&str]) -> (Running, Value) {
        let log = fs::File::create(self.path("log")).expect("ours");
        let mut command = program(self.0.path());
        command.current_dir(self.path(dir)).args(args);
        command.args(["-s", "network.controller.listen.addr=127.0.0.1", "--port", "0"]);
        let child = command.stdout(Stdio::null()).stderr(log).spawn().expect("starts");
        let running = Running(child);
        let mut said = self.status(dir, args);
        wait_or_say(
            "an answer",
            || {
                said = self.status(dir, args);
                said.is_ok()
            },
            || self.log(),
        );
        (running, said.expect("waited for"))
    }

    fn status(&self, dir: &str, args: &[&str]) -> Result<Value, Done> {
        let done = self.ask(dir, &[args, &["status", "--json"]].concat());
        match done.code {
            Some(0) => Ok(serde_json::from_str(&done.stdout).expect("JSON")),
            _ => Err(done),
        }
    }

    fn log(&self) -> String {
        fs::read_to_string(self.path("log")).unwrap_or_default()
    }

    fn stop(&self, mut running: Running, args: &[&str]) {
        let done = self.ask("", &[args, &["stop"]].concat());
        assert_eq!(done.code, Some(0), "{done:?}");
        running.0.wait().expect("our child");
    }
}

#[test]
fn a_node_is_the_same_from_every_directory() {
    let home = Home::new();
    let done = home.ask("here", &["init", "../my net", "-p", "alice"]);
    let (_, line) = done.stdout.split_once("start it with: node ").expect("a line to type");
    let config = home.path("my net");
    let config = config.to_str().expect("UTF-8");
    assert_eq!(line.trim(), format!("-c '{config}' -p alice"));

    let (first, status) = home.start("here", &["-c", config, "-p", "alice"]);
    let state = home.path("profiles/alice");
    assert_eq!(status["state_dir"].as_str(), state.to_str());
    symlink(config, home.path("there/link")).expect("ours");
    for (dir, config) in [
        ("", "my net"),
        ("", "my net/"),
        ("my net", "."),
        ("my net/network", ".."),
        ("there", "../my net"),
        ("there", "link"),
    ] {
        let said = home.status(dir, &["-c", config, "-p", "alice"]).expect(dir);
        assert_eq!(said["id"], status["id"], "{dir} {config}");
    }
    let said = home.status("there", &[]).expect("the only one that runs");
    assert_eq!(said["id"], status["id"]);
    let second = home.ask("there", &["-c", "link", "-p", "alice", "--port", "0"]);
    assert!(second.stderr.contains("in use by another node"), "{second:?}");
    assert!(second.stderr.contains("see node -c link -p alice status"), "{second:?}");

    home.stop(first, &["-c", config, "-p", "alice"]);
    let (_again, said) = home.start("my net", &["-c", ".", "-p", "alice"]);
    assert_eq!(said["id"], status["id"], "{}", home.log());
}

/// Version 0.1.0 kept the state in the working directory.
#[test]
#[ignore = "full: slow"]
fn state_of_an_older_version_is_found_where_that_was_started() {
    let home = Home::new();
    assert_eq!(home.ask("", &["init", "net", "-p", "alice"]).code, Some(0));
    let older = format!("state.dir={}", home.path("here/profiles/alice").display());
    let (daemon, status) = home.start("here", &["-s", &older]);
    home.stop(daemon, &["-s", &older]);

    let alice = ["-c", "../net", "-p", "alice"];
    let (daemon, said) = home.start("here", &alice);
    assert_eq!(said["id"], status["id"], "the same node");
    let said = home.status("there", &alice).expect("it runs");
    assert_eq!(said["id"], status["id"], "also asked from elsewhere");
    let stopped = home.ask("there", &[&alice[..], &["stop"]].concat());
    assert_eq!(stopped.code, Some(0), "{stopped:?}");
    drop(daemon);

    let (daemon, newer) = home.start("there", &alice);
    assert_ne!(newer["id"], status["id"], "nothing is known of the older one there");
    home.stop(daemon, &["-c", "net", "-p", "alice"]);
    let (_daemon, said) = home.start("here", &alice);
    assert_eq!(said["id"], newer["id"], "beside the settings comes first");
    let log = home.log();
    let other = home.path("here/profiles/alice");
    assert!(log.contains(&format!("the one in {} is not", other.display())), "{log}");
}

#[test]
fn a_users_own_node_needs_no_directory() {
    let home = Home::new();
    let done = home.ask("here", &["init"]);
    assert!(done.stdout.ends_with("start it with: node -p home\n"), "{done:?}");
    assert!(Path::new(&home.path(".config/kith/network/home.toml")).is_file());
    let again = home.ask("there", &["init"]);
    assert!(again.stderr.contains("start it with: node -p home"), "{again:?}");
    let (_daemon, status) = home.start("here", &["-p", "home"]);
    assert_eq!(text(&status["label"]), kith_os::program::host_name().unwrap_or("home".into()));
    let said = home.status("there", &[]).expect("found without a word");
    assert_eq!(said["id"], status["id"]);
    let config = home.ask("there", &["-p", "home", "config", "--origin"]).stdout;
    assert!(config.contains("network/home.toml:"), "{config}");
}
