//! Recognises a git repository under a new name, even if a checkout has changed all its files.
//!
//! Git writes `description` once, so its date identifies the repository.

use super::FolderView;
use crate::folders::index::Seen;

/// Maximum number of remembered repositories.
const KNOWN_MAX: usize = 256;
/// The deletions of one rename are at most this far apart, nanoseconds.
const RENAME_TAKES_NS: u64 = 1_800_000_000_000;

/// The repositories that have come or gone, each with its date; oldest first.
#[derive(Debug, Default)]
pub(super) struct Repositories(pub Vec<(String, i64)>);

/// The latest known state of a repository's `description`.
fn description(git: &str, folder: &FolderView) -> Option<Seen> {
    let path = format!("{git}/description");
    let coming = folder.wants.get(&path).map(|want| Seen::of(&want.entry));
    coming.or_else(|| Some(folder.index.get(&path)?.seen()))
}

impl Repositories {
    /// Notes the date of a file that comes or goes.
    pub fn note(&mut self, path: &str, modified_ns: i64) {
        if let Some(git) = path.strip_suffix("/description").filter(|git| git.ends_with(".git")) {
            self.0.retain(|(known, _)| known != git);
            self.0.push((git.to_owned(), modified_ns));
            self.0.drain(..self.0.len().saturating_sub(KNOWN_MAX));
        }
    }

    /// Whether a path was the `HEAD` of a repository that went at about this time.
    pub fn was_head(&self, path: &str, at_ns: i64, folder: &FolderView) -> bool {
        let git =
            path.strip_suffix("/HEAD").filter(|git| self.0.iter().any(|(known, _)| known == git));
        git.and_then(|git| description(git, folder)).is_some_and(|gone| {
            !gone.kind.is_live() && gone.modified_ns.abs_diff(at_ns) <= RENAME_TAKES_NS
        })
    }

    /// Whether a repository is gone from its path, or `is_going`, and is at another.
    pub fn is_renamed(&self, git: &str, is_going: bool, folder: &FolderView) -> bool {
        // A change that was noted and is not wanted now will be offered again.
        let is_there = |git: &str| description(git, folder).is_none_or(|seen| seen.kind.is_live());
        let Some((_, date)) = self.0.iter().find(|(known, _)| known == git) else { return false };
        let mut names = self.0.iter().filter(|(_, same)| same == date).map(|(name, _)| name);
        names.any(|name| name != git && is_there(name)) && (is_going || !is_there(git))
    }
}
