//! Tells a person's files from those that a tool manages, by their paths.

use super::index::above;

/// Directories that tools fill and empty, wherever they are.
const GENERATED: [&str; 14] = [
    "node_modules",
    "__pycache__",
    "CMakeFiles",
    ".venv",
    ".tox",
    ".mypy_cache",
    ".pytest_cache",
    ".ruff_cache",
    ".gradle",
    ".next",
    ".nuxt",
    ".svelte-kit",
    ".terraform",
    ".cache",
];
/// Directories that people use, too. They are a build's output only beside one of [`MANIFESTS`].
const OUTPUTS: [&str; 7] = ["target", "build", "_build", "dist", "out", "obj", "vendor"];
const MANIFESTS: [&str; 12] = [
    "Cargo.toml",
    "package.json",
    "Makefile",
    "CMakeLists.txt",
    "meson.build",
    "pom.xml",
    "build.gradle",
    "build.gradle.kts",
    "pyproject.toml",
    "go.mod",
    "composer.json",
    "mix.exs",
];
/// The endings of files that compilers write beside their sources.
const COMPILED: [&str; 3] = [".o", ".pyc", ".class"];
const GIT: &str = ".git";
/// The files in it that git writes when it has moved to another commit.
pub(super) const GIT_HEADS: [&str; 2] = ["HEAD", "logs/HEAD"];

/// Who manages the files in a directory. A repository is named by the path of its `.git`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Area {
    Personal,
    /// A package manager or a build, which can make the files again.
    Generated,
    /// The files that git checks out.
    WorkTree(String),
    /// Git's own files.
    Git(String),
}

/// What a change of one of git's own files shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GitSign {
    /// Git has moved to another commit, and so may have changed any file in the work tree.
    Moved,
    /// Git never makes this change.
    Harmed,
}

impl Area {
    /// The area of a directory. `exists` tells whether the folder has a file at a path.
    pub fn of(directory: &str, exists: impl Fn(&str) -> bool) -> Area {
        let mut area = Area::Personal;
        let inside = format!("{directory}/");
        let directories = above(&inside).rev().filter(|path| !path.is_empty());
        for path in std::iter::once("").chain(directories) {
            let name = path.rsplit('/').next().unwrap_or(path);
            let parent = &path[..path.len() - name.len()];
            let is_output = OUTPUTS.contains(&name)
                && MANIFESTS.iter().any(|manifest| exists(&format!("{parent}{manifest}")));
            if name == GIT {
                return Area::Git(path.to_owned());
            }
            if is_output || GENERATED.contains(&name) {
                return Area::Generated;
            }
            let git = if path.is_empty() { GIT.to_owned() } else { format!("{path}/{GIT}") };
            // A new `HEAD` waits for the objects.
            if exists(&format!("{git}/HEAD")) || exists(&format!("{git}/config")) {
                area = Area::WorkTree(git);
            }
        }
        area
    }
}

/// Whether a file shows that there is a repository, or when it has last moved to another commit.
pub(super) fn shows_git(path: &str) -> bool {
    path.ends_with(".git/config") || path.ends_with(".git/logs/HEAD")
}

/// Whether a compiler has written a file, wherever it is.
pub(super) fn is_compiled(path: &str) -> bool {
    COMPILED.iter().any(|ending| path.ends_with(ending))
}

/// What it shows that a file in the directory `git` was deleted, or else rewritten.
pub(super) fn git_sign(git: &str, path: &str, deleted: bool) -> Option<GitSign> {
    let name = path.strip_prefix(git)?.strip_prefix('/')?;
    let is_object = name.strip_prefix("objects/").is_some_and(|rest| rest.find('/') == Some(2));
    match (name, deleted) {
        (_, false) if GIT_HEADS.contains(&name) => Some(GitSign::Moved),
        ("HEAD", true) | ("description", _) => Some(GitSign::Harmed),
        (_, false) if is_object => Some(GitSign::Harmed),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_common_name_is_a_tool_s_only_beside_its_manifest() {
        let files = ["app/Cargo.toml", "app/.git/HEAD", "app/lib/.git/HEAD"];
        let of = |directory| Area::of(directory, |path| files.contains(&path));
        assert_eq!(of(""), Area::Personal);
        assert_eq!(of("house/build"), Area::Personal);
        assert_eq!(of("house/node_modules/x/.git"), Area::Generated);
        assert_eq!(of("app/target/debug"), Area::Generated);
        assert_eq!(of("app/src/target"), Area::WorkTree("app/.git".into()));
        assert_eq!(of("app/lib"), Area::WorkTree("app/lib/.git".into()));
        assert_eq!(of("app/.git/objects/ab"), Area::Git("app/.git".into()));
        assert_eq!(Area::of("", |path| path == ".git/HEAD"), Area::WorkTree(".git".into()));
    }
}
