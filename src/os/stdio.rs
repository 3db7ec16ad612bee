//! The standard streams of this process.

use std::fs::File;
use std::io::{self, IsTerminal, Write};

use crate::sys::stdio as sys;

/// Gives the reader of standard output an EOF while this process keeps running.
pub fn close_stdout() -> io::Result<()> {
    io::stdout().flush()?;
    sys::close_stdout()
}

/// Standard output, if it is a regular file.
pub fn stdout_file() -> io::Result<Option<File>> {
    sys::stdout_file()
}

/// Whether standard output was closed before this process started, or is not writable. Writes may succeed all the
/// same. Output that the user has sent to the null device does not count.
pub fn is_stdout_closed() -> io::Result<bool> {
    sys::is_stdout_closed()
}

/// Whether standard output is a terminal that understands escape sequences, as far as the system tells.
pub fn is_stdout_ansi() -> bool {
    io::stdout().is_terminal() && sys::understands_escapes()
}

/// The width of the terminal at standard output, if it has a known one.
pub fn stdout_columns() -> Option<usize> {
    sys::stdout_columns().filter(|columns| *columns > 0)
}

/// Whether more lines wait on the terminal at standard input, as they do during a paste.
pub fn has_typed_input() -> io::Result<bool> {
    sys::has_typed_input()
}

/// Discards what was typed or pasted on the terminal at standard input, and has not been read.
pub fn discard_typed_input() -> io::Result<()> {
    sys::discard_typed_input()
}
