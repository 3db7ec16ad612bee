//! `node invite`: prints a line that lets another machine join, also as a QR code.

use std::net::SocketAddr;
use std::time::Duration;

use kith_api::invitation::Invitation;
use kith_api::members::{AskInvitation, AskRevoke, IssuedInvitation};
use kith_api::op;
use kith_members::invitation::MemberInvitation;
use kith_mesh::ip_scope::is_public;
use kith_mesh::peers::DiscoveryState;
use kith_store::unix_ms;
use kith_text::program::{KITH, PROGRAM};
use kith_text::{escape, quantity};

use super::args::{InviteArgs, Limit};
use super::{succession, table};
use crate::cli::base::client::{Client, Reply};
use crate::cli::base::error::CliError;
use crate::cli::base::flags::Flags;
use crate::cli::base::qr_code::picture;
use crate::cli::base::terminal_style::{TerminalStyle, print, print_aside};
use crate::cli::base::{daemon, prompt};
use crate::cli::folders::last_copies::before_removal;
use crate::cli::settings::args::ConfigCommand;
use crate::cli::settings::config;

/// Timeout of the request; longer than the daemon waits for the router.
const TIMEOUT: Duration = Duration::from_secs(20);
const OFFER: &str = "\
None of your devices can be reached from the internet. With global discovery, they still find each
other from anywhere. It stores encrypted addresses in the BitTorrent DHT, whose nodes are strangers
and see your IP address. Turn it on for all your devices?";

/// Prints the line to stdout and the explanation to stderr, so that a pipe only gets the line.
pub fn invite(flags: &Flags, args: &InviteArgs, style: TerminalStyle) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    if args.list || args.revoke.is_some() {
        return manage(&client, args, style);
    }
    let before = args.replace.as_ref().map(|_| client.call(&op::list_members())).transpose()?;
    let reply = request(&client, args)?;
    if args.json {
        return print(&reply.pretty()?);
    }
    let mut invitation = reply.body()?;
    if style.is_for_people() && reach_warning(&invitation).is_some() {
        offer_global_discovery(flags, &client, &mut invitation)?;
    }
    let mut beside = String::new();
    if args.qr {
        beside += &picture(&invitation.line, style.color, None);
    }
    beside += &about(&invitation);
    if let Some((before, replacement)) = before.zip(invitation.replacement) {
        let after = client.call(&op::list_members())?;
        let old = invitation.terms.as_ref().and_then(|terms| terms.replaces.as_deref());
        if !replacement.keeps_old {
            let replaced = before.members.iter().filter(|one| Some(one.name.as_str()) == old);
            before_removal(&client, &Vec::from_iter(replaced.map(|one| one.id)));
        }
        beside += &succession::outlook(old.unwrap_or_default(), replacement, &before, &after);
    }
    if style.is_for_people() {
        print_aside(&format!("On the other device, run the command below.\n{beside}\n"));
        return print(&format!("{PROGRAM} up {}\n", invitation.line));
    }
    print_aside(&format!(
        "On the other device, run {PROGRAM} up followed by the invitation below.\n{beside}"
    ));
    print(&format!("{}\n", invitation.line))
}

/// Turns global discovery on if the user agrees, and makes the invitation carry it.
fn offer_global_discovery(
    flags: &Flags,
    client: &Client,
    invitation: &mut Invitation,
) -> Result<(), CliError> {
    // Without a member list, an invitation cannot carry it.
    let Ok(line) = invitation.line.parse::<MemberInvitation>() else { return Ok(()) };
    let is_open = client.call(&op::status())?.global_discovery == DiscoveryState::Off;
    if !is_open || !invitation.reachable || prompt::ask_unless_unattended(OFFER)? != Some(true) {
        return Ok(());
    }
    let verb = ConfigCommand::Set { key: "global_discovery".into(), value: "true".into() };
    config::config(flags, &verb)?;
    invitation.line = MemberInvitation { global_discovery: true, ..line }.to_string();
    invitation.global_discovery = true;
    Ok(())
}

/// `--list` and `--revoke`
fn manage(client: &Client, args: &InviteArgs, style: TerminalStyle) -> Result<(), CliError> {
    let reply = match &args.revoke {
        Some(id) => client.reply(&op::revoke_invitation(&AskRevoke { id: id.clone() }))?,
        None => client.reply(&op::list_invitations())?,
    };
    print(&match args.revoke {
        _ if args.json => reply.pretty()?,
        Some(_) => "revoked the invitation; devices that have joined with it stay members\n".into(),
        None => table::invitations(&reply.body()?, unix_ms(), style),
    })
}

/// Requests an invitation, for which the daemon asks the router to forward a port.
fn request(client: &Client, args: &InviteArgs) -> Result<Reply<Invitation>, CliError> {
    let terms = AskInvitation {
        uses: args.uses.and_then(Limit::value),
        unlimited: args.uses == Some(Limit::None),
        lifetime_s: args.lifetime.and_then(Limit::value),
        forever: args.lifetime == Some(Limit::None),
        name: args.name.clone(),
        replace: args.replace.clone(),
        keep_old: args.keep_old,
        recovery_code: args.recovery_code.then(prompt::recovery_code).transpose()?,
        new_list: args.new_list,
    };
    client.within(TIMEOUT).reply(&op::invite(&terms))
}

/// Warns if machines in other networks probably cannot use the line.
fn reach_warning(invitation: &Invitation) -> Option<String> {
    let problem =
        invitation.router.as_ref().and_then(|router| Some((router.addr, router.why.as_ref()?)));
    let needs_no_router = |addr: &String| match addr.parse::<SocketAddr>() {
        Ok(addr) => addr.is_ipv4() && is_public(addr.ip()),
        Err(_) => true,
    };
    if invitation.global_discovery {
        return None;
    }
    if invitation.private_only {
        return Some(format!(
            "It only has private addresses ({}): it works in this local network or VPN, and on a server with a public \
             address. For other places, turn on global_discovery, or see {KITH} doctor.\n",
            escape(&invitation.addrs.join(", "))
        ));
    }
    let (router, why) = problem.filter(|_| !invitation.addrs.iter().any(needs_no_router))?;
    let mut text = format!(
        "Warning: the only public addresses in this invitation are IPv6, which home routers often block.\n\
         The router {router} forwards no port: {}.\n",
        escape(why).trim_end_matches('.')
    );
    text += "A device with a public address can still join: it prints a command to run here. For others, enable UPnP or \
             PCP on the router, or forward the port and set network.controller.listen.advertise.\n";
    Some(text)
}

/// Explains the limits of an invitation to a network with a member list.
fn limits(terms: &IssuedInvitation) -> String {
    let machines = terms
        .uses
        .map_or_else(|| "any number of devices".into(), |uses| quantity(uses.into(), "device"));
    let expires = table::validity(terms, terms.created_ms);
    format!(
        "It admits {machines} (expires: {expires}), so send it privately. This device must be running when it is used.\n\
         To revoke it: {KITH} invite --revoke {}\n",
        terms.id
    )
}

/// Explains the invitation.
fn about(invitation: &Invitation) -> String {
    let mut text = String::new();
    let limits = invitation.terms.as_ref().map(limits);
    text += match invitation.has_secret {
        _ if limits.is_some() => limits.as_deref().unwrap_or_default(),
        true => "Anyone who has it can join your network, so send it privately.\n",
        false => {
            "This network has no secret: anyone who can reach it can join, even without an invitation.\n\
             To close it, set the same network.secret on each device and restart kith there.\n"
        }
    };
    if !invitation.reachable {
        text += &format!(
            "It works on this device only: others cannot dial {}. The settings network.controller.listen.addr and \
             advertise set the addresses at which others reach it.\n",
            escape(&invitation.addrs.join(", "))
        );
    } else if let Some(warning) = reach_warning(invitation) {
        text += &warning;
    } else if invitation.global_discovery {
        text += "It works from anywhere, and turns global discovery on for the new device.\n";
    }
    if invitation.known_only {
        text += &format!(
            "This device accepts only known nodes: also add the new node's id here, to network.allow or with \
             {KITH} pin ID.\n"
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::base::qr_code::BLACK_ON_WHITE;

    fn invitation() -> Invitation {
        Invitation {
            replacement: None,
            line: "kithjoin1abc".into(),
            network: "kith".into(),
            has_secret: true,
            addrs: vec!["127.0.0.1:8100".into()],
            reachable: true,
            known_only: false,
            terms: None,
            private_only: false,
            global_discovery: false,
            router: None,
        }
    }

    #[test]
    fn it_is_said_who_can_join() {
        insta::assert_snapshot!(about(&invitation()), @"Anyone who has it can join your network, so send it privately.");
        let open =
            Invitation { has_secret: false, reachable: false, known_only: true, ..invitation() };
        insta::assert_snapshot!(about(&open), @"
        This network has no secret: anyone who can reach it can join, even without an invitation.
        To close it, set the same network.secret on each device and restart kith there.
        It works on this device only: others cannot dial 127.0.0.1:8100. The settings network.controller.listen.addr and advertise set the addresses at which others reach it.
        This device accepts only known nodes: also add the new node's id here, to network.allow or with kith pin ID.
        ");
    }

    #[test]
    fn an_invitation_that_other_homes_cannot_use_comes_with_a_warning() {
        use kith_mesh::peers::{PortError, RouterPort};

        let silent = RouterPort { router: [192, 168, 1, 1].into(), result: Err(PortError::Silent) };
        let with = |addr: &str, private_only| Invitation {
            addrs: vec![addr.into()],
            private_only,
            router: Some((&silent).into()),
            ..invitation()
        };
        let private = about(&with("192.168.1.5:8100", true));
        assert!(private.contains("only has private addresses (192.168.1.5:8100)"), "{private}");
        assert!(!private.contains("Warning") && !private.contains("router"), "{private}");
        let ipv6 = about(&with("[2001:db8::5]:8100", false));
        assert!(ipv6.contains("are IPv6") && ipv6.contains("The router 192.168.1.1 forwards no"));
        for public in ["203.0.113.7:8100", "home.example:8100"] {
            assert_eq!(reach_warning(&with(public, false)), None);
        }
    }

    #[test]
    fn the_code_is_drawn_where_it_has_room() {
        let line = "kithjoin1abcdefghijklmnopqrstuvwxyz";
        let plain = picture(line, false, None);
        let widths: Vec<usize> = plain.lines().map(|row| row.chars().count()).collect();
        assert_eq!(widths, vec![widths[0]; widths.len()]);
        assert!(widths[0] == 33 && widths.len() == 17, "{widths:?}");
        // The code needs a light border.
        assert!(plain.starts_with('█'), "{plain}");
        assert!(picture(line, true, Some((33, 20))).starts_with(BLACK_ON_WHITE));
        assert!(picture(line, false, Some((32, 20))).contains("33 columns"));
        assert!(picture(&line.repeat(200), false, None).contains("too long"));
    }
}
