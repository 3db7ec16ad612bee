//! `completions` and `man`, generated from the definition of the command line.

use clap::{Arg, Command};
use clap_complete::Shell;
use clap_mangen::Man;
use clap_mangen::roff::{Inline, Roff, bold, italic, roman};

use super::command;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::program_name::called;
use crate::cli::base::terminal_style::print;

/// The date of the texts in this file.
const WRITTEN: &str = "2026-11-26";

/// The two synopses, without the program's name: to run a daemon, and to use a running daemon.
const SYNOPSIS: [&str; 2] = [
    " [-c DIR] [-p NAME] [-s KEY=VALUE]... [--port PORT] [--connect ADDR]...",
    " [-c DIR] [-p NAME] COMMAND...",
];

/// A section of the manual: its heading, and pairs of term and explanation.
type Section = (&'static str, &'static [(&'static str, &'static str)]);

/// Sections that cannot be generated from the flags.
const SECTIONS: [Section; 4] = [
    (
        "CONFIGURATION",
        &[
            (
                "kith config --origin",
                "Prints every effective setting and its source. Later sources override earlier ones: the \
                 built-in defaults, DIR/network/default.toml, DIR/network/PROFILE.toml, the environment, \
                 flags, -s.",
            ),
            (
                "kith check",
                "Lists all errors in the configuration. kith init DIR creates a profile; kith reload makes a \
                 running daemon reload its configuration.",
            ),
        ],
    ),
    (
        "FILES",
        &[
            ("DIR/network/default.toml", "Configuration shared by all profiles, with -c DIR."),
            ("DIR/network/PROFILE.toml", "Configuration of one profile, with -p PROFILE."),
            (
                "$XDG_CONFIG_HOME/kith/",
                "Your user configuration, used with -p PROFILE and without -c if it exists; by default \
                 ~/.config/kith. Relative paths in it start at your home directory.",
            ),
            (
                "profiles/PROFILE/, $XDG_DATA_HOME/kith/PROFILE/",
                "The state directory: next to DIR with -c DIR, regardless of the working directory; by \
                 default ~/.local/share/kith/PROFILE with only -p. It holds identity.key (the node's private \
                 key: back it up and keep it secret), known devices, messages, control.addr and control.token \
                 (used by commands), peers.json and peers.d2. state.dir overrides the location. Without \
                 -c and -p, no state is stored.",
            ),
            ("/etc/kith/, /var/lib/kith/", "Configuration and state of the system service."),
        ],
    ),
    (
        "ENVIRONMENT",
        &[
            (
                "KITH__NETWORK__PERIOD",
                "Overrides a setting, here network.period. Write two underscores for each dot.",
            ),
            ("KITH_CONTROL, KITH_TOKEN", "The control API address and token of the daemon to use."),
            (
                "KITH_SERVICE",
                "If 1, a daemon without a terminal counts as a service for network.quiet.",
            ),
            ("KITH_STATE", "The state directory of the daemon to use."),
            ("RUST_LOG", "Log level on standard error: off, error, warn, info, debug or trace."),
            ("NO_COLOR", "Disables colored output."),
            (
                "NOTIFY_SOCKET, WATCHDOG_USEC",
                "Set by systemd for readiness and watchdog notifications.",
            ),
        ],
    ),
    (
        "EXIT STATUS",
        &[
            ("0", "Success."),
            ("1", "Failure."),
            ("2", "Invalid command line or configuration."),
            ("3", "kith is not running."),
            ("4", "Timeout; the operation may continue in the background."),
            ("70", "Internal error."),
            ("130", "Interrupted."),
        ],
    ),
];

/// Commands with their explanations.
const EXAMPLES: [(&str, &str); 5] = [
    ("kith --period 5 --port 8080", "Run a temporary node that stores no state."),
    ("kith --connect 192.0.2.7:8080", "Join its network from another device."),
    (
        "kith init my-net -p alice",
        "Create a profile; kith -c my-net -p alice runs it with persistent state.",
    ),
    ("kith -c my-net -p alice devices --watch", "Watch the other devices."),
    (
        "kith share film.mkv",
        "Print a ticket; kith get TICKET downloads the file on any device of the network.",
    ),
];

pub fn completions(shell: Shell) -> Result<(), CliError> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut command(), called(), &mut script);
    print(&String::from_utf8_lossy(&script))
}

pub fn man() -> Result<(), CliError> {
    let page = page(command()).map_err(|error| {
        CliError::new(Exit::Internal, "cannot generate the man page", error.to_string(), "")
    })?;
    print(&page)
}

/// The manual page in roff format.
fn page(mut command: Command) -> std::io::Result<String> {
    command = command.disable_help_subcommand(true);
    command.build();
    let name = called();
    let version = format!("kith {}", env!("CARGO_PKG_VERSION"));
    let mut roff = Roff::new();
    roff.control("TH", [name.to_uppercase().as_str(), "1", WRITTEN, &version, "kith"]);
    let mut out = Vec::new();
    roff.to_writer(&mut out)?;
    let whole = Man::new(command.clone());
    whole.render_name_section(&mut out)?;
    let mut roff = Roff::new();
    roff.control("SH", ["SYNOPSIS"]);
    for (at, rest) in SYNOPSIS.into_iter().enumerate() {
        if at > 0 {
            roff.control("br", []);
        }
        roff.text([bold(name), roman(rest)]);
    }
    roff.to_writer(&mut out)?;
    whole.render_description_section(&mut out)?;
    whole.render_options_section(&mut out)?;
    let mut roff = Roff::new();
    roff.control("SH", ["COMMANDS"]);
    for verb in command.get_subcommands() {
        describe(&mut roff, verb);
    }
    for (heading, terms) in SECTIONS {
        roff.control("SH", [heading]);
        for (term, text) in terms {
            explain(&mut roff, [bold(*term)], text);
        }
    }
    roff.control("SH", ["EXAMPLES"]);
    for (line, why) in EXAMPLES {
        explain(&mut roff, [bold(line)], why);
    }
    roff.to_writer(&mut out)?;
    Ok(String::from_utf8_lossy(&out).into_owned())
}

/// Describes a command: usage, purpose and its own flags. Global flags are in the section of options.
fn describe(roff: &mut Roff, verb: &Command) {
    let usage = verb.clone().render_usage().to_string();
    let usage = usage.lines().next().unwrap_or_default().replace(" [OPTIONS]", "");
    let usage = usage.trim_start_matches("Usage: ");
    let behind_name = usage.split_once(' ').map_or(usage, |(_, behind)| behind);
    roff.control("SS", [behind_name.replace('-', r"\-").as_str()]);
    if let Some(about) = verb.get_long_about().or(verb.get_about()) {
        roff.text([roman(about.to_string())]);
    }
    let own = verb.get_arguments().filter(|arg| !arg.is_global_set() && !arg.is_hide_set());
    for arg in own.filter(|arg| arg.get_id() != "help") {
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let values: Vec<String> =
            arg.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect();
        let takes = arg.get_action().takes_values() && !values.is_empty();
        let values = if takes { format!("{help}: {}", values.join(", ")) } else { help };
        explain(roff, name(arg), &values);
    }
    if let Some(more) = verb.get_after_help() {
        roff.control("PP", []);
        for line in more.to_string().lines() {
            match line.trim_start() {
                "" => roff.control("PP", []),
                indented if indented != line => roff.control("br", []).text([bold(indented)]),
                line => roff.text([roman(line)]),
            };
        }
    }
    for one in verb.get_subcommands() {
        describe(roff, one);
    }
}

/// `-f, --format FORMAT`
fn name(arg: &Arg) -> Vec<Inline> {
    let flags = arg.get_short().map(|short| format!("-{short}")).into_iter();
    let flags: Vec<String> = flags.chain(arg.get_long().map(|long| format!("--{long}"))).collect();
    let mut name = vec![bold(flags.join(", "))];
    if arg.get_action().takes_values() {
        let values = arg.get_value_names().unwrap_or_default().join(" ");
        name.extend([roman(if flags.is_empty() { "" } else { " " }), italic(values)]);
    }
    name
}

fn explain(roff: &mut Roff, term: impl Into<Vec<Inline>>, text: &str) {
    roff.control("TP", []).text(term).text([roman(text)]);
}

pub const COMPLETIONS: &str = "\
Example, for the current shell only:
  source <(kith completions bash)";

#[cfg(test)]
mod tests {
    use clap::ValueEnum;

    use super::*;

    /// All commands, including nested ones.
    fn verbs() -> Vec<String> {
        let below = |verb: &Command| {
            let name = verb.get_name().to_owned();
            let below: Vec<String> =
                verb.get_subcommands().map(|one| format!("{name} {}", one.get_name())).collect();
            [vec![name], below].concat()
        };
        command().get_subcommands().flat_map(below).collect()
    }

    #[test]
    fn every_verb_is_on_the_page_and_is_completed() {
        // In roff, a hyphen in a command is written with a backslash.
        let page = page(command()).unwrap().replace("\\-", "-");
        for verb in verbs() {
            let heading = |line: &str| {
                let line = line.strip_prefix(".SS ").map(|line| line.trim_matches('"'));
                line.is_some_and(|line| line == verb || line.starts_with(&format!("{verb} ")))
            };
            assert!(page.lines().any(heading), "{verb} has no place on the page");
        }
        for shell in Shell::value_variants() {
            let mut script = Vec::new();
            clap_complete::generate(*shell, &mut command(), "node", &mut script);
            let script = String::from_utf8(script).unwrap();
            for verb in verbs() {
                let last = verb.split(' ').next_back().unwrap();
                assert!(script.contains(last), "{verb} is not completed by {shell}");
            }
        }
    }
}
