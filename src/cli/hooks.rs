//! The commands `events` and `hooks`.

pub mod args;

use std::io::Write;
use std::path::Path;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use kith_api::hooks::{AskHookTest, ConfiguredHook, HookTests, Hooks};
use kith_api::op;
use kith_api::shapes::Missed;
use kith_base::text::variant_name;
use kith_store::unix_ms;
use kith_text::program::KITH;
use kith_text::typed::folded;
use kith_text::{escape, tame};
use serde::Deserialize;

use self::args::{EventsArgs, HooksArgs};
use crate::cli::base::client::{Client, parse};
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::layout::{Cell, Color, Column, Table};
use crate::cli::base::output::print_note;
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::base::time_zone::local_zone;
use crate::cli::base::words::{ago, indented};

/// Maximum width of a summary or a problem.
const TEXT_COLUMNS_MAX: usize = 1000;
const COLUMNS: [Column; 4] = [
    Column::new("HOOK"),
    Column::new("EVENTS").cut(20),
    Column::new("RUNS"),
    Column::new("LAST RESULT").folded(),
];

/// The fields that every event has, including types that only a newer daemon knows.
#[derive(Deserialize)]
struct EventLine {
    event: String,
    at_ms: i64,
    summary: String,
}

pub fn events(flags: &Flags, args: &EventsArgs) -> Result<(), CliError> {
    follow(flags, args).map_err(|error| error.in_json(args.json))
}

fn follow(flags: &Flags, args: &EventsArgs) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let zone = local_zone();
    let mut printed = 0;
    for event in client.stream(&op::follow_hook_events())? {
        let event = event.map_err(|error| stream_ended(error.to_string()))?;
        if event.name == "missed" {
            let Missed { count } = parse(&event.data)?;
            writeln!(std::io::stderr(), "warning: missed {count} events; read the output faster")
                .map_err(|error| CliError::output(&error))?;
            continue;
        }
        if !args.events.is_empty()
            && !args.events.iter().any(|kind| variant_name(kind) == event.name)
        {
            continue;
        }
        let line = if args.json { event.data } else { event_line(&parse(&event.data)?, &zone) };
        print(&format!("{line}\n"))?;
        printed += 1;
        if args.count == Some(printed) {
            return Ok(());
        }
    }
    Err(stream_ended("kith has stopped".into()))
}

fn stream_ended(why: String) -> CliError {
    CliError::new(Exit::NoDaemon, "the event stream ended", why, &format!("run {KITH} status"))
}

fn event_line(event: &EventLine, zone: &TimeZone) -> String {
    let time = Timestamp::from_millisecond(event.at_ms).unwrap_or_default();
    let time = zone.to_datetime(time).strftime("%Y-%m-%d %H:%M:%S");
    format!("{time}  {:<16}  {}", escape(&event.event), tame(&event.summary, TEXT_COLUMNS_MAX))
}

pub fn hooks(flags: &Flags, args: &HooksArgs) -> Result<(), CliError> {
    let done = daemon::find(flags).map(Client::to).and_then(|client| match args.test() {
        Some((event, name)) => test(&client, &AskHookTest { event, name }, args.json),
        None => list(&client, args.json),
    });
    done.map_err(|error| error.in_json(args.json))
}

fn list(client: &Client, json: bool) -> Result<(), CliError> {
    let answer = client.reply(&op::list_hooks())?;
    if json {
        return print(&answer.pretty()?);
    }
    let Hooks { hooks } = answer.body()?;
    if hooks.is_empty() {
        return print(&format!("no hooks are loaded; {}\n", how_to_add()));
    }
    let mut table = Table::new(&COLUMNS, TerminalStyle::of_stdout());
    let mut problems = String::new();
    for hook in &hooks {
        table.row([
            escape(&hook.name).into(),
            triggers(hook).into(),
            Cell::number(hook.runs.to_string()),
            last_result(hook),
        ]);
        if let Some(problem) = &hook.problem {
            let line = format!("hook {} {problem}", hook.name);
            problems += &format!("\n{}\n", tame(&line, TEXT_COLUMNS_MAX));
            let failed = hook.last.as_ref().filter(|run| !run.ok);
            problems.extend(failed.map(|run| indented(&run.output)));
        }
    }
    print(&(table.lines() + &problems + &unmatched_filters(client, &hooks)?))?;
    warn_of_unknown_callers(&hooks);
    Ok(())
}

/// Warns of the names in `allow` that match nobody.
pub(super) fn warn_of_unknown_callers(hooks: &[ConfiguredHook]) {
    for hook in hooks {
        for name in &hook.unknown_names {
            print_note(&format!(
                "warning: hook {} allows {name}, which is not on the member list",
                hook.name
            ));
        }
    }
}

/// Warns of filters that name no current node or folder. A misspelt filter would never let its hook run.
fn unmatched_filters(client: &Client, hooks: &[ConfiguredHook]) -> Result<String, CliError> {
    let peers = client.call(&op::peers())?.peers;
    let folders = client.call(&op::folders())?;
    let is_node = |filter: &&String| {
        peers.iter().any(|peer| {
            let id = peer.id.map(|id| id.0.to_string()).unwrap_or_default();
            folded(&peer.label) == folded(filter) || id.starts_with(&filter.to_ascii_lowercase())
        })
    };
    let is_folder = |filter: &&String| {
        let names = folders.folders.iter().map(|folder| &folder.name);
        let mut names = names.chain(folders.offers.iter().map(|offer| &offer.name));
        names.any(|name| folded(name) == folded(filter))
            || folders.folders.iter().any(|folder| Path::new(&folder.path) == Path::new(filter))
    };
    let mut text = String::new();
    for hook in hooks {
        let nodes = hook.nodes.iter().filter(|node| !is_node(node)).map(|node| ("node", node));
        let dirs = hook.folders.iter().filter(|dir| !is_folder(dir)).map(|dir| ("folder", dir));
        for (kind, filter) in nodes.chain(dirs) {
            text += &format!(
                "warning: hook {} names an unknown {kind}: {}\n",
                escape(&hook.name),
                escape(filter)
            );
        }
    }
    Ok(text)
}

fn how_to_add() -> String {
    format!("add [[hooks]] to the configuration file, then run {KITH} reload")
}

/// The events of a hook, with its filters.
fn triggers(hook: &ConfiguredHook) -> String {
    let events: Vec<&str> = hook.events.iter().map(variant_name).collect();
    let filters = [&hook.nodes[..], &hook.folders, &hook.tags, &hook.topics, &hook.allow].concat();
    if filters.is_empty() {
        events.join(", ")
    } else {
        format!("{} ({})", events.join(", "), escape(&filters.join(", ")))
    }
}

fn last_result(hook: &ConfiguredHook) -> Cell {
    match &hook.last {
        _ if hook.running => {
            Cell::colored(&format!("running, {} queued", hook.queued), Color::Yellow)
        }
        Some(run) => {
            let result = if run.ok { "ok".to_owned() } else { escape(&run.result) };
            let text = format!("{result}, {} ago", ago(run.at_ms, unix_ms()));
            Cell::colored(&text, if run.ok { Color::Green } else { Color::Red })
        }
        None if hook.problem.is_some() => Cell::colored("disabled", Color::Red),
        None => Cell::colored("never run", Color::Grey),
    }
}

fn test(client: &Client, ask: &AskHookTest, json: bool) -> Result<(), CliError> {
    let answer = client.reply(&op::test_hooks(ask))?;
    let HookTests { tests } = answer.body()?;
    if ask.name.is_none() {
        let mut skipped = client.call(&op::list_hooks())?.hooks;
        skipped.retain(|hook| {
            ask.event.is_none_or(|event| hook.events.contains(&event))
                && tests.iter().all(|test| test.name != hook.name)
        });
        for ConfiguredHook { name, .. } in &skipped {
            print_note(&format!("skipped {name}: a hook on query or broadcast needs --name"));
        }
        if tests.is_empty() && !skipped.is_empty() {
            let remedy = format!("run {KITH} hooks test --name NAME");
            return Err(CliError::new(Exit::Failed, "nothing to test", String::new(), &remedy));
        }
    }
    if tests.is_empty() {
        let event = ask.event.map(|event| format!(" for {event}")).unwrap_or_default();
        let name = ask.name.as_ref().map(|name| format!(" named {name}")).unwrap_or_default();
        let why = format!("no hook{name}{event} is loaded");
        return Err(CliError::new(Exit::Failed, "nothing to test", why, &how_to_add()));
    }
    if json {
        print(&answer.pretty()?)?;
    } else {
        for test in &tests {
            let run = &test.run;
            let result = tame(&run.result, TEXT_COLUMNS_MAX);
            let head = format!("{} on {}: {result}", escape(&test.name), run.event);
            print(&format!("{head} ({} ms)\n{}", run.duration_ms, indented(&run.output)))?;
        }
    }
    if tests.iter().all(|test| test.run.ok) { Ok(()) } else { Err(CliError::silent(Exit::Failed)) }
}
