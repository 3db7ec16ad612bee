//! `restart`, and the process that carries out every restart.

use kith_os::program;
use kith_store::book_db::BOOK_FILE;
use kith_store::lock_holder::lock_holder;
use kith_store::log_file::{LogFile, Streams};

use super::args::{RelaunchArgs, UpArgs};
use super::runner::Runner;
use super::up::{start, warn_if_open};
use super::{existing_node, preflight, profile, system, upgrade};
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::output::print_note;
use crate::cli::base::own_node::OwnNode;
use crate::cli::base::terminal_style::print;

/// Completes the checks of a restart, and says how much they tell.
fn rehearse(node: &OwnNode) -> Result<&'static str, CliError> {
    const PARTLY: &str = "the settings are valid; only a restart can check the rest\n";
    if daemon::answering(&node.flags).is_none() {
        return Ok(PARTLY);
    }
    if node.environment.is_none() {
        let runner = Runner::of(node)?;
        if runner.foreign_unit().is_some() {
            return Ok(PARTLY);
        }
        profile::check_running(node)?;
        runner.check_program(runner.active_manager())?;
    }
    Ok("kith could start again\n")
}

pub fn restart(flags: &Flags, dry_run: bool) -> Result<(), CliError> {
    let node = existing_node(flags)?;
    let dir = daemon::state_dir(&node.flags).unwrap_or_default();
    if lock_holder(&dir) == Some(1) {
        let why = "it is the main process of a container, which would end with it".into();
        return Err(CliError::new(Exit::Failed, "cannot restart", why, "restart the container"));
    }
    preflight::check(&node)?;
    upgrade::announce(&node);
    if dry_run {
        return print(rehearse(&node)?);
    }
    if node.environment.is_some() {
        system::restart(&node)?;
        print("kith has restarted as a system service\n")?;
        return daemon::answering(&node.flags)
            .map_or(Ok(()), |client| warn_if_open(&node, &client));
    }
    if !dir.join(BOOK_FILE).exists() {
        // A node that has never run has no network yet, and would admit anyone.
        let no_service = !Runner::of(&node)?.has_unit();
        return start(node, None, &UpArgs { no_service, ..UpArgs::default() });
    }
    let node = profile::save_transient(node)?;
    profile::check_running(&node)?;
    print(&format!("kith {}\n", Runner::of(&node)?.restart()?))?;
    daemon::answering(&node.flags).map_or(Ok(()), |client| warn_if_open(&node, &client))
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
