//! The core of letters: [`mail`].
#![forbid(unsafe_code)]

#[path = "mod.rs"]
pub mod mail;

pub use kith_mesh::{backoff, mesh, seconds, text, wire};
