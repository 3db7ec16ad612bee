//! Changes names in a directory that its owner has made read-only, as git-annex and Go do.

use std::io;

use kith_os::inode::Inode;
use kith_os::{CAPABILITIES, Dir, is_refused};

const OWNER_WRITE: u32 = 0o200;

/// Keeps a directory writable while it lives. After a crash, the directory stays so.
pub(super) struct Opened {
    inode: Inode,
    mode: u32,
}

impl Opened {
    /// None if the directory is writable already, or only another user can make it so.
    pub fn of(dir: &Dir) -> io::Result<Option<Opened>> {
        let mode = dir.meta()?.mode;
        if !CAPABILITIES.modes || mode & OWNER_WRITE != 0 {
            return Ok(None);
        }
        let inode = dir.own_inode()?;
        match inode.set_mode(mode | OWNER_WRITE) {
            Err(error) if is_refused(&error) => Ok(None),
            opened => opened.map(|()| Some(Opened { inode, mode })),
        }
    }
}

impl Drop for Opened {
    fn drop(&mut self) {
        if let Err(error) = self.inode.set_mode(self.mode) {
            log::warn!("cannot make a directory read-only again: {error}");
        }
    }
}
