//! The implementation for macOS. It is type-checked, but has never been run.

// Files and directories.
pub(crate) mod fs;

// Processes, services and the network.
