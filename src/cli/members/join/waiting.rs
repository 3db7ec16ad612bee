//! Joining in the other direction: a machine that cannot reach any member listens on its port until a member dials it.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::net::{SocketAddr, TcpListener};
use std::pin::pin;
use std::time::Duration;

use futures_util::future::OptionFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use kith_api::op;
use kith_mesh::peers::ConnectionEnd;
use kith_net::interfaces::{dialable, is_public};
use kith_net::listening::bind;
use kith_net::session::RedeemError;
use kith_os::net::hints;
use kith_settings::Loaded;
use kith_text::in_shell;
use kith_text::program::{KITH, PROGRAM};
use tokio::time::sleep;

use super::far::FarSearch;
use super::redeem::{Attempt, Failure, Found, describe, is_final};
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::print_note;
use crate::cli::base::own_node::OwnNode;

/// How long to wait for a person to run the command on the other machine.
const WAIT_ON_TERMINAL: Duration = Duration::from_mins(10);
/// How long a script waits: twice the longest pause of a member that keeps dialling this address.
const WAIT_IN_SCRIPT: Duration = Duration::from_secs(60);
/// How long it waits with global discovery, which takes up to a minute and a half.
const WAIT_FOR_DISCOVERY: Duration = Duration::from_mins(3);
/// Pause before the addresses of the invitation are tried again.
const REDIAL_AFTER: Duration = Duration::from_secs(5);
/// Maximum number of incoming connections that are examined at once.
const CALLERS_MAX: usize = 16;

/// The node's port, while this command listens on it.
pub struct Waiting {
    listener: TcpListener,
    /// What a member has to run.
    command: String,
    far: Option<FarSearch>,
}

/// The address on which the daemon will listen; none if its port changes with each start.
fn listen_addr(settings: &Loaded) -> Option<SocketAddr> {
    let listen = &settings.settings.network.controller.listen;
    listen.addr.at(listen.port).ok().filter(|addr| addr.port() != 0)
}

/// The command that makes a member dial this node; none if other machines cannot dial it.
pub fn connect_command(settings: &Loaded) -> Option<String> {
    let advertise = &settings.settings.network.controller.listen.advertise;
    let addrs = dialable(listen_addr(settings)?, &advertise.addrs()).ok()?;
    let addr = addrs.iter().min_by_key(|addr| (!is_public(addr.ip()), addr.is_ipv6()));
    let best = advertise.hosts().into_iter().next().or(addr.map(ToString::to_string))?;
    Some(format!("{PROGRAM} connect {}", in_shell(best)))
}

fn cannot_wait(why: impl ToString, remedy: &str) -> CliError {
    let why = format!(
        "no address of the invitation answers, and this device cannot wait to be dialled: {}",
        why.to_string()
    );
    CliError::new(Exit::Failed, "cannot join", why, remedy)
}

impl Waiting {
    /// Takes the node's port. A daemon that has it is stopped, unless it has connections: one of them may carry the
    /// user's session.
    pub fn begin(
        node: &OwnNode,
        settings: &Loaded,
        command: String,
        far: Option<FarSearch>,
    ) -> Result<Waiting, CliError> {
        let addr = listen_addr(settings).ok_or_else(|| cannot_wait("it has no fixed port", ""))?;
        if let Some(client) = node.running() {
            if client.call(&op::status())?.links > 0 {
                let remedy = format!("run {KITH} stop, which ends its connections, and join again");
                return Err(cannot_wait("kith is using the port", &remedy));
            }
            client.stop(&op::stop())?;
            print_note("stopped kith to use its port");
        }
        let listener = bind(addr).map_err(|error| {
            let remedy = format!("choose another port: {KITH} config set listen.port PORT");
            cannot_wait(format!("cannot listen on {addr}: {error}"), &remedy)
        })?;
        Ok(Waiting { listener, command, far })
    }

    /// Waits until a member dials and finds the invitation valid, or an address of the invitation answers after all.
    /// `reasons` say why none has so far.
    pub async fn find_sponsor(
        self,
        attempt: &Attempt<'_>,
        reasons: Vec<String>,
    ) -> Result<Found, Failure> {
        let Waiting { listener, command, mut far } = self;
        let failed = |error: io::Error| cannot_wait(error, "");
        let listener = tokio::net::TcpListener::from_std(listener).map_err(failed)?;
        let limit = if far.is_some() {
            print_note(
                "looking for the inviting device through global discovery; this can take a minute",
            );
            WAIT_FOR_DISCOVERY
        } else {
            ask_to_be_dialled(&command, &reasons);
            if io::stderr().is_terminal() { WAIT_ON_TERMINAL } else { WAIT_IN_SCRIPT }
        };
        let mut search =
            Box::pin(OptionFuture::from(far.as_mut().map(|far| far.find_sponsor(attempt))).fuse());
        let mut deadline = pin!(sleep(limit));
        let mut redial = pin!(redial(attempt));
        let mut callers = FuturesUnordered::new();
        let mut noted = BTreeSet::new();
        loop {
            tokio::select! {
                accepted = listener.accept(), if callers.len() < CALLERS_MAX => match accepted {
                    Ok((tcp, _)) => callers.push(attempt.answer(tcp)),
                    Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                    Err(error) => return Err(failed(error).into()),
                },
                Some(answer) = callers.next() => match answer {
                    Ok(sponsor) => return Ok(Found { sponsor, place: None }),
                    Err(RedeemError::Rejected(rejection)) if is_final(rejection) => {
                        return Err(attempt.rejected(rejection));
                    }
                    // Anybody may connect to an open port.
                    Err(RedeemError::Failed(end)) if !matches!(end, ConnectionEnd::Outdated { .. }) => {}
                    Err(error) => {
                        let why = describe(&error);
                        if noted.insert(why.clone()) {
                            print_note(&format!("a device has connected, but {why}; still waiting"));
                        }
                    }
                },
                found = &mut redial => return found,
                Some(found) = &mut search => return found,
                () = &mut deadline => break,
            }
        }
        drop(search);
        if let Some(far) = far {
            return Err(far.failure());
        }
        let remedy = format!(
            "nothing was changed; check that kith runs on the inviting device, and use the same invitation again. If \
             neither device is reachable from outside, turn on global_discovery there, and make a new invitation. If \
             only this device is reachable, run there while it waits: {command}"
        );
        Err(Failure::Unreachable { reasons, remedy })
    }
}

fn ask_to_be_dialled(command: &str, reasons: &[String]) {
    print_note(&format!("cannot reach the inviting device ({})", reasons.join("; ")));
    print_note(
        "waiting for it to connect; run there, with the address at which it reaches this device:",
    );
    print_note(&format!("  {command}"));
    if let Some(hint) = hints::INBOUND {
        print_note(&format!("if that times out, {hint}"));
    }
}

async fn redial(attempt: &Attempt<'_>) -> Result<Found, Failure> {
    loop {
        sleep(REDIAL_AFTER).await;
        match attempt.find_sponsor().await {
            Err(Failure::Unreachable { .. }) => {}
            decided => return decided,
        }
    }
}
