//! The lists of commands in the help: the everyday ones, all of them, and those of `folder`.

use clap::Command;

use super::commands::{ALL, EVERYDAY};
use crate::cli::base::flags::Group;
use crate::cli::folders::commands::FOLDER;

const RUN_FLAGS: &str =
    "  [--period SECONDS] [--port PORT] [--connect ADDR] [--key FILE] [--cert FILE]";

const EXAMPLES: &str = "Examples: kith sync ~/notes desk; kith send report.pdf --to desk";

const PREDECESSORS: &str = "\
Other spellings:
  -S           Run a bootstrap node: the same as --port 8100
  ADDRESS...   The same as --connect; an IP address alone means port 8100
  PUSH, PULL   The same as push --plain and pull --plain";

/// The command line with a help that fits one screen.
pub fn everyday(command: Command) -> Command {
    let name = command.get_name();
    let template = format!(
        "{about}\nUsage: {name} [-c DIR] [-p PROFILE] [-s KEY=VALUE] COMMAND\n\
         Run a node in the foreground: {name} -c config -p alice\n{RUN_FLAGS}\n\n{commands}\
         {EXAMPLES}\n\n\
         One command: {name} COMMAND --help. All commands and options: {name} help --all\n{exits}\n",
        about = command.get_about().unwrap_or_default(),
        commands = list(&command, &EVERYDAY, false),
        exits = super::EXITS,
    );
    command
        .help_template(template)
        .mut_arg("control", |arg| arg.hide(true))
        .mut_arg("token", |arg| arg.hide(true))
        .mut_subcommand("folder", |folder| grouped(folder, &FOLDER, ""))
}

/// The command line with the help of `help --all`.
pub fn complete(command: Command) -> Command {
    grouped(command, &ALL, &format!("\n\n{PREDECESSORS}"))
}

fn grouped(command: Command, groups: &[Group], after_options: &str) -> Command {
    let commands = list(&command, groups, true);
    command.help_template(format!(
        "{{about}}\n\nUsage: {{usage}}\n\n{commands}\nOptions:\n{{options}}{after_options}{{after-help}}\n"
    ))
}

fn list(parent: &Command, groups: &[Group], with_aliases: bool) -> String {
    let mut text = String::new();
    for (heading, names) in groups {
        text += &format!("{heading}:\n");
        for command in names.split(' ').filter_map(|name| parent.find_subcommand(name)) {
            let about = command.get_about().unwrap_or_default();
            text += &format!("  {:11} {about}", command.get_name());
            for alias in command.get_visible_aliases().filter(|_| with_aliases) {
                text += &format!(" [alias: {alias}]");
            }
            text += "\n";
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::command;

    fn names(groups: &[Group]) -> Vec<&'static str> {
        let mut names = Vec::from_iter(groups.iter().flat_map(|(_, names)| names.split(' ')));
        names.sort_unstable();
        names
    }

    #[test]
    fn every_command_is_in_one_group() {
        let top = command();
        for (parent, groups) in
            [(&top, &ALL[..]), (top.find_subcommand("folder").unwrap(), &FOLDER)]
        {
            let shown = parent.get_subcommands().filter(|command| !command.is_hide_set());
            let mut shown = Vec::from_iter(shown.map(Command::get_name));
            shown.sort_unstable();
            assert_eq!(names(groups), shown);
        }
        assert!(names(&EVERYDAY).iter().all(|name| names(&ALL).contains(name)));
    }

    #[test]
    fn the_everyday_help_fits_one_screen() {
        let help = everyday(command()).render_long_help().to_string();
        assert!(help.lines().count() <= 36 && help.lines().all(|line| line.len() <= 80), "{help}");
    }
}
