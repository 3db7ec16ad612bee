//! [`text`] for people on this system, and the cores and the platform layer for the crates above.
#![forbid(unsafe_code)]

#[path = "mod.rs"]
pub mod text;

pub use kith_core::{
    backoff, folders, mail, members, mesh, pieces, seconds, streams, wire, wiring,
};
pub use kith_os as os;
