//! Reads where a repository is, and what its `config` says about its files.

const FORMAT: &str = "repositoryformatversion";
/// The extensions that leave the meaning of the files as it is.
const KNOWN: [&str; 8] = [
    "noop",
    "noop-v1",
    "objectformat",
    "partialclone",
    "preciousobjects",
    "relativeworktrees",
    "submodulepathconfig",
    "worktreeconfig",
];

/// The sections, keys and values of a `config`, in lower case.
fn settings(config: &str) -> Vec<(String, String, String)> {
    let mut section = String::new();
    let settings = config.lines().map(|line| {
        let line = line.to_ascii_lowercase();
        let mut line = line.split(['#', ';']).next().unwrap_or_default().trim();
        if let Some((name, rest)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            (section, line) = (name.to_owned(), rest);
        }
        let (key, value) = line.split_once('=').unwrap_or((line, ""));
        (section.clone(), key.trim().to_owned(), value.trim().trim_matches('"').to_owned())
    });
    settings.collect()
}

/// Whether a file named `config` is that of a repository.
pub fn is_of_repository(config: &str) -> bool {
    settings(config).iter().any(|(section, key, _)| section == "core" && key == FORMAT)
}

/// Whether a repository's `config` has an extension or a format that this version does not know.
pub fn has_unknown_format(config: &str) -> bool {
    settings(config).iter().any(|(section, key, value)| match (&**section, &**key, &**value) {
        ("core", FORMAT, version) => !matches!(version, "0" | "1"),
        ("extensions", "refstorage", format) => !matches!(format, "files" | "reftable"),
        ("extensions", key, _) => !key.is_empty() && !KNOWN.contains(&key),
        _ => false,
    })
}

/// Whether a fetch overwrites all references, as after `git clone --mirror`.
pub fn is_mirror(config: &str) -> bool {
    settings(config).iter().any(|(_, key, value)| key == "fetch" && value == "+refs/*:refs/*")
}

/// The path in the folder that a relative path leads to from a directory; none if it is absolute,
/// or leaves the folder.
pub fn resolve(directory: &str, relative: &str) -> Option<String> {
    let mut names = Vec::from_iter(directory.split_terminator('/'));
    for name in relative.split_terminator('/') {
        match name {
            // The second is a drive on Windows.
            _ if name.is_empty() || name.ends_with(':') => return None,
            "." => {}
            ".." => _ = names.pop()?,
            name => names.push(name),
        }
    }
    Some(names.join("/"))
}

/// The path that the file `.git` of a work tree names.
pub fn linked_repository(text: &[u8]) -> Option<&str> {
    Some(str::from_utf8(text).ok()?.strip_prefix("gitdir: ")?.trim_end())
}
