//! Runs real daemons as child processes, for all tests that need them.
//!
//! Each node has its own home and state directory, listens on a free loopback port, and is killed on drop.
//! [`wait_until`] polls a condition, and [`clock`] lets time pass without a wait.

pub mod clock;
pub mod control;
pub mod dht;
pub mod gateway;
pub mod internet;
pub mod letters;
pub mod namespace;
pub mod ports;
pub mod wine;

use std::ffi::OsStr;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::SocketAddr;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::{Arc, LazyLock, Mutex};
use std::thread;
use std::time::{Duration, Instant};

pub use kith_os::testing::skipped;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use self::clock::Clock;

/// A timeout that is only reached when a test fails.
pub const LONG: Duration = Duration::from_secs(40);

/// A command that runs a shell line on its own terminal, with the directory and variables of `like`.
pub fn terminal(line: &str, like: &Command) -> Command {
    // It must not outlive a failed test.
    let mut script = Command::new("setpriv");
    script.args(["--pdeathsig", "KILL", "script"]);
    script.args(["--quiet", "--return", "--command", line, "/dev/null"]);
    script.env_clear().envs(like.get_envs().filter_map(|(name, value)| Some((name, value?))));
    script.env("PATH", path_with_program()).env("SHELL", "/bin/bash");
    script.env("TERM", "xterm-256color").current_dir(like.get_current_dir().unwrap());
    script
}

/// Waits until `done` returns true. Panics after [`LONG`].
pub fn wait_until(what: &str, done: impl FnMut() -> bool) {
    wait_or_say(what, done, String::new);
}

/// Like [`wait_until`], and adds `state` to the panic message.
pub fn wait_or_say(what: &str, done: impl FnMut() -> bool, state: impl Fn() -> String) {
    wait_at_most(LONG, what, done, state);
}

/// Like [`wait_or_say`], for what takes longer.
pub fn wait_at_most(
    limit: Duration,
    what: &str,
    mut done: impl FnMut() -> bool,
    state: impl Fn() -> String,
) {
    let begun = Instant::now();
    while !done() {
        assert!(begun.elapsed() < limit, "waited {limit:?} in vain for: {what}\n{}", state());
        // Most checks start a process, which takes the processor from the daemons.
        thread::sleep(Duration::from_millis(25).max(begun.elapsed() / 4).min(LONG / 100));
    }
}

/// Creates a link with this name to the program, and returns the path of the link. The program uses the name in its
/// messages: `kith` in packages, `node` in a checkout.
pub fn program_called(name: &str) -> PathBuf {
    let link = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let ours = link.with_extension(format!("{}-{:?}", std::process::id(), thread::current().id()));
    symlink(env!("CARGO_BIN_EXE_kith"), &ours).expect("a link");
    // Other tests may create the same link at the same time.
    fs::rename(&ours, &link).expect("a link");
    link
}

/// The program under test, isolated from this machine's settings.
pub fn program(home: &Path) -> Command {
    program_within(&[], home)
}

/// Like [`program`], started by another command such as `nsenter …`.
pub fn program_within(within: &[String], home: &Path) -> Command {
    static NODE: LazyLock<PathBuf> = LazyLock::new(|| program_called("node"));
    isolated(&NODE, within, home)
}

/// The notifications on the desktop of a home directory.
pub fn desktop(home: &Path) -> std::sync::mpsc::Receiver<Vec<u8>> {
    use kith_os::testing::bus;
    std::fs::create_dir_all(home.join("run")).expect("made");
    let listener = std::os::unix::net::UnixListener::bind(home.join("run/bus")).expect("bound");
    let (sender, shown) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let sender = sender.clone();
            std::thread::spawn(move || bus::serve(&stream, bus::Service::Capable("body"), &sender));
        }
    });
    shown
}

/// Any build of the program, isolated from this machine's settings.
pub fn isolated(program: &Path, within: &[String], home: &Path) -> Command {
    let mut words = within.iter().map(OsStr::new).chain([program.as_os_str()]);
    let mut command = Command::new(words.next().expect("at least the program"));
    command.args(words).env_clear();
    if !within.is_empty() {
        command.env("PATH", path_with_program());
    }
    command.current_dir(home).stdin(Stdio::null());
    command.env("HOME", home).env("XDG_RUNTIME_DIR", home.join("run")).env("RUST_BACKTRACE", "1");
    command
}

/// A `PATH` on which the program has the names that its hints use.
pub fn path_with_program() -> String {
    program_called("kith");
    format!("{}:{}", env!("CARGO_TARGET_TMPDIR"), std::env::var("PATH").unwrap())
}

/// Sends a signal to a process that the test has started.
pub fn signal(pid: impl ToString, name: &str) {
    let signal = match name {
        "CONT" => Signal::CONT,
        "HUP" => Signal::HUP,
        "INT" => Signal::INT,
        "KILL" => Signal::KILL,
        "STOP" => Signal::STOP,
        "TERM" => Signal::TERM,
        _ => panic!("no test has needed SIG{name} so far"),
    };
    let pid = pid.to_string().parse().ok().and_then(Pid::from_raw).expect("a process id");
    kill_process(pid, signal).expect("it runs");
}

/// Runs the program and waits for its end.
pub fn run(home: &Path, args: &[&str]) -> Done {
    let output = program(home).args(args).output().expect("the program starts");
    Done::of(output)
}

/// The result of a run.
#[derive(Debug)]
pub struct Done {
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl Done {
    pub fn of(output: Output) -> Done {
        Done {
            code: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into(),
            stderr: String::from_utf8_lossy(&output.stderr).into(),
        }
    }

    /// The lines on stderr that start with `error:`.
    pub fn errors(&self) -> Vec<&str> {
        self.stderr.lines().filter(|l| l.starts_with("error: ")).collect()
    }
}

/// The options for starting a node.
pub struct Setup {
    label: String,
    args: Vec<String>,
    env: Vec<(String, String)>,
    home: Option<Arc<TempDir>>,
    memory: bool,
    verbatim: bool,
    open_files: Option<u64>,
    within: Vec<String>,
    stdin: Option<String>,
    windows: Option<PathBuf>,
}

/// A node called `label`, on a free port of 127.0.0.1.
pub fn node(label: &str) -> Setup {
    Setup {
        label: label.into(),
        args: Vec::new(),
        env: Vec::new(),
        home: None,
        memory: false,
        verbatim: false,
        open_files: None,
        within: Vec::new(),
        stdin: None,
        windows: None,
    }
}

/// A node with exactly these arguments. It uses real ports, so it needs a network namespace.
pub fn typed(line: &str) -> Setup {
    let args = line.split_whitespace().map(Into::into).collect();
    Setup { args, memory: true, verbatim: true, ..node(line) }
}

impl Setup {
    pub fn arg(mut self, arg: impl Into<String>) -> Setup {
        self.args.push(arg.into());
        self
    }

    pub fn set(self, setting: &str) -> Setup {
        self.arg("-s").arg(setting)
    }

    pub fn env(mut self, name: &str, value: &str) -> Setup {
        self.env.push((name.into(), value.into()));
        self
    }

    /// Runs the daemon on a clock that the test can move.
    pub fn on(self, clock: &Clock) -> Setup {
        clock.environment().iter().fold(self, |setup, (name, value)| setup.env(name, value))
    }

    pub fn joins(self, addr: SocketAddr) -> Setup {
        self.arg("--connect").arg(addr.to_string())
    }

    /// Joins with an invitation, which is passed on standard input.
    pub fn joins_by(mut self, invitation: &str) -> Setup {
        self.stdin = Some(invitation.into());
        self.arg("join").arg("-")
    }

    /// Keeps no state on disk.
    pub fn in_memory(mut self) -> Setup {
        self.memory = true;
        self
    }

    /// Uses a new home with this text in `config/network/default.toml`.
    pub fn configured(self, config: &str) -> Setup {
        let home = TempDir::new().unwrap();
        let dir = home.path().join("config/network");
        std::fs::create_dir_all(&dir).unwrap();
        std::fs::write(dir.join("default.toml"), config).unwrap();
        self.at(Arc::new(home)).arg("-c").arg("config")
    }

    /// Uses the home of an earlier node.
    pub fn at(mut self, home: Arc<TempDir>) -> Setup {
        self.home = Some(home);
        self
    }

    pub fn open_files(mut self, most: u64) -> Setup {
        self.open_files = Some(most);
        self
    }

    /// Runs the node and its verbs with another command, such as `nsenter …`.
    pub fn within(mut self, words: &[&str]) -> Setup {
        self.within = words.iter().map(ToString::to_string).collect();
        self
    }

    /// Runs the node and its commands from this Windows executable, under Wine.
    pub fn under_wine(mut self, exe: &Path) -> Setup {
        self.windows = Some(exe.into());
        self
    }

    /// Starts the node without waiting for it.
    pub fn spawn(self) -> Node {
        let home = self.home.unwrap_or_else(|| Arc::new(TempDir::new().expect("a directory")));
        let state = home.path().join("state");
        let (mut command, state_dir) = match &self.windows {
            Some(exe) => (wine::program(exe, home.path()), wine::path(&state)),
            None => (program_within(&self.within, home.path()), state.display().to_string()),
        };
        if !self.memory {
            command.arg("-s").arg(format!("state.dir={state_dir}"));
        }
        if !self.verbatim {
            command.args(["-s", "network.controller.listen.addr=127.0.0.1"]);
            command.args(["-s", "network.controller.listen.port=0"]);
            command.arg("-s").arg(format!("label={}", self.label));
        }
        command.args(&self.args);
        command.envs(self.env).stdout(Stdio::piped()).stderr(Stdio::piped());
        if self.stdin.is_some() {
            command.stdin(Stdio::piped());
        }
        let mut child = command.spawn().expect("the program starts");
        if let Some(text) = self.stdin {
            // The program may have ended without reading.
            let _ = child.stdin.take().expect("piped").write_all(text.as_bytes());
        }
        if let Some(most) = self.open_files {
            let pid = child.id().to_string();
            let limit = format!("--nofile={most}");
            let set = Command::new("prlimit").args(["--pid", &pid, &limit]).status();
            assert!(set.expect("prlimit").success());
        }
        let stdout = collect(child.stdout.take().expect("piped"));
        let stderr = collect(child.stderr.take().expect("piped"));
        let pid = child.id();
        let state =
            if self.memory { home.path().join(format!("run/kith/node-{pid}")) } else { state };
        let addr = SocketAddr::from(([0, 0, 0, 0], 0));
        let (label, within, id) = (self.label, self.within, String::new());
        Node { child, home, state, label, addr, id, within, windows: self.windows, stdout, stderr }
    }

    /// Starts the node and waits until it answers.
    pub fn start(self) -> Node {
        let mut node = self.spawn();
        node.wait_ready();
        node
    }
}

/// What a child process has printed so far.
type Text = Arc<Mutex<String>>;

fn collect(pipe: impl Read + Send + 'static) -> Text {
    let text = Text::default();
    let into = text.clone();
    thread::spawn(move || {
        let mut lines = BufReader::new(pipe);
        let mut line = Vec::new();
        while lines.read_until(b'\n', &mut line).is_ok_and(|n| n > 0) {
            into.lock().expect("no panic while locked").push_str(&String::from_utf8_lossy(&line));
            line.clear();
        }
    });
    text
}

/// A running daemon.
pub struct Node {
    child: Child,
    pub home: Arc<TempDir>,
    pub state: PathBuf,
    pub label: String,
    /// The address of the mesh.
    pub addr: SocketAddr,
    /// The id: 64 hex digits.
    pub id: String,
    within: Vec<String>,
    windows: Option<PathBuf>,
    stdout: Text,
    stderr: Text,
}

impl Node {
    /// A command as this daemon suggests it: with the flags that select the daemon.
    pub fn suggested(&self, command: &str) -> String {
        format!("node -s state.dir={} {command}", self.state.display())
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    pub fn process(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    pub fn stdout(&self) -> String {
        self.stdout.lock().expect("no panic while locked").clone()
    }

    pub fn stderr(&self) -> String {
        self.stderr.lock().expect("no panic while locked").clone()
    }

    pub fn wait_ready(&mut self) {
        let begun = Instant::now();
        loop {
            if let Some(status) = self.ended() {
                panic!("{} ended at its start, {status}:\n{}", self.label, self.stderr());
            }
            let done = self.ask(&["status", "--json"]);
            if done.code == Some(0) {
                let status: Value = serde_json::from_str(&done.stdout).expect("JSON");
                self.id = text(&status["id"]);
                self.addr = text(&status["listen"][0]).parse().expect("an address");
                return;
            }
            assert!(begun.elapsed() < LONG, "{} does not start: {done:?}", self.label);
            thread::sleep(Duration::from_millis(25));
        }
    }

    /// Runs a verb with this daemon.
    pub fn ask(&self, args: &[&str]) -> Done {
        Done::of(self.command(args).output().expect("starts"))
    }

    /// A verb for this daemon.
    pub fn command(&self, args: &[&str]) -> Command {
        let (mut command, state) = match &self.windows {
            Some(exe) => (wine::program(exe, self.home.path()), wine::path(&self.state).into()),
            None => (program_within(&self.within, self.home.path()), self.state.clone()),
        };
        command.env("KITH_STATE", state).args(args);
        command
    }

    /// Runs a verb that must succeed, and returns its output.
    pub fn tell(&self, args: &[&str]) -> String {
        let done = self.ask(args);
        assert_eq!(done.code, Some(0), "{} {args:?}: {done:?}\n{}", self.label, self.stderr());
        done.stdout
    }

    /// The JSON output of a verb.
    pub fn json(&self, verb: &str) -> Value {
        serde_json::from_str(&self.tell(&[verb, "--json"])).expect("JSON")
    }

    /// The same from the API where the test can reach it. Polling that costs far less than
    /// commands.
    pub fn poll(&self, verb: &str) -> Value {
        if !self.within.is_empty() || self.windows.is_some() {
            return self.json(verb);
        }
        let answer = control::get(&self.state, &format!("/api/v1/{verb}"));
        let answer = answer.and_then(|mut body| body.read_json());
        answer.unwrap_or_else(|error| panic!("{} {verb}: {error}\n{}", self.label, self.stderr()))
    }

    /// The state of another node in this node's graph; empty if the graph does not have that node.
    pub fn sees(&self, id: &str) -> String {
        let graph = self.poll("graph");
        let nodes = graph["nodes"].as_array().expect("nodes").clone();
        nodes.iter().find(|n| n["id"] == id).map_or_else(String::new, |n| text(&n["state"]))
    }

    /// The row of a peer in this node's list of peers; null if the peer is not in the list.
    pub fn peer(&self, id: &str) -> Value {
        let peers = self.poll("peers");
        let rows = peers["peers"].as_array().expect("peers").clone();
        rows.into_iter().find(|p| p["id"] == id).unwrap_or(Value::Null)
    }

    pub fn linked(&self, id: &str) -> bool {
        self.peer(id)["link"] == "up"
    }

    /// The value of a series in `/metrics`; 0 if it is missing.
    pub fn metric(&self, series: &str) -> f64 {
        let mut answer = control::get(&self.state, "/metrics").expect("answered");
        let text = answer.read_to_string().expect("text");
        let sample = text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        sample.map_or(0.0, |value| value.parse().expect("a number"))
    }

    pub fn short(&self) -> &str {
        &self.id[..8]
    }

    pub fn signal(&self, name: &str) {
        signal(self.pid(), name);
    }

    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("our child")
    }

    pub fn is_running(&mut self) -> bool {
        self.ended().is_none()
    }

    /// Waits until the daemon has ended, and returns its exit status.
    pub fn end(&mut self) -> ExitStatus {
        let mut status = None;
        let label = self.label.clone();
        wait_until(&format!("the end of {label}"), || {
            status = self.ended();
            status.is_some()
        });
        status.expect("it has ended")
    }

    /// Kills the daemon without warning, like a crash. Returns its home. Its ports stay free for a successor.
    pub fn kill(mut self) -> Arc<TempDir> {
        let control = fs::read_to_string(self.state.join("control.addr")).unwrap_or_default();
        self.child.kill().expect("our child");
        self.child.wait().expect("our child");
        for addr in control.trim().parse().into_iter().chain([self.addr]) {
            if let Err(error) = ports::reserve(addr.port()) {
                eprintln!("the port of {addr} is not reserved: {error}");
            }
        }
        self.home.clone()
    }

    /// Resident memory in KiB.
    pub fn memory_kib(&self) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid())).expect("it runs");
        let line = status.lines().find(|l| l.starts_with("VmRSS:")).expect("VmRSS");
        line.split_whitespace().nth(1).and_then(|n| n.parse().ok()).expect("a number")
    }

    /// Number of open file descriptors. A few timers come and go, so only further ones count.
    pub fn descriptors(&self) -> usize {
        let open = fs::read_dir(format!("/proc/{}/fd", self.pid())).expect("it runs").flatten();
        let open = Vec::from_iter(open.filter_map(|entry| fs::read_link(entry.path()).ok()));
        let timers = open.iter().filter(|file| file.ends_with("anon_inode:[timerfd]")).count();
        open.len() - timers.min(12)
    }

    /// Checks that the daemon runs and answers, and that nothing has panicked.
    pub fn assert_well(&mut self) {
        assert!(self.is_running(), "{} has ended:\n{}", self.label, self.stderr());
        assert!(!self.stderr().contains("panicked at"), "{}:\n{}", self.label, self.stderr());
        self.tell(&["status", "--json"]);
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The daemon may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        if thread::panicking() {
            let log = self.stderr();
            let last: Vec<&str> = log.lines().rev().take(30).collect();
            let last: Vec<&str> = last.into_iter().rev().collect();
            if let Some(at) = log.find("panicked at") {
                let panic: Vec<&str> = log[at..].lines().take(2).collect();
                eprintln!("---- {} {}", self.label, panic.join("\n"));
            }
            eprintln!("---- the last of {}'s log:\n{}", self.label, last.join("\n"));
        }
    }
}

/// The text of a JSON string.
pub fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("no text: {value}")).into()
}

/// The parts of a graph that all nodes must agree on: nodes with states, and links with direction and state.
pub fn agreed(graph: &Value) -> (Vec<String>, Vec<String>) {
    let rows = |key: &str, fields: &[&str]| {
        let rows = graph[key].as_array().expect("a list").iter();
        let row = |r: &Value| fields.iter().map(|f| text(&r[f])).collect::<Vec<_>>().join(" ");
        let mut rows: Vec<String> = rows.map(row).collect();
        rows.sort();
        rows
    };
    (rows("nodes", &["id", "label", "state"]), rows("links", &["from", "to", "state"]))
}

/// Waits until exactly these nodes form a full mesh, and all of them agree on it.
pub fn wait_for_full_mesh(nodes: &[Node]) {
    let pairs = nodes.len() * (nodes.len() - 1) / 2;
    let full = || {
        let first = nodes[0].poll("graph");
        let links = first["links"].as_array().expect("links").clone();
        let confirmed = links.iter().all(|l| l["state"] == "confirmed" && l["rtt_us"] != 0);
        let alive = first["nodes"].as_array().expect("nodes").iter();
        links.len() == pairs
            && confirmed
            && alive.filter(|n| n["state"] == "alive").count() == nodes.len()
            && nodes[1..].iter().all(|n| agreed(&n.poll("graph")) == agreed(&first))
    };
    wait_or_say(&format!("a full mesh of {}", nodes.len()), full, || {
        nodes.iter().map(|n| format!("{}:\n{}", n.label, n.tell(&["graph"]))).collect()
    });
}

/// Pseudorandom bytes for a seed (xorshift64*, Vigna 2016).
pub fn noise(seed: u64, len: usize) -> Vec<u8> {
    let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let mut bytes = Vec::with_capacity(len + 8);
    while bytes.len() < len {
        state ^= state >> 12;
        state ^= state << 25;
        state ^= state >> 27;
        bytes.extend_from_slice(&state.wrapping_mul(0x2545_f491_4f6c_dd1d).to_le_bytes());
    }
    bytes.truncate(len);
    bytes
}

/// Compiles `NAME.c` of this directory into a library for `LD_PRELOAD`, in `dir`.
pub fn preloadable(name: &str, dir: &Path) -> PathBuf {
    let source = format!("{}/tests/common/{name}.c", env!("CARGO_MANIFEST_DIR"));
    let library = dir.join(format!("{name}.so"));
    let mut compiler = Command::new("cc");
    compiler.args(["-O2", "-shared", "-fPIC", &source, "-ldl", "-o"]).arg(&library);
    assert!(compiler.status().expect("a C compiler").success());
    library
}
