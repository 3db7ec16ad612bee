//! Everything that kith keeps on a disk: [`store`].
#![forbid(unsafe_code)]

#[path = "mod.rs"]
pub mod store;

pub use kith_text::*;
