//! The actors. An actor with a core turns messages into events for the core, and the core's effects
//! into messages. Actors never import one another, only [`messages`]; `supervisor` alone starts and
//! wires them.
#![forbid(unsafe_code)]

pub mod alarms;
mod blocks;
pub mod boot;
pub mod connection;
mod core_actor;
mod cores;
mod courier;
mod discovery;
mod disk;
mod exchange;
mod folders;
mod forwarder;
mod gathering;
mod generation;
mod global_discovery;
mod heartbeat;
pub mod hooks;
mod lifeline;
pub mod listener;
mod members;
mod mesh;
pub mod messages;
mod notices;
mod peer_registry;
pub mod policy;
mod port_mapper;
mod presence;
mod send;
pub mod services;
mod signals;
mod stdout_printer;
pub mod supervisor;
pub mod timer;
mod topology;
mod worker;

pub use lifeline::Lifeline;
pub use send::{lost, send_unbounded, to, try_send};
pub use stdout_printer::StdoutPrinter;
