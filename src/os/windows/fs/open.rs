//! Opens a name below a directory handle.

use std::fs::File;
use std::os::windows::fs::OpenOptionsExt;
use std::os::windows::io::{AsRawHandle, FromRawHandle};
use std::path::Path;
use std::{io, ptr};

use windows_sys::Wdk::Foundation::OBJECT_ATTRIBUTES;
use windows_sys::Wdk::Storage::FileSystem::{
    FILE_OPEN, FILE_OPEN_FOR_BACKUP_INTENT, FILE_OPEN_REPARSE_POINT, FILE_SYNCHRONOUS_IO_NONALERT,
    NtCreateFile,
};
use windows_sys::Win32::Foundation::{OBJ_CASE_INSENSITIVE, UNICODE_STRING};
use windows_sys::Win32::Storage::FileSystem::{
    FILE_ATTRIBUTE_NORMAL, FILE_FLAG_BACKUP_SEMANTICS, FILE_FLAG_OPEN_REPARSE_POINT,
    FILE_READ_ATTRIBUTES, FILE_SHARE_DELETE, FILE_SHARE_READ, FILE_SHARE_WRITE, SYNCHRONIZE,
};
use windows_sys::Win32::System::IO::IO_STATUS_BLOCK;

use super::error::{LINK, classified, completed};
use super::meta::{self, Reparse};
use super::security::Descriptor;

/// The arguments of `NtCreateFile`.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    pub access: u32,
    /// What others may do meanwhile.
    pub share: u32,
    pub disposition: u32,
    pub options: u32,
    /// For a new file.
    pub attributes: u32,
    /// For a new file; none to inherit from its directory.
    pub security: Option<&'a Descriptor>,
}

impl Request<'_> {
    /// Opens something that exists, and shares everything. Windows still refuses others an exclusive open while its data
    /// is open, and the rename of a directory above it.
    pub fn existing(access: u32) -> Request<'static> {
        Request {
            access,
            share: FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE,
            disposition: FILE_OPEN,
            options: 0,
            attributes: FILE_ATTRIBUTE_NORMAL,
            security: None,
        }
    }

    /// Opens a directory entry itself, even if it is a link.
    pub fn entry(self, dir: &File, name: &[u8]) -> io::Result<File> {
        Request { options: self.options | FILE_OPEN_REPARSE_POINT, ..self }.open(dir, name)
    }

    /// Opens the content of a file or directory. Fails for links and junctions.
    pub fn content(self, dir: &File, name: &[u8]) -> io::Result<File> {
        let entry = self.entry(dir, name)?;
        match meta::reparse(&entry)? {
            Reparse::None => Ok(entry),
            Reparse::Link => Err(io::Error::from_raw_os_error(LINK)),
            // A driver supplies the content of deduplicated files and cloud placeholders. Without it they read as zeros.
            Reparse::Filtered => {
                let file = Request { disposition: FILE_OPEN, ..self }.open(dir, name)?;
                let same = meta::of_file(&file)?.id() == meta::of_file(&entry)?.id();
                if same { Ok(file) } else { Err(io::Error::from_raw_os_error(LINK)) }
            }
        }
    }

    /// Opens an open file once more, with other rights.
    pub fn again(self, file: &File) -> io::Result<File> {
        self.entry(file, b"")
    }

    /// Follows a link at the end of the name.
    pub fn open(self, dir: &File, name: &[u8]) -> io::Result<File> {
        let mut name = wide(name)?;
        let bytes =
            u16::try_from(size_of_val(&name[..])).map_err(|_| io::ErrorKind::InvalidFilename)?;
        let name =
            UNICODE_STRING { Length: bytes, MaximumLength: bytes, Buffer: name.as_mut_ptr() };
        let object = OBJECT_ATTRIBUTES {
            Length: size_of::<OBJECT_ATTRIBUTES>() as u32,
            RootDirectory: dir.as_raw_handle(),
            ObjectName: &name,
            Attributes: OBJ_CASE_INSENSITIVE,
            SecurityDescriptor: self
                .security
                .map_or(ptr::null(), |security| security.as_ptr().cast()),
            SecurityQualityOfService: ptr::null(),
        };
        let mut handle = ptr::null_mut();
        // SAFETY: All pointers lead to values that outlive the call, and the length of the name is that of its buffer.
        completed(unsafe {
            NtCreateFile(
                &mut handle,
                self.access | FILE_READ_ATTRIBUTES | SYNCHRONIZE,
                &object,
                &mut IO_STATUS_BLOCK::default(),
                ptr::null(),
                self.attributes,
                self.share,
                self.disposition,
                self.options | FILE_SYNCHRONOUS_IO_NONALERT | FILE_OPEN_FOR_BACKUP_INTENT,
                ptr::null(),
                0,
            )
        })?;
        // SAFETY: The handle is new, and nothing else owns it.
        Ok(unsafe { File::from_raw_handle(handle) })
    }
}

/// Opens the file or directory at a path that the user has named.
pub(super) fn path(path: &Path, access: u32, follow: bool) -> io::Result<File> {
    let flags = FILE_FLAG_BACKUP_SEMANTICS | if follow { 0 } else { FILE_FLAG_OPEN_REPARSE_POINT };
    File::options()
        .access_mode(access | FILE_READ_ATTRIBUTES)
        .custom_flags(flags)
        .open(path)
        .map_err(classified)
}

/// A name in UTF-16.
pub(super) fn wide(name: &[u8]) -> io::Result<Vec<u16>> {
    let name = str::from_utf8(name).map_err(|_| io::ErrorKind::InvalidFilename)?;
    Ok(name.encode_utf16().collect())
}
