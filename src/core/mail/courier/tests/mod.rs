//! Tests of the courier: one courier with hostile neighbors, and many couriers in virtual time.

mod absence;
mod clocks;
mod fragments;
mod golden;
mod hostile;
mod keys;
mod letters;
mod mailboxes;
mod order;
mod relay;
mod route;
mod withdrawals;
mod world;

/// This crate under the name `kith`. The files of `world` use this name, because the simulator in
/// `tests/mail_sim` uses these files too and knows the crate as `kith`.
pub mod kith {
    pub use crate::{mail, mesh, wire};
}

pub use world::policy;
