//! The routes for ports of this machine that lead to other nodes, and for ports that this node offers.

pub(super) mod shapes;

use std::time::Duration;

use actix_web::web;

use self::shapes::{
    AskForward, AskForwardCheck, AskForwardStop, AskOffer, AskOfferStop, DefinedIn, Forward,
    ForwardChecked, Forwarded, Forwards, OfferClient, OfferStopped, Offered, OfferedPort,
    StdioForward,
};
use super::answers::{Answer, answer, ask};
use super::commands::named;
use super::context::ApiContext;
use super::failure::{Failure, Refusal};
use super::route_group::routes;
use super::shapes::Shaped;
use crate::actors::messages::{
    AddOffer, CloseForward, ForwardRow, ForwardSource, ForwardsWanted, OfferRow, OpenForward,
    OpenPort, Refused, StopOffer,
};
use crate::mesh::view::View;
use crate::streams::forward_spec::ForwardSpec;
use crate::streams::forwarder::NOT_OFFERED;
use crate::streams::offer::Offer;

/// Maximum number of nodes that one offer names.
const OFFERED_TO_MAX: usize = 256;

/// How long another node may take to say whether it offers a port; shorter than the timeout of a request.
const PROBE_WITHIN: Duration = Duration::from_secs(3);

routes![forward, check_forward, forwards, stop_forward, offer, stop_offer];

/// Forwards a port of this machine to a port of another node
///
/// The other node must offer the port. Without `save`, the forward lasts until the daemon stops.
#[utoipa::path(post, path = "/api/v1/forward", tag = "steer", request_body = AskForward, responses(
    (status = 200, description = "the local port", body = Shaped<Forwarded>),
    (status = 404, description = "the node is unknown", body = Refusal),
    (status = 409, description = "the name is ambiguous, or the forward was refused", body = Refusal),
))]
async fn forward(context: web::Data<ApiContext>, body: web::Json<AskForward>) -> Answer<Forwarded> {
    let AskForward { local, to, port, save } = body.into_inner();
    if port == 0 {
        return Err(Failure::usage("port 0 cannot be offered", "name a port from 1 to 65535"));
    }
    let peer = named(&context, &to).await?;
    if peer == context.facts.id {
        let why = "that is this node itself".into();
        return Err(Failure::refused("cannot forward", Refused { why }));
    }
    let spec = ForwardSpec { local, to: peer.to_string(), port };
    let local =
        ask("forwarder", &context.services.open_forward, OpenForward { spec, save }).await?;
    let local = local.map_err(|refused| Failure::refused("cannot forward", refused))?;
    answer(Forwarded { local })
}

/// Asks another node whether it offers a port to this one
///
/// The service behind the port is not contacted.
#[utoipa::path(post, path = "/api/v1/forward/check", tag = "steer", request_body = AskForwardCheck, responses(
    (status = 200, description = "the node's answer", body = Shaped<ForwardChecked>),
    (status = 404, description = "the node is unknown", body = Refusal),
    (status = 409, description = "the name is ambiguous", body = Refusal),
))]
async fn check_forward(
    context: web::Data<ApiContext>,
    body: web::Json<AskForwardCheck>,
) -> Answer<ForwardChecked> {
    let port = body.port;
    if port == 0 {
        return Err(Failure::usage("port 0 cannot be offered", "name a port from 1 to 65535"));
    }
    let to = named(&context, &body.to).await?;
    if !context.view().alive().any(|node| node.id == to) {
        return answer(ForwardChecked { refusal: None });
    }
    let probe = OpenPort { to, port, probe: true };
    let opened = ask("forwarder", &context.services.open_port, probe).await?;
    let why = match opened {
        Ok((_sender, mut receiver)) => {
            let answered = tokio::time::timeout(PROBE_WITHIN, receiver.established()).await;
            answered.ok().and_then(Result::err)
        }
        Err(refused) => Some(refused.why),
    };
    let refusal = why.filter(|why| why.contains(NOT_OFFERED));
    answer(ForwardChecked { refusal })
}

/// Lists the forwarded and the offered ports, with their connections
#[utoipa::path(get, path = "/api/v1/forwards", tag = "steer", responses(
    (status = 200, description = "the ports and their traffic", body = Shaped<Forwards>),
))]
async fn forwards(context: web::Data<ApiContext>) -> Answer<Forwards> {
    let report = ask("forwarder", &context.services.forwards, ForwardsWanted).await?;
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

/// Stops forwarding a port, resets its connections, and deletes it if it was saved
#[utoipa::path(post, path = "/api/v1/forward/stop", tag = "steer", request_body = AskForwardStop, responses(
    (status = 200, description = "the forward is closed", body = Shaped<Forwarded>),
    (status = 409, description = "the port is not forwarded", body = Refusal),
))]
async fn stop_forward(
    context: web::Data<ApiContext>,
    body: web::Json<AskForwardStop>,
) -> Answer<Forwarded> {
    let local = body.local;
    let closed = ask("forwarder", &context.services.close_forward, CloseForward(local)).await?;
    closed.map_err(|refused| Failure::refused("cannot stop forwarding", refused))?;
    answer(Forwarded { local })
}

/// Offers a port to other nodes
///
/// The offer is saved, and replaces a saved offer of the same port. It binds to the keys of the named nodes.
#[utoipa::path(post, path = "/api/v1/offer", tag = "steer", request_body = AskOffer, responses(
    (status = 200, description = "the offer", body = Shaped<Offered>),
    (status = 404, description = "a node is unknown", body = Refusal),
    (status = 409, description = "a name is ambiguous, or the offer was refused", body = Refusal),
))]
async fn offer(context: web::Data<ApiContext>, body: web::Json<AskOffer>) -> Answer<Offered> {
    let AskOffer { service, to } = body.into_inner();
    if to.len() > OFFERED_TO_MAX {
        let why = format!("an offer names at most {OFFERED_TO_MAX} nodes");
        return Err(Failure::usage(why, "offer the port to all members"));
    }
    let mut peers = Vec::new();
    for name in &to {
        peers.push(named(&context, name).await?);
    }
    let offer = Offer::to_nodes(&service, peers).map_err(|error| {
        Failure::usage(error.to_string(), "write 22, printer.lan:631 or 8080=router.lan:80")
    })?;
    let saved = ask("forwarder", &context.services.add_offer, AddOffer(offer.clone())).await?;
    let saved = saved.map_err(|refused| Failure::refused("cannot offer the port", refused))?;
    let view = context.view();
    answer(Offered {
        port: offer.port(),
        service: offer.service().to_string(),
        to: offer.names(|id| view.name(id)),
        node: view.name(&context.facts.id),
        saved,
    })
}

/// Withdraws a saved offer, and resets its connections
#[utoipa::path(post, path = "/api/v1/offer/stop", tag = "steer", request_body = AskOfferStop, responses(
    (status = 200, description = "the port is no longer offered", body = Shaped<OfferStopped>),
    (status = 409, description = "it was not offered, or the settings offer it", body = Refusal),
))]
async fn stop_offer(
    context: web::Data<ApiContext>,
    body: web::Json<AskOfferStop>,
) -> Answer<OfferStopped> {
    let stopped = ask("forwarder", &context.services.stop_offer, StopOffer(body.port)).await?;
    stopped.map_err(|refused| Failure::refused("cannot withdraw the offer", refused))?;
    answer(OfferStopped { port: body.port })
}

impl From<ForwardSource> for DefinedIn {
    fn from(source: ForwardSource) -> DefinedIn {
        match source {
            ForwardSource::Temporary => DefinedIn::Temporary,
            ForwardSource::Saved => DefinedIn::Saved,
            ForwardSource::Settings => DefinedIn::Settings,
        }
    }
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
        source: row.source.into(),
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
        source: row.source.into(),
        clients: clients.collect(),
        bytes_sent: row.usage.sent,
        bytes_received: row.usage.received,
        problem: row.usage.problem,
    }
}
