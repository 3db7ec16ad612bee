//! `node doctor`: checks a node and its machine, and explains how to fix problems. Works with and without a
//! daemon, and changes nothing.
//!
//! Reading order: [`facts`] (the data), `gather` (collecting it), [`checks`] (deriving results: pure),
//! [`bundle`] (the file for bug reports). [`self_test`] makes its own checks.

pub mod args;
mod bundle;
mod checks;
pub mod facts;
pub mod gather;
pub mod self_test;
mod values;

use kith_api::shapes::SCHEMA;
use kith_base::text::variant_name;
use kith_text::escape_to;
use serde::Serialize;
use serde_json::Value;

use self::args::DoctorArgs;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::layout::{fold, painted};
use crate::cli::base::output::pretty;
use crate::cli::base::own_node;
use crate::cli::base::terminal_style::{TerminalStyle, print};

const LINE_COLUMNS_MAX: usize = 300;
/// Column at which the text of a check starts.
const INDENT: usize = 21;
/// On terminals narrower than this, remedies are indented less, to have more room.
const NARROW: usize = 80;
/// Minimum width to which text is wrapped.
const FOLDED_MIN: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    Ok,
    /// What was checked works, but needs attention.
    Warning,
    /// The check has found something that does not work.
    Failed,
}

impl Outcome {
    fn color(self) -> &'static str {
        match self {
            Outcome::Ok => "32",
            Outcome::Warning => "33",
            Outcome::Failed => "31",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Check {
    /// A word for what was checked.
    pub name: &'static str,
    pub result: Outcome,
    /// A description. May contain text of peers, not escaped.
    pub what: String,
    /// The remedy; empty if none is needed.
    #[serde(rename = "try")]
    pub remedy: String,
}

/// `node doctor`. The exit status is 1 if a check failed, else 0.
pub fn doctor(flags: &Flags, args: &DoctorArgs, style: TerminalStyle) -> Result<(), CliError> {
    let show = |checks: &[Check]| {
        print(&if args.json { pretty(&report(checks)) } else { shown(checks, style) })
    };
    if let Some(dir) = &args.self_test {
        let checks = self_test::run(dir)?;
        show(&checks)?;
        return verdict(&checks);
    }
    let flags = &own_node::for_reading(flags);
    let (facts, client) = gather::gather(flags);
    let checks = checks::all(&facts);
    show(&checks)?;
    if let Some(file) = &args.bundle {
        let contents = bundle::contents(flags, &facts, client.as_ref(), args.with_names);
        bundle::write(file, &contents)?;
        let said = bundle::description(file, args.with_names);
        if !args.json {
            print(&said)?;
        }
    }
    verdict(&checks)
}

fn has_failure(checks: &[Check]) -> bool {
    checks.iter().any(|check| check.result == Outcome::Failed)
}

fn verdict(checks: &[Check]) -> Result<(), CliError> {
    match has_failure(checks) {
        false => Ok(()),
        true => Err(CliError::silent(Exit::Failed)),
    }
}

/// The checks as JSON.
pub fn report(checks: &[Check]) -> Value {
    serde_json::json!({ "schema": SCHEMA, "checks": checks })
}

/// The checks as text: one line each, followed by the remedy.
pub fn shown(checks: &[Check], style: TerminalStyle) -> String {
    let mut text = String::new();
    for Check { name, result, what, remedy } in checks {
        let (word, what) = (variant_name(result), escape_to(what, LINE_COLUMNS_MAX));
        let name = if *name == "peers" { style.word("devices", name) } else { name };
        let gap = " ".repeat(9 - word.len());
        let room =
            style.columns.map_or(usize::MAX, |all| all.saturating_sub(INDENT).max(FOLDED_MIN));
        let what = fold(&what, room).join(&format!("\n{:INDENT$}", ""));
        text += &format!("{}{gap}{name:<12}{what}\n", painted(word, result.color(), style));
        if !remedy.is_empty() {
            // The remedy is not wrapped, because it may be a command to copy.
            let remedy = escape_to(remedy, kith_text::COMMAND_COLUMNS_MAX);
            let indent = if style.columns.is_some_and(|all| all < NARROW) { 4 } else { INDENT };
            text += &format!("{:indent$}try: {remedy}\n", "");
        }
    }
    let count = |outcome| checks.iter().filter(|check| check.result == outcome).count();
    let warnings = match count(Outcome::Warning) {
        1 => "1 warning".into(),
        n => format!("{n} warnings"),
    };
    let (all, ok, failed) = (checks.len(), count(Outcome::Ok), count(Outcome::Failed));
    format!("{text}\n{all} checks: {ok} ok, {warnings}, {failed} failed\n")
}

#[cfg(test)]
mod tests;
