//! The implementation for Windows 10 and later.
// Many Windows calls have no safe wrapper.
#![allow(unsafe_code)]

// Files and directories.
pub(crate) mod fs;

// Processes, services and the network.
pub(crate) mod arguments;
pub(crate) mod background;
pub(crate) mod calls;
pub(crate) mod clock;
mod firewall;
pub(crate) mod inspect;
pub(crate) mod job;
pub(crate) mod limits;
pub(crate) mod net;
pub(crate) mod notifications;
pub(crate) mod places;
pub(crate) mod processes;
pub(crate) mod program;
pub(crate) mod registry;
pub(crate) mod service;
pub(crate) mod signals;
pub(crate) mod stdio;
pub(crate) mod supervisor;
pub(crate) mod usage;
pub(crate) mod window;
