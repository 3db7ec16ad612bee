//! Files and directories on Linux and macOS.

pub(crate) mod access;
mod annotations;
pub(crate) mod dir;
pub(crate) mod error;
pub(crate) mod file;
pub(crate) mod inode;
pub(crate) mod locks;
pub(crate) mod ownership;
pub(crate) mod path;
pub(crate) mod private;
#[cfg(not(target_os = "macos"))]
pub(crate) mod volume;

use crate::FileType;

pub(crate) fn file_type(mode: rustix::fs::RawMode) -> FileType {
    match rustix::fs::FileType::from_raw_mode(mode) {
        rustix::fs::FileType::RegularFile => FileType::File,
        rustix::fs::FileType::Directory => FileType::Directory,
        rustix::fs::FileType::Symlink => FileType::Link,
        _ => FileType::Special,
    }
}
