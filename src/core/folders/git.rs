//! What must be known about git's own files to sync a repository, after gitrepository-layout(5).

pub mod index;
pub(super) mod order;

use super::conflict::is_conflict;

/// The file that has the references after `git gc`.
pub const PACKED_REFS: &str = "packed-refs";
/// The directories of a repository. They end the name of a submodule, which may have slashes.
const DIRECTORIES: [&str; 7] =
    ["objects", "refs", "logs", "info", "hooks", "reftable", "worktrees"];

/// One of git's own files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GitFile<'a> {
    /// The directory that has its objects and branches, such as `project/.git`.
    pub repository: &'a str,
    /// Its path in there, or in the directory of a linked work tree.
    pub name: &'a str,
}

impl<'a> GitFile<'a> {
    /// None unless the path is in a `.git`, or in a bare repository named `*.git`.
    pub fn of(path: &'a str) -> Option<GitFile<'a>> {
        if !path.contains(".git/") {
            return None;
        }
        let mut name = path
            .strip_prefix(".git/")
            .or_else(|| Some(path.split_once("/.git/").or(path.split_once(".git/"))?.1))?;
        if let Some(module) = name.strip_prefix("modules/") {
            name = module.split_once('/')?.1;
            while let Some((_, rest)) =
                name.split_once('/').filter(|(first, _)| !DIRECTORIES.contains(first))
            {
                name = rest;
            }
        }
        let repository = &path[..path.len() - name.len() - 1];
        let linked = name.strip_prefix("worktrees/").and_then(|rest| rest.split_once('/'));
        Some(GitFile { repository, name: linked.map_or(name, |(_, name)| name) })
    }

    /// Whether it holds objects, or is a directory for them.
    pub fn is_object(self) -> bool {
        self.name.starts_with("objects/") && !self.name.starts_with("objects/info/")
    }

    /// Whether git fails if an object that it names is missing.
    pub fn is_reference(self) -> bool {
        matches!(self.name, PACKED_REFS | "index")
            || self.name.ends_with("HEAD") && !self.name.contains('/')
            || ["refs/", "reftable/"].iter().any(|start| self.name.starts_with(start))
    }

    /// The branch that it is.
    pub fn branch(self) -> Option<&'a str> {
        self.name.strip_prefix("refs/heads/")
    }

    /// Whether git uses it only while a command runs.
    pub fn is_temporary(self) -> bool {
        let is_unfinished = |name: &str| name.starts_with("tmp_") || name.starts_with(".tmp-");
        matches!(self.name, "gc.pid" | "packed-refs.new")
            || self.is_object() && self.name.split('/').any(is_unfinished)
    }

    /// Whether a conflict copy of it would be of no use to git or the user.
    pub fn is_bookkeeping(self) -> bool {
        matches!(
            self.name,
            PACKED_REFS
                | "COMMIT_EDITMSG"
                | "ORIG_HEAD"
                | "FETCH_HEAD"
                | "AUTO_MERGE"
                | "logs/HEAD"
                | "info/refs"
                | "objects/info/packs"
                | "objects/info/commit-graph"
        ) || self.name.starts_with("logs/refs/heads/")
    }
}

/// Whether a path is a `.git`, or lies in one.
pub fn is_in_git(path: &str) -> bool {
    path.contains(".git") && path.split('/').any(|name| name == ".git")
}

/// Whether a path is the index of a work tree.
pub fn is_index(path: &str) -> bool {
    path.ends_with("/index") && GitFile::of(path).is_some_and(|file| file.name == "index")
}

/// Whether a path is the conflict copy of a reference or an index.
pub fn is_diverged(path: &str) -> bool {
    GitFile::of(path).is_some_and(|file| {
        let is_state = ["index.", "HEAD."].iter().any(|start| file.name.starts_with(start));
        is_conflict(path) && (is_users(file.name.as_bytes()) || is_state)
    })
}

/// Whether the user makes a reference of this name, so that no fetch brings it back.
pub fn is_users(reference: &[u8]) -> bool {
    let kinds = ["refs/heads/", "refs/notes/", "refs/stash", "refs/tags/"];
    kinds.iter().any(|kind| reference.starts_with(kind.as_bytes()))
}

/// The user's references in [`PACKED_REFS`], each with its path in the repository and its object.
pub fn packed_branches(text: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    text.split_inclusive(|byte| *byte == b'\n').filter_map(|line| {
        let commit = commit_of(line)?;
        let name = line[commit.len()..].strip_prefix(b" ")?.strip_suffix(b"\n")?;
        is_users(name).then_some((name, commit))
    })
}

/// The name of an object with which a reference or a line of [`PACKED_REFS`] begins.
pub fn commit_of(text: &[u8]) -> Option<&[u8]> {
    let digits = text.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
    matches!(digits, 40 | 64).then_some(&text[..digits])
}

/// The time of the last line of a reference's log, Unix nanoseconds.
pub fn last_logged_ns(log: &str) -> Option<i64> {
    let before_message = log.lines().next_back()?.split('\t').next()?;
    before_message.rsplit(' ').nth(1)?.parse::<i64>().ok()?.checked_mul(1_000_000_000)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn submodules_linked_work_trees_and_bare_repositories_are_understood() {
        for (path, repository, name) in [
            (".git/index", ".git", "index"),
            ("a.git/.git/refs/heads/b.git/c", "a.git/.git", "refs/heads/b.git/c"),
            ("a/.git/modules/lib/b/objects/12/34", "a/.git/modules/lib/b", "objects/12/34"),
            ("a/.git/modules/logs/index", "a/.git/modules/logs", "index"),
            ("a/.git/worktrees/b/index", "a/.git", "index"),
            ("bare.git/packed-refs", "bare.git", "packed-refs"),
        ] {
            assert_eq!(GitFile::of(path), Some(GitFile { repository, name }));
        }
        assert_eq!(GitFile::of(".github/index"), None);
    }

    #[test]
    fn only_whole_lines_of_branches_are_unpacked() {
        let id = "a".repeat(40);
        let text =
            format!("# sorted\n{id} refs/heads/a\n{id} refs/remotes/b\n^{id}\n{id} refs/heads/c");
        assert_eq!(
            Vec::from_iter(packed_branches(text.as_bytes())),
            [(&b"refs/heads/a"[..], id.as_bytes())]
        );
        assert_eq!(
            last_logged_ns("0 1 a <b> 5 +0000\n1 2 a <b> 7 +0100\tc 9 9\n"),
            Some(7_000_000_000)
        );
    }

    proptest! {
        #[test]
        fn any_path_is_split_at_a_slash(path in "((.git|a.git|modules|worktrees|refs|é)/){0,6}x") {
            if let Some(GitFile { repository, name }) = GitFile::of(&path) {
                prop_assert!(path[repository.len()..].starts_with('/') && path.ends_with(name));
            }
        }
    }
}
