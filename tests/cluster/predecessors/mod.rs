//! What p2p-gossip, area-net, p2p-networking and Hermes do and promise, as listed in
//! docs/predecessors.md.
//!
//! **No optimisation may change these tests.** If one fails, fix the product. They run on default
//! settings, or on those that the predecessor itself documents. The harness sets only names,
//! listening addresses and state directories, never a timing.

mod area_net;
mod hermes;
mod manual;
mod p2p_gossip;
mod p2p_networking;

use std::path::Path;

use crate::common::namespace::Machine;

/// Moves this test into a network of its own, where the well-known ports are free.
fn own_network() -> Option<Machine> {
    Machine::allowed().then(Machine::new).inspect(Machine::enter)
}

fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}
