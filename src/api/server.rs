//! Starts the HTTP server on a loopback address: one worker, with limits on everything.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{Server, ServerHandle, ServiceFactory, ServiceRequest, ServiceResponse};
use actix_web::middleware::{Next, from_fn};
use actix_web::{App, Error, HttpServer, web};
use tokio::sync::watch;

use super::access::AllowedHosts;
use super::context::{ApiContext, DaemonInfo, Drain};
use super::guard::{REQUEST_TIMEOUT, guard};
use super::{bodies, page, routes, tunnel};
use crate::actors::messages::{MailView, PiecesView};
use crate::actors::services::Services;
use crate::mesh::view::View;
use crate::store::uploads::Uploads;

/// Maximum number of concurrent connections.
pub const CONNECTIONS_MAX: usize = 128;
/// Maximum number of connections waiting to be accepted.
const BACKLOG: u32 = 64;
/// Timeout of idle connections.
const KEEP_ALIVE: Duration = Duration::from_secs(15);

/// Why the API could not be started. Nothing is left running.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// The address is not a loopback one. The API has no TLS, so it must not be reachable from other machines.
    #[error("the control API listens on loopback addresses only, not on {0}")]
    NotLoopback(SocketAddr),
    /// Listening failed.
    #[error("cannot listen for the control API on {addr}")]
    Listen {
        /// The address.
        addr: SocketAddr,
        /// The error of the operating system.
        source: std::io::Error,
    },
}

/// A running API.
pub struct RunningApi {
    /// The address on which the API listens.
    pub addr: SocketAddr,
    /// Stops the API.
    pub handle: ServerHandle,
    /// A future that completes when the API has stopped. The server only runs while this future is polled.
    pub server: Server,
}

/// Starts the API on `listen`; port 0 takes any free one. The API refuses requests once `drain` has begun. Must be
/// called inside an actix system.
pub fn serve(
    listen: SocketAddr,
    services: Services,
    facts: DaemonInfo,
    view: watch::Receiver<Arc<View>>,
    pieces: watch::Receiver<Arc<PiecesView>>,
    mail: watch::Receiver<Arc<MailView>>,
    drain: Drain,
) -> Result<RunningApi, ApiError> {
    if !listen.ip().is_loopback() {
        return Err(ApiError::NotLoopback(listen));
    }
    let cannot = |source| ApiError::Listen { addr: listen, source };
    let listener = TcpListener::bind(listen).map_err(cannot)?;
    let addr = listener.local_addr().map_err(cannot)?;
    let uploads = Uploads::new(facts.downloads.clone(), &facts.id.short());
    let context = web::Data::new(ApiContext {
        services,
        facts,
        view,
        pieces,
        mail,
        places: Default::default(),
        hosts: AllowedHosts::of(addr),
        addr,
        sessions: Default::default(),
        links: Default::default(),
        uploads: Arc::new(uploads),
        tidies: AtomicBool::new(false),
        drain,
        requests: Default::default(),
    });
    let server = HttpServer::new(move || app(context.clone()))
        .workers(1)
        .worker_max_blocking_threads(2)
        .max_connections(CONNECTIONS_MAX)
        .backlog(BACKLOG)
        .keep_alive(KEEP_ALIVE)
        .client_request_timeout(REQUEST_TIMEOUT)
        .client_disconnect_timeout(Duration::from_secs(1))
        .disable_signals()
        .shutdown_timeout(1)
        .listen(listener)
        .map_err(cannot)?
        .run();
    Ok(RunningApi { addr, handle: server.handle(), server })
}

/// The application: all routes behind the guard.
pub(super) fn app(
    context: web::Data<ApiContext>,
) -> App<
    impl ServiceFactory<
        ServiceRequest,
        Config = (),
        Response = ServiceResponse<BoxBody>,
        Error = Error,
        InitError = (),
    >,
> {
    App::new()
        .app_data(context)
        .configure(bodies::extractors)
        .configure(routes::serve)
        .configure(tunnel::route)
        .default_service(web::to(page::serve))
        .wrap(from_fn(guard))
        .wrap(from_fn(count))
}

/// Counts all answers, including refusals by the guard.
async fn count<B: MessageBody>(
    context: web::Data<ApiContext>,
    req: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<B>, Error> {
    let answer = next.call(req).await;
    context.requests.answered(match &answer {
        Ok(response) => response.status(),
        Err(error) => error.as_response_error().status_code(),
    });
    answer
}
