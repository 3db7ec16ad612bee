//! Tests of global discovery, against a simulated DHT. `tests/reach` uses real nodes.

mod choosing;
mod finding;
mod packets;
mod records;
mod swarm;
mod world;
