//! Temporary links by which a browser on the local network downloads or uploads files.
//!
//! A link is a small HTTP server in the foreground command. It shares nothing with the daemon or its API. All paths
//! begin with the link's secret, and the server stops when the link expires.
//!
//! `secret`, `names`, `quota` and `pages` are pure. [`Shared`] and [`Inbox`] use the disk. `server` routes requests to
//! `download` and `upload`.

pub mod address;
mod download;
mod inbox;
mod names;
mod pages;
mod quota;
mod secret;
mod server;
mod shared;
mod upload;

pub use self::inbox::{Inbox, UploadError};
pub use self::quota::QuotaError;
pub use self::server::{Content, Ending, Event, LinkServer};
pub use self::shared::Shared;
