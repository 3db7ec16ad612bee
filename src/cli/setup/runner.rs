//! Runs the daemon as a user service, or as a background process where there is no service manager.

use std::ffi::OsString;
use std::path::{Path, PathBuf, absolute};
use std::process::Command;
use std::time::{Duration, Instant};

use kith_api::op;
use kith_os::inspect::SystemdUnit;
use kith_os::places;
use kith_os::program::{self, Background};
use kith_os::service::{
    Autostart, Installed, Launch, Manager, ServiceError, TRAITS, UserService, supervisor_of,
};
use kith_settings::{known_by, process_environment};
use kith_store::lock_holder::lock_holder;
use kith_store::log_file::{LogFile, Streams};
use kith_text::program::KITH;
use kith_text::{escape, in_shell};
use sha2::{Digest, Sha256};

use super::args::RelaunchArgs;
use super::logs::LogReader;
use super::{preflight, profile};
use crate::cli::base::client::{Client, poll};
use crate::cli::base::config_file::shown;
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::output::print_note;
use crate::cli::base::own_node::{HOME, OwnNode, user_config_dir};
use crate::cli::base::program_name::selecting_flags;
use crate::cli::forwards::sessions;

/// How long a start may take. A large folder index on a slow disk needs most of it.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a restart may take: the wait for a daemon that is still starting, its stop, and the next start.
const RELAUNCH_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a service that reports readiness may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of log lines shown after a failed start.
const FAILURE_LINES: usize = 6;

/// The command that has systemd do something with a unit.
pub fn unit_command(unit: &SystemdUnit, action: &str) -> String {
    let option = if unit.of_user { " --user" } else { "" };
    format!("systemctl{option} {action} {}", in_shell(&unit.name))
}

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

    /// The unit that runs the daemon, if it is not this node's user service.
    pub fn foreign_unit(&self) -> Option<SystemdUnit> {
        let pid = lock_holder(daemon::find(&self.node.flags).ok()?.dir.as_deref()?)?;
        supervisor_of(pid).filter(|unit| !unit.of_user || unit.name != self.service.name())
    }

    /// Makes sure that the current program runs with the current configuration. Returns a client, and words that
    /// complete "is running".
    pub fn start(&self, as_service: bool) -> Result<(Client, String), CliError> {
        let dir = profile::state_dir(&self.node.settings()?)?.to_owned();
        preflight::check(self.node)?;
        if let Some(unit) = self.foreign_unit() {
            let mut client = Client::to(daemon::find(&self.node.flags)?);
            if !self.is_current(&client, &dir, true)? {
                client = self.restart_in_place(&unit)?;
            }
            return Ok((client, format!("as your service {}", escape(&unit.name))));
        }
        let Some(manager) = self.manager.as_ref().filter(|_| as_service) else {
            return Ok((self.run_in_background(&dir)?, self.background_advice(as_service)));
        };
        // This comes first, because a restart may end this process and the user's last session.
        match manager.enable_autostart() {
            Autostart::NeedsCommand(command)
                if !self.service.is_active(manager) && sessions::is_forwarded(&self.node.flags) =>
            {
                let how = format!(
                    "in the background, because a service would end with your ssh session\n\
                     to run it as a service: {command}, then {KITH} up"
                );
                Ok((self.run_in_background(&dir)?, how))
            }
            autostart => self.run_as_service(manager, &dir, autostart),
        }
    }

    fn run_in_background(&self, dir: &Path) -> Result<Client, CliError> {
        // Disabling a service stops its daemon, so that is left to the restart.
        let is_serving =
            self.active_service().is_some() && daemon::answering(&self.node.flags).is_some();
        if self.manager.is_some() && !is_serving {
            self.service.disable(self.manager.as_ref()).map_err(service_failed)?;
        }
        let is_managed = !is_serving && !lock_holder(dir).is_some_and(program::is_attached);
        self.run(dir, None, |client| Ok(is_managed && self.is_current(client, dir, true)?))
    }

    /// Restarts the daemon without changing its service, or starts it. Returns words that follow "kith".
    pub fn restart(&self) -> Result<String, CliError> {
        let dir = profile::state_dir(&self.node.settings()?)?.to_owned();
        if self.running(&dir)?.is_none() {
            return Ok(format!("is running {}", self.start(self.has_unit())?.1));
        }
        if let Some(unit) = self.foreign_unit() {
            self.restart_in_place(&unit)?;
            return Ok(format!("has restarted as your service {}", escape(&unit.name)));
        }
        let manager = self.active_manager();
        self.relaunch(&dir, manager)?;
        Ok(match manager {
            Some(_) => format!("has restarted as the {} {}", TRAITS.service, self.service.name()),
            None => "has restarted in the background".into(),
        })
    }

    /// Has the daemon check its settings and run its program again. Its unit sees no exit.
    fn restart_in_place(&self, unit: &SystemdUnit) -> Result<Client, CliError> {
        let uptime = || {
            let client = daemon::answering(&self.node.flags)?;
            Some((client.call(&op::status()).ok()?.uptime_s, client))
        };
        // Only the uptime tells the new daemon from the old one, and it counts whole seconds.
        let old = poll(ANSWER_TIMEOUT, || Ok(uptime().filter(|(seconds, _)| *seconds >= 2)))?;
        let (_, old) = old.ok_or_else(not_ready)?;
        sessions::announce_restart(&self.node.flags);
        let begun = Instant::now();
        old.reply(&op::restart()).map_err(|error| {
            let remedy = format!("to restart it unchecked: {}", unit_command(unit, "restart"));
            preflight::refused(error.words().1, &remedy)
        })?;
        let is_new = |(seconds, _): &(u64, Client)| *seconds <= begun.elapsed().as_secs();
        let new = poll(RELAUNCH_TIMEOUT, || Ok(uptime().filter(is_new)))?;
        new.map(|(_, client)| client).ok_or_else(not_ready)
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

    fn run_as_service(
        &self,
        manager: &Manager,
        dir: &Path,
        autostart: Autostart,
    ) -> Result<(Client, String), CliError> {
        let mut launch = self.launch(dir)?;
        launch.args.extend(TRAITS.needs_detach.then(|| "--detach".into()));
        let installed = self.service.install(manager, &launch).map_err(service_failed)?;
        let is_managed = installed != Installed::Written && self.service.is_active(manager);
        let is_our_program = installed != Installed::Custom;
        let client = self.run(dir, Some(manager), |client| {
            Ok(is_managed && self.is_current(client, dir, is_our_program)?)
        })?;
        let mut how = format!("as the {} {}", TRAITS.service, self.service.name());
        how += &match autostart {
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

    /// Starts the daemon, as a service if there is a manager. A running one is replaced unless `keeps` says otherwise.
    fn run(
        &self,
        dir: &Path,
        manager: Option<&Manager>,
        keeps: impl FnOnce(&Client) -> Result<bool, CliError>,
    ) -> Result<Client, CliError> {
        match (self.running(dir)?, manager) {
            (Some(client), _) if keeps(&client)? => Ok(client),
            (Some(_), _) => {
                let client = self.relaunch(dir, manager)?;
                let version = client.call(&op::status())?.version;
                print_note(&format!("restarted kith, which now runs version {version}"));
                Ok(client)
            }
            (None, Some(manager)) => self.start_service(manager, dir).or_else(|error| {
                // Otherwise the manager would retry every few seconds.
                self.service.disable(Some(manager)).map_err(service_failed)?;
                Err(error)
            }),
            (None, None) => self.start_background(dir),
        }
    }

    /// The service manager, if it is running the user service.
    pub fn active_manager(&self) -> Option<&Manager> {
        self.manager.as_ref().filter(|manager| self.service.is_active(manager))
    }

    /// Fails if the program that a manager has for the user service could not start.
    pub fn check_program(&self, manager: Option<&Manager>) -> Result<(), CliError> {
        let program = manager.and_then(|manager| self.service.program(manager));
        program.map_or(Ok(()), |program| preflight::check_program(&program, &self.node.flags))
    }

    /// Has a process of its own replace the running daemon, because this one may end with the daemon.
    fn relaunch(&self, dir: &Path, manager: Option<&Manager>) -> Result<Client, CliError> {
        self.check_program(manager)?;
        let running = daemon::find(&self.node.flags)?.dir.unwrap_or_else(|| dir.into());
        let running =
            absolute(running).map_err(|error| failed("cannot find the state directory", &error))?;
        let mut args = self.portable_flags(dir)?.words();
        args.extend(["relaunch".into(), "--running".into(), running.into()]);
        args.extend(manager.map(|_| "--service".into()));
        sessions::announce_restart(&self.node.flags);
        let log = LogReader::at_end(dir);
        let mut child = self.spawn(args)?;
        let exited = poll(RELAUNCH_TIMEOUT, || {
            child.try_wait().map_err(|error| failed("cannot wait for the restart", &error))
        })?;
        match exited.filter(|status| status.code() != Some(Exit::TimedOut as i32)) {
            None => Err(not_ready()),
            Some(status) => daemon::answering(&self.node.flags)
                .filter(|_| status.success())
                .ok_or_else(|| not_started(log, format!("the restart ended with {status}"))),
        }
    }

    /// The work of the process that [`Runner::relaunch`] starts. If a service fails to start, its manager keeps trying.
    pub fn stop_and_start(&self, dir: &Path, args: &RelaunchArgs) -> Result<(), CliError> {
        let manager = self.manager.as_ref().filter(|_| args.service);
        let is_active = self.active_service().is_some();
        // A manager that does both steps completes them even if this process is ended with the user's session.
        if !(is_active && manager.is_some() && TRAITS.restart_stops) {
            let set = vec![format!("state.dir={}", args.running.display())];
            let running = daemon::find(&Flags { set, ..self.node.flags.clone() })?;
            Client::to(running).stop(&op::stop())?;
        }
        match manager {
            Some(manager) => self.start_service(manager, dir).map(drop),
            None => {
                if is_active {
                    self.service.disable(self.manager.as_ref()).map_err(service_failed)?;
                }
                self.start_background(dir).map(drop)
            }
        }
    }

    fn start_service(&self, manager: &Manager, dir: &Path) -> Result<Client, CliError> {
        let log = LogReader::at_end(dir);
        let started = self.service.restart(manager).map_err(|error| error.to_string());
        let answered = started.and_then(|()| match self.wait_for_service(manager) {
            Ok(Some(client)) => Ok(client),
            _ => Err(format!("{} does not run this device", shown(self.service.file()))),
        });
        answered.map_err(|why| not_started(log, why))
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
        // The daemon could not report this error.
        LogFile::open(dir, Streams::Shared)
            .map_err(|error| failed(&format!("cannot write to {}", shown(dir)), &error))?;
        let log = LogReader::at_end(dir);
        let mut args = self.launch(dir)?.args;
        args.push("--detach".into());
        match self.wait(START_TIMEOUT, Some(&mut self.spawn(args)?)) {
            Ok(client) => client.ok_or_else(not_ready),
            Err(error) => Err(not_started(log, error.in_short())),
        }
    }

    /// Runs this program in the background, without the variables that a service would not see either.
    fn spawn(&self, args: Vec<OsString>) -> Result<Background, CliError> {
        let mut command = Command::new(&self.program);
        command.args(args);
        for (name, _) in process_environment() {
            if name.to_lowercase().contains("kith__") || name == "RUST_LOG" {
                command.env_remove(name);
            }
        }
        Background::start(command).map_err(|error| failed("cannot start kith", &error))
    }

    /// Reloads the settings. Returns whether the running daemon then has all of them, and the current program.
    fn is_current(
        &self,
        client: &Client,
        dir: &Path,
        is_our_program: bool,
    ) -> Result<bool, CliError> {
        let is_outdated = |pid| is_our_program && program::runs_other_file(pid, &self.program);
        Ok(!lock_holder(dir).is_some_and(is_outdated)
            && client.call(&op::reload())?.needs_restart.is_empty())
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
        client.stop(&op::stop())?;
        Ok(true)
    }

    /// Deletes the unit file that `up` has written, and returns its path.
    pub fn remove(&self) -> Result<Option<&Path>, CliError> {
        let removed = self.service.remove(self.manager.as_ref()).map_err(service_failed)?;
        Ok(removed.then(|| self.service.file()))
    }

    /// The command that starts this node from any directory and in any environment.
    fn launch(&self, dir: &Path) -> Result<Launch, CliError> {
        let mut args = self.portable_flags(dir)?.words();
        args.push("serve".into());
        let environment = places::for_service(&process_environment());
        Ok(Launch { program: self.program.clone(), args, environment })
    }

    /// The flags that select this node from any directory.
    fn portable_flags(&self, dir: &Path) -> Result<Flags, CliError> {
        let mut flags = self.absolute_flags()?;
        // Some state directories are found relative to the working directory.
        let base = flags.config.as_deref().map(|config| config.parent().unwrap_or(config));
        if base
            .is_some_and(|base| base == Path::new("/") || !dir.starts_with(base.join("profiles")))
        {
            flags.set.push(format!("state.dir={}", dir.display()));
            flags.set.dedup();
        }
        Ok(flags)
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
            let hash = Sha256::digest(kith_os::path_bytes(&file));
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

fn not_ready() -> CliError {
    let remedy = format!("it is still starting; {KITH} logs shows its progress");
    CliError::new(Exit::TimedOut, "kith is not ready yet", String::new(), &remedy)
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
