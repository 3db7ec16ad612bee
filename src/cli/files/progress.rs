//! Shows the progress of a transfer on stderr, since stdout is for the result.

use std::io::IsTerminal;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use kith_api::shapes::{Kind, Shaped, Transfer};

use super::args::Progress;
use super::table;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::terminal_style::print_line_aside;

/// Minimum interval between two lines if stderr is no terminal.
const LINE_EVERY: Duration = Duration::from_secs(1);
/// The templates of the progress line for hashing and for downloads.
const HASHING: &str = "{bar:24} {wide_msg}";
const FETCHING: &str = "{wide_msg}";

pub enum ProgressDisplay {
    /// One line that is redrawn on a terminal.
    Redrawn(ProgressBar),
    /// New lines at intervals, if the text has changed.
    Lines {
        /// Time and text of the last line.
        last: Option<(Instant, String)>,
    },
    /// A JSON object for each change.
    Json,
    Silent,
}

impl ProgressDisplay {
    /// Chooses the output for these flags and the type of stderr.
    pub fn new(how: Progress, kind: Kind) -> Result<ProgressDisplay, CliError> {
        let dumb = std::env::var_os("TERM").is_some_and(|v| v == "dumb");
        Ok(match how {
            Progress::None => ProgressDisplay::Silent,
            Progress::Json => ProgressDisplay::Json,
            Progress::Auto if std::io::stderr().is_terminal() && !dumb => {
                let template = if kind == Kind::Share { HASHING } else { FETCHING };
                let style = ProgressStyle::with_template(template).map_err(|error| {
                    CliError::new(Exit::Internal, "cannot show progress", error.to_string(), "")
                })?;
                let bar = ProgressBar::with_draw_target(Some(0), ProgressDrawTarget::stderr());
                ProgressDisplay::Redrawn(bar.with_style(style))
            }
            Progress::Auto => ProgressDisplay::Lines { last: None },
        })
    }

    /// Whether the output is for people.
    pub fn talks(&self) -> bool {
        matches!(self, ProgressDisplay::Redrawn(_) | ProgressDisplay::Lines { .. })
    }

    pub fn tell(&mut self, transfer: &Transfer) {
        match self {
            ProgressDisplay::Silent => {}
            ProgressDisplay::Json => match serde_json::to_string(&Shaped::new(transfer)) {
                Ok(json) => print_line_aside(&json),
                Err(error) => print_line_aside(&format!("cannot write JSON: {error}")),
            },
            ProgressDisplay::Redrawn(bar) => {
                bar.set_length(transfer.bytes);
                bar.set_position(transfer.bytes_done);
                bar.set_message(table::progress(transfer));
            }
            ProgressDisplay::Lines { last } => {
                let line = table::progress(transfer);
                let stale =
                    |(at, said): &(Instant, String)| at.elapsed() >= LINE_EVERY && *said != line;
                // A share has no size until its files are listed.
                let is_unmeasured = transfer.kind == Kind::Share && transfer.bytes == 0;
                if !transfer.phase.is_over() && !is_unmeasured && last.as_ref().is_none_or(stale) {
                    print_line_aside(&line);
                    *last = Some((Instant::now(), line));
                }
            }
        }
    }

    /// Removes the progress line, before other output.
    pub fn end(&self) {
        if let ProgressDisplay::Redrawn(bar) = self {
            bar.finish_and_clear();
        }
    }

    /// Prints an additional message if the output is for people.
    pub fn note(&self, text: &str) {
        if self.talks() {
            print_line_aside(text);
        }
    }
}
