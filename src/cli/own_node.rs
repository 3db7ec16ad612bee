//! The user's own node: the profile that `up`, `join` and `config set` use when no flag names another one.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::args::Flags;
use super::error::{CliError, Exit};
use crate::settings::{config_home, data_dir, process_environment};
use crate::store::book_db::BOOK_FILE;
use crate::text::escape;
use crate::text::program::PROGRAM;

/// The name of the default profile.
pub const HOME: &str = "home";
/// The end of the name of a state directory that the user was told to move aside.
pub const SET_ASIDE: &str = ".old";
/// The configuration directory of the system service, as in dist/systemd/kith.service.
const SYSTEM_CONFIG: &str = "/etc/kith";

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

/// A node on this machine and its configuration file, which may not exist yet.
pub struct OwnNode {
    /// The command line's flags, with the profile filled in.
    pub flags: Flags,
    /// The configuration file.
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
        let environment = dir.join("environment");
        let is_service = environment.exists() || dir == Path::new(SYSTEM_CONFIG);
        let name = flags.profile.as_deref().unwrap_or("default");
        Ok(OwnNode {
            file: dir.join("network").join(format!("{name}.toml")),
            environment: is_service.then_some(environment),
            flags,
        })
    }

    /// The system service, unless the flags name another configuration directory.
    pub fn system(flags: &Flags) -> Result<OwnNode, CliError> {
        let config = flags.config.clone().or_else(|| Some(SYSTEM_CONFIG.into()));
        OwnNode::of(&Flags { config, ..flags.clone() })
    }

    /// Like [`OwnNode::of`], but prefers an existing profile to a new one.
    pub fn existing(flags: &Flags) -> Result<OwnNode, CliError> {
        if flags.control.is_some() {
            let why = "this command works on local files, which --control does not name";
            return Err(CliError::usage("cannot tell which node is meant", why, "use -c and -p"));
        }
        if flags.config.is_some() || flags.profile.is_some() {
            return OwnNode::of(flags);
        }
        let profile = default_profile();
        let all = Vec::from_iter(profiles());
        if profile.is_none() && !all.is_empty() {
            let why = format!("there are several profiles: {}", escape(&all.join(", ")));
            let remedy = format!("name one: {PROGRAM} -p PROFILE …");
            return Err(CliError::usage("cannot tell which node is meant", &why, &remedy));
        }
        OwnNode::of(&Flags { profile, ..flags.clone() })
    }
}

/// The user's configuration directory for kith.
pub fn user_config_dir() -> Result<PathBuf, CliError> {
    config_home(&process_environment()).ok_or_else(|| {
        let [why, remedy] = crate::os::places::NO_CONFIG_DIR;
        CliError::new(Exit::Failed, "cannot find the configuration directory", why.into(), remedy)
    })
}
