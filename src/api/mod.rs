//! The control API: one daemon's state and verbs over HTTP on a loopback address.
//!
//! Translates requests to messages for the actors, and answers and views to JSON. The views are
//! [`View`](crate::mesh::view::View), [`PiecesView`](crate::actors::messages::PiecesView) and
//! [`MailView`](crate::actors::messages::MailView). This module may use other actors only through their messages, and
//! may not use sockets of the mesh.
//!
//! [`shapes`], [`requests`] and [`failure`] define the JSON. [`resolve_node`], [`resolve_file`], [`path`] and
//! [`export`] have only pure functions.

mod access;
mod answers;
mod bodies;
mod browse;
mod commands;
mod connections;
mod context;
pub mod control;
mod conversations;
mod correspondents;
mod deliveries;
mod events;
pub mod export;
pub mod failure;
pub mod folders;
mod forwards;
mod guard;
pub mod hooks;
pub mod invitation;
pub mod join_info;
mod leftovers;
pub mod letters;
mod local_path;
pub mod members;
mod metrics;
mod openapi;
pub mod operation;
mod page;
pub mod path;
pub mod pieces;
mod read;
mod rejoin;
pub mod remote_ui;
pub mod requests;
pub mod resolve_file;
pub mod resolve_node;
mod routes;
#[cfg(test)]
pub(crate) mod samples;
mod save;
mod server;
mod session;
mod sessions;
mod settings;
pub mod shapes;
#[cfg(test)]
pub(crate) mod tests;
pub mod tickets;
pub mod tunnel;
mod uploads;

pub use crate::actors::services::Services;
pub use access::Token;
pub use commands::SHOUT_BYTES_MAX;
pub use context::{DaemonInfo, Drain};
pub use guard::REQUEST_TIMEOUT;
pub use routes::op;
pub use server::{ApiError, RunningApi, serve};
