//! The arguments of `msg` and `receive`.

use std::path::PathBuf;

use clap::Args;

use super::{LinkArgs, Progress};

pub(super) const RECEIVE: &str = "\
Downloads the files that others sent with send in the last 30 days, and that this device does not have yet. In your home directory,
they go to the download directory, so that a sender cannot plant a dotfile. A file whose name is taken gets a number.

Examples:
  kith receive
  kith receive --list
  kith receive --from nas --out films/
  kith receive --link";

pub(super) const INBOX: &str = "\
A message is marked as read once it has been printed.

Examples:
  kith inbox
  kith inbox --peek
  kith inbox --follow --notify";

/// Arguments of `msg`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct MsgArgs {
    /// The recipient, or several: desk,nas
    pub who: String,
    /// The message; - reads it from standard input
    #[arg(required_unless_present = "to")]
    pub text: Vec<String>,
    /// The recipients, instead of the first argument
    #[arg(long, aliases = ["with", "for"], value_name = "WHO")]
    to: Vec<String>,
    /// Wait until it is delivered
    #[arg(short, long)]
    pub wait: bool,
    /// Stop waiting after this time, such as 10m, with exit status 4; delivery continues in the background
    #[arg(long, value_name = "DURATION", requires = "wait", value_parser = super::timeout::seconds)]
    pub timeout: Option<u32>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

impl MsgArgs {
    /// With `--to`, the first argument is part of the text.
    pub(super) fn take_recipients_from_flag(&mut self) {
        if !self.to.is_empty() {
            let recipients = std::mem::take(&mut self.to).join(",");
            self.text.insert(0, std::mem::replace(&mut self.who, recipients));
        }
    }
}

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
