//! The kind and space of a volume.

use std::fs::File;
use std::os::windows::io::AsRawHandle;
use std::path::Path;
use std::{io, ptr};

use windows_sys::Wdk::Storage::FileSystem::{
    FS_INFORMATION_CLASS, FileFsDeviceInformation, FileFsSizeInformation,
    NtQueryVolumeInformationFile,
};
use windows_sys::Win32::Storage::FileSystem::GetVolumeInformationByHandleW;
use windows_sys::Win32::System::IO::IO_STATUS_BLOCK;

use super::error::{completed, succeeded};
use super::open;
use crate::FileSystem;
use crate::space::Space;

/// `FILE_REMOTE_DEVICE` and `FILE_READ_ONLY_VOLUME`.
const REMOTE: u64 = 0x10;
const READ_ONLY: u32 = 0x8_0000;

/// Reads a structure of `N` 64-bit words.
fn query<const N: usize>(dir: &File, class: FS_INFORMATION_CLASS) -> io::Result<[u64; N]> {
    let mut words = [0; N];
    let bytes = size_of_val(&words) as u32;
    let status = &mut IO_STATUS_BLOCK::default();
    // SAFETY: The buffer has the given size, and any content is valid for it.
    completed(unsafe {
        NtQueryVolumeInformationFile(
            dir.as_raw_handle(),
            status,
            words.as_mut_ptr().cast(),
            bytes,
            class,
        )
    })?;
    Ok(words)
}

/// The name of the file system, and its flags.
fn describe(dir: &File) -> io::Result<(String, u32)> {
    let mut name = [0; 64];
    let mut flags = 0;
    // SAFETY: The only buffer has the given length, and the other outputs are optional.
    succeeded(unsafe {
        GetVolumeInformationByHandleW(
            dir.as_raw_handle(),
            ptr::null_mut(),
            0,
            ptr::null_mut(),
            ptr::null_mut(),
            &mut flags,
            name.as_mut_ptr(),
            name.len() as u32,
        )
    })?;
    Ok((String::from_utf16_lossy(&name).trim_end_matches('\0').to_owned(), flags))
}

pub(super) fn is_remote(file: &File) -> io::Result<bool> {
    // FILE_FS_DEVICE_INFORMATION: the type, then the characteristics.
    let [device] = query(file, FileFsDeviceInformation)?;
    Ok((device >> 32) & REMOTE != 0)
}

pub(crate) fn type_name(dir: &File) -> io::Result<String> {
    Ok(describe(dir)?.0)
}

pub(crate) fn file_system(dir: &File) -> io::Result<FileSystem> {
    if is_remote(dir)? {
        return Ok(FileSystem::Remote);
    }
    // The file ids of ReFS do not fit into 64 bits, and those of FAT change.
    Ok(if type_name(dir)? == "NTFS" { FileSystem::Native } else { FileSystem::Foreign })
}

pub(crate) fn space_at(dir: &Path) -> io::Result<Space> {
    space(&open::path(dir, 0, true)?)
}

pub(crate) fn space(dir: &File) -> io::Result<Space> {
    // FILE_FS_SIZE_INFORMATION: all units, those free for this user, then sectors in a unit and bytes in a sector.
    let [units, free, unit] = query(dir, FileFsSizeInformation)?;
    let unit = (unit >> 32) * (unit & u64::from(u32::MAX));
    let read_only = describe(dir).is_ok_and(|(_, flags)| flags & READ_ONLY != 0);
    Ok(Space::new(units.saturating_mul(unit), free.saturating_mul(unit), read_only))
}

/// Windows has no fixed number of files.
pub(crate) fn free_inodes(_: &File) -> io::Result<u64> {
    Ok(0)
}
