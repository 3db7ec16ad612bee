//! Collects facts about the machine.

use std::path::PathBuf;

use kith_mesh::ip_scope::is_link_local;
use kith_net::interfaces::addresses;
use kith_os::inspect::{Conditions, conditions};

use super::state::{path_state, space};
use crate::cli::doctor::facts::DownloadDir;

/// Collects the facts; `pid` is the daemon's process if known.
pub fn look(pid: Option<u32>) -> Conditions {
    let found = conditions(pid);
    Conditions { ipv6: found.ipv6.or_else(has_ipv6), ..found }
}

pub fn downloads(dir: PathBuf) -> DownloadDir {
    DownloadDir { there: path_state(&dir), space: space(&dir), dir }
}

fn has_ipv6() -> Option<bool> {
    Some(
        addresses().ok()?.iter().any(|ip| ip.is_ipv6() && !ip.is_loopback() && !is_link_local(*ip)),
    )
}
