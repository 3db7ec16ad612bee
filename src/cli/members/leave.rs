//! `kith leave`

use std::io::{self, IsTerminal};

use super::{last_admin, prompt};
use crate::api::members::{AskRemoveMember, Member, MemberRole, Members};
use crate::api::op;
use crate::api::requests::Rejoin;
use crate::cli::args::{Flags, LeaveArgs};
use crate::cli::client::Client;
use crate::cli::error::{CliError, Exit};
use crate::cli::table::sentence;
use crate::cli::terminal_style::print;
use crate::cli::{daemon, ssh};
use crate::text::program::{KITH, PROGRAM};
use crate::text::{escape, in_shell};

/// Removes this device from the member list, forgets the other devices, and stops the daemon.
///
/// A removal is permanent, and released versions made none. So a script gets one only with `--yes`.
pub fn leave(flags: &Flags, args: LeaveArgs) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    ssh::confirm_departure(flags, args.yes)?;
    let list = client.call(&op::list_members());
    let shared = list.as_ref().ok().filter(|list| others(list).next().is_some());
    let own = shared.and_then(Members::own);
    let outcome = match shared.zip(own) {
        Some((_, own)) if own.role == MemberRole::Removed => {
            Some("this device was already removed from the network, and kith is stopped".into())
        }
        Some((list, own)) if args.yes || io::stdin().is_terminal() => {
            Some(remove_self(&client, list, own, args)?)
        }
        _ => {
            last_admin::confirm_listed(list.as_ref(), args.yes)?;
            None
        }
    };
    let leaving = client.stop(&op::leave())?.body()?;
    let stopped = "forgot the other devices and stopped";
    print(&match (outcome, own) {
        (Some(outcome), _) => {
            format!(
                "{outcome}\nYour files stay here. To remove the service too: {KITH} uninstall\n"
            )
        }
        (None, Some(_)) => format!(
            "{stopped}\nThis device is still a member, and can rejoin at its next start. To remove it permanently, start it \
             and run: {KITH} leave --yes\n"
        ),
        (None, None) => format!("{stopped}\n{}\n", rejoin(leaving.rejoin.as_ref())),
    })
}

fn others(list: &Members) -> impl Iterator<Item = &Member> {
    list.members.iter().filter(|member| member.id != list.me && member.role != MemberRole::Removed)
}

/// Asks, removes this device, and returns what to report once the daemon has stopped.
fn remove_self(
    client: &Client,
    list: &Members,
    own: &Member,
    args: LeaveArgs,
) -> Result<String, CliError> {
    let name = escape(&own.name);
    let on_admin = format!("run on an admin: {PROGRAM} remove {}", escape(&in_shell(&own.name)));
    let ask = AskRemoveMember {
        who: own.id.0.to_string(),
        recovery_code: args.recovery_code.then(prompt::recovery_code).transpose()?,
        since_ms: None,
        keep_invitations: true,
        dry_run: false,
    };
    // A removed device gets no further connection over which it could tell the others.
    let check = || {
        let plan =
            client.call(&op::remove_member(&AskRemoveMember { dry_run: true, ..ask.clone() }))?;
        if plan.members.iter().any(|member| member.online) {
            return Ok(());
        }
        let why = "no other device is online, so none would learn of it".into();
        let remedy = format!("wait until one is online, or {on_admin}");
        Err(CliError::new(Exit::Failed, "cannot leave the network", why, &remedy))
    };
    check()?;
    last_admin::confirm_listed(Ok(list), true)?;
    let plan = format!(
        "This removes {name} from the network, permanently. Changes and messages that no other device has yet stay only here.\n"
    );
    prompt::confirm(args.yes, &plan, "Leave the network?")?;
    // The question may have been open for a long time.
    check()?;
    client.reply(&op::remove_member(&ask))?;
    Ok(format!(
        "{name} has left the network, and kith is stopped\nIf the other devices still list it, {on_admin}"
    ))
}

/// Whether a node that has left will be back in the network after its next start, and how to prevent that.
fn rejoin(rejoin: Option<&Rejoin>) -> String {
    let Some(Rejoin { dials, secret_origin }) = rejoin else {
        return "This device may rejoin at its next start. To prevent that, set network.secret to a new value.".into();
    };
    let mut lines = Vec::new();
    if dials.is_empty() {
        lines.push(
            "At its next start this device dials nobody, but it rejoins if another device dials it."
                .into(),
        );
    } else {
        lines.push(
            "This device will rejoin at its next start, because it finds the others through:"
                .into(),
        );
        for setting in dials {
            let origin = sentence(&setting.origin);
            lines.push(format!("  {} (from {origin})", escape(&setting.key)));
        }
        lines.push("Without these settings, it still rejoins if another device dials it.".into());
    }
    lines.push(match secret_origin {
        Some(origin) => format!(
            "It still has the network's secret. To prevent rejoining, set network.secret (from {}) to a new value.",
            sentence(origin)
        ),
        None => "The network has no secret. To prevent rejoining, set network.secret to a value of your own.".into(),
    });
    lines.join("\n")
}
