//! The configuration that `up` writes.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use kith_actors::messages::SettingRow;
use kith_api::op;
use kith_members::ListSetting;
use kith_net::listening::bind;
use kith_settings::edit::is_transient;
use kith_settings::{Loaded, Sources, load};
use kith_store::book_db::BOOK_FILE;
use kith_store::random_secret;
use kith_store::state_dir::{Durability, StateDir};
use kith_text::program::KITH;

use super::runner::Runner;
use crate::cli::base::client::Client;
use crate::cli::base::config_file::{Draft, shown};
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::own_node::OwnNode;
use crate::cli::base::terminal_style::print;

/// Exists in the state directory from the creation of a network until it has its member list, so that an interrupted
/// `up` can finish. A network that was set up in another way never gets a list unasked: it would lock out its nodes.
const UNFINISHED: &str = "setup-unfinished";
const PORT: &str = "network.controller.listen.port";
/// Number of ports that a new node tries.
const PORTS_TRIED: usize = 100;

/// Saves settings from flags in the profile, because the service is started without them. Returns the node without
/// those flags.
///
/// `KITH__` variables are saved in a new profile. They never change an existing one, since they may be left over in a
/// shell.
pub fn save_transient(node: OwnNode) -> Result<OwnNode, CliError> {
    let Flags { config, profile, .. } = node.flags.clone();
    let plain = OwnNode::of(&Flags { config, profile, ..Flags::default() })?;
    let mut sources = plain.flags.sources();
    sources.env.retain(|(name, _)| !name.to_lowercase().contains("kith__"));
    let stored = checked(&sources)?;
    let transient = checked(&node.flags.sources())?.transient(&stored);
    if transient.is_empty() {
        return Ok(plain);
    }
    if plain.file.exists()
        && let Some(variable) = transient.iter().find(|setting| !setting.origin.starts_with('-'))
    {
        let why = format!(
            "{} differs from {}, and a service does not see it",
            variable.origin,
            shown(&plain.file)
        );
        let remedy = format!("unset it, or save it: {KITH} config set {} VALUE", variable.key);
        return Err(CliError::usage("cannot start with this environment", &why, &remedy));
    }
    let mut draft = Draft::open(&plain)?;
    for setting in &transient {
        draft.set(setting.key, &setting.value)?;
    }
    draft.save()?;
    let keys: Vec<&str> = transient.iter().map(|setting| setting.key).collect();
    print(&format!("saved {} in {}\n", keys.join(", "), shown(&plain.file)))?;
    Ok(plain)
}

/// Fails if the node is running with a flag or variable that its profile lacks. A restart would drop that setting,
/// which may be the network's secret.
pub fn check_running(node: &OwnNode) -> Result<(), CliError> {
    let Some(client) = daemon::answering(&node.flags) else { return Ok(()) };
    if Runner::of(node)?.foreign_unit().is_some() {
        // Its restart keeps the arguments and the environment.
        return Ok(());
    }
    let stored = node.settings()?;
    let running = client.call(&op::config().with("origin", true))?.settings;
    let lost = running.iter().find(|setting| {
        setting.origin.as_deref().is_some_and(is_transient)
            && setting.key != "state.dir"
            && stored.origin(&setting.key) == Some("default")
    });
    let Some(SettingRow { key, origin, .. }) = lost else { return Ok(()) };
    let why = format!(
        "the running daemon has {key} from {}, not from its profile",
        origin.as_deref().unwrap_or_default()
    );
    let remedy = format!(
        "save it with {KITH} config set {key} VALUE, or drop it with {KITH} stop; then run {KITH} up"
    );
    Err(CliError::usage("a restart would lose a setting", &why, &remedy))
}

/// Gives the user's node a network of its own, unless it has run before or its configuration names a network.
pub fn create_network_if_new(node: &OwnNode) -> Result<(), CliError> {
    let loaded = node.settings()?;
    let dir = state_dir(&loaded)?;
    let is_new = node.flags.config.is_none()
        && loaded.settings.network.secret.is_empty()
        && is_unjoined(&loaded)
        && !dir.join(BOOK_FILE).exists();
    if !is_new {
        return Ok(());
    }
    let state = StateDir::open(dir).map_err(|error| failed(&error))?;
    state
        .write_atomic(UNFINISHED, b"", 0o600, Durability::Synced)
        .map_err(|error| failed(&error))?;
    let secret = random_secret().map_err(|error| failed(&error))?;
    let mut draft = Draft::open(node)?;
    draft.set("network.secret", &HEXLOWER.encode(&secret).into())?;
    draft.save().map(drop)
}

/// Saves another port for a new node if the default one is in use. The daemon would also move on to a free port, but
/// two nodes of one machine could then swap ports at boot.
pub fn choose_port(node: &OwnNode) -> Result<(), CliError> {
    let loaded = node.settings()?;
    if loaded.origin(PORT) != Some("default") || state_dir(&loaded)?.join(BOOK_FILE).exists() {
        return Ok(());
    }
    let default = loaded.settings.network.controller.listen.port;
    let is_free = |port: &u16| bind((Ipv4Addr::UNSPECIFIED, *port).into()).is_ok();
    let Some(port) =
        (default..=u16::MAX).take(PORTS_TRIED).find(is_free).filter(|port| *port != default)
    else {
        return Ok(());
    };
    let mut draft = Draft::open(node)?;
    draft.set(PORT, &i64::from(port).into())?;
    draft.save()?;
    print(&format!("port {default} is in use, so this device uses {port}\n"))
}

/// Gives a newly created network its member list. Returns whether it did.
pub fn finish_network(node: &OwnNode, client: &Client) -> Result<bool, CliError> {
    let loaded = node.settings()?;
    let marker: PathBuf = state_dir(&loaded)?.join(UNFINISHED);
    if !marker.exists() {
        return Ok(false);
    }
    let enables = is_unjoined(&loaded) && client.call(&op::list_members())?.list.is_none();
    if enables {
        client.reply(&op::enable_members())?;
    }
    kith_os::unless_gone(fs::remove_file(&marker)).map_err(|error| failed(&error))?;
    Ok(enables)
}

fn is_unjoined(loaded: &Loaded) -> bool {
    loaded.targets.is_empty() && loaded.settings.network.member_list == ListSetting::Stored
}

/// The state directory, which a node needs to survive a restart.
pub fn state_dir(loaded: &Loaded) -> Result<&Path, CliError> {
    loaded.state_dir.as_deref().ok_or_else(|| {
        CliError::usage(
            "this device has no state directory",
            "HOME is not set",
            "set HOME or state.dir",
        )
    })
}

fn checked(sources: &Sources) -> Result<Loaded, CliError> {
    load(sources).map_err(|problems| CliError::settings(&problems))
}

fn failed(why: &dyn std::fmt::Display) -> CliError {
    CliError::new(Exit::Failed, "cannot create the network", why.to_string(), "")
}
