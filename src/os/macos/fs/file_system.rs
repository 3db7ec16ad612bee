//! Recognises file systems by their names.

use std::fs::File;
use std::io;

use crate::FileSystem;

/// `MNT_LOCAL` of `<sys/mount.h>`.
const LOCAL: u32 = 0x1000;

pub(crate) fn file_system(dir: &File) -> io::Result<FileSystem> {
    let about = rustix::fs::fstatfs(dir)?;
    Ok(match name_in(&about).as_str() {
        "apfs" => FileSystem::Native,
        name if about.f_flags & LOCAL == 0 || name.ends_with("fuse") => FileSystem::Remote,
        // HFS+ keeps only whole seconds.
        _ => FileSystem::Foreign,
    })
}

pub(crate) fn type_name(dir: &File) -> io::Result<String> {
    Ok(name_in(&rustix::fs::fstatfs(dir)?))
}

fn name_in(about: &rustix::fs::StatFs) -> String {
    about
        .f_fstypename
        .iter()
        .take_while(|c| **c != 0)
        .map(|c| char::from(c.cast_unsigned()))
        .collect()
}
