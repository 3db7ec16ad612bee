//! The arguments of `open`.

use clap::Args;

/// Arguments of `open`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct OpenArgs {
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}
