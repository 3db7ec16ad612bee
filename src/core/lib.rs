//! The cores and the wire format of kith: nodes and links ([`mesh`]), files by hash ([`pieces`]), folders that are kept
//! the same on several nodes ([`folders`]), letters ([`mail`]), the member list ([`members`]), frames on a link ([`wire`]) and text from other nodes
//! ([`text`]).
//!
//! Nothing here opens a socket, reads a clock, touches a disk or draws randomness of its own: the daemon and the
//! simulators hand in events and the time, and perform the effects that come out. Only the code in
//! [`folders::replica`] waits, in the traits that its caller implements.
//!
//! The Rust API is internal to the program `kith` and may change in any version.
#![forbid(unsafe_code)]

pub mod wire;
pub mod wiring;

pub use kith_folders::folders;
pub use kith_mail::mail;
pub use kith_members::members;
pub use kith_mesh::{backoff, mesh, seconds, text};
pub use kith_pieces::pieces;
pub use kith_streams::streams;
