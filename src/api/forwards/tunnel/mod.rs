//! `CONNECT /api/v1/tunnel/WHO:PORT`: the connection of the request then leads to a port of another node. OpenAPI does
//! not support `CONNECT`, so the generated documentation lacks this route.

pub mod frames;

use std::io;
use std::pin::pin;
use std::time::Duration;

use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use bytes::{Bytes, BytesMut};
use futures_util::{Stream, StreamExt, stream};
use kith_actors::messages::{OpenPort, Refused};
use kith_net::tunnel::pipe::{PipeOutput, PipeReceiver, PipeSender};
use kith_streams::forward_spec::node_and_port;
use serde::Deserialize;

use self::frames::{FRAMED, TunnelFrame};
use crate::base::context::ApiContext;
use crate::base::failure::Failure;
use crate::base::lookup::named;

/// How long a tunnel without frames may take to reach its port; shorter than the timeout of a request.
const BARE_WITHIN: Duration = Duration::from_millis(4500);

#[derive(Deserialize)]
struct Options {
    #[serde(default)]
    framed: bool,
}

pub(crate) fn route(config: &mut web::ServiceConfig) {
    config.route("/api/v1/tunnel/{to:.+}", web::method(Method::CONNECT).to(tunnel));
}

async fn tunnel(
    context: web::Data<ApiContext>,
    to: web::Path<String>,
    options: web::Query<Options>,
    payload: web::Payload,
) -> Result<HttpResponse, Failure> {
    let (who, port) = node_and_port(&to).ok_or_else(|| {
        Failure::usage(format!("{to:?} is not of the form WHO:PORT"), "write nas:22")
    })?;
    let to = named(&context, who).await?;
    let who = context.name_of(who);
    let refused = |why| Failure::refused(&format!("cannot reach port {port} of {who}"), why);
    let open = OpenPort { to, port, probe: false };
    let opened = context.ask(open).await?;
    let (sender, mut receiver) = opened.map_err(refused)?;
    let mut response = HttpResponse::SwitchingProtocols();
    if options.framed {
        actix_web::rt::spawn(send_frames(payload, sender));
        return Ok(response.upgrade(FRAMED).streaming(receive_frames(receiver)));
    }
    let established = tokio::time::timeout(BARE_WITHIN, receiver.established()).await;
    let established = established.unwrap_or_else(|_| Err("it did not answer in time".into()));
    established.map_err(|why| refused(Refused { why }))?;
    actix_web::rt::spawn(send_bare(payload, sender));
    Ok(response.upgrade("kith-tunnel").streaming(receive_bare(receiver)))
}

/// Passes the client's frames on. Returning early resets the connection: the client is gone or sent an invalid frame.
async fn send_frames(mut payload: web::Payload, sender: PipeSender) {
    let mut buffer = BytesMut::new();
    loop {
        let next = match TunnelFrame::decode(&mut buffer) {
            Ok(Some(TunnelFrame::Data(bytes))) => Some(bytes),
            Ok(Some(TunnelFrame::Eof)) => None,
            Ok(None) => {
                let Some(Ok(bytes)) = payload.next().await else { return };
                buffer.extend_from_slice(&bytes);
                continue;
            }
            Ok(Some(_)) | Err(_) => return,
        };
        if sender.send(next).await.is_err() {
            return;
        }
    }
}

fn receive_frames(receiver: PipeReceiver) -> impl Stream<Item = Result<Bytes, !>> {
    stream::unfold(Some((receiver, false)), async |state| {
        let (mut receiver, established) = state?;
        if !established && let Err(why) = receiver.established().await {
            return Some((Ok(TunnelFrame::Refused(why).encode()), None));
        }
        let (frame, last) = match receiver.receive().await {
            PipeOutput::Bytes(bytes) => (TunnelFrame::Data(bytes), false),
            PipeOutput::Eof => (TunnelFrame::Eof, false),
            PipeOutput::Closed(Ok(())) => (TunnelFrame::Done, true),
            PipeOutput::Closed(Err(why)) => (TunnelFrame::Reset(why), true),
        };
        Some((Ok(frame.encode()), (!last).then_some((receiver, true))))
    })
}

/// Passes the client's bytes on, and an EOF when it closes.
async fn send_bare(mut payload: web::Payload, sender: PipeSender) {
    // The HTTP server drops its read buffer if the client closes while the body is held back. So an EOF that directly
    // follows a blocked write may lack bytes, and becomes a reset.
    let mut held_back = false;
    loop {
        let (next, waited) = noting_wait(payload.next()).await;
        held_back &= !waited;
        let Some(Ok(bytes)) = next else { break };
        let (sent, waited) = noting_wait(sender.send(Some(bytes))).await;
        if sent.is_err() {
            return;
        }
        held_back |= waited;
    }
    if !held_back && sender.send(None).await.is_ok() {
        sender.closed().await;
    }
}

/// The output of a future, and whether it was not ready at once.
async fn noting_wait<T>(future: impl Future<Output = T>) -> (T, bool) {
    let mut future = pin!(future);
    match futures_util::poll!(&mut future) {
        std::task::Poll::Ready(output) => (output, false),
        std::task::Poll::Pending => (future.await, true),
    }
}

fn receive_bare(receiver: PipeReceiver) -> impl Stream<Item = io::Result<Bytes>> {
    stream::unfold(Some(receiver), async |receiver| {
        let mut receiver = receiver?;
        match receiver.receive().await {
            PipeOutput::Bytes(bytes) => Some((Ok(bytes), Some(receiver))),
            PipeOutput::Eof | PipeOutput::Closed(Ok(())) => None,
            PipeOutput::Closed(Err(why)) => Some((Err(io::Error::other(why)), None)),
        }
    })
}
