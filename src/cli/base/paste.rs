//! Reads an invitation or a recovery code from standard input, where other users cannot see it.

use std::io::{self, BufRead, IsTerminal, Read};
use std::time::Duration;

use kith_os::stdio::{discard_typed_input, has_typed_input};
use kith_text::pasted::{PASTED_BYTES_MAX, PasteError, PastedCode, find};
use kith_text::typed::decode;

use super::client::poll;
use super::error::{CliError, Exit};
use super::terminal_style::print_aside;

/// The longest pause within one paste, which may arrive in several packets.
const PASTE_GAP: Duration = Duration::from_millis(100);

/// All of a pipe, or what is pasted on a terminal until it contains a code of this kind.
pub fn read<T: PastedCode>(prompt: &str) -> Result<String, CliError> {
    if io::stdin().is_terminal() {
        from_terminal::<T>(prompt)
    } else {
        from_pipe().map_err(unreadable)
    }
}

/// The error for a failed read of standard input.
pub fn unreadable(error: io::Error) -> CliError {
    CliError::new(Exit::Failed, "cannot read standard input", error.to_string(), "")
}

fn input() -> impl BufRead {
    io::stdin().lock().take(PASTED_BYTES_MAX as u64)
}

fn from_pipe() -> io::Result<String> {
    let mut bytes = Vec::new();
    input().read_to_end(&mut bytes)?;
    decode(&bytes).map_err(io::Error::other)
}

fn from_terminal<T: PastedCode>(prompt: &str) -> Result<String, CliError> {
    print_aside(prompt);
    let mut input = input();
    let text = until_complete::<T>(|| {
        let mut paste = String::new();
        while input.read_line(&mut paste).map_err(unreadable)? > 0 && paste_continues()? {}
        Ok(paste)
    });
    // The shell would run the rest of the paste, and keep it in its history.
    discard_typed_input().map_err(unreadable)?;
    text
}

fn paste_continues() -> Result<bool, CliError> {
    let more = poll(PASTE_GAP, || Ok(has_typed_input().map_err(unreadable)?.then_some(())))?;
    Ok(more.is_some())
}

/// Joins pastes until they contain a code, or until one is empty.
pub fn until_complete<T: PastedCode>(
    mut next_paste: impl FnMut() -> Result<String, CliError>,
) -> Result<String, CliError> {
    let mut text = String::new();
    loop {
        let paste = next_paste()?;
        text += &paste;
        if paste.trim().is_empty() || !matches!(find::<T>(&text), Err(PasteError::Invalid(_))) {
            return Ok(text);
        }
        print_aside("It is incomplete. Paste the rest, or press Enter:\n");
    }
}
