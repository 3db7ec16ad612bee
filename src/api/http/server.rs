//! Starts the HTTP server on a loopback address: one thread, with limits on everything.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use actix::Arbiter;
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceFactory, ServiceRequest, ServiceResponse};
use actix_web::middleware::{Next, from_fn};
use actix_web::{App, Error, web};
use futures_util::future::BoxFuture;
use kith_actors::messages::{MailView, PiecesView};
use kith_actors::services::Services;
use kith_mesh::view::View;
use kith_net::listening::bind;
use kith_store::state_dir::StateDir;
use kith_store::uploads::Uploads;
use tokio::sync::{oneshot, watch};

use super::connections;
use super::guard::guard;
use crate::base::access::AllowedHosts;
use crate::base::bodies;
use crate::base::context::{ApiContext, DaemonInfo, Drain};
use crate::base::state::sessions::Sessions;
use crate::base::thread::ApiThread;
use crate::forwards::tunnel;
use crate::routes;
use crate::ui::page;

/// Maximum number of concurrent connections.
pub const CONNECTIONS_MAX: usize = 128;
/// Maximum number of threads for the blocking calls of requests.
const BLOCKING_THREADS_MAX: usize = 2;

/// How many free ports are tried to find one that is free on both loopback addresses.
const PORT_ATTEMPTS: usize = 8;

/// Why the API could not be started. Nothing is left running.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// The address is not a loopback one. The API has no TLS, so it must not be reachable from other machines.
    #[error("the control API listens on loopback addresses only, not on {0}")]
    NotLoopback(SocketAddr),
    #[error("cannot listen for the control API on {addr}")]
    Listen { addr: SocketAddr, source: std::io::Error },
}

pub struct RunningApi {
    pub addr: SocketAddr,
    /// Stops the API. Requests under way get a moment to finish.
    pub stop: Drain,
    /// A future that completes when the API has stopped. Dropping it ends the API at once.
    pub server: BoxFuture<'static, std::io::Result<()>>,
    pub(crate) context: web::Data<ApiContext>,
}

/// The sockets of the API, and where its sign-ins are kept.
pub struct Endpoint {
    listener: TcpListener,
    addr: SocketAddr,
    /// The same port on the other loopback address.
    twin: Option<TcpListener>,
    /// Whether no other program can have the port on either loopback address. Browsers try both for `*.localhost`, so
    /// such a program would receive the sign-in links for other nodes.
    exclusive: bool,
    pub(crate) state: Option<Arc<StateDir>>,
}

impl Endpoint {
    /// Listens on `listen`. For port 0, takes the `previous` port if it is free, and else any free one.
    pub fn bind(listen: SocketAddr, previous: Option<u16>) -> Result<Endpoint, ApiError> {
        if !listen.ip().is_loopback() {
            return Err(ApiError::NotLoopback(listen));
        }
        let cannot = |source| ApiError::Listen { addr: listen, source };
        if listen.port() != 0 {
            return Endpoint::at(listen).map_err(cannot);
        }
        let ports = previous.into_iter().chain([0; PORT_ATTEMPTS]);
        let mut bound = ports.filter_map(|port| Endpoint::at((listen.ip(), port).into()).ok());
        let suits = |endpoint: &Endpoint| endpoint.exclusive || twin_of(listen.ip()).is_none();
        bound.find(suits).map_or_else(|| Endpoint::at(listen).map_err(cannot), Ok)
    }

    fn at(addr: SocketAddr) -> std::io::Result<Endpoint> {
        let listener = bind(addr)?;
        let addr = listener.local_addr()?;
        let (twin, exclusive) = match twin_of(addr.ip()).map(|ip| bind((ip, addr.port()).into())) {
            Some(Ok(twin)) => (Some(twin), true),
            // Any other error means that this machine lacks the address.
            Some(Err(error)) => (None, error.kind() != ErrorKind::AddrInUse),
            None => (None, false),
        };
        Ok(Endpoint { listener, addr, twin, exclusive, state: None })
    }
}

/// The other address of `localhost`.
fn twin_of(ip: IpAddr) -> Option<IpAddr> {
    match ip {
        IpAddr::V4(Ipv4Addr::LOCALHOST) => Some(Ipv6Addr::LOCALHOST.into()),
        IpAddr::V6(Ipv6Addr::LOCALHOST) => Some(Ipv4Addr::LOCALHOST.into()),
        _ => None,
    }
}

/// Starts the API on sockets that are already bound. The API refuses requests once `drain` has
/// begun. Must be called inside an actix system.
pub fn serve(
    endpoint: Endpoint,
    services: Services,
    facts: DaemonInfo,
    view: watch::Receiver<Arc<View>>,
    pieces: watch::Receiver<Arc<PiecesView>>,
    mail: watch::Receiver<Arc<MailView>>,
    drain: Drain,
) -> Result<RunningApi, ApiError> {
    let Endpoint { listener, addr, twin, exclusive, state } = endpoint;
    let cannot = |source| ApiError::Listen { addr, source };
    let sessions = Sessions::load(state, addr.port(), exclusive).map_err(cannot)?;
    let uploads = Uploads::new(facts.downloads.clone(), &facts.id.short());
    let context = web::Data::new(ApiContext {
        services,
        facts,
        view,
        pieces,
        mail,
        places: Default::default(),
        hosts: AllowedHosts::of(addr).with_subdomains(exclusive),
        addr,
        sessions,
        links: Default::default(),
        tickets: Default::default(),
        uploads: Arc::new(uploads),
        tidies: AtomicBool::new(false),
        drain,
        requests: Default::default(),
    });
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(BLOCKING_THREADS_MAX)
        .build()
        .map_err(cannot)?;
    let thread = ApiThread(Arbiter::with_tokio_rt(|| runtime));
    let listeners = [listener].into_iter().chain(twin).collect();
    let stop = Drain::default();
    let (done, ended) = oneshot::channel();
    let (shared, stopping) = (context.clone(), stop.clone());
    thread.0.spawn_fn(move || {
        actix::spawn(async move {
            // Nobody waits for the result if the server's future was dropped.
            drop(done.send(connections::serve(listeners, shared, stopping).await));
        });
    });
    let server = Box::pin(async move {
        let _thread = thread;
        ended.await.map_err(|_| std::io::Error::other("its thread has ended"))?
    });
    Ok(RunningApi { addr, stop, server, context })
}

/// The application: all routes behind the guard.
pub(crate) fn app(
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
