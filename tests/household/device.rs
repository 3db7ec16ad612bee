//! One machine with its home directory and its daemon.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, UNIX_EPOCH};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::common::clock::Clock;
use crate::common::namespace::Machine;
use crate::common::{Done, control, isolated, text, wait_until};

/// The synced folder, in the home directory.
pub const FOLDER: &str = "shared";
const STATE: &str = ".local/share/kith/home";

pub struct Device {
    pub machine: Machine,
    /// The node's id in hex; empty until it is set up.
    pub id: String,
    /// Contains `home`, `backup`, `log`, and for a replica `code`.
    dir: PathBuf,
    program: PathBuf,
    clock: [(&'static str, String); 2],
    daemon: Option<Child>,
}

impl Device {
    pub fn new(dir: PathBuf, program: &Path, clock: &Clock) -> Device {
        fs::create_dir_all(dir.join("home")).expect("our own directory");
        Device {
            machine: Machine::new(),
            id: String::new(),
            dir,
            program: program.into(),
            clock: clock.environment(),
            daemon: None,
        }
    }

    pub fn home(&self) -> PathBuf {
        self.dir.join("home")
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = isolated(&self.program, &self.machine.within(), &self.home());
        command.args(args);
        command.envs(std::env::var_os("KITH_HOUSEHOLD_LOG").map(|levels| ("RUST_LOG", levels)));
        command.env("XDG_RUNTIME_DIR", self.dir.join("run"));
        command.envs(self.clock.clone());
        command
    }

    pub fn ask(&self, args: &[&str]) -> Done {
        Done::of(self.command(args).output().expect("nsenter"))
    }

    /// Runs a command that must succeed, and returns its output.
    pub fn tell(&self, args: &[&str]) -> String {
        let done = self.ask(args);
        assert_eq!(done.code, Some(0), "{} {args:?}: {done:?}", self.dir.display());
        done.stdout
    }

    /// Asks the API. Polling it costs far less than running commands.
    pub fn get(&self, route: &str) -> Value {
        self.try_get(route).unwrap_or_else(|why| panic!("{} {route}: {why}", self.dir.display()))
    }

    fn try_get(&self, route: &str) -> Result<Value, ureq::Error> {
        let ask = || {
            self.machine.enter();
            control::get(&self.home().join(STATE), &format!("/api/v1/{route}"))?.read_json()
        };
        thread::scope(|scope| scope.spawn(ask).join().expect("no panic"))
    }

    /// Runs `kith up` with these arguments, and replaces the daemon that it leaves behind with a child of this test.
    pub fn set_up(&mut self, args: &[&str]) {
        self.tell(&[&["up", "--no-service"], args].concat());
        self.id = text(&self.get("status")["id"]);
        self.tell(&["stop"]);
        self.start();
    }

    /// Starts the daemon as the service of `kith up` does.
    pub fn start(&mut self) {
        let log = File::options().create(true).append(true).open(self.dir.join("log"));
        let mut command = self.command(&["--profile=home", "serve"]);
        command.stdout(Stdio::null()).stderr(log.expect("our own file"));
        self.daemon = Some(command.spawn().expect("nsenter"));
        wait_until("a daemon to answer", || {
            self.assert_running();
            self.try_get("status").is_ok()
        });
    }

    pub fn pid(&self) -> Option<Pid> {
        self.daemon.as_ref().map(Pid::from_child)
    }

    pub fn assert_running(&mut self) {
        let ended = self.daemon.as_mut().expect("it is on").try_wait().expect("our child");
        assert_eq!(ended, None, "{} has ended:\n{}", self.dir.display(), self.log());
    }

    /// Ends the daemon with a signal.
    pub fn end(&mut self, signal: Signal) {
        self.assert_running();
        kill_process(self.pid().expect("it is on"), signal).expect("our child");
        let daemon = self.daemon.as_mut().expect("it is on");
        wait_until("a daemon to end", || daemon.try_wait().expect("our child").is_some());
        let status = daemon.wait().expect("our child");
        self.daemon = None;
        assert!(status.success() || signal == Signal::KILL, "{}: {status}", self.dir.display());
        assert!(!self.log().contains("panicked at"), "{} has panicked", self.dir.display());
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.dir.join("log")).expect("our own file")
    }

    /// Saves the answers of a running daemon beside its log.
    pub fn save_views(&self) {
        for route in ["status", "peers", "graph", "members", "relays", "letters", "folders"] {
            if let (Some(_), Ok(view)) = (&self.daemon, self.try_get(route)) {
                let path = self.dir.join(format!("{route}.json"));
                fs::write(path, format!("{view:#}")).expect("our own file");
            }
        }
    }

    /// Copies the settings, the state and the folder.
    pub fn back_up(&self) {
        copy(&self.home(), &self.dir.join("backup"));
    }

    pub fn restore(&self) {
        copy(&self.dir.join("backup"), &self.home());
    }

    /// Saves a file in the folder as an editor does, or deletes it.
    pub fn change(&self, folder: &str, name: &str, content: Option<&str>, now: Duration) {
        let path = self.home().join(folder).join(name);
        let Some(content) = content else { return fs::remove_file(path).expect("it has arrived") };
        let draft = self.home().join("draft");
        fs::write(&draft, content).expect("our own file");
        File::open(&draft).and_then(|file| file.set_modified(UNIX_EPOCH + now)).expect("our own");
        fs::rename(draft, path).expect("our own file");
    }

    pub fn create_folder(&self, folder: &str) {
        fs::create_dir(self.home().join(folder)).expect("our own directory");
        self.tell(&["folder", "add", folder]);
    }

    pub fn save_recovery_code(&self, code: &str) {
        fs::write(self.dir.join("code"), code).expect("our own file");
    }

    /// The files that a recovery finds in the directory of a replica, or its error.
    pub fn recover(&self, directory: &str) -> Result<BTreeMap<String, String>, String> {
        let target = tempfile::tempdir_in(&self.dir).expect("our own directory");
        let target = target.path().to_str().expect("UTF-8");
        let mut command = self.command(&["folder", "recover", directory, target]);
        command.stdin(File::open(self.dir.join("code")).expect("it was saved"));
        let done = Done::of(command.output().expect("nsenter"));
        if done.code == Some(0) { Ok(self.files(target)) } else { Err(done.stderr) }
    }

    /// The names and contents of the files in a folder.
    pub fn files(&self, folder: &str) -> BTreeMap<String, String> {
        let entries = fs::read_dir(self.home().join(folder)).expect("the folder").flatten();
        // This leaves out `.kith`, and a file that is just being deleted.
        let read = |entry: fs::DirEntry| {
            let content = fs::read_to_string(entry.path()).ok()?;
            Some((entry.file_name().to_string_lossy().into_owned(), content))
        };
        entries.filter_map(read).collect()
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        // These fail if the daemon has ended already.
        if let Some(daemon) = &mut self.daemon {
            let _ = daemon.kill();
            let _ = daemon.wait();
        } else if self.id.is_empty() {
            let _ = self.command(&["stop"]).output();
        }
    }
}

fn copy(from: &Path, to: &Path) {
    if to.exists() {
        fs::remove_dir_all(to).expect("our own directory");
    }
    assert!(Command::new("cp").arg("-a").args([from, to]).status().expect("cp").success());
}
