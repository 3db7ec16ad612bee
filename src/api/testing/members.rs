//! The fake's answers about the member list.

use crate::members::invitation::Issued;
use crate::members::{Command, Outcome, OwnerKey, Removal};

pub fn recovery_code() -> String {
    OwnerKey::from_seed([7; 32]).code()
}

/// What the fake answers to a command.
pub fn outcome(command: Command) -> Outcome {
    match command {
        Command::Remove { .. } => {
            Outcome::Removed(Removal { name: "bob".into(), revoked: 1, ..Removal::default() })
        }
        Command::Invite { token, terms } => Outcome::Invited(Issued {
            succession: Default::default(),
            token,
            terms,
            created_ms: 5,
            used_by: Vec::new(),
            revoked: false,
            fresh: true,
            expired: false,
        }),
        Command::ExportKey => Outcome::Key(OwnerKey::from_seed([7; 32])),
        _ => Outcome::Done,
    }
}
