//! Private letters. The sender seals each letter for its reader, wraps it in layers of encryption
//! and sends it through relays. It sends the letter again, over another path each time, until the
//! reader's signed receipt comes.
//!
//! PURE: this module opens no socket, reads no clock, touches no disk and draws no random numbers;
//! seeds, times and loaded data come in from outside. (One exception is in a library, which pads
//! the headers of packets with random bytes.) It uses the modules `wire` and `mesh`, but none for
//! files or links.
//!
//! Read in this order: [`LetterId`], [`seal`] (what only the reader can open), [`onion`] (what
//! relays peel), [`keys`], [`shards`] (letters in fragments), [`order`], [`work`] (the jobs of the
//! crypto workers), [`rows`] (what is saved), [`event`] and [`courier`] (which decides).
#![forbid(unsafe_code)]

pub mod courier;
pub mod event;
pub mod frame;
mod id;
pub mod keys;
pub mod onion;
pub mod order;
pub mod rows;
#[cfg(any(test, debug_assertions))]
pub mod samples;
pub mod seal;
pub mod shards;
#[cfg(test)]
mod tests;
pub mod work;

pub use id::{LetterId, ParseLetterIdError};

/// If the clocks of two nodes differ by more than this many milliseconds, people are warned. The nodes still exchange
/// letters.
pub const CLOCK_TOLERANCE_MS: u64 = 10 * 60 * 1000;
