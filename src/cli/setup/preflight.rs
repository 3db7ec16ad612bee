//! Checks that a daemon could start with the current settings, while the old one still runs.

use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};

use kith_api::op;
use kith_os::program::is_named;
use kith_settings::Loaded;
use kith_store::identity::Identity;
use kith_store::log_file::{LogFile, Streams};
use kith_store::state_dir::StateDir;
use kith_text::program::KITH;

use super::{runner, system};
use crate::cli::base::config_file::shown;
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::own_node::OwnNode;
use crate::cli::settings::listening::{check_address, check_listener};

/// Fails if the node is running, and could not start again.
pub fn check(node: &OwnNode) -> Result<(), CliError> {
    let loaded = node.settings()?;
    if node.environment.is_some() {
        return system::check(node);
    }
    if runner::Runner::of(node).is_ok_and(|runner| runner.foreign_unit().is_some()) {
        // That daemon may have another user, and checks the rest itself.
        return Ok(());
    }
    let Ok(running) = daemon::find(&node.flags) else { return Ok(()) };
    let Some(client) = daemon::answering(&node.flags) else { return Ok(()) };
    let listening = client.call(&op::status())?.listen;
    check_settings(&loaded, &listening, running.addr)?;
    let Some(dir) = &loaded.state_dir else { return Ok(()) };
    check_new_state(dir, running.dir.as_deref())?;
    LogFile::open(dir, Streams::Shared).map(drop).map_err(|error| unusable_state(dir, &error))
}

/// Fails if the addresses or the key are unusable. The old daemon gives up `listening` and `control`.
pub fn check_settings(
    loaded: &Loaded,
    listening: &[SocketAddr],
    control: SocketAddr,
) -> Result<(), CliError> {
    // The daemon moves on from a default port that is in use.
    let is_default = loaded.origin("network.controller.listen.port") == Some("default");
    let port = if is_default { 0 } else { loaded.settings.network.controller.listen.port };
    check_listener(loaded, port, listening).map_err(unusable)?;
    check_address(loaded.settings.control.listen, &[control]).map_err(unusable)?;
    check_key(loaded)
}

/// Fails if the program of a service is gone, or is a kith that cannot run or rejects the settings.
pub fn check_program(program: &Path, flags: &Flags) -> Result<(), CliError> {
    let remedy = format!("install it again, or use this program instead: {KITH} up");
    let failed = |why: &dyn std::fmt::Display| {
        refused(format!("cannot run {}: {why}", shown(program)), &remedy)
    };
    if !is_named(program.as_os_str(), "kith") {
        return program.metadata().map(drop).map_err(|error| failed(&error));
    }
    let mut command = Command::new(program);
    command.args(flags.words()).arg("check").stdin(Stdio::null());
    let output = command.output().map_err(|error| failed(&error))?;
    if output.status.success() {
        return Ok(());
    }
    Err(failed(&format!("{}; {}", output.status, String::from_utf8_lossy(&output.stderr).trim())))
}

fn check_key(loaded: &Loaded) -> Result<(), CliError> {
    let network = &loaded.settings.network;
    if network.key.is_empty() {
        return Ok(());
    }
    let cert = (!network.cert.is_empty()).then_some(network.cert.as_path());
    let identity = Identity::from_pem(&network.key, cert).map(drop);
    identity.map_err(|error| unusable(format!("cannot load the key of this device: {error}")))
}

/// Fails if the state directory is another one than `in_use`, and cannot be used.
pub fn check_new_state(dir: &Path, in_use: Option<&Path>) -> Result<(), CliError> {
    let real = |dir: &Path| kith_os::canonical(dir).ok();
    if real(dir) != in_use.and_then(real) || !dir.exists() {
        StateDir::open(dir).map_err(|error| unusable_state(dir, &error))?;
    }
    Ok(())
}

fn unusable_state(dir: &Path, why: &dyn std::fmt::Display) -> CliError {
    unusable(format!("cannot use {}: {why}", shown(dir)))
}

pub fn unusable(why: String) -> CliError {
    let remedy = format!("fix the cause, for example with {KITH} config set KEY VALUE");
    refused(why, &remedy)
}

pub fn refused(why: String, remedy: &str) -> CliError {
    CliError::new(Exit::Failed, "kith keeps running, because it could not start again", why, remedy)
}
