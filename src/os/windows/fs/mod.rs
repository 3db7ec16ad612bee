//! Files and directories on Windows.
//!
//! Names are opened relative to a directory handle with `NtCreateFile`. Unlike the Win32 calls, it has no path syntax, no
//! device names and no limit on the length of the whole path. cap-std does not fit: the directories that it holds open
//! cannot be renamed by the user, and its rename replaces the target.

pub(crate) mod access;
mod acl;
pub(crate) mod cache;
pub(crate) mod dir;
pub(crate) mod error;
pub(crate) mod file;
pub(crate) mod inode;
pub(crate) mod lease;
pub(crate) mod meta;
pub(crate) mod mounts;
mod open;
pub(crate) mod ownership;
pub(crate) mod path;
pub(crate) mod private;
mod rename;
mod security;
pub(crate) mod volume;

use crate::Capabilities;
pub(crate) use crate::name::windows as name;
pub(crate) use crate::recursive_watch as watch;

/// Creating a symbolic link needs a privilege, and must say whether its target is a directory. A file may have an 8.3 alias,
/// and each directory decides whether it is case-sensitive.
pub(crate) const CAPABILITIES: Capabilities =
    Capabilities { modes: false, links: false, aliases: true, time_step_ns: 100 };
