//! Recognises a git repository under a new name, even if a checkout has changed all its files.
//!
//! Git writes `description` once, so its date identifies the repository.

use super::FolderView;
use crate::git::{Class, described_by};
use crate::index::{Row, Seen};
use crate::state::Repository;
use crate::status::PATHS_SHOWN;

const KNOWN_MAX: usize = 256;
/// The changes of one rename are at most this far apart, milliseconds.
const RENAME_TAKES_MS: u64 = 1_800_000;

/// The repositories that have come or gone; oldest first.
#[derive(Debug, Default)]
pub(super) struct Repositories(pub Vec<Repository>);

/// The latest known state of a repository's `description`.
fn description(git: &str, folder: &FolderView) -> Option<Seen> {
    let path = format!("{git}/description");
    let coming = folder.wants.get(&path).map(|want| Seen::of(&want.entry));
    coming.or_else(|| Some(folder.index.get(&path)?.seen()))
}

impl Repositories {
    /// Notes the date of a file that comes or goes.
    pub fn note(&mut self, path: &str, created_ns: i64, noted_ms: u64) {
        if let Some(git) = described_by(path) {
            self.0.retain(|known| known.git != git);
            self.0.push(Repository { git: git.to_owned(), created_ns, noted_ms });
            self.0.drain(..self.0.len().saturating_sub(KNOWN_MAX));
        }
    }

    /// Whether a path was the `HEAD` of a repository that went at about this time.
    pub fn was_head(&self, path: &str, at_ns: i64, folder: &FolderView) -> bool {
        let git =
            path.strip_suffix("/HEAD").filter(|git| self.0.iter().any(|known| known.git == *git));
        git.and_then(|git| description(git, folder)).is_some_and(|gone| {
            !gone.kind.is_live() && gone.modified_ns.abs_diff(at_ns) / 1_000_000 <= RENAME_TAKES_MS
        })
    }

    /// The first references that are left of repositories that another device has taken away.
    pub fn stranded(&self, folder: &FolderView) -> Vec<String> {
        let mut references = Vec::new();
        for Repository { git, .. } in &self.0 {
            let description = folder.index.get(&format!("{git}/description"));
            let Some(gone) = description.filter(Row::is_tombstone) else { continue };
            // Both `refs` and `reftable`.
            let refs = format!("{git}/ref");
            let left = folder.index.starting_with(&refs).filter(|(path, row)| {
                row.kind().has_content()
                    && folder
                        .git()
                        .file(path)
                        .is_some_and(|file| file.is_users() || file.class == Class::TableList)
                    && row.entry.by != gone.entry.by
                    && folder.wants.get(path).is_none()
            });
            references.extend(
                left.map(|(path, _)| path.to_string()).take(PATHS_SHOWN - references.len()),
            );
        }
        references
    }

    /// Whether a repository is gone from its path, or `is_going`, and has just come to another.
    /// An earlier copy has the same date, but may lack all work since.
    pub fn is_renamed(&self, git: &str, is_going: bool, folder: &FolderView) -> bool {
        // A change that was noted and is not wanted now will be offered again.
        let is_there = |git: &str| description(git, folder).is_none_or(|seen| seen.kind.is_live());
        let Some(old) = self.0.iter().find(|known| known.git == git) else { return false };
        let is_new_name = |new: &Repository| {
            new.git != git
                && new.created_ns == old.created_ns
                && new.noted_ms.abs_diff(old.noted_ms) <= RENAME_TAKES_MS
                && is_there(&new.git)
        };
        self.0.iter().any(is_new_name) && (is_going || !is_there(git))
    }
}
