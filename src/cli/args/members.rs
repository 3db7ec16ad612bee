//! The arguments of `members`, `remove`, `rename` and `invite`.

use clap::{Args, Subcommand};

use crate::text::amount;

pub const MEMBERS: &str = "\
Without a member list, whoever knows the network's secret belongs to the network. With one, only listed keys do,
invitations expire, and one command removes a lost machine everywhere.

Examples:
  kith members enable
  kith members recovery-code
  kith members promote nas";

pub const REMOVE: &str = "\
The removal is permanent for that key, and revokes all open invitations. Files on the removed machine are not erased.
Removing an admin needs the owner key: run this where the list was created, or add --recovery-code.

Examples:
  kith remove laptop
  kith remove desk --recovery-code --since '2d ago'";

pub const RENAME: &str = "\
Run this on an admin. Offers and forwards that use the old name keep working.

Example:
  kith rename raspberrypi garage";

pub const INVITE: &str = "\
With a member list, an invitation admits one machine within 24 hours, and this node must be running when it is used.
Without a list, it contains the network's secret and never expires.

Examples:
  kith invite
  kith invite --uses 20 --for 7d
  kith invite --replace nas";

/// The arguments of `kith members`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct MembersArgs {
    /// The command; without one, list the members
    #[command(subcommand)]
    pub verb: Option<MembersVerb>,
    /// Also list removed machines
    #[arg(long)]
    pub all: bool,
    /// Print JSON
    #[arg(long, global = true)]
    pub json: bool,
}

/// Changes of the member list.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum MembersVerb {
    /// Create a member list of all known nodes, with this node as its admin
    Enable,
    /// Enforce a list that an admin has created
    Accept {
        /// The id of the list, as shown on an admin's machine
        list: String,
        /// Return to a list that this node has replaced
        #[arg(long)]
        force: bool,
    },
    /// Admit a node that has the network's secret, such as one running an older version
    Add {
        /// Its full node id
        id: String,
        /// Its name
        name: String,
    },
    /// Make a member an admin
    Promote(AdminArgs),
    /// Make an admin an ordinary member
    Demote(AdminArgs),
    /// Print the recovery code, which replaces lost admins
    RecoveryCode {
        /// Then delete the owner key from this machine, without asking
        #[arg(long)]
        delete_key: bool,
    },
    /// Make this node an admin with the recovery code, read from standard input
    Recover,
    /// Start a new list with the same members, after the owner key was stolen or lost
    Reset {
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// The arguments of `promote` and `demote`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct AdminArgs {
    /// The member's name or id
    pub who: String,
    /// Read the recovery code from standard input, because the owner key is not on this machine
    #[arg(long)]
    pub recovery_code: bool,
}

/// The arguments of `kith remove`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct RemoveArgs {
    /// The member's name or id
    pub who: String,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Read the recovery code from standard input, because the owner key is not on this machine
    #[arg(long)]
    pub recovery_code: bool,
    /// Undo what a lost admin has changed since this time, such as '2d ago' or 2026-05-01
    #[arg(long, value_name = "TIME")]
    pub since: Option<String>,
    /// Leave open invitations valid
    #[arg(long)]
    pub keep_invitations: bool,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// The arguments of `kith rename`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
#[command(allow_missing_positional = true)]
pub struct RenameArgs {
    /// The member's name or id [default: this node]
    pub who: Option<String>,
    /// The new name
    pub name: String,
}

/// A limit that may be lifted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit<T> {
    /// At most this much.
    At(T),
    /// No limit.
    None,
}

impl<T> Limit<T> {
    /// The limit, unless it is lifted.
    pub fn value(self) -> Option<T> {
        match self {
            Limit::At(value) => Some(value),
            Limit::None => None,
        }
    }
}

/// The arguments of `kith invite`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct InviteArgs {
    /// How many machines can join with it: a number, or unlimited [default: 1]
    #[arg(long, value_name = "N", value_parser = uses)]
    pub uses: Option<Limit<u32>>,
    /// How long it is valid: 30m, 7d, or forever [default: 24h]
    #[arg(long = "for", value_name = "DURATION", value_parser = lifetime)]
    pub lifetime: Option<Limit<u64>>,
    /// The new machine's name [default: its label or host name]
    #[arg(long)]
    pub name: Option<String>,
    /// The new machine takes over the name, offers and forwards of this one, whose key is removed
    #[arg(long, value_name = "WHO")]
    pub replace: Option<String>,
    /// List the invitations created on this node
    #[arg(long, conflicts_with_all = ["uses", "lifetime", "name", "replace", "revoke", "qr"])]
    pub list: bool,
    /// Revoke the invitation with this id
    #[arg(long, value_name = "ID", conflicts_with_all = ["uses", "lifetime", "name", "replace", "qr"])]
    pub revoke: Option<String>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    /// Print a QR code on stderr, even if it is not a terminal
    #[arg(long, conflicts_with_all = ["json", "no_qr"])]
    pub qr: bool,
    /// Do not print a QR code
    #[arg(long)]
    pub no_qr: bool,
}

fn uses(text: &str) -> Result<Limit<u32>, String> {
    match text.trim() {
        "unlimited" => Ok(Limit::None),
        number => {
            let number = number.parse().ok().filter(|uses| *uses > 0);
            number.map(Limit::At).ok_or_else(|| "expected a positive number, or unlimited".into())
        }
    }
}

fn lifetime(text: &str) -> Result<Limit<u64>, String> {
    if text.trim() == "forever" {
        return Ok(Limit::None);
    }
    let seconds =
        amount::seconds(text).map_err(|error| format!("{error}; write 30m, 7d or forever"))?;
    if seconds < 1.0 {
        return Err("must be at least 1s".into());
    }
    Ok(Limit::At(seconds as u64))
}
