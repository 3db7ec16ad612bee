//! Sockets, TLS and what runs on them: [`net`].
#![forbid(unsafe_code)]

#[path = "mod.rs"]
pub mod net;

pub use kith_store::*;
