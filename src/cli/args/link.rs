//! The arguments of `share --link` and `receive --link`.

use clap::Args;

/// Options of a temporary link for a browser.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct LinkArgs {
    /// Use a temporary link for a browser on the local network, and print its QR code
    #[arg(long)]
    pub link: bool,
}
