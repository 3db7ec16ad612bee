//! Finds the folder that a text names. PURE.

use std::path::Path;

use actix_web::http::StatusCode;
use kith_text::program::KITH;

use super::shapes::Folder;
use crate::base::failure::{Code, Failure};

/// Why a text does not name exactly one folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FolderLookupError {
    #[error("no folder here has this name or path")]
    Unknown,
    #[error("several folders have this name; use the path")]
    Ambiguous,
}

impl FolderLookupError {
    /// The error answer. `what` says what has failed.
    pub(super) fn failure(self, what: String) -> Failure {
        let (status, code) = match self {
            FolderLookupError::Unknown => (StatusCode::NOT_FOUND, Code::NotFound),
            FolderLookupError::Ambiguous => (StatusCode::CONFLICT, Code::Ambiguous),
        };
        Failure::new(status, code, what, self.to_string(), format!("run {KITH} folders"))
    }
}

/// Finds a folder by its name, its absolute path, or the absolute path of anything in it.
pub fn find<'a>(folders: &'a [Folder], text: &str) -> Result<&'a Folder, FolderLookupError> {
    find_by(folders, text, |folder| (&folder.name, Path::new(&folder.path)))
}

/// The same for any form of folders. `keys` returns the name and the path of one.
pub(super) fn find_by<'a, T>(
    folders: &'a [T],
    text: &str,
    keys: impl Fn(&T) -> (&str, &Path),
) -> Result<&'a T, FolderLookupError> {
    let path = Path::new(text);
    if path.is_absolute() {
        let around = folders.iter().filter(|folder| path.starts_with(keys(folder).1));
        let innermost = around.max_by_key(|folder| keys(folder).1.as_os_str().len());
        return innermost.ok_or(FolderLookupError::Unknown);
    }
    let mut named = folders.iter().filter(|folder| keys(folder).0 == text);
    let first = named.next().ok_or(FolderLookupError::Unknown)?;
    if named.next().is_some() { Err(FolderLookupError::Ambiguous) } else { Ok(first) }
}

impl Folder {
    /// The text that names this folder in a request: its path, unless that is not valid UTF-8.
    pub fn key(&self) -> &str {
        if self.path.contains(char::REPLACEMENT_CHARACTER) { &self.name } else { &self.path }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_found_by_its_name_or_by_a_path_in_it() {
        let folders = [("notes", "/srv/notes"), ("twin", "/a/twin"), ("twin", "/b/twin")].map(
            |(name, path)| Folder { name: name.into(), path: path.into(), ..Folder::default() },
        );
        for (text, expected) in [
            ("notes", Ok("/srv/notes")),
            ("/srv/notes/", Ok("/srv/notes")),
            ("/b/twin/deep/file", Ok("/b/twin")),
            ("/srv/notes2", Err(FolderLookupError::Unknown)),
            ("", Err(FolderLookupError::Unknown)),
            ("twin", Err(FolderLookupError::Ambiguous)),
        ] {
            assert_eq!(find(&folders, text).map(Folder::key), expected, "{text}");
        }
    }
}
