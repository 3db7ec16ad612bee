//! Tests of the routes of the member list.

use crate::members::invitation::Issued;
use crate::members::{Command, Outcome, OwnerKey, Removal};

/// What the fake answers to a command.
pub fn outcome(command: Command) -> Outcome {
    match command {
        Command::Remove { .. } => {
            Outcome::Removed(Removal { name: "bob".into(), revoked: 1, ..Removal::default() })
        }
        Command::Invite { token, terms } => Outcome::Invited(Issued {
            token,
            terms,
            created_ms: 5,
            used_by: Vec::new(),
            revoked: false,
            fresh: true,
        }),
        Command::ExportKey => Outcome::Key(OwnerKey::from_seed([7; 32])),
        _ => Outcome::Done,
    }
}
