//! The arguments of `receive`.

use std::path::PathBuf;

use clap::Args;

use super::LinkArgs;

/// Arguments of `receive`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct ReceiveArgs {
    /// Directory for the files [default: the current directory]
    #[arg(short, long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Options of a link for a browser.
    #[command(flatten)]
    pub link: LinkArgs,
}
