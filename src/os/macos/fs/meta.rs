//! Reads metadata with `stat`.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::fs::{AtFlags, CWD, Stat, fstat, statat};

use crate::Meta;
use crate::unix::fs::file_type;

pub(crate) fn at(dir: &File, name: &[u8]) -> io::Result<Meta> {
    Ok(convert(&statat(dir, name, AtFlags::SYMLINK_NOFOLLOW)?))
}

pub(crate) fn of_file(file: &File) -> io::Result<Meta> {
    Ok(convert(&fstat(file)?))
}

pub(crate) fn of_path(path: &Path, follow: bool) -> io::Result<Meta> {
    let flags = if follow { AtFlags::empty() } else { AtFlags::SYMLINK_NOFOLLOW };
    Ok(convert(&statat(CWD, path, flags)?))
}

fn convert(about: &Stat) -> Meta {
    Meta {
        kind: file_type(about.st_mode),
        bytes: about.st_size.cast_unsigned(),
        allocated: about.st_blocks.cast_unsigned().saturating_mul(512),
        mode: u32::from(about.st_mode) & 0o7777,
        user: about.st_uid,
        group: about.st_gid,
        links: about.st_nlink.into(),
        device: about.st_dev.cast_unsigned().into(),
        inode: about.st_ino,
        modified: (about.st_mtime, about.st_mtime_nsec),
        changed: (about.st_ctime, about.st_ctime_nsec),
        // Setting an earlier modification time also moves the birth time, so it does not identify a file.
        created_ns: None,
        mounted: false,
    }
}
