//! The arguments of `status` and `mute`.

use clap::Args;

use crate::cli::base::flags::ShowLive;
use crate::cli::base::timeout;

/// The arguments of `status`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct StatusArgs {
    /// Show only the health of this device, even if it is offline
    #[arg(value_name = "NAME")]
    pub who: Option<String>,
    /// Exit with 1 if there is a problem, or if the health of NAME is unknown
    #[arg(long, conflicts_with = "watch")]
    pub check: bool,
    /// Output options.
    #[command(flatten)]
    pub show: ShowLive,
}

/// The arguments of `mute`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct MuteArgs {
    /// The id that `status` shows, or a kind such as disk-full
    pub problem: String,
    /// For this long, such as 7d, even if it ends and returns [default: until it ends]
    #[arg(long = "for", value_name = "TIME", value_parser = timeout::seconds)]
    pub seconds: Option<u32>,
}

pub const STATUS: &str = "\
Examples:
  kith status --watch
  kith status nas
  kith status --check";

pub const MUTE: &str = "\
Examples:
  kith mute 3f2a91bc
  kith mute folder-missing --for 7d
  kith unmute 3f2a91bc";
