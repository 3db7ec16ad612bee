//! Sends one HTTP request through a tunnel to the web UI of another node.

use std::error::Error;
use std::fmt::Display;

use actix_web::http::StatusCode;
use bytes::Bytes;
use hyper::body::{Body, Incoming};
use hyper::header::{CONNECTION, HOST};
use hyper::http::request::Builder;
use hyper_util::rt::TokioIo;
use kith_actors::messages::OpenPort;
use kith_mesh::NodeId;
use kith_net::tunnel::pipe::byte_stream;
use kith_streams::forwarder::{NOT_GRANTED, WEB_UI_PORT};
use kith_text::device_argument;
use kith_text::program::{KITH, PROGRAM};

use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::state::sessions::{HOST_HEADER, RUN_HEADER};

/// Why a request to another node's web UI failed.
#[derive(Debug)]
pub(super) enum RemoteError {
    NotGranted,
    Unreachable(String),
    /// The exchange broke off, or was not valid HTTP.
    Http(String),
    /// This daemon could not make the request.
    Local(Failure),
}

impl RemoteError {
    pub(super) fn http(error: impl Display) -> RemoteError {
        RemoteError::Http(error.to_string())
    }

    fn of_tunnel(why: String) -> RemoteError {
        if why.contains(NOT_GRANTED) {
            RemoteError::NotGranted
        } else {
            RemoteError::Unreachable(why)
        }
    }

    /// Says what to run, and where.
    pub(super) fn explain(self, context: &ApiContext, node: NodeId, status: StatusCode) -> Failure {
        let view = context.view();
        let name = view.name(&node);
        let me = context.facts.id;
        let grant = format!("{PROGRAM} open --grant {}", device_argument(&view.name(&me), me));
        let (why, remedy) = match self {
            RemoteError::NotGranted => (
                format!("{name} has not granted access to this node"),
                format!("on {name}, run: {grant}"),
            ),
            RemoteError::Unreachable(why) => (
                why,
                format!(
                    "run {PROGRAM} status on {name}, and {KITH} why {} here",
                    device_argument(&name, node)
                ),
            ),
            RemoteError::Http(why) => (format!("the request failed: {why}"), "try again".into()),
            RemoteError::Local(failure) => return failure,
        };
        let code = if status == StatusCode::UNAUTHORIZED { Code::Denied } else { Code::Refused };
        Failure::new(status, code, format!("cannot open the web UI of {name}"), why, remedy)
    }
}

/// Opens a tunnel and sends the request of a browser at `host`. The tunnel ends with the response's
/// body.
pub(super) async fn send<B>(
    context: &ApiContext,
    node: NodeId,
    host: &str,
    request: Builder,
    body: B,
) -> Result<hyper::Response<Incoming>, RemoteError>
where
    B: Body<Data = Bytes> + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let request = request.header(HOST_HEADER, host).header(RUN_HEADER, &context.sessions.run);
    let request = request.header(HOST, "localhost").header(CONNECTION, "close").body(body);
    let request = request.map_err(RemoteError::http)?;
    let open = OpenPort { to: node, port: WEB_UI_PORT, probe: false };
    let opened = context.ask(open).await;
    let (sender, mut receiver) =
        opened.map_err(RemoteError::Local)?.map_err(|refused| RemoteError::Http(refused.why))?;
    receiver.established().await.map_err(RemoteError::of_tunnel)?;
    let (stream, moving) = byte_stream(&sender, receiver);
    actix_web::rt::spawn(moving);
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
    let (mut requests, connection) = handshake.map_err(RemoteError::http)?;
    actix_web::rt::spawn(async move {
        if let Err(error) = connection.await {
            log::debug!("a connection to the web UI of {} failed: {error}", node.short());
        }
    });
    requests.send_request(request).await.map_err(RemoteError::http)
}
