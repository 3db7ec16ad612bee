//! What the handlers remember between requests.

mod disks;
pub(crate) mod health;
pub(crate) mod links;
pub(crate) mod requests;
pub(crate) mod sessions;
pub(crate) mod streams;
pub(crate) mod tickets;
