//! The routes of this node and its mesh: status, peers, the graph and the commands that steer them.

pub(super) mod commands;
pub mod export;
pub mod path;
pub mod query;
pub(super) mod read;
pub mod tags;
