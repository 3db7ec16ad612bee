//! The routes that share, send and receive files.

pub mod attachments;
pub(super) mod browse;
pub(super) mod deliveries;
pub mod pieces;
pub mod resolve_file;
pub(super) mod save;
pub mod send;
pub(super) mod spool;
pub mod tickets;
pub(super) mod uploads;
