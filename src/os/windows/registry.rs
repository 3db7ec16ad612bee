//! Strings in the registry.

use std::io::{self, ErrorKind};
use std::ptr::null_mut;

use windows_sys::Win32::System::Registry::{
    HKEY, HKEY_CURRENT_USER, HKEY_LOCAL_MACHINE, REG_SZ, RRF_RT_REG_SZ, RegDeleteKeyValueW,
    RegGetValueW, RegSetKeyValueW,
};

use super::calls::{from_wide, wide};

/// A key that need not exist.
pub(super) struct Key {
    root: HKEY,
    path: Vec<u16>,
}

impl Key {
    pub(super) fn of_user(path: &str) -> Key {
        Key { root: HKEY_CURRENT_USER, path: wide(path) }
    }

    pub(super) fn of_machine(path: &str) -> Key {
        Key { root: HKEY_LOCAL_MACHINE, path: wide(path) }
    }

    /// Reads a short string.
    pub(super) fn get(&self, name: &str) -> io::Result<String> {
        let name = wide(name);
        let mut text = [0_u16; 512];
        let mut size = size_of_val(&text) as u32;
        // SAFETY: the strings are terminated, and the buffer has the given size.
        status(unsafe {
            let buffer = text.as_mut_ptr().cast();
            RegGetValueW(
                self.root,
                self.path.as_ptr(),
                name.as_ptr(),
                RRF_RT_REG_SZ,
                null_mut(),
                buffer,
                &mut size,
            )
        })?;
        Ok(from_wide(&text).to_string_lossy().into())
    }

    /// Writes a string, which is given without its final NUL.
    pub(super) fn set(&self, name: &str, text: &[u16]) -> io::Result<()> {
        let name = wide(name);
        let text = [text, &[0]].concat();
        let size = size_of_val(text.as_slice()) as u32;
        // SAFETY: the strings are terminated, and the value has the given size.
        status(unsafe {
            RegSetKeyValueW(
                self.root,
                self.path.as_ptr(),
                name.as_ptr(),
                REG_SZ,
                text.as_ptr().cast(),
                size,
            )
        })
    }

    /// Deletes a value if it exists.
    pub(super) fn delete(&self, name: &str) -> io::Result<()> {
        let name = wide(name);
        // SAFETY: the strings are terminated.
        match status(unsafe { RegDeleteKeyValueW(self.root, self.path.as_ptr(), name.as_ptr()) }) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            deleted => deleted,
        }
    }
}

fn status(code: u32) -> io::Result<()> {
    if code == 0 { Ok(()) } else { Err(io::Error::from_raw_os_error(code.cast_signed())) }
}
