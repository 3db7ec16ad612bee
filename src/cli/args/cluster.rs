//! The arguments of `tag` and `query`.

use clap::Args;

use super::timeout;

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
