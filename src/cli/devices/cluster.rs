//! The commands `shout`, `tag` and `query`.

use kith_api::op;
use kith_api::query::{AskQuery, QueryResult, QueryState};
use kith_api::shapes::AskShout;
use kith_api::tags::{AskTags, OwnTags};
use kith_text::program::KITH;
use kith_text::{escape, first_few, quantity, tame};

use super::args::{QueryArgs, TagArgs, TagSelection};
use crate::cli::base::client::{Client, parse};
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::output::{once, print_note};
use crate::cli::base::terminal_style::print;
use crate::cli::base::words::indented;

/// Maximum width of an outcome.
const RESULT_COLUMNS_MAX: usize = 300;

pub fn shout(
    client: &Client,
    words: &[String],
    topic: Option<&str>,
    only: &TagSelection,
) -> Result<(), CliError> {
    let ask =
        AskShout { text: words.join(" "), topic: topic.map(Into::into), tags: only.tags.clone() };
    let told = client.call(&op::shout(&ask))?;
    if !only.tags.is_empty() {
        let tagged = client.call(&op::peers().with("tag", only.tags.join(",")))?.peers;
        if !tagged.iter().any(|peer| peer.is_online()) {
            print_note("warning: no other online device has these tags");
        }
    }
    let outlook = match (told.confirmed, only.tags.is_empty()) {
        (true, true) => "to be relayed to all devices",
        (true, false) => "to be relayed to any online devices that have these tags",
        (false, _) => "but no device has confirmed it, so it may be lost",
    };
    print(&format!("sent on {}, {outlook}\n", quantity(told.links as u64, "connection")))
}

pub fn tag(flags: &Flags, args: &TagArgs) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let ask = AskTags { set: args.pairs.clone(), remove: args.remove.clone(), reset: args.reset };
    if !ask.remove.is_empty() && !ask.reset {
        let OwnTags { tags } = client.call(&op::own_tags())?;
        for key in ask.remove.iter().filter(|key| !tags.contains_key(*key)) {
            print_note(&format!("warning: this device has no tag {key}"));
        }
    }
    let request = if ask == AskTags::default() { op::own_tags() } else { op::change_tags(&ask) };
    once(client.reply(&request), args.json, |OwnTags { tags }| {
        if tags.is_empty() {
            print_note("this device has no tags");
        }
        Ok(tags.iter().map(|(key, value)| format!("{key}={value}\n")).collect())
    })
}

pub fn query(flags: &Flags, args: &QueryArgs) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let ask = AskQuery {
        name: args.name.clone(),
        payload: args.payload.clone().unwrap_or_default(),
        tags: args.only.tags.clone(),
        to: args.to.clone(),
        online: args.online,
        timeout_ms: args.timeout,
    };
    let mut states = Vec::new();
    for event in client.stream(&op::query(&ask))? {
        let event = event.map_err(|error| incomplete(error.to_string()))?;
        if event.name == "whole" {
            return verdict(&states, args.online);
        }
        let result: QueryResult = parse(&event.data)?;
        match print(&if args.json { event.data + "\n" } else { lines(&result) }) {
            Err(error) if error.exit() != Exit::Done => return Err(error),
            // A closed pipe must neither cancel the query nor hide its failure.
            _ => states.push((result.name, result.state)),
        }
    }
    Err(incomplete("kith has stopped".into()))
}

fn incomplete(why: String) -> CliError {
    let remedy = "check the devices that are not listed; the query may have run there";
    CliError::new(Exit::NoDaemon, "the report is incomplete", why, remedy)
}

/// The output is indented, so that it cannot pose as the result of another device.
fn lines(result: &QueryResult) -> String {
    let outcome = tame(&result.result, RESULT_COLUMNS_MAX);
    let cut = if result.truncated { "; only the end of the output is shown" } else { "" };
    let device = format!("{} ({})", escape(&result.name), result.id.0.short());
    format!("{device}: {outcome}{cut}\n{}", indented(&result.output))
}

/// Succeeds only if there are devices, and all have succeeded.
fn verdict(states: &[(String, QueryState)], online_only: bool) -> Result<(), CliError> {
    if states.is_empty() {
        let remedy = format!("{KITH} devices lists the devices and their tags");
        let what = if online_only { "no online device matches" } else { "no device matches" };
        return Err(CliError::new(Exit::Failed, what, String::new(), &remedy));
    }
    let (names, failures): (Vec<_>, Vec<_>) =
        states.iter().filter(|(_, state)| *state != QueryState::Ok).cloned().unzip();
    if failures.is_empty() {
        return Ok(());
    }
    let timed_out =
        failures.iter().all(|state| matches!(state, QueryState::Silent | QueryState::Unreachable));
    let (exit, verb) =
        if timed_out { (Exit::TimedOut, "timed out") } else { (Exit::Failed, "failed") };
    let all = quantity(states.len() as u64, "device");
    let what = format!("the query {verb} on {} of {all}: {}", names.len(), first_few(&names));
    let remedy =
        if failures.contains(&QueryState::Offline) { "--online skips offline devices" } else { "" };
    Err(CliError::new(exit, what, String::new(), remedy))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exit_status_is_zero_only_if_devices_match_and_all_succeed() {
        use QueryState::*;
        for (states, expected) in [
            (&[Ok, Ok][..], None),
            (&[], Some(Exit::Failed)),
            (&[Ok, Silent, Unreachable], Some(Exit::TimedOut)),
            (&[Silent, Failed], Some(Exit::Failed)),
            (&[Ok, Offline], Some(Exit::Failed)),
            (&[Ok, TooOld], Some(Exit::Failed)),
            (&[Refused], Some(Exit::Failed)),
            (&[Interrupted], Some(Exit::Failed)),
        ] {
            let named = Vec::from_iter(states.iter().map(|state| ("nas".to_owned(), *state)));
            assert_eq!(
                verdict(&named, false).err().map(|error| error.exit()),
                expected,
                "{states:?}"
            );
        }
    }
}
