//! The arguments of `up`, `stop`, `logs` and the subcommands of `config`.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;

use crate::cli::base::flags;

pub const UP: &str = "\
Without an invitation, it creates a private network, or starts kith in the one that you have. It installs a systemd user service,
or runs kith in the background if there is no systemd user manager. On Windows and macOS, it makes kith start at login.
It is safe to repeat: it restarts kith only after an upgrade,
or to apply a setting that needs a restart. Settings given with --port or -s are saved.

Examples:
  kith up
  kith up kithjoin2...
  kith up --port 9000 -s device_name=garage";

pub const RESTART: &str = "\
It checks the settings first, and leaves kith running if it could not start with them. The restart completes even if it
ends the ssh connection over which you typed it. A service stays a service; any other daemon continues in the background.";

/// Arguments of `up`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct UpArgs {
    /// The invitation that invite printed on another device; - reads it from standard input
    pub invitation: Option<Vec<String>>,
    /// Leave the network that this device is in
    #[arg(long, requires = "invitation")]
    pub replace: bool,
    /// Port to listen on [default: 8100, or the next free one]
    #[arg(long, value_name = "PORT", value_parser = flags::port, id = "up_port")]
    pub port: Option<u16>,
    /// Run in the background without installing a service
    #[arg(long)]
    pub no_service: bool,
}

/// Arguments of the commands that stop the daemon.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Args)]
pub struct StopArgs {
    /// Do not ask, even if this ends your own ssh connection
    #[arg(short, long)]
    pub yes: bool,
}

/// Arguments of `relaunch`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct RelaunchArgs {
    /// State directory of the running daemon
    #[arg(long, value_name = "DIR")]
    pub running: PathBuf,
    /// Start the service instead of a background process
    #[arg(long)]
    pub service: bool,
}

/// Arguments of `trial`: what the running daemon would give up.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct TrialArgs {
    /// Its state directory
    pub running: PathBuf,
    /// The address of its control API
    pub api: SocketAddr,
    /// Its other addresses
    pub listening: Vec<SocketAddr>,
}

/// Arguments of `logs`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct LogsArgs {
    /// Number of lines to print
    #[arg(short = 'n', long, value_name = "N", default_value_t = 100)]
    pub lines: usize,
    /// Keep printing new lines
    #[arg(short, long)]
    pub follow: bool,
}
