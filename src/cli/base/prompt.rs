//! Asks the user for confirmation and for the recovery code.

use std::io::{self, BufRead, IsTerminal, Read};
use std::time::Duration;

use kith_members::OwnerKey;
use kith_os::timeout::within;
use kith_text::pasted::find;

use super::error::{CliError, Exit};
use super::paste;
use super::terminal_style::print_aside;

const ANSWER_BYTES_MAX: u64 = 4096;
/// After this time without an answer, a terminal counts as unattended.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

const CONTINUE: &str = "Continue anyway?";

/// One line from the terminal.
fn read() -> Result<String, CliError> {
    let mut line = String::new();
    io::stdin().lock().take(ANSWER_BYTES_MAX).read_line(&mut line).map_err(paste::unreadable)?;
    Ok(line)
}

/// Reads the recovery code. It is never an argument, because other users can see arguments.
pub fn recovery_code() -> Result<String, CliError> {
    let text = paste::read::<OwnerKey>("Network recovery code: ")?;
    // The daemon reports what is wrong with any other text.
    Ok(find(&text).map_or(text, |key: OwnerKey| key.code()))
}

/// Asks a question. Without a terminal, the answer is no.
pub fn agrees(question: &str) -> Result<bool, CliError> {
    if !io::stdin().is_terminal() {
        return Ok(false);
    }
    print_aside(&format!("{question} [y/N] "));
    Ok(is_yes(&read()?))
}

fn is_yes(line: &str) -> bool {
    matches!(line.trim().to_lowercase().as_str(), "y" | "yes")
}

/// Asks a question that released versions did not ask. None if nobody answers, as on the terminal
/// of a script.
pub fn ask_unless_unattended(question: &str) -> Result<Option<bool>, CliError> {
    if !io::stdin().is_terminal() {
        return Ok(None);
    }
    print_aside(&format!("{question} [y/N] "));
    let line = within(ANSWER_TIMEOUT, read).transpose()?.filter(|line| !line.is_empty());
    if line.is_none() {
        print_aside("\nno answer, so this goes on as in a script\n");
    }
    Ok(line.as_deref().map(is_yes))
}

/// Prints a warning. On a terminal, fails unless the user wants to go on or has passed `--yes`; a script goes on.
pub fn warn(warning: &str, yes: bool) -> Result<(), CliError> {
    print_aside(&format!("warning: {warning}\n"));
    if yes || !io::stdin().is_terminal() || agrees(CONTINUE)? {
        return Ok(());
    }
    Err(unconfirmed())
}

/// Like [`warn`], but also goes on if nobody answers.
pub fn warn_unless_unattended(warning: &str, yes: bool) -> Result<(), CliError> {
    print_aside(&format!("warning: {warning}\n"));
    if !yes && ask_unless_unattended(CONTINUE)? == Some(false) {
        return Err(unconfirmed());
    }
    Ok(())
}

/// The error after the answer no.
pub fn unconfirmed() -> CliError {
    CliError::new(Exit::Failed, "nothing was changed", "it was not confirmed".into(), "")
}

/// Shows a plan, and fails unless the user confirms it or has passed `--yes`.
pub fn confirm(yes: bool, plan: &str, question: &str) -> Result<(), CliError> {
    if yes {
        return Ok(());
    }
    print_aside(plan);
    if agrees(question)? {
        return Ok(());
    }
    let exit = if io::stdin().is_terminal() { Exit::Failed } else { Exit::Usage };
    Err(CliError::new(
        exit,
        "nothing was changed",
        "it was not confirmed".into(),
        "answer y, or add --yes",
    ))
}
