//! Creates files and directories with permission bits.

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

use crate::Meta;

pub(crate) fn create_dir_all(path: &Path, mode: u32) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(mode).create(path)
}

pub(crate) fn create_new(path: &Path, mode: u32) -> io::Result<File> {
    File::options().read(true).write(true).create_new(true).mode(mode).open(path)
}

pub(crate) fn open_or_create(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    options.create(true).truncate(false).mode(0o600).open(path)
}

pub(crate) fn protect(path: &Path) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(mode_at(path)? & !0o077))
}

pub(crate) fn mode_at(path: &Path) -> io::Result<u32> {
    Ok(Meta::of_target(path)?.mode)
}

pub(crate) fn mode(file: &File) -> io::Result<u32> {
    Ok(Meta::of_file(file)?.mode)
}
