//! The routes that only read.

use actix_web::http::StatusCode;
use actix_web::{HttpResponse, web};
use kith_actors::messages::{ConfigWanted, PeersWanted, StatusWanted, Trace, WhyWanted};
use kith_health::{Kind, Verdict};
use kith_mesh::NodeId;
use kith_mesh::peers::Evidence;
use kith_text::program::KITH;
use serde::Deserialize;

use super::export::{self, svg};
use super::obstacle::{Obstacle, missing_relays};
use super::shapes::commands::Ready;
use super::shapes::peers::Peers;
use super::shapes::{self, Graph, Health, Path, Status, Why};
use super::tags::filter;
use super::{commands, path};
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::lookup::{self, Named};
use crate::base::operation::operations;
use crate::base::resolve_node;
use crate::base::shapes::router::Router;
use crate::base::shapes::{HexId, Shaped};
use crate::health::{Assessment, assess};
use crate::settings::shapes::Config;

operations! {
    /// Liveness check
    ///
    /// Needs no token. The response is the text `ok`.
    healthz: get "/healthz";
        [tag = "health", security(())]
        200 "the daemon is running" [body = String, content_type = "text/plain"];
    /// Readiness check
    ///
    /// The daemon is ready if it is listening for peers and, if any are configured, is connected to one. Needs no token.
    readyz: get "/readyz" -> Ready;
        [tag = "health", security(())] 200 "the daemon is ready";
    /// Returns this node's status and problems
    status: get "/api/v1/status" -> Status;
        [tag = "see"] 200 "the status";
    /// Lists the other nodes and this node's connections to them
    peers: get "/api/v1/peers" -> Peers;
        [tag = "see", params(PeersQuery)] 200 "all other known nodes";
    /// Returns the graph: all nodes and all links
    ///
    /// The format is JSON, text for d2, dot or mermaid, or an image (svg).
    graph: get "/api/v1/graph" -> Graph;
        [tag = "see", params(GraphQuery)]
        200 "the network as this node sees it" [content(
            (Shaped<Graph> = "application/json"), (String = "text/plain"), (String = "image/svg+xml"))];
    /// Returns the fastest route to a node
    path: get "/api/v1/path/{who}" at who -> Path;
        [tag = "see", params(Named, PathQuery)] 200 "the nodes on the route, and its round-trip time",
        404 "no node matches, or there is no route", 409 "several match";
    /// Returns the events behind a node's state
    why: get "/api/v1/why/{who}" at who -> Why;
        [tag = "see", params(Named)] 200 "the observations, oldest first", 404 "no node matches",
        409 "several match";
    /// Returns the effective configuration, with secrets redacted
    config: get "/api/v1/config" -> Config;
        [tag = "see", params(ConfigQuery)] 200 "in the order of default.toml";
}

async fn healthz() -> HttpResponse {
    HttpResponse::Ok().content_type("text/plain").body("ok\n")
}

async fn readyz(context: web::Data<ApiContext>) -> Answer<Ready> {
    if context.drain.has_begun() {
        return Err(Failure::stopping());
    }
    let status = context.ask(StatusWanted).await?;
    let why = if context.facts.listen.is_empty() {
        "it is not listening for connections"
    } else if !status.joined {
        "no devices are connected yet"
    } else {
        return answer(Ready { ready: true, impaired: context.facts.alarms.topics() });
    };
    let unready = StatusCode::SERVICE_UNAVAILABLE;
    Err(Failure::new(
        unready,
        Code::Unavailable,
        "not ready",
        why,
        format!("{KITH} status has the details"),
    ))
}

async fn status(context: web::Data<ApiContext>) -> Answer<Status> {
    answer(status_of(&context, &assess(&context).await?))
}

pub(crate) fn status_of(context: &ApiContext, assessment: &Assessment) -> Status {
    let registry = &assessment.registry;
    let facts = &context.facts;
    let listed_name = context.view().node(&facts.id).map(|node| node.card.label.to_string());
    let problem_list = assessment.problems();
    let counted = problem_list.iter().filter(|problem| problem.counts());
    let problems = Vec::from_iter(counted.map(|problem| problem.line.clone()));
    let mut own = problem_list.iter().filter(|one| one.counts() && one.device.id.0 == facts.id);
    let clock = own.find(|one| one.kind == Kind::Clock.name()).map(|one| one.line.clone());
    let devices = assessment.devices().into_iter();
    Status {
        id: HexId(facts.id),
        label: listed_name.unwrap_or_else(|| facts.label.clone()),
        version: env!("CARGO_PKG_VERSION").into(),
        uptime_s: facts.started.elapsed().as_secs(),
        listen: facts.listen.clone(),
        state_dir: facts.state_dir.as_ref().map(|dir| dir.display().to_string()),
        nodes_alive: context.view().alive().count(),
        links: registry.links,
        handshakes: registry.handshakes,
        joined: registry.joined,
        health: if problems.is_empty() { Health::Ok } else { Health::Degraded },
        problems,
        problem_list,
        unknown_devices: devices.filter(|device| device.health == Verdict::Unknown).count(),
        clock,
        counters: registry.counters.iter().copied().map(|(name, n)| (name.into(), n)).collect(),
        router: registry.router.as_ref().map(Router::from),
        nat: registry.nat,
        pinhole: registry.pinhole,
        global_discovery: registry.global_discovery,
        low_power: context.view().is_low_power(&facts.id),
    }
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
struct PeersQuery {
    /// Only the nodes with all these tags, separated by commas: `key=value`, or `key` for any value.
    tag: Option<String>,
}

async fn peers(context: web::Data<ApiContext>, query: web::Query<PeersQuery>) -> Answer<Peers> {
    let filter = filter(query.tag.as_slice())?;
    let rows = context.ask(PeersWanted).await?;
    let view = context.view();
    let mut all = Peers::merge(&rows, &view);
    if !filter.is_empty() {
        all.peers.retain(|peer| peer.id.is_some_and(|id| filter.matches(&view.tags(&id.0))));
    }
    answer(all)
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct GraphQuery {
    /// The format of the response; JSON by default.
    #[cfg_attr(test, param(inline))]
    #[serde(default)]
    format: GraphFormat,
    /// Only the nodes with all these tags, separated by commas: `key=value`, or `key` for any value.
    tag: Option<String>,
}

#[derive(Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
enum GraphFormat {
    #[default]
    Json,
    D2,
    Dot,
    Mermaid,
    Svg,
}

async fn graph(
    context: web::Data<ApiContext>,
    query: web::Query<GraphQuery>,
) -> Result<HttpResponse, Failure> {
    let filter = filter(query.tag.as_slice())?;
    let view =
        if filter.is_empty() { context.view() } else { context.view().tagged(&filter).into() };
    const TEXT: &str = "text/plain; charset=utf-8";
    let (content_type, body) = match query.format {
        GraphFormat::Json => return Ok(HttpResponse::Ok().json(Shaped::new(Graph::from(&*view)))),
        GraphFormat::D2 => (TEXT, export::d2(&view)),
        GraphFormat::Dot => (TEXT, export::dot(&view)),
        GraphFormat::Mermaid => (TEXT, export::mermaid(&view)),
        GraphFormat::Svg => ("image/svg+xml", svg::svg(&view)),
    };
    Ok(HttpResponse::Ok().content_type(content_type).body(body))
}

/// Finds the node in the graph that `text` names.
fn seen(context: &ApiContext, text: &str) -> Result<NodeId, Failure> {
    let known = resolve_node::known(&context.view(), &[]);
    resolve_node::resolve(text, &known).map_err(|error| Failure::who(text, error))
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct PathQuery {
    /// Whether to also send a probe, which shows the actual path. This takes at most 3 seconds.
    #[cfg_attr(test, param(inline))]
    walk: Option<Flag>,
}

async fn path(
    context: web::Data<ApiContext>,
    named: web::Path<Named>,
    query: web::Query<PathQuery>,
) -> Answer<Path> {
    let to = seen(&context, &named.who)?;
    let Some(mut way) = path::cheapest(&context.view(), to) else {
        return Err(Failure::new(
            StatusCode::NOT_FOUND,
            Code::NotFound,
            format!("no path to {}", context.view().name(&to)),
            if commands::is_offline(&context, to) {
                "it is offline"
            } else {
                "there is no route over connections that both ends confirm"
            },
            format!("{KITH} why {} shows what is known about it", to.short()),
        ));
    };
    if query.walk == Some(Flag::Yes) && to != context.facts.id {
        let asked = context.ask(Trace { peer: to });
        way.walk = Some(asked.await?.into());
    }
    answer(way)
}

async fn why(context: web::Data<ApiContext>, named: web::Path<Named>) -> Answer<Why> {
    let peer = match seen(&context, &named.who) {
        Ok(peer) => peer,
        // The node may have left the graph, or was never admitted. There may be evidence about such nodes, too.
        Err(_) => lookup::named(&context, &named.who).await?,
    };
    let evidence = context.ask(WhyWanted { peer }).await?;
    let rows = context.ask(PeersWanted).await?;
    let view = context.view();
    let node = view.node(&peer);
    let outdated = node.and_then(|node| {
        let text = format!("{}; upgrade it", node.outdated_version()?);
        Some(Evidence { at_ms: node.since_ms, text })
    });
    let state = node.map_or(shapes::NodeState::Unknown, |n| n.state.into());
    let row = rows.iter().find(|row| row.id == Some(peer));
    answer(Why {
        id: HexId(peer),
        label: view.label(&peer).to_owned(),
        state,
        obstacle: Obstacle::of(state, row, &missing_relays(&view, peer)),
        evidence: outdated.into_iter().chain(evidence).collect(),
    })
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
struct ConfigQuery {
    /// Whether to include where each value comes from: the defaults, a file, the environment or a flag.
    #[cfg_attr(test, param(inline))]
    origin: Option<Flag>,
}

/// Yes or no, in any usual spelling. An empty value means yes: `?origin`.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
enum Flag {
    #[serde(rename = "true", alias = "1", alias = "")]
    Yes,
    #[serde(rename = "false", alias = "0")]
    No,
}

#[cfg(test)]
impl utoipa::ToSchema for Flag {}

#[cfg(test)]
impl utoipa::PartialSchema for Flag {
    fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
        use utoipa::openapi::{ObjectBuilder, Type};
        let words = ["true", "false", "1", "0", ""];
        ObjectBuilder::new().schema_type(Type::String).enum_values(Some(words)).into()
    }
}

async fn config(context: web::Data<ApiContext>, query: web::Query<ConfigQuery>) -> Answer<Config> {
    let with_origin = query.origin == Some(Flag::Yes);
    let rows = context.ask(ConfigWanted).await?;
    answer(Config::of(rows, with_origin))
}
