//! Paths of the daemon's machine as they appear in requests and responses.

use std::borrow::Cow;
use std::path::{Path, PathBuf, is_separator};

use kith_store::paths;

use super::failure::Failure;

/// Maximum length of a path in bytes: Linux's PATH_MAX.
const PATH_BYTES_MAX: usize = 4096;

/// The home directory of the daemon's user.
pub(crate) fn home() -> Option<PathBuf> {
    std::env::home_dir().filter(|home| home.is_absolute())
}

/// Replaces a leading `~` with the daemon's home directory. Any other text, such as a folder's name, is unchanged.
pub(crate) fn expand_home(text: &str) -> Result<Cow<'_, str>, Failure> {
    expand_with(text, home)
}

fn expand_with(text: &str, home: fn() -> Option<PathBuf>) -> Result<Cow<'_, str>, Failure> {
    let rest =
        text.strip_prefix('~').filter(|rest| rest.is_empty() || rest.starts_with(is_separator));
    let Some(rest) = rest else { return Ok(text.into()) };
    let Some(home) = home() else {
        return Err(Failure::usage("kith has no home directory", "use an absolute path"));
    };
    let expanded = format!("{}{rest}", paths::path_text(&home).trim_end_matches(is_separator));
    Ok(if expanded.is_empty() { "/".into() } else { expanded.into() })
}

/// Parses a path that is absolute or starts with `~`. Bytes that are not UTF-8 are encoded as in manifests.
pub(crate) fn absolute(text: &str) -> Result<PathBuf, Failure> {
    let remedy = if Path::new("/").is_absolute() {
        "use a path that starts with / or ~/"
    } else {
        "use a path that starts with a drive letter or ~/"
    };
    let text = expand_home(text)?;
    if text.len() > PATH_BYTES_MAX || text.contains('\0') {
        return Err(Failure::usage("invalid path: it is too long or contains a NUL byte", remedy));
    }
    let mut path = PathBuf::from(&*text);
    let decoded = paths::from_text(&text);
    if decoded != path && path.symlink_metadata().is_err() {
        path = decoded;
    }
    if !path.is_absolute() {
        return Err(Failure::usage(format!("the path \"{text}\" is not absolute"), remedy));
    }
    Ok(path)
}

/// Parses a path as [`absolute`] does. Any other text, such as a folder's name, is unchanged.
pub(crate) fn name_or_path(text: &str) -> Result<PathBuf, Failure> {
    let text = expand_home(text)?;
    Ok(absolute(&text).unwrap_or_else(|_| PathBuf::from(&*text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_leading_tilde_of_its_own_is_the_home_directory() {
        for (text, expected) in [
            ("~", "/home/bob"),
            ("~/", "/home/bob/"),
            ("~/My Music", "/home/bob/My Music"),
            ("~//etc", "/home/bob//etc"),
            ("~alice/x", "~alice/x"),
            ("/srv/~/x", "/srv/~/x"),
            ("notes", "notes"),
        ] {
            assert_eq!(expand_with(text, || Some("/home/bob/".into())).unwrap(), expected);
        }
        assert_eq!(expand_with("~", || Some("/".into())).unwrap(), "/");
        assert_eq!(expand_with("~/a", || Some("/".into())).unwrap(), "/a");
    }

    #[test]
    fn a_tilde_without_a_home_directory_is_refused() {
        assert!(expand_with("~/a", || None).unwrap_err().to_string().contains("no home"));
        assert_eq!(expand_with("/a", || None).unwrap(), "/a");
        assert!(absolute("~alice/x").unwrap_err().to_string().contains("not absolute"));
    }
}
