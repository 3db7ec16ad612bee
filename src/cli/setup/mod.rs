//! `up`, `restart`, `stop`, `down`, `logs` and `uninstall`: setting up a node and keeping it running.
//!
//! Reading order: `up` (the steps), `profile` (the configuration), `runner` (service or background process),
//! `preflight` and `restart` (replacing a running daemon), `logs`.

mod in_place;
mod logs;
mod preflight;
mod profile;
mod restart;
mod runner;
mod up;

pub use self::in_place::InPlaceRestart;
pub use self::logs::logs;
pub use self::preflight::{listen_problem, listen_warning, warn_of_listen_address};
pub use self::restart::{relaunch, restart};
pub use self::up::up;

use self::runner::Runner;
use super::args::{Flags, StopArgs};
use super::client::Client;
use super::config_file::shown;
use super::error::{CliError, Exit};
use super::own_node::OwnNode;
use super::terminal_style::print;
use super::{daemon, ssh};
use crate::api::op;
use crate::os::service::TRAITS;
use crate::store::log_file::LOG_FILE;
use crate::text::program::{KITH, PROGRAM};

/// Whether `up` has started this node before.
pub fn is_set_up(flags: &Flags) -> bool {
    daemon::state_dir(flags).is_some_and(|dir| dir.join(LOG_FILE).exists())
}

/// Stops the daemon.
pub fn stop(flags: &Flags, args: StopArgs) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    ssh::confirm_stop(flags, args.yes)?;
    client.stop(&op::stop())?;
    print("stopped\n")
}

/// Stops the node, and keeps it from starting at boot.
pub fn down(flags: &Flags, args: StopArgs) -> Result<(), CliError> {
    let node = existing_node(flags)?;
    ssh::confirm_stop(&node.flags, args.yes)?;
    let runner = Runner::of(&node)?;
    let state = if runner.disable()? { "stopped" } else { "not running" };
    let boot = if runner.has_unit() || !TRAITS.has_cron {
        format!("it will not start at {}", TRAITS.starts_at)
    } else {
        "remove its crontab line, if you have added one".into()
    };
    print(&format!("kith is {state}; {boot}\nto start it again: {KITH} up\n"))
}

/// Stops the node and removes its service. Deletes none of the user's data.
pub fn uninstall(flags: &Flags, args: StopArgs) -> Result<(), CliError> {
    let node = existing_node(flags)?;
    ssh::confirm_stop(&node.flags, args.yes)?;
    super::members::last_admin::confirm_stored(&node, args.yes)?;
    let runner = Runner::of(&node)?;
    let mut text =
        String::from(if runner.disable()? { "stopped kith\n" } else { "kith is not running\n" });
    if let Some(unit) = runner.remove()? {
        text += &format!("removed {}\n", shown(unit));
    }
    text += "your synced folders and downloads are unchanged; also kept:\n";
    let kept = [
        (Some(node.file.clone()), "configuration"),
        (
            daemon::state_dir(&node.flags),
            "key, messages, folder index and web UI downloads of version 0.3 and older",
        ),
        (Some(runner.program().to_owned()), "the program"),
    ];
    for (path, what) in kept {
        if let Some(path) = path.filter(|path| path.exists()) {
            text += &format!("  {} ({what})\n", shown(&path));
        }
    }
    text += &format!(
        "{KITH} up restores this device. To take it out of the network, run on an admin: {PROGRAM} remove NAME\n"
    );
    print(&text)
}

/// Like [`user_node`], for a command that creates no node: fails if there is no such node.
fn existing_node(flags: &Flags) -> Result<OwnNode, CliError> {
    let node = user_node(flags, "disable --now")?;
    if node.file.exists() || daemon::state_dir(&node.flags).is_some_and(|dir| dir.exists()) {
        return Ok(node);
    }
    let why = format!("{} does not exist", shown(&node.file));
    let remedy =
        format!("name a node with -c and -p; {KITH} stop ends a daemon that has no profile");
    Err(CliError::new(Exit::NoDaemon, "no node is set up", why, &remedy))
}

/// The node that the flags name. Refuses the system service, for which `systemctl ACTION` does the job.
fn user_node(flags: &Flags, action: &str) -> Result<OwnNode, CliError> {
    let node = OwnNode::existing(flags)?;
    if !is_system_service(flags, &node) {
        return Ok(node);
    }
    let remedy = format!(
        "run {PROGRAM} as your own user, or manage the system service with: systemctl {action} kith"
    );
    Err(CliError::usage(
        "this node is a system service",
        "this command manages only user services",
        &remedy,
    ))
}

/// Whether the flags mean the system service. `node`: the node that they name among the user's own.
fn is_system_service(flags: &Flags, node: &OwnNode) -> bool {
    let is_named = flags.config.is_some() || flags.profile.is_some();
    node.environment.is_some()
        || !is_named && !node.file.exists() && daemon::system_service_answers()
}
