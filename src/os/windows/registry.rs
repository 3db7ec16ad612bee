//! Values in the registry.

use std::io::{self, ErrorKind};
use std::ptr::null_mut;

use windows_sys::Win32::Foundation::{ERROR_MORE_DATA, ERROR_NO_MORE_ITEMS};
use windows_sys::Win32::System::Registry::{
    HKEY, HKEY_CURRENT_USER, HKEY_LOCAL_MACHINE, KEY_QUERY_VALUE, REG_SZ, RRF_RT_REG_DWORD,
    RRF_RT_REG_SZ, RegCloseKey, RegDeleteKeyValueW, RegEnumValueW, RegGetValueW, RegOpenKeyExW,
    RegSetKeyValueW,
};

use super::calls::{from_wide, wide};

/// Maximum number of values that are read from a key.
const VALUES_MAX: u32 = 50_000;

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
        let mut text = [0; 512];
        self.read(name, RRF_RT_REG_SZ, &mut text)?;
        Ok(from_wide(&text).to_string_lossy().into())
    }

    pub(super) fn number(&self, name: &str) -> io::Result<u32> {
        let mut halves = [0; 2];
        self.read(name, RRF_RT_REG_DWORD, &mut halves)?;
        Ok(u32::from(halves[1]) << 16 | u32::from(halves[0]))
    }

    fn read(&self, name: &str, kind: u32, value: &mut [u16]) -> io::Result<()> {
        let name = wide(name);
        let mut size = size_of_val(value) as u32;
        // SAFETY: the strings are terminated, and the buffer has the given size.
        status(unsafe {
            let buffer = value.as_mut_ptr().cast();
            RegGetValueW(
                self.root,
                self.path.as_ptr(),
                name.as_ptr(),
                kind,
                null_mut(),
                buffer,
                &mut size,
            )
        })
    }

    /// Reads all strings, except very long ones.
    pub(super) fn strings(&self) -> io::Result<Vec<String>> {
        let mut key = null_mut();
        // SAFETY: the path is terminated, and the output is a valid pointer.
        status(unsafe {
            RegOpenKeyExW(self.root, self.path.as_ptr(), 0, KEY_QUERY_VALUE, &mut key)
        })?;
        let strings = strings_in(key);
        // SAFETY: the key is open, and is not used again.
        status(unsafe { RegCloseKey(key) }).and(strings)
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

fn strings_in(key: HKEY) -> io::Result<Vec<String>> {
    let mut strings = Vec::new();
    for index in 0..VALUES_MAX {
        let mut name = [0_u16; 1024];
        let mut name_units = name.len() as u32;
        let mut text = [0_u16; 4096];
        let mut size = size_of_val(&text) as u32;
        let mut kind = 0;
        // SAFETY: the buffers have the given sizes, and the call checks the key.
        let code = unsafe {
            RegEnumValueW(
                key,
                index,
                name.as_mut_ptr(),
                &mut name_units,
                null_mut(),
                &mut kind,
                text.as_mut_ptr().cast(),
                &mut size,
            )
        };
        match code {
            ERROR_NO_MORE_ITEMS => break,
            ERROR_MORE_DATA => {}
            0 if kind == REG_SZ => strings.push(from_wide(&text).to_string_lossy().into()),
            code => status(code)?,
        }
    }
    Ok(strings)
}

fn status(code: u32) -> io::Result<()> {
    if code == 0 { Ok(()) } else { Err(io::Error::from_raw_os_error(code.cast_signed())) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_string_does_not_hide_the_others() {
        let key = Key::of_user(r"Software\kith-tests");
        key.set("a", &[b'x'.into(); 5000]).unwrap();
        key.set("b", &[b'y'.into()]).unwrap();
        let strings = key.strings();
        key.delete("a").and(key.delete("b")).unwrap();
        assert_eq!(strings.unwrap(), ["y"]);
    }
}
