//! Errors of commands: what failed, why, the remedy, and the exit status.

use std::io::ErrorKind;

use kith_api::failure::{Code, Problem};
use kith_settings::{Problems, explained};
use kith_text::program::KITH;
use kith_text::{COMMAND_COLUMNS_MAX, escape_to};
use serde_json::json;

use super::terminal_style::print_aside;

/// Maximum width of a line of an error, in columns.
const LINE_COLUMNS_MAX: usize = 400;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    Done = 0,
    Failed = 1,
    /// The command line or the settings are invalid.
    Usage = 2,
    NoDaemon = 3,
    TimedOut = 4,
    /// A bug in kith.
    Internal = 70,
}

impl From<Exit> for std::process::ExitCode {
    fn from(exit: Exit) -> std::process::ExitCode {
        (exit as u8).into()
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CliError {
    exit: Exit,
    what: String,
    why: Vec<String>,
    remedy: String,
    /// The code of the daemon's answer.
    code: Option<Code>,
    json: bool,
}

impl CliError {
    /// An error with all parts. Empty parts are not printed.
    pub fn new(exit: Exit, what: impl Into<String>, why: String, remedy: &str) -> CliError {
        CliError {
            exit,
            what: what.into(),
            why: vec![why],
            remedy: remedy.into(),
            code: None,
            json: false,
        }
    }

    /// The command line or a setting is invalid.
    pub fn usage(what: &str, why: &str, remedy: &str) -> CliError {
        CliError::new(Exit::Usage, what, why.into(), remedy)
    }

    pub fn settings(problems: &Problems) -> CliError {
        let why = problems.0.iter().map(ToString::to_string).collect();
        let what = "invalid configuration".into();
        let remedy = explained();
        CliError { exit: Exit::Usage, what, why, remedy, code: None, json: false }
    }

    pub fn from_daemon(problem: Problem) -> CliError {
        let exit = match problem.code {
            Code::Usage => Exit::Usage,
            Code::Timeout => Exit::TimedOut,
            Code::Internal => Exit::Internal,
            Code::Denied | Code::NotFound | Code::Ambiguous | Code::Refused | Code::Unavailable => {
                Exit::Failed
            }
        };
        let remedy = problem.remedy;
        let fits = problem.candidates.iter();
        let fits = fits.map(|c| format!("{} has the id {}", c.label, c.id));
        // The daemon lists several configuration errors on indented lines.
        let why = problem.why.split("\n  ").map(str::to_owned).chain(fits).collect();
        CliError { exit, what: problem.what, why, remedy, code: Some(problem.code), json: false }
    }

    /// The error when printing failed. A closed pipe is no failure: the reader wants no more output.
    pub fn output(error: &std::io::Error) -> CliError {
        if error.kind() == ErrorKind::BrokenPipe {
            return CliError::new(Exit::Done, "", String::new(), "");
        }
        CliError::new(Exit::Failed, "cannot print the output", error.to_string(), "")
    }

    /// Converts an error from printing letters: the new error says that the letters stay unread. Here a closed pipe is
    /// an error, too, because nobody saw the letters.
    pub fn unread(self) -> CliError {
        let why = match self.exit {
            Exit::Done => "the output pipe was closed".into(),
            _ => self.why.join("; "),
        };
        let remedy = format!("they stay unread; run {KITH} inbox again in 30 seconds");
        CliError::new(Exit::Failed, "cannot show the messages", why, &remedy)
    }

    /// An error without a message, which only sets the exit status.
    pub fn silent(exit: Exit) -> CliError {
        CliError::new(exit, "", String::new(), "")
    }

    /// The exit status, reason and remedy as separate values.
    pub fn words(&self) -> (Exit, String, String) {
        let why = self.why.iter().filter(|why| !why.is_empty()).cloned().collect::<Vec<_>>();
        let why = if why.is_empty() { self.what.clone() } else { why.join("; ") };
        (self.exit, why, self.remedy.clone())
    }

    /// Sets whether the error is printed as a line of JSON.
    pub fn in_json(self, json: bool) -> CliError {
        CliError { json, ..self }
    }

    /// What failed and why, in one line, not escaped.
    pub fn in_short(&self) -> String {
        let all = std::iter::once(&self.what).chain(&self.why).filter(|text| !text.is_empty());
        all.map(String::as_str).collect::<Vec<_>>().join(": ")
    }

    /// The same error, explained by the version of the daemon.
    pub fn outdated(mut self, version: &str) -> CliError {
        let own = env!("CARGO_PKG_VERSION");
        self.what = format!("this command is version {own}, but the daemon still runs {version}");
        self.why
            .iter_mut()
            .for_each(|why| why.truncate(why.find(", expected ").unwrap_or(why.len())));
        self.trying(format!("{KITH} restart"))
    }

    /// Replaces the remedy.
    pub fn trying(self, remedy: String) -> CliError {
        CliError { remedy, ..self }
    }

    /// Adds a further reason.
    pub fn and_because(mut self, why: Option<String>) -> CliError {
        self.why.extend(why);
        self
    }

    /// Whether the daemon knows nothing of that name.
    pub fn is_not_found(&self) -> bool {
        self.code == Some(Code::NotFound)
    }

    pub fn exit(&self) -> Exit {
        self.exit
    }

    /// Replaces the reason with several, each on its own line.
    pub fn because(self, why: Vec<String>) -> CliError {
        CliError { why, ..self }
    }

    /// Replaces the exit status.
    pub fn ending(self, exit: Exit) -> CliError {
        CliError { exit, ..self }
    }

    /// The text to print. Escaped, because any part may come from other nodes.
    fn lines(&self) -> String {
        if self.json && !self.what.is_empty() {
            let (what, why, remedy) = (&self.what, self.why.join("; "), &self.remedy);
            return format!("{}\n", json!({"error": what, "because": why, "try": remedy}));
        }
        let because = self.why.iter().map(|why| ("because", why));
        let all = std::iter::once(("error", &self.what)).chain(because);
        let all = all.map(|(word, text)| (word, escape_to(text, LINE_COLUMNS_MAX)));
        all.chain([("try", escape_to(&self.remedy, COMMAND_COLUMNS_MAX))])
            .filter(|(_, text)| !text.is_empty())
            .map(|(word, text)| format!("{word}: {text}\n"))
            .collect()
    }

    /// Takes all results, returns the gravest error, and prints the other errors.
    pub fn gravest(results: impl Iterator<Item = Result<(), CliError>>) -> Result<(), CliError> {
        let mut errors: Vec<CliError> = results.filter_map(Result::err).collect();
        errors.dedup();
        errors.sort_by_key(|error| (error.exit() != Exit::Done, error.exit() != Exit::TimedOut));
        let gravest = errors.pop();
        for error in errors {
            error.report();
        }
        gravest.map_or(Ok(()), Err)
    }

    /// Prints the error to stderr and returns the exit status.
    pub fn report(&self) -> Exit {
        print_aside(&self.lines());
        self.exit
    }
}

#[cfg(test)]
mod tests {
    use kith_api::failure::Candidate;
    use kith_api::samples::id;

    use super::*;

    #[test]
    fn an_error_says_what_why_and_what_to_try() {
        let problem = Problem {
            code: Code::Ambiguous,
            what: "cannot identify the node \"twin\x1b[2J\"".into(),
            why: "2 nodes fit".into(),
            remedy: "use its id".into(),
            needs: None,
            candidates: vec![
                Candidate { id: id(5).to_string(), label: "twin".into() },
                Candidate { id: id(6).to_string(), label: "twin\n".into() },
            ],
        };
        let trouble = CliError::from_daemon(problem);
        assert_eq!(trouble.exit, Exit::Failed);
        insta::assert_snapshot!(trouble.lines(), @r#"
    error: cannot identify the node "twin\u{1b}[2J"
    because: 2 nodes fit
    because: twin has the id 5555555555555555555555555555555555555555555555555555555555555555
    because: twin\n has the id 6666666666666666666666666666666666666666666666666666666666666666
    try: use its id
    "#);
    }

    #[test]
    fn a_path_that_looks_like_a_command_is_printed_unchanged() {
        let why = "node status/x: no such file";
        let remedy = "create node status/x";
        let expected = format!("error: cannot share\nbecause: {why}\ntry: {remedy}\n");
        let local = CliError::new(Exit::Failed, "cannot share", why.into(), remedy);
        assert_eq!(local.lines(), expected);
        let problem = Problem {
            code: Code::NotFound,
            what: "cannot share".into(),
            why: why.into(),
            remedy: remedy.into(),
            needs: None,
            candidates: Vec::new(),
        };
        assert_eq!(CliError::from_daemon(problem).lines(), expected);
    }

    #[test]
    fn a_program_is_told_in_one_object() {
        let trouble =
            CliError::new(Exit::Failed, "cannot get\nit", "gone".into(), "").in_json(true);
        assert_eq!(trouble.lines().lines().count(), 1);
        let told: serde_json::Value = serde_json::from_str(&trouble.lines()).unwrap();
        assert_eq!(told, json!({"error": "cannot get\nit", "because": "gone", "try": ""}));
        assert_eq!(trouble.report(), Exit::Failed);
    }

    #[test]
    fn a_closed_pipe_is_no_trouble() {
        let trouble = CliError::output(&ErrorKind::BrokenPipe.into());
        assert_eq!((trouble.lines().as_str(), trouble.exit), ("", Exit::Done));
        // For letters a closed pipe is an error: letters that nobody saw must be shown again.
        insta::assert_snapshot!(trouble.unread().lines(), @r#"
        error: cannot show the messages
        because: the output pipe was closed
        try: they stay unread; run kith inbox again in 30 seconds
        "#);
        let full = CliError::output(&ErrorKind::StorageFull.into());
        insta::assert_snapshot!(full.unread().lines(), @r#"
        error: cannot show the messages
        because: no storage space
        try: they stay unread; run kith inbox again in 30 seconds
        "#);
    }
}
