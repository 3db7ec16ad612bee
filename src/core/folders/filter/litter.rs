//! Names of files that programs leave in any directory, and that mean nothing on another device.

/// What file managers record about the files of a directory.
const CACHES: [&str; 5] = [".DS_Store", "Thumbs.db", "ehthumbs.db", "desktop.ini", "@eaDir"];
/// The directories that Windows and macOS create at the top of a drive.
const DRIVES: [&str; 6] = [
    "$RECYCLE.BIN",
    "$Recycle.Bin",
    "System Volume Information",
    ".Trashes",
    ".Spotlight-V100",
    ".fseventsd",
];
/// The beginnings and ends of the names of editors' lock and swap files.
const EDITORS: [(&str, &str); 7] = [
    ("~$", ""),
    (".~lock.", "#"),
    (".#", ""),
    (".", ".swp"),
    (".", ".swo"),
    (".", ".swx"),
    (".", ".kate-swp"),
];

/// The endings that programs give a file until it is complete, in lower case.
const DRAFTS: [&str; 8] =
    [".tmp", ".temp", ".part", ".partial", ".crdownload", ".download", ".opdownload", ".!qb"];

/// The file of which an editor, `sed` or `patch` keeps a copy at this path.
pub fn backed_up_at(path: &str) -> Option<String> {
    let name = path.rfind('/').map_or(0, |slash| slash + 1);
    let (directory, name) = path.split_at(name);
    let original = ["~", ".bak", ".orig"].iter().find_map(|ending| name.strip_suffix(ending));
    let original = original.or_else(|| name.strip_circumfix('#', '#'));
    original.filter(|name| !name.is_empty()).map(|name| format!("{directory}{name}"))
}

/// Whether a name says that its file is going to be renamed when it is complete.
pub fn is_draft(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    DRAFTS.iter().any(|ending| name.ends_with(ending))
}

/// Whether this name is a file manager's cache, which has no use once its directory is otherwise empty.
pub fn is_cache(name: &str) -> bool {
    CACHES.contains(&name)
}

/// The names of the lock files that LibreOffice and Microsoft Office put beside a document. Word
/// drops the first one or two characters of a longer name.
pub fn locks_of(name: &str) -> impl Iterator<Item = String> {
    let shortened = name.char_indices().take(3).map(|(at, _)| format!("~${}", &name[at..]));
    [format!(".~lock.{name}#")].into_iter().chain(shortened)
}

pub(super) fn is_litter(name: &str, directory: bool) -> bool {
    let is_editors = |(start, end): &(&str, &str)| name.starts_with(start) && name.ends_with(end);
    is_cache(name) || DRIVES.contains(&name) || !directory && EDITORS.iter().any(is_editors)
}
