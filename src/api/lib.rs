//! The HTTP interface of the daemon: [`api`].
#![forbid(unsafe_code)]

#[path = "mod.rs"]
pub mod api;

pub use kith_actors::*;
