//! Whether other users can change a file.

use std::io;
use std::path::Path;

use windows_sys::Win32::Storage::FileSystem::{FILE_APPEND_DATA, FILE_DELETE_CHILD, READ_CONTROL};

use super::acl::Security;
use super::private::CHANGE;
use super::{open, security};
use crate::ownership::Exposure;

pub(crate) const REMEDY: &str = "icacls, or under Properties > Security";

fn security_at(path: &Path) -> io::Result<Security> {
    security::of(&open::path(path, READ_CONTROL, true)?)
}

/// What an administrator creates belongs to the group of administrators.
pub(crate) fn is_mine(path: &Path) -> bool {
    let owner = security_at(path).ok().and_then(|security| security.owner);
    owner.zip(security::user().ok()).is_some_and(|(owner, user)| owner.is_trusted_by(user))
}

pub(crate) fn check(path: &Path) -> Result<(), Exposure> {
    let unknown = |error| Exposure::Unknown(path.to_owned(), error);
    let user = security::user().map_err(unknown)?;
    let security = security_at(path).map_err(unknown)?;
    if security.owner.as_ref().is_some_and(|owner| !owner.is_trusted_by(user)) {
        return Err(Exposure::Owner(path.to_owned()));
    }
    // Every user may add a subdirectory to the root of a drive, which replaces nothing.
    let harmful =
        if path.is_dir() { CHANGE & !FILE_APPEND_DATA | FILE_DELETE_CHILD } else { CHANGE };
    if security.rights_of_others(user) & harmful == 0 {
        Ok(())
    } else {
        Err(Exposure::Writable(path.to_owned()))
    }
}
