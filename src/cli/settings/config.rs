//! `config get`, `config set` and `config unset`.

use kith_api::op;
use kith_settings::edit::{self, EditError};
use kith_settings::{Loaded, load};
use kith_store::members;
use kith_text::program::KITH;
use kith_text::{escape, escape_to};
use toml::Value;

use super::args::ConfigCommand;
use super::listening;
use crate::cli::base::config_file::{self, Draft};
use crate::cli::base::daemon;
use crate::cli::base::error::CliError;
use crate::cli::base::flags::Flags;
use crate::cli::base::output::print_note;
use crate::cli::base::own_node::{self, OwnNode};
use crate::cli::base::terminal_style::print;

/// Maximum width of a value or a path, in columns.
const COLUMNS_MAX: usize = 1 << 20;

pub fn config(flags: &Flags, command: &ConfigCommand) -> Result<(), CliError> {
    let node = OwnNode::existing(flags)?;
    match command {
        ConfigCommand::Get { key } => get(&node, key),
        ConfigCommand::Set { key, value } => set(&node, key, value),
        ConfigCommand::Unset { key } => unset(&node, key),
    }
}

fn get(node: &OwnNode, key: &str) -> Result<(), CliError> {
    let key = edit::full_key(key).map_err(|error| invalid(&error))?;
    let loaded = load(&node.flags.sources()).map_err(|problems| CliError::settings(&problems))?;
    print(&format!("{}\n", shown(&loaded, key)))
}

fn set(node: &OwnNode, key: &str, value: &str) -> Result<(), CliError> {
    let value = edit::parse_value(key, value).map_err(|error| invalid(&error))?;
    let key = edit::full_key(key).map_err(|error| invalid(&error))?;
    let mut draft = Draft::open(node)?;
    draft.set(key, &value)?;
    let Some(loaded) = draft.save()? else { return Ok(()) };
    let origin = loaded.origin(key).unwrap_or_default();
    let file = node.file.display().to_string();
    if origin.starts_with(&format!("{file}:")) {
        print(&format!(
            "set {key} = {} in {}\n",
            shown(&loaded, key),
            escape_to(&file, COLUMNS_MAX)
        ))?;
    } else {
        print(&format!("set {key} in {}\n", escape_to(&file, COLUMNS_MAX)))?;
        warn_of_override(&loaded, key);
    }
    for warning in loaded.warnings.iter().filter(|warning| warning.starts_with(&format!("{key} ")))
    {
        print_note(&format!("warning: {warning}"));
    }
    if key == "label" && loaded.state_dir.as_deref().is_some_and(members::exists) {
        print_note(&format!(
            "warning: the member list names this node; to change that name, run {KITH} rename NAME"
        ));
    }
    listening::warn_of_listen_address(&node.flags);
    apply(node)
}

fn unset(node: &OwnNode, key: &str) -> Result<(), CliError> {
    let known = edit::full_key(key);
    let name = known.clone().unwrap_or(key.trim());
    let mut draft = Draft::open(node)?;
    if !draft.unset(name)? {
        let key = known.map_err(|error| invalid(&error))?;
        return print(&format!("{key} is not set in {}\n", config_file::shown(&node.file)));
    }
    let Some(loaded) = draft.save()? else { return Ok(()) };
    print(&format!("removed {} from {}\n", escape(name), config_file::shown(&node.file)))?;
    if loaded.is_chosen(name) {
        warn_of_override(&loaded, name);
    }
    apply(node)
}

fn warn_of_override(loaded: &Loaded, key: &str) {
    let origin = loaded.origin(key).unwrap_or_default();
    let remedy = match key {
        _ if !loaded.is_chosen(key) => String::new(),
        "tags" => format!("; run {KITH} tag --reset"),
        _ => "; reset the setting in the web UI".into(),
    };
    print_note(&format!("warning: {key} is overridden by {origin}{remedy}"));
}

/// The effective value, without quotes. Secrets are redacted.
fn shown(loaded: &Loaded, key: &str) -> String {
    let line = loaded.describe(false).into_iter().find(|line| line.key == key);
    let text = match line.map(|line| line.value) {
        Some(Value::String(text)) => text,
        other => other.map(|value| value.to_string()).unwrap_or_default(),
    };
    escape_to(&text, COLUMNS_MAX)
}

/// Makes a running daemon reload its configuration.
fn apply(node: &OwnNode) -> Result<(), CliError> {
    let Some(client) = daemon::answering(&node.flags) else { return Ok(()) };
    let done = client.call(&op::reload())?;
    if done.needs_restart.is_empty() {
        return print("configuration reloaded\n");
    }
    let restart = match node.environment.is_some() || own_node::is_set_up(&node.flags) {
        true => format!("{KITH} restart"),
        false => format!("{KITH} stop, then start it again"),
    };
    print(&format!("restart to apply {}: {restart}\n", done.needs_restart.join(", ")))
}

fn invalid(error: &EditError) -> CliError {
    CliError::usage(
        "invalid setting",
        &error.to_string(),
        &format!("{KITH} config lists all settings"),
    )
}
