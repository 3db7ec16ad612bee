//! The command line. Most commands send one request to the API, and print the answer as a table or JSON.
//!
//! Each capability has a module, with its arguments in `args`, its commands beside them, and its
//! output in `table`. All build on [`base`], and no two depend on each other. [`args`] joins their
//! arguments into one command line, and [`run`] calls the command.

pub mod args;
mod base;
mod devices;
mod doctor;
mod files;
mod folders;
mod forwards;
mod health;
mod hooks;
mod members;
mod messages;
mod settings;
mod setup;
mod top;
mod web_ui;

use kith_api::op;
use kith_store::runtime;

pub use self::args::{Cli, Command};
use self::base::client::Client;
pub use self::base::daemon::{start_line, state_dir};
pub use self::base::error::{CliError, Exit};
pub use self::base::flags::Flags;
use self::base::own_node::profiles;
use self::base::program_name::selecting_flags;
pub use self::base::program_name::{called, typed};
use self::messages::args::{MessagesArgs, OneMessage};
pub use self::settings::offline::{LoadSettings, ValidSettings};
pub(crate) use self::settings::private_paths::private_paths;
pub use self::setup::bootstrap::local_bootstrap;
pub use self::setup::in_place::InPlaceRestart;

/// Parses the command line. If this returns `Err`, the help, the version or the error is already printed.
pub fn parse(words: impl IntoIterator<Item = std::ffi::OsString>) -> Result<Cli, Exit> {
    let mut words = Vec::from_iter(words);
    // `node` without arguments is the predecessors' bootstrap node.
    if words.len() == 1 && called() == base::program_name::KITH {
        words.push("--help".into());
    }
    let cli = args::read(words).map_err(|said| {
        base::terminal_style::print_usage(&said);
        if said.use_stderr() { Exit::Usage } else { Exit::Done }
    })?;
    args::fits(&cli).map_err(|trouble| trouble.report())?;
    Ok(cli)
}

/// Performs a command, prints its result, and returns the exit status. `effective` loads the settings for the
/// commands that need no daemon.
pub fn run(flags: &Flags, command: &Command, effective: LoadSettings) -> Exit {
    match perform(flags, command, effective, &|| base::daemon::find(flags).map(Client::to)) {
        Ok(()) => Exit::Done,
        Err(trouble) => trouble.report(),
    }
}

/// `client` finds the daemon, for the commands that need nothing else.
fn perform(
    flags: &Flags,
    command: &Command,
    effective: LoadSettings,
    client: &dyn Fn() -> Result<Client, CliError>,
) -> Result<(), CliError> {
    let style = base::terminal_style::TerminalStyle::of_stdout();
    match command {
        Command::Up(args) => setup::up::up(flags, args),
        Command::Down(args) => setup::down(flags, *args),
        Command::Stop(args) => setup::stop(flags, *args),
        Command::Restart { dry_run } => setup::restart::restart(flags, *dry_run),
        Command::Trial(args) => setup::system::trial(flags, args),
        Command::Relaunch(args) => setup::restart::relaunch(flags, args),
        Command::Logs(args) => setup::logs::logs(flags, args),
        Command::Uninstall(args) => setup::uninstall(flags, *args),
        Command::Check { json } => {
            settings::offline::check(&base::own_node::for_reading(flags), effective, *json)
        }
        Command::Config { command: Some(command), .. } => settings::config::config(flags, command),
        Command::Config { json, origin, running: false, .. } => settings::offline::config(
            &base::own_node::for_reading(flags),
            effective,
            *json,
            *origin,
            style,
        ),
        Command::Config { json, origin, .. } => {
            settings::reload::running(&client()?, *json, *origin, style)
        }
        Command::Reload => settings::reload::reload(&client()?),
        Command::Init { dir, state } => {
            settings::offline::init(flags, dir.as_deref(), state.as_deref())
        }
        Command::Completions { shell } => args::manual::completions(*shell),
        Command::Version => base::terminal_style::print(&args::command().render_version()),
        Command::Man => args::manual::man(),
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
        Command::Folder { command } => folders::folder(flags, command, style),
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
                settings::listening::warn_of_listen_address(&base::own_node::for_reading(flags));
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

/// Sets the name and the flags with which messages suggest commands.
pub fn name_program(line: &Cli) {
    let is_daemon = matches!(line.command, None | Some(Command::Serve { .. }));
    let mut flags = line.flags.clone();
    // A command without flags would reach the user's own node instead of this temporary one.
    if line.command.is_none() && !profiles().is_empty() && base::daemon::state_dir(&flags).is_none()
    {
        let own = runtime::own_dirs().next();
        flags.set.extend(own.map(|dir| format!("state.dir={}", dir.display())));
    }
    let flags = if is_daemon { selecting_flags(&flags) } else { flags.finding() };
    kith_text::program::set(typed(), flags);
}
