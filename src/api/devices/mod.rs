//! The routes of this node and its mesh: status, peers, the graph and the commands that steer them.

pub(crate) mod commands;
pub mod export;
pub mod obstacle;
pub mod path;
pub mod query;
pub(crate) mod read;
pub(crate) mod shapes;
pub mod tags;
