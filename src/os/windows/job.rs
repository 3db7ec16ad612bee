//! Child processes in a job object.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::os::windows::io::{AsRawHandle, OwnedHandle};
use std::path::Path;
use std::process::ExitStatus;
use std::ptr::{null, null_mut};
use std::sync::Arc;
use std::time::Duration;

use tokio::process::{Child, Command};
use windows_sys::Win32::System::JobObjects::{
    AssignProcessToJobObject, CreateJobObjectW, TerminateJobObject,
};
use windows_sys::Win32::System::Pipes::{CreatePipe, PeekNamedPipe};
use windows_sys::Win32::System::Threading::{
    CREATE_NO_WINDOW, CREATE_SUSPENDED, OpenThread, ResumeThread, THREAD_SUSPEND_RESUME,
};

use super::calls::{check, owned, system_dir};
use super::processes::threads_of;

/// The capacity of the pipe for the output, as on Linux.
const PIPE_BYTES: u32 = 64 * 1024;
/// How often an empty pipe is checked. An anonymous pipe cannot be awaited, and a blocking read could outlive the job.
const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// Maximum length of a variable for `cmd.exe`, in UTF-16 units. It ignores one of more than 8,191, and that is also the
/// limit of the line into which the variable is expanded.
const CMD_VARIABLE_UNITS_MAX: usize = 7000;

pub(crate) fn shell(script: &str) -> io::Result<Command> {
    let script = script.trim();
    if script.contains(['\r', '\n']) {
        let why = "cmd.exe runs only one line; join the commands with &&, or use a batch file";
        return Err(io::Error::new(ErrorKind::InvalidInput, why));
    }
    let mut command = Command::new(system_dir()?.join("cmd.exe"));
    // `/d` skips AutoRun commands, and `/s` removes exactly the outer quotes.
    command.args(["/d", "/s", "/c"]).raw_arg(format!("\"{script}\""));
    Ok(command)
}

pub(crate) fn inert(program: &OsStr, text: &str) -> String {
    let name = Path::new(program).file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    // Windows ignores dots and spaces at the end of a name.
    let name = name.trim_end_matches(['.', ' ']);
    if matches!(name, "cmd" | "cmd.exe") || name.ends_with(".bat") || name.ends_with(".cmd") {
        truncated(text).replace(|c: char| c.is_control() || "\"%!^&|<>".contains(c), "\u{fffd}")
    } else {
        text.to_owned()
    }
}

fn truncated(text: &str) -> &str {
    let mut units = 0;
    let end = text.find(|c: char| {
        units += c.len_utf16();
        units > CMD_VARIABLE_UNITS_MAX
    });
    &text[..end.unwrap_or(text.len())]
}

pub(crate) fn spawn(mut command: Command) -> io::Result<(Child, Group, Output)> {
    let (reader, writer) = pipe()?;
    let job = new_job()?;
    // The process is suspended until it is in the job, so that none of its children starts outside.
    command.creation_flags(CREATE_SUSPENDED | CREATE_NO_WINDOW);
    let child = command.stdout(writer.try_clone()?).stderr(writer).spawn()?;
    let (Some(process), Some(pid)) = (child.raw_handle(), child.id()) else {
        return Err(io::Error::other("the process has no id"));
    };
    // SAFETY: both handles are open.
    check(unsafe { AssignProcessToJobObject(job.as_raw_handle(), process) })?;
    resume(pid)?;
    Ok((child, Group(Arc::new(job)), Output(reader.into())))
}

pub(super) fn new_job() -> io::Result<OwnedHandle> {
    // SAFETY: both arguments are optional, and the handle is new.
    unsafe { owned(CreateJobObjectW(null(), null())) }
}

fn pipe() -> io::Result<(OwnedHandle, OwnedHandle)> {
    let mut reader = null_mut();
    let mut writer = null_mut();
    // SAFETY: the pointers are valid, and both handles are new.
    unsafe {
        check(CreatePipe(&mut reader, &mut writer, null(), PIPE_BYTES))?;
        Ok((owned(reader)?, owned(writer)?))
    }
}

/// The standard library does not expose the first thread of a child, so it is looked up.
fn resume(pid: u32) -> io::Result<()> {
    for id in threads_of(pid)? {
        // SAFETY: the handle is new.
        let thread = unsafe { owned(OpenThread(THREAD_SUSPEND_RESUME, 0, id)) }?;
        // SAFETY: the handle is open.
        if unsafe { ResumeThread(thread.as_raw_handle()) } == u32::MAX {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}

pub(crate) fn fatal_signal(_status: ExitStatus) -> Option<i32> {
    None
}

#[derive(Clone, Debug)]
pub(crate) struct Group(Arc<OwnedHandle>);

impl PartialEq for Group {
    fn eq(&self, other: &Group) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Group {}

impl Group {
    pub(crate) fn terminate(&self) -> io::Result<()> {
        self.kill()
    }

    pub(crate) fn kill(&self) -> io::Result<()> {
        // SAFETY: the handle is open.
        check(unsafe { TerminateJobObject(self.0.as_raw_handle(), 1) })
    }
}

pub(crate) struct Output(File);

impl Output {
    pub(crate) async fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.try_read(buffer)? {
                Some(count) => return Ok(count),
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    pub(crate) fn read_buffered(&self, buffer: &mut [u8]) -> io::Result<usize> {
        Ok(self.try_read(buffer)?.unwrap_or(0))
    }

    /// Returns `None` if the pipe is empty but still open.
    fn try_read(&self, buffer: &mut [u8]) -> io::Result<Option<usize>> {
        let mut available = 0;
        // SAFETY: the handle is open, and the other pointers are valid or optional.
        let peeked = check(unsafe {
            PeekNamedPipe(
                self.0.as_raw_handle(),
                null_mut(),
                0,
                null_mut(),
                &mut available,
                null_mut(),
            )
        });
        match peeked {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(Some(0)),
            Err(error) => Err(error),
            Ok(()) if available == 0 => Ok(None),
            Ok(()) => (&self.0).read(buffer).map(Some),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_cmd_runs_gets_altered_text() {
        for program in [r"C:\Windows\CMD.EXE", "cmd", "hook.BAT", "hook.cmd. "] {
            assert_eq!(inert(program.as_ref(), "a (1)&b"), "a (1)\u{fffd}b", "{program}");
        }
        assert_eq!(inert("powershell.exe".as_ref(), "a&b"), "a&b");
    }

    #[test]
    fn only_cmd_gets_a_long_text_cut() {
        let text = "😀".repeat(4096);
        assert_eq!(inert("cmd".as_ref(), &text), "😀".repeat(3500));
        assert_eq!(inert("powershell".as_ref(), &text), text);
    }

    #[test]
    fn a_script_is_not_cut_after_its_first_line() {
        assert!(shell("echo a\necho b").is_err());
        assert!(shell("echo a\n").is_ok());
    }
}
