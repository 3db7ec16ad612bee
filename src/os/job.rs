//! Child processes that run in a process group of their own.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};

use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::net::unix::pipe;
use tokio::process::{Child, Command};

/// The command line that runs a script, given as one more argument.
pub const SHELL: [&str; 2] = ["/bin/sh", "-c"];

/// A running command. Its standard input is a pipe.
pub struct Job {
    /// The first process.
    pub child: Child,
    /// The process and its descendants.
    pub group: ProcessGroup,
    /// Standard output and standard error.
    pub output: Output,
}

/// Starts a command.
pub fn spawn(mut command: Command) -> io::Result<Job> {
    let (reader, writer) = io::pipe()?;
    let output = Output(pipe::Receiver::from_owned_fd(reader.into())?);
    command.stdin(Stdio::piped()).stdout(writer.try_clone()?).stderr(writer).process_group(0);
    let child = command.kill_on_drop(true).spawn()?;
    let id = child.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?));
    let id = id.ok_or_else(|| io::Error::other("the process has no id"))?;
    Ok(Job { child, group: ProcessGroup(id), output })
}

/// The signal that ended a process.
pub fn fatal_signal(status: ExitStatus) -> Option<i32> {
    status.signal()
}

/// A process group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessGroup(Pid);

impl ProcessGroup {
    /// Sends SIGTERM to all processes.
    pub fn terminate(self) {
        self.signal(Signal::TERM);
    }

    /// Sends SIGKILL to all processes.
    pub fn kill(self) {
        self.signal(Signal::KILL);
    }

    fn signal(self, signal: Signal) {
        match kill_process_group(self.0, signal) {
            Ok(()) | Err(Errno::SRCH) => {}
            Err(error) => log::warn!("cannot stop process group {:?}: {error}", self.0),
        }
    }
}

/// The output of a job.
pub struct Output(pipe::Receiver);

impl Output {
    /// Waits for output. Returns 0 at its end.
    pub async fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        tokio::io::AsyncReadExt::read(&mut self.0, buffer).await
    }

    /// Reads what is in the pipe now, whether or not the runtime has noticed it.
    pub fn read_buffered(&self, buffer: &mut [u8]) -> io::Result<usize> {
        match rustix::io::read(&self.0, buffer) {
            Err(Errno::AGAIN) => Ok(0),
            read => Ok(read?),
        }
    }
}
