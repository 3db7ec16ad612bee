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

use kith_store::runtime;

pub use self::args::{Cli, Command};
use self::base::client::Client;
pub use self::base::daemon::{start_line, state_dir};
pub use self::base::error::{CliError, Exit};
pub use self::base::flags::Flags;
use self::base::own_node::profiles;
use self::base::program_name::selecting_flags;
pub use self::base::program_name::{called, typed};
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
    match args::commands::perform(flags, command, effective, &|| {
        base::daemon::find(flags).map(Client::to)
    }) {
        Ok(()) => Exit::Done,
        Err(trouble) => trouble.report(),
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
