//! The web UI: its page, its sessions, and that of another node.

pub(super) mod page;
pub mod remote_ui;
pub(super) mod session;
pub(super) mod sessions;
