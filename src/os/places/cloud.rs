//! Recognises the directories of cloud storage, by their path or by the placeholders in them.

use std::collections::VecDeque;
use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};

/// The name for a provider that is not known.
pub(crate) const UNKNOWN: &str = "cloud storage";
/// Maximum number of directory entries that are examined.
const ENTRIES_MAX: usize = 1000;

/// The provider of the first of `roots` that contains `dir` or lies in it. `unlisted` names that of other placeholders.
pub(crate) fn provider(
    dir: &Path,
    roots: impl IntoIterator<Item = (PathBuf, &'static str)>,
    is_placeholder: fn(&Metadata) -> bool,
    unlisted: &'static str,
) -> Option<&'static str> {
    let dir = resolved(dir)?;
    let overlaps = |root: PathBuf| dir.starts_with(&root) || root.starts_with(&dir);
    let listed = roots.into_iter().find(|(root, _)| root.canonicalize().is_ok_and(overlaps));
    listed.map(|(_, name)| name).or_else(|| contains(dir, is_placeholder).then_some(unlisted))
}

/// The canonical form of a path whose end may not exist yet.
fn resolved(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    path.ancestors()
        .find_map(|above| Some(above.canonicalize().ok()?.join(path.strip_prefix(above).ok()?)))
}

/// Opens no file and lists no placeholder, which would download it. What cannot be read is skipped.
fn contains(dir: PathBuf, is_placeholder: fn(&Metadata) -> bool) -> bool {
    if dir.metadata().is_ok_and(|about| is_placeholder(&about)) {
        return true;
    }
    let mut queue = VecDeque::from([dir]);
    let mut left = ENTRIES_MAX;
    while left > 0
        && let Some(dir) = queue.pop_front()
    {
        for entry in fs::read_dir(dir).into_iter().flatten().take(left).flatten() {
            left -= 1;
            match entry.metadata() {
                Ok(about) if is_placeholder(&about) => return true,
                Ok(about) if about.is_dir() => queue.push_back(entry.path()),
                _ => {}
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_in_or_around_a_root_has_its_provider() {
        let home = tempfile::tempdir().unwrap();
        let root = home.path().join("OneDrive");
        let of = |dir: &str| {
            provider(&home.path().join(dir), [(root.clone(), "OneDrive")], |_| false, UNKNOWN)
        };
        assert_eq!(of(""), None, "the root does not exist");
        fs::create_dir(&root).unwrap();
        for dir in ["", "OneDrive", "OneDrive/not/yet"] {
            assert_eq!(of(dir), Some("OneDrive"), "{dir}");
        }
        assert_eq!(of("OneDrive backup"), None);
    }

    #[test]
    fn a_placeholder_in_a_subdirectory_is_found() {
        let dir = tempfile::tempdir().unwrap();
        let below = dir.path().join("a").join("b");
        fs::create_dir_all(&below).unwrap();
        assert_eq!(provider(dir.path(), [], Metadata::is_file, UNKNOWN), None);
        fs::write(below.join("file"), "").unwrap();
        assert_eq!(provider(dir.path(), [], Metadata::is_file, UNKNOWN), Some(UNKNOWN));
    }
}
