//! Machines that share the folder `notes`, and can be stopped and started again.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::Value;
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use crate::common::clock::Clock;
pub use crate::common::noise;
use crate::common::{Done, LONG, Node, node, text, wait_or_say, wine};

/// The exit status of `folder wait` after its timeout.
pub const TIMED_OUT: Option<i32> = Some(4);

/// The addresses of the running daemons of one test, by label.
type Addresses = Arc<Mutex<BTreeMap<String, SocketAddr>>>;

/// A home directory with a daemon.
pub struct Machine {
    node: Option<Node>,
    pub home: Arc<TempDir>,
    pub label: String,
    pub id: String,
    /// The logs of earlier runs.
    logs: String,
    addresses: Addresses,
    /// None for the real one.
    clock: Option<Arc<Mutex<Clock>>>,
    /// Settings, environment variables and a wrapper command for the next start.
    pub settings: Vec<String>,
    pub env: Vec<(&'static str, String)>,
    pub within: Vec<&'static str>,
    /// The executable of a Windows machine, which runs under Wine.
    pub windows: Option<PathBuf>,
}

/// Machines whose daemons have not started yet.
pub fn stopped<const N: usize>(labels: [&str; N]) -> [Machine; N] {
    let addresses = Addresses::default();
    labels.map(|label| Machine {
        node: None,
        home: Arc::new(TempDir::new().expect("a directory")),
        label: label.into(),
        id: String::new(),
        logs: String::new(),
        addresses: addresses.clone(),
        clock: None,
        settings: Vec::new(),
        env: Vec::new(),
        within: Vec::new(),
        windows: None,
    })
}

/// Running machines without a folder.
pub fn running<const N: usize>(labels: [&str; N]) -> [Machine; N] {
    let mut machines = stopped(labels);
    machines.iter_mut().for_each(Machine::start);
    machines
}

/// Running machines that share an empty folder.
pub fn sharing<const N: usize>(labels: [&str; N]) -> [Machine; N] {
    let machines = running(labels);
    share(&machines.each_ref());
    machines
}

/// The same on a clock that [`pass`] can move.
pub fn sharing_a_clock<const N: usize>(labels: [&str; N]) -> [Machine; N] {
    let mut machines = stopped(labels);
    let clock = Clock::new(machines[0].home.path());
    let env = clock.environment();
    let clock = Arc::new(Mutex::new(clock));
    for machine in &mut machines {
        (machine.env, machine.clock) = (env.to_vec(), Some(clock.clone()));
        machine.start();
    }
    share(&machines.each_ref());
    machines
}

/// Lets time pass for machines from [`sharing_a_clock`]. They do all that falls due meanwhile.
pub fn pass(time: Duration, machines: &[&Machine]) {
    let daemons = Vec::from_iter(machines.iter().map(|machine| machine.node().process()));
    let clock = machines[0].clock.as_ref().expect("they share a clock");
    clock.lock().expect("no panic while locked").pass(time, &daemons);
}

/// Adds the folder on the first machine, joins it on the others, and syncs it.
pub fn share(machines: &[&Machine]) {
    machines[0].add(&[]);
    for machine in &machines[1..] {
        machine.join(machines[0], &[]);
    }
    sync(machines);
}

/// Runs `folder wait` on each machine for all the others.
pub fn sync(machines: &[&Machine]) {
    for machine in machines {
        let others = machines.iter().copied().filter(|other| other.label != machine.label);
        machine.wait_for(&others.collect::<Vec<_>>());
    }
}

/// Syncs, and checks that all machines then have the same files. Returns the files.
#[track_caller]
pub fn converge(machines: &[&Machine]) -> Files {
    sync(machines);
    if machines.len() > 2 {
        // A later machine's changes may have caused conflict copies on an earlier one.
        sync(machines);
    }
    let files = machines[0].files();
    for machine in &machines[1..] {
        assert_eq!(machine.files(), files, "{} and {}", machine.label, machines[0].label);
    }
    files
}

impl Machine {
    pub fn start(&mut self) {
        assert!(self.node.is_none(), "{} is running", self.label);
        let mut setup = node(&self.label).at(self.home.clone()).within(&self.within);
        let faults = self.at("faults");
        setup = match &self.windows {
            Some(exe) => setup.under_wine(exe).env("KITH_TEST_FAULTS", &wine::path(&faults)),
            None => setup.env("KITH_TEST_FAULTS", &faults.to_string_lossy()),
        };
        if self.at("config/network").is_dir() {
            setup = setup.arg("-c").arg("config");
        }
        for setting in &self.settings {
            setup = setup.set(setting);
        }
        for (name, value) in &self.env {
            setup = setup.env(name, value);
        }
        let mut addresses = self.addresses.lock().expect("no panic while locked");
        let node = addresses.values().fold(setup, |setup, addr| setup.joins(*addr)).start();
        addresses.insert(self.label.clone(), node.addr);
        self.id = node.id.clone();
        self.node = Some(node);
    }

    /// Limits uploads to this many bytes a second; 0 for no limit. The first call must precede the start.
    pub fn limit_uploads(&self, rate: u64) {
        let key = "pieces.upload_bytes_per_second";
        fs::create_dir_all(self.at("config/network")).expect("created");
        fs::write(self.at("config/network/default.toml"), format!("{key} = {rate}"))
            .expect("written");
        if let Some(node) = &self.node {
            let said = node.tell(&["reload"]);
            assert!(said.contains(key), "{said}");
        }
    }

    pub fn stop(&mut self) {
        let node = self.node.as_mut().expect("it is running");
        if self.windows.is_some() {
            node.tell(&["stop"]);
        } else {
            node.signal("TERM");
        }
        node.end();
        self.crash();
    }

    pub fn crash(&mut self) {
        self.logs = self.log();
        self.addresses.lock().expect("no panic while locked").remove(&self.label);
        self.node.take().expect("it is running").kill();
    }

    /// Makes the daemon subject to file permissions even if the test runs as root. Applies from the next start.
    pub fn drop_privileges(&mut self) {
        if rustix::process::geteuid().is_root() {
            self.within = vec!["setpriv", "--bounding-set=-dac_override,-dac_read_search,-fowner"];
        }
    }

    /// Makes disk operations fail: a rate per mille, optionally followed by the operations. An empty text ends that.
    pub fn fail_disk(&self, faults: &str) {
        fs::write(self.at("faults"), faults).expect("written");
    }

    pub fn node(&self) -> &Node {
        self.node.as_ref().expect("it is running")
    }

    /// The log of all runs.
    pub fn log(&self) -> String {
        self.logs.clone() + &self.node.as_ref().map(Node::stderr).unwrap_or_default()
    }

    /// A path in the home directory.
    pub fn at(&self, path: &str) -> PathBuf {
        self.home.path().join(path)
    }

    /// A path in the folder.
    pub fn path(&self, path: &str) -> PathBuf {
        self.at("notes").join(path)
    }

    /// Runs a shell script in the home directory. It must succeed.
    #[track_caller]
    pub fn sh(&self, script: &str) -> String {
        let output = Command::new("sh").args(["-ec", script]).current_dir(self.at("")).output();
        let done = Done::of(output.expect("sh"));
        assert_eq!(done.code, Some(0), "{script}: {done:?}");
        done.stdout
    }

    #[track_caller]
    pub fn write(&self, path: &str, content: impl AsRef<[u8]>) {
        let path = self.path(path);
        fs::create_dir_all(path.parent().expect("in the folder")).expect("made");
        fs::write(path, content).expect("written");
    }

    /// Replaces a file in one step, for tests that count bytes. If [`Machine::write`] is delayed halfway, the part that it
    /// has written is synced as a version of its own.
    #[track_caller]
    pub fn write_atomically(&self, path: &str, content: impl AsRef<[u8]>) {
        let draft = self.at("draft");
        fs::write(&draft, content).expect("written");
        fs::rename(draft, self.path(path)).expect("renamed");
    }

    /// Writes files with different contents into a directory of the folder.
    pub fn fill(&self, dir: &str, count: usize) {
        for n in 0..count {
            self.write(&format!("{dir}/{n}"), format!("{dir} {n}"));
        }
    }

    pub fn read(&self, path: &str) -> Option<String> {
        fs::read_to_string(self.path(path)).ok()
    }

    pub fn files(&self) -> Files {
        files_in(&self.path(""))
    }

    /// Runs `folder ARGS`, which must succeed.
    pub fn folder(&self, args: &[&str]) -> String {
        self.node().tell(&[&["folder"], args].concat())
    }

    pub fn try_folder(&self, args: &[&str]) -> Done {
        self.node().ask(&[&["folder"], args].concat())
    }

    pub fn folder_json(&self, args: &[&str]) -> Value {
        serde_json::from_str(&self.folder(&[args, &["--json"]].concat())).expect("JSON")
    }

    pub fn add(&self, options: &[&str]) {
        fs::create_dir_all(self.path("")).expect("made");
        self.folder(&[&["add", "notes"], options].concat());
    }

    pub fn join(&self, member: &Machine, options: &[&str]) {
        let ticket = member.folder(&["ticket", "notes"]);
        self.folder(&[&["join", ticket.trim(), "notes", "--merge"], options].concat());
        self.until("it has met a member", |status| !list(&status["with"]).is_empty());
    }

    /// Waits until these members have all that they select, with a timeout in seconds.
    pub fn try_wait_for(&self, members: &[&Machine], seconds: u64) -> Done {
        let timeout = seconds.to_string();
        let mut args = vec!["wait", "--allow-only-here", "--timeout", &timeout];
        args.extend(members.iter().flat_map(|member| ["--for", &member.id]));
        self.try_folder(&args)
    }

    /// Runs `folder wait` for these members, which must succeed.
    pub fn wait_for(&self, members: &[&Machine]) {
        self.until("it knows the members", |status| {
            members.iter().all(|member| !row_of(status, member).is_null())
        });
        let done = self.try_wait_for(members, LONG.as_secs());
        assert_eq!(done.code, Some(0), "{}: {done:?}\n{:#}", self.label, self.status());
    }

    /// The status of the only folder.
    pub fn status(&self) -> Value {
        self.node().poll("folders")["folders"][0].take()
    }

    /// Waits until the status meets a condition, and returns it.
    pub fn until(&self, what: &str, done: impl Fn(&Value) -> bool) -> Value {
        let mut status = Value::Null;
        let met = || {
            status = self.status();
            done(&status)
        };
        wait_or_say(&format!("{}: {what}", self.label), met, || format!("{:#}", self.status()));
        status
    }

    pub fn until_state(&self, state: &str) -> Value {
        self.until(state, |status| status["state"] == state)
    }

    pub fn until_held(&self, reason: &str) -> Value {
        self.until(&format!("a hold, {reason}"), |status| status["holds"][0]["reason"] == reason)
    }

    /// Waits for a file without causing a scan, unlike `folder wait`.
    pub fn until_has(&self, path: &str, content: &str) {
        let what = format!("{} has {path}: {content:?}", self.label);
        let has = || self.read(path).as_deref() == Some(content);
        wait_or_say(&what, has, || format!("{:#?}\n{:#}", self.files(), self.status()));
    }

    /// Waits until a part of a file has arrived.
    pub fn until_downloading(&self) {
        self.until("a download has begun", |status| {
            status["wanted"] != 0 && disk_use(&self.path(".kith")) > 256 << 10
        });
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            let log = self.log();
            assert!(!log.contains("panicked at"), "{}:\n{log}", self.label);
        }
    }
}

/// The row of a member in a folder's status; null if there is none.
pub fn row_of(status: &Value, member: &Machine) -> Value {
    let row = list(&status["members"]).iter().find(|row| row["id"] == member.id.as_str());
    row.cloned().unwrap_or_default()
}

/// The items of a JSON array; none for null.
pub fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// One text field of each item of a JSON array.
pub fn column(value: &Value, field: &str) -> Vec<String> {
    list(value).iter().map(|item| text(&item[field])).collect()
}

/// Whether a text occurs anywhere in a JSON value.
pub fn mentions(value: &Value, part: &str) -> bool {
    value.to_string().contains(part)
}

/// Files and links by path. Short texts stand for themselves, other contents are hashed.
pub type Files = BTreeMap<String, String>;

/// The files and links below a directory, without its `.kith`.
pub fn files_in(dir: &Path) -> Files {
    let describe = |path: &Path| match fs::read_link(path) {
        Ok(target) => Some(format!("-> {}", target.display())),
        // Reading a pipe would block.
        Err(_) if !path.is_file() => None,
        Err(_) => fs::read(path).ok().map(|bytes| summary(&bytes)),
    };
    let named = |(name, path): (String, PathBuf)| Some((name, describe(&path)?));
    walk(dir).into_iter().filter_map(named).collect()
}

/// How [`Files`] shows a content.
pub fn summary(bytes: &[u8]) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) if text.len() <= 64 => text.to_owned(),
        _ => data_encoding::HEXLOWER.encode(&Sha256::digest(bytes)),
    }
}

/// The relative and absolute paths of the files and links below a directory, without its `.kith`.
pub fn walk(dir: &Path) -> Vec<(String, PathBuf)> {
    let mut found = Vec::new();
    let mut dirs = vec![dir.to_owned()];
    while let Some(at) = dirs.pop() {
        for entry in fs::read_dir(&at).into_iter().flatten().flatten() {
            let path = entry.path();
            let name = path.strip_prefix(dir).expect("below").to_string_lossy().into_owned();
            match entry.file_type() {
                _ if name == ".kith" => {}
                Ok(kind) if kind.is_dir() => dirs.push(path),
                _ => found.push((name, path)),
            }
        }
    }
    found
}

/// The bytes that the files below a directory take on the disk.
pub fn disk_use(dir: &Path) -> u64 {
    use std::os::unix::fs::MetadataExt;
    let files = walk(dir).into_iter().filter_map(|(_, path)| path.symlink_metadata().ok());
    files.map(|meta| meta.len().min(meta.blocks() * 512)).sum()
}

pub fn names(files: &Files) -> Vec<&str> {
    files.keys().map(String::as_str).collect()
}

/// The contents of the files, sorted.
pub fn texts(files: &Files) -> Vec<&str> {
    let mut texts: Vec<&str> = files.values().map(String::as_str).collect();
    texts.sort_unstable();
    texts
}
