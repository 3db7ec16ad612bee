//! What Linux and macOS share.

// Files and directories.
pub(crate) mod fs;

// Processes, services and the network.
