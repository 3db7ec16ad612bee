//! `GET invitation` and `POST invitation`: the line with which another machine joins this network.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use actix_web::http::{Method, StatusCode};
use actix_web::web;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::answers::{Answer, answer, ask};
use super::context::ApiContext;
use super::failure::{Code, Failure};
use super::route_group::routes;
use super::shapes::{Router, Shaped};
use crate::actors::messages::{ConfigWanted, RefreshRouterPort, SettingRow, StatusWanted};
use crate::mesh::invitation::{self, Place};
use crate::mesh::peers::RouterPort;
use crate::net::interfaces;
use crate::wire::bounded::{List, Text};

/// Maximum wait for the router. A router that ignores all three protocols takes 7.5 s to rule out.
const ROUTER_WAIT: Duration = Duration::from_secs(10);

/// Answer to `GET invitation` and `POST invitation`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Invitation {
    /// The line for `node join` on another machine. It contains addresses, the network's name, and its secret. Anyone
    /// who has the line can join.
    #[schema(pattern = "^kithjoin1[a-z2-7]+$")]
    pub line: String,
    /// The network's name.
    pub network: String,
    /// Whether the network has a secret. Without a secret, anyone who reaches an address of a node can join.
    pub has_secret: bool,
    /// The addresses in the line, the best first.
    pub addrs: Vec<String>,
    /// Whether other machines can dial any of these addresses. If not, the line works on this machine only.
    pub reachable: bool,
    /// Whether the settings (`network.trust`, `network.allow`) admit only known nodes. If so, an unknown node cannot
    /// join with the line alone.
    pub known_only: bool,
    /// Whether all addresses are private, so that the line does not work across the internet.
    #[serde(default)]
    pub private_only: bool,
    /// The router's answer to the request for a forwarded port; absent if no router was asked or it has not answered yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub router: Option<Router>,
}

routes![invitation, invite];

/// Whether the request waits for the router, which may take longer than other requests are allowed to.
pub(super) fn may_take_long(method: &Method, path: &str) -> bool {
    method == Method::POST && path == "/api/v1/invitation"
}

/// Returns the line with which another machine can join
///
/// The line contains the network's secret, so show it only to people who may join.
#[utoipa::path(get, path = "/api/v1/invitation", tag = "see", responses(
    (status = 200, description = "the line, and its content", body = Shaped<Invitation>),
))]
async fn invitation(context: web::Data<ApiContext>) -> Answer<Invitation> {
    write(&context, None).await
}

/// Asks the router to forward a port, then returns the line with which another machine can join
///
/// Waits up to 10 seconds for the router. The line contains the network's secret, so show it only to people who may
/// join.
#[utoipa::path(post, path = "/api/v1/invitation", tag = "steer", responses(
    (status = 200, description = "the line, and its content", body = Shaped<Invitation>),
))]
async fn invite(context: web::Data<ApiContext>) -> Answer<Invitation> {
    let asked = context.services.refresh_router_port.send(RefreshRouterPort);
    let router = match asked.timeout(ROUTER_WAIT).await {
        Ok(router) => router,
        // The line still works in the local network, and the answer says so.
        Err(actix::MailboxError::Timeout) => None,
        Err(error) => return Err(Failure::mailbox("supervisor", error)),
    };
    write(&context, router).await
}

/// Writes the invitation. Without a fresh answer of the router, its last known answer is used.
async fn write(context: &ApiContext, router: Option<RouterPort>) -> Answer<Invitation> {
    let settings = ask("supervisor", &context.services.config, ConfigWanted).await?;
    let cannot = |why: String| {
        let status = StatusCode::INTERNAL_SERVER_ERROR;
        Failure::new(status, Code::Internal, "cannot write an invitation", why, "")
    };
    let entrance = &context.facts.entrance;
    let listen = context.facts.listen.first().copied();
    let listen = listen.ok_or_else(|| cannot("this node does not listen".into()))?;
    let own = interfaces::dialable(listen, &entrance.advertise);
    let own = own.map_err(|error| cannot(format!("the addresses of this machine: {error}")))?;
    let registry = ask("registry", &context.services.status, StatusWanted).await?;
    let router = router.or(registry.router);
    let forwarded = router.as_ref().and_then(RouterPort::public);
    let mut places = entrance.places(own.into_iter().chain(forwarded), &context.view());
    let reachable = !places.is_empty();
    if !reachable {
        let here = SocketAddr::from((Ipv4Addr::LOCALHOST, listen.port()));
        places.push(Place::Addr(if listen.ip().is_unspecified() { here } else { listen }));
    }
    let line = invitation::Invitation {
        network: Text::new(&*entrance.network).map_err(|error| cannot(error.to_string()))?,
        secret: Text::new(entrance.secret.expose()).map_err(|error| cannot(error.to_string()))?,
        places: List::first_of(places),
    };
    answer(Invitation {
        network: entrance.network.clone(),
        has_secret: !entrance.secret.is_empty(),
        addrs: line.places.iter().map(ToString::to_string).collect(),
        line: line.to_string(),
        reachable,
        known_only: settings.iter().any(admits_known_only),
        private_only: !line.places.iter().any(Place::may_be_public),
        router: router.as_ref().map(Router::from),
    })
}

fn admits_known_only(row: &SettingRow) -> bool {
    match row.key.as_str() {
        "network.trust" => row.value == "pinned-only",
        "network.allow" => row.value.as_array().is_some_and(|ids| !ids.is_empty()),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::tests::{Fake, get, post};

    #[actix::test]
    async fn an_invitation_says_what_its_line_says() {
        let (status, body) = get(&Fake::default(), "/api/v1/invitation").await;
        assert_eq!(status, 200, "{body}");
        let told: Shaped<Invitation> = serde_json::from_value(body).unwrap();
        let line: invitation::Invitation = told.body.line.parse().unwrap();
        assert_eq!((&*line.network, &*line.secret), ("home", "hush"));
        assert_eq!((told.body.network.as_str(), told.body.has_secret), ("home", true));
        let addrs: Vec<String> = line.places.iter().map(ToString::to_string).collect();
        assert_eq!(told.body.addrs, addrs);
    }

    #[actix::test]
    async fn only_a_post_asks_the_router_and_its_port_is_in_the_line() {
        let forwarded = "203.0.113.9:8100".to_owned();
        let (_, body) = get(&Fake::default(), "/api/v1/invitation").await;
        let told: Shaped<Invitation> = serde_json::from_value(body).unwrap();
        assert!(!told.body.addrs.contains(&forwarded) && told.body.router.is_none());
        let (status, body) =
            post(&Fake::default(), "/api/v1/invitation", serde_json::json!({})).await;
        assert_eq!(status, 200, "{body}");
        let told: Shaped<Invitation> = serde_json::from_value(body).unwrap();
        assert!(told.body.addrs.contains(&forwarded) && !told.body.private_only);
    }
}
