//! The standard streams of this process, and the console.

use std::fs::File;
use std::io;
use std::os::windows::io::{AsHandle, AsRawHandle, IntoRawHandle, RawHandle};

use windows_sys::Win32::Foundation::ERROR_INVALID_HANDLE;
use windows_sys::Win32::Storage::FileSystem::{FILE_TYPE_DISK, GetFileType};
use windows_sys::Win32::System::Console::{
    CONSOLE_SCREEN_BUFFER_INFO, ENABLE_PROCESSED_OUTPUT, ENABLE_VIRTUAL_TERMINAL_PROCESSING,
    FlushConsoleInputBuffer, GetConsoleMode, GetConsoleScreenBufferInfo,
    GetNumberOfConsoleInputEvents, STD_OUTPUT_HANDLE, SetConsoleMode, SetStdHandle,
};

use super::calls::{check, owned};

pub(crate) fn close_stdout() -> io::Result<()> {
    let stdout = io::stdout().lock();
    let old = stdout.as_raw_handle();
    let nowhere = File::options().write(true).open("NUL")?;
    // SAFETY: the handle is never closed.
    check(unsafe { SetStdHandle(STD_OUTPUT_HANDLE, nowhere.into_raw_handle()) })?;
    if !old.is_null() && old != io::stderr().as_raw_handle() && old != io::stdin().as_raw_handle() {
        // SAFETY: no standard stream refers to the handle any more, and the lock keeps other threads from using it.
        drop(unsafe { owned(old) }?);
    }
    Ok(())
}

pub(crate) fn has_typed_input() -> io::Result<bool> {
    /// The console also reports the release of the keys that have started the paste or ended the line.
    const RELEASES_MAX: u32 = 3;
    let mut events = 0;
    // SAFETY: the count is valid for writing, and the call checks the handle.
    let result =
        unsafe { GetNumberOfConsoleInputEvents(io::stdin().as_raw_handle(), &raw mut events) };
    unless_emulated(check(result)).map(|()| events > RELEASES_MAX)
}

pub(crate) fn discard_typed_input() -> io::Result<()> {
    // SAFETY: the call checks the handle.
    unless_emulated(check(unsafe { FlushConsoleInputBuffer(io::stdin().as_raw_handle()) }))
}

/// The terminals of MSYS and Cygwin are pipes, for which console calls fail.
fn unless_emulated(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.raw_os_error() == Some(ERROR_INVALID_HANDLE.cast_signed()) => Ok(()),
        result => result,
    }
}

/// `File::metadata` fails for a console, and takes a pipe for a file.
pub(crate) fn stdout_file() -> io::Result<Option<File>> {
    let stdout = io::stdout();
    // SAFETY: the call accepts any handle.
    if unsafe { GetFileType(stdout.as_raw_handle()) } != FILE_TYPE_DISK {
        return Ok(None);
    }
    Ok(Some(stdout.as_handle().try_clone_to_owned()?.into()))
}

pub(crate) fn is_stdout_closed() -> io::Result<bool> {
    Ok(io::stdout().as_raw_handle().is_null())
}

/// Makes the console act on escape sequences instead of printing them.
pub(super) fn enable_escapes() {
    for stream in [io::stdout().as_raw_handle(), io::stderr().as_raw_handle()] {
        let Some(mode) = console_mode(stream) else { continue };
        let mode = mode | ENABLE_PROCESSED_OUTPUT | ENABLE_VIRTUAL_TERMINAL_PROCESSING;
        // SAFETY: the handle is a console. The legacy console refuses the mode, which `understands_escapes` sees.
        unsafe { SetConsoleMode(stream, mode) };
    }
}

/// A terminal that is no console is that of MSYS2 or Cygwin.
pub(crate) fn understands_escapes() -> bool {
    let mode = console_mode(io::stdout().as_raw_handle());
    mode.is_none_or(|mode| mode & ENABLE_VIRTUAL_TERMINAL_PROCESSING != 0)
}

fn console_mode(stream: RawHandle) -> Option<u32> {
    let mut mode = 0;
    // SAFETY: the pointer is valid, and the call fails for a handle that is no console.
    (unsafe { GetConsoleMode(stream, &mut mode) } != 0).then_some(mode)
}

pub(crate) fn stdout_columns() -> Option<usize> {
    let mut info = CONSOLE_SCREEN_BUFFER_INFO::default();
    // SAFETY: the pointer is valid, and the call fails for a handle that is no console.
    check(unsafe { GetConsoleScreenBufferInfo(io::stdout().as_raw_handle(), &mut info) }).ok()?;
    usize::try_from(info.srWindow.Right - info.srWindow.Left + 1).ok()
}
