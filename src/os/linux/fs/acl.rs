//! POSIX access lists, as the bytes of their extended attributes.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::fs::{XattrFlags, fgetxattr, fgetxattr_query, fremovexattr, fsetxattr, getxattr_query};
use rustix::io::Errno;

/// The default access list of a directory, which applies to new files in it.
const DEFAULT: &str = "system.posix_acl_default";
/// The access list of a file.
const ACCESS: &str = "system.posix_acl_access";

pub(crate) fn has_default(dir: &Path) -> bool {
    getxattr_query(dir, DEFAULT).is_ok_and(|bytes| bytes > 0)
}

pub(crate) fn default_of(dir: &File) -> io::Result<Option<Vec<u8>>> {
    read(dir, DEFAULT)
}

pub(crate) fn of(file: &File) -> io::Result<Option<Vec<u8>>> {
    read(file, ACCESS)
}

pub(crate) fn set(file: &File, list: &[u8]) -> io::Result<()> {
    Ok(fsetxattr(file, ACCESS, list, XattrFlags::empty())?)
}

pub(crate) fn remove(file: &File) -> io::Result<()> {
    Ok(fremovexattr(file, ACCESS)?)
}

fn read(file: &File, name: &str) -> io::Result<Option<Vec<u8>>> {
    let mut list = match fgetxattr_query(file, name) {
        Ok(0) | Err(Errno::NODATA | Errno::NOTSUP | Errno::NOSYS) => return Ok(None),
        bytes => vec![0; bytes?],
    };
    let bytes = fgetxattr(file, name, &mut list[..])?;
    list.truncate(bytes);
    Ok(Some(list))
}
