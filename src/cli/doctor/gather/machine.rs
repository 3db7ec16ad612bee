//! Collects facts about the machine.

use std::path::PathBuf;

use super::super::facts::{DownloadDir, Machine};
use super::state::{path_state, space};
use crate::mesh::ip_scope::is_link_local;
use crate::net::interfaces::addresses;
use crate::os::inspect::conditions;

/// Collects the facts; `pid` is the daemon's process if known.
pub fn look(pid: Option<u32>, downloads: Option<PathBuf>) -> Machine {
    let found = conditions(pid);
    Machine {
        synchronised: found.synchronised,
        files: found.files,
        files_open: found.files_open,
        memory_limit: found.memory_limit,
        memory_kills: found.memory_kills,
        memory: found.memory,
        downloads: downloads.map(|dir| DownloadDir {
            there: path_state(&dir),
            space: space(&dir),
            dir,
        }),
        ipv6: found.ipv6.or_else(has_ipv6),
        unit: found.unit,
    }
}

fn has_ipv6() -> Option<bool> {
    Some(
        addresses().ok()?.iter().any(|ip| ip.is_ipv6() && !ip.is_loopback() && !is_link_local(*ip)),
    )
}
