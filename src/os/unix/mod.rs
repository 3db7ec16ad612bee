//! What Linux and macOS share.

// Files and directories.

// Processes, services and the network.
