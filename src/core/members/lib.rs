//! The core of the member list: [`members`].
#![forbid(unsafe_code)]

#[path = "mod.rs"]
pub mod members;

pub use kith_mesh::{backoff, mesh, seconds, text, wire};
