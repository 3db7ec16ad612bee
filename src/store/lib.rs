//! The disk: the state directory with the identity, the address book, letters and shared files.
//!
//! Knows files and their formats, but no socket and no actor. A damaged file leads to an error that
//! names a remedy, never to a panic.
#![forbid(unsafe_code)]

pub mod activity;
pub mod archive;
mod attributes;
pub mod book_db;
pub mod certificate;
mod checked;
pub mod database;
pub mod departure;
pub mod directory;
pub mod folders;
pub mod forwards;
pub mod health;
pub mod identity;
mod key_file;
pub mod letters;
pub mod local_files;
pub mod lock_holder;
pub mod log_file;
pub mod members;
pub mod paths;
pub mod pieces;
mod private_key;
pub mod recovery_mark;
pub mod replicas;
pub mod runtime;
pub mod state_dir;
pub mod sync;
pub mod uploads;
pub mod web_grants;
pub mod web_sessions;

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

pub use kith_os::clock::boot_ms;

/// The current time in Unix milliseconds; 0 before 1970.
pub fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Messages about a lost address book, lost letters, a lost list of files and lost folders. Each message is returned as long as the
/// file that was set aside is still in the state directory.
pub fn losses(dir: &Path) -> [Option<String>; 4] {
    [book_db::loss(dir), letters::loss(dir), pieces::loss(dir), folders::loss(dir)]
}

/// 32 secure random bytes.
pub fn random_secret() -> std::io::Result<[u8; 32]> {
    let mut bytes = [0; 32];
    let filled = aws_lc_rs::rand::fill(&mut bytes);
    filled.map_err(|_| std::io::Error::other("the random number generator failed"))?;
    Ok(bytes)
}

/// A number that others cannot guess, for seeds and handles.
pub fn random_number() -> u64 {
    // The standard library seeds each `RandomState` from the system's random numbers.
    std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), ())
}

#[cfg(test)]
pub(crate) mod tests;
