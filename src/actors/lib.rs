//! The running daemon: its [`actors`], the [`alarms`] that they raise and the [`hooks`] that they
//! run.
#![forbid(unsafe_code)]

#[path = "mod.rs"]
pub mod actors;
pub mod alarms;
pub mod hooks;

pub use kith_health::health;
pub use kith_net::*;
pub use kith_settings::{logs, settings};
