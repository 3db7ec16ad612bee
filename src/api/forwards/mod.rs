//! The routes for ports of this machine that lead to ports of other nodes.

use std::sync::Arc;
use std::time::Duration;

use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use futures_util::{StreamExt, stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::answers::{Answer, answer, ask};
use super::commands::named;
use super::context::ApiContext;
use super::failure::{Failure, Refusal};
use super::requests::{AskForward, AskForwardStop, Forward, Forwarded, Forwards};
use super::route_group::routes;
use super::shapes::Shaped;
use crate::actors::messages::{CloseForward, ForwardsWanted, OpenForward, OpenPort, Refused};
use crate::mesh::NodeId;
use crate::mesh::view::View;
use crate::streams::forward_spec::{ForwardSpec, node_and_port};

/// How long a tunnel may take to reach its port; shorter than the timeout of a request.
const TUNNEL_WITHIN: Duration = Duration::from_millis(4500);
/// Maximum number of bytes that are read from a tunnel at once.
const READ_BYTES: usize = 64 * 1024;

routes![forward, forwards, stop_forward];

/// Forwards a port of this machine to a port of another node, until the daemon stops
///
/// The other node must offer the port in its setting `forward.offer`.
#[utoipa::path(post, path = "/api/v1/forward", tag = "steer", request_body = AskForward, responses(
    (status = 200, description = "which port it is here", body = Shaped<Forwarded>),
    (status = 404, description = "nobody fits", body = Refusal),
    (status = 409, description = "several fit, or it was refused", body = Refusal),
))]
async fn forward(context: web::Data<ApiContext>, body: web::Json<AskForward>) -> Answer<Forwarded> {
    let AskForward { local, to, port } = body.into_inner();
    let peer = named(&context, &to).await?;
    let spec = ForwardSpec { local, to: peer.to_string(), port };
    let local = ask("forwarder", &context.services.open_forward, OpenForward(spec)).await?;
    let local = local.map_err(|refused| Failure::refused("cannot forward", refused))?;
    answer(Forwarded { local })
}

/// Lists the ports of this machine that are forwarded to other nodes
#[utoipa::path(get, path = "/api/v1/forwards", tag = "steer", responses(
    (status = 200, description = "the ports, and what has passed", body = Shaped<Forwards>),
))]
async fn forwards(context: web::Data<ApiContext>) -> Answer<Forwards> {
    let rows = ask("forwarder", &context.services.forwards, ForwardsWanted).await?;
    let view: Arc<View> = context.view();
    let forwards = rows.into_iter().map(|row| {
        let id: Option<NodeId> = row.to.parse().ok();
        Forward {
            local: row.local,
            to: id.map_or(row.to, |id| view.name(&id)),
            port: row.port,
            connections: row.open,
            bytes_sent: row.sent,
            bytes_received: row.received,
            problem: row.problem,
        }
    });
    answer(Forwards { forwards: forwards.collect() })
}

/// Stops forwarding a port, and closes its connections
#[utoipa::path(post, path = "/api/v1/forward/stop", tag = "steer", request_body = AskForwardStop, responses(
    (status = 200, description = "it is closed", body = Shaped<Forwarded>),
    (status = 409, description = "it led nowhere", body = Refusal),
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

/// Registers the tunnel: a `CONNECT` request whose connection then leads to a port of another node. OpenAPI does not
/// support `CONNECT`, so the documentation lacks this route.
pub(super) fn tunnel_route(config: &mut web::ServiceConfig) {
    config.route("/api/v1/tunnel/{to:.+}", web::method(Method::CONNECT).to(tunnel));
}

async fn tunnel(
    context: web::Data<ApiContext>,
    to: web::Path<String>,
    mut payload: web::Payload,
) -> Result<HttpResponse, Failure> {
    let (who, port) = node_and_port(&to)
        .ok_or_else(|| Failure::usage(format!("{to:?} names no node and port"), "write nas:22"))?;
    let peer = named(&context, who).await?;
    let what = format!("cannot reach port {port} of {who}");
    let wanted = OpenPort { to: peer.to_string(), port };
    let opened = async {
        let stream = ask("forwarder", &context.services.open_port, wanted).await?;
        let stream = stream.map_err(|refused| Failure::refused(&what, refused))?;
        let accepted = stream.accepted().await;
        let refused =
            |error: std::io::Error| Failure::refused(&what, Refused { why: error.to_string() });
        accepted.map(|()| stream).map_err(refused)
    };
    let late = || Failure::refused(&what, Refused { why: "it did not answer in time".into() });
    let stream =
        tokio::time::timeout(TUNNEL_WITHIN, opened).await.unwrap_or_else(|_| Err(late()))?;
    let (rx, mut tx) = tokio::io::split(stream);
    actix_web::rt::spawn(async move {
        while let Some(Ok(bytes)) = payload.next().await {
            if tx.write_all(&bytes).await.is_err() {
                return;
            }
        }
        // Fails if the other end is gone, which does no harm.
        let _ = tx.shutdown().await;
    });
    let body = stream::unfold(rx, |mut rx| async {
        let mut bytes = vec![0; READ_BYTES];
        match rx.read(&mut bytes).await {
            Ok(0) => None,
            read => {
                bytes.truncate(*read.as_ref().unwrap_or(&0));
                Some((read.map(|_| web::Bytes::from(bytes)), rx))
            }
        }
    });
    Ok(HttpResponse::SwitchingProtocols().upgrade("kith-tunnel").streaming(body))
}
