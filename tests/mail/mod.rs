//! Letters between real daemons on loopback with real keys, disks and crashes.

mod absence;
mod audiences;
mod conversations;
mod journeys;
mod losing;
mod printing;
mod private;
mod sending;
