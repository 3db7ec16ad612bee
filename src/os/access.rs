//! Who may read the files that kith creates.
//!
//! Other nodes send no permission bits, so a private key cannot be distinguished from a holiday picture, and only the
//! owner can read new files. If the directory has the setgid bit, its group can read them as well. If the directory has
//! a default access list, that list decides instead.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::fchown;
use std::path::Path;

use rustix::fs::{
    Mode, RawMode, XattrFlags, fchmod, fgetxattr, fgetxattr_query, fremovexattr, fsetxattr, fstat,
    getxattr_query, stat,
};
use rustix::io::Errno;

use super::{Meta, is_refused};

/// The default access list of a directory, which applies to new files in it.
const DEFAULT_ACL: &str = "system.posix_acl_default";
/// The access list of a file.
const ACCESS_ACL: &str = "system.posix_acl_access";

/// The most that is allowed in a setgid directory.
pub(super) const SHARED_WITH_GROUP: RawMode = 0o750;

/// The permission bits for a new file or directory. The parent directory limits which bits of `all` it gets, and the
/// umask may remove more.
fn new_mode(all: RawMode, directory: RawMode, has_acl: bool) -> Mode {
    let shared = Mode::from_raw_mode(directory).contains(Mode::SGID);
    let allowed = match (has_acl, shared) {
        (true, _) => 0o777,
        (false, true) => SHARED_WITH_GROUP,
        (false, false) => 0o700,
    };
    Mode::from_raw_mode(all & allowed)
}

/// The mode with which to create a file or directory in an open directory. `all`: the most that it may get.
pub fn mode_below(dir: impl AsFd, all: RawMode) -> Mode {
    let has_acl = fgetxattr_query(&dir, DEFAULT_ACL).is_ok_and(|bytes| bytes > 0);
    new_mode(all, fstat(&dir).map_or(0, |dir| dir.st_mode), has_acl)
}

/// As [`mode_below`], for a directory that is not open.
pub fn mode_in(dir: &Path, all: RawMode) -> Mode {
    let has_acl = getxattr_query(dir, DEFAULT_ACL).is_ok_and(|bytes| bytes > 0);
    new_mode(all, stat(dir).map_or(0, |dir| dir.st_mode), has_acl)
}

/// The permissions for a file that is written in one directory and then moved to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Access {
    /// The permission bits, unless there is an access list.
    mode: u32,
    acl: Option<Vec<u8>>,
    user: Option<u32>,
    group: u32,
}

impl Access {
    /// What a file gets that is created in this directory.
    pub(super) fn below(dir: &File) -> io::Result<Access> {
        let meta = Meta::at(dir, b"")?;
        let shared = Mode::from_raw_mode(meta.mode).contains(Mode::SGID);
        let group = if shared { meta.group } else { rustix::process::getegid().as_raw() };
        Ok(Access {
            mode: new_mode(0o666, meta.mode, false).bits(),
            acl: acl(dir, DEFAULT_ACL)?,
            user: None,
            group,
        })
    }

    /// What this file has.
    pub(super) fn of(file: &File) -> io::Result<Access> {
        let meta = Meta::at(file, b"")?;
        Ok(Access {
            mode: meta.mode & 0o777,
            acl: acl(file, ACCESS_ACL)?,
            user: Some(meta.user),
            group: meta.group,
        })
    }

    /// Whether both name the same group.
    pub fn has_group_of(&self, other: &Access) -> bool {
        self.group == other.group
    }

    pub(super) fn give_group(&self, file: &File) -> io::Result<bool> {
        let meta = Meta::at(file, b"")?;
        if let Some(user) =
            self.user.filter(|user| *user != meta.user && rustix::process::geteuid().is_root())
        {
            allowed(fchown(file, Some(user), None))?;
        }
        Ok(meta.group == self.group || allowed(fchown(file, None, Some(self.group)))?)
    }

    pub(super) fn give(&self, file: &File, executable: bool) -> io::Result<()> {
        let grouped = self.give_group(file)?;
        let mut mode = self.mode;
        match &self.acl {
            Some(acl)
                if allowed(
                    fsetxattr(file, ACCESS_ACL, acl, XattrFlags::empty()).map_err(Into::into),
                )? =>
            {
                mode = Meta::at(file, b"")?.mode & 0o777;
            }
            Some(_) => mode &= 0o700,
            // The file may have inherited a list from the directory in which it was written.
            None if acl(file, ACCESS_ACL)?.is_some() => fremovexattr(file, ACCESS_ACL)?,
            None => {}
        }
        // The rights of one group must not go to another.
        set_mode(file, if grouped { mode } else { mode & !0o070 }, executable)
    }
}

/// Lets the group into a new directory below a setgid one, if the umask has kept it out.
pub(super) fn restore_group_access(dir: &File) -> io::Result<()> {
    let mode = Meta::at(dir, b"")?.mode;
    if mode & SHARED_WITH_GROUP != SHARED_WITH_GROUP {
        allowed(fchmod(dir, Mode::from_raw_mode(mode | SHARED_WITH_GROUP)).map_err(Into::into))?;
    }
    Ok(())
}

pub(super) fn set_executable(file: &File, executable: bool) -> io::Result<()> {
    let meta = Meta::at(file, b"")?;
    if meta.is_executable() == executable {
        Ok(())
    } else {
        set_mode(file, meta.mode & 0o777, executable)
    }
}

fn set_mode(file: &File, mode: u32, executable: bool) -> io::Result<()> {
    let mode = match (executable, mode & 0o100 != 0) {
        (false, _) => mode & !0o111,
        (true, true) => mode,
        // Everyone who may read a new program may run it.
        (true, false) => mode | 0o100 | (mode & 0o044) >> 2,
    };
    allowed(fchmod(file, Mode::from_raw_mode(mode)).map_err(Into::into)).map(drop)
}

/// Whether an operation was carried out. It is no error if the disk has no such attribute, or only lets others set it.
fn allowed(result: io::Result<()>) -> io::Result<bool> {
    match result {
        Err(error) if is_refused(&error) => Ok(false),
        result => result.map(|()| true),
    }
}

fn acl(file: &File, name: &str) -> io::Result<Option<Vec<u8>>> {
    let mut list = match fgetxattr_query(file, name) {
        Ok(0) | Err(Errno::NODATA | Errno::NOTSUP | Errno::NOSYS) => return Ok(None),
        bytes => vec![0; bytes?],
    };
    let bytes = fgetxattr(file, name, &mut list[..])?;
    list.truncate(bytes);
    Ok(Some(list))
}
