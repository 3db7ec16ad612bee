//! Renames an open file, without replacing another.

use std::fs::File;
use std::os::windows::io::{AsRawHandle, RawHandle};
use std::{io, ptr};

use windows_sys::Wdk::Storage::FileSystem::{
    FILE_RENAME_INFORMATION, FileRenameInformation, NtSetInformationFile,
};
use windows_sys::Win32::Storage::FileSystem::GetFinalPathNameByHandleW;
use windows_sys::Win32::System::IO::IO_STATUS_BLOCK;

use super::error::{INVALID, classified, completed};
use super::volume::is_remote;
use crate::error::has_code;
use crate::is_unsupported;

/// Maximum length of a path, in UTF-16 units.
const PATH_UNITS_MAX: u32 = 32_768;

pub(super) fn into(file: &File, dir: &File, name: &[u16]) -> io::Result<()> {
    match set_name(file, dir.as_raw_handle(), name) {
        // SMB cannot name the target by a handle, and a network client need not translate it.
        Err(error)
            if (has_code(&error, &[INVALID]) || is_unsupported(&error)) && is_remote(dir)? =>
        {
            by_path(file, dir, name)
        }
        renamed => renamed,
    }
}

fn by_path(file: &File, dir: &File, name: &[u16]) -> io::Result<()> {
    let mut path = vec![0; PATH_UNITS_MAX as usize];
    // SAFETY: The buffer has the given length.
    match unsafe {
        GetFinalPathNameByHandleW(dir.as_raw_handle(), path.as_mut_ptr(), PATH_UNITS_MAX, 0)
    } {
        0 => return Err(classified(io::Error::last_os_error())),
        units @ 4..PATH_UNITS_MAX => path.truncate(units as usize),
        _ => return Err(io::ErrorKind::InvalidFilename.into()),
    }
    // Native calls spell the prefix `\\?\` as `\??\`.
    path[1] = b'?'.into();
    if !path.ends_with(&[b'\\'.into()]) {
        path.push(b'\\'.into());
    }
    path.extend(name);
    set_name(file, ptr::null_mut(), &path)
}

fn set_name(file: &File, root: RawHandle, name: &[u16]) -> io::Result<()> {
    let bytes = size_of::<FILE_RENAME_INFORMATION>() + size_of_val(name);
    let mut buffer = vec![0u64; bytes.div_ceil(size_of::<u64>())];
    let info = buffer.as_mut_ptr().cast::<FILE_RENAME_INFORMATION>();
    // SAFETY: The buffer is aligned, and has room for the structure with the name at its end. `ReplaceIfExists` stays false.
    unsafe {
        (*info).RootDirectory = root;
        (*info).FileNameLength = size_of_val(name) as u32;
        name.as_ptr().copy_to_nonoverlapping((&raw mut (*info).FileName).cast(), name.len());
    }
    let status = &mut IO_STATUS_BLOCK::default();
    // SAFETY: `info` leads to a complete structure of this class and size, and the handle is synchronous.
    completed(unsafe {
        NtSetInformationFile(
            file.as_raw_handle(),
            status,
            info.cast(),
            bytes as u32,
            FileRenameInformation,
        )
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use windows_sys::Win32::Storage::FileSystem::DELETE;

    use super::super::open;
    use super::*;

    #[test]
    fn a_rename_by_path_reaches_another_directory_and_replaces_nothing() {
        let top = tempfile::tempdir().unwrap();
        let below = top.path().join("a b");
        fs::create_dir(&below).unwrap();
        let dir = open::path(&below, 0, true).unwrap();
        let results = ["first", "second"].map(|name| {
            let path = top.path().join(name);
            fs::write(&path, name).unwrap();
            let file = open::path(&path, DELETE, false).unwrap();
            by_path(&file, &dir, &open::wide(b"new").unwrap()).map_err(|error| error.kind())
        });
        assert_eq!(results, [Ok(()), Err(io::ErrorKind::AlreadyExists)]);
        assert_eq!(fs::read(below.join("new")).unwrap(), b"first");
    }
}
