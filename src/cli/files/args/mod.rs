//! The arguments of the commands for files.

pub mod link;

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use kith_text::typed::bare;

use self::link::LinkArgs;
use crate::cli::base::timeout;

pub const RECEIVE: &str = "\
Downloads the files that others sent with send in the last 30 days, and that this device does not have yet. In your home directory,
they go to the download directory, so that a sender cannot plant a dotfile. A file whose name is taken gets a number.

Examples:
  kith receive
  kith receive --list
  kith receive --from nas --out films/
  kith receive --link";

/// Arguments of `receive`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct ReceiveArgs {
    /// Directory for the files [default: the current directory; without --link, the download directory if that is your home]
    #[arg(short, long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Only files from WHO
    #[arg(long, alias = "with", value_name = "WHO", conflicts_with = "link")]
    pub from: Option<String>,
    /// List the waiting files without downloading them
    #[arg(long, conflicts_with_all = ["link", "out"])]
    pub list: bool,
    /// Overwrite existing files, instead of choosing new names
    #[arg(short, long, conflicts_with_all = ["link", "list"])]
    pub force: bool,
    /// How to show progress on standard error
    #[arg(long, value_name = "HOW", value_enum, default_value_t, conflicts_with = "link")]
    pub progress: Progress,
    /// Print JSON: the list, or one object for each downloaded file
    #[arg(long, conflicts_with = "link")]
    pub json: bool,
    /// Options of a link for a browser.
    #[command(flatten)]
    pub link: LinkArgs,
}

/// How the progress of a transfer is shown, on stderr.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Progress {
    /// A progress line; without a terminal, at most one line per second
    #[default]
    Auto,
    /// One JSON object per line, for each change and each error
    Json,
    /// No progress output
    None,
}

/// How `share` and `get` wait for what they began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Args)]
pub struct Follow {
    /// How to show progress on standard error
    #[arg(long, value_name = "HOW", value_enum, default_value_t)]
    pub progress: Progress,
    /// Print the transfer number and return immediately
    #[arg(long)]
    pub no_wait: bool,
    /// Stop waiting after this time, such as 10m, with exit status 4; the transfer continues in the background
    #[arg(long, value_name = "DURATION", conflicts_with = "no_wait", value_parser = timeout::seconds)]
    pub timeout: Option<u32>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// Parses the number of a transfer, also in the form `transfer 7`.
pub fn transfer(text: &str) -> Result<u64, String> {
    let number = bare(text).trim_start_matches(|c: char| !c.is_ascii_digit() && c != '-');
    number.parse().map_err(|_| "expected a transfer number, such as 7".into())
}

pub const SHARE: &str = "\
The files stay in place, and the daemon serves them to any device in this network that has the ticket. If a file changes,
share it again.

Examples:
  kith share film.mkv
  kith share photos/ notes.txt";

pub const GET: &str = "\
To resume an interrupted download, run the same command again.

Examples:
  kith get kith1...
  kith get kith1... --out films/";

pub const TRANSFERS: &str = "\
Examples:
  kith transfers --watch
  kith transfers --stop 3";

pub const FORGET: &str = "\
Complete files stay on disk. The partial data of an unfinished download is deleted.

Example:
  kith forget film.mkv";

pub const SEND: &str = "\
The recipient saves the files with kith receive or in the web UI. With a member list, it fetches them at once, up to its
holding_limit, and this command says whether this device may be switched off. For a phone, use share with --link.
kith transfers shows whether each file is waiting, transferring, received or failed.

Examples:
  kith send film.mkv --to erin --wait
  kith send - --name src.tar --to desk
  kith send photos/ notes.txt --to 3f2a91bc --msg 'from Sunday'";

/// `send`
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
#[command(after_help = SEND)]
pub struct SendArgs {
    /// Files or directories; - reads one file from standard input
    #[arg(required = true, value_name = "FILE")]
    pub paths: Vec<PathBuf>,
    /// The name of that file [default: stdin]
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    /// The recipient, or several: desk,nas
    #[arg(long, aliases = ["with", "for"], value_name = "WHO")]
    pub to: String,
    /// Send them although the recipient is an encrypted replica, which can then read them
    #[arg(long)]
    pub plain: bool,
    /// A message to send with the files
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    pub msg: Option<String>,
    /// Wait until the recipient has the files; exit with status 1 if one fails
    #[arg(short, long)]
    pub wait: bool,
    /// Stop waiting after this time, such as 10m, with exit status 4; the recipient can still receive the files
    #[arg(long, value_name = "DURATION", requires = "wait", value_parser = timeout::seconds)]
    pub timeout: Option<u32>,
    /// How to show progress on standard error
    #[arg(long, value_name = "HOW", value_enum, default_value_t)]
    pub progress: Progress,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}
