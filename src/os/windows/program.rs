//! This program's file, its host, and its console.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::os::windows::io::{AsRawHandle, OwnedHandle};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, ExitStatus};
use std::ptr::null;

use parking_lot::Mutex;
use windows_sys::Win32::Storage::FileSystem::{
    FILE_BASIC_INFO, FileBasicInfo, GetFileInformationByHandleEx,
};
use windows_sys::Win32::System::Console::{
    CTRL_BREAK_EVENT, CTRL_C_EVENT, FreeConsole, STD_ERROR_HANDLE, STD_OUTPUT_HANDLE,
    SetConsoleCtrlHandler, SetStdHandle,
};
use windows_sys::Win32::System::JobObjects::{
    AssignProcessToJobObject, JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE,
    JOB_OBJECT_LIMIT_SILENT_BREAKAWAY_OK, JOBOBJECT_EXTENDED_LIMIT_INFORMATION,
    JobObjectExtendedLimitInformation, SetInformationJobObject,
};
use windows_sys::Win32::System::SystemInformation::{
    ComputerNamePhysicalDnsHostname, GetComputerNameExW,
};
use windows_sys::Win32::System::Threading::{
    CreateEventW, OpenEventW, SYNCHRONIZATION_SYNCHRONIZE,
};

pub(crate) use super::background::{Background, start_background};
use super::calls::{check, from_wide, owned, wide};
use super::processes::Process;
use super::{job, stdio, supervisor};

/// The stack of the main thread on Linux. Windows gives it 1 MiB, which the argument parser of a debug build exceeds.
const STACK_BYTES: usize = 8 << 20;
/// The exit status of a Rust program after a panic.
const PANICKED: u8 = 101;

pub(crate) fn run_main(main: fn() -> ExitCode) -> ExitCode {
    if let Some(exit) = supervisor::run_if_asked() {
        return exit;
    }
    stdio::enable_escapes();
    let exit =
        match std::thread::Builder::new().name("main".into()).stack_size(STACK_BYTES).spawn(main) {
            Ok(thread) => thread.join().unwrap_or(PANICKED.into()),
            Err(_) => main(),
        };
    supervisor::exit_status(exit)
}

pub(crate) fn host_name() -> Option<String> {
    let mut name = [0; 256];
    let mut length = name.len() as u32;
    // SAFETY: the buffer has the given length.
    let result = unsafe {
        GetComputerNameExW(ComputerNamePhysicalDnsHostname, name.as_mut_ptr(), &mut length)
    };
    check(result).ok()?;
    from_wide(&name).into_string().ok()
}

pub(crate) fn path() -> io::Result<PathBuf> {
    std::env::current_exe()
}

pub(crate) fn is_named(file: &OsStr, name: &str) -> bool {
    file.eq_ignore_ascii_case(name) || file.eq_ignore_ascii_case(format!("{name}.exe"))
}

/// A running program can be renamed, but not overwritten. So an upgrade puts the program at another path, or puts a
/// file at its path after the process has started.
pub(crate) fn runs_other_file(pid: u32, program: &Path) -> bool {
    let differs = || -> io::Result<bool> {
        let process = Process::open(pid)?;
        let running = process.program()?.canonicalize().ok();
        Ok(running != Some(program.canonicalize()?) || changed(program)? > process.times()?.started)
    };
    differs().unwrap_or(false)
}

/// When a file was last written or renamed. Unlike its other times, this one is not restored from an archive.
fn changed(path: &Path) -> io::Result<u64> {
    let file = File::open(path)?;
    let mut info = FILE_BASIC_INFO::default();
    let size = size_of_val(&info) as u32;
    // SAFETY: the handle is open, and the structure has the given class and size.
    check(unsafe {
        GetFileInformationByHandleEx(
            file.as_raw_handle(),
            FileBasicInfo,
            (&raw mut info).cast(),
            size,
        )
    })?;
    Ok(u64::try_from(info.ChangeTime).unwrap_or(0))
}

/// The name of an event that exists while a process runs detached. Windows does not tell whether another process has
/// a console.
fn detached_marker(pid: u32) -> Vec<u16> {
    wide(format!(r"Local\kith-detached-{pid}"))
}

pub(crate) fn is_attached(pid: u32) -> bool {
    let name = detached_marker(pid);
    // SAFETY: the name is terminated, and the handle is new.
    unsafe { owned(OpenEventW(SYNCHRONIZATION_SYNCHRONIZE, 0, name.as_ptr())) }.is_err()
}

pub(crate) fn detach() -> io::Result<()> {
    let name = detached_marker(std::process::id());
    // SAFETY: the name is terminated, and the handle is new.
    let marker = unsafe { owned(CreateEventW(null(), 1, 0, name.as_ptr())) }?;
    std::mem::forget(marker);
    // SAFETY: the call has no preconditions. It also succeeds without a console.
    check(unsafe { FreeConsole() })
}

pub(crate) fn redirect_output(file: &File) -> io::Result<()> {
    /// Keeps the current file open. `SetStdHandle` makes no copy.
    static CURRENT: Mutex<Option<File>> = Mutex::new(None);
    let file = file.try_clone()?;
    let handle = file.as_raw_handle();
    // No thread may be writing to the previous handle when it is closed.
    let _streams = (io::stdout().lock(), io::stderr().lock());
    let _previous = CURRENT.lock().replace(file);
    // SAFETY: the handle stays open until it is replaced.
    unsafe {
        check(SetStdHandle(STD_OUTPUT_HANDLE, handle))?;
        check(SetStdHandle(STD_ERROR_HANDLE, handle))
    }
}

pub(crate) fn replace_with(command: Command) -> io::Error {
    match run_in_place(command) {
        Ok(status) => std::process::exit(status.code().unwrap_or(1)),
        Err(error) => error,
    }
}

fn run_in_place(mut command: Command) -> io::Result<ExitStatus> {
    let job = job_that_ends_with_us()?;
    // SAFETY: the handler is a function that is valid on any thread.
    check(unsafe { SetConsoleCtrlHandler(Some(leave_to_child), 1) })?;
    let mut child = command.spawn()?;
    // SAFETY: both handles are open.
    let assigned = unsafe { AssignProcessToJobObject(job.as_raw_handle(), child.as_raw_handle()) };
    if let Err(error) = check(assigned) {
        log::debug!("the daemon will not end if this process is killed: {error}");
    }
    child.wait()
}

fn job_that_ends_with_us() -> io::Result<OwnedHandle> {
    let job = job::new_job()?;
    let mut limits = JOBOBJECT_EXTENDED_LIMIT_INFORMATION::default();
    limits.BasicLimitInformation.LimitFlags =
        JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE | JOB_OBJECT_LIMIT_SILENT_BREAKAWAY_OK;
    // SAFETY: the handle is open, and the structure has the given class and size.
    check(unsafe {
        SetInformationJobObject(
            job.as_raw_handle(),
            JobObjectExtendedLimitInformation,
            (&raw const limits).cast(),
            size_of_val(&limits) as u32,
        )
    })?;
    Ok(job)
}

/// The child gets the same console events. Returning from any but these two would end this process, and so the child.
extern "system" fn leave_to_child(event: u32) -> i32 {
    if matches!(event, CTRL_C_EVENT | CTRL_BREAK_EVENT) {
        return 1;
    }
    loop {
        std::thread::park();
    }
}
