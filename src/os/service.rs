//! The user's service manager: `systemd --user`.

mod unit;

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

pub use self::unit::Launch;
use super::processes::user_id;
use super::unless_gone;

/// Why a service could not be managed.
#[derive(Debug, thiserror::Error)]
pub enum ServiceError {
    /// A command of the service manager failed.
    #[error("{command}: {message}")]
    Command {
        /// The program and its first argument.
        command: String,
        /// Its error output.
        message: String,
    },
    /// The unit file cannot be read or written.
    #[error("{}: {source}", path.display())]
    File {
        /// The unit file.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A path or argument cannot be written into a unit file.
    #[error(
        "systemd cannot run {0:?}; move it to a path without quotes, backslashes or control characters"
    )]
    Unrepresentable(String),
}

/// What [`UserService::install`] did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Installed {
    /// The unit file was created or updated.
    Written,
    /// The unit file was up to date.
    Unchanged,
    /// The user's own unit file was kept.
    Custom,
}

/// A connection to the service manager of this user.
pub struct Manager {
    runtime_dir: PathBuf,
}

impl Manager {
    /// Finds the manager. `None` if none runs, or if it serves another home directory than `$HOME`.
    pub fn find() -> Option<Manager> {
        // `su` and `sudo -u` leave the variable unset, or set for the previous user.
        let is_foreign = |dir: &PathBuf| fs::metadata(dir).is_ok_and(|dir| dir.uid() != user_id());
        let named = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
        let runtime_dir = named
            .filter(|dir| !is_foreign(dir))
            .unwrap_or_else(|| format!("/run/user/{}", user_id()).into());
        if !runtime_dir.join("systemd").is_dir() {
            return None;
        }
        let manager = Manager { runtime_dir };
        let environment = manager.systemctl(&["show-environment"]).ok()?;
        // Values with special characters are quoted and do not start with a slash.
        let home = environment.lines().find_map(|line| line.strip_prefix("HOME=/"));
        let ours = std::env::var_os("HOME").and_then(|home| fs::canonicalize(home).ok());
        let theirs = home.and_then(|home| fs::canonicalize(format!("/{home}")).ok());
        (theirs.is_none() || theirs == ours).then_some(manager)
    }

    /// Makes the manager start at boot instead of at login, if the user may do that without a password.
    pub fn start_at_boot(&self) -> Result<(), ServiceError> {
        let user = user_id().to_string();
        let linger =
            output(Command::new("loginctl").args(["show-user", &user, "--property=Linger"]));
        if linger.is_ok_and(|linger| linger.trim() == "Linger=yes") {
            return Ok(());
        }
        output(Command::new("loginctl").args(["enable-linger", "--no-ask-password", &user]))
            .map(drop)
    }

    fn systemctl(&self, args: &[&str]) -> Result<String, ServiceError> {
        let mut command = Command::new("systemctl");
        command.args(args).args(["--user", "--no-ask-password"]);
        output(command.env("XDG_RUNTIME_DIR", &self.runtime_dir))
    }
}

/// The command by which an administrator makes this user's services start at boot.
pub fn start_at_boot_command() -> String {
    let name = std::env::var("USER").ok().filter(|name| !name.is_empty());
    format!("sudo loginctl enable-linger {}", name.unwrap_or_else(|| user_id().to_string()))
}

/// One service of the user.
pub struct UserService {
    name: String,
    file: PathBuf,
}

impl UserService {
    /// The service with this name. `config_home` is the user's configuration directory, such as `~/.config`.
    pub fn new(name: &str, config_home: &Path) -> UserService {
        let name = format!("{name}.service");
        UserService { file: config_home.join("systemd/user").join(&name), name }
    }

    /// The name of the unit.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The unit file.
    pub fn file(&self) -> &Path {
        &self.file
    }

    /// Writes the unit file unless the user has one of their own, and enables the service.
    pub fn install(&self, manager: &Manager, launch: &Launch) -> Result<Installed, ServiceError> {
        let text = unit::text(launch)?;
        let installed = match self.read()? {
            Some(old) if old == text => Installed::Unchanged,
            Some(old) if !unit::is_generated(&old) => Installed::Custom,
            _ => {
                self.write(&text).map_err(|source| self.file_error(source))?;
                Installed::Written
            }
        };
        // With a path, a manager that has another configuration directory links the file. It also reloads its units.
        manager.systemctl(&["enable", &self.file.to_string_lossy()])?;
        Ok(installed)
    }

    /// Whether the service is running.
    pub fn is_active(&self, manager: &Manager) -> bool {
        manager.systemctl(&["is-active", &self.name]).is_ok()
    }

    /// Starts or restarts the service, and waits until it is ready.
    pub fn restart(&self, manager: &Manager) -> Result<(), ServiceError> {
        manager.systemctl(&["restart", &self.name]).map(drop)
    }

    /// Stops the service, and keeps it from starting at boot.
    pub fn disable(&self, manager: Option<&Manager>) -> Result<(), ServiceError> {
        let Some(manager) = manager else {
            // The manager may start later, at the next login or boot.
            let link = self.file.with_file_name("default.target.wants").join(&self.name);
            return remove(&link).map(drop);
        };
        let state = manager.systemctl(&["show", &self.name, "--property=LoadState"])?;
        if state.trim() != "LoadState=loaded" {
            return Ok(());
        }
        manager.systemctl(&["stop", &self.name])?;
        manager.systemctl(&["disable", &self.name]).map(drop)
    }

    /// Deletes the unit file, unless it is the user's own. Returns whether it did.
    pub fn remove(&self, manager: Option<&Manager>) -> Result<bool, ServiceError> {
        if !self.read()?.is_some_and(|text| unit::is_generated(&text)) {
            return Ok(false);
        }
        remove(&self.file)?;
        if let Some(manager) = manager {
            manager.systemctl(&["daemon-reload"])?;
        }
        Ok(true)
    }

    fn read(&self) -> Result<Option<String>, ServiceError> {
        unless_gone(fs::read_to_string(&self.file)).map_err(|source| self.file_error(source))
    }

    fn write(&self, text: &str) -> io::Result<()> {
        fs::create_dir_all(self.file.parent().unwrap_or(Path::new(".")))?;
        let new = self.file.with_extension("new");
        fs::write(&new, text)?;
        fs::File::open(&new)?.sync_all()?;
        fs::rename(&new, &self.file)
    }

    fn file_error(&self, source: io::Error) -> ServiceError {
        ServiceError::File { path: self.file.clone(), source }
    }
}

/// The command that prints the journal of a user service, or of a system service.
pub fn journal(unit: &str, of_system: bool, lines: usize, follow: bool) -> Command {
    let mut command = Command::new("journalctl");
    command.arg(if of_system { "--unit" } else { "--user-unit" }).arg(unit);
    command.args(["--no-pager", "--lines", &lines.to_string()]).args(follow.then_some("--follow"));
    command
}

fn remove(path: &Path) -> Result<Option<()>, ServiceError> {
    unless_gone(fs::remove_file(path))
        .map_err(|source| ServiceError::File { path: path.into(), source })
}

/// Runs a command and returns its standard output.
fn output(command: &mut Command) -> Result<String, ServiceError> {
    let message = match command.stdin(Stdio::null()).output() {
        Ok(done) if done.status.success() => {
            return Ok(String::from_utf8_lossy(&done.stdout).into());
        }
        Ok(done) => String::from_utf8_lossy(&done.stderr).trim().replace('\n', " "),
        Err(error) => error.to_string(),
    };
    let action = command.get_args().next().unwrap_or_default();
    let command = format!("{} {}", command.get_program().display(), action.display());
    Err(ServiceError::Command { command, message })
}
