//! Adapts the commands in messages to the way this program was called.
//!
//! Packages install this program as `kith`, because `node` is Node.js on most systems. Messages in the code and from a
//! daemon say `node VERB`. All output passes through [`hint`], which inserts the actual name and the flags that select
//! the daemon.

use std::ffi::OsString;
use std::path::Path;
use std::sync::{LazyLock, OnceLock};

use clap::CommandFactory;

use super::args::{Cli, Flags, Verb};
use super::own_node::default_profile;

/// The program's name in messages.
const NODE: &str = "node";
/// The installed name.
const KITH: &str = "kith";
/// Commands with these verbs need no flags that select a daemon: they contact no daemon, or run on another machine.
const ASK_NONE: [&str; 5] = ["completions", "help", "init", "join", "man"];
/// Words before a command that must be run on another machine.
const ELSEWHERE: [&str; 2] = ["there: ", "There, "];

/// The flags that select the daemon.
static FINDS: OnceLock<String> = OnceLock::new();

/// The program's name: `kith` if it was called so, else `node`.
pub fn called() -> &'static str {
    static CALLED: LazyLock<&str> = LazyLock::new(|| name(std::env::args_os().next()));
    *CALLED
}

fn name(started: Option<OsString>) -> &'static str {
    let started = started.unwrap_or_default();
    if Path::new(&started).file_name().is_some_and(|name| name == KITH) { KITH } else { NODE }
}

/// Sets the name and the flags with which messages suggest commands.
pub fn name_program(line: &Cli) {
    let is_daemon = matches!(line.verb, None | Some(Verb::Serve { .. }));
    let flags = if is_daemon { selecting_flags(&line.flags) } else { line.flags.finding() };
    let _ = FINDS.set(flags.clone());
    crate::text::program::set(called(), flags);
}

/// The flags that select a daemon from any directory. The user's default profile needs none.
pub(super) fn selecting_flags(flags: &Flags) -> String {
    let config = flags.sources().config_dir.map(|dir| std::path::absolute(&dir).unwrap_or(dir));
    let is_default = config.is_none() && flags.profile == default_profile();
    let profile = flags.profile.clone().filter(|_| !is_default);
    Flags { config, profile, ..flags.clone() }.of_node()
}

/// Adapts the commands in a text, such as `node peers` or `node -c config`.
pub fn hint(text: &str) -> String {
    typed(text, called(), FINDS.get().map_or("", |flags| flags))
}

/// Adapts the commands in a text to this name.
pub(super) fn renamed(text: &str, name: &str) -> String {
    typed(text, name, "")
}

/// Inserts name and flags. `node` is only replaced before a verb or a flag; elsewhere it is an ordinary word.
fn typed(text: &str, name: &str, flags: &str) -> String {
    static VERBS: LazyLock<Vec<String>> = LazyLock::new(|| {
        Cli::command().get_subcommands().map(|verb| verb.get_name().to_owned()).collect()
    });
    if name == NODE && flags.is_empty() {
        return text.into();
    }
    let (mut shown, mut rest) = (String::new(), text);
    while let Some((before, behind)) = rest.split_once("node ") {
        let whole =
            !before.ends_with(|c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '/'));
        let word = behind.split(|c: char| !c.is_alphanumeric()).next().unwrap_or_default();
        let flag = behind.trim_start_matches('-');
        let is_flag = flag.len() < behind.len() && flag.starts_with(char::is_alphabetic);
        let is_verb = VERBS.iter().any(|verb| verb == word);
        let asks = is_verb && !ASK_NONE.contains(&word);
        let here = !ELSEWHERE.iter().any(|there| before.ends_with(there));
        shown += before;
        shown += if whole && (is_flag || is_verb) { name } else { NODE };
        shown += if whole && asks && here { flags } else { "" };
        shown += " ";
        rest = behind;
    }
    shown + rest
}

#[cfg(test)]
mod tests {
    use super::super::args;
    use super::*;

    #[test]
    fn only_one_other_name_is_taken() {
        for (started, expected) in [
            ("/usr/bin/kith", "kith"),
            ("kith", "kith"),
            ("target/debug/node", "node"),
            ("kith/node", "node"),
            ("kith-4f2a", "node"),
            ("kith\nnode", "node"),
            ("", "node"),
        ] {
            assert_eq!(name(Some(started.into())), expected, "{started}");
        }
        assert_eq!(name(None), "node");
    }

    #[test]
    fn commands_are_renamed_and_nodes_are_not() {
        for (text, expected) in [
            ("node peers lists everyone known", "kith peers lists everyone known"),
            ("(node transfers lists them)", "(kith transfers lists them)"),
            ("it goes on: node letters show 1f", "it goes on: kith letters show 1f"),
            ("start it with: node -c config -p bob", "start it with: kith -c config -p bob"),
            ("node --port 8080, node - or -", "kith --port 8080, node - or -"),
            ("node node stop", "node kith stop"),
            ("this node is away; no other node - none - is there", ""),
            ("node peersistent, anode peers, my-node peers, bin/node peers", ""),
            ("the last word is node ", ""),
            ("node", ""),
            ("", ""),
        ] {
            let expected = if expected.is_empty() { text } else { expected };
            assert_eq!(renamed(text, KITH), expected);
            assert_eq!(renamed(text, NODE), text);
        }
    }

    #[test]
    fn commands_find_the_daemon_that_was_asked() {
        let flags = " -c config -p alice";
        for (text, expected) in [
            (
                "node peers lists everyone known",
                "node -c config -p alice peers lists everyone known",
            ),
            ("node stop, then node -c other", "node -c config -p alice stop, then node -c other"),
            ("this node is down; node init DIR begins one", ""),
            ("banned (there: node unban 3f2a91bc)", ""),
            ("There, node peers names the command", ""),
        ] {
            let expected = if expected.is_empty() { text } else { expected };
            assert_eq!(typed(text, NODE, flags), expected);
            // Flags are not inserted twice.
            assert_eq!(typed(expected, NODE, flags), expected);
        }
        assert_eq!(typed("node top", KITH, flags), "kith -c config -p alice top");
    }

    #[test]
    fn help_shows_the_name_that_was_called() {
        fn look(command: &clap::Command) {
            let own = [command.get_about(), command.get_long_about(), command.get_after_help()];
            let args =
                command.get_arguments().flat_map(|arg| [arg.get_help(), arg.get_long_help()]);
            for text in own.into_iter().chain(args).flatten().map(ToString::to_string) {
                assert_eq!(
                    renamed(&text, KITH),
                    text,
                    "in {}: leave out `node`",
                    command.get_name()
                );
            }
            command.get_subcommands().for_each(look);
        }
        look(&args::under(KITH));
    }
}
