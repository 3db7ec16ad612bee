//! `restart`, and the process that carries out every restart.

use super::runner::Runner;
use super::{existing_node, is_system_service, preflight, profile};
use crate::cli::args::{Flags, RelaunchArgs};
use crate::cli::error::{CliError, Exit};
use crate::cli::letters::print_note;
use crate::cli::own_node::OwnNode;
use crate::cli::terminal_style::print;
use crate::cli::{daemon, ssh};
use crate::os::{program, service};
use crate::store::lock_holder::lock_holder;
use crate::store::log_file::{LogFile, Streams};

/// Runs `restart`.
pub fn restart(flags: &Flags) -> Result<(), CliError> {
    if is_system_service(flags, &OwnNode::existing(flags)?) {
        return restart_system_service(flags);
    }
    let node = existing_node(flags)?;
    if daemon::state_dir(&node.flags).and_then(|dir| lock_holder(&dir)) == Some(1) {
        let why = "it is the main process of a container, which would end with it".into();
        return Err(CliError::new(Exit::Failed, "cannot restart", why, "restart the container"));
    }
    preflight::check(&node)?;
    let node = profile::save_transient(node)?;
    profile::check_running(&node)?;
    print(&format!("kith {}\n", Runner::of(&node)?.restart()?))
}

/// systemd completes the restart whatever becomes of this process.
fn restart_system_service(flags: &Flags) -> Result<(), CliError> {
    let node = OwnNode::system(flags)?;
    preflight::check(&node)?;
    ssh::announce_restart(&node.flags);
    let directory = node.environment.as_deref().and_then(|file| file.parent()?.file_name());
    service::restart_system_service(directory.unwrap_or("kith".as_ref())).map_err(|error| {
        let what = "cannot restart the system service";
        CliError::new(Exit::Failed, what, error.to_string(), "run this command as root")
    })?;
    print("kith has restarted as a system service\n")
}

/// Replaces the running daemon. This process leaves its terminal first, because that may hang on an ssh connection
/// that the daemon forwards, and so it reports to the log.
pub fn relaunch(flags: &Flags, args: &RelaunchArgs) -> Result<(), CliError> {
    let failed = |error: std::io::Error| {
        CliError::new(Exit::Failed, "cannot leave the terminal", error.to_string(), "")
    };
    let node = OwnNode::of(flags)?;
    let settings = node.settings()?;
    let dir = profile::state_dir(&settings)?;
    let _log = LogFile::open(dir, Streams::Captured).map_err(failed)?;
    let done = program::detach().map_err(failed);
    done.and_then(|()| Runner::of(&node)?.stop_and_start(dir, args)).map_err(|error| {
        print_note(&format!("the restart failed: {}", error.in_short()));
        CliError::silent(error.exit())
    })
}
