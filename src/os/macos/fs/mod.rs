//! Files and directories on macOS.

pub(crate) mod acl;
pub(crate) mod cache;
pub(crate) mod file_system;
pub(crate) mod inode;
pub(crate) mod lease;
pub(crate) mod meta;
pub(crate) mod mounts;
pub(crate) mod name;
pub(crate) mod volume;

use std::sync::LazyLock;

use rustix::fs::Mode;

use crate::Capabilities;
pub(crate) use crate::recursive_watch as watch;
pub(crate) use crate::unix::fs::{access, dir, error, file, ownership, path, private};

/// Even case-sensitive volumes ignore the Unicode normalisation form.
pub(crate) const CAPABILITIES: Capabilities =
    Capabilities { modes: true, links: true, aliases: true, time_step_ns: 1 };

pub(crate) fn umask() -> u32 {
    static UMASK: LazyLock<u32> = LazyLock::new(|| {
        // It can only be read by setting it. A file that another thread creates meanwhile is private.
        let mask = rustix::process::umask(Mode::RWXG | Mode::RWXO);
        rustix::process::umask(mask);
        mask.bits().into()
    });
    *UMASK
}
