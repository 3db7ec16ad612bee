//! Couriers in virtual time. The seeded network loses and delays packets and breaks links, nodes crash, and
//! clocks are wrong. The laws that hold at each step are in `world/laws.rs`, which the courier's own tests use as well.
//!
//! A test has 200 seeds; `src/core/tests/seeds` says which of them run. `KITH_SIM_TRACE=1`
//! prints every event.

mod household;
#[path = "../../../tests/seeds/mod.rs"]
mod seeds;
mod storm;
#[path = "../../courier/tests/world/mod.rs"]
#[allow(dead_code, reason = "the courier's own tests use the rest")]
mod world;

/// The files of `world` know the crate by this name.
pub mod kith {
    pub use ::kith_mail::{mail, mesh, wire};
}

/// The seeds of one test. With a `share` of 2, a long test runs only half of them.
pub fn seeds(share: u64) -> Vec<u64> {
    seeds::chosen(200, share)
}
