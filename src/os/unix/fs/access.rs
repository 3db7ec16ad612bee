//! Permission bits, owners and groups. [`crate::access`] has the policy.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, fchown};
use std::path::Path;

use rustix::fs::{Mode, RawMode, fchmod};

use super::annotations::Annotations;
use crate::sys::fs::acl;
pub(crate) use crate::sys::fs::umask;
use crate::{Meta, is_refused};

const SETGID: u32 = 0o2000;
/// The most that is allowed in a setgid directory.
pub(super) const SHARED_WITH_GROUP: u32 = 0o750;

pub(super) fn bits(mode: u32) -> Mode {
    // The type has 16 bits on macOS, which is enough for permissions.
    Mode::from_raw_mode(mode as RawMode)
}

/// The permission bits for a new file or directory. The parent directory limits which bits of `all` it gets, and the
/// umask may remove more.
fn new_mode(all: u32, directory: u32, has_acl: bool) -> u32 {
    let allowed = match (has_acl, directory & SETGID != 0) {
        (true, _) => 0o777,
        (false, true) => SHARED_WITH_GROUP,
        (false, false) => 0o700,
    };
    all & allowed
}

/// The mode with which to create a file or directory in an open directory. `all`: the most that it may get.
pub(super) fn mode_below(dir: &File, all: u32) -> u32 {
    let has_acl = acl::default_of(dir).is_ok_and(|list| list.is_some());
    new_mode(all, Meta::of_file(dir).map_or(0, |dir| dir.mode), has_acl)
}

/// As [`mode_below`], for a directory that is not open.
pub(super) fn mode_in(dir: &Path, all: u32) -> u32 {
    new_mode(all, Meta::of_target(dir).map_or(0, |dir| dir.mode), acl::has_default(dir))
}

/// The permissions and annotations for a file that is written in one directory and then moved to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Access {
    /// The permission bits, unless there is an access list.
    mode: u32,
    acl: Option<Vec<u8>>,
    user: Option<u32>,
    group: u32,
    annotations: Annotations,
}

impl Access {
    /// What a file gets that is created in this directory.
    pub(crate) fn below(dir: &File) -> io::Result<Access> {
        let meta = Meta::of_file(dir)?;
        let shared = meta.mode & SETGID != 0;
        let group = if shared { meta.group } else { rustix::process::getegid().as_raw() };
        Ok(Access {
            mode: new_mode(0o666, meta.mode, false),
            acl: acl::default_of(dir)?,
            user: None,
            group,
            annotations: Annotations::default(),
        })
    }

    pub(crate) fn of(file: &File) -> io::Result<Access> {
        let meta = Meta::of_file(file)?;
        Ok(Access {
            mode: meta.mode & 0o777,
            acl: acl::of(file)?,
            user: Some(meta.user),
            group: meta.group,
            annotations: Annotations::of(file)?,
        })
    }

    pub(crate) fn has_group_of(&self, other: &Access) -> bool {
        self.group == other.group
    }

    pub(crate) fn give_group(&self, file: &File) -> io::Result<bool> {
        self.give_owners(file, &Meta::of_file(file)?)
    }

    fn give_owners(&self, file: &File, meta: &Meta) -> io::Result<bool> {
        if let Some(user) =
            self.user.filter(|user| *user != meta.user && rustix::process::geteuid().is_root())
        {
            allowed(fchown(file, Some(user), None))?;
        }
        Ok(meta.group == self.group || allowed(fchown(file, None, Some(self.group)))?)
    }

    pub(crate) fn give(&self, file: &File, executable: bool) -> io::Result<()> {
        self.annotations.give(file)?;
        let meta = Meta::of_file(file)?;
        let grouped = self.give_owners(file, &meta)?;
        let mut mode = self.mode;
        match &self.acl {
            Some(list) if allowed(acl::set(file, list))? => {
                mode = Meta::of_file(file)?.mode & 0o777;
            }
            Some(_) => mode &= 0o700,
            // The file may have inherited a list from the directory in which it was written.
            None if acl::of(file)?.is_some() => acl::remove(file)?,
            None if grouped && meta.mode == with_executable(mode, executable) => return Ok(()),
            None => {}
        }
        // The rights of one group must not go to another.
        give_mode(file, if grouped { mode } else { mode & !0o070 }, executable)
    }
}

/// Lets the group into a new directory below a setgid one, if the umask has kept it out.
pub(super) fn restore_group_access(dir: &File) -> io::Result<()> {
    let mode = Meta::of_file(dir)?.mode;
    if mode & SHARED_WITH_GROUP != SHARED_WITH_GROUP {
        allowed(set_mode(dir, mode | SHARED_WITH_GROUP))?;
    }
    Ok(())
}

pub(crate) fn set_executable(file: &File, executable: bool) -> io::Result<()> {
    let meta = Meta::of_file(file)?;
    if meta.is_executable() == executable {
        Ok(())
    } else {
        give_mode(file, meta.mode & 0o777, executable)
    }
}

fn give_mode(file: &File, mode: u32, executable: bool) -> io::Result<()> {
    allowed(set_mode(file, with_executable(mode, executable))).map(drop)
}

fn with_executable(mode: u32, executable: bool) -> u32 {
    match (executable, mode & 0o100 != 0) {
        (false, _) => mode & !0o111,
        (true, true) => mode,
        // Everyone who may read a new program may run it.
        (true, false) => mode | 0o100 | (mode & 0o044) >> 2,
    }
}

/// Whether an operation was carried out. It is no error if the disk has no such attribute, or only lets others set it.
pub(super) fn allowed(result: io::Result<()>) -> io::Result<bool> {
    match result {
        Err(error) if is_refused(&error) => Ok(false),
        result => result.map(|()| true),
    }
}

pub(crate) fn set_mode(file: &File, mode: u32) -> io::Result<()> {
    Ok(fchmod(file, bits(mode))?)
}

pub(crate) fn set_owner(file: &File, like: &Meta) -> io::Result<()> {
    fchown(file, Some(like.user), Some(like.group))
}

pub(crate) fn copy_readers(old: &Path, new: &Path) -> io::Result<()> {
    let mode = Meta::of_path(old)?.mode & 0o666;
    let mode = if Meta::of_path(new)?.is_executable() { mode | (mode & 0o444) >> 2 } else { mode };
    fs::set_permissions(new, Permissions::from_mode(mode))
}
