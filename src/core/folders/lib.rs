//! The core of synced folders and their replicas: [`folders`].
#![forbid(unsafe_code)]

#[path = "mod.rs"]
pub mod folders;

pub use kith_pieces::{backoff, mesh, pieces, seconds, text, wire};
