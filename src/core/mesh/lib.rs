//! The core of nodes and links: [`mesh`].
#![forbid(unsafe_code)]

#[path = "mod.rs"]
pub mod mesh;

pub use kith_base::{backoff, seconds, text, wire};
