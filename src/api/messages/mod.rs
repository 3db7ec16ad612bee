//! The routes of messages.

pub(super) mod conversations;
pub(crate) mod correspondents;
mod deliveries;
pub(crate) mod hermes;
pub mod routes;
pub(crate) mod shapes;
