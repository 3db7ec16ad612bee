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

pub use self::args::{Cli, Verb};
use self::base::client::Client;
pub use self::base::daemon::{start_line, state_dir};
pub use self::base::error::{CliError, Exit};
pub use self::base::flags::Flags;
use self::base::own_node::profiles;
use self::base::program_name::selecting_flags;
pub use self::base::program_name::{called, typed};
use self::messages::args::{LettersArgs, OneLetter};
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

/// Performs a verb, prints its result, and returns the exit status. `effective` loads the settings for the
/// verbs that need no daemon.
pub fn run(flags: &Flags, verb: &Verb, effective: LoadSettings) -> Exit {
    match perform(flags, verb, effective, &|| base::daemon::find(flags).map(Client::to)) {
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
    let style = base::terminal_style::TerminalStyle::of_stdout();
    match verb {
        Verb::Up(args) => setup::up::up(flags, args),
        Verb::Down(args) => setup::down(flags, *args),
        Verb::Stop(args) => setup::stop(flags, *args),
        Verb::Restart { dry_run } => setup::restart::restart(flags, *dry_run),
        Verb::Trial(args) => setup::system::trial(flags, args),
        Verb::Relaunch(args) => setup::restart::relaunch(flags, args),
        Verb::Logs(args) => setup::logs::logs(flags, args),
        Verb::Uninstall(args) => setup::uninstall(flags, *args),
        Verb::Check { json } => {
            settings::offline::check(&base::own_node::for_reading(flags), effective, *json)
        }
        Verb::Config { verb: Some(verb), .. } => settings::config::config(flags, verb),
        Verb::Config { json, origin, running: false, .. } => settings::offline::config(
            &base::own_node::for_reading(flags),
            effective,
            *json,
            *origin,
            style,
        ),
        Verb::Config { json, origin, .. } => {
            settings::reload::running(&client()?, *json, *origin, style)
        }
        Verb::Reload => settings::reload::reload(&client()?),
        Verb::Init { dir, state } => {
            settings::offline::init(flags, dir.as_deref(), state.as_deref())
        }
        Verb::Completions { shell } => args::manual::completions(*shell),
        Verb::Version => base::terminal_style::print(&args::command().render_version()),
        Verb::Man => args::manual::man(),
        Verb::Doctor(args) => doctor::doctor(flags, args, style),
        Verb::Share { paths, follow, link } if link.link => {
            files::link::share(flags, paths, link, follow.json)
        }
        Verb::Share { paths, follow, .. } => files::share(flags, paths, follow),
        Verb::Receive(args) if args.link.link => {
            files::link::receive(args.out.as_deref(), &args.link)
        }
        Verb::Receive(args) => files::receive::receive(flags, args, style),
        Verb::Msg(args) => messages::msg(flags, args),
        Verb::Open(args) => web_ui::open(flags, args),
        Verb::Tag(args) => {
            devices::cluster::tag(flags, args).map_err(|error| error.in_json(args.json))
        }
        Verb::Query(args) => {
            devices::cluster::query(flags, args).map_err(|error| error.in_json(args.json))
        }
        Verb::Shout { text, topic, only } => {
            devices::cluster::shout(&client()?, text, topic.as_deref(), only)
        }
        Verb::Events(args) => hooks::events(flags, args),
        Verb::Hooks(args) => hooks::hooks(flags, args),
        Verb::Get { ticket, out, force, follow } => {
            files::get(flags, ticket, out.as_deref(), *force, follow)
        }
        Verb::Transfers { stop: Some(transfer), .. } => {
            files::transfers::stop(&client()?, *transfer)
        }
        Verb::Transfers { show, .. } => files::transfers::list(&client()?, *show, style),
        Verb::Pieces { show } => files::transfers::pieces(&client()?, *show, style),
        Verb::Forget { file } => files::transfers::forget(&client()?, file),
        Verb::Invite(args) => members::invite::invite(flags, args, style),
        Verb::Members(args) => members::members(flags, args, style),
        Verb::Remove(args) => members::remove::remove(flags, args),
        Verb::Leave(args) => members::leave::leave(flags, *args),
        Verb::Rename(args) => members::rename(flags, args),
        Verb::Join(args) => members::join::join(flags, args),
        Verb::Top => top::run(flags, style),
        Verb::Push(args) => messages::push(flags, args),
        Verb::Send(args) => files::send::send(flags, args),
        Verb::Pull(args) | Verb::Inbox(args) => messages::pull(flags, args),
        Verb::Letters(LettersArgs { one: Some(OneLetter::Read(args)), .. }) => {
            messages::conversations::read(flags, args)
        }
        Verb::Letters(LettersArgs { one: Some(OneLetter::Delete(args)), .. }) => {
            messages::conversations::delete(flags, args)
        }
        Verb::Letters(args) => messages::conversations::list(&client()?, args, style),
        Verb::Relays { show } => messages::conversations::relays(&client()?, *show, style),
        Verb::Folder { verb } => folders::folder(flags, verb, style),
        Verb::Sync(args) => folders::everyday::sync(flags, args, style),
        Verb::Backup(args) => folders::backup::backup(flags, args, style),
        Verb::Restore(args) => folders::everyday::restore(flags, args),
        Verb::Forward(args) => forwards::forward(flags, args),
        Verb::Ssh { arguments } => forwards::ssh::ssh(flags, arguments),
        Verb::Offer(args) => forwards::offer(flags, args, style),
        Verb::Forwards { json } => forwards::list(&client()?, *json, style),
        Verb::Folders { name, show } => {
            folders::list::folders(&client()?, name.as_deref(), *show, style)
        }
        Verb::Status(args) => {
            let client = client()?;
            if !args.show.json {
                settings::listening::warn_of_listen_address(&base::own_node::for_reading(flags));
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

/// Sets the name and the flags with which messages suggest commands.
pub fn name_program(line: &Cli) {
    let is_daemon = matches!(line.verb, None | Some(Verb::Serve { .. }));
    let mut flags = line.flags.clone();
    // A command without flags would reach the user's own node instead of this temporary one.
    if line.verb.is_none() && !profiles().is_empty() && base::daemon::state_dir(&flags).is_none() {
        let own = runtime::own_dirs().next();
        flags.set.extend(own.map(|dir| format!("state.dir={}", dir.display())));
    }
    let flags = if is_daemon { selecting_flags(&flags) } else { flags.finding() };
    kith_text::program::set(typed(), flags);
}
