//! The extended attributes in which file managers keep tags and comments.

use std::fs::File;
use std::io;

use rustix::fs::{XattrFlags, fgetxattr, fgetxattr_query, flistxattr, flistxattr_query, fsetxattr};
use rustix::io::Errno;

use super::access::allowed;

/// The other namespaces grant rights, or describe the content.
const PREFIX: &[u8] = if cfg!(target_os = "macos") { b"com.apple.metadata:" } else { b"user." };

/// Each name with its value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Annotations(Vec<(Vec<u8>, Vec<u8>)>);

impl Annotations {
    pub fn of(file: &File) -> io::Result<Annotations> {
        let mut names = match flistxattr_query(file) {
            Ok(0) | Err(Errno::NOTSUP | Errno::NOSYS) => return Ok(Annotations::default()),
            bytes => vec![0; bytes?],
        };
        let bytes = flistxattr(file, &mut names[..])?;
        let names = names[..bytes].split(|byte| *byte == 0).filter(|name| name.starts_with(PREFIX));
        let read = |name: &[u8]| {
            let mut value = vec![0; fgetxattr_query(file, name)?];
            let bytes = fgetxattr(file, name, &mut value[..])?;
            value.truncate(bytes);
            Ok((name.to_vec(), value))
        };
        names.map(read).collect::<io::Result<_>>().map(Annotations)
    }

    /// The file must be writable.
    pub fn give(&self, file: &File) -> io::Result<()> {
        for (name, value) in &self.0 {
            allowed(fsetxattr(file, &name[..], value, XattrFlags::empty()).map_err(Into::into))?;
        }
        Ok(())
    }
}
