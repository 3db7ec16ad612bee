//! The core of streams, tunnels and forwards: [`streams`].
#![forbid(unsafe_code)]

#[path = "mod.rs"]
pub mod streams;

pub use kith_mesh::{backoff, mesh, seconds, text, wire};
