//! `logs`: prints the daemon's log file, or the journal of a packaged service.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use kith_os::service::journal;
use kith_os::unless_gone;
use kith_store::log_file::{LOG_FILE, OLD_LOG_FILE};
use kith_text::program::KITH;

use super::args::LogsArgs;
use super::runner::Runner;
use crate::cli::base::client::poll;
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::own_node::OwnNode;
use crate::cli::base::terminal_style::print;

/// Maximum number of bytes read from one file at once; more than the size at which the log is rotated.
const READ_BYTES_MAX: u64 = 8 << 20;

pub fn logs(flags: &Flags, args: &LogsArgs) -> Result<(), CliError> {
    let node = OwnNode::existing(flags)?;
    if let Some(dir) = daemon::state_dir(&node.flags).filter(|dir| dir.join(LOG_FILE).exists()) {
        return print_file(&dir, args);
    }
    let runner = Runner::of(&node)?;
    let own = runner.foreign_unit().map(|unit| (unit.name, !unit.of_user));
    let user = || runner.active_service().map(|unit| (unit.to_owned(), false));
    let unit = own.or_else(|| Some((node.unit()?, true))).or_else(user);
    let command =
        unit.and_then(|(unit, of_system)| journal(&unit, of_system, args.lines, args.follow));
    if let Some(command) = command {
        return run(command);
    }
    let why = "a daemon that runs in the foreground logs to its terminal".into();
    Err(CliError::new(
        Exit::Failed,
        "there is no log file",
        why,
        &format!("{KITH} up starts one with a log file"),
    ))
}

fn run(mut journal: Command) -> Result<(), CliError> {
    match journal.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(_) => Err(CliError::silent(Exit::Failed)),
        Err(error) => Err(unreadable(error)),
    }
}

fn print_file(dir: &Path, args: &LogsArgs) -> Result<(), CliError> {
    let mut reader = LogReader { dir: dir.into(), offset: 0 };
    let old = read_from(&dir.join(OLD_LOG_FILE), 0).map_err(unreadable)?;
    let text =
        String::from_utf8_lossy(&old).into_owned() + &reader.read_new().map_err(unreadable)?;
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    print(&lines[lines.len().saturating_sub(args.lines)..].concat())?;
    if args.follow {
        poll::<()>(Duration::MAX, || {
            print(&reader.read_new().map_err(unreadable)?).map(|()| None)
        })?;
    }
    Ok(())
}

/// Reads what is appended to the log, also across a rotation.
pub struct LogReader {
    dir: PathBuf,
    offset: u64,
}

impl LogReader {
    /// Skips what is in the log now.
    pub fn at_end(dir: &Path) -> LogReader {
        LogReader { dir: dir.into(), offset: length(dir) }
    }

    /// The text that was appended since the last call.
    pub fn read_new(&mut self) -> io::Result<String> {
        let mut bytes = Vec::new();
        if length(&self.dir) < self.offset {
            bytes = read_from(&self.dir.join(OLD_LOG_FILE), self.offset)?;
            self.offset = 0;
        }
        let new = read_from(&self.dir.join(LOG_FILE), self.offset)?;
        self.offset += new.len() as u64;
        bytes.extend(new);
        Ok(String::from_utf8_lossy(&bytes).into())
    }
}

fn length(dir: &Path) -> u64 {
    fs::metadata(dir.join(LOG_FILE)).map_or(0, |file| file.len())
}

fn read_from(path: &Path, offset: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(mut file) = unless_gone(File::open(path))? {
        file.seek(SeekFrom::Start(offset))?;
        file.take(READ_BYTES_MAX).read_to_end(&mut bytes)?;
    }
    Ok(bytes)
}

fn unreadable(error: io::Error) -> CliError {
    CliError::new(Exit::Failed, "cannot read the log", error.to_string(), "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_line_is_lost_when_the_log_is_rotated() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(LOG_FILE), "seen before\n").unwrap();
        let mut reader = LogReader::at_end(dir.path());
        assert_eq!(reader.read_new().unwrap(), "");
        fs::write(dir.path().join(OLD_LOG_FILE), "seen before\none\n").unwrap();
        fs::write(dir.path().join(LOG_FILE), "two\n").unwrap();
        assert_eq!(reader.read_new().unwrap(), "one\ntwo\n");
        assert_eq!(reader.read_new().unwrap(), "");
    }
}
