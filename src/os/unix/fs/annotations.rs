//! The extended attributes in which file managers keep tags and comments.

use std::fs::File;
use std::io;

use rustix::fs::{XattrFlags, fsetxattr};

use super::access::allowed;
use super::inode::extended_of;
use crate::inode::Extended;

/// The other namespaces grant rights, or describe the content.
const PREFIX: &[u8] = if cfg!(target_os = "macos") { b"com.apple.metadata:" } else { b"user." };

/// Each name with its value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Annotations(Extended);

impl Annotations {
    pub fn of(file: &File) -> io::Result<Annotations> {
        extended_of(file, |name| name.starts_with(PREFIX)).map(Annotations)
    }

    /// The file must be writable.
    pub fn give(&self, file: &File) -> io::Result<()> {
        for (name, value) in &self.0 {
            allowed(fsetxattr(file, &name[..], value, XattrFlags::empty()).map_err(Into::into))?;
        }
        Ok(())
    }
}
