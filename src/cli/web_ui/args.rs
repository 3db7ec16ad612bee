//! The arguments of `open`.

use clap::Args;

/// Arguments of `open`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct OpenArgs {
    /// The device whose web UI to open; it must have granted access to this one [default: this device]
    #[arg(value_name = "WHO", group = "action")]
    pub who: Option<String>,
    /// Allow a device to open this device's web UI, which gives it full control
    #[arg(long, value_name = "WHO", group = "action", value_delimiter = ',')]
    pub grant: Vec<String>,
    /// Revoke a device's access, and end its sessions
    #[arg(long, value_name = "WHO", group = "action", value_delimiter = ',')]
    pub revoke: Vec<String>,
    /// List the devices that may open this device's web UI
    #[arg(long, group = "action")]
    pub grants: bool,
    /// Print the link for the local port of an ssh -L tunnel to this device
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
