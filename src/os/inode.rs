//! Owners, modes and extended attributes of anything that has a name, and the names that are
//! neither files nor directories. Windows has none of these.

use std::{fs, io};

use crate::Meta;
use crate::sys::fs::inode as sys;

/// Each name of an extended attribute with its value, in order. On Linux, the access lists are
/// among them.
pub type Extended = Vec<(Vec<u8>, Vec<u8>)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Special {
    Pipe,
    /// A device node, with its major and minor number.
    Character(u32, u32),
    Block(u32, u32),
}

/// Whether this process may give files to other users.
pub fn is_root() -> bool {
    sys::is_root()
}

/// What a name has led to when it was opened. Whoever replaces the name afterwards, such as by a
/// symbolic link, cannot lead a change elsewhere.
#[derive(Debug)]
pub struct Inode(pub(crate) fs::File);

impl Inode {
    pub fn meta(&self) -> io::Result<Meta> {
        Meta::of_file(&self.0)
    }

    pub fn extended(&self) -> io::Result<Extended> {
        sys::extended(&self.0)
    }

    /// Sets an extended attribute, or removes it.
    pub fn set_extended(&self, name: &[u8], value: Option<&[u8]>) -> io::Result<()> {
        sys::set_extended(&self.0, name, value)
    }

    /// The system then clears setuid, setgid and capabilities.
    pub fn set_owner(&self, user: Option<u32>, group: Option<u32>) -> io::Result<()> {
        sys::set_owner(&self.0, user, group)
    }

    /// It must not be a symbolic link.
    pub fn set_mode(&self, mode: u32) -> io::Result<()> {
        sys::set_mode(&self.0, mode)
    }

    pub fn set_modified(&self, modified_ns: i64) -> io::Result<()> {
        sys::set_modified(&self.0, modified_ns)
    }
}
