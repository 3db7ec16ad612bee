//! The routes that share, send and receive files.

pub mod attachments;
pub(super) mod browse;
pub(crate) mod deliveries;
pub mod pieces;
pub mod resolve_file;
pub(crate) mod save;
pub mod send;
pub(crate) mod shapes;
pub(super) mod spool;
pub mod tickets;
pub(super) mod uploads;
