//! The implementation for Linux.

// Files and directories.

// Processes, services and the network.
