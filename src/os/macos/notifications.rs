//! Notifications through AppleScript, which needs no application bundle.

use std::io::{self, Write};
use std::process::{Command, Stdio};

use crate::notifications::Urgency;

const OSASCRIPT: &str = "/usr/bin/osascript";

#[derive(Clone)]
pub(crate) struct Desktop;

impl Desktop {
    pub(crate) fn find() -> io::Result<Desktop> {
        std::fs::metadata(OSASCRIPT).map(|_| Desktop)
    }

    /// AppleScript cannot set an urgency.
    pub(crate) fn show(&self, title: &str, text: &str, _: Urgency) -> io::Result<()> {
        let script = crate::notifications::apple_script(title, text);
        let mut command = Command::new(OSASCRIPT);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = command.spawn()?;
        let written = child.stdin.take().map(|mut input| input.write_all(script.as_bytes()));
        let done = child.wait_with_output()?;
        if !done.status.success() {
            return Err(io::Error::other(String::from_utf8_lossy(&done.stderr).trim().to_owned()));
        }
        written.unwrap_or(Ok(()))
    }
}
