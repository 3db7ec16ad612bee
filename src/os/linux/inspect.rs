//! Facts from `/proc`, `/sys` and systemd.

mod machine;
pub(super) mod process;
mod sockets;
mod startup;

use std::os::unix::fs::MetadataExt;
use std::path::Path;

pub(crate) use self::machine::conditions;
pub(crate) use self::sockets::{local_client, tcp as tcp_listeners, udp as udp_users};
pub(crate) use self::startup::supervisor;
use crate::inspect::{Firewall, content};

/// Takes no lock, which could keep a daemon from starting.
pub(crate) fn lock_holder(path: &Path) -> Option<u32> {
    process::lock_holder(&content("/proc/locks")?, path.metadata().ok()?.ino())
}

pub(crate) fn system_name() -> Option<String> {
    let text = content("/etc/os-release")?;
    let line = text.lines().find_map(|line| line.strip_prefix("PRETTY_NAME="))?;
    Some(line.trim_matches('"').to_owned())
}

pub(crate) fn kernel_version() -> Option<String> {
    content("/proc/sys/kernel/osrelease").map(|text| text.trim().to_owned())
}

pub(crate) fn permissions(path: &Path) -> Option<u32> {
    Some(path.metadata().ok()?.mode() & 0o7777)
}

pub(crate) fn cloud_provider(_dir: &Path) -> Option<&'static str> {
    None
}

pub(crate) fn firewall(_pid: u32, _port: u16) -> Option<Firewall> {
    None
}
