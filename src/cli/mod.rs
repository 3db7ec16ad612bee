//! The command line. Most verbs send one request to the control API and print the answer as a table or JSON.
//!
//! This module knows the API's types and how to find a daemon. It does not run actors or cores. Only `join` connects
//! to other nodes, to redeem an invitation.
//!
//! Reading order: [`args`] (parsing), `daemon` (finding the daemon), `client` (requests), `table` (output),
//! `files` and `letters` (long-running verbs), [`offline`] (verbs without a daemon).

pub mod args;
mod bootstrap;
mod client;
mod cluster;
mod config;
mod config_file;
mod conversations;
mod daemon;
mod devices;
mod doctor;
mod error;
mod files;
mod folders;
mod forward;
mod health;
mod hooks;
mod interrupt;
mod invite;
mod join;
mod letters;
mod link;
mod manual;
mod members;
mod notify;
pub mod offline;
mod open;
mod own_node;
mod paste;
mod private_paths;
mod program_name;
mod progress;
mod queries;
mod receive;
mod reconnect;
mod reload;
mod send;
mod setup;
mod ssh;
mod summary;
mod table;
mod terminal_style;
mod time_zone;
mod top;
mod transfers;
mod watch;

pub use args::{Cli, Flags, Verb};
use args::{LettersArgs, OneLetter};
pub use bootstrap::local_bootstrap;
use client::Client;
pub use daemon::{start_line, state_dir};
pub use error::{CliError, Exit};
use kith_api::op;
pub use offline::{LoadSettings, ValidSettings};
pub(crate) use private_paths::private_paths;
pub use program_name::{called, name_program, typed};
pub use setup::InPlaceRestart;

/// Parses the command line. If this returns `Err`, the help, the version or the error is already printed.
pub fn parse(words: impl IntoIterator<Item = std::ffi::OsString>) -> Result<Cli, Exit> {
    let mut words = Vec::from_iter(words);
    // `node` without arguments is the predecessors' bootstrap node.
    if words.len() == 1 && called() == program_name::KITH {
        words.push("--help".into());
    }
    let cli = args::read(words).map_err(|said| {
        terminal_style::print_usage(&said);
        if said.use_stderr() { Exit::Usage } else { Exit::Done }
    })?;
    args::fits(&cli).map_err(|trouble| trouble.report())?;
    Ok(cli)
}

/// Performs a verb, prints its result, and returns the exit status. `effective` loads the settings for the
/// verbs that need no daemon.
pub fn run(flags: &Flags, verb: &Verb, effective: LoadSettings) -> Exit {
    match perform(flags, verb, effective, &|| daemon::find(flags).map(Client::to)) {
        Ok(()) => Exit::Done,
        Err(trouble) => trouble.report(),
    }
}

/// `client` finds the daemon, for the commands that need nothing else.
fn perform(
    flags: &Flags,
    verb: &Verb,
    effective: LoadSettings,
    client: &dyn Fn() -> Result<Client, CliError>,
) -> Result<(), CliError> {
    let style = terminal_style::TerminalStyle::of_stdout();
    match verb {
        Verb::Up(args) => setup::up(flags, args),
        Verb::Down(args) => setup::down(flags, *args),
        Verb::Stop(args) => setup::stop(flags, *args),
        Verb::Restart { dry_run } => setup::restart(flags, *dry_run),
        Verb::Trial(args) => setup::trial(flags, args),
        Verb::Relaunch(args) => setup::relaunch(flags, args),
        Verb::Logs(args) => setup::logs(flags, args),
        Verb::Uninstall(args) => setup::uninstall(flags, *args),
        Verb::Check { json } => offline::check(&own_node::for_reading(flags), effective, *json),
        Verb::Config { verb: Some(verb), .. } => config::config(flags, verb),
        Verb::Config { json, origin, running: false, .. } => {
            offline::config(&own_node::for_reading(flags), effective, *json, *origin, style)
        }
        Verb::Config { json, origin, .. } => reload::running(&client()?, *json, *origin, style),
        Verb::Reload => reload::reload(&client()?),
        Verb::Init { dir, state } => offline::init(flags, dir.as_deref(), state.as_deref()),
        Verb::Completions { shell } => manual::completions(*shell),
        Verb::Version => terminal_style::print(&args::command().render_version()),
        Verb::Man => manual::man(),
        Verb::Doctor(args) => doctor::doctor(flags, args, style),
        Verb::Share { paths, follow, link } if link.link => {
            link::share(flags, paths, link, follow.json)
        }
        Verb::Share { paths, follow, .. } => files::share(flags, paths, follow),
        Verb::Receive(args) if args.link.link => link::receive(args.out.as_deref(), &args.link),
        Verb::Receive(args) => receive::receive(flags, args, style),
        Verb::Msg(args) => send::msg(flags, args),
        Verb::Open(args) => open::open(flags, args),
        Verb::Tag(args) => cluster::tag(flags, args).map_err(|error| error.in_json(args.json)),
        Verb::Query(args) => cluster::query(flags, args).map_err(|error| error.in_json(args.json)),
        Verb::Shout { text, topic, only } => {
            cluster::shout(&client()?, text, topic.as_deref(), only)
        }
        Verb::Events(args) => hooks::events(flags, args),
        Verb::Hooks(args) => hooks::hooks(flags, args),
        Verb::Get { ticket, out, force, follow } => {
            files::get(flags, ticket, out.as_deref(), *force, follow)
        }
        Verb::Transfers { stop: Some(transfer), .. } => transfers::stop(&client()?, *transfer),
        Verb::Transfers { show, .. } => transfers::list(&client()?, *show, style),
        Verb::Pieces { show } => transfers::pieces(&client()?, *show, style),
        Verb::Forget { file } => transfers::forget(&client()?, file),
        Verb::Invite(args) => invite::invite(flags, args, style),
        Verb::Members(args) => members::members(flags, args, style),
        Verb::Remove(args) => members::remove(flags, args),
        Verb::Leave(args) => members::leave(flags, *args),
        Verb::Rename(args) => members::rename(flags, args),
        Verb::Join(args) => join::join(flags, args),
        Verb::Top => top::run(flags, style),
        Verb::Push(args) => letters::push(flags, args),
        Verb::Send(args) => send::send(flags, args),
        Verb::Pull(args) | Verb::Inbox(args) => letters::pull(flags, args),
        Verb::Letters(LettersArgs { one: Some(OneLetter::Read(args)), .. }) => {
            conversations::read(flags, args)
        }
        Verb::Letters(LettersArgs { one: Some(OneLetter::Delete(args)), .. }) => {
            conversations::delete(flags, args)
        }
        Verb::Letters(args) => conversations::list(&client()?, args, style),
        Verb::Relays { show } => conversations::relays(&client()?, *show, style),
        Verb::Folder { verb } => folders::folder(flags, verb, style),
        Verb::Sync(args) => folders::sync(flags, args, style),
        Verb::Backup(args) => folders::backup(flags, args, style),
        Verb::Restore(args) => folders::restore(flags, args),
        Verb::Forward(args) => forward::forward(flags, args),
        Verb::Ssh { arguments } => forward::ssh(flags, arguments),
        Verb::Offer(args) => forward::offer(flags, args, style),
        Verb::Forwards { json } => forward::list(&client()?, *json, style),
        Verb::Folders { name, show } => {
            folders::list::folders(&client()?, name.as_deref(), *show, style)
        }
        Verb::Status(args) => {
            let client = client()?;
            if !args.show.json {
                setup::warn_of_listen_address(&own_node::for_reading(flags));
            }
            health::status(&client, args, style)
        }
        Verb::Mute(args) => health::mute(&client()?, &args.problem, true, args.seconds),
        Verb::Unmute { problem } => health::mute(&client()?, problem, false, None),
        Verb::Peers { only, show } => devices::list(&client()?, only, *show, style),
        Verb::Graph { format: Some(format), only, .. } => {
            devices::export(&client()?, *format, only)
        }
        Verb::Graph { only, show, .. } => devices::graph(&client()?, only, *show, style),
        Verb::Path { who, show } => devices::path(&client()?, who, *show, style),
        Verb::Why { who, show } => devices::why(&client()?, who, *show, style),
        Verb::Ping { who, json, watch } => devices::ping(&client()?, who, *json, *watch),
        Verb::Connect { addr } => devices::connect(&client()?, addr),
        Verb::Disconnect { who } => {
            devices::change(&client()?, op::disconnect, who, "disconnected")
        }
        Verb::Pin { who } => devices::change(&client()?, op::pin, who, "pinned"),
        Verb::Unpin { who } => devices::change(&client()?, op::unpin, who, "unpinned"),
        Verb::Ban { who } => devices::ban(&client()?, who),
        Verb::Unban { who } => devices::change(&client()?, op::unban, who, "unbanned"),
        Verb::Serve { .. } => unreachable!("the caller starts the daemon itself"),
    }
}
