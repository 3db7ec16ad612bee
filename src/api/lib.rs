//! The control API: one daemon's state and commands over HTTP on a loopback address.
//!
//! Translates requests to messages for the actors, and answers and views to JSON. The views are
//! [`View`](kith_mesh::view::View), [`PiecesView`](kith_actors::messages::PiecesView) and
//! [`MailView`](kith_actors::messages::MailView). This crate may use other actors only through
//! their messages, and may not use sockets of the mesh.
//!
//! Each capability has a module with its routes and its JSON. All build on `base`, and no two depend
//! on each other. `routes` lists their operations, `http` serves them, and [`shapes`] exports their
//! JSON. [`resolve_node`], [`resolve_file`], [`path`] and [`export`] have only pure functions.
#![forbid(unsafe_code)]

mod base;
pub mod control;
mod devices;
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

pub use kith_actors::services::Services;

pub use self::base::access::Token;
pub use self::base::amounts::Amount;
pub use self::base::answers::WAIT_MS_MAX;
pub use self::base::context::{DaemonInfo, Drain, RestartCheck};
pub use self::base::{failure, join_info, operation, proof, resolve_node, times};
pub use self::devices::commands::{NO_REPLY, SHOUT_BYTES_MAX};
pub use self::devices::{export, path, query, tags};
pub use self::files::{attachments, pieces, resolve_file, send, tickets};
pub use self::forwards::tunnel;
pub use self::http::guard::REQUEST_TIMEOUT;
pub use self::http::server::{ApiError, Endpoint, RunningApi, serve};
pub use self::members::invitation;
pub use self::messages::routes::{KEY_BYTES_MAX, LIMIT_MAX, RELAYS_MAX, TEXT_BYTES_MAX, shards};
pub use self::ui::remote_ui;
pub use crate::routes::op;
