//! The routes for ports of this machine that lead to other nodes, and for ports that this node offers.

pub(crate) mod shapes;
pub mod tunnel;

use std::time::Duration;

use actix_web::web;
use kith_actors::messages::{
    AddOffer, CloseForward, ForwardRow, ForwardsWanted, OfferRow, OpenForward, OpenPort, StopOffer,
};
use kith_mesh::view::View;
use kith_streams::forward_spec::ForwardSpec;
use kith_streams::forwarder::NOT_OFFERED;
use kith_streams::offer::PortOffer;
use kith_streams::port_list;

use self::shapes::{
    AskForward, AskForwardCheck, AskForwardStop, AskOffer, AskOfferStop, Forward, ForwardChecked,
    Forwarded, Forwards, OfferClient, OfferStopped, Offered, OfferedPort, OfferedPorts,
    OfferedQuery, StdioForward,
};
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::lookup::{named, other};
use crate::base::operation::operations;

const OFFERED_TO_MAX: usize = 256;

/// How long another node may take to say whether it offers a port; shorter than the timeout of a request.
const PROBE_WITHIN: Duration = Duration::from_secs(3);

/// No service is assigned to this port, so its probe gets the list of the offered ones.
const UNUSED_PORT: u16 = 4;

operations! {
    /// Asks another node which ports it offers to this one
    offered_ports: get "/api/v1/offered" -> OfferedPorts;
        [tag = "steer", params(OfferedQuery)] 200 "the ports, or why they are unknown", 404 "the node is unknown",
        409 "the name is ambiguous";
    /// Forwards a port of this machine to a port of another node
    ///
    /// The other node must offer the port. Without `save`, the forward lasts until the daemon stops.
    forward: post "/api/v1/forward" (AskForward) -> Forwarded;
        [tag = "steer"] 200 "the local port", 404 "the node is unknown",
        409 "the name is ambiguous, or the forward was refused";
    /// Asks another node whether it offers a port to this one
    ///
    /// The service behind the port is not contacted.
    check_forward: post "/api/v1/forward/check" (AskForwardCheck) -> ForwardChecked;
        [tag = "steer"] 200 "the node's answer", 404 "the node is unknown", 409 "the name is ambiguous";
    /// Lists the forwarded and the offered ports, with their connections
    forwards: get "/api/v1/forwards" -> Forwards;
        [tag = "steer"] 200 "the ports and their traffic";
    /// Stops forwarding a port, resets its connections, and deletes it if it was saved
    stop_forward: post "/api/v1/forward/stop" (AskForwardStop) -> Forwarded;
        [tag = "steer"] 200 "the forward is closed", 409 "the port is not forwarded";
    /// Offers a port to other nodes
    ///
    /// The offer is saved, and replaces a saved offer of the same port. It binds to the keys of the named nodes.
    offer: post "/api/v1/offer" (AskOffer) -> Offered;
        [tag = "steer"] 200 "the offer", 404 "a node is unknown",
        409 "a name is ambiguous, or the offer was refused";
    /// Withdraws a saved offer, and resets its connections
    stop_offer: post "/api/v1/offer/stop" (AskOfferStop) -> OfferStopped;
        [tag = "steer"] 200 "the port is no longer offered",
        409 "it was not offered, or the settings offer it";
}

async fn forward(context: web::Data<ApiContext>, body: web::Json<AskForward>) -> Answer<Forwarded> {
    let AskForward { local, to, port, save } = body.into_inner();
    if port == 0 {
        return Err(Failure::usage("port 0 cannot be offered", "name a port from 1 to 65535"));
    }
    let peer = other(&context, &to, "forward to").await?;
    let spec = ForwardSpec { local, to: peer.to_string(), port };
    let local = context.ask(OpenForward { spec, save }).await?;
    let local = local.map_err(|refused| Failure::refused("cannot forward", refused))?;
    answer(Forwarded { local })
}

async fn check_forward(
    context: web::Data<ApiContext>,
    body: web::Json<AskForwardCheck>,
) -> Answer<ForwardChecked> {
    let port = body.port;
    if port == 0 {
        return Err(Failure::usage("port 0 cannot be offered", "name a port from 1 to 65535"));
    }
    let to = named(&context, &body.to).await?;
    let refusal = try_port(&context, OpenPort { to, port, probe: !body.connect }).await?;
    let refusal = refusal.filter(|why| body.connect || why.contains(NOT_OFFERED));
    answer(ForwardChecked { refusal })
}

/// Why a device refuses a stream. None if it accepts it, or if it is offline or slow.
async fn try_port(context: &ApiContext, request: OpenPort) -> Result<Option<String>, Failure> {
    if !context.view().alive().any(|node| node.id == request.to) {
        return Ok(None);
    }
    Ok(match context.ask(request).await? {
        Ok((_sender, mut receiver)) => {
            let answered = tokio::time::timeout(PROBE_WITHIN, receiver.established()).await;
            answered.ok().and_then(Result::err)
        }
        Err(refused) => Some(refused.why),
    })
}

async fn offered_ports(
    context: web::Data<ApiContext>,
    query: web::Query<OfferedQuery>,
) -> Answer<OfferedPorts> {
    let by = other(&context, &query.by, "ask").await?;
    let name = context.view().name(&by);
    let refusal = try_port(&context, OpenPort { to: by, port: UNUSED_PORT, probe: true }).await?;
    let listed = refusal.as_deref().and_then(port_list::parse);
    let why = match (&listed, refusal) {
        (Some((_, has_more)), _) => has_more.then(|| format!("{name} offers further ports")),
        (None, None) => Some(format!("{name} is offline or does not answer")),
        (None, why) => why,
    };
    answer(OfferedPorts { ports: listed.map(|(ports, _)| ports), why })
}

async fn forwards(context: web::Data<ApiContext>) -> Answer<Forwards> {
    let report = context.ask(ForwardsWanted).await?;
    let view = context.view();
    let stdio = report.stdio.into_iter().map(|(peer, port, usage)| StdioForward {
        to: view.name(&peer),
        port,
        connections: usage.open,
        interrupted: usage.interrupted,
        bytes_sent: usage.sent,
        bytes_received: usage.received,
        problem: usage.problem,
    });
    answer(Forwards {
        forwards: report.forwards.into_iter().map(|row| forward_shape(row, &view)).collect(),
        stdio: stdio.collect(),
        offers: report.offers.into_iter().map(|row| offer_shape(row, &view)).collect(),
        problem: report.problem,
    })
}

async fn stop_forward(
    context: web::Data<ApiContext>,
    body: web::Json<AskForwardStop>,
) -> Answer<Forwarded> {
    let local = body.local;
    let closed = context.ask(CloseForward(local)).await?;
    closed.map_err(|refused| Failure::refused("cannot stop forwarding", refused))?;
    answer(Forwarded { local })
}

async fn offer(context: web::Data<ApiContext>, body: web::Json<AskOffer>) -> Answer<Offered> {
    let AskOffer { service, to, add } = body.into_inner();
    if to.len() > OFFERED_TO_MAX {
        let why = format!("an offer names at most {OFFERED_TO_MAX} devices");
        return Err(Failure::usage(why, "offer the port to all members"));
    }
    let mut peers = Vec::new();
    for name in &to {
        peers.push(named(&context, name).await?);
    }
    let offer = PortOffer::to_nodes(&service, peers).map_err(|error| {
        Failure::usage(error.to_string(), "write 22, printer.lan:631 or 8080=router.lan:80")
    })?;
    let added = context.ask(AddOffer { offer, keeps_earlier: add }).await?;
    let (offer, saved) = added.map_err(|why| Failure::refused("cannot offer the port", why))?;
    let view = context.view();
    answer(Offered {
        port: offer.port(),
        service: offer.service().to_string(),
        to: offer.names(|id| view.name(id)),
        node: view.name(&context.facts.id),
        saved,
    })
}

async fn stop_offer(
    context: web::Data<ApiContext>,
    body: web::Json<AskOfferStop>,
) -> Answer<OfferStopped> {
    let stopped = context.ask(StopOffer(body.port)).await?;
    stopped.map_err(|refused| Failure::refused("cannot withdraw the offer", refused))?;
    answer(OfferStopped { port: body.port })
}

fn forward_shape(row: ForwardRow, view: &View) -> Forward {
    Forward {
        local: row.local,
        to: row.to.parse().map_or(row.to, |id| view.name(&id)),
        port: row.port,
        connections: row.usage.open,
        bytes_sent: row.usage.sent,
        bytes_received: row.usage.received,
        problem: row.usage.problem,
        interrupted: row.usage.interrupted,
        source: row.source,
    }
}

fn offer_shape(row: OfferRow, view: &View) -> OfferedPort {
    let clients = row.clients.into_iter().map(|client| OfferClient {
        id: client.peer.to_string(),
        name: view.name(&client.peer),
        connections: client.open,
        interrupted: client.interrupted,
    });
    OfferedPort {
        port: row.offer.port(),
        service: row.offer.service().to_string(),
        to: row.offer.names(|id| view.name(id)),
        source: row.source,
        clients: clients.collect(),
        bytes_sent: row.usage.sent,
        bytes_received: row.usage.received,
        problem: row.usage.problem,
    }
}
