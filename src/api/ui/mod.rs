//! The web UI: its page, its sessions, and that of another node.

pub(crate) mod page;
pub mod remote_ui;
pub(crate) mod session;
pub(crate) mod shapes;
