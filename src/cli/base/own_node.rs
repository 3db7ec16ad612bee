//! Which node a command addresses, and where its files are.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use kith_os::processes::is_root;
use kith_os::service::SystemService;
use kith_settings::{config_home, data_dir, process_environment};
use kith_store::book_db::BOOK_FILE;
use kith_store::log_file::LOG_FILE;
use kith_text::escape;
use kith_text::program::PROGRAM;

use super::daemon;
use super::environment_file::environment_variables;
use super::error::{CliError, Exit};
use super::flags::Flags;
use super::output::print_note;

/// The name of the default profile.
pub const HOME: &str = "home";
/// The end of the name of a state directory that the user was told to move aside.
pub const SET_ASIDE: &str = ".old";
/// The configuration directory of the system service, as in dist/systemd/kith.service.
const SYSTEM_CONFIG: &str = "/etc/kith";
const UNCLEAR: &str = "cannot tell which node is meant";
/// The file with the variables of a system service, in its configuration directory.
pub const ENVIRONMENT_FILE: &str = "environment";

/// The profiles that have a file in the user's configuration directory, or state in the user's data directory.
pub fn profiles() -> BTreeSet<String> {
    let environment = process_environment();
    let files = entries(config_home(&environment).map(|dir| dir.join("network")));
    let configured = files.filter_map(|path| Some(name(&path)?.strip_suffix(".toml")?.to_owned()));
    let states = entries(data_dir(&environment)).filter(|dir| dir.join(BOOK_FILE).exists());
    let used = states.filter_map(|dir| name(&dir).map(str::to_owned));
    let used = used.filter(|name| !name.ends_with(SET_ASIDE));
    configured.filter(|name| name != "default").chain(used).collect()
}

fn entries(dir: Option<PathBuf>) -> impl Iterator<Item = PathBuf> {
    let entries = dir.and_then(|dir| fs::read_dir(dir).ok());
    entries.into_iter().flatten().flatten().map(|entry| entry.path())
}

fn name(path: &Path) -> Option<&str> {
    path.file_name()?.to_str()
}

/// The user's existing profile: [`HOME`], or else the only one.
pub fn default_profile() -> Option<String> {
    let mut all = profiles();
    all.take(HOME).or_else(|| (all.len() == 1).then(|| all.pop_first()).flatten())
}

/// The node that a command line addresses.
pub struct Addressed {
    /// The flags that name it.
    pub flags: Flags,
    /// Set if the commands that talk to a daemon mean another one, whose files are unknown.
    other: Option<OtherDaemon>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum OtherDaemon {
    /// The environment names it.
    Named,
    /// It is the only one that runs, and the user has no node.
    Running,
}

/// Decides which node a command addresses: the one that the flags name, or else that of the daemon
/// that [`daemon::find`] finds, or else the user's own, or else the system service.
pub fn address(flags: &Flags) -> Addressed {
    if flags.config.is_some() || flags.profile.is_some() || flags.control.is_some() {
        return Addressed { flags: with_environment(flags.clone()), other: None };
    }
    let found = daemon::find(flags).ok();
    let is_found = |node: &Flags| match &found {
        // Its settings may be invalid by now, or name another state directory.
        Some(found) if found.dir.as_deref() == Some(Path::new(daemon::SERVICE_STATE)) => {
            node.config.as_deref() == Some(Path::new(SYSTEM_CONFIG))
        }
        Some(found) => daemon::find(node).is_ok_and(|daemon| daemon.addr == found.addr),
        None => daemon::named_state().is_some_and(|dir| Some(dir) == daemon::state_dir(node)),
    };
    let is_named = daemon::is_named_by_environment() || daemon::state_dir(flags).is_some();
    let service = system_service(flags).filter(|service| {
        is_found(service) || !is_named && profiles().is_empty() && is_service_installed()
    });
    let node = service.unwrap_or_else(|| Flags { profile: default_profile(), ..flags.clone() });
    let other = match daemon::is_named_by_environment() {
        _ if is_found(&node) && node.finding() != flags.finding() => None,
        true => Some(OtherDaemon::Named),
        false => found.filter(|_| !is_named).map(|_| OtherDaemon::Running),
    };
    Addressed { flags: node, other }
}

/// The flags of the system service, if it has settings here.
fn system_service(flags: &Flags) -> Option<Flags> {
    let config = Path::new(SYSTEM_CONFIG);
    let service = || with_environment(Flags { config: Some(config.into()), ..flags.clone() });
    config.join("network").is_dir().then(service)
}

/// Whether the system service exists, and this user may control it. Its files outlast its package.
pub fn is_service_installed() -> bool {
    let has_run = Path::new(daemon::SERVICE_STATE).join(BOOK_FILE).exists();
    (has_run || is_root()) && SystemService("kith".into()).exists().unwrap_or(has_run)
}

/// Adds the variables that a system service gets, if this user can read them.
fn with_environment(flags: Flags) -> Flags {
    let file = flags.sources().config_dir.map(|dir| dir.join(ENVIRONMENT_FILE));
    let variables = file.and_then(|file| environment_variables(&file).ok()).unwrap_or_default();
    Flags { variables, ..flags }
}

/// The flags for a command that reads settings, and also works for a daemon whose files are
/// unknown.
pub fn for_reading(flags: &Flags) -> Flags {
    let addressed = address(flags);
    if addressed.other.is_some() { flags.clone() } else { addressed.flags }
}

/// A node on this machine and its configuration file, which may not exist yet.
pub struct OwnNode {
    /// The command line's flags, with the profile filled in.
    pub flags: Flags,
    pub file: PathBuf,
    /// The environment file of a system service, which contains the secret. `None` for other nodes.
    pub environment: Option<PathBuf>,
}

impl OwnNode {
    /// The node that the flags name, or else the one with the profile [`HOME`].
    pub fn of(flags: &Flags) -> Result<OwnNode, CliError> {
        let mut flags = flags.clone();
        let dir = match flags.sources().config_dir {
            Some(dir) => dir,
            None => {
                flags.profile.get_or_insert_with(|| HOME.into());
                user_config_dir()?
            }
        };
        let environment = dir.join(ENVIRONMENT_FILE);
        let is_service = environment.exists() || dir == Path::new(SYSTEM_CONFIG);
        let name = flags.profile.as_deref().unwrap_or("default");
        Ok(OwnNode {
            file: dir.join("network").join(format!("{name}.toml")),
            environment: is_service.then_some(environment),
            flags,
        })
    }

    /// The node that `up` starts, which may not exist yet. Other daemons do not concern it.
    pub fn to_start(flags: &Flags) -> Result<OwnNode, CliError> {
        let own = Flags { profile: default_profile(), ..flags.clone() };
        let node = OwnNode::chosen(&address(flags).flags)?;
        // Released versions have let root start a node of its own beside the service.
        if node.environment.is_some() && flags.config.is_none() && is_set_up(&own) {
            let own = OwnNode::of(&own)?;
            let service = format!("for the system service: {PROGRAM} -c {SYSTEM_CONFIG} up");
            if own.settings()?.settings.network.secret.is_empty() {
                let why = "beside the system service, root has a node without a secret";
                let flags = own.flags.of_node();
                let remedy = format!("{service}; for that node: {PROGRAM}{flags} up");
                return Err(CliError::usage(UNCLEAR, why, &remedy));
            }
            print_note(&format!("this starts your own node; {service}"));
            return Ok(own);
        }
        Ok(node)
    }

    /// The node for a command that works on its files. It is never silently another one than
    /// `status` shows.
    pub fn existing(flags: &Flags) -> Result<OwnNode, CliError> {
        let Addressed { flags, other } = address(flags);
        let node = OwnNode::chosen(&flags)?;
        let why = match other {
            None => return Ok(node),
            Some(OtherDaemon::Named) => {
                "KITH_STATE and KITH_CONTROL name a daemon, but not its settings"
            }
            Some(OtherDaemon::Running) => "the running daemon was started with other flags",
        };
        let remedy = format!("name it with -c and -p, or your own node with -p {HOME}");
        Err(CliError::usage(UNCLEAR, why, &remedy))
    }

    /// Like [`OwnNode::of`], but fails if the flags leave a choice.
    fn chosen(flags: &Flags) -> Result<OwnNode, CliError> {
        if flags.control.is_some() {
            let why = "this command works on local files, which --control does not name";
            return Err(CliError::usage(UNCLEAR, why, "use -c and -p"));
        }
        let all = Vec::from_iter(profiles());
        if flags.config.is_none() && flags.profile.is_none() && !all.is_empty() {
            let why = format!("there are several profiles: {}", escape(&all.join(", ")));
            let remedy = format!("name one: {PROGRAM} -p PROFILE …");
            return Err(CliError::usage(UNCLEAR, &why, &remedy));
        }
        OwnNode::of(flags)
    }

    /// Whether it has a configuration file or a state directory.
    pub fn exists(&self) -> bool {
        self.file.exists() || daemon::state_dir(&self.flags).is_some_and(|dir| dir.exists())
    }
}

pub fn user_config_dir() -> Result<PathBuf, CliError> {
    config_home(&process_environment()).ok_or_else(|| {
        let [why, remedy] = kith_os::places::NO_CONFIG_DIR;
        CliError::new(Exit::Failed, "cannot find the configuration directory", why.into(), remedy)
    })
}

/// Whether `up` has started this node before.
pub fn is_set_up(flags: &Flags) -> bool {
    daemon::state_dir(flags).is_some_and(|dir| dir.join(LOG_FILE).exists())
}
