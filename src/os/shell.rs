//! The user's shell: the arguments that it passes, and the commands that messages suggest for it.

use std::path::PathBuf;

use crate::sys::arguments as sys;

/// Whether the user's shell is PowerShell or `cmd.exe`, and not a POSIX shell.
pub const IS_WINDOWS: bool = cfg!(windows);

/// The command that turns on time synchronisation.
pub const SYNCHRONISE_CLOCK: &str = if cfg!(windows) {
    "w32tm /resync"
} else if cfg!(target_os = "macos") {
    "sudo systemsetup -setusingnetworktime on"
} else {
    "timedatectl set-ntp true"
};

/// Replaces a leading `~` in a path argument, unless that is the shell's job.
pub fn expand_home(path: PathBuf) -> PathBuf {
    sys::expand_home(path)
}

/// Replaces wildcards in path arguments, unless that is the shell's job. A pattern without a match stays as it is.
pub fn expand_wildcards(paths: &[PathBuf]) -> Vec<PathBuf> {
    paths.iter().flat_map(|path| sys::expand_wildcards(path)).collect()
}

/// The command that creates a directory, whose path is quoted already, and its parents.
pub fn make_directory(quoted: &str) -> String {
    if IS_WINDOWS { format!("mkdir {quoted}") } else { format!("mkdir -p {quoted}") }
}

/// The command that ends a process.
pub fn kill(pid: u32) -> String {
    if IS_WINDOWS { format!("taskkill /f /pid {pid}") } else { format!("kill {pid}") }
}

/// The command that makes a path, which is quoted already, accessible only to its owner.
pub fn make_private(quoted: &str, is_dir: bool) -> String {
    match (IS_WINDOWS, is_dir) {
        (false, true) => format!("chmod 700 {quoted}"),
        (false, false) => format!("chmod 600 {quoted}"),
        (true, _) => {
            let rights = if is_dir { "(OI)(CI)F" } else { "F" };
            let grant = format!("/inheritance:r /grant:r \"${{env:USERNAME}}:{rights}\"");
            format!("icacls {quoted} /reset; icacls {quoted} {grant}")
        }
    }
}

/// Quotes an argument for PowerShell, if necessary. The result also suits `cmd.exe`, unless it has single quotes.
pub fn quote_for_windows(text: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || r"/\._-+:=".contains(c);
    // PowerShell also takes typographic quotes for quotes.
    let acts_in_quotes = |c: char| "$`%\"“”„".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        text.to_owned()
    } else if text.contains(acts_in_quotes) {
        let doubled = |c: char| std::iter::repeat_n(c, if "'‘’‚‛".contains(c) { 2 } else { 1 });
        format!("'{}'", text.chars().flat_map(doubled).collect::<String>())
    } else {
        // A backslash before the closing quote would escape it.
        let backslashes = &text[text.trim_end_matches('\\').len()..];
        format!("\"{text}{backslashes}\"")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pasted_argument_stays_one_literal_argument_on_windows() {
        for (text, typed) in [
            (r"C:\Users\bob", r"C:\Users\bob"),
            (r"C:\My Files", r#""C:\My Files""#),
            (r"C:\My Files\", r#""C:\My Files\\""#),
            ("it's a&b", "\"it's a&b\""),
            ("$(calc)'s", "'$(calc)''s'"),
            ("”;calc;’", "'”;calc;’’'"),
            ("", "\"\""),
        ] {
            assert_eq!(quote_for_windows(text), typed);
        }
    }
}
