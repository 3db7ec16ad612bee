//! Accepts the connections of the API and serves HTTP on them.
//!
//! An HTTP service of actix wakes its thread twice a second to update the `Date` header. So a service exists only while
//! there are connections, and for a moment afterwards.

use std::io;
use std::task::Poll;
use std::time::Duration;

use actix_http::HttpService;
use actix_service::{IntoServiceFactory, map_config};
use actix_web::dev::{AppConfig, Service, ServiceFactory};
use actix_web::web;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::guard::REQUEST_TIMEOUT;
use super::server::{CONNECTIONS_MAX, app};
use crate::base::context::{ApiContext, Drain};

/// Timeout of idle connections.
const KEEP_ALIVE: Duration = Duration::from_secs(15);
/// How long a client may take to close its end of a connection.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long requests under way may take after the API was told to stop.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a service is kept after its last connection, because scripts run one command after another.
const LINGER: Duration = Duration::from_secs(3);
/// Pause after a failed accept, which usually means that the process has no file descriptors left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(500);

/// Serves the connections of these sockets until `stop` begins.
pub(crate) async fn serve(
    listeners: Vec<std::net::TcpListener>,
    context: web::Data<ApiContext>,
    stop: Drain,
) -> io::Result<()> {
    let listeners = listeners.into_iter().map(register).collect::<io::Result<Vec<_>>>()?;
    let mut running = JoinSet::new();
    let accepting = async {
        loop {
            let first = accept(&listeners).await;
            serve_until_idle(first, &listeners, &mut running, &context, &stop).await?;
        }
    };
    let result = tokio::select! {
        () = stop.wait() => Ok(()),
        failed = accepting => failed,
    };
    drop(listeners);
    if timeout(SHUTDOWN_TIMEOUT, all_ended(&mut running)).await.is_err() {
        log::debug!("closing {} API connections that are still in use", running.len());
        running.shutdown().await;
    }
    result
}

fn register(listener: std::net::TcpListener) -> io::Result<TcpListener> {
    listener.set_nonblocking(true)?;
    TcpListener::from_std(listener)
}

/// Starts a service, and serves `stream` and further connections until none is left.
async fn serve_until_idle(
    mut stream: TcpStream,
    listeners: &[TcpListener],
    running: &mut JoinSet<()>,
    context: &web::Data<ApiContext>,
    stop: &Drain,
) -> io::Result<()> {
    let stop = stop.clone();
    let factory = HttpService::build()
        .keep_alive(KEEP_ALIVE)
        .client_request_timeout(REQUEST_TIMEOUT)
        .client_disconnect_timeout(DISCONNECT_TIMEOUT)
        .graceful_shutdown_signal(move || {
            let stop = stop.clone();
            async move { stop.wait().await }
        })
        .h1(map_config(app(context.clone()).into_factory(), |()| AppConfig::default()));
    let service = factory.new_service(()).await;
    let service = service.map_err(|()| io::Error::other("the HTTP service did not start"))?;
    loop {
        let peer = stream.peer_addr().ok();
        // An event in a stream must not wait for the acknowledgement of the one before.
        if let Err(error) = stream.set_nodelay(true) {
            log::debug!("cannot turn off the send delay of an API connection: {error}");
        }
        let serving = service.call((stream, peer));
        running.spawn_local(async move {
            if let Err(error) = serving.await {
                log::debug!("an API connection failed: {error}");
            }
        });
        while running.try_join_next().is_some() {}
        while running.len() >= CONNECTIONS_MAX {
            running.join_next().await;
        }
        stream = tokio::select! {
            next = accept(listeners) => next,
            () = idle(running) => return Ok(()),
        };
    }
}

/// The next connection on any of these sockets. Cancel safe.
async fn accept(listeners: &[TcpListener]) -> TcpStream {
    loop {
        let accepted = std::future::poll_fn(|cx| {
            let mut polled = listeners.iter().map(|listener| listener.poll_accept(cx));
            polled.find(Poll::is_ready).unwrap_or(Poll::Pending)
        });
        match accepted.await {
            Ok((stream, _)) => return stream,
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
            Err(error) => {
                log::warn!("the control API cannot accept a connection: {error}");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Waits until the service of these connections is no longer needed. Cancel safe.
pub(crate) async fn idle(running: &mut JoinSet<()>) {
    all_ended(running).await;
    sleep(LINGER).await;
}

/// The panic hook has already logged a connection that ended with a panic.
async fn all_ended(running: &mut JoinSet<()>) {
    while running.join_next().await.is_some() {}
}
