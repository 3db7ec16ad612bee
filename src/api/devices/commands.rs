//! Routes that change something, and `ping`.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use actix_web::http::StatusCode;
use actix_web::web;
use kith_actors::messages::{
    self, Connect, Decide, PeersWanted, PinsWanted, Probe, Reloaded, SettingsWanted, Shout,
    ShoutReport, Shutdown, Trace, UnpinLabel,
};
use kith_mesh::peers::{Command, LinkPhase};
use kith_mesh::route::TraceReport;
use kith_mesh::{NodeId, topic};
use kith_net::names::look_up;
use kith_text::address::{dialable, is_host, zoned};
use kith_text::program::KITH;
use kith_text::typed::bare;

use super::shapes::commands::{AskConnect, AskShout, Connected, Leaving, Ping, Steered};
use super::tags::{filter, keyword};
use crate::base::answers::{Answer, answer, on_disk};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::lookup::{itself, named, other};
use crate::base::operation::operations;
use crate::base::resolve_node;
use crate::base::shapes::{AskWho, HexId, Stopping};
use crate::members::rejoin::rejoin;

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for resolving and dialling together; shorter than the timeout for an actor's answer.
const CONNECT_WITHIN: Duration = Duration::from_secs(4);
/// Maximum number of addresses of a host name that are dialled. All dials together must fit in [`CONNECT_WITHIN`].
const LOOKUP_ADDRS_MAX: usize = 8;
pub const SHOUT_BYTES_MAX: usize = 16 * 1024;

/// Why a ping of a connected device has failed.
pub const NO_REPLY: &str = "it did not reply";
/// Shorter than the timeout of a request.
const REPLY_WITHIN: Duration = Duration::from_millis(4500);
/// How long a ping waits for its connection before it also tries other routes.
const DETOUR_AFTER: Duration = Duration::from_millis(500);

operations! {
    /// Measures the round-trip time to a node
    ///
    /// The ping uses the direct connection, or is routed through other nodes if there is none.
    ping: post "/api/v1/ping" (AskWho) -> Ping;
        [tag = "steer"] 200 "the round-trip time", 404 "no node matches",
        409 "several match, or it was refused";
    /// Connects to an address, and responds once the attempt has succeeded or failed
    ///
    /// A host name is remembered for the node that answers, and is resolved again whenever that node is dialled.
    connect: post "/api/v1/connect" (AskConnect) -> Connected;
        [tag = "steer"] 200 "the node at the address", 409 "the connection failed",
        503 "not connected yet; the attempt continues for a few seconds";
    /// Disconnects from a node, and does not reconnect
    disconnect: post "/api/v1/disconnect" (AskWho) -> Steered;
        [tag = "steer"] 200 "done", 404 "no node matches", 409 "several match, or it was refused";
    /// Pins a node, so that this node trusts it
    pin: post "/api/v1/pin" (AskWho) -> Steered;
        [tag = "steer"] 200 "done", 404 "no node matches", 409 "several match, or it was refused";
    /// Removes all pins of a node
    ///
    /// This also frees the node's name for another node. The name of a node that left long ago can be unpinned, too.
    unpin: post "/api/v1/unpin" (AskWho) -> Steered;
        [tag = "steer"] 200 "done", 404 "no node matches", 409 "several match, or it was refused";
    /// Bans a node: disconnects it and refuses new connections
    ///
    /// The ban is local. Other members still accept the node, and pass on its changes to synced folders.
    ban: post "/api/v1/ban" (AskWho) -> Steered;
        [tag = "steer"] 200 "done", 404 "no node matches", 409 "several match, or it was refused";
    /// Unbans a node
    unban: post "/api/v1/unban" (AskWho) -> Steered;
        [tag = "steer"] 200 "done", 404 "no node matches", 409 "several match, or it was refused";
    /// Broadcasts a message to all online nodes
    shout: post "/api/v1/shout" (AskShout) -> ShoutReport;
        [tag = "steer"] 200 "the number of connections it was sent on", 409 "it was refused";
    /// Reloads the configuration
    ///
    /// If the configuration files have errors, the daemon keeps its current configuration.
    reload: post "/api/v1/reload" -> Reloaded;
        [tag = "steer"] 200 "what was applied, and what needs a restart", 409 "it was refused";
    /// Leaves the network: notifies and forgets all peers, and stops the daemon
    ///
    /// The configuration is not changed. The response lists the settings that would make the node rejoin at its next start.
    leave: post "/api/v1/leave" -> Leaving;
        [tag = "steer"] 200 "the daemon is stopping";
    /// Notifies the peers, and stops the daemon
    stop: post "/api/v1/stop" -> Stopping;
        [tag = "steer"] 200 "the daemon is stopping";
}

/// Converts the refusal of a service to an error answer.
fn done<T>(what: &str, result: Result<T, messages::Refused>) -> Result<T, Failure> {
    result.map_err(|refused| Failure::refused(what, refused))
}

/// Makes the PeerRegistry carry out a person's decision about a node. `verb` names the decision in the error.
async fn decide(
    context: &ApiContext,
    verb: &str,
    peer: NodeId,
    command: fn(NodeId) -> Command,
) -> Answer<Steered> {
    let result = context.ask(Decide(command(peer))).await?;
    done(&format!("cannot {verb} {}", context.view().name(&peer)), result)?;
    answer(Steered { id: Some(HexId(peer)) })
}

/// Whether a device is known, and is not online.
pub(super) fn is_offline(context: &ApiContext, peer: NodeId) -> bool {
    context.view().device(&peer).is_some_and(|node| !node.state.is_online())
}

async fn ping(context: web::Data<ApiContext>, body: web::Json<AskWho>) -> Answer<Ping> {
    let rows = context.ask(PeersWanted).await?;
    let known = resolve_node::known(&context.view(), &rows);
    let peer =
        resolve_node::resolve(&body.who, &known).map_err(|error| Failure::who(&body.who, error))?;
    let what = format!("cannot ping {}", context.view().name(&peer));
    if peer == context.facts.id {
        return Err(itself(&context, "ping"));
    }
    let routed = |walk: TraceReport| {
        answer(Ping {
            id: HexId(peer),
            rtt_us: u32::try_from(walk.rtt_us).unwrap_or(u32::MAX),
            hops: walk.hops.len(),
        })
    };
    if rows.iter().any(|row| row.id == Some(peer) && row.link == LinkPhase::Up) {
        // A firewall may have forgotten an idle connection, while other routes work.
        let detour = async {
            tokio::time::sleep(DETOUR_AFTER).await;
            context.ask(Trace { peer }).await
        };
        return tokio::select! {
            probed = context.ask(Probe { peer }) => {
                answer(Ping { id: HexId(peer), rtt_us: done(&what, probed?)?, hops: 1 })
            }
            Ok(Ok(walk)) = detour => routed(walk),
            () = tokio::time::sleep(REPLY_WITHIN) => {
                let remedy = "try again in a moment";
                Err(Failure::new(StatusCode::SERVICE_UNAVAILABLE, Code::Timeout, what, NO_REPLY, remedy))
            }
        };
    }
    let traced = context.ask(Trace { peer }).await?;
    if traced.is_err() && is_offline(&context, peer) {
        let remedy = format!("{KITH} why {} shows what is known about it", peer.short());
        let why = context.view().needs_upgrade(&peer).unwrap_or_else(|| "it is offline".into());
        return Err(Failure::refused(&what, messages::Refused { why }).trying(remedy));
    }
    routed(done(&what, traced)?)
}

async fn connect(context: web::Data<ApiContext>, body: web::Json<AskConnect>) -> Answer<Connected> {
    let begun = Instant::now();
    let text = dialable(&body.addr).map_err(|error| {
        let why = format!("invalid address \"{}\": {error}", body.addr);
        Failure::usage(why, "use IP:port, [IPv6]:port or host:port")
    })?;
    let addrs = lookup(&text).await?;
    let (id, addr) = dial(&context, &text, addrs, begun).await?;
    answer(Connected { id: HexId(id), addr })
}

/// Dials a node at these addresses. The timeout counts from `begun`.
async fn dial(
    context: &ApiContext,
    text: &str,
    addrs: Vec<SocketAddr>,
    begun: Instant,
) -> Result<(NodeId, SocketAddr), Failure> {
    let within = CONNECT_WITHIN.saturating_sub(begun.elapsed());
    let host = is_host(text).then(|| text.to_owned());
    let made = context.ask(Connect { addrs, host, within }).await?;
    let what = format!("cannot connect to {text}");
    made.map_err(|no_link| match no_link.goes_on {
        false => Failure::refused(&what, messages::Refused { why: no_link.why }),
        true => Failure::new(
            StatusCode::SERVICE_UNAVAILABLE,
            Code::Timeout,
            format!("not connected to {text} yet"),
            no_link.why,
            format!("the attempt continues for a few seconds; {KITH} devices shows the result"),
        ),
    })
}

/// Resolves an address that was normalised by [`dialable`].
async fn lookup(text: &str) -> Result<Vec<SocketAddr>, Failure> {
    if let Ok(addr) = text.parse() {
        return Ok(vec![addr]);
    }
    let refused = |why: String| {
        Failure::refused(&format!("cannot connect to {text}"), messages::Refused { why })
    };
    if let Some((ip, port)) = zoned(text) {
        return ip.at(port).map(|addr| vec![addr]).map_err(|error| refused(error.to_string()));
    }
    let found = tokio::time::timeout(LOOKUP_TIMEOUT, look_up(text.to_owned())).await;
    match found {
        Ok(Ok(addrs)) => Ok(addrs.into_iter().take(LOOKUP_ADDRS_MAX).collect()),
        Ok(Err(error)) => Err(refused(format!("cannot resolve its name: {error}"))),
        Err(_) => Err(refused("resolving its name timed out after 2 seconds".into())),
    }
}

async fn disconnect(context: web::Data<ApiContext>, body: web::Json<AskWho>) -> Answer<Steered> {
    let peer = other(&context, &body.who, "disconnect").await?;
    decide(&context, "disconnect", peer, Command::Disconnect).await
}

async fn pin(context: web::Data<ApiContext>, body: web::Json<AskWho>) -> Answer<Steered> {
    let peer = other(&context, &body.who, "pin").await?;
    decide(&context, "pin", peer, Command::Pin).await
}

async fn unpin(context: web::Data<ApiContext>, body: web::Json<AskWho>) -> Answer<Steered> {
    let named = named(&context, &body.who).await;
    let free = async |label: &str| {
        let label = UnpinLabel { label: label.into() };
        context.ask(label).await
    };
    let mut freed = free(&body.who).await?;
    if freed == Ok(false) && bare(&body.who) != body.who {
        freed = free(bare(&body.who)).await?;
    }
    if freed == Ok(false) && named.is_err() {
        let wanted = PinsWanted(bare(&body.who).into());
        let pins = context.ask(wanted).await?;
        if let [(label, _)] = pins.alike.as_slice() {
            freed = free(label).await?;
        }
    }
    match named {
        Ok(peer) => {
            let unpin = Decide(Command::Unpin(peer));
            let unpinned = context.ask(unpin).await?;
            let done_so_far = match freed {
                // Only the label was pinned, so there is no node to unpin.
                Ok(true) => Ok(()),
                freed => freed.and(unpinned),
            };
            done(&format!("cannot unpin {}", context.view().name(&peer)), done_so_far)?;
            answer(Steered { id: Some(HexId(peer)) })
        }
        Err(failure) => match done(&format!("cannot unpin {}", body.who), freed)? {
            true => answer(Steered { id: None }),
            false => Err(failure),
        },
    }
}

async fn ban(context: web::Data<ApiContext>, body: web::Json<AskWho>) -> Answer<Steered> {
    let peer = other(&context, &body.who, "ban").await?;
    decide(&context, "ban", peer, Command::Ban).await
}

async fn unban(context: web::Data<ApiContext>, body: web::Json<AskWho>) -> Answer<Steered> {
    // In older versions a node could ban itself. Lifting such a ban must work.
    let peer = named(&context, &body.who).await?;
    decide(&context, "unban", peer, Command::Unban).await
}

async fn shout(context: web::Data<ApiContext>, body: web::Json<AskShout>) -> Answer<ShoutReport> {
    let AskShout { text, topic, tags } = body.into_inner();
    let text = match topic {
        Some(name) => topic::join(&keyword("topic", &name)?, &text),
        None => text,
    };
    let is_empty = text.is_empty();
    let text = topic::address(&filter(&tags)?, &text);
    if is_empty || text.len() > SHOUT_BYTES_MAX {
        let why =
            format!("a shout must have 1 to {SHOUT_BYTES_MAX} bytes; this has {}", text.len());
        return Err(Failure::usage(why, "use a non-empty message within the limit"));
    }
    let result = context.ask(Shout { text }).await?;
    answer(done("cannot shout", result)?)
}

async fn reload(context: web::Data<ApiContext>) -> Answer<Reloaded> {
    let result = context.ask(messages::Reload).await?;
    answer(done("the configuration was not reloaded", result)?)
}

async fn leave(context: web::Data<ApiContext>) -> Answer<Leaving> {
    let rejoin = match context.ask(SettingsWanted).await? {
        Ok(settings) => on_disk(move || Ok(rejoin(&settings))).await.map_err(|e| e.to_string()),
        Err(refused) => Err(refused.why),
    };
    // A mistake in the settings must not keep a node from leaving.
    let rejoin =
        rejoin.inspect_err(|why| log::warn!("cannot tell whether this node will rejoin: {why}"));
    let message = Shutdown { why: "the leave command", leave: true, restart: false };
    context.ask(message).await?;
    answer(Leaving { stopping: true, rejoin: rejoin.ok() })
}

async fn stop(context: web::Data<ApiContext>) -> Answer<Stopping> {
    let message = Shutdown { why: "the stop command", leave: false, restart: false };
    context.ask(message).await?;
    answer(Stopping { stopping: true })
}
