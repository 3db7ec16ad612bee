//! The definition of the command line.

mod cluster;
mod everyday;
mod folders;
mod forwards;
mod guesses;
mod health;
mod help;
pub mod hooks;
mod letters;
pub mod link;
mod members;
pub mod open;
mod overview;
mod receive;
mod replicas;
mod setup;
mod spellings;
mod timeout;

use std::any::TypeId;
use std::ffi::{OsStr, OsString};
use std::path::PathBuf;

use clap::builder::{OsStringValueParser, PathBufValueParser, TypedValueParser, ValueParser};
use clap::{Arg, Args, Command, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
pub use folders::{
    AcceptArgs, ConflictSide, FolderMode, FolderOptions, FolderVerb, ListArgs, ListOrder,
    OneFolder, ResolveArgs, RestoreArgs, ShareArgs, SomePaths, WaitArgs,
};
use kith_os::shell::expand_home;
use kith_settings::{Sources, process_environment};
use kith_text::in_shell;
use kith_text::typed::{bare, word};
pub use letters::{DeleteArgs, LettersArgs, OneLetter, PullArgs, PushArgs, ReadArgs, SendArgs};

pub use self::cluster::{QueryArgs, TagArgs, TagSelection};
pub use self::everyday::{BackupArgs, Devices, RestoreOrRecoverArgs, SyncArgs};
pub use self::forwards::{ForwardArgs, OfferArgs};
pub use self::health::{MuteArgs, StatusArgs};
pub use self::hooks::{EventsArgs, HooksArgs};
pub use self::link::LinkArgs;
pub use self::members::{
    AdminArgs, InviteArgs, LeaveArgs, Limit, MembersArgs, MembersVerb, RemoveArgs, RenameArgs,
};
pub use self::open::OpenArgs;
pub use self::receive::{MsgArgs, ReceiveArgs};
pub use self::replicas::{
    RecoverArgs, RejoinArgs, RemovedChanges, ReplicaArgs, ReplicaPolicy, VerifyArgs,
};
pub use self::setup::{ConfigVerb, LogsArgs, RelaunchArgs, StopArgs, TrialArgs, UpArgs};
use super::error::CliError;
use super::program_name::{called, typed};

/// Joins your devices into one private, encrypted network without a server.
///
/// With options but no command, kith runs a daemon in the foreground. A command talks to a daemon
/// on this device: the one selected by -c and -p, otherwise by KITH_CONTROL (with KITH_TOKEN) or
/// KITH_STATE, otherwise your own. If you have no node, it is the only one running.
#[derive(Debug, Parser)]
#[command(name = "kith", version, verbatim_doc_comment, after_help = EXITS)]
pub struct Cli {
    /// Flags that may appear before or after the command.
    #[command(flatten)]
    pub flags: Flags,
    /// The command; without one, the daemon runs.
    #[command(subcommand)]
    pub verb: Option<Verb>,
}

const EXITS: &str = "Exit status: 0 success, 1 failure, 2 invalid usage or configuration,\n\
     3 kith is not running, 4 timeout, 70 internal error.";

/// Flags that may appear before or after the command.
#[derive(Clone, Debug, Default, Args)]
pub struct Flags {
    /// Configuration directory, containing network/default.toml and network/PROFILE.toml
    #[arg(short, long, value_name = "DIR", global = true, display_order = 900)]
    pub config: Option<PathBuf>,
    /// Profile to use; each has its own configuration and state
    #[arg(short, long, value_name = "NAME", global = true, display_order = 900, value_parser = profile)]
    pub profile: Option<String>,
    /// Override a setting, such as network.controller.listen.port=9001 (repeatable)
    #[arg(short, long, value_name = "KEY=VALUE", global = true, display_order = 900)]
    pub set: Vec<String>,
    /// Address of the daemon's control API, which it prints at startup
    #[arg(long, value_name = "IP:PORT", global = true, help_heading = "Connection options")]
    pub control: Option<String>,
    /// API token; prefer KITH_TOKEN, because other users can see command lines
    #[arg(long, value_name = "TOKEN", global = true, help_heading = "Connection options")]
    pub token: Option<String>,
    /// Settings for running a daemon.
    #[command(flatten)]
    pub running: RunFlags,
    /// The variables of the system service that these flags name. They override those of this
    /// process.
    #[arg(skip)]
    pub variables: Vec<(String, String)>,
}

/// Short forms of settings, for running.
#[derive(Clone, Debug, Default, PartialEq, Args)]
#[command(next_help_heading = "Daemon options")]
pub struct RunFlags {
    /// Seconds between pings to each connected device, or auto
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true)]
    pub period: Option<String>,
    /// Port to listen on; 0 picks a free port
    #[arg(long, value_name = "PORT", value_parser = port)]
    pub port: Option<u16>,
    /// Join the network of the device at this address: IP:port or host:port (repeatable)
    #[arg(long, value_name = "ADDR", value_delimiter = ',')]
    pub connect: Vec<String>,
    /// This device's private key: a PEM file with an Ed25519, RSA or ECDSA key
    #[arg(long, value_name = "FILE", value_parser = utf8_path())]
    pub key: Option<String>,
    /// Certificate for that key: a PEM file
    #[arg(long, value_name = "FILE", value_parser = utf8_path())]
    pub cert: Option<String>,
}

impl Flags {
    /// The flags that choose settings and state, with a space before each flag.
    pub fn of_node(&self) -> String {
        let config = self.config.as_ref().map(|dir| format!(" -c {}", in_shell(dir.display())));
        let profile = self.profile.as_ref().map(|profile| format!(" -p {}", in_shell(profile)));
        let is_state =
            |set: &&String| set.split_once('=').is_some_and(|(key, _)| key.trim() == "state.dir");
        let state = self.set.iter().filter(is_state).map(|set| format!(" -s {}", in_shell(set)));
        config.into_iter().chain(profile).chain(state).collect()
    }

    /// The flags that select the same daemon again, with a space before each flag. The secret token is replaced by a
    /// placeholder.
    pub fn finding(&self) -> String {
        let control = self.control.as_ref().map(|addr| format!(" --control {}", in_shell(addr)));
        let token = if self.token.is_some() { " --token TOKEN" } else { "" };
        format!("{}{}{token}", self.of_node(), control.unwrap_or_default())
    }

    /// The sources of the settings for this command line.
    pub fn sources(&self) -> Sources {
        let mut given: Vec<(String, String, toml::Value)> = Vec::new();
        let mut give = |flag: &str, key: &str, value: toml::Value| {
            given.push((flag.to_owned(), key.to_owned(), value));
        };
        let running = &self.running;
        if let Some(period) = &running.period {
            let number = period.parse().map(toml::Value::Float);
            give("--period", "network.period", number.unwrap_or_else(|_| period.as_str().into()));
        }
        if let Some(port) = running.port {
            give("--port", "network.controller.listen.port", i64::from(port).into());
        }
        if !running.connect.is_empty() {
            let addrs = running.connect.iter().cloned().map(toml::Value::String).collect();
            give("--connect", "network.controller.target.connect", toml::Value::Array(addrs));
        }
        for (flag, key, path) in
            [("--key", "network.key", &running.key), ("--cert", "network.cert", &running.cert)]
        {
            if let Some(path) = path {
                give(flag, key, path.as_str().into());
            }
        }
        let mut env = process_environment();
        for (name, value) in &self.variables {
            env.retain(|(other, _)| other != name);
            env.push((name.clone(), value.into()));
        }
        Sources {
            config_dir: self.config.clone(),
            profile: self.profile.clone(),
            env,
            flags: given,
            sets: self.set.clone(),
            chosen: None,
            draft: None,
            working_dir: std::env::current_dir().ok(),
        }
        .at_home()
    }

    /// The arguments that start a daemon with these flags.
    pub fn words(&self) -> Vec<OsString> {
        let RunFlags { period, port, connect, key, cert } = &self.running;
        let mut words = Vec::new();
        // A flag and its value are joined with `=`, because the value may start with a dash.
        let mut give = |flag: &str, value: &OsStr| {
            let mut word = OsString::from(flag);
            word.push("=");
            word.push(value);
            words.push(word);
        };
        if let Some(dir) = &self.config {
            give("--config", dir.as_os_str());
        }
        let port = port.map(|port| port.to_string());
        for (flag, value) in [
            ("--profile", &self.profile),
            ("--period", period),
            ("--port", &port),
            ("--key", key),
            ("--cert", cert),
        ] {
            if let Some(value) = value {
                give(flag, value.as_ref());
            }
        }
        self.set.iter().for_each(|set| give("--set", set.as_ref()));
        connect.iter().for_each(|addr| give("--connect", addr.as_ref()));
        words
    }
}

/// How a verb that shows what changes shows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Args)]
pub struct ShowLive {
    /// Print JSON (with --watch: one line per change)
    #[arg(long)]
    pub json: bool,
    /// Keep updating: every second on a terminal, otherwise after each change
    #[arg(short, long)]
    pub watch: bool,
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

/// The commands. WHO is a node id, its first 8 or more digits, a name, or IP:port.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum Verb {
    /// Create or join a network, and run kith as a service
    #[command(after_help = setup::UP)]
    Up(UpArgs),
    /// Stop kith, and do not start it at boot
    Down(StopArgs),
    /// Restart kith, to apply settings or an upgrade
    #[command(after_help = setup::RESTART)]
    Restart {
        /// Only check that it could start again
        #[arg(long)]
        dry_run: bool,
    },
    /// Show this device's status, and the problems of all devices
    #[command(after_help = help::STATUS)]
    Status(StatusArgs),
    /// Stop counting a known problem on this device
    #[command(after_help = help::MUTE)]
    Mute(MuteArgs),
    /// Count a muted problem again
    #[command(after_help = help::MUTE)]
    Unmute {
        /// The id that `status` shows, or a kind such as disk-full
        problem: String,
    },
    /// List the other devices, and whether they are online
    #[command(name = "devices", visible_alias = "peers", after_help = help::PEERS)]
    Peers {
        /// The devices to show.
        #[command(flatten)]
        only: TagSelection,
        /// Output options.
        #[command(flatten)]
        show: ShowLive,
    },
    /// Print an invitation with which another device can join
    #[command(after_help = members::INVITE)]
    Invite(InviteArgs),
    /// Join a network with an invitation, and run the daemon in the foreground
    Join(JoinArgs),
    /// Sync a directory with other devices, or take their offer of it
    #[command(after_help = everyday::SYNC)]
    Sync(SyncArgs),
    /// Back up to a disk or a device, encrypted, or list the backups
    #[command(after_help = everyday::BACKUP)]
    Backup(BackupArgs),
    /// Get back an earlier version, a deleted file or a lost folder
    #[command(after_help = everyday::RESTORE)]
    Restore(RestoreOrRecoverArgs),
    /// List synced folders
    Folders {
        /// Show one folder in detail, by name or path
        #[arg(value_name = "NAME")]
        name: Option<String>,
        /// Output options.
        #[command(flatten)]
        show: ShowLive,
    },
    /// Manage synced folders: conflicts, history, access and options
    #[command(after_help = help::FOLDER)]
    Folder {
        /// The folder command
        #[command(subcommand)]
        verb: FolderVerb,
    },
    /// Send files or directories to a device
    Send(SendArgs),
    /// Download the files that were sent to this device
    #[command(after_help = receive::RECEIVE)]
    Receive(ReceiveArgs),
    /// Print a ticket for each file or directory, or with --link, a link for a phone
    #[command(after_help = help::SHARE)]
    #[command(mut_arg("link", |link| link.conflicts_with_all(["no_wait", "timeout"])))]
    Share {
        /// Files or directories
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<PathBuf>,
        /// How to wait for the transfer.
        #[command(flatten)]
        follow: Follow,
        /// Options of a link for a browser.
        #[command(flatten)]
        link: LinkArgs,
    },
    /// Download a shared file or directory, and print its path
    #[command(after_help = help::GET)]
    Get {
        /// A ticket printed by share, or a file id; - reads it from standard input
        #[arg(required = true, value_name = "TICKET")]
        ticket: Vec<String>,
        /// Destination: an existing directory or a new path [default: the current directory]
        #[arg(short, long, value_name = "PATH")]
        out: Option<PathBuf>,
        /// Overwrite existing files
        #[arg(short, long)]
        force: bool,
        /// How to wait for the transfer.
        #[command(flatten)]
        follow: Follow,
    },
    /// List sent and downloaded files with their progress
    #[command(after_help = help::TRANSFERS)]
    Transfers {
        /// Stop this transfer; get resumes it later
        #[arg(long, value_name = "NR", conflicts_with_all = ["json", "watch"], value_parser = transfer)]
        stop: Option<u64>,
        /// Output options.
        #[command(flatten)]
        show: ShowLive,
    },
    /// Send an encrypted message to a device, even if it is offline
    Msg(MsgArgs),
    /// Print unread messages
    #[command(after_help = receive::INBOX)]
    Inbox(PullArgs),
    /// Send a message, with options for routing and expiry
    Push(Box<PushArgs>),
    /// The same as inbox
    Pull(PullArgs),
    /// List conversations, and sent messages that are pending or have failed
    #[command(name = "messages", visible_alias = "letters")]
    Letters(LettersArgs),
    /// Log in to a device that offers port 22
    #[command(after_help = help::SSH)]
    Ssh {
        /// The arguments of ssh: its options, WHO or USER@WHO, and a command
        #[arg(required = true, value_name = "ARGUMENT", allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Forward a local TCP port to a port on another device
    #[command(after_help = help::FORWARD)]
    Forward(ForwardArgs),
    /// Let other devices reach a TCP port here, such as 22 for ssh
    #[command(after_help = help::OFFER)]
    Offer(OfferArgs),
    /// List forwarded and offered ports with their connections
    Forwards {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print a sign-in link for the web UI of this or another device
    Open(OpenArgs),
    /// Open the terminal UI: live devices, transfers, messages and log
    Top,
    /// Show or change the member list: admins and the recovery code
    #[command(after_help = members::MEMBERS)]
    Members(MembersArgs),
    /// Remove devices from the whole network, permanently
    #[command(after_help = members::REMOVE)]
    Remove(RemoveArgs),
    /// Rename a device
    #[command(after_help = members::RENAME)]
    Rename(RenameArgs),
    /// Show or change this device's tags
    #[command(after_help = cluster::TAG)]
    Tag(TagArgs),
    /// Run a named hook on many devices, and print their answers
    #[command(after_help = cluster::QUERY)]
    Query(QueryArgs),
    /// Print events as they happen
    Events(EventsArgs),
    /// List or test the commands that run on events
    Hooks(HooksArgs),
    /// Diagnose problems, and suggest fixes
    #[command(after_help = help::DOCTOR)]
    Doctor(DoctorArgs),
    /// Print the daemon's log
    Logs(LogsArgs),
    /// Stop kith and remove its service; your files and data are kept
    Uninstall(StopArgs),
    /// Replace the running daemon, as up and restart do
    #[command(hide = true)]
    Relaunch(RelaunchArgs),
    /// Check that the daemon could start, as restart does for the system service
    #[command(hide = true)]
    Trial(TrialArgs),
    /// Run the daemon with a log file, as up does
    #[command(hide = true)]
    Serve {
        /// Leave the terminal's session, and write all output to the log file
        #[arg(long)]
        detach: bool,
        /// Exit as soon as standard input ends, as the nodes of doctor --self-test do
        #[arg(long, conflicts_with = "detach")]
        throwaway: bool,
    },
    /// Print all settings, or get, set or unset one
    #[command(after_help = help::CONFIG)]
    Config {
        /// One setting.
        #[command(subcommand)]
        verb: Option<ConfigVerb>,
        /// Print JSON
        #[arg(long)]
        json: bool,
        /// Show where each value comes from
        #[arg(long)]
        origin: bool,
        /// Query the running daemon instead of reading the files
        #[arg(long)]
        running: bool,
    },
    /// Validate the configuration and list all errors
    Check {
        /// Print JSON: each error with its key, value, range and layer
        #[arg(long)]
        json: bool,
    },
    /// Reload the configuration
    Reload,
    /// Stop the daemon
    Stop(StopArgs),
    /// Measure the round-trip time to a device
    Ping {
        /// Device name, id (at least 8 digits), or IP:port
        who: String,
        /// Print JSON (with --watch: one object per line)
        #[arg(long)]
        json: bool,
        /// Ping every second, even if there is no reply
        #[arg(short, long)]
        watch: bool,
    },
    /// Show the route to a device, with the latency of each hop
    #[command(after_help = help::PATH)]
    Path {
        /// Device name, id (at least 8 digits), or IP:port
        who: String,
        /// Output options.
        #[command(flatten)]
        show: ShowLive,
    },
    /// Explain why a device is shown as online or offline
    #[command(after_help = help::WHY)]
    Why {
        /// Device name, id (at least 8 digits), or IP:port
        who: String,
        /// Output options.
        #[command(flatten)]
        show: ShowLive,
    },
    /// Show all nodes and connections of the network
    #[command(after_help = help::GRAPH)]
    Graph {
        /// Export the graph in this format
        #[arg(short, long, value_name = "FORMAT", conflicts_with_all = ["json", "watch"])]
        format: Option<GraphFormat>,
        /// The devices to show.
        #[command(flatten)]
        only: TagSelection,
        /// Output options.
        #[command(flatten)]
        show: ShowLive,
    },
    /// List the files that this device shares or downloads, and who else has them
    Pieces {
        /// Output options.
        #[command(flatten)]
        show: ShowLive,
    },
    /// Stop sharing a file, or delete an unfinished download
    #[command(after_help = help::FORGET)]
    Forget {
        /// File name, id (at least 8 digits), or ticket
        file: String,
    },
    /// List the devices that relay messages or store them for offline devices
    Relays {
        /// Output options.
        #[command(flatten)]
        show: ShowLive,
    },
    /// Broadcast a short message to all online devices
    #[command(after_help = help::SHOUT)]
    Shout {
        /// The message, at most 16 KiB
        #[arg(required_unless_present = "topic")]
        text: Vec<String>,
        /// Run the hooks for this topic on all online devices
        #[arg(long)]
        topic: Option<String>,
        /// The devices that it is for.
        #[command(flatten)]
        only: TagSelection,
    },
    /// Connect to the device at an address
    #[command(after_help = help::CONNECT)]
    Connect {
        /// IP:port or host:port
        addr: String,
    },
    /// Disconnect from a device and do not reconnect
    Disconnect {
        /// Device name, id (at least 8 digits), or IP:port
        who: String,
    },
    /// Trust a device
    #[command(after_help = help::PIN)]
    Pin {
        /// Device name, id (at least 8 digits), or IP:port
        who: String,
    },
    /// Stop trusting a device, or release its name for another device
    Unpin {
        /// Device name, id (at least 8 digits), or IP:port
        who: String,
    },
    /// Block a device, only here
    Ban {
        /// Device name, id (at least 8 digits), or IP:port
        who: String,
    },
    /// Unblock a banned device
    Unban {
        /// Device name, id (at least 8 digits), or IP:port
        who: String,
    },
    /// Remove this device from the network, and stop kith
    #[command(after_help = members::LEAVE)]
    Leave(LeaveArgs),
    /// Create the configuration files for a new profile
    #[command(after_help = help::INIT)]
    Init {
        /// Configuration directory, to pass to -c later [default: your user configuration, which needs no -c]
        dir: Option<PathBuf>,
        /// State directory, for a service [default: profiles/NAME next to DIR]
        #[arg(long, value_name = "DIR")]
        state: Option<PathBuf>,
    },
    /// Print a shell completion script
    #[command(after_help = help::COMPLETIONS)]
    Completions {
        /// The shell
        shell: Shell,
    },
    /// Print the man page; view it with man -l -
    Man,
    /// Print the version
    Version,
}

/// The command line, under the name by which the program was called.
pub(super) fn command() -> Command {
    under(called())
}

/// The command line with this name in its usage lines.
pub(super) fn under(name: &'static str) -> Command {
    Cli::command().name(name)
}

/// Parses the command line.
pub fn read(words: impl IntoIterator<Item = OsString>) -> Result<Cli, clap::Error> {
    let plain = command();
    let mut words = spellings::standardize(&plain, &Vec::from_iter(words));
    let with_help = match &words[..] {
        [_, help, all] if (help == "help" || help == "--help") && all == "--all" => {
            words.pop();
            overview::complete(plain)
        }
        _ => overview::everyday(plain),
    };
    let said = expanding_home(with_help).try_get_matches_from(&words);
    let said = guesses::review(&words, said)?;
    let mut cli = Cli::from_arg_matches(&said).map_err(|error| error.format(&mut command()))?;
    if let Some(Verb::Msg(msg)) = &mut cli.verb {
        msg.take_recipients_from_flag();
    }
    Ok(cli)
}

/// Applies [`expand_home`] to every path argument of a command and its subcommands.
fn expanding_home(command: Command) -> Command {
    let expanding = |arg: Arg| {
        if arg.get_value_parser().type_id() == TypeId::of::<PathBuf>() {
            arg.value_parser(PathBufValueParser::new().map(expand_home))
        } else {
            arg
        }
    };
    command.mut_args(expanding).mut_subcommands(expanding_home)
}

/// The arguments of `join`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct JoinArgs {
    /// The invitation; - reads it from standard input [default: prompt, which keeps it out of the process list]
    #[arg(value_name = "INVITATION")]
    pub line: Vec<String>,
    /// Write the configuration without starting the daemon
    #[arg(long)]
    pub no_run: bool,
    /// Leave this device's current network
    #[arg(long)]
    pub replace: bool,
}

/// The arguments of `doctor`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct DoctorArgs {
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    /// Write a diagnostic bundle for a bug report, without keys, tokens, secrets or messages
    #[arg(long, value_name = "FILE")]
    pub bundle: Option<PathBuf>,
    /// Include the names of shared files in the bundle
    #[arg(long, requires = "bundle")]
    pub with_names: bool,
    /// Instead, try kith on the disk of this directory, with two throwaway nodes [default: the current directory]
    #[arg(long, value_name = "DIR", num_args = 0..=1, default_missing_value = ".", conflicts_with = "bundle")]
    pub self_test: Option<PathBuf>,
}

fn port(text: &str) -> Result<u16, String> {
    let typed = word(text);
    let any = typed.eq_ignore_ascii_case("auto").then_some(0);
    any.or_else(|| typed.parse().ok()).ok_or_else(|| "expected a number from 0 to 65535".into())
}

/// Accepts paths in UTF-8 only, since they become settings, which are text.
fn utf8_path() -> ValueParser {
    let text = |path: OsString| {
        path.into_string().map_err(|_| "the path is not valid UTF-8; rename the file")
    };
    ValueParser::new(OsStringValueParser::new().try_map(text))
}

/// Checks the name of a profile. It must be a valid file name, because a file and a directory get this name.
fn profile(text: &str) -> Result<String, String> {
    let plain = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
    if text.is_empty() || text.len() > 64 || text.starts_with('.') || !text.chars().all(plain) {
        return Err("a profile name has 1 to 64 letters, digits, -, _ or . (not first)".into());
    }
    Ok(text.into())
}

/// Parses the number of a transfer, also in the form `transfer 7`.
fn transfer(text: &str) -> Result<u64, String> {
    let number = bare(text).trim_start_matches(|c: char| !c.is_ascii_digit() && c != '-');
    number.parse().map_err(|_| "expected a transfer number, such as 7".into())
}

/// Fails if there are flags for running a daemon, but the verb runs none.
pub(super) fn fits(cli: &Cli) -> Result<(), CliError> {
    let reads_settings = matches!(
        cli.verb,
        None | Some(
            Verb::Join(_)
                | Verb::Up(_)
                | Verb::Serve { .. }
                | Verb::Check { .. }
                | Verb::Doctor(_)
                | Verb::Config { running: false, verb: None, .. }
        )
    );
    if reads_settings || cli.flags.running == RunFlags::default() {
        return Ok(());
    }
    Err(CliError::usage(
        "this command does not start a daemon",
        "addresses, -S, --period, --port, --connect, --key and --cert apply only when starting a daemon",
        &format!("omit them; to connect a running daemon, run {} connect ADDR", typed()),
    ))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::super::{Exit, parse};
    use super::*;

    fn read(line: &str) -> Result<Cli, Exit> {
        parse(line.split(' ').map(Into::into))
    }

    #[test]
    fn the_command_line_is_sound() {
        Cli::command().debug_assert();
    }

    #[test]
    fn the_older_systems_lines_are_read() {
        let cli = read("node --period 5 --port 8080").expect("p2p-gossip's line");
        assert_eq!(cli.flags.running.period.as_deref(), Some("5"));
        assert_eq!(cli.flags.running.port, Some(8080));
        let cli = read("node --period 3 --port 8081 --connect 127.0.0.1:8080").expect("joins");
        assert_eq!(cli.flags.running.connect, ["127.0.0.1:8080"]);
        let cli = read("node -c config -p alice -s \"network.controller.d2\"=true -s a=1");
        assert_eq!(cli.expect("area-net's line").flags.set.len(), 2);
    }

    #[test]
    fn a_free_port_and_the_daemons_own_period_have_a_word() {
        let cli = read("node --period auto --port auto").expect("words");
        assert_eq!(cli.flags.running.port, Some(0));
        let loaded = kith_settings::load(&cli.flags.sources()).expect("good");
        assert_eq!(loaded.settings.network.period.fixed(), None);
        assert_eq!(loaded.origin("network.period"), Some("--period"));
    }

    #[test]
    fn a_path_that_is_not_utf_8_is_refused_and_not_guessed() {
        use std::os::unix::ffi::OsStringExt;
        let path = OsString::from_vec(b"caf\xe9.pem".into());
        let line = ["node".into(), "--key".into(), path];
        assert_eq!(parse(line).err(), Some(Exit::Usage));
    }

    #[test]
    fn the_words_of_flags_are_read_as_the_same_flags() {
        let line = "node --port 7 --period 0.5 --connect a:1,b:2 --key=-k --cert c join -c config -p bob -s a=1 -s \
                    label=-x";
        let flags = read(line).expect("good").flags;
        let again = parse([OsString::from("node")].into_iter().chain(flags.words()));
        let again = again.expect("good").flags;
        assert_eq!(format!("{again:?}"), format!("{flags:?}"));
    }

    #[test]
    fn flags_stand_before_or_behind_the_verb() {
        for line in ["node -c config -p bob peers --json", "node peers --json -c config -p bob"] {
            let cli = read(line).expect(line);
            assert_eq!(cli.flags.profile.as_deref(), Some("bob"));
            let show = ShowLive { json: true, watch: false };
            assert_eq!(cli.verb, Some(Verb::Peers { show, only: TagSelection::default() }));
        }
        let cli = read("node --connect 127.0.0.1:1 --connect 127.0.0.1:2,host:3").expect("three");
        assert_eq!(cli.flags.running.connect.len(), 3);
    }

    #[test]
    fn a_letter_may_say_what_looks_like_a_flag() {
        let said = |line: &[&str]| {
            let words = ["node", "push", "--to", "bob"].iter().chain(line);
            match parse(words.map(Into::into)).expect("good").verb {
                Some(Verb::Push(push)) => (push.msg, push.stdin),
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(said(&["--msg", "-"]), (Some("-".into()), None));
        assert_eq!(said(&["--msg", "--json"]), (Some("--json".into()), None));
        assert_eq!(said(&["--msg=", "--wait"]), (Some(String::new()), None));
        assert_eq!(said(&["-"]), (None, Some("-".into())));
        assert!(read("node letters show 3f2a91bc --json").is_ok());
        assert!(read("node pull --with bob --peek --limit 3").is_ok());
    }

    #[test]
    fn standard_terms_are_aliases() {
        for (alias, command) in [
            ("messages read bob", "letters read bob"),
            ("devices", "peers"),
            ("folder remove notes", "folder leave notes"),
            ("folder status notes", "folder list notes"),
            ("folder share notes --to desk,nas", "folder share notes --with desk --with nas"),
            ("folder wait --to desk,nas", "folder wait --for desk --for nas"),
            ("offer 22 --with desk,nas", "offer 22 --to desk --to nas"),
            ("send f --with desk,nas", "send f --to desk,nas"),
            ("msg hi there --to desk", "msg desk hi there"),
            ("msg --to desk --to nas hi", "msg desk,nas hi"),
            ("inbox --from desk", "inbox --with desk"),
            ("invite --expires 7d", "invite --for 1w"),
            ("get T --timeout 10m", "get T --timeout 600"),
            ("send f --to a -w --timeout 1h", "send f --to a -w --timeout 3600"),
        ] {
            let verb = |words: &str| read(&format!("kith {words}")).expect(words).verb;
            assert_eq!(verb(alias), verb(command));
        }
    }

    #[test]
    fn a_transfer_is_named_by_its_number() {
        for text in ["7", " 7.", "#7", "transfer 7", "“7”"] {
            assert_eq!(transfer(text), Ok(7), "{text:?}");
        }
        for text in ["", "x", "-7", "7x", "7 8", "99999999999999999999"] {
            assert!(transfer(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn nonsense_is_refused() {
        for line in [
            "node nosuchverb",
            "node path",
            "node --port 99999",
            "node --port 8080 peers",
            "node graph --format gif",
            "node -p ../../etc peers",
            "node -p .hidden",
            "node shout",
            "node share",
            "node get",
            "node get x --progress loud",
            "node get x --timeout 0",
            "node get x --timeout 1 --no-wait",
            "node transfers --stop x",
            "node transfers --stop 1 --json",
            "node push --to bob",
            "node push --msg hi",
            "node push --to bob --msg hi -",
            "node push --to bob --msg hi --file x",
            "node push --to bob hi",
            "node push --to bob --msg hi --hops 5",
            "node push --to bob --msg hi --hops -1",
            "node push --to bob --msg hi --shards 6/5",
            "node push --to bob --msg hi --ttl 31d",
            "node push --to bob --msg hi --timeout 3",
            "node push --to bob --msg hi --plain --json",
            "node pull --limit 0",
            "node pull --plain --follow",
            "node letters show",
            "node letters --with bob show 3f2a91bc",
        ] {
            assert_eq!(read(line).err(), Some(Exit::Usage), "{line}");
        }
        assert_eq!(read("node --version").err(), Some(Exit::Done));
    }
}
