//! `kith leave`

use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

use kith_api::members::Rejoin;
use kith_api::members::{AskRemoveMember, Member, Members};
use kith_api::op;
use kith_api::shapes::{AskConnect, Peer};
use kith_members::ListRole;
use kith_mesh::peers::REFUSED_AS_REMOVED;
use kith_text::program::{KITH, PROGRAM};
use kith_text::{device_argument, escape, first_few};

use super::args::LeaveArgs;
use super::{last_admin, succession};
use crate::cli::base::client::{Client, poll};
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::terminal_style::{TerminalStyle, print, print_aside};
use crate::cli::base::words::sentence;
use crate::cli::base::{daemon, prompt};
use crate::cli::folders::last_copies::before_leaving;
use crate::cli::forwards::sessions;

/// How long to wait until another device shows that it knows of the removal.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(10);
/// Meanwhile, up to this many devices are dialled this often. A dial goes on when its wait has
/// ended.
const DIALS_MAX: usize = 8;
const DIAL_EVERY: Duration = Duration::from_secs(3);
const DIAL_AWAITED: Duration = Duration::from_secs(1);

/// Removes this device from the member list, forgets the other devices, and stops the daemon.
///
/// A removal is permanent, and released versions made none. So a script gets one only with `--yes`.
pub fn leave(flags: &Flags, args: LeaveArgs) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    sessions::confirm_departure(flags, |warning| {
        prompt::warn_unless_unattended(warning, args.yes)
    })?;
    let list = client.call(&op::list_members());
    let shared = list.as_ref().ok().filter(|list| has_others(list));
    let is_attended = TerminalStyle::of_stdout().is_for_people() && io::stdin().is_terminal();
    if is_attended && shared.is_none() && list.as_ref().is_ok_and(|list| list.own().is_some()) {
        print_aside(&format!(
            "warning: leaving ends the network, because this is its only device; {KITH} down only stops kith\n"
        ));
        if !args.yes && prompt::ask_unless_unattended("Leave the network?")? == Some(false) {
            return Err(prompt::unconfirmed());
        }
    }
    let own = shared.and_then(Members::own);
    if let Some((list, own)) = shared.zip(own)
        && (args.yes || is_attended)
        && (own.role == ListRole::Removed || remove_self(&client, list, own, args)?)
    {
        let other = await_confirmation(&client, own)?;
        client.stop(&op::leave())?;
        return print(&format!(
            "{} has left the network (confirmed by {}), and kith is stopped\n\
             Your files stay here. To remove the service too: {KITH} uninstall\n",
            escape(&own.name),
            escape(&other)
        ));
    }
    last_admin::confirm_listed(list.as_ref(), true)?;
    let leaving = client.stop(&op::leave())?.body()?;
    let outlook = match own.map(|own| own.role) {
        Some(ListRole::Removed) => "This device was already removed from the network.".into(),
        Some(_) => format!(
            "This device is still a member, and can rejoin at its next start. To remove it permanently, start it and run: \
             {KITH} leave --yes"
        ),
        None => rejoin(leaving.rejoin.as_ref()),
    };
    print(&format!("forgot the other devices and stopped\n{outlook}\n"))
}

fn has_others(list: &Members) -> bool {
    list.members.iter().any(|member| member.id != list.me && member.role != ListRole::Removed)
}

/// Returns false if nobody answers the question.
fn remove_self(
    client: &Client,
    list: &Members,
    own: &Member,
    args: LeaveArgs,
) -> Result<bool, CliError> {
    let ask = AskRemoveMember {
        who: own.id.0.to_string(),
        recovery_code: args.recovery_code.then(prompt::recovery_code).transpose()?,
        since_ms: None,
        keep_invitations: true,
        dry_run: true,
    };
    let stopping = client.call(&op::remove_member(&ask))?.need_new_code;
    if !stopping.is_empty() {
        print_aside(&format!(
            "warning: backups on {} stop until an admin makes a new recovery code with: {PROGRAM} folder rekey NAME\n",
            first_few(&Vec::from_iter(stopping.iter().map(|name| escape(name))))
        ));
    }
    match list.successor() {
        Some(successor) => print_aside(&succession::unfinished_handover(client, successor)?),
        None => last_admin::confirm_listed(Ok(list), true)?,
    }
    before_leaving(client);
    let plan = format!(
        "This removes {} from the network, permanently. Unsynced changes and unsent messages will not be sent.\n",
        escape(&own.name)
    );
    if !args.yes {
        print_aside(&plan);
        match prompt::ask_unless_unattended("Leave the network?")? {
            Some(true) => {}
            Some(false) => return Err(prompt::unconfirmed()),
            None => return Ok(false),
        }
    }
    if own.has_owner_key && own.role != ListRole::Admin && list.successor().is_some() {
        succession::surrender_key(client)?;
    }
    client.reply(&op::remove_member(&AskRemoveMember { dry_run: false, ..ask })).map(|_| true)
}

/// The name of a device that knows of the removal. It shows that by refusing this one.
fn await_confirmation(client: &Client, own: &Member) -> Result<String, CliError> {
    let knows = |peer: &Peer| peer.problem.as_deref() == Some(REFUSED_AS_REMOVED);
    let mut dialled = Instant::now();
    let found = poll(CONFIRM_TIMEOUT, || {
        let peers = client.call(&op::peers())?.peers;
        if let Some(peer) = peers.iter().find(|peer| knows(peer)) {
            return Ok(Some(name_or_address(peer)));
        }
        // The daemon's own next dial may be far off.
        if dialled.elapsed() < DIAL_EVERY {
            return Ok(None);
        }
        let mut dialable = peers.iter().filter(|peer| peer.addr.is_some()).take(DIALS_MAX);
        let refuser = dialable.find(|peer| refuses(client, peer)).map(name_or_address);
        dialled = Instant::now();
        Ok(refuser)
    })?;
    found.ok_or_else(|| {
        let why =
            "it is recorded here, and kith keeps running to tell the first device that it reaches";
        let remedy = format!(
            "run {KITH} leave again later, or on an admin: {PROGRAM} remove {}",
            device_argument(&own.name, own.id.0)
        );
        CliError::new(
            Exit::TimedOut,
            "no other device has confirmed the removal yet",
            why.into(),
            &remedy,
        )
    })
}

/// Dials a peer, and tells whether it refuses this device as removed. The refusal of a dial by
/// address shows only in the reply, not among the peers.
fn refuses(client: &Client, peer: &Peer) -> bool {
    let Some(addr) = peer.addr else { return false };
    let ask = AskConnect { addr: addr.to_string() };
    let reply = client.within(DIAL_AWAITED).reply(&op::connect(&ask));
    reply.is_err_and(|error| error.in_short().contains(REFUSED_AS_REMOVED))
}

fn name_or_address(peer: &Peer) -> String {
    let address = peer.addr.filter(|_| peer.label.is_empty());
    address.map_or_else(|| peer.label.clone(), |addr| addr.to_string())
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
