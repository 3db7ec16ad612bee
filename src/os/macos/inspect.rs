//! Facts from `sysctl`.

use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use crate::inspect::{Conditions, ListeningSocket, LocalClient, SocketOwner};
use crate::processes::{is_locked, recorded_pid};
use crate::unix::command::output;

/// The limits of another process cannot be read, and those of this one would mislead: the daemon raises its own.
pub(crate) fn conditions(_pid: Option<u32>) -> Conditions {
    let memory = sysctl("hw.memsize").and_then(|bytes| bytes.parse().ok());
    Conditions { memory, ..Conditions::default() }
}

pub(crate) fn tcp_listeners() -> Option<Vec<ListeningSocket>> {
    None
}

pub(crate) fn local_client(_client: SocketAddr, _server: SocketAddr) -> Option<LocalClient> {
    None
}

pub(crate) fn udp_users(_port: u16) -> Vec<Option<SocketOwner>> {
    vec![None]
}

pub(crate) fn lock_holder(path: &Path) -> Option<u32> {
    recorded_pid(path).filter(|_| is_locked(path))
}

pub(crate) fn system_name() -> Option<String> {
    sysctl("kern.osproductversion").map(|version| format!("macOS {version}"))
}

pub(crate) fn kernel_version() -> Option<String> {
    rustix::system::uname().release().to_str().ok().map(str::to_owned)
}

pub(crate) fn permissions(path: &Path) -> Option<u32> {
    Some(path.metadata().ok()?.mode() & 0o7777)
}

fn sysctl(name: &str) -> Option<String> {
    let value = output(Command::new("/usr/sbin/sysctl").args(["-n", name])).ok()?;
    Some(value.trim().to_owned())
}
