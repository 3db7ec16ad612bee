//! The arguments of `events` and `hooks`.

use clap::Args;

/// Arguments of `events`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct EventsArgs {}

/// Arguments of `hooks`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct HooksArgs {}
