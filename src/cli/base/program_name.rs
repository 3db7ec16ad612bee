//! Chooses the name and the flags with which messages suggest commands; see [`kith_text::program`].
//!
//! Packages install this program as `kith`, because `node` is Node.js on most systems.

use std::ffi::{OsStr, OsString};
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use kith_os::canonical;
use kith_os::program::is_named;
use kith_text::in_shell;

use super::flags::Flags;
use super::own_node::default_profile;

/// The name in a checkout.
const NODE: &str = "node";
/// The installed name.
pub const KITH: &str = "kith";

/// The program's name: `kith` if it was called so, else `node`.
pub fn called() -> &'static str {
    static CALLED: LazyLock<&str> = LazyLock::new(|| name(std::env::args_os().next()));
    *CALLED
}

fn name(started: Option<OsString>) -> &'static str {
    let started = started.unwrap_or_default();
    if is_named(&started, KITH) { KITH } else { NODE }
}

/// What starts this program in the user's shell.
pub fn typed() -> &'static str {
    static TYPED: LazyLock<String> = LazyLock::new(|| {
        let started = PathBuf::from(std::env::args_os().next().unwrap_or_default());
        let search = std::env::var_os("PATH").unwrap_or_default();
        // Services and scripts start the installed program by its whole path, and have another PATH.
        let is_installed = started.is_absolute()
            && (search.is_empty() || called() == KITH && !std::io::stdin().is_terminal());
        if is_installed || cfg!(test) || is_on_path(&started, &search) {
            called().to_owned()
        } else {
            in_shell(started.display())
        }
    });
    &TYPED
}

/// Whether the program's name alone starts it.
fn is_on_path(started: &Path, search: &OsStr) -> bool {
    let Some(name) = started.file_name() else { return true };
    let found = || {
        std::env::split_paths(search)
            .filter(|dir| dir.is_absolute())
            .find_map(|dir| canonical(dir.join(name)).ok())
    };
    is_named(name, called())
        && (started == Path::new(name)
            || found().is_some_and(|found| canonical(started).is_ok_and(|real| real == found)))
}

/// The flags that select a daemon from any directory. The user's default profile needs none.
pub fn selecting_flags(flags: &Flags) -> String {
    let config = flags.sources().config_dir.map(|dir| std::path::absolute(&dir).unwrap_or(dir));
    let is_default = config.is_none() && flags.profile == default_profile();
    let profile = flags.profile.clone().filter(|_| !is_default);
    Flags { config, profile, ..flags.clone() }.of_node()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_other_name_is_taken() {
        for (started, expected) in [
            ("/usr/bin/kith", "kith"),
            ("kith", "kith"),
            ("target/debug/node", "node"),
            ("kith/node", "node"),
            ("kith-4f2a", "node"),
            ("kith\nnode", "node"),
            ("", "node"),
        ] {
            assert_eq!(name(Some(started.into())), expected, "{started}");
        }
        assert_eq!(name(None), "node");
    }

    #[test]
    fn a_daemon_suggests_commands_that_work_in_any_directory() {
        let flags = Flags {
            config: Some("config".into()),
            profile: Some("alice".into()),
            ..Flags::default()
        };
        let config = kith_text::in_shell(std::env::current_dir().unwrap().join("config").display());
        assert_eq!(selecting_flags(&flags), format!(" -c {config} -p alice"));
    }
}
