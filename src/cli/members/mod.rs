//! `kith members`, `kith remove` and `kith rename`.

pub mod args;
pub mod invite;
pub mod join;
pub mod last_admin;
pub mod leave;
pub mod remove;
pub mod succession;
mod table;

use kith_api::members::{AskAcceptList, AskAddMember, AskAdmin, AskRename, Members};
use kith_api::op;
use kith_api::operation::Request;
use kith_api::shapes::HexId;
use kith_store::unix_ms;
use kith_text::escape;
use kith_text::program::{KITH, PROGRAM};
use kith_text::typed::joined;

use self::args::{AdminArgs, MembersArgs, MembersCommand, RenameArgs};
use crate::cli::base::client::Client;
use crate::cli::base::error::CliError;
use crate::cli::base::flags::Flags;
use crate::cli::base::program_name::typed;
use crate::cli::base::terminal_style::{TerminalStyle, print, print_aside, print_for_good};
use crate::cli::base::{daemon, prompt};

pub fn members(flags: &Flags, args: &MembersArgs, style: TerminalStyle) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let set_admin =
        |op: fn(&AskAdmin) -> Request<Members>, who: Option<&String>, with_code: bool| {
            let recovery_code = with_code.then(prompt::recovery_code).transpose()?;
            client.reply(&op(&AskAdmin { who: who.cloned(), recovery_code }))
        };
    let answer = match &args.command {
        None => client.reply(&op::list_members())?,
        Some(MembersCommand::Enable) => client.reply(&op::enable_members())?,
        Some(MembersCommand::Accept { list, force }) => client
            .reply(&op::accept_members(&AskAcceptList { list: list.clone(), force: *force }))?,
        Some(MembersCommand::Add { id, name }) => {
            let id = joined(id).parse::<HexId>().map_err(|error| {
                CliError::usage(
                    "cannot add the device",
                    &error.to_string(),
                    &format!(
                        "use its full id, which {PROGRAM} status --json prints on that device"
                    ),
                )
            })?;
            client.reply(&op::add_member(&AskAddMember { id, name: name.clone() }))?
        }
        Some(MembersCommand::Promote(AdminArgs { who, recovery_code })) => {
            set_admin(op::promote_member, Some(who), *recovery_code)?
        }
        Some(MembersCommand::Demote(AdminArgs { who, recovery_code })) => {
            set_admin(op::demote_member, Some(who), *recovery_code)?
        }
        Some(MembersCommand::Recover) => set_admin(op::promote_member, None, true)?,
        Some(MembersCommand::RecoveryCode { delete_key }) => {
            return recovery_code(&client, *delete_key, args.json);
        }
        Some(MembersCommand::Reset { yes }) => {
            let plan = "This starts a new member list with a new recovery code, and this device as its only admin.\n\
                        Every other device must then accept it with one command. Folders are kept.\n";
            prompt::confirm(*yes, plan, "Reset the member list?")?;
            client.reply(&op::reset_members())?
        }
    };
    if args.json {
        return print(&answer.pretty()?);
    }
    let members = answer.body()?;
    let advice = match args.command {
        Some(MembersCommand::Enable | MembersCommand::Reset { .. }) => format!(
            "Next, store the network recovery code away from this device: {KITH} members recovery-code\n"
        ),
        _ => String::new(),
    };
    print(&(table::members(&members, args.all, unix_ms(), style) + &advice))
}

/// Prints the code, and deletes the key only after the code has reached its reader.
fn recovery_code(client: &Client, delete_key: bool, json: bool) -> Result<(), CliError> {
    let answer = client.reply(&op::recovery_code())?;
    let code = answer.body()?;
    print_for_good(&if json { answer.pretty()? } else { format!("{}\n", code.recovery_code) })?;
    print_aside(
        "Store this code in a password manager or on paper. Whoever has it controls the member list.\n\
         You need it to remove this device if it is lost.\n",
    );
    let question = "Delete the owner key from this device, so that a thief cannot use it?";
    if !delete_key && !prompt::agrees(question)? {
        print_aside(&format!(
            "The owner key stays on this device; {} members recovery-code --delete-key deletes it.\n",
            typed()
        ));
        return Ok(());
    }
    client.reply(&op::delete_owner_key(&code))?;
    print_aside("The owner key is deleted. This code is now its only copy.\n");
    Ok(())
}

pub fn rename(flags: &Flags, args: &RenameArgs) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    client
        .reply(&op::rename_member(&AskRename { who: args.who.clone(), name: args.name.clone() }))?;
    let who = args.who.as_deref().map_or_else(|| "this device".into(), escape);
    print(&format!("renamed {who} to {}\n", escape(args.name.trim())))
}
