//! The arguments of `members`, `remove`, `rename` and `invite`.

use clap::{Args, Subcommand};
use kith_text::amount;

pub const MEMBERS: &str = "\
Without a member list, whoever knows the network's secret belongs to the network. With one, only listed keys do,
invitations expire, and one command removes a lost device everywhere.

Examples:
  kith members enable
  kith members recovery-code
  kith members promote nas";

pub const REMOVE: &str = "\
The removal is permanent for that key, and revokes all open invitations. Files on the removed device are not erased.
Removing an admin needs the owner key: run this where the list was created, or add --recovery-code.

Examples:
  kith remove laptop
  kith remove web1 web2 web3 --keep-invitations
  kith remove desk --recovery-code --since '2d ago'";

pub const LEAVE: &str = "\
The removal is permanent, and your files stay. If no other device confirms it, kith keeps running to tell them, and the
exit status is 4. In a network without a member list, and in a script without --yes, kith only forgets the other devices
and stops. To pause instead, use kith down.";

pub const RENAME: &str = "\
Run this on an admin. Offers and forwards that use the old name keep working.

Example:
  kith rename raspberrypi garage";

pub const INVITE: &str = "\
With a member list, an invitation admits one device within 24 hours, and this device must be running when it is used.
Without a list, it contains the network's secret and never expires.

Examples:
  kith invite
  kith invite --uses 20 --for 7d
  kith invite --replace nas
  kith invite --replace laptop --recovery-code";

/// The arguments of `kith members`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct MembersArgs {
    /// The command; without one, list the devices
    #[command(subcommand)]
    pub command: Option<MembersCommand>,
    /// Also list removed devices
    #[arg(long)]
    pub all: bool,
    /// Print JSON
    #[arg(long, global = true)]
    pub json: bool,
}

/// Changes of the member list.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum MembersCommand {
    /// Create a member list of all known devices, with this device as its admin
    Enable,
    /// Enforce a list that an admin has created
    Accept {
        /// The id of the list, as shown on an admin's device
        list: String,
        /// Return to a list that this device has replaced
        #[arg(long)]
        force: bool,
    },
    /// Admit a device that has the network's secret
    Add {
        /// Its full device id
        id: String,
        /// Its name
        name: String,
    },
    /// Make a device an admin
    Promote(AdminArgs),
    /// Make an admin an ordinary member
    Demote(AdminArgs),
    /// Print the recovery code, which replaces lost admins
    RecoveryCode {
        /// Then delete the owner key from this device, without asking
        #[arg(long)]
        delete_key: bool,
    },
    /// Make this device an admin with the recovery code, read from standard input
    Recover,
    /// Start a new list with the same devices, after the owner key was stolen or lost
    Reset {
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// The arguments of `promote` and `demote`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct AdminArgs {
    /// The device's name or id
    pub who: String,
    /// Read the recovery code from standard input, because the owner key is not on this device
    #[arg(long)]
    pub recovery_code: bool,
}

/// The arguments of `kith remove`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct RemoveArgs {
    /// The name or id of each device
    #[arg(required = true)]
    pub who: Vec<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Read the recovery code from standard input, because the owner key is not on this device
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

/// The arguments of `kith leave`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Args)]
pub struct LeaveArgs {
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Read the recovery code from standard input; an admin without the owner key needs it
    #[arg(long)]
    pub recovery_code: bool,
}

/// The arguments of `kith rename`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
#[command(allow_missing_positional = true)]
pub struct RenameArgs {
    /// The device's name or id [default: this device]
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
    /// How many devices can join with it: a number, or unlimited [default: 1]
    #[arg(long, value_name = "N", value_parser = uses)]
    pub uses: Option<Limit<u32>>,
    /// How long it is valid: 30m, 7d, or forever [default: 24h]
    #[arg(long = "for", alias = "expires", value_name = "DURATION", value_parser = lifetime)]
    pub lifetime: Option<Limit<u64>>,
    /// The new device's name [default: the name in its settings, or its host name]
    #[arg(long)]
    pub name: Option<String>,
    /// The new device takes over the name, role, folders, offered ports and forwards of WHO, whose
    /// key is removed
    #[arg(long, value_name = "WHO")]
    pub replace: Option<String>,
    /// WHO stays a member while it hands over its folders [default if WHO is this device]
    #[arg(long, requires = "replace")]
    pub keep_old: bool,
    /// Read the recovery code from standard input, to replace an admin
    #[arg(long, requires = "replace")]
    pub recovery_code: bool,
    /// Replace an admin without the recovery code, by starting a new member list
    #[arg(long, requires = "replace", conflicts_with = "recovery_code")]
    pub new_list: bool,
    /// List the invitations created on this device
    #[arg(long, conflicts_with_all = ["uses", "lifetime", "name", "replace", "revoke", "qr"])]
    pub list: bool,
    /// Revoke the invitation with this id
    #[arg(long, value_name = "ID", conflicts_with_all = ["uses", "lifetime", "name", "replace", "qr"])]
    pub revoke: Option<String>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    /// Also print a QR code, on stderr
    #[arg(long, conflicts_with_all = ["json", "no_qr"])]
    pub qr: bool,
    /// Do not print a QR code, which is the default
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

/// The arguments of `join`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct JoinArgs {
    /// The invitation; - reads it from standard input [default: prompt, which keeps it out of the process list]
    #[arg(value_name = "INVITATION")]
    pub line: Vec<String>,
    /// Write the configuration without starting the daemon
    #[arg(long)]
    pub no_run: bool,
    /// Leave this device's current network
    #[arg(long)]
    pub replace: bool,
}
