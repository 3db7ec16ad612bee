//! The platform layer: what kith asks of the operating system. It knows nothing else of kith.
//!
//! The modules at the top level are the API, which is the same on every system. `linux`, `macos` and `windows`
//! implement it, and `unix` holds what the first two share. No other crate of kith contains code for one system.
//!
//! # Guarantees
//!
//! Callers rely on the middle column and nothing more. `kith doctor --self-test` checks it on a user's disk, and
//! [`Quirk`] takes the rest away in tests. [`net`] has the same for sockets.
//!
//! | subject | holds on every system and disk | does not hold everywhere |
//! |---|---|---|
//! | content | A file reads as it was written, and is on the disk after [`File::sync`]. | Reflinks and attached values exist. |
//! | names | Creating or renaming fails if the name is taken. A name is listed as it was created. | Only that spelling opens it. All directories of a disk treat case alike. |
//! | renames | They work within a directory, and keep size and date. | They work between directories of one device. Names can be swapped. |
//! | file ids | An id stays while the file keeps its name and content, and the disk stays mounted. It lasts on a [`FileSystem::Native`] disk. | It survives a rename, or differs for each file. |
//! | times | A write changes a timestamp once the file is closed, unless the last one was within two seconds. | Dates are stored as set, or rounded down. There are times of change and creation. |
//! | holes | An unwritten range reads as zeros. [`File::is_hole`] is never true for data. | It finds holes, or they save space. |
//! | clocks | [`clock::boot_ms`] never goes back, and counts sleep. | `Instant` and timers stand still during sleep. |
//!
//! The Rust API is internal to the program `kith` and may change in any version.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

// Files and directories.
pub mod access;
mod activity;
mod dir;
mod error;
mod faults;
mod file;
pub mod inode;
pub mod lease;
pub mod lock;
mod meta;
pub mod mounts;
pub mod name;
pub mod ownership;
mod path;
pub mod private;
mod quirks;
#[cfg(not(target_os = "linux"))]
mod recursive_watch;
pub mod rename;
pub mod space;
pub mod sync;
#[cfg(test)]
mod tests;
pub mod watch;

// Processes, services and the network.
pub mod clock;
pub mod inspect;
pub mod job;
pub mod limits;
pub mod memory;
pub mod net;
pub mod notifications;
pub mod places;
pub mod processes;
pub mod program;
pub mod readiness;
pub mod service;
pub mod shell;
pub mod signals;
pub mod stdio;
pub mod testing;
pub mod timeout;
pub mod usage;

pub use self::activity::{Activity, Call};
pub use self::dir::{Dir, FileSystem};
pub use self::error::{
    is_bad_name, is_disk_failure, is_full, is_gone, is_link, is_refused, is_unreachable,
    is_unsupported, unless_gone,
};
pub use self::faults::{Faults, Op};
pub use self::file::{File, Open};
#[cfg(target_os = "linux")]
use self::linux as sys;
#[cfg(target_os = "macos")]
use self::macos as sys;
pub use self::meta::{FileType, Meta};
pub use self::path::{canonical, is_writable, names_directory, path_bytes, path_from};
pub use self::quirks::Quirk;
#[cfg(windows)]
use self::windows as sys;

/// What files can be like on an operating system, whatever the file system.
#[derive(Clone, Copy, Debug)]
pub struct Capabilities {
    /// Whether files have Unix permission bits.
    pub modes: bool,
    /// Whether kith reads and creates symbolic links.
    pub links: bool,
    /// Whether a file may be reachable by other spellings of its name even on a case-sensitive file system.
    pub aliases: bool,
    /// The resolution of timestamps in nanoseconds.
    pub time_step_ns: u64,
}

pub const CAPABILITIES: Capabilities = sys::fs::CAPABILITIES;
