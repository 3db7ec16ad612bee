//! What the handlers of all capabilities use. It knows none of them.

pub(crate) mod access;
pub(crate) mod amounts;
pub(crate) mod answers;
pub(crate) mod bodies;
pub(crate) mod context;
pub mod failure;
pub mod join_info;
pub(crate) mod local_path;
pub(crate) mod lookup;
pub mod operation;
pub mod proof;
pub mod resolve_node;
pub(crate) mod shapes;
pub(crate) mod state;
pub(crate) mod thread;
pub mod times;
