//! Runs the commands of a service manager.

use std::process::{Command, Stdio};

use crate::service::ServiceError;

/// Runs a command and returns its standard output.
pub(crate) fn output(command: &mut Command) -> Result<String, ServiceError> {
    let message = match command.stdin(Stdio::null()).output() {
        Ok(done) if done.status.success() => {
            return Ok(String::from_utf8_lossy(&done.stdout).into());
        }
        Ok(done) => String::from_utf8_lossy(&done.stderr).trim().replace('\n', " "),
        Err(error) => error.to_string(),
    };
    let action = command.get_args().next().unwrap_or_default();
    let command = format!("{} {}", command.get_program().display(), action.display());
    Err(ServiceError::Command { command, message })
}
