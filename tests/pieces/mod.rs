//! Files shared and fetched by several real daemons on loopback, with real files and crashes.

mod accepting;
mod changing;
mod crashing;
mod deliveries;
mod ending;
mod fetching;
mod files;
pub mod full;
