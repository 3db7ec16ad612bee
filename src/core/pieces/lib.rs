//! The core of file transfer: [`pieces`].
#![forbid(unsafe_code)]

#[path = "mod.rs"]
pub mod pieces;

pub use kith_mesh::{backoff, mesh, seconds, text, wire};
