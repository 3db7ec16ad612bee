//! Runs the daemon as a user service, or as a background process where there is no service manager.

use std::path::{Path, PathBuf, absolute};
use std::process::Command;
use std::time::Duration;

use sha2::{Digest, Sha256};

use super::logs::LogReader;
use super::profile;
use crate::api::requests::Reload;
use crate::cli::args::Flags;
use crate::cli::client::{Client, poll};
use crate::cli::config_file::shown;
use crate::cli::daemon;
use crate::cli::error::{CliError, Exit};
use crate::cli::own_node::{HOME, OwnNode, user_config_dir};
use crate::cli::program_name::selecting_flags;
use crate::os::places;
use crate::os::program::{self, Background};
use crate::os::service::{
    Autostart, Installed, Launch, Manager, ServiceError, TRAITS, UserService,
};
use crate::settings::{known_by, process_environment};
use crate::store::lock_holder::lock_holder;
use crate::store::log_file::{LogFile, Streams};
use crate::text::in_shell;
use crate::text::program::KITH;

/// How long a start may take. A large folder index on a slow disk needs most of it.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a service that reports readiness may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of log lines shown after a failed start.
const FAILURE_LINES: usize = 6;

/// Starts and stops one node.
pub struct Runner<'a> {
    node: &'a OwnNode,
    program: PathBuf,
    service: UserService,
    manager: Option<Manager>,
}

impl<'a> Runner<'a> {
    pub fn of(node: &'a OwnNode) -> Result<Runner<'a>, CliError> {
        let program =
            program::path().map_err(|error| failed("cannot find this program", &error))?;
        let config = user_config_dir()?;
        let service =
            UserService::new(&service_name(&node.flags), config.parent().unwrap_or(&config));
        Ok(Runner { node, program, service, manager: Manager::find() })
    }

    pub fn program(&self) -> &Path {
        &self.program
    }

    /// Whether the node has a unit file in the user's configuration directory.
    pub fn has_unit(&self) -> bool {
        self.service.file().exists()
    }

    /// The name of the unit, if the service is running.
    pub fn active_service(&self) -> Option<&str> {
        let manager = self.manager.as_ref()?;
        self.service.is_active(manager).then(|| self.service.name())
    }

    /// Makes sure that the current program runs with the current configuration. Returns a client, and words that
    /// complete "is running".
    pub fn start(&self, as_service: bool) -> Result<(Client, String), CliError> {
        let dir = profile::state_dir(&self.node.settings()?)?.to_owned();
        match &self.manager {
            Some(manager) if as_service => self.start_service(manager, &dir),
            manager => {
                if manager.is_some() {
                    self.service.disable(manager.as_ref()).map_err(service_failed)?;
                }
                let client = self.start_background(&dir)?;
                Ok((client, self.background_advice(as_service)))
            }
        }
    }

    /// Words that complete "is running" for a daemon without a service.
    fn background_advice(&self, wanted_service: bool) -> String {
        if !TRAITS.has_cron {
            return format!(
                "in the background\nto start it at {}, run: {KITH} up",
                TRAITS.starts_at
            );
        }
        let why = if wanted_service {
            format!(", because there is no {}", TRAITS.instance)
        } else {
            String::new()
        };
        let flags = selecting_flags(&self.node.flags);
        let option = if wanted_service { "" } else { " --no-service" };
        let command = format!("{}{flags} up{option}", in_shell(self.program.display()));
        format!("in the background{why}\nto start it at boot, add to crontab -e: @reboot {command}")
    }

    fn start_service(&self, manager: &Manager, dir: &Path) -> Result<(Client, String), CliError> {
        let mut launch = self.launch(dir)?;
        launch.args.extend(TRAITS.needs_detach.then(|| "--detach".into()));
        let installed = self.service.install(manager, &launch).map_err(service_failed)?;
        let is_managed = installed != Installed::Written && self.service.is_active(manager);
        let client = match self.keep_or_stop(dir, is_managed, installed != Installed::Custom)? {
            Some(client) => client,
            None => {
                let log = LogReader::at_end(dir);
                let started = self.service.restart(manager).map_err(|error| error.to_string());
                let answered = started.and_then(|()| match self.wait_for_service(manager) {
                    Ok(Some(client)) => Ok(client),
                    _ => Err(format!("{} does not run this node", shown(self.service.file()))),
                });
                answered.or_else(|why| {
                    // Otherwise the manager would retry every few seconds.
                    self.service.disable(Some(manager)).map_err(service_failed)?;
                    Err(not_started(log, why))
                })?
            }
        };
        let mut how = format!("as the {} {}", TRAITS.service, self.service.name());
        how += &match manager.enable_autostart() {
            Autostart::Enabled => format!(", which starts at {}", TRAITS.starts_at),
            Autostart::NeedsCommand(command) => {
                format!(", but only while you are logged in\nto start it at boot, run: {command}")
            }
        };
        if installed == Installed::Custom {
            how += &format!("\nkept your own {} {}", TRAITS.file, shown(self.service.file()));
        }
        Ok((client, how))
    }

    /// Waits until a service that has just been started answers.
    fn wait_for_service(&self, manager: &Manager) -> Result<Option<Client>, CliError> {
        if TRAITS.awaits_readiness {
            return self.wait(ANSWER_TIMEOUT, None);
        }
        let settled = poll(START_TIMEOUT, || {
            let client = daemon::answering(&self.node.flags);
            Ok((client.is_some() || !self.service.is_active(manager)).then_some(client))
        })?;
        Ok(settled.flatten())
    }

    fn start_background(&self, dir: &Path) -> Result<Client, CliError> {
        let is_managed = !lock_holder(dir).is_some_and(program::is_attached);
        if let Some(client) = self.keep_or_stop(dir, is_managed, true)? {
            return Ok(client);
        }
        // The daemon could not report this error.
        LogFile::open(dir, Streams::Shared)
            .map_err(|error| failed(&format!("cannot write to {}", shown(dir)), &error))?;
        let log = LogReader::at_end(dir);
        let mut command = Command::new(&self.program);
        command.args(self.launch(dir)?.args).arg("--detach");
        for (name, _) in process_environment() {
            if name.to_lowercase().contains("kith__") || name == "RUST_LOG" {
                command.env_remove(name);
            }
        }
        let mut child =
            Background::start(command).map_err(|error| failed("cannot start kith", &error))?;
        match self.wait(START_TIMEOUT, Some(&mut child)) {
            Ok(Some(client)) => Ok(client),
            Ok(None) => {
                let remedy = format!("it is still starting; {KITH} logs shows its progress");
                Err(CliError::new(Exit::TimedOut, "kith is not ready yet", String::new(), &remedy))
            }
            Err(error) => Err(not_started(log, error.in_short())),
        }
    }

    /// Returns a client of the running daemon if it can keep running. Otherwise stops it.
    fn keep_or_stop(
        &self,
        dir: &Path,
        is_managed: bool,
        is_our_program: bool,
    ) -> Result<Option<Client>, CliError> {
        let Some(client) = self.running(dir)? else { return Ok(None) };
        let is_outdated = |pid| is_our_program && program::runs_other_file(pid, &self.program);
        if is_managed
            && !lock_holder(dir).is_some_and(is_outdated)
            && client.post::<Reload>("reload", &())?.needs_restart.is_empty()
        {
            return Ok(Some(client));
        }
        client.stop("stop")?;
        Ok(None)
    }

    /// A client of the daemon. If it holds the state directory but is still starting or stopping, waits for that.
    fn running(&self, dir: &Path) -> Result<Option<Client>, CliError> {
        let settled = poll(START_TIMEOUT, || {
            let client = daemon::answering(&self.node.flags);
            Ok((client.is_some() || lock_holder(dir).is_none()).then_some(client))
        })?;
        settled.ok_or_else(|| {
            let why = format!("process {} holds {}", lock_holder(dir).unwrap_or(0), shown(dir));
            CliError::new(Exit::TimedOut, "kith is not responding", why, &format!("{KITH} logs"))
        })
    }

    /// Waits until the daemon answers. Fails if `child` exits and no other process has taken its place.
    fn wait(
        &self,
        timeout: Duration,
        mut child: Option<&mut Background>,
    ) -> Result<Option<Client>, CliError> {
        poll(timeout, || {
            let exited = child.as_mut().and_then(|child| child.try_wait().ok().flatten());
            let client = daemon::answering(&self.node.flags);
            let is_held = || {
                daemon::state_dir(&self.node.flags).is_some_and(|dir| lock_holder(&dir).is_some())
            };
            match exited {
                Some(status) if client.is_none() && !is_held() => {
                    Err(failed("the daemon exited", &status))
                }
                _ => Ok(client),
            }
        })
    }

    /// Stops the daemon, however it was started, and disables the service. Returns whether the daemon was running.
    pub fn disable(&self) -> Result<bool, CliError> {
        let dir = daemon::state_dir(&self.node.flags).unwrap_or_default();
        let was_active = self.active_service().is_some();
        self.service.disable(self.manager.as_ref()).map_err(service_failed)?;
        let Some(client) = self.running(&dir)? else { return Ok(was_active) };
        client.stop("stop")?;
        Ok(true)
    }

    /// Deletes the unit file that `up` has written, and returns its path.
    pub fn remove(&self) -> Result<Option<&Path>, CliError> {
        let removed = self.service.remove(self.manager.as_ref()).map_err(service_failed)?;
        Ok(removed.then(|| self.service.file()))
    }

    /// The command that starts this node from any directory and in any environment.
    fn launch(&self, dir: &Path) -> Result<Launch, CliError> {
        let mut flags = self.absolute_flags()?;
        // Some state directories are found relative to the working directory.
        let base = flags.config.as_deref().map(|config| config.parent().unwrap_or(config));
        if base
            .is_some_and(|base| base == Path::new("/") || !dir.starts_with(base.join("profiles")))
        {
            flags.set.push(format!("state.dir={}", dir.display()));
        }
        let mut args = flags.words();
        args.push("serve".into());
        let environment = places::for_service(&process_environment());
        Ok(Launch { program: self.program.clone(), args, environment })
    }

    fn absolute_flags(&self) -> Result<Flags, CliError> {
        let config = self.node.flags.sources().config_dir.map(absolute).transpose();
        let config =
            config.map_err(|error| failed("cannot find the configuration directory", &error))?;
        Ok(Flags { config, ..self.node.flags.clone() })
    }
}

/// The default profile uses the name of the packaged user service, so that the two never run side by side.
fn service_name(flags: &Flags) -> String {
    let profile = flags.profile.as_deref().unwrap_or("default");
    match known_by(&flags.sources()) {
        None if profile == HOME => "kith".into(),
        None => format!("kith-{profile}"),
        Some(file) => {
            let hash = Sha256::digest(crate::os::path_bytes(&file));
            format!("kith-{profile}-{}", data_encoding::HEXLOWER.encode(&hash[..4]))
        }
    }
}

/// The error of a failed start: what the daemon has logged, or else `fallback`.
fn not_started(mut log: LogReader, fallback: String) -> CliError {
    let logged = log.read_new().unwrap_or_else(|error| format!("cannot read the log: {error}"));
    let lines: Vec<&str> = logged.lines().collect();
    let last = &lines[lines.len().saturating_sub(FAILURE_LINES)..];
    let reasons =
        last.iter().map(|line| line.split_once("] ").map_or(*line, |(_, text)| text).to_owned());
    let reasons = if last.is_empty() { vec![fallback] } else { reasons.collect() };
    let remedy = format!(
        "fix the cause, for example with {KITH} config set KEY VALUE, and run {KITH} up again"
    );
    CliError::new(Exit::Failed, "kith did not start", String::new(), &remedy).because(reasons)
}

fn service_failed(error: ServiceError) -> CliError {
    let remedy = format!("{KITH} up --no-service runs kith without {}", TRAITS.name);
    CliError::new(
        Exit::Failed,
        format!("cannot manage the {}", TRAITS.service),
        error.to_string(),
        &remedy,
    )
}

fn failed(what: &str, why: &dyn std::fmt::Display) -> CliError {
    CliError::new(Exit::Failed, what, why.to_string(), "")
}
