//! The arguments of `forward` and `offer`.

use clap::Args;

/// The arguments of `kith forward`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct ForwardArgs {
    /// The local port; leave it out for any free one, or give - for standard input and output
    #[arg(value_name = "PORT|WHO:PORT")]
    pub local: String,
    /// The other device and its port: nas:22
    #[arg(value_name = "WHO:PORT")]
    pub to: Option<String>,
    /// Open this forward again after each restart
    #[arg(long, conflicts_with = "stop")]
    pub save: bool,
    /// Close this port, and delete it if it was saved
    #[arg(long, conflicts_with = "to")]
    pub stop: bool,
}

/// The arguments of `kith offer`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct OfferArgs {
    /// A port of this device (22), or of a host on its network (printer.lan:631); without it, list the offers
    #[arg(value_name = "[HOST:]PORT")]
    pub service: Option<String>,
    /// Allow only these devices [default: all devices]
    #[arg(long, aliases = ["with", "for"], value_name = "WHO", value_delimiter = ',', requires = "service")]
    pub to: Vec<String>,
    /// Withdraw the offer, and reset its connections
    #[arg(long, conflicts_with = "to", requires = "service")]
    pub stop: bool,
    /// Print the list as JSON
    #[arg(long, conflicts_with = "service")]
    pub json: bool,
}

pub const OFFER: &str = "\
No port is reachable unless it is offered. An offer persists across restarts, and replaces any earlier offer of that port.
Use PORT=HOST:PORT to offer a service under a different port number.

Examples:
  kith offer 22 --to laptop,desk
  kith offer printer.lan:631
  kith offer 8080=192.168.1.1:80
  kith offer --stop 22";

pub const FORWARD: &str = "\
The other device must offer the port first. Connections survive outages, sleep and address changes for up to an hour
(forward.resume_timeout). Without --save, the forward lasts until kith stops. With -, ssh needs no local port:
use the command as its ProxyCommand.

Examples:
  kith forward nas:8096
  kith forward 2222 nas:22 --save
  kith forward - nas:22
  kith forward --stop 2222";

pub const SSH: &str = "\
The other device needs an ssh server, and must offer it first: kith offer 22 --to WHO. Your ssh keys and configuration
apply, and the exit status is that of ssh. Write the options of kith itself before the word ssh.

Examples:
  kith ssh nas
  kith ssh -p 2200 backup@nas df
  rsync -a -e 'kith ssh' photos nas:";
