//! The web UI of another node, through the mesh: its routes and their bodies.
//!
//! A browser asks its own daemon for a host name that stands for the other node. `proxy` sends each such request
//! through a tunnel, and on the other node `server` answers it with the same application as on the control port. A
//! request needs both the member's grant and a session of that grant.

mod client;
pub(crate) mod proxy;

use std::time::Duration;

use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, web};
use bytes::Bytes;
use http_body_util::{BodyExt, Empty, Limited};
use kith_actors::messages::{Refused, WebUiAccess};
use kith_mesh::NodeId;
use kith_store::unix_ms;
use kith_text::program::KITH;
use serde::{Deserialize, Serialize};

use self::client::RemoteError;
use super::session::save_or_warn;
use super::shapes::SessionLink;
use crate::base::access::grant_of;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::lookup::named;
use crate::base::operation::operations;
use crate::base::shapes::HexId;
use crate::base::state::sessions::{KEY_LIFE, SESSION_LINK};

/// Timeout for getting a sign-in link from another node, including the wait for a connection.
pub const LINK_TIMEOUT: Duration = Duration::from_secs(25);
/// Marks the request in which a granted member's daemon asks for a link. `proxy` never passes this header on.
const LINK_HEADER: &str = "x-kith-sign-in";
/// Maximum size of another node's answer with a link.
const LINK_BYTES_MAX: usize = 4096;

operations! {
    /// Creates a sign-in link for the web UI of another node
    ///
    /// That node must have granted access to this one. The link leads to this daemon, which passes requests on.
    remote_link: post "/api/v1/remote-ui/link" (AskRemoteUi) -> SessionLink, patient;
        [tag = "page"] 200 "the link", 404 "the node is unknown",
        409 "the name is ambiguous, or the node is offline or has granted no access";
    /// Lists the nodes that may open this node's web UI
    web_grants: get "/api/v1/remote-ui/grants" -> WebUiGrants;
        [tag = "page"] 200 "the grants", 409 "the saved grants cannot be read";
    /// Allows another node to open this node's web UI
    ///
    /// This gives it full control of this node. The grant is saved, and binds to the node's key.
    grant_web_ui: post "/api/v1/remote-ui/grant" (AskRemoteUi) -> WebUiGrantChanged;
        [tag = "page"] 200 "the grant", 404 "the node is unknown",
        409 "the name is ambiguous, or the grant was refused";
    /// Revokes another node's access to this node's web UI, and ends its connections and sessions
    revoke_web_ui: post "/api/v1/remote-ui/revoke" (AskRemoteUi) -> WebUiGrantChanged;
        [tag = "page"] 200 "the revoked grant", 404 "the node is unknown",
        409 "the name is ambiguous, or the node has no grant";
}

/// Body of the `POST remote-ui` routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AskRemoteUi {
    /// The other node: id, prefix of an id, or label.
    pub who: String,
}

/// A node that may open this node's web UI.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct WebUiGrant {
    /// Its id.
    pub id: HexId,
    /// Its label or short id.
    pub name: String,
}

/// Response to `GET remote-ui/grants`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct WebUiGrants {
    /// The nodes that may open this node's web UI.
    pub grants: Vec<WebUiGrant>,
}

/// Response to `POST remote-ui/grant` and `POST remote-ui/revoke`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct WebUiGrantChanged {
    /// The node whose access has changed.
    pub grant: WebUiGrant,
    /// The label or short id of this node.
    pub node: String,
    /// Whether the change survives a restart. It does if the node has a state directory.
    pub saved: bool,
}

/// Whether the daemon of a granted member asks for a sign-in link.
pub(crate) fn is_link_request(request: &HttpRequest) -> bool {
    grant_of(request).is_some()
        && request.method() == Method::POST
        && request.path() == SESSION_LINK
        && request.headers().contains_key(LINK_HEADER)
}

/// Refuses requests that came through the mesh, so that a session can neither outlast its grant nor use this node's.
pub(crate) fn local_only(request: &HttpRequest) -> Result<(), Failure> {
    if grant_of(request).is_none() {
        return Ok(());
    }
    Err(Failure::new(
        StatusCode::FORBIDDEN,
        Code::Denied,
        "not allowed",
        "this request is not available through the remote web UI",
        "run the command on that device",
    ))
}

async fn remote_link(
    context: web::Data<ApiContext>,
    request: HttpRequest,
    body: web::Json<AskRemoteUi>,
) -> Answer<SessionLink> {
    local_only(&request)?;
    let node = named(&context, &body.who).await?;
    let expires_s = KEY_LIFE.as_secs();
    if node == context.facts.id {
        let key = context.sessions.key(&context.sessions.scope(&request), unix_ms())?;
        return answer(SessionLink { url: format!("http://{}/#{key}", context.addr), expires_s });
    }
    let port = context.addr.port();
    if !context.hosts.has_subdomains() {
        let why = format!("kith does not have port {port} on both 127.0.0.1 and [::1]");
        let failure = Failure::refused("cannot open a remote web UI", Refused { why });
        return Err(
            failure.trying("set control.listen to a free port on 127.0.0.1, and restart kith")
        );
    }
    let host = context.sessions.host_of(node, &context.view().name(&node))?;
    let key = match tokio::time::timeout(LINK_TIMEOUT, fetch_key(&context, node, &host)).await {
        Ok(Ok(key)) => key,
        Ok(Err(error)) => return Err(error.explain(&context, node, StatusCode::CONFLICT)),
        Err(_) => {
            let error = RemoteError::Unreachable("it did not answer in time".into());
            return Err(error.explain(&context, node, StatusCode::CONFLICT));
        }
    };
    save_or_warn(&context).await;
    answer(SessionLink { url: format!("http://{host}:{port}/#{key}"), expires_s })
}

/// Asks another node for the key of a sign-in link.
async fn fetch_key(context: &ApiContext, node: NodeId, host: &str) -> Result<String, RemoteError> {
    let request = hyper::Request::post(SESSION_LINK).header(LINK_HEADER, "1");
    let response = client::send(context, node, host, request, Empty::<Bytes>::new()).await?;
    let status = response.status();
    let body = Limited::new(response.into_body(), LINK_BYTES_MAX).collect().await;
    let body = body.map_err(RemoteError::http)?.to_bytes();
    key_in(&body).ok_or_else(|| RemoteError::Http(format!("it sent no link (HTTP {status})")))
}

/// The key in another node's answer. Nothing else of that answer may reach the link.
fn key_in(body: &[u8]) -> Option<String> {
    let link: SessionLink = serde_json::from_slice(body).ok()?;
    let (_, key) = link.url.split_once('#')?;
    let valid = (1..=128).contains(&key.len()) && key.bytes().all(|b| b.is_ascii_alphanumeric());
    valid.then(|| key.to_owned())
}

async fn web_grants(context: web::Data<ApiContext>) -> Answer<WebUiGrants> {
    let nodes = manage(&context, WebUiAccess::List, "cannot list the grants").await?;
    let view = context.view();
    let grants = nodes.into_iter().map(|id| WebUiGrant { id: HexId(id), name: view.name(&id) });
    answer(WebUiGrants { grants: grants.collect() })
}

async fn grant_web_ui(
    context: web::Data<ApiContext>,
    request: HttpRequest,
    body: web::Json<AskRemoteUi>,
) -> Answer<WebUiGrantChanged> {
    const WHAT: &str = "cannot grant access";
    local_only(&request)?;
    let node = named(&context, &body.who).await?;
    if node == context.facts.id {
        let failure = Failure::refused(WHAT, Refused { why: "that is this node itself".into() });
        return Err(failure.trying("name the node on which the browser runs"));
    }
    manage(&context, WebUiAccess::Grant(node), WHAT).await?;
    changed(&context, node).await
}

async fn revoke_web_ui(
    context: web::Data<ApiContext>,
    body: web::Json<AskRemoteUi>,
) -> Answer<WebUiGrantChanged> {
    const WHAT: &str = "cannot revoke access";
    let granted = manage(&context, WebUiAccess::List, WHAT).await?;
    // A grant outlives the address book's entry of its node, and must stay revocable by the id that the list shows.
    let mut by_id = granted.iter().filter(|id| [id.to_string(), id.short()].contains(&body.who));
    let node = match (by_id.next(), by_id.next()) {
        (Some(id), None) => *id,
        _ => named(&context, &body.who).await?,
    };
    if !granted.contains(&node) {
        let why = format!("{} ({}) has no grant", context.name_of(&body.who), node.short());
        let remedy = format!("{KITH} open --grants lists the grants");
        return Err(Failure::refused(WHAT, Refused { why }).trying(remedy));
    }
    manage(&context, WebUiAccess::Revoke(node), WHAT).await?;
    changed(&context, node).await
}

async fn manage(
    context: &ApiContext,
    request: WebUiAccess,
    what: &str,
) -> Result<Vec<NodeId>, Failure> {
    let nodes = context.ask(request).await?;
    nodes.map_err(|refused| Failure::refused(what, refused))
}

async fn changed(context: &ApiContext, node: NodeId) -> Answer<WebUiGrantChanged> {
    let view = context.view();
    answer(WebUiGrantChanged {
        grant: WebUiGrant { id: HexId(node), name: view.name(&node) },
        node: view.name(&context.facts.id),
        saved: context.facts.state_dir.is_some(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_key_is_taken_from_the_link_of_another_node() {
        let key = |url: &str| {
            key_in(serde_json::json!({"url": url, "expires_s": 1}).to_string().as_bytes())
        };
        assert_eq!(key("http://elsewhere.example/#abc234").as_deref(), Some("abc234"));
        for url in ["", "http://a/#", "http://a/#a b", "#a\u{1b}[2J", "#a#b", "#a\nhttp://b"] {
            assert_eq!(key(url), None, "{url}");
        }
    }
}
