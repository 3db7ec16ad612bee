//! The error codes behind the predicates of the API.

use std::io;

use rustix::io::Errno;

pub(crate) const LINK: i32 = Errno::LOOP.raw_os_error();
pub(crate) const DENIED: i32 = Errno::ACCESS.raw_os_error();
pub(crate) const INVALID: i32 = Errno::INVAL.raw_os_error();
pub(crate) const BAD_ENCODING: i32 = Errno::ILSEQ.raw_os_error();
/// FAT answers `EPERM` to operations that it lacks.
pub(crate) const UNSUPPORTED: [i32; 4] = [
    Errno::PERM.raw_os_error(),
    Errno::NOSYS.raw_os_error(),
    Errno::NOTSUP.raw_os_error(),
    Errno::OPNOTSUPP.raw_os_error(),
];
pub(crate) const DISCONNECTED: [i32; 2] =
    [Errno::STALE.raw_os_error(), Errno::NOTCONN.raw_os_error()];
pub(crate) const NO_DIRECTORY_SYNC: [i32; 6] = [
    INVALID,
    Errno::BADF.raw_os_error(),
    Errno::NOSYS.raw_os_error(),
    Errno::NOTSUP.raw_os_error(),
    Errno::OPNOTSUPP.raw_os_error(),
    Errno::ISDIR.raw_os_error(),
];

pub(crate) fn disk_failure() -> io::Error {
    Errno::IO.into()
}
