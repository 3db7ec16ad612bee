//! Expands `~` and wildcards in paths on the command line. `cmd.exe` and Windows PowerShell leave that to the program.

use std::fs;
use std::path::{Path, PathBuf};

use glob::{MatchOptions, Pattern};

pub(crate) fn expand_home(path: PathBuf) -> PathBuf {
    match (path.strip_prefix("~"), std::env::home_dir()) {
        (Ok(rest), Some(mut home)) => {
            home.extend(rest);
            if crate::names_directory(&path) {
                home.push("");
            }
            home
        }
        _ => path,
    }
}

pub(crate) fn expand_wildcards(path: &Path) -> Vec<PathBuf> {
    matches(path).filter(|found| !found.is_empty()).unwrap_or_else(|| vec![path.to_owned()])
}

/// As in other Windows programs, only `*` and `?` in the last name are wildcards. No file name contains them.
fn matches(path: &Path) -> Option<Vec<PathBuf>> {
    let name = path.file_name()?.to_str().filter(|name| name.contains(['*', '?']))?;
    let pattern = Pattern::new(&name.to_lowercase().replace('[', "[[]")).ok()?;
    // Hidden files such as `.env` must be asked for, as in a POSIX shell.
    let options = MatchOptions { require_literal_leading_dot: true, ..MatchOptions::new() };
    let parent = path.parent()?;
    let mut found = Vec::new();
    for entry in fs::read_dir(Path::new(".").join(parent)).ok()? {
        let name = entry.ok()?.file_name();
        if pattern.matches_with(&name.to_string_lossy().to_lowercase(), options) {
            found.push(parent.join(name));
        }
    }
    found.sort();
    Some(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_leading_tilde_is_the_home_directory() {
        let home = std::env::home_dir().unwrap().display().to_string();
        let expanded = |typed: &str| expand_home(typed.into()).display().to_string();
        assert_eq!(expanded("~"), home);
        assert_eq!(expanded("~/notes/a"), format!(r"{home}\notes\a"));
        assert_eq!(expanded(r"~\notes\"), format!(r"{home}\notes\"));
        for literal in ["~$report.docx", r".\~", r"a\~\b", "PROGRA~1"] {
            assert_eq!(expanded(literal), literal);
        }
    }

    #[test]
    fn wildcards_match_visible_files_in_any_case() {
        let dir = tempfile::tempdir().unwrap();
        let parent = dir.path().join("[x]");
        fs::create_dir(&parent).unwrap();
        for name in ["b.JPG", "a.jpg", "[1].jpg", "1.txt", ".env"] {
            fs::write(parent.join(name), "").unwrap();
        }
        for (pattern, names) in [
            ("*.jpg", &["[1].jpg", "a.jpg", "b.JPG"][..]),
            ("?.JPG", &["a.jpg", "b.JPG"]),
            ("[1]*", &["[1].jpg"]),
            ("*env", &["*env"]),
            (".e*", &[".env"]),
            ("missing", &["missing"]),
        ] {
            let expected: Vec<PathBuf> = names.iter().map(|name| parent.join(name)).collect();
            assert_eq!(expand_wildcards(&parent.join(pattern)), expected, "{pattern}");
        }
    }
}
