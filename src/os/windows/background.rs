//! Starts a process without a console and without inherited handles.
//!
//! The standard library lets a child inherit every inheritable handle. A daemon would then keep the pipes of its
//! caller open, and `kith up | more` would never end.

use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind};
use std::os::windows::ffi::OsStrExt;
use std::os::windows::io::{AsRawHandle, OwnedHandle};
use std::os::windows::process::ExitStatusExt;
use std::process::{Command, ExitStatus};
use std::ptr::null;

use windows_sys::Win32::Foundation::{WAIT_OBJECT_0, WAIT_TIMEOUT};
use windows_sys::Win32::System::Threading::{
    CREATE_BREAKAWAY_FROM_JOB, CREATE_NEW_PROCESS_GROUP, CREATE_UNICODE_ENVIRONMENT,
    CreateProcessW, DETACHED_PROCESS, GetExitCodeProcess, INFINITE, PROCESS_INFORMATION,
    STARTF_USESTDHANDLES, STARTUPINFOW, WaitForSingleObject,
};

use super::calls::{check, owned, system_dir, wide};

const QUOTE: u16 = b'"' as u16;
const BACKSLASH: u16 = b'\\' as u16;

pub(crate) struct Background(OwnedHandle);

pub(crate) fn start_background(command: Command) -> io::Result<Background> {
    // An SSH server ends the job of a session when it closes. Other jobs forbid leaving them.
    match create(&command, CREATE_BREAKAWAY_FROM_JOB) {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => create(&command, 0),
        created => created,
    }
}

fn create(command: &Command, flags: u32) -> io::Result<Background> {
    let program = wide(command.get_program());
    let mut line = command_line(command);
    line.push(0);
    let environment = environment(command);
    // Any other working directory could not be deleted, nor its drive ejected.
    let directory = wide(system_dir()?);
    let startup = STARTUPINFOW {
        cb: size_of::<STARTUPINFOW>() as u32,
        dwFlags: STARTF_USESTDHANDLES,
        ..Default::default()
    };
    let mut created = PROCESS_INFORMATION::default();
    // SAFETY: the strings and the environment are terminated and outlive the call, and both handles are new.
    unsafe {
        check(CreateProcessW(
            program.as_ptr(),
            line.as_mut_ptr(),
            null(),
            null(),
            0,
            flags | DETACHED_PROCESS | CREATE_NEW_PROCESS_GROUP | CREATE_UNICODE_ENVIRONMENT,
            environment.as_ptr().cast(),
            directory.as_ptr(),
            &startup,
            &mut created,
        ))?;
        drop(owned(created.hThread)?);
        owned(created.hProcess).map(Background)
    }
}

impl Background {
    pub(crate) fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        self.wait_ms(0)
    }

    pub(super) fn wait(&mut self) -> io::Result<ExitStatus> {
        self.wait_ms(INFINITE)?.ok_or_else(|| ErrorKind::TimedOut.into())
    }

    fn wait_ms(&self, timeout: u32) -> io::Result<Option<ExitStatus>> {
        // SAFETY: the handle is open.
        match unsafe { WaitForSingleObject(self.0.as_raw_handle(), timeout) } {
            WAIT_OBJECT_0 => {}
            WAIT_TIMEOUT => return Ok(None),
            _ => return Err(io::Error::last_os_error()),
        }
        let mut code = 0;
        // SAFETY: the handle is open, and the pointer is valid.
        check(unsafe { GetExitCodeProcess(self.0.as_raw_handle(), &mut code) })?;
        Ok(Some(ExitStatus::from_raw(code)))
    }
}

/// The program and its arguments, quoted so that the C runtime splits them into the same words.
pub(super) fn command_line(command: &Command) -> Vec<u16> {
    let mut line = vec![QUOTE];
    line.extend(command.get_program().encode_wide());
    line.push(QUOTE);
    for arg in command.get_args() {
        line.push(b' '.into());
        append_quoted(&mut line, arg);
    }
    line
}

fn append_quoted(line: &mut Vec<u16>, arg: &OsStr) {
    if !arg.is_empty() && !arg.as_encoded_bytes().iter().any(|byte| b" \t\"".contains(byte)) {
        return line.extend(arg.encode_wide());
    }
    line.push(QUOTE);
    // Backslashes are literal unless a quote follows them.
    let mut backslashes = 0;
    for unit in arg.encode_wide() {
        if unit == QUOTE {
            line.extend(std::iter::repeat_n(BACKSLASH, backslashes + 1));
        }
        backslashes = if unit == BACKSLASH { backslashes + 1 } else { 0 };
        line.push(unit);
    }
    line.extend(std::iter::repeat_n(BACKSLASH, backslashes));
    line.push(QUOTE);
}

/// The variables of this process with the changes of `command`, sorted as Windows expects.
fn environment(command: &Command) -> Vec<u16> {
    let mut variables: Vec<(OsString, OsString)> = std::env::vars_os().collect();
    for (name, value) in command.get_envs() {
        variables.retain(|(other, _)| !other.eq_ignore_ascii_case(name));
        variables.extend(value.map(|value| (name.into(), value.into())));
    }
    variables.sort_by_key(|(name, _)| name.to_ascii_uppercase());
    let mut block = Vec::new();
    for (name, value) in variables {
        block.extend(name.encode_wide().chain([b'='.into()]).chain(wide(value)));
    }
    block.extend([0, 0]);
    block
}

#[cfg(test)]
mod tests {
    use windows_sys::Win32::System::Threading::{
        GetProcessId, OpenProcess, PROCESS_TERMINATE, TerminateProcess,
    };

    use super::*;

    /// The test runs three times: the middle process has a pipe as its output, as `kith up` may, and starts the daemon.
    #[test]
    fn a_daemon_does_not_keep_the_output_of_its_caller_open() {
        let copy = |role: &str| {
            let mut command = Command::new(std::env::current_exe().unwrap());
            command.args(["a_daemon_does_not_keep", "--nocapture"]).env("ROLE", role);
            command
        };
        match std::env::var("ROLE").as_deref() {
            Ok("daemon") => std::thread::sleep(std::time::Duration::from_secs(60)),
            Ok(_) => {
                let daemon = start_background(copy("daemon")).unwrap();
                // SAFETY: the handle is open.
                println!("pid={}", unsafe { GetProcessId(daemon.0.as_raw_handle()) });
            }
            Err(_) => {
                let output = String::from_utf8(copy("caller").output().unwrap().stdout).unwrap();
                let pid =
                    output.split_once("pid=").unwrap().1.lines().next().unwrap().parse().unwrap();
                assert!(crate::processes::is_running(pid), "the output ended only with the daemon");
                // SAFETY: the handle is new, and open until it is dropped.
                unsafe {
                    let daemon = owned(OpenProcess(PROCESS_TERMINATE, 0, pid)).unwrap();
                    check(TerminateProcess(daemon.as_raw_handle(), 1)).unwrap();
                }
            }
        }
    }

    #[test]
    fn spaces_quotes_and_backslashes_stay_in_their_arguments() {
        let mut command = Command::new(r"C:\a b\kith.exe");
        command.args([r"C:\plain\", r"C:\a b\", r#"a\"b"#, ""]);
        assert_eq!(
            String::from_utf16(&command_line(&command)).unwrap(),
            r#""C:\a b\kith.exe" C:\plain\ "C:\a b\\" "a\\\"b" """#
        );
    }
}
