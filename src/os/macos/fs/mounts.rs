//! Reads the mounts with `getfsstat`.
#![allow(unsafe_code)]

use std::collections::BTreeSet;
use std::ffi::{OsString, c_char, c_int};
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::path::Path;

use crate::mounts::{Mount, MountKind};

const MOUNTS_MAX: usize = 256;

pub(crate) fn list() -> io::Result<Vec<Mount>> {
    let mut table = Vec::<libc::statfs>::with_capacity(MOUNTS_MAX);
    let bytes = (MOUNTS_MAX * size_of::<libc::statfs>()) as c_int;
    // SAFETY: The buffer has room for that many bytes.
    let count = unsafe { libc::getfsstat(table.as_mut_ptr(), bytes, libc::MNT_NOWAIT) };
    let count = usize::try_from(count).map_err(|_| io::Error::last_os_error())?;
    // SAFETY: The call has filled that many entries.
    unsafe { table.set_len(count.min(MOUNTS_MAX)) };
    Ok(table.iter().map(describe).collect())
}

fn describe(about: &libc::statfs) -> Mount {
    let bytes = |text: &[c_char]| {
        Vec::from_iter(text.iter().take_while(|c| **c != 0).map(|c| c.cast_unsigned()))
    };
    let has = |flag: c_int| about.f_flags & flag.cast_unsigned() != 0;
    let kind = if has(libc::MNT_DONTBROWSE) {
        MountKind::Other
    } else if has(libc::MNT_LOCAL) {
        MountKind::Drive
    } else {
        MountKind::Network
    };
    Mount {
        point: OsString::from_vec(bytes(&about.f_mntonname)).into(),
        kind,
        source: String::from_utf8_lossy(&bytes(&about.f_mntfromname)).into(),
        numbers: Default::default(),
    }
}

/// The volumes `disk3s1` and `disk3s5` are both on `disk3`.
pub(crate) fn drives(mount: &Mount) -> BTreeSet<String> {
    let volume = mount.source.strip_prefix("/dev/disk");
    volume.and_then(|volume| volume.split('s').next()).map(str::to_owned).into_iter().collect()
}

pub(crate) fn identity(_: &Path) -> Option<u64> {
    None
}
