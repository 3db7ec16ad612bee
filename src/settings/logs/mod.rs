//! The log of the process. Levels and format can be changed at runtime, and the last lines are kept for the API.
//!
//! Uses the `log` crate and standard error. Must not use any other module of kith.

mod writer;

use std::borrow::Cow;
use std::collections::VecDeque;
use std::io::{IsTerminal, Write};
use std::sync::{Arc, OnceLock};
use std::time::{SystemTime, UNIX_EPOCH};

use env_logger::fmt::Formatter;
use env_logger::fmt::style::AnsiColor;
use env_logger::{Target, WriteStyle};
use log::kv::{Error, Key, Value, VisitSource};
use log::{Level, LevelFilter, Log, Metadata, Record};
use parking_lot::{Mutex, RwLock};
use regex_lite::Regex;
use serde::{Deserialize, Serialize};
use serde_json::Map;
use tokio::sync::watch;
use writer::Writer;

/// Maximum number of kept lines.
pub const LINES_MAX: usize = 256;
/// Maximum length of the text of a kept line in bytes. Longer texts are cut.
const TEXT_BYTES_MAX: usize = 2048;

/// The format of a line: the setting `log.format`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    Text,
    /// One JSON object per line: time, level, target, message and the fields of the record.
    Json,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// Number of the line in this process, from 1.
    pub number: u64,
    /// Time in Unix milliseconds.
    pub at_ms: u64,
    pub level: Level,
    /// The module that logged it.
    pub target: String,
    /// The message. Text from peers is already escaped.
    pub text: String,
}

/// The last lines, oldest first.
pub type Lines = Arc<VecDeque<Line>>;

struct Logs {
    /// Replaced by [`set`].
    printer: RwLock<Printer>,
    /// Writes the lines in the background. `None` if its thread could not start; lines then go to standard error
    /// directly.
    writer: Option<Writer>,
    kept: Mutex<u64>,
    lines: watch::Sender<Lines>,
}

/// Filters and formats the lines.
struct Printer {
    logger: env_logger::Logger,
    /// What a message must match.
    pattern: Option<Regex>,
}

static LOGS: OnceLock<Logs> = OnceLock::new();
/// Where lines go in place of standard error, until logging starts.
static OUTPUT: Mutex<Option<Box<dyn Write + Send>>> = Mutex::new(None);

/// Writes the log to `output` in place of standard error. Has no effect after the first [`set`].
pub fn redirect(output: impl Write + Send + 'static) {
    *OUTPUT.lock() = Some(Box::new(output));
}

/// Checks log levels: a list such as `info,kith::net=debug`, or `off`. A regular expression may follow after a slash.
pub fn check(levels: &str) -> Result<(), String> {
    split(levels).1.transpose().map_err(|error| format!("the pattern is invalid: {error}"))?;
    env_filter::Builder::new().try_parse(levels).map(|_| ()).map_err(|error| error.to_string())
}

fn split(text: &str) -> (&str, Option<Result<Regex, regex_lite::Error>>) {
    text.split_once('/').map_or((text, None), |(levels, rest)| (levels, Some(Regex::new(rest))))
}

/// Starts logging, or changes levels and format. `levels` should have passed [`check`]; invalid parts are ignored.
pub fn set(levels: &str, format: Format) {
    let logs = LOGS.get_or_init(|| {
        let output = OUTPUT.lock().take();
        let writer = Writer::to(output.unwrap_or_else(|| Box::new(std::io::stderr()))).ok();
        Logs {
            printer: RwLock::new(printer(levels, format, writer.clone())),
            writer,
            kept: Mutex::new(0),
            lines: watch::Sender::default(),
        }
    });
    let printer = printer(levels, format, logs.writer.clone());
    let most = printer.logger.filter();
    *logs.printer.write() = printer;
    // Fails only if a test in the same process has set a logger before.
    let _ = log::set_logger(logs);
    log::set_max_level(most);
}

/// A receiver of the last lines, which is told of each change. Levels below [`Level::Info`] are not kept: sending a
/// line to a client logs new lines of these levels, so there would be no end.
pub fn lines() -> watch::Receiver<Lines> {
    LOGS.get().map_or_else(|| watch::Sender::default().subscribe(), |logs| logs.lines.subscribe())
}

/// Keeps a line for the API without writing it to standard error. Used for lines that go to standard output instead.
pub fn keep(target: &str, text: &str) {
    if let Some(logs) = LOGS.get() {
        logs.keep(Level::Info, target, text.to_owned());
    }
}

/// Waits briefly until all lines are written. Called at the end of the process.
pub fn finish() {
    if let Some(writer) = LOGS.get().and_then(|logs| logs.writer.as_ref()) {
        writer.finish();
    }
}

fn printer(levels: &str, format: Format, writer: Option<Writer>) -> Printer {
    let (levels, pattern) = split(levels);
    let mut builder = env_logger::Builder::new();
    // `actix_http` logs an error for each connection to the control API that does not speak HTTP. Any program can open
    // such connections.
    builder.filter_module("actix_http", LevelFilter::Off);
    builder.parse_filters(levels);
    if let Some(writer) = writer {
        builder.target(Target::Pipe(Box::new(writer)));
        let plain = std::env::var_os("NO_COLOR").is_some_and(|v| !v.is_empty());
        let colored = std::io::stderr().is_terminal() && !plain;
        builder.write_style(if colored { WriteStyle::Always } else { WriteStyle::Never });
    }
    match format {
        Format::Json => builder.format(json),
        Format::Text => builder.format(text),
    };
    Printer { logger: builder.build(), pattern: pattern.and_then(Result::ok) }
}

/// The time in UTC in the format of RFC 3339: `2026-12-20T03:51:43.352Z`.
fn now() -> String {
    format!("{:.3}", jiff::Timestamp::now())
}

/// Formats a line as text: `[2026-12-20T03:51:43.352Z INFO ] node alice listens on [::]:8100`.
fn text(out: &mut Formatter, record: &Record<'_>) -> std::io::Result<()> {
    let (level, quiet) = (record.level(), AnsiColor::BrightBlack.on_default());
    let color = out.default_level_style(level);
    let now = now();
    writeln!(
        out,
        "{quiet}[{quiet:#}{now} {color}{level:<5}{color:#}{quiet}]{quiet:#} {}",
        record.args()
    )
}

/// Formats a line as JSON: `{"time":…,"level":…,"target":…,"message":…}` and the fields of the record.
fn json(out: &mut Formatter, record: &Record<'_>) -> std::io::Result<()> {
    let mut line = Map::new();
    line.insert("time".into(), now().into());
    line.insert("level".into(), record.level().as_str().into());
    line.insert("target".into(), record.target().into());
    line.insert("message".into(), record.args().to_string().into());
    // `Fields` never fails.
    let _ = record.key_values().visit(&mut Fields(&mut line));
    writeln!(out, "{}", serde_json::Value::Object(line))
}

struct Fields<'a>(&'a mut Map<String, serde_json::Value>);

impl<'kvs> VisitSource<'kvs> for Fields<'_> {
    fn visit_pair(&mut self, key: Key<'kvs>, value: Value<'kvs>) -> Result<(), Error> {
        let value = value.to_u64().map_or_else(|| value.to_string().into(), Into::into);
        self.0.insert(key.as_str().into(), value);
        Ok(())
    }
}

impl Logs {
    fn keep(&self, level: Level, target: &str, text: String) {
        // Locked until the line is stored, so that numbers are in order.
        let mut kept = self.kept.lock();
        *kept += 1;
        let line = Line {
            number: *kept,
            at_ms: SystemTime::now()
                .duration_since(UNIX_EPOCH)
                .map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX)),
            level,
            target: target.to_owned(),
            text: cut(text),
        };
        self.lines.send_modify(|lines| {
            let lines = Arc::make_mut(lines);
            if lines.len() >= LINES_MAX {
                lines.pop_front();
            }
            lines.push_back(line);
        });
    }
}

/// Shortens a text that is longer than [`TEXT_BYTES_MAX`], without cutting a character in two.
fn cut(mut text: String) -> String {
    if text.len() > TEXT_BYTES_MAX {
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        text.push('…');
    }
    text
}

/// The target under which users know a module, such as `kith::net::tls` for `kith_net::tls`. Levels
/// and the bundle of `doctor` select lines by it.
fn public_target(module: &str) -> Cow<'_, str> {
    module.strip_prefix("kith_").map_or(module.into(), |rest| format!("kith::{rest}").into())
}

impl Log for Logs {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let target = public_target(metadata.target());
        let metadata = Metadata::builder().level(metadata.level()).target(&target).build();
        self.printer.read().logger.enabled(&metadata)
    }

    fn log(&self, record: &Record<'_>) {
        let target = public_target(record.target());
        let record = &record.to_builder().target(&target).build();
        let printer = self.printer.read();
        let fits = |pattern: &Regex| pattern.is_match(&record.args().to_string());
        if !printer.logger.matches(record) || !printer.pattern.iter().all(fits) {
            return;
        }
        if record.level() <= Level::Info {
            self.keep(record.level(), record.target(), record.args().to_string());
        }
        printer.logger.log(record);
    }

    fn flush(&self) {
        self.printer.read().logger.flush();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn logs(levels: &str) -> Logs {
        let nowhere = Writer::to(std::io::sink()).expect("a thread");
        Logs {
            printer: RwLock::new(printer(levels, Format::Text, Some(nowhere))),
            writer: None,
            kept: Mutex::new(0),
            lines: watch::Sender::default(),
        }
    }

    fn say(logs: &Logs, level: Level, target: &str, text: &str) {
        let args = format_args!("{text}");
        logs.log(&Record::builder().level(level).target(target).args(args).build());
    }

    fn texts(logs: &Logs) -> Vec<String> {
        logs.lines.borrow().iter().map(|line| line.text.clone()).collect()
    }

    #[test]
    fn what_is_printed_is_kept_unless_it_is_for_those_who_search_bugs() {
        let logs = logs("off,kith=trace,kith::net=error");
        say(&logs, Level::Info, "kith::api", "one");
        say(&logs, Level::Debug, "kith::api", "two");
        say(&logs, Level::Warn, "kith::net::tls", "three");
        say(&logs, Level::Error, "kith::net::tls", "four");
        say(&logs, Level::Error, "other", "five");
        assert_eq!(texts(&logs), ["one", "four"]);
        assert_eq!(logs.lines.borrow()[1].number, 2);
    }

    #[test]
    fn the_target_of_every_crate_begins_with_kith() {
        let logs = logs("off,kith::net=info,kith::settings::logs=info,kith::os=info");
        for module in ["kith_net::tls", "kith_store", module_path!(), "kith_os::dir"] {
            say(&logs, Level::Info, module, "text");
        }
        let targets = Vec::from_iter(logs.lines.borrow().iter().map(|line| line.target.clone()));
        assert_eq!(targets, ["kith::net::tls", "kith::settings::logs::tests", "kith::os::dir"]);
        assert!(logs.enabled(&Metadata::builder().target("kith_net").build()));
        assert!(!logs.enabled(&Metadata::builder().target("kith_api").build()));
        for (module, target) in [
            ("kith::daemon", "kith::daemon"),
            ("kith_actors::hooks::worker", "kith::actors::hooks::worker"),
            ("kith_actors::folders::events", "kith::actors::folders::events"),
            ("kith_api::hooks", "kith::api::hooks"),
            ("kith_os::linux::fs::watch", "kith::os::linux::fs::watch"),
            ("actix_http::h1", "actix_http::h1"),
        ] {
            assert_eq!(public_target(module), target);
        }
    }

    #[test]
    fn the_last_lines_are_kept_and_long_ones_cut() {
        let logs = logs("off,kith=info");
        for n in 0..LINES_MAX + 3 {
            say(&logs, Level::Info, "kith", &n.to_string());
        }
        say(&logs, Level::Info, "kith", &"ä".repeat(TEXT_BYTES_MAX));
        let texts = texts(&logs);
        assert_eq!((texts.len(), texts[0].as_str()), (LINES_MAX, "4"));
        assert_eq!(texts[LINES_MAX - 1].chars().count(), TEXT_BYTES_MAX / 2 + 1);
    }

    #[test]
    fn what_anyone_can_make_a_library_say_is_not_heard_unless_it_is_asked_for() {
        for (levels, heard) in [("info", 0), ("info,actix_http=error", 1)] {
            let logs = logs(levels);
            say(&logs, Level::Error, "actix_http::h1::dispatcher", "request parse error");
            assert_eq!(texts(&logs).len(), heard, "{levels}");
        }
    }

    #[test]
    fn a_pattern_selects_the_lines() {
        let logs = logs(r"info/^port \d+|lost$");
        for text in ["port 80 is open", "no port 80", "the link is lost"] {
            say(&logs, Level::Info, "kith", text);
        }
        assert_eq!(texts(&logs), ["port 80 is open", "the link is lost"]);
    }

    #[test]
    fn the_time_always_has_milliseconds() {
        let form = Regex::new(r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$").unwrap();
        assert!(form.is_match(&now()), "{}", now());
    }

    #[test]
    fn levels_are_checked() {
        for good in ["info", "off", "", "info,kith::net=debug", "warn,actix_server=off"] {
            assert_eq!(check(good), Ok(()), "{good}");
        }
        for bad in ["kith=loud", "a=b=c", "info/(", "info/a/b"] {
            assert!(check(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn fields_stand_beside_the_message() {
        let mut line = Map::new();
        let fields = [("peer", Value::from("3f2a")), ("conn", Value::from(7_u64))];
        let record = Record::builder().key_values(&fields).build();
        assert!(record.key_values().visit(&mut Fields(&mut line)).is_ok());
        assert_eq!(serde_json::Value::Object(line).to_string(), r#"{"peer":"3f2a","conn":7}"#);
    }
}
