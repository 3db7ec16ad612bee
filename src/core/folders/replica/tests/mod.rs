//! Tests of the format's private parts. Those of the host are the program `tests/replicas`.

mod chunks;
mod golden;
mod packs;
mod parsers;
