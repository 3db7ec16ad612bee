//! The implementation for Linux.

// Files and directories.
pub(crate) mod fs;

// Processes, services and the network.
