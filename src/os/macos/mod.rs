//! The implementation for macOS. It is type-checked, but has never been run.

// Files and directories.

// Processes, services and the network.
