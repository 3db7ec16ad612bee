//! All commands: each has a group in the help, its arguments, and the function that performs it.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Subcommand;
use clap_complete::Shell;
use kith_api::op;

use super::manual;
use crate::cli::base::client::Client;
use crate::cli::base::error::CliError;
use crate::cli::base::flags::{Flags, Group, ShowLive};
use crate::cli::base::own_node::for_reading;
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::devices::args::{GraphFormat, QueryArgs, TagArgs, TagSelection};
use crate::cli::doctor::args::DoctorArgs;
use crate::cli::files::args::link::LinkArgs;
use crate::cli::files::args::{Follow, ReceiveArgs, SendArgs, transfer};
use crate::cli::folders::args::everyday::{self, BackupArgs, RestoreOrRecoverArgs, SyncArgs};
use crate::cli::folders::commands::FolderCommand;
use crate::cli::forwards::args::{ForwardArgs, OfferArgs};
use crate::cli::health::args::{MuteArgs, StatusArgs};
use crate::cli::hooks::args::{EventsArgs, HooksArgs};
use crate::cli::members::args::{
    InviteArgs, JoinArgs, LeaveArgs, MembersArgs, RemoveArgs, RenameArgs,
};
use crate::cli::messages::args::{MessagesArgs, MsgArgs, OneMessage, PullArgs, PushArgs};
use crate::cli::settings::args::ConfigCommand;
use crate::cli::settings::offline::LoadSettings;
use crate::cli::setup::args::{LogsArgs, RelaunchArgs, StopArgs, TrialArgs, UpArgs};
use crate::cli::web_ui::args::OpenArgs;
use crate::cli::{
    devices, doctor, files, folders, forwards, health, hooks, members, messages, settings, setup,
    top, web_ui,
};

pub const EVERYDAY: [Group; 4] = [
    ("Devices", "up invite devices graph remove"),
    ("Folders, files and messages", "sync backup restore folder send receive msg inbox"),
    ("Remote access", "offer ssh forward"),
    ("This device", "status open config doctor restart down"),
];

pub const ALL: [Group; 10] = [
    ("This device", "up status open top restart stop down uninstall"),
    ("Devices", "invite devices graph rename remove leave members join"),
    ("Folders", "sync backup restore folder folders"),
    ("Files", "send receive transfers share get forget pieces"),
    ("Messages", "msg inbox messages push pull shout relays"),
    ("Remote access", "offer ssh forward forwards"),
    ("Clusters", "tag query"),
    ("Connections and trust", "connect disconnect pin unpin ban unban"),
    ("Settings and scripts", "config check reload init events hooks completions"),
    ("Diagnosis", "doctor mute unmute logs ping path why version man"),
];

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

/// `client` finds the daemon, for the commands that need nothing else.
pub fn perform(
    flags: &Flags,
    command: &Command,
    effective: LoadSettings,
    client: &dyn Fn() -> Result<Client, CliError>,
) -> Result<(), CliError> {
    let style = TerminalStyle::of_stdout();
    match command {
        Command::Up(args) => setup::up::up(flags, args),
        Command::Down(args) => setup::down(flags, *args),
        Command::Stop(args) => setup::stop(flags, *args),
        Command::Restart { dry_run } => setup::restart::restart(flags, *dry_run),
        Command::Trial(args) => setup::system::trial(flags, args),
        Command::Relaunch(args) => setup::restart::relaunch(flags, args),
        Command::Logs(args) => setup::logs::logs(flags, args),
        Command::Uninstall(args) => setup::uninstall(flags, *args),
        Command::Check { json } => settings::offline::check(&for_reading(flags), effective, *json),
        Command::Config { command: Some(command), .. } => settings::config::config(flags, command),
        Command::Config { json, origin, running: false, .. } => {
            settings::offline::config(&for_reading(flags), effective, *json, *origin, style)
        }
        Command::Config { json, origin, .. } => {
            settings::reload::running(&client()?, *json, *origin, style)
        }
        Command::Reload => settings::reload::reload(&client()?),
        Command::Init { dir, state } => {
            settings::offline::init(flags, dir.as_deref(), state.as_deref())
        }
        Command::Completions { shell } => manual::completions(*shell),
        Command::Version => print(&super::command().render_version()),
        Command::Man => manual::man(),
        Command::Doctor(args) => doctor::doctor(flags, args, style),
        Command::Share { paths, follow, link } if link.link => {
            files::link::share(flags, paths, link, follow.json)
        }
        Command::Share { paths, follow, .. } => files::share(flags, paths, follow),
        Command::Receive(args) if args.link.link => {
            files::link::receive(args.out.as_deref(), &args.link)
        }
        Command::Receive(args) => files::receive::receive(flags, args, style),
        Command::Msg(args) => messages::msg(flags, args),
        Command::Open(args) => web_ui::open(flags, args),
        Command::Tag(args) => {
            devices::cluster::tag(flags, args).map_err(|error| error.in_json(args.json))
        }
        Command::Query(args) => {
            devices::cluster::query(flags, args).map_err(|error| error.in_json(args.json))
        }
        Command::Shout { text, topic, only } => {
            devices::cluster::shout(&client()?, text, topic.as_deref(), only)
        }
        Command::Events(args) => hooks::events(flags, args),
        Command::Hooks(args) => hooks::hooks(flags, args),
        Command::Get { ticket, out, force, follow } => {
            files::get(flags, ticket, out.as_deref(), *force, follow)
        }
        Command::Transfers { stop: Some(transfer), .. } => {
            files::transfers::stop(&client()?, *transfer)
        }
        Command::Transfers { show, .. } => files::transfers::list(&client()?, *show, style),
        Command::Pieces { show } => files::transfers::pieces(&client()?, *show, style),
        Command::Forget { file } => files::transfers::forget(&client()?, file),
        Command::Invite(args) => members::invite::invite(flags, args, style),
        Command::Members(args) => members::members(flags, args, style),
        Command::Remove(args) => members::remove::remove(flags, args),
        Command::Leave(args) => members::leave::leave(flags, *args),
        Command::Rename(args) => members::rename(flags, args),
        Command::Join(args) => members::join::join(flags, args),
        Command::Top => top::run(flags, style),
        Command::Push(args) => messages::push(flags, args),
        Command::Send(args) => files::send::send(flags, args),
        Command::Pull(args) | Command::Inbox(args) => messages::pull(flags, args),
        Command::Letters(MessagesArgs { one: Some(OneMessage::Read(args)), .. }) => {
            messages::conversations::read(flags, args)
        }
        Command::Letters(MessagesArgs { one: Some(OneMessage::Delete(args)), .. }) => {
            messages::conversations::delete(flags, args)
        }
        Command::Letters(args) => messages::conversations::list(&client()?, args, style),
        Command::Relays { show } => messages::conversations::relays(&client()?, *show, style),
        Command::Folder { command } => folders::commands::perform(flags, command, style),
        Command::Sync(args) => folders::everyday::sync(flags, args, style),
        Command::Backup(args) => folders::backup::backup(flags, args, style),
        Command::Restore(args) => folders::everyday::restore(flags, args),
        Command::Forward(args) => forwards::forward(flags, args),
        Command::Ssh { arguments } => forwards::ssh::ssh(flags, arguments),
        Command::Offer(args) => forwards::offer(flags, args, style),
        Command::Forwards { json } => forwards::list(&client()?, *json, style),
        Command::Folders { name, show } => {
            folders::list::folders(&client()?, name.as_deref(), *show, style)
        }
        Command::Status(args) => {
            let client = client()?;
            if !args.show.json {
                settings::listening::warn_of_listen_address(&for_reading(flags));
            }
            health::status(&client, args, style)
        }
        Command::Mute(args) => health::mute(&client()?, &args.problem, true, args.seconds),
        Command::Unmute { problem } => health::mute(&client()?, problem, false, None),
        Command::Peers { only, show } => devices::list(&client()?, only, *show, style),
        Command::Graph { format: Some(format), only, .. } => {
            devices::export(&client()?, *format, only)
        }
        Command::Graph { only, show, .. } => devices::graph(&client()?, only, *show, style),
        Command::Path { who, show } => devices::path(&client()?, who, *show, style),
        Command::Why { who, show } => devices::why(&client()?, who, *show, style),
        Command::Ping { who, json, watch } => devices::ping(&client()?, who, *json, *watch),
        Command::Connect { addr } => devices::connect(&client()?, addr),
        Command::Disconnect { who } => {
            devices::change(&client()?, op::disconnect, who, "disconnected")
        }
        Command::Pin { who } => devices::change(&client()?, op::pin, who, "pinned"),
        Command::Unpin { who } => devices::change(&client()?, op::unpin, who, "unpinned"),
        Command::Ban { who } => devices::ban(&client()?, who),
        Command::Unban { who } => devices::change(&client()?, op::unban, who, "unbanned"),
        Command::Serve { .. } => unreachable!("the caller starts the daemon itself"),
    }
}
