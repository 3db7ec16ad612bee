//! Encrypted replicas: devices that store a folder and its history without being able to read it.
//!
//! A replica keeps encrypted objects, and one log of signed records that says which entry each path has. It never compares
//! versions: a member reads the log to its end, settles conflicts on its own disk, and appends the result.
//!
//! - The format (docs/internals/replica-format.md): [`cipher`], `chunks`, [`keys`], [`record`],
//!   [`code`] and [`packs`].
//! - The replica: [`host`] answers the requests of [`protocol`] from its `stock`. `upkeep` repairs
//!   that, and deletes only with a `census`.
//! - A member: `folder::replicas` decides, and each [`job`] is one conversation, with `log`, `upload`, `download` and
//!   `history`. [`archive`] and [`recovery`] read a replica without being a member.
//! - A replica on a [`disk`] of this device has the same host. Its [`charter`] takes the place of
//!   the member list.
//!
//! Jobs and the host block, but only on traits, so the simulator runs them as they are.

pub mod archive;
pub(super) mod attribute_history;
mod census;
pub mod charter;
mod chunks;
pub mod cipher;
pub mod code;
mod contents;
mod cutting;
pub mod dating;
pub mod disk;
mod download;
mod fullness;
mod history;
pub mod host;
pub mod inheritance;
mod item;
pub mod job;
pub mod keys;
pub(super) mod ledger;
pub(super) mod log;
pub mod log_copy;
mod name_map;
mod pack_file;
pub mod packs;
mod parity;
pub mod protocol;
mod recent;
pub mod record;
pub mod recovery;
pub mod status;
mod stock;
#[cfg(any(test, debug_assertions))]
pub mod testing;
#[cfg(test)]
mod tests;
pub(super) mod timeline;
mod upkeep;
mod upload;

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use self::log::{Keyring, LogPosition};
pub use self::parity::SECTOR;
pub use self::recent::RecentObjects;

/// The format of new records. Those of format 1 stay in the log beside them.
pub const FORMAT: u8 = 2;

/// The postcard encoding of a value.
pub fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).expect("plain data always encodes")
}

/// The value that exactly these bytes encode.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    postcard::from_bytes_exact(bytes).ok()
}
