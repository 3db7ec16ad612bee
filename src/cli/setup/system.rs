//! Restarts the system service, after checking as its user that it could start again.

use std::path::absolute;

use kith_api::op;
use kith_os::processes::is_root;
use kith_os::program;
use kith_os::service::{SystemService, supervisor_of};
use kith_settings::load;
use kith_store::lock_holder::lock_holder;
use kith_text::in_shell;
use kith_text::program::KITH;

use super::args::TrialArgs;
use super::preflight;
use crate::cli::base::client::Client;
use crate::cli::base::daemon::{self, Daemon, SERVICE_STATE};
use crate::cli::base::environment_file::environment_variables;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::output::print_note;
use crate::cli::base::own_node::OwnNode;
use crate::cli::base::terminal_style::print;
use crate::cli::forwards::sessions;

/// The running daemon of a service.
struct Running {
    daemon: Daemon,
    pid: u32,
}

impl Running {
    /// The packaged service is also found if its settings name another state directory by now.
    fn of(node: &OwnNode) -> Option<Running> {
        let usual = Flags { set: vec![format!("state.dir={SERVICE_STATE}")], ..Flags::default() };
        let is_packaged = node.unit().is_some_and(|unit| unit == "kith");
        [Some(&node.flags), is_packaged.then_some(&usual)].into_iter().flatten().find_map(|flags| {
            let daemon = daemon::find(flags).ok()?;
            let pid = lock_holder(daemon.dir.as_deref()?)?;
            Some(Running { daemon, pid })
        })
    }
}

fn service(node: &OwnNode) -> SystemService {
    let unit = Running::of(node).and_then(|running| supervisor_of(running.pid));
    let name = unit.filter(|unit| !unit.of_user).map(|unit| unit.name);
    SystemService(name.or_else(|| node.unit()).unwrap_or_default())
}

/// Fails if the service is running, and could not start again. What root can read and bind says
/// nothing about that, so a process that is like the service finds it out.
pub fn check(node: &OwnNode) -> Result<(), CliError> {
    let Some(Running { daemon, pid }) = Running::of(node) else { return Ok(()) };
    // A daemon that hangs can only gain from a restart.
    let Ok(status) = Client::to(daemon.clone()).call(&op::status()) else { return Ok(()) };
    if !is_root() {
        return preflight::check_settings(&node.settings()?, &status.listen, daemon.addr);
    }
    let service = service(node);
    let unchecked = |why: &dyn std::fmt::Display| {
        let remedy = format!("to restart it unchecked: systemctl restart {}", in_shell(&service.0));
        preflight::refused(format!("cannot check that as the service's user: {why}"), &remedy)
    };
    let config = node.flags.sources().config_dir.map(absolute).transpose();
    let config = config.map_err(|error| unchecked(&error))?;
    let flags = Flags { config, profile: node.flags.profile.clone(), ..Flags::default() };
    if let Some(program) = service.program() {
        preflight::check_program(&program, &flags)?;
    }
    let command = program::path().and_then(|program| service.impersonate(pid, &program));
    let mut command = command.map_err(|error| unchecked(&error))?;
    command.envs(service.variables());
    let files = service.environment_files();
    for file in files.unwrap_or_else(|| node.environment.iter().cloned().collect()) {
        command.envs(environment_variables(&file)?);
    }
    command.args(flags.words()).arg("trial").args(&daemon.dir).arg(daemon.addr.to_string());
    command.args(status.listen.iter().map(ToString::to_string));
    let output = command.output().map_err(|error| unchecked(&error))?;
    match String::from_utf8_lossy(&output.stdout).trim() {
        _ if output.status.success() => Ok(()),
        "" => Err(unchecked(&String::from_utf8_lossy(&output.stderr).trim())),
        why => Err(preflight::unusable(format!("for the service's user and sandbox: {why}"))),
    }
}

/// The process that [`check`] starts. It prints why the daemon could not start.
pub fn trial(flags: &Flags, args: &TrialArgs) -> Result<(), CliError> {
    let loaded = load(&flags.sources()).map_err(|problems| CliError::settings(&problems));
    let checked = loaded.and_then(|loaded| {
        preflight::check_settings(&loaded, &args.listening, args.api)?;
        loaded.state_dir.map_or(Ok(()), |dir| preflight::check_new_state(&dir, Some(&args.running)))
    });
    let Err(error) = checked else { return Ok(()) };
    print(&error.words().1)?;
    Err(CliError::silent(error.exit()))
}

/// Restarts the service, or starts it. systemd completes that whatever becomes of this process.
pub fn restart(node: &OwnNode) -> Result<(), CliError> {
    sessions::announce_restart(&node.flags);
    service(node).restart().map_err(|error| {
        let remedy = match is_root() {
            true => format!("{KITH} logs shows why"),
            false => "run this command as root".into(),
        };
        CliError::new(Exit::Failed, "cannot restart the system service", error.to_string(), &remedy)
    })
}

/// Makes sure that the service runs the current program with the current settings. Returns a
/// client, and words that complete "is running".
pub fn start(node: &OwnNode) -> Result<(Client, String), CliError> {
    let is_current = |running: Running| {
        let client = Client::to(running.daemon);
        let program = service(node).program();
        !program.is_some_and(|program| program::runs_other_file(running.pid, &program))
            && client.call(&op::reload()).is_ok_and(|done| done.needs_restart.is_empty())
            && client
                .call(&op::pending_restart())
                .is_ok_and(|pending| pending.unavailable.is_none())
    };
    if !Running::of(node).is_some_and(is_current) {
        preflight::check(node)?;
        restart(node)?;
    }
    if let Err(error) = service(node).enable() {
        print_note(&format!("warning: kith does not start at boot: {error}"));
    }
    Ok((Client::to(daemon::find(&node.flags)?), "as a system service".into()))
}
