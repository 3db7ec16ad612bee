//! What the handlers of all capabilities use.

pub(super) mod answers;
pub(super) mod context;
pub mod failure;
pub(super) mod local_path;
pub mod resolve_node;
