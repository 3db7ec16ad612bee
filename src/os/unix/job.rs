//! Child processes that run in a process group of their own.

use std::ffi::OsStr;
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::net::unix::pipe;
use tokio::process::{Child, Command};

pub(crate) fn shell(script: &str) -> io::Result<Command> {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", script]);
    Ok(command)
}

/// A POSIX shell does not parse the value of a variable.
pub(crate) fn inert(_program: &OsStr, text: &str) -> String {
    text.to_owned()
}

pub(crate) fn spawn(mut command: Command) -> io::Result<(Child, Group, Output)> {
    let (reader, writer) = io::pipe()?;
    let output = Output(pipe::Receiver::from_owned_fd(reader.into())?);
    let child = command.stdout(writer.try_clone()?).stderr(writer).process_group(0).spawn()?;
    let id = child.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?));
    let id = id.ok_or_else(|| io::Error::other("the process has no id"))?;
    Ok((child, Group(id), output))
}

pub(crate) fn fatal_signal(status: ExitStatus) -> Option<i32> {
    status.signal()
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Group(Pid);

impl Group {
    pub(crate) fn terminate(&self) -> io::Result<()> {
        self.signal(Signal::TERM)
    }

    pub(crate) fn kill(&self) -> io::Result<()> {
        self.signal(Signal::KILL)
    }

    fn signal(&self, signal: Signal) -> io::Result<()> {
        match kill_process_group(self.0, signal) {
            Err(Errno::SRCH) => Ok(()),
            sent => Ok(sent?),
        }
    }
}

pub(crate) struct Output(pipe::Receiver);

impl Output {
    pub(crate) async fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        tokio::io::AsyncReadExt::read(&mut self.0, buffer).await
    }

    pub(crate) fn read_buffered(&self, buffer: &mut [u8]) -> io::Result<usize> {
        match rustix::io::read(&self.0, buffer) {
            Err(Errno::AGAIN) => Ok(0),
            read => Ok(read?),
        }
    }
}
