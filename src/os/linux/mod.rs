//! The implementation for Linux.

// Files and directories.
pub(crate) mod fs;

// Processes, services and the network.
pub(crate) mod clock;
pub(crate) mod inspect;
#[cfg(target_env = "gnu")]
pub(crate) mod memory;
pub(crate) mod net;
pub(crate) mod notifications;
pub(crate) mod processes;
pub(crate) mod readiness;
pub(crate) mod service;
pub(crate) mod usage;

pub(crate) use crate::unix::{arguments, job, limits, places, program, signals, stdio};
