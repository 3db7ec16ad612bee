//! The flags of `folder set` that come from the table of switches.

use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, value_parser};
use kith_api::folders::{SWITCHES, SwitchChanges};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SwitchFlags(pub SwitchChanges);

impl Args for SwitchFlags {
    fn augment_args(command: Command) -> Command {
        command.args(SWITCHES.iter().map(|switch| {
            // clap takes only static names.
            let flag = Arg::new(switch.name).long(&*switch.flag().leak()).help(switch.about);
            flag.value_name("BOOL").value_parser(value_parser!(bool))
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        SwitchFlags::augment_args(command)
    }
}

impl FromArgMatches for SwitchFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<SwitchFlags, clap::Error> {
        let mut flags = SwitchFlags::default();
        flags.update_from_arg_matches(matches).map(|()| flags)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        for switch in SWITCHES {
            *(switch.change)(&mut self.0) = matches.get_one(switch.name).copied();
        }
        Ok(())
    }
}
