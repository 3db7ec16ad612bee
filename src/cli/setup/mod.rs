//! `up`, `restart`, `stop`, `down`, `logs` and `uninstall`: setting up a node and keeping it running.
//!
//! Reading order: `up` (the steps), `profile` (the configuration), `runner` (service or background process),
//! `preflight` and `restart` (replacing a running daemon), `system` (the system service), `logs`.

pub mod args;
pub mod bootstrap;
pub mod in_place;
pub mod logs;
mod preflight;
mod profile;
pub mod restart;
mod runner;
pub mod system;
pub mod up;
mod upgrade;

use kith_api::op;
use kith_os::inspect::SystemdUnit;
use kith_os::service::TRAITS;
use kith_text::program::{KITH, PROGRAM};

use self::args::StopArgs;
use self::runner::{Runner, unit_command};
use crate::cli::base::client::Client;
use crate::cli::base::config_file::shown;
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::own_node::OwnNode;
use crate::cli::base::terminal_style::print;
use crate::cli::folders::last_copies::before_stop;
use crate::cli::forwards::sessions;
use crate::cli::members::last_admin;

pub fn stop(flags: &Flags, args: StopArgs) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    sessions::confirm_stop(flags, args.yes)?;
    before_stop(&client);
    client.stop(&op::stop())?;
    print("stopped\n")
}

fn send_last_saves(flags: &Flags) {
    if let Ok(running) = daemon::find(flags) {
        before_stop(&Client::to(running));
    }
}

/// Stops the node, and keeps it from starting at boot.
pub fn down(flags: &Flags, args: StopArgs) -> Result<(), CliError> {
    let node = user_node(flags)?;
    sessions::confirm_stop(&node.flags, args.yes)?;
    let runner = Runner::of(&node)?;
    send_last_saves(&node.flags);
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
    let node = user_node(flags)?;
    sessions::confirm_stop(&node.flags, args.yes)?;
    last_admin::confirm_stored(&node, args.yes)?;
    let runner = Runner::of(&node)?;
    send_last_saves(&node.flags);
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

/// The node for a command that creates none: fails if there is no such node.
fn existing_node(flags: &Flags) -> Result<OwnNode, CliError> {
    let node = OwnNode::existing(flags)?;
    if node.exists() {
        return Ok(node);
    }
    let why = format!("{} does not exist", shown(&node.file));
    let remedy =
        format!("name a node with -c and -p; {KITH} stop ends a daemon that has no profile");
    Err(CliError::new(Exit::NoDaemon, "no node is set up", why, &remedy))
}

/// Like [`existing_node`], for a command that disables the service, which kith must have installed.
fn user_node(flags: &Flags) -> Result<OwnNode, CliError> {
    let node = existing_node(flags)?;
    let unit = match node.unit() {
        Some(name) => Some(SystemdUnit { name, of_user: false, restarts: None }),
        None => Runner::of(&node)?.foreign_unit(),
    };
    let Some(unit) = unit else { return Ok(node) };
    let what =
        if unit.of_user { "this node has its own unit" } else { "this node is a system service" };
    let remedy = format!("stop it with: {}", unit_command(&unit, "disable --now"));
    Err(CliError::usage(what, "this command manages only the services of kith up", &remedy))
}
