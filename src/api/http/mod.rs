//! The server, and the checks that every request passes.

pub(super) mod access;
pub(super) mod bodies;
pub(super) mod connections;
pub(super) mod guard;
pub mod proof;
pub(super) mod server;
