//! Tests of the format's private parts. Those of the host are the program `tests/replicas`.

#[allow(dead_code, reason = "the tests of the host use the rest")]
mod bench;
#[allow(dead_code, reason = "the tests of the host use the rest")]
mod memory;
mod packs;
mod parsers;

use super::packs::Storage;
use super::protocol::Denial;
use crate::wire::bounded::Text;
