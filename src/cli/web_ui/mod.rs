//! The command `open`.

pub mod args;

use std::io::Write;
use std::time::Duration;

use kith_api::op;
use kith_api::remote_ui::{AskRemoteUi, LINK_TIMEOUT, WebUiGrant, WebUiGrantChanged, WebUiGrants};
use kith_mesh::NodeId;
use kith_os::net::hints;
use kith_text::program::{KITH, PROGRAM};
use kith_text::{device_argument, escape};

use self::args::OpenArgs;
use crate::cli::base::client::{Client, parse};
use crate::cli::base::daemon;
use crate::cli::base::error::CliError;
use crate::cli::base::flags::Flags;
use crate::cli::base::output::{once, print_note};
use crate::cli::base::recipients::rejoined;

/// Prints a sign-in link, or manages which nodes may get one. Starting a browser with the link would show its key in
/// the list of processes.
pub fn open(flags: &Flags, args: &OpenArgs) -> Result<(), CliError> {
    let daemon = daemon::find(flags)?;
    let control = daemon.addr;
    let client = Client::to(daemon);
    for who in &rejoined(&client, &args.grant) {
        let answer = client.reply(&op::grant_web_ui(&AskRemoteUi { who: who.clone() }));
        once(answer, args.json, |changed| Ok(granted(&changed, client.call(&op::status())?.id.0)))?;
    }
    for who in &rejoined(&client, &args.revoke) {
        let answer = client.reply(&op::revoke_web_ui(&AskRemoteUi { who: who.clone() }));
        once(answer, args.json, |changed| {
            Ok(format!("revoked the web UI access of {}\n", describe(&changed.grant)))
        })?;
    }
    if !args.grant.is_empty() || !args.revoke.is_empty() {
        return Ok(());
    }
    if args.grants {
        return once(client.reply(&op::web_grants()), args.json, |all| Ok(list(&all)));
    }
    let mut answer = match &args.who {
        Some(who) => {
            let timeout = LINK_TIMEOUT + Duration::from_secs(10);
            client.within(timeout).reply(&op::remote_link(&AskRemoteUi { who: who.clone() }))?
        }
        None => client.reply(&op::session_link())?,
    };
    if let Some(port) = args.local_port {
        let mut json: serde_json::Value = parse(&answer.text)?;
        json["url"] = with_port(&answer.body()?.url, port).into();
        answer.text = json.to_string();
        if !args.json {
            let ssh = format!("ssh -N -L {port}:{control} THIS_MACHINE");
            writeln!(std::io::stderr(), "on the device with the browser, run: {ssh}")
                .map_err(|error| CliError::output(&error))?;
        }
    }
    if let Some(hint) = hints::LOCALHOST_SUBDOMAIN
        && !args.json
        && answer.body()?.url.contains(".localhost:")
    {
        print_note(hint);
    }
    once(Ok(answer), args.json, |link| Ok(format!("{}\n", link.url)))
}

/// The link as a browser at the other end of an ssh tunnel needs it.
fn with_port(url: &str, port: u16) -> String {
    let (origin, key) = url.split_once("/#").unwrap_or((url, ""));
    let host = origin.rsplit_once(':').map(|(host, _)| host);
    let host = host.filter(|host| host.ends_with(".localhost")).unwrap_or("http://127.0.0.1");
    format!("{host}:{port}/#{key}")
}

fn describe(grant: &WebUiGrant) -> String {
    format!("{} ({})", escape(&grant.name), grant.id.0.short())
}

fn granted(changed: &WebUiGrantChanged, me: NodeId) -> String {
    let until = if changed.saved { "" } else { " until kith stops (no state directory)" };
    format!(
        "{} may now open this device's web UI, with full control{until}\non {}, run: {PROGRAM} open {}\n",
        describe(&changed.grant),
        escape(&changed.grant.name),
        device_argument(&changed.node, me),
    )
}

fn list(all: &WebUiGrants) -> String {
    if all.grants.is_empty() {
        return format!(
            "no other device may open this web UI; allow one with: {KITH} open --grant WHO\n"
        );
    }
    all.grants.iter().map(|grant| describe(grant) + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_for_an_ssh_tunnel_keeps_its_key_and_the_name_of_a_remote_node() {
        for (url, expected) in [
            ("http://127.0.0.1:7777/#key", "http://127.0.0.1:9000/#key"),
            ("http://[::1]:7777/#key", "http://127.0.0.1:9000/#key"),
            ("http://nas-abc.localhost:7777/#key", "http://nas-abc.localhost:9000/#key"),
        ] {
            assert_eq!(with_port(url, 9000), expected);
        }
    }
}
