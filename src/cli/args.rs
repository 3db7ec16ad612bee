//! The definition of the command line.

pub(super) mod commands;
mod guesses;
pub mod manual;
mod overview;
mod spellings;

use std::any::TypeId;
use std::ffi::OsString;
use std::path::PathBuf;

use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::{Arg, CommandFactory, FromArgMatches, Parser};
use kith_os::shell::expand_home;

pub use self::commands::Command;
use crate::cli::base::error::CliError;
use crate::cli::base::flags::{Flags, RunFlags};
use crate::cli::base::program_name::{called, typed};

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
    use crate::cli::base::flags::ShowLive;
    use crate::cli::devices::args::TagSelection;
    use crate::cli::files::args::transfer;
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
