//! The command line: its errors, and its output for programs and for terminals.

mod errors;
mod hints;
mod impostors;
mod verbs;
pub mod watching;
