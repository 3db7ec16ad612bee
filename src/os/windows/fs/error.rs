//! The error codes behind the predicates of the API, and the results of system calls.

use std::io::{self, ErrorKind};
use std::thread;
use std::time::Duration;

use windows_sys::Win32::Foundation::{
    ERROR_ACCESS_DENIED, ERROR_BAD_NET_NAME, ERROR_BAD_NETPATH, ERROR_CALL_NOT_IMPLEMENTED,
    ERROR_CLOUD_FILE_NETWORK_UNAVAILABLE, ERROR_CLOUD_FILE_PROVIDER_NOT_RUNNING,
    ERROR_DEV_NOT_EXIST, ERROR_DEVICE_NOT_CONNECTED, ERROR_INVALID_FUNCTION, ERROR_INVALID_HANDLE,
    ERROR_INVALID_PARAMETER, ERROR_IO_DEVICE, ERROR_LOCK_VIOLATION, ERROR_NETNAME_DELETED,
    ERROR_NO_UNICODE_TRANSLATION, ERROR_NOT_READY, ERROR_NOT_SUPPORTED, ERROR_SEM_TIMEOUT,
    ERROR_SHARING_VIOLATION, ERROR_STOPPED_ON_SYMLINK, ERROR_UNEXP_NET_ERR, NTSTATUS,
    RtlNtStatusToDosError, STATUS_DELETE_PENDING, STATUS_FILE_IS_A_DIRECTORY,
};
use windows_sys::core::BOOL;

use crate::error::has_code;

pub(crate) const LINK: i32 = ERROR_STOPPED_ON_SYMLINK.cast_signed();
pub(crate) const DENIED: i32 = ERROR_ACCESS_DENIED.cast_signed();
pub(crate) const INVALID: i32 = ERROR_INVALID_PARAMETER.cast_signed();
pub(crate) const BAD_ENCODING: i32 = ERROR_NO_UNICODE_TRANSLATION.cast_signed();
pub(crate) const UNSUPPORTED: [i32; 3] = [
    ERROR_NOT_SUPPORTED.cast_signed(),
    ERROR_INVALID_FUNCTION.cast_signed(),
    ERROR_CALL_NOT_IMPLEMENTED.cast_signed(),
];
pub(crate) const DISCONNECTED: [i32; 10] = [
    ERROR_NOT_READY.cast_signed(),
    ERROR_BAD_NETPATH.cast_signed(),
    ERROR_NETNAME_DELETED.cast_signed(),
    ERROR_UNEXP_NET_ERR.cast_signed(),
    ERROR_SEM_TIMEOUT.cast_signed(),
    ERROR_DEV_NOT_EXIST.cast_signed(),
    ERROR_DEVICE_NOT_CONNECTED.cast_signed(),
    ERROR_CLOUD_FILE_PROVIDER_NOT_RUNNING.cast_signed(),
    ERROR_CLOUD_FILE_NETWORK_UNAVAILABLE.cast_signed(),
    ERROR_BAD_NET_NAME.cast_signed(),
];
pub(crate) const NO_DIRECTORY_SYNC: [i32; 5] =
    [DENIED, INVALID, ERROR_INVALID_HANDLE.cast_signed(), UNSUPPORTED[0], UNSUPPORTED[1]];
const LOCKED: [i32; 2] =
    [ERROR_SHARING_VIOLATION.cast_signed(), ERROR_LOCK_VIOLATION.cast_signed()];

/// The pauses between attempts to change a file that is in use. Virus scanners and the search index open every new file
/// for a moment.
const PAUSES_MS: [u64; 6] = [1, 4, 15, 60, 120, 300];

pub(crate) fn disk_failure() -> io::Error {
    io::Error::from_raw_os_error(ERROR_IO_DEVICE.cast_signed())
}

pub(super) fn unsupported() -> io::Error {
    io::Error::from_raw_os_error(UNSUPPORTED[0])
}

/// Gives the errors for a locked file a kind of their own, which std does not.
pub(super) fn classified(error: io::Error) -> io::Error {
    if has_code(&error, &LOCKED) {
        io::Error::new(ErrorKind::ResourceBusy, "another program has locked it")
    } else if error.kind() == ErrorKind::NotFound && has_code(&error, &DISCONNECTED) {
        // std reports a server that is off as "not found", so its files would count as deleted.
        io::Error::from_raw_os_error(ERROR_NETNAME_DELETED.cast_signed())
    } else {
        error
    }
}

/// The result of a Win32 call.
pub(super) fn succeeded(result: BOOL) -> io::Result<()> {
    if result == 0 { Err(classified(io::Error::last_os_error())) } else { Ok(()) }
}

/// The result of a native call.
pub(super) fn completed(status: NTSTATUS) -> io::Result<()> {
    match status {
        0.. => Ok(()),
        // Both would become "access denied".
        STATUS_FILE_IS_A_DIRECTORY => Err(ErrorKind::IsADirectory.into()),
        STATUS_DELETE_PENDING => Err(io::Error::new(
            ErrorKind::ResourceBusy,
            "it was deleted, but another program still has it open",
        )),
        _ => {
            // SAFETY: The call only looks up a number.
            let code = unsafe { RtlNtStatusToDosError(status) };
            Err(classified(io::Error::from_raw_os_error(code.cast_signed())))
        }
    }
}

/// Repeats a change for half a second while its file is in use. A rename reports that as "access denied" if the file is its
/// target, or is inside the directory that it moves.
pub(super) fn retrying<T>(change: impl Fn() -> io::Result<T>) -> io::Result<T> {
    for pause in PAUSES_MS {
        match change().map_err(classified) {
            Err(error)
                if error.kind() == ErrorKind::ResourceBusy || has_code(&error, &[DENIED]) =>
            {
                thread::sleep(Duration::from_millis(pause));
            }
            changed => return changed,
        }
    }
    change().map_err(classified)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_on_a_server_that_is_off_are_unreachable_and_not_gone() {
        assert_eq!(
            io::Error::from_raw_os_error(ERROR_BAD_NETPATH.cast_signed()).kind(),
            ErrorKind::NotFound
        );
        for code in DISCONNECTED {
            let error = classified(io::Error::from_raw_os_error(code));
            assert!(crate::is_unreachable(&error) && !crate::is_gone(&error), "{code}");
        }
    }
}
