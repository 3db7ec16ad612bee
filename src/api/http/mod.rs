//! The server, and the checks that every request passes.

pub(super) mod connections;
pub(crate) mod guard;
pub(crate) mod remote_server;
pub(crate) mod server;
