//! The arguments of `config` and `init`.

use clap::Subcommand;

pub const CONFIG: &str = "\
Examples:
  kith config set listen.port 9000
  kith config set download_dir ~/Incoming
  kith config set upload_limit 10Mbit
  kith config get device_name
  kith config --origin
  kith config --running";

pub const INIT: &str = "\
Example:
  kith init my-net -p alice";

/// Subcommands of `config`.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum ConfigCommand {
    /// Print the value of a setting
    Get {
        /// The setting, or an unambiguous end of its key such as listen.port
        key: String,
    },
    /// Validate a value, save it in the profile, and apply it
    Set {
        /// The setting, or an unambiguous end of its key such as listen.port
        key: String,
        /// The new value
        #[arg(allow_hyphen_values = true)]
        value: String,
    },
    /// Remove a setting from the profile, which restores its default
    Unset {
        /// The setting, or an unambiguous end of its key such as listen.port
        key: String,
    },
}
