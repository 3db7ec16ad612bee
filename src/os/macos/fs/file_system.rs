//! Recognises file systems by their names.

use std::fs::File;
use std::io;

use crate::FileSystem;

/// `MNT_LOCAL` of `<sys/mount.h>`.
const LOCAL: u32 = 0x1000;

pub(crate) fn file_system(dir: &File) -> io::Result<FileSystem> {
    let about = rustix::fs::fstatfs(dir)?;
    let name = Vec::from_iter(
        about.f_fstypename.iter().map(|c| c.cast_unsigned()).take_while(|c| *c != 0),
    );
    Ok(match &name[..] {
        b"apfs" => FileSystem::Native,
        name if about.f_flags & LOCAL == 0 || name.ends_with(b"fuse") => FileSystem::Remote,
        // HFS+ keeps only whole seconds.
        _ => FileSystem::Foreign,
    })
}
