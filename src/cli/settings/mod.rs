//! The commands that show, check, change and reload the settings.

pub mod args;
pub mod config;
pub mod listening;
pub mod offline;
pub mod private_paths;
pub mod reload;
