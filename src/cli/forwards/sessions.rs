//! Warns before a command ends the ssh connection over which it was typed.

use std::net::IpAddr;
use std::time::Duration;

use kith_api::op;
use kith_api::shapes::Forwards;
use kith_store::departure::DEPARTURE_FILE;
use kith_text::program::KITH;

use crate::cli::base::client::{Client, poll};
use crate::cli::base::error::CliError;
use crate::cli::base::flags::Flags;
use crate::cli::base::output::print_note;
use crate::cli::base::{daemon, prompt};

pub const SSH_PORT: u16 = 22;
/// How long a warning gets to pass through the connection that is about to end.
const DELIVERY: Duration = Duration::from_millis(500);

/// Warns if stopping the daemon ends the user's ssh connection. On a terminal it also asks, unless `yes` is set.
pub fn confirm_stop(flags: &Flags, yes: bool) -> Result<(), CliError> {
    let consequence = format!(
        "Stopping it disconnects you, and you cannot connect this way until it is started on this device. To apply \
         settings or an upgrade instead: {KITH} restart"
    );
    confirm(flags, &consequence, |warning| prompt::warn(warning, yes))
}

/// Like [`confirm_stop`], before the node leaves its network. `warn` asks the user.
pub fn confirm_departure(
    flags: &Flags,
    warn: impl FnOnce(&str) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let consequence =
        "Leaving this network disconnects you, and you need another way to reach this device";
    confirm(flags, consequence, warn)
}

fn confirm(
    flags: &Flags,
    consequence: &str,
    warn: impl FnOnce(&str) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let Some(forwards) = forwards(flags) else { return Ok(()) };
    if has_outgoing_session(&forwards) {
        print_note("warning: this ends the ssh connections that kith forwards from this device");
    }
    if carries_this_session(&forwards) {
        warn(&format!("kith forwards your ssh connection. {consequence}"))?;
        await_delivery();
    }
    Ok(())
}

/// Says that a restart ends the user's ssh connection, if it does.
pub fn announce_restart(flags: &Flags) {
    if !is_forwarded(flags) {
        return;
    }
    let departs = daemon::state_dir(flags).is_some_and(|dir| dir.join(DEPARTURE_FILE).exists());
    let outlook = match departs {
        true => "The offers of the old network end with it",
        false => "Connect again in a few seconds",
    };
    print_note(&format!(
        "restarting; this ends your ssh connection, which kith forwards. {outlook}"
    ));
    await_delivery();
}

/// Whether the daemon forwards the ssh connection over which this command was typed.
pub fn is_forwarded(flags: &Flags) -> bool {
    forwards(flags).is_some_and(|forwards| carries_this_session(&forwards))
}

/// None if no daemon answers, which the command itself then reports.
fn forwards(flags: &Flags) -> Option<Forwards> {
    Client::to(daemon::find(flags).ok()?).call(&op::forwards()).ok()
}

fn await_delivery() {
    // A check that finds nothing cannot fail.
    drop(poll::<()>(DELIVERY, || Ok(None)));
}

fn has_outgoing_session(forwards: &Forwards) -> bool {
    let ports = forwards.forwards.iter().map(|forward| (forward.port, forward.connections));
    let stdio = forwards.stdio.iter().map(|forward| (forward.port, forward.connections));
    ports.chain(stdio).any(|(port, connections)| port == SSH_PORT && connections > 0)
}

fn carries_this_session(forwards: &Forwards) -> bool {
    let port = match std::env::var("SSH_CONNECTION") {
        Ok(connection) => port_if_local(&connection),
        // sudo drops the variable.
        Err(_) => std::env::var_os("SUDO_USER").map(|_| SSH_PORT),
    };
    let Some(port) = port else { return false };
    let mut in_use = forwards.offers.iter().filter(|offer| !offer.clients.is_empty());
    in_use.any(|offer| offer.service.ends_with(&format!(":{port}")))
}

/// The server's port in `CLIENT_IP CLIENT_PORT SERVER_IP SERVER_PORT`, if the client is on this machine, as the daemon
/// is. The client's port is of no use: in tmux or screen, the variable describes an earlier connection.
fn port_if_local(connection: &str) -> Option<u16> {
    let words: Vec<&str> = connection.split_whitespace().collect();
    let [client, _, server, port] = words[..] else { return None };
    let is_loopback = client.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback());
    port.parse().ok().filter(|_| is_loopback || client == server)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_connection_from_this_machine_can_be_forwarded() {
        for (connection, port) in [
            ("127.0.0.1 50000 127.0.0.1 22", Some(22)),
            ("::1 50000 ::1 2200", Some(2200)),
            ("::ffff:127.0.0.1 50000 127.0.0.2 22", Some(22)),
            ("192.0.2.7 50000 192.0.2.7 22", Some(22)),
            ("192.0.2.8 50000 192.0.2.7 22", None),
            ("127.0.0.1 50000 127.0.0.1 65536", None),
            ("127.0.0.1 50000 22", None),
            ("", None),
        ] {
            assert_eq!(port_if_local(connection), port, "{connection}");
        }
    }

    proptest::proptest! {
        #[test]
        fn a_port_is_only_taken_from_the_last_word(text in "(([0-9.:]{0,9}|::1|\\PC) ){0,5}") {
            let last = text.split_whitespace().last().and_then(|word| word.parse().ok());
            proptest::prop_assert!(port_if_local(&text).is_none_or(|port| Some(port) == last));
        }
    }
}
