//! Tells a person's files from those that a tool manages, by their paths.

use super::git::{GIT, is_own_directory, is_repository};
use super::index::{above, join};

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

/// Who manages the files in a directory. A repository is named by the path of its `.git`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Area {
    Personal,
    /// A package manager or a build, which can make the files again.
    Generated,
    /// The files that git checks out.
    WorkTree(String),
    /// The same in a linked work tree, whose path does not tell its repository.
    LinkedWorkTree,
    /// Git's own files.
    Git(String),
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
            if name == GIT
                || is_repository(path, &exists) && is_own_directory(&directory[path.len()..])
            {
                return Area::Git(path.to_owned());
            }
            if is_output || GENERATED.contains(&name) {
                return Area::Generated;
            }
            let git = join(path, GIT);
            if is_repository(&git, &exists) {
                area = Area::WorkTree(git);
            } else if area == Area::Personal && exists(&git) {
                area = Area::LinkedWorkTree;
            }
        }
        area
    }
}

/// Whether a tool probably fills a directory of this name.
pub fn may_be_generated(name: &str) -> bool {
    GENERATED.contains(&name) || OUTPUTS.contains(&name)
}

/// Whether a compiler has written a file, wherever it is.
pub(super) fn is_compiled(path: &str) -> bool {
    COMPILED.iter().any(|ending| path.ends_with(ending))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_common_name_is_a_tool_s_only_beside_its_manifest() {
        let files = ["app/Cargo.toml", "app/.git/HEAD", "app/lib/.git/HEAD", "bare.git/HEAD"];
        let of = |directory| Area::of(directory, |path| files.contains(&path));
        assert_eq!(of(""), Area::Personal);
        assert_eq!(of("bare.git/objects/ab"), Area::Git("bare.git".into()));
        assert_eq!(of("bare.git/notes"), Area::Personal);
        assert_eq!(of("house/build"), Area::Personal);
        assert_eq!(of("house/node_modules/x/.git"), Area::Generated);
        assert_eq!(of("app/target/debug"), Area::Generated);
        assert_eq!(of("app/src/target"), Area::WorkTree("app/.git".into()));
        assert_eq!(of("app/lib"), Area::WorkTree("app/lib/.git".into()));
        assert_eq!(of("app/.git/objects/ab"), Area::Git("app/.git".into()));
        assert_eq!(Area::of("", |path| path == ".git/HEAD"), Area::WorkTree(".git".into()));
        assert_eq!(Area::of("fix/src", |path| path == "fix/.git"), Area::LinkedWorkTree);
        assert_eq!(
            Area::of("refs", |path| matches!(path, "HEAD" | "config")),
            Area::Git("".into())
        );
    }
}
