//! Creates files and directories whose access list names only this user.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::path::Path;

use windows_sys::Win32::Storage::FileSystem::{
    DELETE, FILE_APPEND_DATA, FILE_READ_DATA, FILE_WRITE_DATA, READ_CONTROL, WRITE_DAC, WRITE_OWNER,
};

use super::acl::Security;
use super::dir::{create_private, make_dir, open_file, split};
use super::{meta, open, security};
use crate::Open;
use crate::path::parent;

/// The rights with which a file can be changed. For a directory, the first two allow adding names.
pub(super) const CHANGE: u32 =
    FILE_WRITE_DATA | FILE_APPEND_DATA | DELETE | WRITE_DAC | WRITE_OWNER;

fn is_private(mode: u32) -> bool {
    mode & 0o077 == 0
}

pub(crate) fn create_dir_all(path: &Path, mode: u32) -> io::Result<()> {
    if !is_private(mode) || path.file_name().is_none() || path.is_dir() {
        return fs::create_dir_all(path);
    }
    create_dir_all(parent(path), mode)?;
    let (above, name) = split(path)?;
    match make_dir(&above, name, true) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists && path.is_dir() => Ok(()),
        made => made,
    }
}

pub(crate) fn create_new(path: &Path, mode: u32) -> io::Result<File> {
    let (dir, name) = split(path)?;
    if is_private(mode) { create_private(&dir, name) } else { open_file(&dir, name, Open::MakeNew) }
}

pub(crate) fn open_or_create(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    match create_new(path, 0o600) {
        Err(error) if !path.exists() => Err(error),
        _ => options.open(path),
    }
}

pub(crate) fn protect(path: &Path) -> io::Result<()> {
    let file = open::path(path, 0, true)?;
    security::set(&file, &Security::private(security::user()?, meta::of_file(&file)?.is_dir()))
}

pub(crate) fn mode_at(path: &Path) -> io::Result<u32> {
    mode(&open::path(path, READ_CONTROL, true)?)
}

pub(crate) fn mode(file: &File) -> io::Result<u32> {
    let others = security::of(file)?.rights_of_others(security::user()?);
    let read = if others & FILE_READ_DATA == 0 { 0 } else { 0o044 };
    let write = if others & CHANGE == 0 { 0 } else { 0o022 };
    Ok(0o600 | read | write)
}
