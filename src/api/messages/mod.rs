//! The routes of messages.

pub(super) mod conversations;
pub(super) mod correspondents;
pub(super) mod hermes;
pub mod letters;
