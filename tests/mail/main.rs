//! Letters between real daemons on loopback with real keys, disks and crashes.

mod absence;
mod audiences;
#[path = "../common/mod.rs"]
mod common;
mod conversations;
mod journeys;
mod losing;
mod printing;
mod private;
mod sending;
