//! Facts from `sysctl`.

use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use crate::inspect::{Conditions, Firewall, ListeningSocket, LocalClient, SocketOwner};
use crate::places::cloud;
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

pub(crate) fn firewall(_pid: u32, _port: u16) -> Option<Firewall> {
    let major: u32 = sysctl("kern.osproductversion")?.split('.').next()?.parse().ok()?;
    (major >= 15).then_some(Firewall::LocalNetworkPrivacy)
}

/// iCloud Drive can also manage `~/Desktop` and `~/Documents`, where only the placeholders reveal it.
pub(crate) fn cloud_provider(dir: &Path) -> Option<&'static str> {
    const ICLOUD: &str = "iCloud Drive";
    let library = std::env::home_dir()?.join("Library");
    let roots = [
        (library.join("Mobile Documents"), ICLOUD),
        (library.join("CloudStorage"), cloud::UNKNOWN),
    ];
    cloud::provider(dir, roots, is_placeholder, ICLOUD)
}

fn is_placeholder(about: &std::fs::Metadata) -> bool {
    const SF_DATALESS: u32 = 0x4000_0000;
    std::os::macos::fs::MetadataExt::st_flags(about) & SF_DATALESS != 0
}

fn sysctl(name: &str) -> Option<String> {
    let value = output(Command::new("/usr/sbin/sysctl").args(["-n", name])).ok()?;
    Some(value.trim().to_owned())
}
