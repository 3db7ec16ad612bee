//! Tells which paths of a folder are git's. Most repositories are known by their names, and the
//! others once a scan has seen their contents.

use std::collections::BTreeSet;

use super::{Class, GIT, GitFile, is_in_git, is_own_directory, listed_class};
use crate::index::{above, is_within};

/// What the paths of a folder do not say about its repositories.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GitDirs {
    /// The repositories that are not named `.git` or `*.git`. The root may be one.
    pub unnamed: BTreeSet<String>,
    /// The repositories in which a fetch overwrites all references.
    pub mirrors: BTreeSet<String>,
}

impl GitDirs {
    /// Whether the files of a repository at this path are recognized without [`GitDirs::unnamed`].
    pub fn is_named(directory: &str) -> bool {
        directory.ends_with(GIT) || is_in_git(directory)
    }

    /// None unless the path is in a repository.
    pub fn file<'a>(&self, path: &'a str) -> Option<GitFile<'a>> {
        let unnamed = self.in_unnamed(path);
        let known = unnamed.filter(|file| file.class != Class::Plain);
        let mut file = known.or_else(|| GitFile::by_name(path)).or(unnamed)?;
        if file.is_users() && self.mirrors.contains(file.repository) {
            file.class = Class::Bookkeeping;
        }
        Some(file)
    }

    fn in_unnamed<'a>(&self, path: &'a str) -> Option<GitFile<'a>> {
        if self.unnamed.is_empty() || path.is_empty() {
            return None;
        }
        let top = above(path).chain([""]).find(|top| self.unnamed.contains(*top))?;
        Some(GitFile::split(path, path[top.len()..].trim_start_matches('/'), true))
    }

    pub fn class_of(&self, path: &str) -> Option<Class> {
        self.file(path).map(|file| file.class)
    }

    /// The bare repository whose own file or directory this is. It may also have the user's files.
    pub(crate) fn bare_owner<'a>(&self, path: &'a str, directory: bool) -> Option<&'a str> {
        let file = self.file(path).filter(|file| file.is_in_bare())?;
        let is_own = listed_class(file.name).is_some() || directory && is_own_directory(file.name);
        is_own.then(|| file.outermost())
    }

    /// Whether the files below a directory may be git's because of where it is.
    pub(crate) fn may_hold_own(&self, directory: &str) -> bool {
        directory.split('/').any(|name| name.ends_with(GIT))
            || self.unnamed.iter().any(|top| is_within(directory, top) || is_within(top, directory))
    }

    /// Whether a path is a reference or its log. Those may have any name.
    pub(crate) fn is_reference(&self, path: &str) -> bool {
        self.file(path).is_some_and(|file| {
            // A file manager leaves these in any directory, but git allows them in no name.
            !file.name.contains("/.") && file.name.trim_start_matches("logs/").starts_with("refs/")
        })
    }

    /// Whether a path stays on its device.
    pub fn is_local(&self, path: &str) -> bool {
        use Class::{Cache, PackedReferences, Temporary};
        matches!(self.class_of(path), Some(PackedReferences | Cache | Temporary))
    }

    /// Whether git has a file only while a command runs.
    pub fn is_temporary(&self, path: &str) -> bool {
        self.class_of(path) == Some(Class::Temporary)
    }

    /// Whether a file may have been synced earlier, and an outdated copy of it would mislead git.
    pub(crate) fn is_retired(&self, path: &str) -> bool {
        matches!(self.class_of(path), Some(Class::PackedReferences | Class::Cache))
    }

    /// Whether a conflict copy of a file would be of no use to git or the user.
    pub(crate) fn never_conflicts(&self, path: &str) -> bool {
        matches!(self.class_of(path), Some(Class::Object | Class::Table | Class::Bookkeeping))
    }

    /// Whether a path is the log of a reference. Its date says nothing, because `git gc` rewrites it.
    pub(crate) fn is_log(&self, path: &str) -> bool {
        self.file(path)
            .is_some_and(|file| file.class != Class::Plain && file.name.starts_with("logs/"))
    }

    /// Whether a path is the index of a work tree.
    pub fn is_index(&self, path: &str) -> bool {
        path.ends_with("index") && self.class_of(path) == Some(Class::Index)
    }

    /// Whether a path is an index, or the file that has most entries of a split one.
    pub fn is_part_of_index(&self, path: &str) -> bool {
        self.is_index(path)
            || self.file(path).is_some_and(|file| file.name.starts_with("sharedindex."))
    }
}
