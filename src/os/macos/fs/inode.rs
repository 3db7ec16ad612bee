//! [`crate::inode`] on macOS, where access lists are no extended attributes.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::fchown;

use rustix::fs::{self, Mode, OFlags, XattrFlags, openat};

use crate::inode::{Extended, Special};
pub(crate) use crate::unix::fs::access::set_mode;
use crate::unix::fs::inode::{extended_of, times};
pub(crate) use crate::unix::fs::inode::{is_root, make_hard_link, special};

/// The system gives this to nearly every file, and lets no program set it.
const PROVENANCE: &[u8] = b"com.apple.provenance";

pub(crate) fn open(dir: &File, name: &[u8]) -> io::Result<File> {
    let itself = OFlags::from_bits_retain((libc::O_SYMLINK | libc::O_EVTONLY).cast_unsigned());
    Ok(openat(dir, name, itself | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty())?.into())
}

pub(crate) fn extended(file: &File) -> io::Result<Extended> {
    extended_of(file, |name| name != PROVENANCE)
}

pub(crate) fn extended_at(dir: &File, name: &[u8]) -> io::Result<Extended> {
    // Opening a pipe or a device affects the programs that use it.
    if special(dir, name)?.is_some() { Ok(Extended::new()) } else { extended(&open(dir, name)?) }
}

pub(crate) fn set_extended(file: &File, name: &[u8], value: Option<&[u8]>) -> io::Result<()> {
    Ok(match value {
        Some(value) => fs::fsetxattr(file, name, value, XattrFlags::empty()),
        None => fs::fremovexattr(file, name),
    }?)
}

pub(crate) fn set_owner(file: &File, user: Option<u32>, group: Option<u32>) -> io::Result<()> {
    fchown(file, user, group)
}

pub(crate) fn set_modified(file: &File, modified_ns: i64) -> io::Result<()> {
    Ok(fs::futimens(file, &times(modified_ns))?)
}

/// `mknodat` exists only since macOS 13.
pub(crate) fn make_special(_: &File, _: &[u8], _: Special) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}
