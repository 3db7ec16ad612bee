//! The arguments of `open`.

use clap::Args;

/// Arguments of `open`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct OpenArgs {
    /// The node whose web UI to open; it must have granted access to this one [default: this node]
    #[arg(value_name = "WHO", group = "action")]
    pub who: Option<String>,
    /// Allow a node to open this node's web UI, which gives it full control
    #[arg(long, value_name = "WHO", group = "action")]
    pub grant: Option<String>,
    /// Revoke a node's access, and end its sessions
    #[arg(long, value_name = "WHO", group = "action")]
    pub revoke: Option<String>,
    /// List the nodes that may open this node's web UI
    #[arg(long, group = "action")]
    pub grants: bool,
    /// Print the link for the local port of an ssh -L tunnel to this machine
    #[arg(
        long,
        value_name = "PORT",
        value_parser = clap::value_parser!(u16).range(1..),
        conflicts_with_all = ["grant", "revoke", "grants"]
    )]
    pub local_port: Option<u16>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}
