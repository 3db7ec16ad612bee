//! The implementation for Windows 10 and later.
// Many Windows calls have no safe wrapper.
#![allow(unsafe_code)]

// Files and directories.
pub(crate) mod fs;

// Processes, services and the network.
