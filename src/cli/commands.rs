//! The verbs that change something. Each prints the result.

use kith_actors::messages::Reloaded;
use kith_api::op;
use kith_api::operation::Request;
use kith_api::requests::{AskConnect, AskFile, AskShout, AskWho, Steered};
use kith_settings::OverriddenSetting;
use kith_text::program::KITH;
use kith_text::typed::name_part;
use kith_text::{escape, escape_to};

use super::args::Verb;
use super::client::Client;
use super::error::CliError;
use super::terminal_style::print;

/// Maximum width of a list of keys, or of the origin of a setting, in columns.
const COLUMNS_MAX: usize = 4000;

/// Performs the verb and prints the result. Ignores the verbs of other modules.
pub fn run(client: &Client, verb: &Verb) -> Result<(), CliError> {
    let done = match verb {
        Verb::Connect { addr } => {
            let made = client.call(&op::connect(&AskConnect { addr: addr.clone() }))?;
            format!("connected to {} at {}", made.id.0.short(), made.addr)
        }
        Verb::Disconnect { who } => change_node(client, op::disconnect, who, "disconnected")?,
        Verb::Pin { who } => change_node(client, op::pin, who, "pinned")?,
        Verb::Unpin { who } => change_node(client, op::unpin, who, "unpinned")?,
        Verb::Ban { who } => {
            format!("{}\n{}", change_node(client, op::ban, who, "banned")?, ban_is_local())
        }
        Verb::Unban { who } => change_node(client, op::unban, who, "unbanned")?,
        Verb::Shout { text, topic, only } => {
            let ask =
                AskShout { text: text.join(" "), topic: topic.clone(), tags: only.tags.clone() };
            let told = client.call(&op::shout(&ask))?;
            let plural = if told.links == 1 { "connection" } else { "connections" };
            let outlook = if told.confirmed {
                "to be relayed to all devices"
            } else {
                "but no device has confirmed it, so it may be lost"
            };
            format!("sent on {} {plural}, {outlook}", told.links)
        }
        Verb::Transfers { stop: Some(transfer), .. } => {
            let done = client.call(&op::stop_transfer(transfer))?;
            format!("stopped transfer {}; downloaded data is kept", done.transfer)
        }
        Verb::Forget { file } => {
            let done = client.call(&op::forget(&AskFile { file: file.clone(), delete: false }))?;
            format!("forgot {} ({})", escape(&done.name), done.file_id.0.short())
        }
        Verb::Reload => {
            let done = client.call(&op::reload())?;
            if done.applied.iter().any(|key| key == "hooks") {
                super::hooks::warn_of_unknown_callers(&client.call(&op::list_hooks())?.hooks);
            }
            reload(&done)
        }
        Verb::Mute(args) => super::health::mute(client, &args.problem, true, args.seconds)?,
        Verb::Unmute { problem } => super::health::mute(client, problem, false, None)?,
        Verb::Status(_)
        | Verb::Peers { .. }
        | Verb::Top
        | Verb::Up(_)
        | Verb::Down(_)
        | Verb::Stop(_)
        | Verb::Restart { .. }
        | Verb::Trial(_)
        | Verb::Relaunch(_)
        | Verb::Logs(_)
        | Verb::Uninstall(_)
        | Verb::Serve { .. }
        | Verb::Msg(_)
        | Verb::Inbox(_)
        | Verb::Graph { .. }
        | Verb::Path { .. }
        | Verb::Ping { .. }
        | Verb::Why { .. }
        | Verb::Share { .. }
        | Verb::Get { .. }
        | Verb::Transfers { stop: None, .. }
        | Verb::Pieces { .. }
        | Verb::Push(_)
        | Verb::Send(_)
        | Verb::Pull(_)
        | Verb::Letters(_)
        | Verb::Relays { .. }
        | Verb::Open(_)
        | Verb::Events(_)
        | Verb::Hooks(_)
        | Verb::Tag(_)
        | Verb::Query(_)
        | Verb::Receive(_)
        | Verb::Invite(_)
        | Verb::Members(_)
        | Verb::Remove(_)
        | Verb::Rename(_)
        | Verb::Join(_)
        | Verb::Check { .. }
        | Verb::Config { .. }
        | Verb::Init { .. }
        | Verb::Completions { .. }
        | Verb::Man
        | Verb::Version
        | Verb::Ssh { .. }
        | Verb::Leave(_)
        | Verb::Forward(_)
        | Verb::Sync(_)
        | Verb::Backup(_)
        | Verb::Restore(_)
        | Verb::Offer(_)
        | Verb::Forwards { .. }
        | Verb::Folder { .. }
        | Verb::Folders { .. }
        | Verb::Doctor(_) => return Ok(()),
    };
    print(&format!("{done}\n"))
}

/// What a ban does not do.
fn ban_is_local() -> String {
    format!(
        "This ban applies only to this device. Other members still let the banned device in, and pass on folder changes to and from it.\n\
         To remove it everywhere, run {KITH} remove WHO (this needs a member list: {KITH} members enable)."
    )
}

fn change_node(
    client: &Client,
    op: fn(&AskWho) -> Request<Steered>,
    who: &str,
    done: &str,
) -> Result<String, CliError> {
    let steered = client.call(&op(&AskWho { who: who.into() }))?;
    Ok(match steered.id {
        Some(id) => format!("{done} {} ({})", escape(name_part(who)), id.0.short()),
        None => format!("{done} the name {}", escape(who)),
    })
}

fn reload(done: &Reloaded) -> String {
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
