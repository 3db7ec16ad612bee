//! The drive letters.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use windows_sys::Win32::Storage::FileSystem::{GetDriveTypeW, GetLogicalDrives};

use crate::mounts::{Mount, MountKind};

/// Results of `GetDriveTypeW`.
const REMOVABLE: u32 = 2;
const FIXED: u32 = 3;
const REMOTE: u32 = 4;

pub(crate) fn list() -> io::Result<Vec<Mount>> {
    // SAFETY: The call has no arguments.
    let letters = unsafe { GetLogicalDrives() };
    if letters == 0 {
        return Err(io::Error::last_os_error());
    }
    let used = ('A'..='Z').zip(0..).filter(|(_, bit)| letters >> bit & 1 == 1);
    Ok(used.map(|(letter, _)| describe(format!("{letter}:\\"))).collect())
}

fn describe(root: String) -> Mount {
    let wide = Vec::from_iter(root.encode_utf16().chain([0]));
    // SAFETY: The text ends with a NUL.
    let kind = match unsafe { GetDriveTypeW(wide.as_ptr()) } {
        REMOVABLE | FIXED => MountKind::Drive,
        REMOTE => MountKind::Network,
        _ => MountKind::Other,
    };
    Mount { point: root.clone().into(), kind, source: root, numbers: Default::default() }
}

/// Which letters are partitions of one drive is not looked up.
pub(crate) fn drives(mount: &Mount) -> BTreeSet<String> {
    BTreeSet::from([mount.source.clone()])
}

pub(crate) fn identity(_: &Path) -> Option<u64> {
    None
}
