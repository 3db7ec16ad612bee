//! The directories below `%LOCALAPPDATA%\kith`.

use std::ffi::OsString;
use std::fs;
use std::io::{self, Write};
use std::os::windows::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use crate::places::{Variables, home, path_in};

const LOCAL: &str = "LOCALAPPDATA";
pub(crate) const HOME_VARIABLE: &str = "USERPROFILE";
pub(crate) const VARIABLES: &[&str] = &[LOCAL, HOME_VARIABLE];
pub(crate) const NO_CONFIG_DIR: [&str; 2] = [
    "neither LOCALAPPDATA nor USERPROFILE is an absolute path",
    "set LOCALAPPDATA, or name a directory with -c",
];

pub(crate) fn is_same_variable(a: &str, b: &str) -> bool {
    a.eq_ignore_ascii_case(b)
}

fn local(variables: &Variables) -> Option<PathBuf> {
    path_in(variables, LOCAL).or_else(|| Some(home(variables)?.join(r"AppData\Local")))
}

pub(crate) fn config_dir(variables: &Variables) -> Option<PathBuf> {
    Some(local(variables)?.join(r"kith\config"))
}

pub(crate) fn data_dir(variables: &Variables) -> Option<PathBuf> {
    Some(local(variables)?.join(r"kith\state"))
}

pub(crate) fn for_service(variables: &Variables) -> Vec<(&'static str, PathBuf)> {
    let dirs = [(LOCAL, local(variables)), (HOME_VARIABLE, home(variables))];
    dirs.into_iter().filter_map(|(name, dir)| Some((name, dir?))).collect()
}

/// The temporary directory is no alternative: it may be shared with other users.
pub(crate) fn runtime_dirs() -> Vec<PathBuf> {
    let variable = |name: &&str| Some((name.to_string(), std::env::var_os(name)?));
    let variables: Vec<(String, OsString)> = VARIABLES.iter().filter_map(variable).collect();
    let profile = || Some(std::env::home_dir()?.join(r"AppData\Local"));
    local(&variables).or_else(profile).map(|dir| dir.join(r"kith\run")).into_iter().collect()
}

/// The file holds the path in UTF-16, so that every path fits.
pub(crate) fn create_pointer(entry: &Path, to: &Path) -> io::Result<()> {
    let bytes: Vec<u8> = to.as_os_str().encode_wide().flat_map(u16::to_le_bytes).collect();
    fs::File::create_new(entry)?.write_all(&bytes)
}

pub(crate) fn read_pointer(entry: &Path) -> io::Result<PathBuf> {
    let bytes = fs::read(entry)?;
    let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(u16::from_le_bytes).collect();
    Ok(OsString::from_wide(&units).into())
}
