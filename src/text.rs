//! Text for people: that of the core, with quoting for the shell of this system.

pub use kith_core::text::*;

use crate::os::shell;

/// Quotes a path or another argument for the user's shell, if necessary.
pub fn in_shell(argument: impl std::fmt::Display) -> String {
    if shell::IS_WINDOWS {
        shell::quote_for_windows(&argument.to_string())
    } else {
        kith_core::text::in_shell(argument)
    }
}
