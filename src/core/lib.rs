//! The cores and the wire format of kith: nodes and links ([`mesh`]), files by hash ([`pieces`]), folders that are kept
//! the same on several nodes ([`folders`]), letters ([`mail`]), the member list ([`members`]), frames on a link ([`wire`]) and text from other nodes
//! ([`text`]).
//!
//! Nothing here opens a socket, reads a clock, touches a disk or draws randomness of its own: the daemon and the
//! simulators hand in events and the time, and perform the effects that come out.
//!
//! The Rust API is internal to the program `kith` and may change in any version.
#![forbid(unsafe_code)]

pub mod backoff;
pub mod folders;
pub mod mail;
pub mod members;
pub mod mesh;
pub mod pieces;
pub mod seconds;
pub mod streams;
pub mod text;
pub mod wire;
pub mod wiring;
