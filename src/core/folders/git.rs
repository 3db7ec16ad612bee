//! Classifies git's own files, after gitrepository-layout(5). No other module knows their names.

pub mod config;
pub mod index;
pub(super) mod order;
pub mod pack;
pub mod references;
#[cfg(test)]
mod tests;

use gix_ignore::glob::wildmatch;

use super::conflict::is_conflict;

/// The repository of a work tree, or the file that says where it is.
pub const GIT: &str = ".git";
/// The file into which git moves references.
pub const PACKED_REFS: &str = "packed-refs";
/// The file that names the current tables of the `reftable` format.
pub(crate) const TABLE_LIST: &str = "reftable/tables.list";
/// The files that git writes when it has moved to another commit.
pub(super) const HEADS: [&str; 2] = ["HEAD", "logs/HEAD"];
/// The directories of a repository.
const DIRECTORIES: [&str; 7] =
    ["objects", "refs", "logs", "info", "hooks", "reftable", "worktrees"];

/// How one of git's files is synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// A loose object or a part of a pack. Its name determines its meaning, so it never conflicts.
    Object,
    /// What the user has made of objects. A conflict keeps both sides.
    Reference,
    /// The same, but a refresh of its cached metadata is no change.
    Index,
    /// What git records unasked. Of two versions, the later one stays.
    Bookkeeping,
    /// References and logs in the reftable format. Like an object, it never changes.
    Table,
    /// It names the current tables. Two versions cannot be merged.
    TableList,
    /// It is synced like any file, and tells the format of the repository.
    Config,
    /// It is synced like any file.
    Plain,
    /// It stays on its device. Each reference in it is synced as if it had a file of its own.
    PackedReferences,
    /// It stays on its device, and git can do without it.
    Cache,
    /// It stays on its device, whose paths it names.
    WorkTree,
    /// It stays on its device, and exists only while a command runs.
    Temporary,
}

/// The first matching pattern decides. `*` also matches slashes.
const LAYOUT: &[(Class, &[&str])] = &[
    (
        Class::Temporary,
        &["objects/tmp_*", "objects/??/tmp_*", "objects/pack/tmp_*", "objects/pack/.tmp-*"],
    ),
    (Class::Temporary, &["objects/maintenance.lock"]),
    (Class::Cache, &["objects/info/commit-graph*", "objects/pack/multi-pack-index*"]),
    (Class::Plain, &["objects/pack/*.keep"]),
    (Class::Object, &["objects/[0-9a-f][0-9a-f]/[0-9a-f]*", "objects/pack/*"]),
    (Class::Cache, &["FETCH_HEAD", "gc.log"]),
    (Class::Temporary, &["gc.pid", "packed-refs.new", "reftable/*.temp.*", "fsmonitor--daemon*"]),
    (Class::PackedReferences, &[PACKED_REFS]),
    (Class::Bookkeeping, &["refs/remotes/*", "refs/prefetch/*", "ORIG_HEAD", "AUTO_MERGE"]),
    (Class::Reference, &["refs/*", "logs/refs/stash*", "HEAD", "[A-Z]*_HEAD", "shallow"]),
    (Class::Bookkeeping, &["logs/HEAD", "logs/refs/*", "info/refs", "objects/info/packs"]),
    (Class::Bookkeeping, &["COMMIT_EDITMSG", "sharedindex.*"]),
    (Class::Index, &["index"]),
    (Class::Table, &["reftable/*.ref", "reftable/*.log"]),
    (Class::TableList, &[TABLE_LIST]),
    (Class::Config, &["config"]),
    (Class::Plain, &["gitdir", "commondir", "locked", "config.worktree", "info/sparse-checkout"]),
    (Class::Plain, &["rebase-*", "sequencer/*", "MERGE_*", "BISECT_*", "refs"]),
];

/// The class of a name in the table, or of its lock.
pub fn listed_class(name: &str) -> Option<Class> {
    let find = |name: &str| {
        // Most patterns begin with plain letters, which are quicker to compare.
        let matches = |pattern: &&str| {
            (pattern.starts_with('[') || pattern.as_bytes().get(..3) == name.as_bytes().get(..3))
                && wildmatch((*pattern).into(), name.into(), wildmatch::Mode::empty())
        };
        LAYOUT.iter().find(|(_, patterns)| patterns.iter().any(matches)).map(|(class, _)| *class)
    };
    name.strip_suffix(".lock").and_then(find).map(|_| Class::Temporary).or_else(|| find(name))
}

/// What follows each slash of a path.
fn below_each_name(path: &str) -> impl DoubleEndedIterator<Item = &str> + Clone {
    path.match_indices('/').map(|(at, _)| &path[at + 1..])
}

/// None if the name is unknown. `is_bare`: whether the directory may also have the user's files.
fn classify(name: &str, is_bare: bool) -> Option<Class> {
    let Some(linked) = name.strip_prefix("worktrees/") else { return listed_class(name) };
    let (id, inner) = linked.split_once('/').unwrap_or((linked, ""));
    // Git deletes a record that has no `gitdir`, so the repositories of its submodules stay with it.
    let in_module = inner.strip_prefix("modules/").into_iter().flat_map(below_each_name);
    let is_known = [inner].into_iter().chain(in_module).any(|name| listed_class(name).is_some());
    let is_linked = is_known || !is_bare && !DIRECTORIES.contains(&id);
    is_linked.then_some(Class::WorkTree)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GitFile<'a> {
    /// The directory that has its objects and branches, such as `project/.git`.
    pub repository: &'a str,
    /// Its path in there.
    pub name: &'a str,
    /// How it is synced.
    pub class: Class,
}

impl<'a> GitFile<'a> {
    /// None unless the path is in a `.git`, or in a bare repository named `*.git`.
    pub fn of(path: &'a str) -> Option<GitFile<'a>> {
        let (_, in_bare) = path.split_once(".git/")?;
        let hidden = path.strip_prefix(".git/").or_else(|| Some(path.split_once("/.git/")?.1));
        let whole = hidden.unwrap_or(in_bare);
        let (name, class) = match hidden.and_then(|name| name.strip_prefix("modules/")) {
            // The name of a submodule may have slashes. It ends where a known file begins.
            Some(module) => {
                let mut names = below_each_name(module);
                let last = names.clone().next_back()?;
                let known = names.find_map(|name| Some((name, Some(classify(name, false)?))));
                known.unwrap_or((last, None))
            }
            None => (whole, classify(whole, hidden.is_none())),
        };
        let repository = &path[..path.len() - name.len() - 1];
        let class = match class {
            // The references of such a submodule look like the logs of another.
            Some(Class::PackedReferences)
                if repository.ends_with("/logs") && !repository.ends_with("/modules/logs") =>
            {
                Class::Plain
            }
            Some(class) => class,
            None if hidden == Some("worktrees") => Class::WorkTree,
            None if hidden.is_some() && name.ends_with(".lock") => Class::Temporary,
            None => Class::Plain,
        };
        Some(GitFile { repository, name, class })
    }

    /// The path of another file of its repository.
    pub fn sibling(self, name: &str) -> String {
        format!("{}/{name}", self.repository)
    }

    /// Whether git may move it into [`PACKED_REFS`].
    pub fn may_be_packed(self) -> bool {
        self.name.starts_with("refs/") && self.class != Class::Temporary
    }

    /// Whether it is a branch, a tag or another reference that no fetch brings back.
    pub fn is_users(self) -> bool {
        self.class == Class::Reference && self.may_be_packed()
    }

    /// Whether git changes it only while it holds `NAME.lock`.
    pub fn has_lock(self) -> bool {
        self.may_be_packed()
            || matches!(self.class, Class::Reference | Class::Index | Class::TableList)
    }

    /// The branch that it is.
    pub fn branch(self) -> Option<&'a str> {
        self.name.strip_prefix("refs/heads/")
    }

    /// Whether it is the latest stash or the list of all, or a conflict copy of either.
    pub fn is_stash(self) -> bool {
        self.name.trim_start_matches("logs/").starts_with("refs/stash")
    }

    /// Whether its repository has no work tree of its own.
    pub fn is_in_bare(self) -> bool {
        !is_in_git(self.repository)
    }
}

/// The class of a path; none outside repositories.
pub fn class_of(path: &str) -> Option<Class> {
    GitFile::of(path).map(|file| file.class)
}

/// Whether a path is a `.git`, or lies in one.
pub fn is_in_git(path: &str) -> bool {
    path.contains(GIT) && path.split('/').any(|name| name == GIT)
}

/// Whether a path is git's own, also in a bare repository, which may have work trees in it.
pub(super) fn is_own(path: &str) -> bool {
    let is_in_bare = |file: GitFile| file.class != Class::Plain || is_own_directory(file.name);
    is_in_git(path) || GitFile::of(path).is_some_and(is_in_bare)
}

/// Whether a directory's own path can make the files below it git's.
pub(super) fn may_hold_own(directory: &str) -> bool {
    directory.split('/').any(|name| name.ends_with(GIT))
}

/// Whether a path is a reference or its log. Those may have any name.
pub(super) fn is_reference(path: &str) -> bool {
    GitFile::of(path).is_some_and(|file| {
        // A file manager leaves these in any directory, but git allows them in no name.
        !file.name.contains("/.") && file.name.trim_start_matches("logs/").starts_with("refs/")
    })
}

/// Whether a path stays on its device.
pub fn is_local(path: &str) -> bool {
    use Class::{Cache, PackedReferences, Temporary, WorkTree};
    matches!(class_of(path), Some(PackedReferences | Cache | WorkTree | Temporary))
}

/// Whether git has a file only while a command runs.
pub fn is_temporary(path: &str) -> bool {
    class_of(path) == Some(Class::Temporary)
}

/// Whether older versions have synced a file, and an outdated copy of it would mislead git.
pub(super) fn is_retired(path: &str) -> bool {
    matches!(class_of(path), Some(Class::PackedReferences | Class::Cache))
}

/// Whether a conflict copy of a file would be of no use to git or the user.
pub(super) fn never_conflicts(path: &str) -> bool {
    matches!(class_of(path), Some(Class::Object | Class::Table | Class::Bookkeeping))
}

/// Whether a path is the log of a reference. Its date says nothing, because `git gc` rewrites it.
pub(super) fn is_log(path: &str) -> bool {
    GitFile::of(path)
        .is_some_and(|file| file.class != Class::Plain && file.name.starts_with("logs/"))
}

/// Whether a path is the index of a work tree.
pub fn is_index(path: &str) -> bool {
    path.ends_with("/index") && class_of(path) == Some(Class::Index)
}

/// Whether a path is an index, or the file that has most entries of a split one.
pub fn is_part_of_index(path: &str) -> bool {
    is_index(path) || GitFile::of(path).is_some_and(|file| file.name.starts_with("sharedindex."))
}

/// Whether a path is the conflict copy of a reference or an index.
pub fn is_diverged(path: &str) -> bool {
    is_conflict(path)
        && GitFile::of(path).is_some_and(|file| {
            file.is_users() || ["index.", "HEAD."].iter().any(|start| file.name.starts_with(start))
        })
}

/// The repository whose `description` this is. Git writes that file only once.
pub fn described_by(path: &str) -> Option<&str> {
    path.strip_suffix("/description").filter(|git| git.ends_with(GIT))
}

/// Whether the folder has a repository at this path. A new `HEAD` waits for the objects.
pub(super) fn is_repository(git: &str, exists: impl Fn(&str) -> bool) -> bool {
    git.ends_with(GIT) && ["HEAD", "config"].iter().any(|name| exists(&format!("{git}/{name}")))
}

/// Whether a directory with this path in a bare repository is git's.
pub(super) fn is_own_directory(inner: &str) -> bool {
    inner.split('/').find(|name| !name.is_empty()).is_none_or(|top| DIRECTORIES.contains(&top))
}

/// What a change of one of git's own files shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GitSign {
    /// Git has moved to another commit, and so may have changed any file in the work tree.
    Moved,
    /// Git never makes this change.
    Harmed,
}

/// Whether a file shows that there is a repository, or when it has last moved to another commit.
pub(super) fn shows_git(path: &str) -> bool {
    path.ends_with(".git/config") || path.ends_with(".git/logs/HEAD")
}

/// What it shows that a file in the directory `git` was deleted, or else rewritten.
pub(super) fn git_sign(git: &str, path: &str, deleted: bool) -> Option<GitSign> {
    let name = path.strip_prefix(git)?.strip_prefix('/')?;
    let is_object = name.strip_prefix("objects/").is_some_and(|rest| rest.find('/') == Some(2));
    match (name, deleted) {
        (_, false) if HEADS.contains(&name) => Some(GitSign::Moved),
        ("HEAD", true) | ("description", _) => Some(GitSign::Harmed),
        (_, false) if is_object => Some(GitSign::Harmed),
        _ => None,
    }
}
