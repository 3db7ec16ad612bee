//! The command line: its errors, and its output for programs and for terminals.

#[path = "../common/mod.rs"]
mod common;
mod errors;
mod hints;
mod verbs;
mod watching;
