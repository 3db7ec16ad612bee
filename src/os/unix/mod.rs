//! What Linux and macOS share.

// Files and directories.
pub(crate) mod fs;

// Processes, services and the network.
pub(crate) mod arguments;
pub(crate) mod clock;
pub(crate) mod command;
pub(crate) mod job;
pub(crate) mod limits;
pub(crate) mod places;
pub(crate) mod program;
pub(crate) mod signals;
pub(crate) mod sockets;
pub(crate) mod stdio;
