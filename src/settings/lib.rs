//! The layered [`settings`], and the [`logs`] that they control.
#![forbid(unsafe_code)]

pub mod logs;
#[path = "mod.rs"]
pub mod settings;

pub use kith_text::*;
