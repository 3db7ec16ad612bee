//! The program's name in messages that suggest a command: `format!("run {KITH} peers")`.
//!
//! The name is inserted where a message is built, so finished text, which may contain users' paths, is never rewritten.
//! It is set once at startup and is constant afterwards.

use std::fmt;
use std::sync::OnceLock;

/// The name until [`set`] is called.
const DEFAULT_NAME: &str = "kith";

static INVOCATION: OnceLock<Invocation> = OnceLock::new();

struct Invocation {
    name: &'static str,
    flags: String,
}

/// Displays the start of a command line.
#[derive(Clone, Copy, Debug)]
pub struct Program {
    with_flags: bool,
}

/// The program with the flags that select this node, such as `kith` or `node -c config -p alice`.
pub const KITH: Program = Program { with_flags: true };
/// The program's name alone, for commands that run on another machine or address no node.
pub const PROGRAM: Program = Program { with_flags: false };

/// Sets the name and the flags, each flag preceded by a space. Only the first call has an effect.
pub fn set(name: &'static str, flags: String) {
    INVOCATION.get_or_init(|| Invocation { name, flags });
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match INVOCATION.get() {
            Some(Invocation { name, flags }) if self.with_flags => write!(f, "{name}{flags}"),
            Some(Invocation { name, .. }) => f.write_str(name),
            None => f.write_str(DEFAULT_NAME),
        }
    }
}
