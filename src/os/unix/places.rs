//! The XDG base directories.

use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::places::{Variables, home, path_in};
use crate::processes::user_id;

pub(crate) const HOME_VARIABLE: &str = "HOME";
pub(crate) const VARIABLES: &[&str] = &["XDG_CONFIG_HOME", "XDG_DATA_HOME", HOME_VARIABLE];
pub(crate) const NO_CONFIG_DIR: [&str; 2] = [
    "neither XDG_CONFIG_HOME nor HOME is an absolute path",
    "set HOME, or name a directory with -c",
];

pub(crate) fn is_same_variable(a: &str, b: &str) -> bool {
    a == b
}

pub(crate) fn config_dir(variables: &Variables) -> Option<PathBuf> {
    user_dir(variables, "XDG_CONFIG_HOME", ".config")
}

pub(crate) fn data_dir(variables: &Variables) -> Option<PathBuf> {
    user_dir(variables, "XDG_DATA_HOME", ".local/share")
}

fn user_dir(variables: &Variables, name: &str, usual: &str) -> Option<PathBuf> {
    let dir = path_in(variables, name).or_else(|| Some(home(variables)?.join(usual)));
    Some(dir?.join("kith"))
}

pub(crate) fn for_service(variables: &Variables) -> Vec<(&'static str, PathBuf)> {
    let dirs = [("XDG_CONFIG_HOME", config_dir(variables)), ("XDG_DATA_HOME", data_dir(variables))];
    dirs.into_iter().filter_map(|(name, dir)| Some((name, dir?.parent()?.to_owned()))).collect()
}

/// `$XDG_RUNTIME_DIR/kith`, then a directory in the temporary one. Directories of other users are skipped: after `su`,
/// `$XDG_RUNTIME_DIR` belongs to the previous user.
pub(crate) fn runtime_dirs() -> Vec<PathBuf> {
    let set = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
    roots_of(set, &std::env::temp_dir(), user_id())
}

fn roots_of(set: Option<PathBuf>, temporary: &Path, uid: u32) -> Vec<PathBuf> {
    // A missing directory is accepted, because it can be created.
    let of_us = |about: fs::Metadata| about.is_dir() && about.uid() == uid;
    let set = set.filter(|dir| dir.is_absolute() && fs::metadata(dir).map_or(true, of_us));
    let roots = set.map(|dir| dir.join("kith")).into_iter();
    let roots = roots.chain([temporary.join(format!("kith-{uid}"))]);
    // Links are refused, because another user could have created them.
    roots.filter(|root| fs::symlink_metadata(root).map_or(true, of_us)).collect()
}

pub(crate) fn create_pointer(entry: &Path, to: &Path) -> io::Result<()> {
    symlink(to, entry)
}

pub(crate) fn read_pointer(entry: &Path) -> io::Result<PathBuf> {
    fs::read_link(entry)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_of_somebody_else_is_not_used() {
        let tmp = tempfile::tempdir().unwrap();
        let (set, me) = (tmp.path().join("run"), user_id());
        let own = tmp.path().join(format!("kith-{me}"));
        let roots = || roots_of(Some(set.clone()), tmp.path(), me);
        assert_eq!(roots(), [set.join("kith"), own.clone()], "both can be made");
        fs::create_dir(&set).unwrap();
        assert_eq!(roots(), [set.join("kith"), own.clone()]);
        let other = me + 1;
        let theirs = tmp.path().join(format!("kith-{other}"));
        assert_eq!(roots_of(Some(set.clone()), tmp.path(), other), [theirs]);
        std::os::unix::fs::symlink(&set, &own).unwrap();
        assert_eq!(roots(), [set.join("kith")], "a link may lead anywhere");
    }
}
