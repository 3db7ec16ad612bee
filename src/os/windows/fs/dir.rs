//! Operations on the names in an open directory.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::mem::offset_of;
use std::os::windows::ffi::OsStringExt;
use std::os::windows::io::AsRawHandle;
use std::path::Path;

use windows_sys::Wdk::Storage::FileSystem::{
    FILE_CREATE, FILE_DIRECTORY_FILE, FILE_NON_DIRECTORY_FILE, FILE_OPEN, FILE_OPEN_IF,
};
use windows_sys::Win32::Foundation::{ERROR_FILE_NOT_FOUND, ERROR_NO_MORE_FILES};
use windows_sys::Win32::Storage::FileSystem::{
    DELETE, FILE_ATTRIBUTE_HIDDEN, FILE_ATTRIBUTE_READONLY, FILE_DISPOSITION_FLAG_DELETE,
    FILE_DISPOSITION_FLAG_IGNORE_READONLY_ATTRIBUTE, FILE_DISPOSITION_FLAG_POSIX_SEMANTICS,
    FILE_DISPOSITION_INFO, FILE_DISPOSITION_INFO_EX, FILE_GENERIC_READ, FILE_GENERIC_WRITE,
    FILE_ID_BOTH_DIR_INFO, FILE_LIST_DIRECTORY, FILE_SHARE_DELETE, FILE_SHARE_READ,
    FileDispositionInfo, FileDispositionInfoEx, FileIdBothDirectoryInfo,
    GetFileInformationByHandleEx, READ_CONTROL,
};

use super::error::{retrying, succeeded, unsupported};
use super::file::{set_info, set_read_only};
use super::open::{self, Request, wide};
use super::security::{self, to_bytes};
use super::{file, meta};
use crate::error::has_code;
use crate::path::parent;
use crate::{Open, is_refused, name, path_bytes};

/// Bytes of directory entries that are read at once.
const LIST_BYTES: usize = 32 << 10;

fn directory(access: u32) -> Request<'static> {
    Request { options: FILE_DIRECTORY_FILE, ..Request::existing(access) }
}

fn regular(how: Open) -> Request<'static> {
    let access =
        if how == Open::Read { FILE_GENERIC_READ } else { FILE_GENERIC_READ | FILE_GENERIC_WRITE };
    let disposition = match how {
        Open::Read | Open::Write => FILE_OPEN,
        Open::Make => FILE_OPEN_IF,
        Open::MakeNew => FILE_CREATE,
    };
    Request { disposition, options: FILE_NON_DIRECTORY_FILE, ..Request::existing(access) }
}

/// The open directory of a path, and its checked last name.
pub(super) fn split(path: &Path) -> io::Result<(File, &[u8])> {
    let last = path_bytes(path.file_name().unwrap_or_default().as_ref());
    name::check(last)?;
    Ok((open::path(parent(path), 0, true)?, last))
}

pub(crate) fn open(path: &Path, follow: bool) -> io::Result<File> {
    if !follow && path.file_name().is_some() {
        let (above, name) = split(path)?;
        return child(&above, name);
    }
    let dir = open::path(path, FILE_LIST_DIRECTORY | READ_CONTROL, true)?;
    if meta::of_file(&dir)?.is_dir() { Ok(dir) } else { Err(ErrorKind::NotADirectory.into()) }
}

pub(crate) fn create(path: &Path) -> io::Result<()> {
    let (above, name) = split(path)?;
    make_plain_dir(&above, name)
}

pub(crate) fn child(dir: &File, name: &[u8]) -> io::Result<File> {
    directory(FILE_LIST_DIRECTORY | READ_CONTROL).content(dir, name)
}

pub(crate) fn make_dir(dir: &File, name: &[u8], private: bool) -> io::Result<()> {
    let mut request = Request { disposition: FILE_CREATE, ..directory(0) };
    if !private {
        return request.entry(dir, name).map(drop);
    }
    if name.starts_with(b".") {
        request.attributes = FILE_ATTRIBUTE_HIDDEN;
    }
    security::create_private(request, dir, name).map(drop)
}

pub(crate) fn make_plain_dir(dir: &File, name: &[u8]) -> io::Result<()> {
    make_dir(dir, name, false)
}

pub(crate) fn list(dir: &File, most: usize) -> io::Result<Vec<Vec<u8>>> {
    // The position in the listing belongs to the handle, which other threads may use.
    let dir = directory(FILE_LIST_DIRECTORY).open(dir, b"")?;
    let mut buffer = vec![0u64; LIST_BYTES / size_of::<u64>()];
    let mut names = Vec::new();
    while names.len() < most {
        // SAFETY: The buffer has the given size, and is aligned for the entries.
        let read = succeeded(unsafe {
            GetFileInformationByHandleEx(
                dir.as_raw_handle(),
                FileIdBothDirectoryInfo,
                buffer.as_mut_ptr().cast(),
                LIST_BYTES as u32,
            )
        });
        match read {
            Err(error)
                if has_code(
                    &error,
                    &[ERROR_NO_MORE_FILES, ERROR_FILE_NOT_FOUND].map(u32::cast_signed),
                ) =>
            {
                break;
            }
            read => read?,
        }
        add_names(to_bytes(&buffer), &mut names)
            .ok_or_else(|| io::Error::other("invalid directory listing"))?;
    }
    names.truncate(most);
    Ok(names)
}

/// Parses a chain of `FILE_ID_BOTH_DIR_INFO`.
fn add_names(mut entry: &[u8], names: &mut Vec<Vec<u8>>) -> Option<()> {
    loop {
        let number =
            |at: usize| Some(u32::from_le_bytes(*entry.get(at..)?.first_chunk()?) as usize);
        let name_bytes = number(offset_of!(FILE_ID_BOTH_DIR_INFO, FileNameLength))?;
        let name = entry.get(offset_of!(FILE_ID_BOTH_DIR_INFO, FileName)..)?.get(..name_bytes)?;
        let name = Vec::from_iter(name.as_chunks().0.iter().copied().map(u16::from_le_bytes));
        let name = OsString::from_wide(&name).into_encoded_bytes();
        if !matches!(&name[..], b"." | b"..") {
            names.push(name);
        }
        match number(offset_of!(FILE_ID_BOTH_DIR_INFO, NextEntryOffset))? {
            0 => return Some(()),
            next => entry = entry.get(next..)?,
        }
    }
}

pub(crate) fn open_file(dir: &File, name: &[u8], how: Open) -> io::Result<File> {
    regular(how).content(dir, name)
}

pub(crate) fn open_path(path: &Path, how: Open) -> io::Result<File> {
    let (above, name) = split(path)?;
    open_file(&above, name, how)
}

pub(crate) fn create_private(dir: &File, name: &[u8]) -> io::Result<File> {
    security::create_private(regular(Open::MakeNew), dir, name)
}

pub(crate) fn read_link(_: &File, _: &[u8]) -> io::Result<Vec<u8>> {
    Err(unsupported())
}

pub(crate) fn make_link(_: &File, _: &[u8], _: &[u8]) -> io::Result<()> {
    Err(unsupported())
}

pub(crate) fn check_unlocked(dir: &File, name: &[u8]) -> io::Result<()> {
    let request =
        Request { share: FILE_SHARE_READ | FILE_SHARE_DELETE, ..Request::existing(DELETE) };
    request.entry(dir, name).map(drop)
}

pub(crate) fn remove_file(dir: &File, name: &[u8]) -> io::Result<()> {
    let request = Request { options: FILE_NON_DIRECTORY_FILE, ..Request::existing(DELETE) };
    delete(&retrying(|| request.entry(dir, name))?)
}

pub(crate) fn remove_dir(dir: &File, name: &[u8]) -> io::Result<bool> {
    match delete(&retrying(|| directory(DELETE).content(dir, name))?) {
        Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => Ok(false),
        removed => removed.map(|()| true),
    }
}

fn delete(file: &File) -> io::Result<()> {
    let at_once = FILE_DISPOSITION_INFO_EX {
        Flags: FILE_DISPOSITION_FLAG_DELETE
            | FILE_DISPOSITION_FLAG_POSIX_SEMANTICS
            | FILE_DISPOSITION_FLAG_IGNORE_READONLY_ATTRIBUTE,
    };
    // SAFETY: The structure belongs to the class.
    match unsafe { set_info(file, FileDispositionInfoEx, &at_once) } {
        // On FAT and network drives, the name stays until the last handle is closed.
        Err(error) if is_refused(&error) => {
            let was_read_only = meta::basic(file)?.FileAttributes & FILE_ATTRIBUTE_READONLY != 0;
            set_read_only(file, false)?;
            // SAFETY: The structure belongs to the class.
            let deleted = unsafe {
                set_info(file, FileDispositionInfo, &FILE_DISPOSITION_INFO { DeleteFile: 1 })
            };
            if deleted.is_err() {
                set_read_only(file, was_read_only)?;
            }
            deleted
        }
        deleted => deleted,
    }
}

pub(crate) fn rename(dir: &File, name: &[u8], to: &File, new_name: &[u8]) -> io::Result<()> {
    let new_name = wide(new_name)?;
    retrying(|| super::rename::into(&Request::existing(DELETE).entry(dir, name)?, to, &new_name))
}

pub(crate) fn rename_path(from: &Path, to: &Path) -> io::Result<()> {
    let (dir, name) = split(from)?;
    let (new_dir, new_name) = split(to)?;
    rename(&dir, name, &new_dir, new_name)
}

pub(crate) fn replace_path(from: &Path, to: &Path) -> io::Result<()> {
    if !meta::of_path(from, false)?.is_dir() {
        return retrying(|| fs::rename(from, to));
    }
    // Windows would let a directory replace a file, and on most file systems not an empty directory.
    let (dir, name) = split(to)?;
    match remove_dir(&dir, name) {
        Ok(false) => Err(ErrorKind::DirectoryNotEmpty.into()),
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => rename_path(from, to),
    }
}

/// Windows has no such call.
pub(crate) fn exchange(_: &File, _: &[u8], _: &File, _: &[u8]) -> io::Result<bool> {
    Ok(false)
}

pub(crate) fn set_modified(dir: &File, name: &[u8], modified_ns: i64) -> io::Result<()> {
    file::set_modified(&Request::existing(0).entry(dir, name)?, modified_ns)
}
