//! Runs a Windows build under Wine, in the prefix that `scripts/platforms/lab.py` has prepared.

use std::path::Path;
use std::process::{Command, Stdio};

/// The Windows program, with `home` as its working directory.
pub fn program(exe: &Path, home: &Path) -> Command {
    let has_prefix = std::env::var_os("WINEPREFIX").is_some();
    assert!(has_prefix, "run this test with scripts/platforms/lab.py, which sets up Wine");
    let for_wine = |name: &str| {
        name.starts_with("WINE") || ["PATH", "USER", "LC_ALL", "TMPDIR"].contains(&name)
    };
    let mut command = Command::new("wine");
    command.arg(exe).env_clear().envs(std::env::vars().filter(|(name, _)| for_wine(name)));
    command.current_dir(home).stdin(Stdio::null());
    command.env("HOME", home).env("RUST_BACKTRACE", "1");
    command
}

/// An absolute path as Windows programs see it.
pub fn path(path: &Path) -> String {
    format!("Z:{}", path.display()).replace('/', "\\")
}
