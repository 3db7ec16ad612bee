//! Reads and sets security descriptors.

use std::ffi::c_void;
use std::fs::File;
use std::os::windows::io::{AsRawHandle, FromRawHandle, OwnedHandle};
use std::sync::OnceLock;
use std::{io, ptr, slice};

use windows_sys::Wdk::Storage::FileSystem::FILE_DIRECTORY_FILE;
use windows_sys::Win32::Security::{
    DACL_SECURITY_INFORMATION, GetKernelObjectSecurity, GetTokenInformation,
    OWNER_SECURITY_INFORMATION, SetKernelObjectSecurity, TOKEN_QUERY, TokenUser,
};
use windows_sys::Win32::Storage::FileSystem::{READ_CONTROL, WRITE_DAC};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, OpenProcessToken};

use super::acl::{Security, Sid};
use super::error::succeeded;
use super::open::Request;
use super::volume::is_remote;
use crate::{is_refused, is_unsupported};

/// A security descriptor, aligned for system calls.
pub(super) struct Descriptor(Vec<u64>);

impl Descriptor {
    fn new(security: &Security) -> Descriptor {
        let mut bytes = security.encode();
        bytes.resize(bytes.len().next_multiple_of(size_of::<u64>()), 0);
        Descriptor(bytes.as_chunks().0.iter().copied().map(u64::from_ne_bytes).collect())
    }

    /// Valid while this value lives. The system only reads it.
    pub fn as_ptr(&self) -> *const c_void {
        self.0.as_ptr().cast()
    }
}

/// The bytes of an aligned buffer.
pub(super) fn to_bytes(words: &[u64]) -> &[u8] {
    // SAFETY: The same memory with the same lifetime, and every byte of a number is initialised.
    unsafe { slice::from_raw_parts(words.as_ptr().cast(), size_of_val(words)) }
}

/// The user that this process runs as.
pub(super) fn user() -> io::Result<&'static Sid> {
    static USER: OnceLock<Sid> = OnceLock::new();
    if let Some(user) = USER.get() {
        return Ok(user);
    }
    let mut token = ptr::null_mut();
    // SAFETY: The output is a valid pointer, and the handle of this process needs no closing.
    succeeded(unsafe { OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &mut token) })?;
    // SAFETY: The handle is new, and nothing else owns it.
    let token = unsafe { OwnedHandle::from_raw_handle(token) };
    // A TOKEN_USER, which begins with a pointer to the SID behind it.
    let mut buffer = [0u64; 16];
    let bytes = size_of_val(&buffer) as u32;
    // SAFETY: The buffer has the given size, and is aligned for the structure.
    succeeded(unsafe {
        GetTokenInformation(
            token.as_raw_handle(),
            TokenUser,
            buffer.as_mut_ptr().cast(),
            bytes,
            &mut 0,
        )
    })?;
    let at = (buffer[0] as usize).wrapping_sub(buffer.as_ptr().addr());
    let user = to_bytes(&buffer)
        .get(at..)
        .and_then(Sid::parse)
        .ok_or_else(|| io::Error::other("invalid access token"))?;
    Ok(USER.get_or_init(|| user))
}

/// The handle needs `READ_CONTROL`, which is part of every right to read or write.
pub(super) fn of(file: &File) -> io::Result<Security> {
    let mut buffer = vec![0u64; 64];
    loop {
        let bytes = size_of_val(&buffer[..]) as u32;
        let mut needed = 0;
        let wanted = OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION;
        // SAFETY: The buffer has the given size.
        let read = succeeded(unsafe {
            GetKernelObjectSecurity(
                file.as_raw_handle(),
                wanted,
                buffer.as_mut_ptr().cast(),
                bytes,
                &mut needed,
            )
        });
        return match read {
            Ok(()) => Security::parse(to_bytes(&buffer))
                .ok_or_else(|| io::Error::other("invalid security descriptor")),
            Err(_) if needed > bytes => {
                buffer.resize((needed as usize).div_ceil(size_of::<u64>()), 0);
                continue;
            }
            Err(error) if is_unsupported(&error) => Ok(Security::default()),
            Err(error) => Err(error),
        };
    }
}

/// Creates a file or directory for this user only.
pub(super) fn create_private(request: Request, dir: &File, name: &[u8]) -> io::Result<File> {
    let security = Security::private(user()?, request.options & FILE_DIRECTORY_FILE != 0);
    if !is_remote(dir)? {
        return Request { security: Some(&Descriptor::new(&security)), ..request }.entry(dir, name);
    }
    // Only the owner of the new file tells which account this user has on the server.
    let file = request.entry(dir, name)?;
    match set(&file, &security) {
        Err(error) if is_refused(&error) => {
            log::debug!("a private file keeps the permissions that its server gave it: {error}")
        }
        set => set?,
    }
    Ok(file)
}

/// Replaces the access list. What a directory already contains keeps its own.
pub(super) fn set(file: &File, security: &Security) -> io::Result<()> {
    let file = Request::existing(READ_CONTROL | WRITE_DAC).again(file)?;
    let account = if is_remote(&file)? { of(&file)?.owner } else { None };
    let descriptor = match account {
        Some(account) => Descriptor::new(&security.on_server(user()?, &account)),
        None => Descriptor::new(security),
    };
    // SAFETY: The descriptor is complete and outlives the call, which only reads it.
    succeeded(unsafe {
        SetKernelObjectSecurity(
            file.as_raw_handle(),
            DACL_SECURITY_INFORMATION,
            descriptor.as_ptr().cast_mut(),
        )
    })
}
