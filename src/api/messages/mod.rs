//! The routes of messages.

pub(super) mod conversations;
pub(super) mod correspondents;
pub mod letters;
