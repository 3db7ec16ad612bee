//! Finds the daemon that a command addresses.

use std::fs;
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use kith_api::op;
use kith_settings::{data_dir, known_by, load, process_environment};
use kith_store::lock_holder::lock_holder;
use kith_store::log_file::LOG_FILE;
use kith_store::runtime;
use kith_store::state_dir::LOCK;
use kith_text::in_shell;
use kith_text::typed::{bare, is_blank};

use super::client::Client;
use super::error::{CliError, Exit};
use super::flags::Flags;
use super::own_node::{default_profile, is_service_installed, profiles};
use super::program_name::typed;

/// The file with the address of the control API.
const ADDR: &str = "control.addr";
/// The state directory of the system service, as in dist/systemd/kith.service.
pub const SERVICE_STATE: &str = "/var/lib/kith";
const SERVICE_START: &str = "systemctl start kith";
const UNCLEAR: &str = "cannot tell which daemon is meant";
const NOT_RUNNING: &str = "kith is not running";
/// Timeout for connecting to a loopback address.
const LISTENS_TIMEOUT: Duration = Duration::from_millis(300);
/// Maximum size of a file with a token or an address, in bytes.
const FILE_BYTES_MAX: u64 = 4096;

#[derive(Clone, PartialEq, Eq, derive_more::Debug)]
#[debug("Daemon({addr})")] // without the token
pub struct Daemon {
    /// The loopback address of the daemon's control API.
    pub addr: SocketAddr,
    pub token: String,
    /// The command that starts the daemon, for error messages.
    pub start: String,
    /// The directory that the daemon has locked; `None` if the daemon was named by its address.
    pub dir: Option<PathBuf>,
}

impl Daemon {
    /// Whether the lock of its directory is free. A lock file that was deleted tells nothing.
    pub fn has_exited(&self) -> bool {
        self.dir.as_deref().is_some_and(|dir| dir.join(LOCK).exists() && lock_holder(dir).is_none())
    }

    /// Whether its directory still has this address and token.
    pub fn is_current(&self) -> bool {
        self.dir.as_deref().is_some_and(|dir| read(dir, &self.start).is_ok_and(|now| now == *self))
    }

    fn listens(&self) -> bool {
        !self.has_exited() && TcpStream::connect_timeout(&self.addr, LISTENS_TIMEOUT).is_ok()
    }
}

/// The state directory for these flags, even if the settings have errors.
pub fn state_dir(flags: &Flags) -> Option<PathBuf> {
    places(flags).0
}

/// Returns the state directory for these flags, and the path by which [`runtime::linked`] finds the daemon. This path
/// is `None` if the flags or the environment set the state directory.
fn places(flags: &Flags) -> (Option<PathBuf>, Option<PathBuf>) {
    let sources = flags.sources();
    let known_by = known_by(&sources);
    match load(&sources) {
        Ok(loaded) => {
            let from = loaded.origin("state.dir").unwrap_or_default();
            let typed = from == "-s" || from.to_lowercase().starts_with("kith__");
            (loaded.state_dir, known_by.filter(|_| !typed))
        }
        Err(_) => (kith_settings::state_dir(Path::new(""), &sources), known_by),
    }
}

/// Finds the daemon by the flags, else by the environment, else the user's own. Only a user who
/// has no node gets whichever daemon is running.
pub fn find(flags: &Flags) -> Result<Daemon, CliError> {
    let token = flags.token.clone().or_else(|| env("KITH_TOKEN"));
    let chosen = flags.config.is_some() || flags.profile.is_some();
    if let Some(addr) = flags.control.clone().or_else(|| env("KITH_CONTROL").filter(|_| !chosen)) {
        return named(&addr, token);
    }
    if let (Some(dir), known_by) = places(flags) {
        let here = Path::new("profiles").join(flags.profile.as_deref().unwrap_or_default());
        // `-p bob` also finds a daemon with the profile bob that was started in this directory with `-c`.
        let started_here =
            flags.config.is_none() && !dir.join(ADDR).exists() && here.join(ADDR).exists();
        let dir = if started_here { here } else { dir };
        let start = start_advice(flags, &dir);
        // The daemon may run with another state directory than `dir`, such as one created by version 0.1.0.
        let mut linked = known_by.map(|path| runtime::linked(Some(&path))).unwrap_or_default();
        linked.retain(|to| *to != dir);
        let found = or_linked(at(&dir, &start), &linked, &start);
        return found.map_err(|error| no_such_profile(flags, &dir).unwrap_or(error));
    }
    if let Some(dir) = named_state() {
        let start = format!("{} -s {}", typed(), in_shell(format!("state.dir={}", dir.display())));
        return at(&dir, &start);
    }
    if let Some(own) = own_running() {
        return Ok(own);
    }
    if let Some(service) = running_in(SERVICE_STATE.as_ref(), SERVICE_START) {
        return Ok(service);
    }
    let has_service = || Path::new(SERVICE_STATE).join(ADDR).exists() && is_service_installed();
    if !profiles().is_empty() || has_service() {
        return Err(none_running());
    }
    let near = running();
    only_one(if near.is_empty() { running_elsewhere() } else { near })
}

/// The daemon of the user's default profile, if it is running.
fn own_running() -> Option<Daemon> {
    let dir = state_dir(&Flags { profile: Some(default_profile()?), ..Flags::default() })?;
    let start = format!("{} up", typed());
    // On a disk that accepts no writes, the address and the token are in a runtime directory.
    let linked = runtime::linked(Some(&dir));
    std::iter::once(dir).chain(linked).find_map(|dir| running_in(&dir, &start))
}

fn running_in(dir: &Path, start: &str) -> Option<Daemon> {
    read(dir, start).ok().filter(Daemon::listens)
}

/// The value of a variable, unless it is blank.
fn env(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.chars().all(is_blank))
}

/// A client of the daemon with these flags, if it is running and answers.
pub fn answering(flags: &Flags) -> Option<Client> {
    let client = Client::to(find(flags).ok()?);
    client.reply(&op::status()).ok().map(|_| client)
}

pub fn is_named_by_environment() -> bool {
    env("KITH_CONTROL").or_else(|| env("KITH_STATE")).is_some()
}

/// The state directory that the environment names.
pub fn named_state() -> Option<PathBuf> {
    let dir = env("KITH_STATE")?;
    Some(if Path::new(&dir).exists() { &dir } else { dir.trim_matches(is_blank) }.into())
}

/// The command that starts this node again, in the way it was set up.
fn start_advice(flags: &Flags, dir: &Path) -> String {
    let is_default = flags.config.is_none() && flags.profile == default_profile();
    if Path::new(SERVICE_STATE) == dir {
        SERVICE_START.into()
    } else if is_default
        && flags.profile.is_some()
        && state_dir(&Flags { set: Vec::new(), ..flags.clone() }).as_deref() == Some(dir)
    {
        format!("{} up", typed())
    } else if dir.join(LOG_FILE).exists() {
        format!("{} up", start_line(flags))
    } else {
        start_line(flags)
    }
}

/// The error for a profile that is none of the user's. Advice to start it would turn a typing
/// mistake into a node without a secret.
fn no_such_profile(flags: &Flags, dir: &Path) -> Option<CliError> {
    let name = flags.profile.as_ref().filter(|_| flags.config.is_none() && !dir.exists())?;
    let all = profiles();
    if all.is_empty() || all.contains(name) {
        return None;
    }
    let remedy = format!("name one of yours: {}", Vec::from_iter(all).join(", "));
    Some(CliError::new(Exit::NoDaemon, NOT_RUNNING, format!("you have no profile {name}"), &remedy))
}

/// The error when no flag names a node and the user's own is not running.
fn none_running() -> CliError {
    let all = profiles();
    let kith = typed();
    let (why, remedy) = match default_profile() {
        Some(profile) => (
            format!("your node (profile {profile}) is stopped"),
            format!("start it with: {kith} up"),
        ),
        None if !all.is_empty() => {
            let all = Vec::from_iter(all).join(", ");
            if all_running().next().is_some() {
                let why = format!("there are several profiles: {all}");
                return CliError::usage(UNCLEAR, &why, &format!("name one: {kith} -p PROFILE …"));
            }
            (
                format!("your profiles ({all}) are stopped"),
                format!("start one with: {kith} -p PROFILE up"),
            )
        }
        None if Path::new(SERVICE_STATE).exists() => {
            ("the system service is stopped".into(), format!("start it with: {}", SERVICE_START))
        }
        None => (
            "you have no node of your own, and no other node was named with -c and -p".into(),
            format!("set one up with: {kith} up"),
        ),
    };
    CliError::new(Exit::NoDaemon, NOT_RUNNING, why, &remedy)
}

/// Returns `found` if that daemon runs, else the only running daemon in `linked`. If `linked` has several running
/// daemons or none, returns `found` as it is.
fn or_linked(
    found: Result<Daemon, CliError>,
    linked: &[PathBuf],
    start: &str,
) -> Result<Daemon, CliError> {
    if linked.is_empty() || found.as_ref().is_ok_and(Daemon::listens) {
        return found;
    }
    let mut others = Vec::from_iter(linked.iter().filter_map(|to| running_in(to, start)));
    if others.len() == 1 { Ok(others.remove(0)) } else { found }
}

/// The daemon at an explicit address.
fn named(addr: &str, token: Option<String>) -> Result<Daemon, CliError> {
    let addr = loopback(addr).ok_or_else(|| {
        let why = format!("{addr} is not a loopback IP:port");
        CliError::usage(UNCLEAR, &why, "the daemon prints its control address when it starts")
    })?;
    let token = token.ok_or_else(|| {
        CliError::usage(UNCLEAR, "the address needs a token", "set KITH_TOKEN, or give --token")
    })?;
    // A token from a file with Windows line ends has a carriage return at its end.
    let token = token.trim_matches(is_blank).into();
    Ok(Daemon { addr, token, start: typed().into(), dir: None })
}

/// Parses a loopback address. Other addresses are refused, because the token is sent unencrypted.
fn loopback(text: &str) -> Option<SocketAddr> {
    bare(text).parse().ok().filter(|addr: &SocketAddr| addr.ip().is_loopback())
}

/// The daemon with this state directory.
fn at(dir: &Path, start: &str) -> Result<Daemon, CliError> {
    read(dir, start).map_err(|error| {
        let shown = dir.display();
        match error.kind() {
            ErrorKind::NotFound => {
                no_daemon(&format!("no running node keeps its state in {shown}"), start)
            }
            ErrorKind::PermissionDenied => {
                let why = format!("{shown} is accessible only to its owner and root");
                CliError::new(
                    Exit::NoDaemon,
                    "no permission to control this daemon",
                    why,
                    as_root(),
                )
            }
            _ => no_daemon(&format!("{error} in {shown}"), start),
        }
    })
}

/// Reads the two files that a running daemon writes to its state directory.
fn read(dir: &Path, start: &str) -> io::Result<Daemon> {
    let content = |name: &str| {
        let file = dir.join(name);
        if fs::metadata(&file)?.len() > FILE_BYTES_MAX {
            return Err(io::Error::other(format!("{name} is too long")));
        }
        let told =
            |error: io::Error| io::Error::new(error.kind(), format!("cannot read {name}: {error}"));
        fs::read_to_string(file).map_err(told)
    };
    let addr = loopback(&content(ADDR)?)
        .ok_or_else(|| io::Error::other("control.addr holds no loopback address"))?;
    let token = content("control.token")?.trim().to_owned();
    Ok(Daemon { addr, token, start: start.into(), dir: Some(dir.into()) })
}

/// The running daemons in the usual state directories.
fn running() -> Vec<Daemon> {
    let mut found = Vec::from_iter(running_in(SERVICE_STATE.as_ref(), SERVICE_START));
    let mut roots =
        vec![(Some("profiles".into()), "-c config -p"), (data_dir(&process_environment()), "-p")];
    roots.extend(runtime::roots().into_iter().map(|root| (Some(root), "")));
    for (root, flag) in roots {
        let entries = root.and_then(|root| fs::read_dir(root).ok()).into_iter().flatten();
        for dir in entries.flatten().map(|entry| entry.path()) {
            let profile = dir.file_name().unwrap_or_default().to_string_lossy();
            found.extend(running_in(&dir, &format!("{} {flag} {profile}", typed())));
        }
    }
    found.sort_by(|a, b| a.dir.cmp(&b.dir));
    found
}

/// The running daemons that are linked in the runtime directory.
fn running_elsewhere() -> Vec<Daemon> {
    runtime::linked(None).iter().filter_map(|dir| running_in(dir, typed())).collect()
}

/// All running daemons that this user may control. Some may be listed twice.
pub fn all_running() -> impl Iterator<Item = Daemon> {
    running().into_iter().chain(running_elsewhere())
}

fn only_one(mut running: Vec<Daemon>) -> Result<Daemon, CliError> {
    match running.len() {
        0 if closed(Path::new(SERVICE_STATE)) => {
            let why = "you have no running node, and only root may control the system service";
            let remedy = format!(
                "start your own with: {} up; for the system service, {}",
                typed(),
                as_root()
            );
            Err(CliError::new(Exit::NoDaemon, NOT_RUNNING, why.into(), &remedy))
        }
        0 => Err(none_running()),
        1 => Ok(running.remove(0)),
        many => {
            let dirs = running.iter().filter_map(|daemon| daemon.dir.as_deref());
            let dirs = Vec::from_iter(dirs.map(|dir| dir.display().to_string()));
            let why = format!("{many} are running: {}", dirs.join(", "));
            // The message shows the flags of one of these daemons as an example.
            let flags = running.iter().find_map(|daemon| daemon.start.split_once(" -"));
            let one =
                flags.map_or_else(String::new, |(_, flags)| format!(" ({} -{flags} …)", typed()));
            let remedy = format!("name one by -c and -p{one}, or by its directory: KITH_STATE=DIR");
            Err(CliError::usage(UNCLEAR, &why, &remedy))
        }
    }
}

/// How to repeat the command as root. `sudo` uses another `PATH`, in which `node` may be Node.js.
fn as_root() -> &'static str {
    match typed() {
        "kith" => "repeat the command with sudo",
        _ => "repeat the command as root",
    }
}

/// Whether permissions keep this user out of the directory.
fn closed(dir: &Path) -> bool {
    let seen = fs::metadata(dir.join(ADDR));
    seen.is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
}

pub fn no_daemon(why: &str, start: &str) -> CliError {
    let remedy = format!("start it with: {start}");
    CliError::new(Exit::NoDaemon, NOT_RUNNING, why.into(), &remedy)
}

/// The command that starts a daemon with these flags.
pub fn start_line(flags: &Flags) -> String {
    format!("{}{}", typed(), flags.of_node())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_state_directory_follows_from_the_flags() {
        let flags = |config: Option<&str>, profile: Option<&str>| Flags {
            config: config.map(Into::into),
            profile: profile.map(Into::into),
            ..Flags::default()
        };
        assert_eq!(state_dir(&flags(None, None)), None);
        let alice = state_dir(&flags(Some("config"), Some("alice")));
        let here = std::env::current_dir().expect("one");
        assert_eq!(alice, Some(here.join("profiles/alice")));
        let alone = state_dir(&flags(None, Some("alice"))).expect("a home");
        assert!(alone.ends_with("kith/alice"));
    }

    #[test]
    fn the_token_is_never_sent_off_this_machine() {
        for addr in ["192.0.2.1:80", "0.0.0.0:80", "example.com:80", "127.0.0.1", ""] {
            assert!(named(addr, Some("t".into())).is_err(), "{addr}");
        }
        assert!(named("[::1]:80", None).is_err());
        assert_eq!(named("[::1]:80", Some("t".into())).ok().map(|d| d.addr.port()), Some(80));
        let pasted = named(" 127.0.0.1:80\r", Some("t\r".into())).ok();
        assert_eq!(pasted.map(|d| (d.addr.port(), d.token)), Some((80, "t".into())));
    }

    #[test]
    fn a_state_directory_without_a_daemon_says_how_to_start_it() {
        let dir = tempfile::tempdir().unwrap();
        let Err(trouble) = at(dir.path(), "node -p alice") else { panic!() };
        assert_eq!(trouble.report(), Exit::NoDaemon);
        fs::write(dir.path().join("control.addr"), "127.0.0.1:4000\n").unwrap();
        fs::write(dir.path().join("control.token"), "abc\n").unwrap();
        let daemon = at(dir.path(), "node").ok().unwrap();
        assert_eq!((daemon.addr.port(), daemon.token.as_str()), (4000, "abc"));
        fs::write(dir.path().join("control.addr"), "192.0.2.1:4000\n").unwrap();
        assert!(at(dir.path(), "node").is_err());
    }

    #[test]
    fn a_link_counts_where_only_its_daemon_runs() {
        let dir = tempfile::tempdir().unwrap();
        let loopback = SocketAddr::from(([127, 0, 0, 1], 0));
        let listener = std::net::TcpListener::bind(loopback).unwrap();
        // A bound port without a listener refuses connections.
        let silent = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None);
        let silent = silent.and_then(|s| s.bind(&loopback.into()).map(|()| s)).unwrap();
        let gone = silent.local_addr().unwrap().as_socket().unwrap();
        let runs = listener.local_addr().unwrap();
        let state = |name: &str, addr: SocketAddr| {
            let state = dir.path().join(name);
            fs::create_dir(&state).unwrap();
            fs::write(state.join(ADDR), addr.to_string()).unwrap();
            fs::write(state.join("control.token"), name).unwrap();
            state
        };
        let (here, linked, dead) =
            (state("here", runs), state("linked", runs), state("dead", gone));
        let none = dir.path().join("none");
        for (found, linked, expected) in [
            (&here, vec![&linked], Some("here")),
            (&dead, vec![&linked], Some("linked")),
            (&none, vec![&dead, &linked], Some("linked")),
            (&dead, vec![], Some("dead")),
            (&none, vec![&dead], None),
            // With several candidates, none is chosen.
            (&none, vec![&here, &linked], None),
        ] {
            let linked: Vec<PathBuf> = linked.into_iter().cloned().collect();
            let found = or_linked(at(found, ""), &linked, "");
            assert_eq!(found.ok().map(|daemon| daemon.token).as_deref(), expected);
        }
    }

    #[test]
    fn one_of_several_is_never_guessed() {
        let daemon = Daemon {
            dir: None,
            addr: ([127, 0, 0, 1], 1).into(),
            token: "t".into(),
            start: "".into(),
        };
        let both = vec![daemon.clone(), daemon.clone()];
        assert_eq!(only_one(both).err().map(|t| t.report()), Some(Exit::Usage));
        assert_eq!(only_one(vec![]).err().map(|t| t.report()), Some(Exit::NoDaemon));
        assert!(only_one(vec![daemon]).is_ok());
    }
}
