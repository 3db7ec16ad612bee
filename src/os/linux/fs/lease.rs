//! File leases, as fcntl(2) describes them.
#![allow(unsafe_code)]

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;

use libc::c_int;

use crate::lease::Tolerate;
pub(crate) use crate::unix::fs::locks::has_locks;

/// The same on all supported processors, but not in every version of the libc crate.
const F_SETSIG: c_int = 10;

fn fcntl(file: &File, command: c_int, argument: c_int) -> io::Result<c_int> {
    // SAFETY: the descriptor is open, and the commands in this file take an integer and no pointer.
    match unsafe { libc::fcntl(file.as_raw_fd(), command, argument) } {
        -1 => Err(io::Error::last_os_error()),
        result => Ok(result),
    }
}

fn kind(tolerate: Tolerate) -> c_int {
    match tolerate {
        Tolerate::Readers => libc::F_RDLCK,
        Tolerate::Nobody => libc::F_WRLCK,
    }
}

pub(crate) fn take(file: &File, tolerate: Tolerate) -> Option<bool> {
    // A contested lease sends a signal. The default one would end this process, and this one is ignored.
    fcntl(file, F_SETSIG, libc::SIGURG).ok()?;
    match fcntl(file, libc::F_SETLEASE, kind(tolerate)) {
        Ok(_) => Some(true),
        Err(error) => (error.kind() == io::ErrorKind::WouldBlock).then_some(false),
    }
}

/// While a lease is contested, the system reports the weaker kind that the other program needs.
pub(crate) fn holds(file: &File, tolerate: Tolerate) -> bool {
    fcntl(file, libc::F_GETLEASE, 0).is_ok_and(|held| held == kind(tolerate))
}

pub(crate) fn end(file: &File) {
    if let Err(error) = fcntl(file, libc::F_SETLEASE, libc::F_UNLCK) {
        log::debug!("a lease ends only when its file is closed: {error}");
    }
}
