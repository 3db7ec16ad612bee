//! Files and directories on Linux.

pub(crate) mod acl;
pub(crate) mod cache;
pub(crate) mod file_system;
pub(crate) mod inode;
pub(crate) mod lease;
pub(crate) mod meta;
pub(crate) mod mounts;
pub(crate) mod name;
pub(crate) mod watch;

use std::sync::LazyLock;

use crate::Capabilities;
pub(crate) use crate::unix::fs::{access, dir, error, file, ownership, path, private, volume};

pub(crate) const CAPABILITIES: Capabilities =
    Capabilities { modes: true, links: true, aliases: false, time_step_ns: 1 };

pub(crate) fn umask() -> u32 {
    static UMASK: LazyLock<u32> = LazyLock::new(|| {
        let status = procfs::process::Process::myself().and_then(|me| me.status());
        status.ok().and_then(|status| status.umask).unwrap_or(0o077)
    });
    *UMASK
}
