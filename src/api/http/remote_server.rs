//! Serves the web UI on the connections of granted members. They never touch a socket of this machine, so nothing else
//! can pass for one of them.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use actix_http::HttpService;
use actix_service::{IntoServiceFactory, map_config};
use actix_web::dev::{AppConfig, Extensions, Service, ServiceFactory};
use actix_web::web;
use kith_actors::messages::{WebUiAccess, WebUiConnection};
use kith_net::tunnel::pipe::byte_stream;
use kith_store::web_grants::WebGrant;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::connections::idle;
use super::server::app;
use crate::base::context::ApiContext;

/// Maximum number of connections that wait to be served.
const BACKLOG: usize = 128;

/// A connection, with the grant that admitted it.
struct MemberStream {
    grant: WebGrant,
    stream: DuplexStream,
}

/// Serves connections until the Forwarder ends. Dropping the future resets them.
pub(crate) async fn serve(context: web::Data<ApiContext>) {
    let (queue, mut connections) = mpsc::channel(BACKLOG);
    if let Err(error) = context.send(WebUiAccess::Serve(queue)).await {
        return log::error!("other nodes cannot open the web UI: {error}");
    }
    // Most nodes grant nothing, and need no second copy of the application.
    while let Some(first) = connections.recv().await {
        serve_until_idle(first, &mut connections, context.clone()).await;
    }
}

/// Starts a service, and serves `connection` and further ones until none is left.
async fn serve_until_idle(
    mut connection: WebUiConnection,
    connections: &mut mpsc::Receiver<WebUiConnection>,
    context: web::Data<ApiContext>,
) {
    let factory = HttpService::build()
        // The link may be interrupted for long. The Forwarder bounds the connections and their wait.
        .client_request_timeout(std::time::Duration::ZERO)
        .on_connect_ext(|io: &MemberStream, data: &mut Extensions| {
            data.insert(io.grant);
        })
        .h1(map_config(app(context).into_factory(), |()| AppConfig::default()));
    let Ok(service) = factory.new_service(()).await else {
        return log::error!("other nodes cannot open the web UI: its server did not start");
    };
    let mut running = JoinSet::new();
    loop {
        let WebUiConnection { grant, sender, receiver } = connection;
        let (stream, moving) = byte_stream(&sender, receiver);
        let serving = service.call((MemberStream { grant, stream }, None));
        running.spawn_local(async move {
            tokio::select! {
                // After a revocation, requests that have already arrived must not be served.
                biased;
                () = sender.closed() => {}
                (served, ()) = futures_util::future::join(serving, moving) => {
                    if let Err(error) = served {
                        log::debug!("a web UI connection of {} failed: {error}", grant.node.short());
                    }
                }
            }
        });
        while running.try_join_next().is_some() {}
        let next = tokio::select! {
            next = connections.recv() => next,
            () = idle(&mut running) => None,
        };
        let Some(next) = next else { return };
        connection = next;
    }
}

impl AsyncRead for MemberStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for MemberStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
