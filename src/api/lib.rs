//! The control API: one daemon's state and verbs over HTTP on a loopback address.
//!
//! Translates requests to messages for the actors, and answers and views to JSON. The views are
//! [`View`](kith_mesh::view::View), [`PiecesView`](kith_actors::messages::PiecesView) and
//! [`MailView`](kith_actors::messages::MailView). This crate may use other actors only through
//! their messages, and may not use sockets of the mesh.
//!
//! [`shapes`], [`requests`] and [`failure`] define the JSON. [`resolve_node`], [`resolve_file`],
//! [`path`] and [`export`] have only pure functions.
#![forbid(unsafe_code)]

mod common;
pub mod control;
mod events;
mod files;
pub mod folders;
mod forwards;
pub mod health;
pub mod hooks;
mod http;
pub mod members;
mod messages;
mod metrics;
mod openapi;
pub mod operation;
mod peers;
pub mod requests;
mod restart;
mod routes;
#[cfg(any(test, debug_assertions))]
pub mod samples;
mod settings;
pub mod shapes;
#[cfg(any(test, debug_assertions))]
pub mod testing;
#[cfg(test)]
mod tests;
mod ui;

pub use common::context::{DaemonInfo, Drain};
pub use common::{failure, resolve_node};
pub use files::{attachments, pieces, resolve_file, send, tickets};
pub use forwards::tunnel;
pub use http::access::Token;
pub use http::guard::REQUEST_TIMEOUT;
pub use http::proof;
pub use http::server::{ApiError, Endpoint, RunningApi, serve};
pub use kith_actors::services::Services;
pub use members::{invitation, join_info};
pub use messages::letters;
pub use peers::commands::{NO_REPLY, SHOUT_BYTES_MAX};
pub use peers::{export, path, query, tags};
pub use restart::RestartCheck;
pub use routes::op;
pub use ui::remote_ui;
