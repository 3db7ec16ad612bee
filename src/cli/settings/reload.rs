//! `reload`, and the settings of the running daemon.

use kith_actors::messages::Reloaded;
use kith_api::op;
use kith_api::shapes::Config;
use kith_settings::OverriddenSetting;
use kith_text::escape_to;
use kith_text::program::KITH;

use super::offline;
use crate::cli::base::client::Client;
use crate::cli::base::error::CliError;
use crate::cli::base::output::once;
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::hooks;

/// Maximum width of a list of keys, or of the origin of a setting, in columns.
const COLUMNS_MAX: usize = 4000;

/// `config --running`
pub fn running(
    client: &Client,
    json: bool,
    origin: bool,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let reply = client.reply(&op::config().with("origin", origin));
    once(reply, json, |config: Config| Ok(offline::table(&config, style)))
}

pub fn reload(client: &Client) -> Result<(), CliError> {
    let done = client.call(&op::reload())?;
    if done.applied.iter().any(|key| key == "hooks") {
        hooks::warn_of_unknown_callers(&client.call(&op::list_hooks())?.hooks);
    }
    print(&format!("{}\n", outcome(&done)))
}

fn outcome(done: &Reloaded) -> String {
    let list = |word: &str, keys: &[String]| match keys {
        [] => String::new(),
        keys => format!("\n{word}: {}", escape_to(&keys.join(", "), COLUMNS_MAX)),
    };
    let applied = list("applied", &done.applied);
    let waiting = list("needs a restart", &done.needs_restart);
    let overridden = overridden(&done.overridden);
    if applied.is_empty() && waiting.is_empty() {
        return format!("configuration reloaded: nothing changed{overridden}");
    }
    format!("configuration reloaded{applied}{waiting}{overridden}")
}

/// A line for each setting that the web UI overrides, and one that says how to drop an override.
fn overridden(settings: &[OverriddenSetting]) -> String {
    let line = |OverriddenSetting { key, ignored, by }: &OverriddenSetting| {
        let line = if key == "tags" {
            format!("{key} (from {ignored}) has no effect until you run {KITH} tag --reset")
        } else {
            format!("{key} (from {ignored}) has no effect: the web UI has set it in {by}")
        };
        format!("\noverridden: {}", escape_to(&line, COLUMNS_MAX))
    };
    let remedy = format!(
        "\nTo drop an override, reset the setting in the web UI, or delete its line in settings.toml and run {KITH} reload."
    );
    let is_from_web_ui = settings.iter().any(|setting| setting.key != "tags");
    settings.iter().map(line).chain(is_from_web_ui.then_some(remedy)).collect()
}
