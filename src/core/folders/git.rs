//! Classifies git's own files, after gitrepository-layout(5). No other module knows their names.

pub mod config;
mod dirs;
pub mod index;
pub mod local;
pub(super) mod order;
pub mod pack;
pub mod references;
#[cfg(test)]
mod tests;

use gix_ignore::glob::wildmatch;

pub use self::dirs::GitDirs;
use super::conflict::is_conflict;
use super::index::{above, join};

/// The repository of a work tree, or the file that says where it is.
pub const GIT: &str = ".git";
/// The file into which git moves references.
pub const PACKED_REFS: &str = "packed-refs";
/// The file that names the current tables of the `reftable` format.
pub(crate) const TABLE_LIST: &str = "reftable/tables.list";
/// The file that names other directories in which git looks for objects.
pub const ALTERNATES: &str = "objects/info/alternates";
/// The file with the ignore rules that are never committed.
pub const EXCLUDE: &str = "info/exclude";
/// The file that lists the commits whose parents were not fetched.
pub const SHALLOW: &str = "shallow";
/// The file in the record of a linked work tree that keeps git from pruning it.
pub const LOCKED: &str = "locked";
/// The files that git writes when it has moved to another commit.
pub(super) const HEADS: [&str; 3] = ["HEAD", "logs/HEAD", TABLE_LIST];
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
    (Class::Cache, &["FETCH_HEAD", "gc.log", LOCKED]),
    (Class::Temporary, &["gc.pid", "packed-refs.new", "reftable/*.temp.*", "fsmonitor--daemon*"]),
    (Class::PackedReferences, &[PACKED_REFS]),
    (Class::Bookkeeping, &["refs/remotes/*", "refs/prefetch/*", "ORIG_HEAD", "AUTO_MERGE"]),
    (Class::Reference, &["refs/*", "logs/refs/stash*", "HEAD", "[A-Z]*_HEAD", SHALLOW]),
    (Class::Bookkeeping, &["logs/HEAD", "logs/refs/*", "info/refs", "objects/info/packs"]),
    (Class::Bookkeeping, &["COMMIT_EDITMSG", "sharedindex.*"]),
    (Class::Index, &["index"]),
    (Class::Table, &["reftable/*.ref", "reftable/*.log"]),
    (Class::TableList, &[TABLE_LIST]),
    (Class::Config, &["config"]),
    (Class::Plain, &["gitdir", "commondir", "config.worktree", "info/sparse-checkout"]),
    (Class::Plain, &["description", EXCLUDE, ALTERNATES]),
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

/// The path in the record of a linked work tree, of a path in a repository.
fn in_record(inner: &str) -> Option<&str> {
    Some(inner.strip_prefix("worktrees/")?.split_once('/')?.1)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GitFile<'a> {
    /// The directory that has its `HEAD`, such as `project/.git`. It is empty for the root.
    pub repository: &'a str,
    /// Its path in there.
    pub name: &'a str,
    /// How it is synced.
    pub class: Class,
    /// The record of a linked work tree that it is in. Its repository is that, or a submodule there.
    pub record: Option<&'a str>,
}

impl<'a> GitFile<'a> {
    /// None unless the path is in a `.git`, or in a bare repository named `*.git`.
    fn by_name(path: &'a str) -> Option<GitFile<'a>> {
        let (_, in_bare) = path.split_once(".git/")?;
        let hidden = path.strip_prefix(".git/").or_else(|| Some(path.split_once("/.git/")?.1));
        Some(GitFile::split(path, hidden.unwrap_or(in_bare), hidden.is_none()))
    }

    /// For a path that is probably git's, where the folder's [`GitDirs`] are not at hand.
    pub fn presumed(path: &'a str) -> Option<GitFile<'a>> {
        GitFile::by_name(path).or_else(|| {
            let mut names = std::iter::once(path).chain(below_each_name(path));
            let is_reference =
                |name: &&str| name.starts_with("refs/heads/") || name.starts_with("refs/tags/");
            Some(GitFile::split(path, names.find(is_reference)?, true))
        })
    }

    /// `inner`: the part of the path in the outermost repository. `is_bare`: whether that directory
    /// may also have the user's files.
    fn split(path: &'a str, inner: &'a str, is_bare: bool) -> GitFile<'a> {
        let before = |rest: &str| &path[..(path.len() - rest.len()).saturating_sub(1)];
        let linked = in_record(inner);
        let own = linked.unwrap_or(inner);
        // The name of a submodule may have slashes. It ends where a known file begins.
        let module = own.strip_prefix("modules/").filter(|_| !is_bare || linked.is_some());
        let mut names =
            module.into_iter().flat_map(below_each_name).chain(module.is_none().then_some(own));
        let last = names.clone().next_back().unwrap_or(own);
        let (name, class) = match names.find_map(|name| Some((name, listed_class(name)?))) {
            Some(known) => known,
            None if is_bare => {
                let repository = before(inner);
                return GitFile { repository, name: inner, class: Class::Plain, record: None };
            }
            None if last.ends_with(".lock") => (last, Class::Temporary),
            None => (last, Class::Plain),
        };
        let repository = before(name);
        // The references of such a submodule look like the logs of another.
        let is_unclear = repository.ends_with("/logs") && !repository.ends_with("/modules/logs");
        let is_plain = class == Class::PackedReferences && module.is_some() && is_unclear;
        let is_record_of_module = module.is_some()
            && above(repository).next().is_some_and(|it| it.ends_with("/worktrees"));
        GitFile {
            repository,
            name,
            class: if is_plain { Class::Plain } else { class },
            record: linked.map(before).or(is_record_of_module.then_some(repository)),
        }
    }

    /// The path of another file of its repository.
    pub fn sibling(self, name: &str) -> String {
        join(self.repository, name)
    }

    /// Whether its repository is the record of a linked work tree.
    pub fn is_linked(self) -> bool {
        self.record == Some(self.repository)
    }

    /// The repository that has its record, or else its own.
    pub fn outermost(self) -> &'a str {
        self.record.map_or(self.repository, |record| above(record).nth(1).unwrap_or_default())
    }

    /// The repository that has its objects and branches.
    pub fn common(self) -> &'a str {
        if self.is_linked() { self.outermost() } else { self.repository }
    }

    /// Whether a device may add lines to it that are not synced, as [`local`] describes.
    pub fn may_have_local_lines(self) -> bool {
        self.class == Class::Config || self.name == EXCLUDE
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

/// Whether a path is a `.git`, or lies in one.
pub fn is_in_git(path: &str) -> bool {
    path.contains(GIT) && path.split('/').any(|name| name == GIT)
}

/// Whether a path is the conflict copy of a reference or an index.
pub fn is_diverged(path: &str) -> bool {
    is_conflict(path)
        && GitFile::presumed(path).is_some_and(|file| {
            file.is_users() || ["index.", "HEAD."].iter().any(|start| file.name.starts_with(start))
        })
}

/// The repository whose `description` this is. Git writes that file only once.
pub fn described_by(path: &str) -> Option<&str> {
    path.strip_suffix("/description").filter(|git| git.ends_with(GIT))
}

/// Whether the folder has a repository at this path. A new `HEAD` waits for the objects.
pub(super) fn is_repository(git: &str, exists: impl Fn(&str) -> bool) -> bool {
    let has = |name| exists(&join(git, name));
    if git.ends_with(GIT) { has("HEAD") || has("config") } else { has("HEAD") && has("config") }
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
    let inner = path.strip_prefix(git)?.trim_start_matches('/');
    // Submodules and linked work trees move on their own.
    let file = GitFile::split(path, inner, !is_in_git(git));
    let name = if HEADS.contains(&file.name) && !deleted { file.name } else { inner };
    let is_object = name.strip_prefix("objects/").is_some_and(|rest| rest.find('/') == Some(2));
    match (name, deleted) {
        (_, false) if HEADS.contains(&name) => Some(GitSign::Moved),
        ("HEAD", true) | ("description", _) => Some(GitSign::Harmed),
        (_, false) if is_object => Some(GitSign::Harmed),
        _ => None,
    }
}
