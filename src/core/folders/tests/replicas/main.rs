//! Tests of a replica's host, with real bytes. Many try every fault, so they are a program of their
//! own, which can use an optimised core. The members' decisions are tested in the folder simulator.

#[path = "../../replica/tests/bench.rs"]
mod bench;
mod damage;
mod durability;
mod expiry;
#[path = "../../replica/tests/memory.rs"]
mod memory;
mod recovery;

use kith_folders::folders::replica::packs::Storage;
use kith_folders::folders::replica::protocol::Denial;
use kith_folders::wire::bounded::Text;
use kith_folders::{folders, mesh, wire};
