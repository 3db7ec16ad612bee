//! Sockets and their protection. This crate turns a TCP stream into a link to a peer with a proven
//! id.
//!
//! The crate knows TLS and the bytes on streams, and takes this node's identity from
//! [`kith_store`]. It knows no actor, no graph and no settings. Other crates decide by the proven
//! id whether a peer may link.
#![forbid(unsafe_code)]

pub mod buffers;
pub mod cadence;
pub mod compressor;
pub mod counters;
pub mod dht_sockets;
pub mod discovery;
mod goodbye;
pub mod interfaces;
pub mod lanes;
pub mod listening;
pub mod names;
mod pauses;
pub mod pending_requests;
pub mod port_mapping;
pub mod proof;
mod proxy;
mod reader;
pub mod redial;
pub mod replica;
pub mod session;
pub mod stream;
pub mod streams;
pub mod tls;
mod transport;
pub mod tunnel;
