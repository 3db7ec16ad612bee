//! Facts about the machine.

use std::net::SocketAddr;
use std::os::windows::fs::MetadataExt;
use std::path::Path;

use windows_sys::Win32::Storage::FileSystem::{
    FILE_ATTRIBUTE_OFFLINE, FILE_ATTRIBUTE_RECALL_ON_DATA_ACCESS,
};
use windows_sys::Win32::System::SystemInformation::{GlobalMemoryStatusEx, MEMORYSTATUSEX};

use super::registry::Key;
use crate::inspect::{Conditions, Firewall, ListeningSocket, LocalClient, SocketOwner};
use crate::places::cloud;
use crate::processes::{is_locked, recorded_pid};

const VERSION_KEY: &str = r"SOFTWARE\Microsoft\Windows NT\CurrentVersion";

pub(crate) fn conditions(_pid: Option<u32>) -> Conditions {
    let size = size_of::<MEMORYSTATUSEX>() as u32;
    let mut status = MEMORYSTATUSEX { dwLength: size, ..Default::default() };
    // SAFETY: the structure states its size.
    let is_known = unsafe { GlobalMemoryStatusEx(&mut status) } != 0;
    Conditions { memory: is_known.then_some(status.ullTotalPhys), ..Conditions::default() }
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

/// Windows 11 also calls itself Windows 10 here; the build number tells them apart.
pub(crate) fn system_name() -> Option<String> {
    Key::of_machine(VERSION_KEY).get("ProductName").ok()
}

pub(crate) fn kernel_version() -> Option<String> {
    Key::of_machine(VERSION_KEY).get("CurrentBuildNumber").ok()
}

pub(crate) fn permissions(path: &Path) -> Option<u32> {
    Some(if crate::private::is_exposed(path).ok()? { 0o744 } else { 0o700 })
}

pub(crate) fn firewall(pid: u32, port: u16) -> Option<Firewall> {
    super::firewall::read(pid, port)
        .inspect_err(|error| log::debug!("cannot read the firewall rules: {error}"))
        .ok()
}

pub(crate) fn cloud_provider(dir: &Path) -> Option<&'static str> {
    let variables = ["OneDrive", "OneDriveConsumer", "OneDriveCommercial"];
    let roots =
        variables.into_iter().filter_map(std::env::var_os).map(|root| (root.into(), "OneDrive"));
    let icloud = std::env::home_dir().map(|home| (home.join("iCloudDrive"), "iCloud Drive"));
    cloud::provider(dir, roots.chain(icloud), is_placeholder, cloud::UNKNOWN)
}

fn is_placeholder(about: &std::fs::Metadata) -> bool {
    about.file_attributes() & (FILE_ATTRIBUTE_RECALL_ON_DATA_ACCESS | FILE_ATTRIBUTE_OFFLINE) != 0
}
