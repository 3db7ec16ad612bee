//! The definition of the command line.

mod guesses;
pub mod manual;
mod overview;
mod spellings;

use std::any::TypeId;
use std::ffi::OsString;
use std::path::PathBuf;

use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::{Arg, CommandFactory, FromArgMatches, Parser, Subcommand};
use clap_complete::Shell;
use kith_os::shell::expand_home;

use super::{
    devices, doctor, files, folders, forwards, health, members, messages, settings, setup,
};
use crate::cli::base::error::CliError;
use crate::cli::base::flags::{Flags, RunFlags, ShowLive};
use crate::cli::base::program_name::{called, typed};
use crate::cli::devices::args::{GraphFormat, QueryArgs, TagArgs, TagSelection};
use crate::cli::doctor::args::DoctorArgs;
use crate::cli::files::args::link::LinkArgs;
use crate::cli::files::args::{Follow, ReceiveArgs, SendArgs, transfer};
use crate::cli::folders::args::FolderCommand;
use crate::cli::folders::args::everyday::{self, BackupArgs, RestoreOrRecoverArgs, SyncArgs};
use crate::cli::forwards::args::{ForwardArgs, OfferArgs};
use crate::cli::health::args::{MuteArgs, StatusArgs};
use crate::cli::hooks::args::{EventsArgs, HooksArgs};
use crate::cli::members::args::{
    InviteArgs, JoinArgs, LeaveArgs, MembersArgs, RemoveArgs, RenameArgs,
};
use crate::cli::messages::args::{MessagesArgs, MsgArgs, PullArgs, PushArgs};
use crate::cli::settings::args::ConfigCommand;
use crate::cli::setup::args::{LogsArgs, RelaunchArgs, StopArgs, TrialArgs, UpArgs};
use crate::cli::web_ui::args::OpenArgs;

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
    pub command: Option<Command>,
}

const EXITS: &str = "Exit status: 0 success, 1 failure, 2 invalid usage or configuration,\n\
     3 kith is not running, 4 timeout, 70 internal error.";

/// The commands. WHO is a node id, its first 8 or more digits, a name, or IP:port.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum Command {
    /// Create or join a network, and run kith as a service
    #[command(after_help = setup::args::UP)]
    Up(UpArgs),
    /// Stop kith, and do not start it at boot
    Down(StopArgs),
    /// Restart kith, to apply settings or an upgrade
    #[command(after_help = setup::args::RESTART)]
    Restart {
        /// Only check that it could start again
        #[arg(long)]
        dry_run: bool,
    },
    /// Show this device's status, and the problems of all devices
    #[command(after_help = health::args::STATUS)]
    Status(StatusArgs),
    /// Stop counting a known problem on this device
    #[command(after_help = health::args::MUTE)]
    Mute(MuteArgs),
    /// Count a muted problem again
    #[command(after_help = health::args::MUTE)]
    Unmute {
        /// The id that `status` shows, or a kind such as disk-full
        problem: String,
    },
    /// List the other devices, and whether they are online
    #[command(name = "devices", visible_alias = "peers", after_help = devices::args::PEERS)]
    Peers {
        /// The devices to show.
        #[command(flatten)]
        only: TagSelection,
        /// Output options.
        #[command(flatten)]
        show: ShowLive,
    },
    /// Print an invitation with which another device can join
    #[command(after_help = members::args::INVITE)]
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
    #[command(after_help = folders::args::FOLDER)]
    Folder {
        /// The folder command
        #[command(subcommand)]
        command: FolderCommand,
    },
    /// Send files or directories to a device
    Send(SendArgs),
    /// Download the files that were sent to this device
    #[command(after_help = files::args::RECEIVE)]
    Receive(ReceiveArgs),
    /// Print a ticket for each file or directory, or with --link, a link for a phone
    #[command(after_help = files::args::SHARE)]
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
    #[command(after_help = files::args::GET)]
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
    #[command(after_help = files::args::TRANSFERS)]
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
    #[command(after_help = messages::args::INBOX)]
    Inbox(PullArgs),
    /// Send a message, with options for routing and expiry
    Push(Box<PushArgs>),
    /// The same as inbox
    Pull(PullArgs),
    /// List conversations, and sent messages that are pending or have failed
    #[command(name = "messages", visible_alias = "letters")]
    Letters(MessagesArgs),
    /// Log in to a device that offers port 22
    #[command(after_help = forwards::args::SSH)]
    Ssh {
        /// The arguments of ssh: its options, WHO or USER@WHO, and a command
        #[arg(required = true, value_name = "ARGUMENT", allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Forward a local TCP port to a port on another device
    #[command(after_help = forwards::args::FORWARD)]
    Forward(ForwardArgs),
    /// Let other devices reach a TCP port here, such as 22 for ssh
    #[command(after_help = forwards::args::OFFER)]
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
    #[command(after_help = members::args::MEMBERS)]
    Members(MembersArgs),
    /// Remove devices from the whole network, permanently
    #[command(after_help = members::args::REMOVE)]
    Remove(RemoveArgs),
    /// Rename a device
    #[command(after_help = members::args::RENAME)]
    Rename(RenameArgs),
    /// Show or change this device's tags
    #[command(after_help = devices::args::TAG)]
    Tag(TagArgs),
    /// Run a named hook on many devices, and print their answers
    #[command(after_help = devices::args::QUERY)]
    Query(QueryArgs),
    /// Print events as they happen
    Events(EventsArgs),
    /// List or test the commands that run on events
    Hooks(HooksArgs),
    /// Diagnose problems, and suggest fixes
    #[command(after_help = doctor::args::DOCTOR)]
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
    #[command(after_help = settings::args::CONFIG)]
    Config {
        /// One setting.
        #[command(subcommand)]
        command: Option<ConfigCommand>,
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
    #[command(after_help = devices::args::PATH)]
    Path {
        /// Device name, id (at least 8 digits), or IP:port
        who: String,
        /// Output options.
        #[command(flatten)]
        show: ShowLive,
    },
    /// Explain why a device is shown as online or offline
    #[command(after_help = devices::args::WHY)]
    Why {
        /// Device name, id (at least 8 digits), or IP:port
        who: String,
        /// Output options.
        #[command(flatten)]
        show: ShowLive,
    },
    /// Show all nodes and connections of the network
    #[command(after_help = devices::args::GRAPH)]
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
    #[command(after_help = files::args::FORGET)]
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
    #[command(after_help = devices::args::SHOUT)]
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
    #[command(after_help = devices::args::CONNECT)]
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
    #[command(after_help = devices::args::PIN)]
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
    #[command(after_help = members::args::LEAVE)]
    Leave(LeaveArgs),
    /// Create the configuration files for a new profile
    #[command(after_help = settings::args::INIT)]
    Init {
        /// Configuration directory, to pass to -c later [default: your user configuration, which needs no -c]
        dir: Option<PathBuf>,
        /// State directory, for a service [default: profiles/NAME next to DIR]
        #[arg(long, value_name = "DIR")]
        state: Option<PathBuf>,
    },
    /// Print a shell completion script
    #[command(after_help = manual::COMPLETIONS)]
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
pub(super) fn command() -> clap::Command {
    under(called())
}

/// The command line with this name in its usage lines.
pub(super) fn under(name: &'static str) -> clap::Command {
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
    if let Some(Command::Msg(msg)) = &mut cli.command {
        msg.take_recipients_from_flag();
    }
    Ok(cli)
}

/// Applies [`expand_home`] to every path argument of a command and its subcommands.
fn expanding_home(command: clap::Command) -> clap::Command {
    let expanding = |arg: Arg| {
        if arg.get_value_parser().type_id() == TypeId::of::<PathBuf>() {
            arg.value_parser(PathBufValueParser::new().map(expand_home))
        } else {
            arg
        }
    };
    command.mut_args(expanding).mut_subcommands(expanding_home)
}

/// Fails if there are flags for running a daemon, but the command runs none.
pub(super) fn fits(cli: &Cli) -> Result<(), CliError> {
    let reads_settings = matches!(
        cli.command,
        None | Some(
            Command::Join(_)
                | Command::Up(_)
                | Command::Serve { .. }
                | Command::Check { .. }
                | Command::Doctor(_)
                | Command::Config { running: false, command: None, .. }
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
    use super::*;
    use crate::cli::base::error::Exit;
    use crate::cli::parse;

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
            assert_eq!(cli.command, Some(Command::Peers { show, only: TagSelection::default() }));
        }
        let cli = read("node --connect 127.0.0.1:1 --connect 127.0.0.1:2,host:3").expect("three");
        assert_eq!(cli.flags.running.connect.len(), 3);
    }

    #[test]
    fn a_letter_may_say_what_looks_like_a_flag() {
        let said = |line: &[&str]| {
            let words = ["node", "push", "--to", "bob"].iter().chain(line);
            match parse(words.map(Into::into)).expect("good").command {
                Some(Command::Push(push)) => (push.msg, push.stdin),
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
            let parsed = |words: &str| read(&format!("kith {words}")).expect(words).command;
            assert_eq!(parsed(alias), parsed(command));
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
