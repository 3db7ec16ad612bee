//! Tests of the format and the host, with real bytes. The members' decisions are tested in the folder simulator.

mod bench;
mod damage;
mod durability;
mod expiry;
mod memory;
mod packs;
mod parsers;
mod recovery;

use super::packs::Storage;
use super::protocol::Denial;
use crate::wire::bounded::Text;
