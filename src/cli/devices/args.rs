//! The arguments of the commands for devices, tags and queries.

use clap::{Args, ValueEnum};

use crate::cli::base::timeout;

pub const TAG: &str = "\
Tags persist across restarts, and override those in the configuration file. Every device can see them. They never grant access.

Examples:
  kith tag role=web zone=eu
  kith tag --remove zone
  kith devices --tag role=web";

pub const QUERY: &str = "\
A device answers with its hook that has event = \"query\" and this name, if the hook allows this device.
Exit status: 0 if every device succeeded, 4 if some timed out and all others succeeded, otherwise 1.

Examples:
  kith query load
  kith query load --to nas,desk
  kith query deploy v1.2 --tag role=web --timeout 2m";

/// Selects devices by their tags.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct TagSelection {
    /// Only devices with this tag; KEY alone matches any value (repeatable: all must match)
    #[arg(long = "tag", value_name = "KEY=VALUE")]
    pub tags: Vec<String>,
}

impl TagSelection {
    /// The value of the API's parameter `tag`.
    pub fn parameter(&self) -> Option<String> {
        (!self.tags.is_empty()).then(|| self.tags.join(","))
    }
}

/// Arguments of `tag`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct TagArgs {
    /// Tags to add or replace
    #[arg(value_name = "KEY=VALUE", value_delimiter = ',')]
    pub pairs: Vec<String>,
    /// Remove the tag with this key (repeatable)
    #[arg(long, value_name = "KEY", value_delimiter = ',')]
    pub remove: Vec<String>,
    /// Return to the tags in the configuration file
    #[arg(long)]
    pub reset: bool,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// Arguments of `query`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct QueryArgs {
    /// The name of the hook
    pub name: String,
    /// Text that the hook gets in KITH_PAYLOAD, at most 4 KiB
    pub payload: Option<String>,
    /// The devices to ask.
    #[command(flatten)]
    pub only: TagSelection,
    /// Only these devices (repeatable, or separated by commas)
    #[arg(long, aliases = ["with", "for", "node"], value_name = "WHO", value_delimiter = ',')]
    pub to: Vec<String>,
    /// Skip offline devices instead of failing
    #[arg(long)]
    pub online: bool,
    /// Stop waiting after this time; hooks that have started keep running [default: 15s]
    #[arg(long, value_name = "DURATION", value_parser = timeout::of_query)]
    pub timeout: Option<u64>,
    /// Print one JSON object per device
    #[arg(long)]
    pub json: bool,
}

/// What `graph` prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum GraphFormat {
    /// d2lang.com
    D2,
    /// Graphviz
    Dot,
    /// mermaid.js.org
    Mermaid,
    /// JSON, as returned by the control API
    Json,
    /// SVG image
    Svg,
}

pub const PEERS: &str = "\
In a large network, it is normal that an online device has no connection to this one.

Examples:
  kith devices
  kith devices --watch";

pub const GRAPH: &str = "\
Examples:
  kith graph
  kith graph --format svg > network.svg";

pub const PATH: &str = "\
Example:
  kith path bob";

pub const WHY: &str = "\
Lists the connection events recorded for that device, oldest first: disconnects, failed attempts and rejections.

Example:
  kith why bob";

pub const CONNECT: &str = "\
Connecting to one device is enough to join its network: the others are discovered through it.

Example:
  kith connect 192.0.2.7:8090";

pub const PIN: &str = "\
A pinned device can connect even if network.trust is \"pinned-only\", and this device never stops trying to reach it.

Example:
  kith pin 3f2a91bc";

pub const SHOUT: &str = "\
Each daemon prints the message on its standard output, or in its log if up started it.
A device that is cut off gets it if it reconnects within 5 minutes. One that starts later never does.
The command waits up to a second until one device confirms it, and says so if none does.

Examples:
  kith shout 'the file server is out of disk space'
  kith shout --topic deploy v1.2 --tag role=web";
