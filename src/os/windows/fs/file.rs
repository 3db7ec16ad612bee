//! Operations on an open file. A handle only allows what it was opened for, so some of them open the file again.

use std::fs::{File, TryLockError};
use std::io::{self, ErrorKind, Read, Write};
use std::os::windows::fs::FileExt;
use std::os::windows::io::AsRawHandle;
use std::ptr;

use windows_sys::Wdk::Storage::FileSystem::FILE_OVERWRITE_IF;
use windows_sys::Win32::Storage::FileSystem::{
    FILE_APPEND_DATA, FILE_ATTRIBUTE_NORMAL, FILE_ATTRIBUTE_READONLY, FILE_ATTRIBUTE_SPARSE_FILE,
    FILE_BASIC_INFO, FILE_GENERIC_READ, FILE_GENERIC_WRITE, FILE_INFO_BY_HANDLE_CLASS,
    FILE_WRITE_ATTRIBUTES, FileBasicInfo, LockFile, SetFileInformationByHandle,
};
use windows_sys::Win32::System::IO::DeviceIoControl;
use windows_sys::Win32::System::Ioctl::{FILE_SET_SPARSE_BUFFER, FSCTL_SET_SPARSE};

use super::error::{DENIED, classified, succeeded};
use super::open::Request;
use super::{meta, volume};
use crate::error::has_code;

/// A file that grows by at least this much becomes sparse. Otherwise NTFS allocates all of it at once, and writes zeros up
/// to each piece that arrives early.
const SPARSE_BYTES: u64 = 4 << 20;
/// The upper half of the offset of the byte that [`try_lock`] locks. A locked byte cannot be read by others.
const LOCK_OFFSET_HIGH: u32 = 1 << 16;

pub(crate) fn read_at(file: &File, mut buffer: &mut [u8], mut offset: u64) -> io::Result<()> {
    while !buffer.is_empty() {
        let read = file.seek_read(buffer, offset).map_err(classified)?;
        if read == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        buffer = &mut buffer[read..];
        offset += read as u64;
    }
    Ok(())
}

pub(crate) fn write_at(file: &File, mut bytes: &[u8], mut offset: u64) -> io::Result<()> {
    while !bytes.is_empty() {
        let written = file.seek_write(bytes, offset).map_err(classified)?;
        if written == 0 {
            return Err(ErrorKind::WriteZero.into());
        }
        bytes = &bytes[written..];
        offset += written as u64;
    }
    Ok(())
}

pub(crate) fn set_len(file: &File, bytes: u64) -> io::Result<()> {
    if bytes.saturating_sub(file.metadata()?.len()) >= SPARSE_BYTES
        && let Err(error) = set_sparse(file, true)
    {
        log::debug!("a file is allocated at once, because it cannot be sparse: {error}");
    }
    file.set_len(bytes)
}

/// Windows refuses to mount a disk image that is marked as sparse. Removing the mark allocates the holes, so other files
/// with holes keep it, and so does an image that would take most of the free space.
pub(crate) fn seal(file: &File) -> io::Result<()> {
    if meta::basic(file)?.FileAttributes & FILE_ATTRIBUTE_SPARSE_FILE == 0 {
        return Ok(());
    }
    let about = meta::of_file(file)?;
    let holes = about.bytes.saturating_sub(about.allocated);
    if holes > 0 && !is_disk_image(file, about.bytes)? {
        return Ok(());
    }
    if holes > volume::space(file)?.free / 2 {
        return Err(ErrorKind::StorageFull.into());
    }
    set_sparse(&Request::existing(FILE_GENERIC_WRITE).again(file)?, false)
}

/// Looks for the signatures of VHDX, VHD, ISO 9660 and UDF, because a partial file does not have its name yet.
fn is_disk_image(file: &File, bytes: u64) -> io::Result<bool> {
    let footer = bytes.saturating_sub(512);
    for (offset, signature) in
        [(0, "vhdxfile"), (footer, "conectix"), (0x8001, "CD001"), (0x8001, "BEA01")]
    {
        let mut found = [0; 8];
        let read = file.seek_read(&mut found, offset).map_err(classified)?;
        if found[..read].starts_with(signature.as_bytes()) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn set_sparse(file: &File, sparse: bool) -> io::Result<()> {
    let input = FILE_SET_SPARSE_BUFFER { SetSparse: sparse.into() };
    // SAFETY: The input has the type and size that the control code expects, and the handle is synchronous.
    succeeded(unsafe {
        DeviceIoControl(
            file.as_raw_handle(),
            FSCTL_SET_SPARSE,
            (&raw const input).cast(),
            size_of_val(&input) as u32,
            ptr::null_mut(),
            0,
            &mut 0,
            ptr::null_mut(),
        )
    })
}

/// Holes are read like other data.
pub(crate) fn is_hole(_: &File, _: u64, _: u64) -> bool {
    false
}

pub(crate) fn sync_data(file: &File) -> io::Result<()> {
    sync_all(file)
}

pub(crate) fn sync_all(file: &File) -> io::Result<()> {
    match file.sync_all() {
        // Flushing needs the right to write, which nobody gets for a read-only file.
        Err(error) if has_code(&error, &[DENIED]) && meta::of_file(file)?.mode & 0o200 == 0 => {
            Ok(())
        }
        Err(error) if has_code(&error, &[DENIED]) => {
            Request::existing(FILE_APPEND_DATA).again(file)?.sync_all()
        }
        synced => synced,
    }
}

/// # Safety
/// `T` must be the structure of `class`.
pub(super) unsafe fn set_info<T>(
    file: &File,
    class: FILE_INFO_BY_HANDLE_CLASS,
    info: &T,
) -> io::Result<()> {
    let buffer = ptr::from_ref(info).cast();
    // SAFETY: The buffer has the given size, and the caller vouches for its type.
    succeeded(unsafe {
        SetFileInformationByHandle(file.as_raw_handle(), class, buffer, size_of::<T>() as u32)
    })
}

/// Fields that are zero stay as they are.
fn set_basic(file: &File, info: &FILE_BASIC_INFO) -> io::Result<()> {
    let file = Request::existing(FILE_WRITE_ATTRIBUTES).again(file)?;
    // SAFETY: The structure belongs to the class.
    unsafe { set_info(&file, FileBasicInfo, info) }
}

pub(crate) fn set_modified(file: &File, modified_ns: i64) -> io::Result<()> {
    set_basic(
        file,
        &FILE_BASIC_INFO {
            LastWriteTime: meta::file_time(modified_ns),
            ..FILE_BASIC_INFO::default()
        },
    )
}

pub(super) fn set_read_only(file: &File, read_only: bool) -> io::Result<()> {
    let old = meta::basic(file)?.FileAttributes;
    let new =
        if read_only { old | FILE_ATTRIBUTE_READONLY } else { old & !FILE_ATTRIBUTE_READONLY };
    if new == old {
        return Ok(());
    }
    set_basic(
        file,
        &FILE_BASIC_INFO {
            FileAttributes: match new & !FILE_ATTRIBUTE_NORMAL {
                // It is only valid alone, and zero would change nothing.
                0 => FILE_ATTRIBUTE_NORMAL,
                others => others,
            },
            ..FILE_BASIC_INFO::default()
        },
    )
}

pub(crate) fn set_attribute(file: &File, name: &str, value: &[u8]) -> io::Result<()> {
    // Writing to any stream changes the time of the whole file.
    let modified_ns = meta::of_file(file)?.modified_ns();
    let request =
        Request { disposition: FILE_OVERWRITE_IF, ..Request::existing(FILE_GENERIC_WRITE) };
    request.open(file, format!(":{name}").as_bytes())?.write_all(value)?;
    set_modified(file, modified_ns)
}

pub(crate) fn attribute(file: &File, name: &str, buffer: &mut [u8]) -> io::Result<usize> {
    Request::existing(FILE_GENERIC_READ).open(file, format!(":{name}").as_bytes())?.read(buffer)
}

pub(crate) fn try_lock(file: &File) -> Result<(), TryLockError> {
    // SAFETY: The call takes no pointers.
    succeeded(unsafe { LockFile(file.as_raw_handle(), 0, LOCK_OFFSET_HIGH, 1, 0) }).map_err(
        |error| {
            if error.kind() == ErrorKind::ResourceBusy {
                TryLockError::WouldBlock
            } else {
                TryLockError::Error(error)
            }
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_images_are_recognised_by_their_content() {
        for (bytes, offset, text, expected) in [
            (65_536, 0, "vhdxfile", true),
            (65_536, 65_024, "conectix", true),
            (65_536, 32_768, "\x01CD001", true),
            (65_536, 0, "CD001", false),
            (4, 0, "vhdx", false),
        ] {
            let file = tempfile::tempfile().unwrap();
            file.set_len(bytes).unwrap();
            write_at(&file, text.as_bytes(), offset).unwrap();
            assert_eq!(is_disk_image(&file, bytes).unwrap(), expected, "{text}");
        }
    }
}
