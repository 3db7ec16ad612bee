//! The arguments of the commands for messages.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};
use kith_api::{KEY_BYTES_MAX, LIMIT_MAX, RELAYS_MAX, shards};
use kith_mail::seal::TTL_S_MAX;
use kith_text::amount;

use crate::cli::base::flags::ShowLive;
use crate::cli::base::timeout;

/// `push`
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
#[command(group(ArgGroup::new("what").required(true).args(["msg", "file", "stdin"])))]
#[command(after_help = PUSH)]
pub struct PushArgs {
    /// The recipient, or several: desk,nas
    #[arg(long, aliases = ["with", "for"], value_name = "WHO")]
    pub to: String,
    /// The message text
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    pub msg: Option<String>,
    /// Send this file's content, at most 1 MiB; use send for larger files
    #[arg(long, value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// Read the message from standard input
    #[arg(value_name = "-", value_parser = ["-"], hide_possible_values = true)]
    pub stdin: Option<String>,
    /// Number of relays, 0 to 4; fewer are faster but less private [default: mail.hops]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(0..=i64::from(RELAYS_MAX)))]
    pub hops: Option<u8>,
    /// Split the message into N shards on different routes, any K of which suffice, such as 3/5
    #[arg(long, value_name = "K/N", value_parser = whole_shards)]
    pub shards: Option<String>,
    /// Give up after this time: 30s, 10m, 12h, 7d [default: mail.ttl]
    #[arg(long, alias = "expires", value_name = "DURATION", value_parser = ttl_s)]
    pub ttl: Option<u32>,
    /// Idempotency key: a message with the same key is sent only once
    #[arg(long, value_name = "KEY", value_parser = key)]
    pub id: Option<String>,
    /// Wait until the message is delivered
    #[arg(short, long)]
    pub wait: bool,
    /// Stop waiting after this time, such as 10m, with exit status 4; delivery continues in the background
    #[arg(long, value_name = "DURATION", requires = "wait", value_parser = timeout::seconds)]
    pub timeout: Option<u32>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    /// Print only SUCCESS or FAIL
    #[arg(long, conflicts_with = "json")]
    pub plain: bool,
}

/// `pull`
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
#[command(after_help = PULL)]
pub struct PullArgs {
    /// Only messages from WHO
    #[arg(long, visible_alias = "from", value_name = "WHO")]
    pub with: Option<String>,
    /// Include messages already read, and mark none as read
    #[arg(long)]
    pub peek: bool,
    /// Keep running and print messages as they arrive
    #[arg(short, long)]
    pub follow: bool,
    /// Also show a desktop notification for each message
    #[arg(long, requires = "follow")]
    pub notify: bool,
    /// Print at most this many messages
    #[arg(long, value_name = "N", value_parser = limit)]
    pub limit: Option<usize>,
    /// Print JSON (with --follow: one object per line)
    #[arg(long)]
    pub json: bool,
    /// Print SUCCESS and the number of messages, then one line for each: IP: ADDRESS MSG:TEXT
    #[arg(long, conflicts_with_all = ["json", "follow"])]
    pub plain: bool,
}

/// `letters`
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
#[command(args_conflicts_with_subcommands = true, after_help = LETTERS)]
pub struct MessagesArgs {
    /// One letter or conversation.
    #[command(subcommand)]
    pub one: Option<OneMessage>,
    /// Only messages to and from WHO
    #[arg(long, value_name = "WHO")]
    pub with: Option<String>,
    /// Number of recently sent messages to check [default: 100]
    #[arg(long, value_name = "N", value_parser = limit)]
    pub limit: Option<usize>,
    /// Output options.
    #[command(flatten)]
    pub show: ShowLive,
}

/// What can be asked of one letter or conversation.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum OneMessage {
    /// Show a sent message's status, route and next step
    Show {
        /// Message id (at least 8 digits)
        id: String,
        /// Output options.
        #[command(flatten)]
        show: ShowLive,
    },
    /// Print a conversation, oldest message first
    Read(ReadArgs),
    /// Delete messages or a whole conversation; undelivered messages are withdrawn
    #[command(group(ArgGroup::new("which").required(true).multiple(true).args(["ids", "with"])))]
    Delete(DeleteArgs),
}

/// `letters delete`
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct DeleteArgs {
    /// Message ids (at least 8 digits each)
    #[arg(value_name = "ID")]
    pub ids: Vec<String>,
    /// All messages to and from WHO
    #[arg(long, value_name = "WHO")]
    pub with: Option<String>,
    /// Also ask the recipient to delete the messages that are still unread
    #[arg(long)]
    pub everywhere: bool,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// `letters read`
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct ReadArgs {
    /// The other device
    pub who: String,
    /// Do not mark messages as read
    #[arg(long)]
    pub peek: bool,
    /// Print at most this many recent messages [default: 100]
    #[arg(long, value_name = "N", value_parser = limit)]
    pub limit: Option<usize>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// Checks the value of `--shards`, and returns it unchanged, because the API expects the same text.
fn whole_shards(text: &str) -> Result<String, String> {
    shards(text).map(|_| text.into())
}

fn limit(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(limit @ 1..=LIMIT_MAX) => Ok(limit),
        _ => Err(format!("expected a number from 1 to {LIMIT_MAX}")),
    }
}

fn key(text: &str) -> Result<String, String> {
    match text.len() {
        1..=KEY_BYTES_MAX => Ok(text.into()),
        _ => Err(format!("expected a key of 1 to {KEY_BYTES_MAX} bytes")),
    }
}

/// Parses a duration like `30s`, `10m`, `12h` or `7d` into seconds.
fn ttl_s(text: &str) -> Result<u32, String> {
    let wrong = || "expected a duration from 1s to 30d, with the unit s, m, h or d".to_owned();
    let ttl = amount::seconds(text).map_err(|_| wrong())?;
    let fits = (1.0..=f64::from(TTL_S_MAX)).contains(&ttl);
    fits.then_some(ttl as u32).ok_or_else(wrong)
}

pub const PUSH: &str = "\
The message is end-to-end encrypted and relayed through other devices. If the recipient is offline, it is delivered later.

Examples:
  kith push --to erin --msg 'lunch at twelve?'
  kith push --to 3f2a91bc --file notes.txt --wait
  date | kith push --to 192.0.2.7:8090 -

WHO is a device name, an id (at least 8 digits), an IP address, or IP:port. If several devices match, nothing is sent.";

pub const PULL: &str = "\
Examples:
  kith pull
  kith pull --with erin --peek
  kith pull --follow --json
  kith pull --follow --notify

A message is marked as read once it has been printed. If printing is interrupted, the next pull prints it again.";

pub const LETTERS: &str = "\
Sent messages are stored while mail.keep_sent is true. A message that the recipient has read cannot be withdrawn.

Examples:
  kith messages --with erin
  kith messages read erin
  kith messages show 3f2a91bc
  kith messages delete 3f2a91bc
  kith messages delete --with erin --everywhere";

pub const INBOX: &str = "\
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
    #[arg(long, value_name = "DURATION", requires = "wait", value_parser = timeout::seconds)]
    pub timeout: Option<u32>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

impl MsgArgs {
    /// With `--to`, the first argument is part of the text.
    pub fn take_recipients_from_flag(&mut self) {
        if !self.to.is_empty() {
            let recipients = std::mem::take(&mut self.to).join(",");
            self.text.insert(0, std::mem::replace(&mut self.who, recipients));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_a_unit_and_an_end() {
        for (text, seconds) in
            [("30s", 30), ("10m", 600), ("12h", 43_200), ("7 d", 604_800), ("1.5h", 5400)]
        {
            assert_eq!(ttl_s(text), Ok(seconds));
        }
        for text in ["", "7", "s", "0s", "31d", "721h", "-1d", "+1d", "99999999999d", "7ö"] {
            assert!(ttl_s(text).is_err(), "{text}");
        }
    }

    #[test]
    fn shards_are_two_numbers() {
        for text in ["1/1", "3/5", "128/128"] {
            assert_eq!(whole_shards(text), Ok(text.into()));
        }
        for text in
            ["", "3", "/", "3/", "/5", "0/5", "6/5", "3/129", "+3/5", "3/5/7", "3/ 5", "300/300"]
        {
            assert!(whole_shards(text).is_err(), "{text}");
        }
    }
}
