//! The capabilities of stdout, and printing to it and to stderr.

use std::io::{Error, ErrorKind, IsTerminal, Write};

use kith_os::stdio::{is_stdout_ansi, is_stdout_closed, stdout_columns, stdout_file};

use super::error::CliError;

/// The width of a dumb terminal that reports none.
const DUMB_COLUMNS: usize = 80;

/// The capabilities of stdout.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TerminalStyle {
    /// Whether stdout is a terminal that can be redrawn.
    pub terminal: bool,
    pub color: bool,
    /// Width of the terminal; `None` if lines have no limit.
    pub columns: Option<usize>,
}

impl TerminalStyle {
    pub fn of_stdout() -> TerminalStyle {
        let terminal = std::io::stdout().is_terminal();
        let refused = std::env::var_os("NO_COLOR").is_some_and(|v| !v.is_empty());
        let dumb = std::env::var_os("TERM").is_some_and(|v| v == "dumb") || !is_stdout_ansi();
        let columns = stdout_columns().or(dumb.then_some(DUMB_COLUMNS)).filter(|_| terminal);
        TerminalStyle { terminal: terminal && !dumb, color: terminal && !refused && !dumb, columns }
    }
}

/// Prints to stdout and flushes it.
pub fn print(text: &str) -> Result<(), CliError> {
    // The test harness captures only what the macros print.
    if cfg!(test) {
        print!("{text}");
        return Ok(());
    }
    let mut stdout = std::io::stdout().lock();
    let done = stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush());
    done.map_err(|error| CliError::output(&error))
}

/// Prints to stderr. A closed stderr must not fail the command, so errors are ignored.
pub fn print_aside(text: &str) {
    if cfg!(test) {
        return eprint!("{text}");
    }
    let _ = std::io::stderr().write_all(text.as_bytes());
}

/// Like [`print_aside`], and ends the line.
pub fn print_line_aside(line: &str) {
    print_aside(&format!("{line}\n"));
}

/// Prints the help, the version or a usage error. Its stream may be closed, so errors are ignored.
pub fn print_usage(said: &clap::Error) {
    if cfg!(test) {
        return eprint!("{said}");
    }
    let _ = said.print();
}

/// Like [`print()`], but if stdout is a file, also syncs the file. Some disks do not report before a sync that they are
/// full.
pub fn print_for_good(text: &str) -> Result<(), CliError> {
    print(text)?;
    let kept = stdout_file().and_then(|file| file.map_or(Ok(()), |file| file.sync_data()));
    match kept {
        // These errors only mean that the file system supports no sync. Such a file system reports no late errors.
        Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => {
            Ok(())
        }
        kept => kept.map_err(|error| CliError::output(&error)),
    }
}

/// Fails if stdout was closed before this process started, or is not writable.
pub fn somebody_reads() -> Result<(), CliError> {
    match is_stdout_closed() {
        Ok(false) => Ok(()),
        Ok(true) => Err(CliError::output(&Error::other("standard output is closed"))),
        Err(error) => Err(CliError::output(&error)),
    }
}
