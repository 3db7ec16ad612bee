//! The arguments of `events` and `hooks`.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use kith_actors::hooks::EventKind;
use kith_base::text::variant_name;
use strum::VariantArray;

/// Arguments of `events`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct EventsArgs {
    /// Print only events of these types [default: all]
    #[arg(value_name = "EVENT", value_parser = event_kind())]
    pub events: Vec<EventKind>,
    /// Exit after this many events
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub count: Option<u64>,
    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,
}

/// Arguments of `hooks`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct HooksArgs {
    /// What to do; without it, the hooks are listed.
    #[command(subcommand)]
    pub action: Option<HooksAction>,
    /// Print JSON
    #[arg(long, global = true)]
    pub json: bool,
}

/// The subcommands of `hooks`.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum HooksAction {
    /// Run the configured hooks with a sample event, and show their output
    Test {
        /// Run only the hooks for this event [default: each hook with its first event]
        #[arg(value_name = "EVENT", value_parser = event_kind())]
        event: Option<EventKind>,
        /// Run only the hook with this name; required for hooks on query or broadcast
        #[arg(long)]
        name: Option<String>,
    },
}

impl HooksArgs {
    /// The event and the name that select the hooks, if they are to be tested.
    pub fn test(&self) -> Option<(Option<EventKind>, Option<String>)> {
        self.action.clone().map(|HooksAction::Test { event, name }| (event, name))
    }
}

fn event_kind() -> impl TypedValueParser<Value = EventKind> {
    let names = PossibleValuesParser::new(EventKind::VARIANTS.iter().map(variant_name));
    names.try_map(|name| EventKind::named(&name).ok_or("unknown event"))
}
