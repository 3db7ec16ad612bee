//! A file for bug reports: the checks of the doctor, status, settings and the last log lines, as one
//! readable JSON object.
//!
//! The file must not contain secrets or private data: no keys, tokens, letters or file names. The fields of transfers
//! are listed explicitly. In addition, every text is searched for known secrets before it is written.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use kith_actors::policy::setting_rows;
use kith_api::health::Problem;
use kith_api::op;
use kith_api::operation::Request;
use kith_api::shapes::{SCHEMA, Shaped};
use kith_os::inspect::{content, kernel_version, system_name};
use kith_os::places::HOME_VARIABLE;
use kith_settings::load;
use kith_text::escape_to;
use serde_json::{Map, Value, json};

use super::checks;
use super::facts::{DaemonAnswer, Facts};
use crate::cli::base::client::stream::Event;
use crate::cli::base::client::{Client, parse};
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;

/// Written in place of removed text.
const REMOVED: &str = "(removed)";
/// The fields of a transfer that say nothing about its file except the size.
const OF_TRANSFER: [&str; 18] = [
    "transfer",
    "kind",
    "phase",
    "bytes",
    "bytes_done",
    "bytes_received",
    "pieces",
    "pieces_done",
    "bytes_per_second",
    "eta_s",
    "bottleneck",
    "unheld",
    "sources",
    "seconds",
    "verified",
    "since_ms",
    "pieces_held",
    "served",
];
/// The fields that name files, included with `--with-names`.
const NAMES: [&str; 5] = ["name", "path", "problem", "left_out", "file_id"];
/// Minimum length of a secret or name that is searched for. Shorter texts would match everywhere.
const SOUGHT_BYTES_MIN: usize = 4;
/// Timeout for the last log lines.
const LOG_WAIT: Duration = Duration::from_secs(2);
const LOG_LINES_MAX: usize = 256;

/// The daemon's answer, or null. A request that fails is added to `silent`.
fn ask<T>(client: Option<&Client>, request: &Request<T>, silent: &mut Vec<String>) -> Value {
    let Some(client) = client else { return Value::Null };
    client.reply(request).and_then(|reply| parse(&reply.text)).unwrap_or_else(|_| {
        silent.push(request.target.trim_start_matches("/api/v1/").to_owned());
        Value::Null
    })
}

pub fn contents(flags: &Flags, facts: &Facts, client: Option<&Client>, with_names: bool) -> Value {
    let facts = &if with_names { facts.clone() } else { without_names(facts.clone()) };
    let mut silent = Vec::new();
    let transfers = ask(client, &op::transfers(), &mut silent);
    let pieces = ask(client, &op::pieces(), &mut silent);
    let status = match &facts.daemon {
        DaemonAnswer::Answers(answers) => json!(Shaped::new(&answers.status)),
        DaemonAnswer::Silent { .. } => Value::Null,
    };
    let peers = ask(client, &op::peers(), &mut silent);
    let graph = ask(client, &op::graph(), &mut silent);
    let config = match client {
        Some(_) => ask(client, &op::config().with("origin", true), &mut silent),
        None => load(&flags.sources())
            .ok()
            .map_or(Value::Null, |l| json!({"settings": setting_rows(&l)})),
    };
    let mut contents = json!({
        "schema": SCHEMA,
        "about": about(with_names),
        "made_ms": facts.now_ms,
        "program": facts.program,
        "doctor": checks::all(facts),
        "status": status,
        "peers": peers["peers"],
        "graph": graph,
        "transfers": of_files(&transfers["transfers"], with_names),
        "pieces": of_files(&pieces["pieces"], with_names),
        "config": config["settings"],
        // Lists the parts that are missing because the daemon gave no valid answer.
        "not_answered": silent,
        "system": system(facts),
        "log": client.map_or(Value::Null, |client| log(client, with_names)),
    });
    let mut sought = secrets(flags, facts);
    if !with_names {
        sought.extend(names(&transfers["transfers"]).chain(names(&pieces["pieces"])));
    }
    // Longer texts are replaced first, since one text may contain another.
    sought.retain(|text| text.len() >= SOUGHT_BYTES_MIN);
    sought.sort_by_key(|text| std::cmp::Reverse(text.len()));
    scrub(&mut contents, &sought);
    contents
}

/// The facts without any name of a folder, or from one.
fn without_names(mut facts: Facts) -> Facts {
    if let DaemonAnswer::Answers(answers) = &mut facts.daemon {
        answers.folders.iter_mut().for_each(|folder| folder.name = REMOVED.into());
        let status = &mut answers.status;
        status.problem_list = status.problem_list.iter().map(Problem::anonymous).collect();
        let counted = status.problem_list.iter().filter(|problem| problem.counts());
        status.problems = counted.map(|problem| problem.line.clone()).collect();
    }
    facts
}

/// Describes the content to readers of the file.
fn about(with_names: bool) -> String {
    let names = if with_names { "" } else { ", no file names" };
    format!(
        "created by kith doctor: checks, status, peers, graph, transfers, settings with their origin, system \
         information and the last log lines; no keys, tokens, secrets or messages{names}"
    )
}

/// Describes the content to the user who creates the file.
pub fn description(file: &Path, with_names: bool) -> String {
    let files = match with_names {
        true => "it includes file names and paths (--with-names)",
        false => "for files, only sizes and rates (--with-names adds their names)",
    };
    format!(
        "wrote {}: these checks, status, devices, graph, transfers, settings, system information and the last \
         log lines\n  it contains the names, ids and addresses of the devices; {files}\n  it contains no keys, \
         tokens, secrets or messages; review it before you send it\n",
        escape_to(&file.display().to_string(), 200)
    )
}

/// Creates the file, readable for its owner only. Fails if it exists.
pub fn write(file: &Path, contents: &Value) -> Result<(), CliError> {
    let text = format!("{contents:#}\n");
    let made = kith_os::private::create_new(file);
    made.and_then(|mut made| made.write_all(text.as_bytes())).map_err(|error| {
        let why = format!("{}: {error}", file.display());
        CliError::new(
            Exit::Failed,
            "cannot write the bundle",
            why,
            "choose a file that does not exist yet",
        )
    })
}

/// Removes the fields that name files, unless `with_names` is set.
fn of_files(rows: &Value, with_names: bool) -> Vec<Value> {
    let keep = |key: &str| OF_TRANSFER.contains(&key) || with_names && NAMES.contains(&key);
    let reduced = |row: &Value| {
        let fields = row.as_object().into_iter().flatten().filter(|(key, _)| keep(key));
        Value::Object(
            fields.map(|(key, value)| (key.clone(), value.clone())).collect::<Map<_, _>>(),
        )
    };
    rows.as_array().into_iter().flatten().map(reduced).collect()
}

/// All texts that identify a file: names, paths and their parts, and tickets.
fn names(rows: &Value) -> impl Iterator<Item = String> {
    let texts = ["name", "path", "ticket", "file_id"];
    let rows = rows.as_array().into_iter().flatten();
    let found = rows.flat_map(move |row| texts.map(|key| row[key].as_str().unwrap_or_default()));
    let found: Vec<String> = found.map(str::to_owned).collect();
    let last = |path: &String| path.rsplit('/').next().unwrap_or_default().to_owned();
    let parts: Vec<String> = found.iter().map(last).collect();
    found.into_iter().chain(parts)
}

/// All secrets of this node that can be read. They are removed from the bundle.
fn secrets(flags: &Flags, facts: &Facts) -> Vec<String> {
    let mut found = Vec::new();
    let sources = flags.sources();
    if let Ok(loaded) = load(&sources) {
        found.push(loaded.settings.network.secret.expose().to_owned());
        let proxy = loaded.settings.network.proxy.get();
        found.extend(proxy.and_then(|proxy| Some(proxy.credentials.as_ref()?.password.clone())));
    }
    // Secrets in the environment and in flags can be read even if the settings have errors.
    let env = sources.env.into_iter().filter(|(name, _)| name.to_lowercase().ends_with("secret"));
    found.extend(env.map(|(_, secret)| secret.to_string_lossy().into_owned()));
    let set = |set: &String| {
        Some(set.split_once('=')?)
            .filter(|(key, _)| key.contains("secret"))
            .map(|(_, s)| s.trim_matches('"').to_owned())
    };
    found.extend(sources.sets.iter().filter_map(set));
    found.extend(flags.token.clone());
    found.extend(std::env::var("KITH_TOKEN"));
    if let Some(state) = &facts.state {
        found.extend(content(state.dir.join("control.token")).map(|token| token.trim().to_owned()));
        let key = state.key.as_ref().and_then(|(path, _)| content(path)).unwrap_or_default();
        found.extend(key.lines().filter(|line| !line.starts_with("-----")).map(str::to_owned));
    }
    found
}

fn system(facts: &Facts) -> Value {
    let machine = &facts.machine;
    json!({
        "os": system_name(),
        "kernel": kernel_version(),
        "architecture": std::env::consts::ARCH,
        "processors": std::thread::available_parallelism().map_or(0, usize::from),
        "memory_bytes": machine.memory,
        "memory_limit_bytes": machine.memory_limit,
        "open_files_soft_hard": machine.files,
        "open_files": machine.files_open,
        "ipv6": machine.ipv6,
        "unit": machine.unit.as_ref().map(|unit| unit.name.clone()),
    })
}

/// The modules whose log lines name no files. A module that is not listed is left out.
const WITHOUT_FILES: [&str; 20] = [
    "actors::connection",
    "actors::core_actor",
    "actors::discovery",
    "actors::disk",
    "actors::forwarder",
    "actors::heartbeat",
    "actors::hooks",
    "actors::listener",
    "actors::members",
    "actors::notices",
    "actors::peer_registry",
    "actors::port_mapper",
    "actors::send",
    "actors::signals",
    "actors::supervisor",
    "actors::topology",
    "api::control",
    "daemon",
    "net",
    "store::book_db",
];

/// The last lines of the daemon's log, which every event stream sends at its start. Leaves out the texts of pings and
/// shouts. Lines about files are included only if `with_names` is set.
fn log(client: &Client, with_names: bool) -> Value {
    let said = |text: &str| text.starts_with("shout from ") || text.starts_with("ping from ");
    let of_files = |target: &str| {
        let module = target.strip_prefix("kith::").unwrap_or_default();
        target != "kith" && !WITHOUT_FILES.iter().any(|known| module.starts_with(known))
    };
    let line = |event: Event| {
        let data: Value = serde_json::from_str(&event.data).ok().filter(|_| event.name == "log")?;
        let text = data["text"].as_str().filter(|text| !said(text))?;
        if !with_names && data["target"].as_str().is_none_or(of_files) {
            return None;
        }
        Some(
            json!({"at_ms": data["at_ms"], "level": data["level"], "target": data["target"], "text": text}),
        )
    };
    let mut lines: Vec<Value> =
        client.first_events(LOG_WAIT).into_iter().filter_map(line).collect();
    if lines.is_empty() {
        return "this daemon does not provide its log; see its standard error".into();
    }
    lines.drain(..lines.len().saturating_sub(LOG_LINES_MAX));
    lines.into()
}

/// Removes the secrets and the path of the home directory from all texts.
fn scrub(value: &mut Value, sought: &[String]) {
    match value {
        Value::String(text) => {
            for secret in sought.iter().filter(|secret| !secret.is_empty()) {
                if text.contains(secret.as_str()) {
                    *text = text.replace(secret.as_str(), REMOVED);
                }
            }
            if let Some(home) = std::env::var(HOME_VARIABLE).ok().filter(|home| home.len() > 1) {
                *text = text.replace(&home, "~");
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| scrub(item, sought)),
        Value::Object(fields) => fields.values_mut().for_each(|field| scrub(field, sought)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::net::TcpListener;

    use kith_api::testing::TOKEN;

    use super::*;
    use crate::cli::base::client::tests::accept_request;
    use crate::cli::base::daemon::Daemon;

    /// A client of a fake daemon whose event stream starts with `events` and then pauses.
    fn tells(events: String) -> Client {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            let mut stream = accept_request(&listener);
            let head = "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\n";
            stream.write_all((head.to_owned() + &events).as_bytes()).unwrap();
            // The connection stays open until the reader has finished.
            let _ = stream.read(&mut [0]);
        });
        Client::to(Daemon { addr, token: TOKEN.into(), start: "node".into(), dir: None })
    }

    fn event(name: &str, data: Value) -> String {
        format!("event: {name}\ndata: {data}\n\n")
    }

    fn line(text: &str) -> String {
        event(
            "log",
            json!({"schema": 1, "number": 7, "at_ms": 9, "level": "info", "target": "kith", "text": text}),
        )
    }

    #[test]
    fn the_last_lines_of_the_log_are_taken_and_what_was_said_to_all_is_not() {
        let begun = std::time::Instant::now();
        let said = [
            event("letter", json!({"id": "x", "text": "hi"})),
            line("link up"),
            line("a.txt is verified and complete").replace("kith", "kith::actors::exchange::disk"),
            line("b.txt is held").replace("kith", "kith::actors::folders::events"),
            line("cannot watch c").replace("kith", "kith::os::watch"),
            line("shout from bob (9dae25dc): \"secret plans\""),
            line("ping from bob (9dae25dc): \"hello\""),
            event("whole", json!({"schema": 1})),
            line("too late"),
        ];
        let taken = log(&tells(said.concat()), false);
        let expected = json!([{"at_ms": 9, "level": "info", "target": "kith", "text": "link up"}]);
        assert_eq!(taken, expected);
        assert!(begun.elapsed() < LOG_WAIT, "it waits for no more than the beginning");
        let many: String = (0..500).map(|n| line(&format!("line {n}"))).collect();
        let taken = log(&tells(many + &event("whole", json!({}))), true);
        let taken = taken.as_array().unwrap();
        assert_eq!((taken.len(), taken[0]["text"].as_str()), (LOG_LINES_MAX, Some("line 244")));
    }

    #[test]
    fn a_daemon_that_tells_no_lines_costs_a_moment_and_a_sentence() {
        let begun = std::time::Instant::now();
        let taken = log(&tells(String::new()), true);
        assert!(begun.elapsed() < LOG_WAIT * 5, "{:?}", begun.elapsed());
        assert!(taken.as_str().is_some_and(|text| text.contains("standard error")), "{taken}");
    }

    #[test]
    fn what_is_sought_is_found_in_every_text() {
        let mut value =
            json!({"a": ["x hunter2 y", {"b": "hunter2hunter2"}], "n": 2, "c": "hunter"});
        scrub(&mut value, &["hunter2".into(), String::new()]);
        assert_eq!(
            value,
            json!({"a": ["x (removed) y", {"b": "(removed)(removed)"}], "n": 2, "c": "hunter"})
        );
    }

    #[test]
    fn of_files_only_what_names_nobody_is_taken() {
        let rows = json!([{"transfer": 1, "bytes": 5, "name": "a", "path": "/a", "ticket": "k", "new": "?"}]);
        assert_eq!(json!(of_files(&rows, false)), json!([{"transfer": 1, "bytes": 5}]));
        let named = json!([{"transfer": 1, "bytes": 5, "name": "a", "path": "/a"}]);
        assert_eq!(json!(of_files(&rows, true)), named);
        assert!(of_files(&Value::Null, true).is_empty());
        let sought: Vec<String> = names(&json!([{"name": "n", "path": "/x/y.txt"}])).collect();
        for part in ["n", "/x/y.txt", "y.txt"] {
            assert!(sought.iter().any(|text| text == part), "{part}: {sought:?}");
        }
    }
}
