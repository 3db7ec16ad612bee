//! The PortMapper keeps the node's port open on the router, and tells the PeerRegistry the outcome.
//!
//! The Supervisor starts the PortMapper once the PeerRegistry says that a router may be asked, or for an invitation.

use std::net::SocketAddr;

use actix::{
    Actor, ActorContext, ActorFutureExt, AsyncContext, Context, Handler, Recipient, ResponseFuture,
    WrapFuture,
};
use kith_mesh::peers::{Event, Peers, RouterPort};
use kith_net::cadence::Cadence;
use kith_net::port_mapping::{PortRequest, Refresh, keep_open};
use kith_text::escape_to;
use tokio::sync::{mpsc, oneshot};

use super::lifeline::Lifeline;
use super::messages::{RefreshRouterPort, Stop, Tell};
use super::send::try_send;

/// Maximum width of a router's error in the log, in columns.
const ERROR_COLUMNS_MAX: usize = 200;
/// Maximum number of refreshes that wait for the router.
const REFRESHES_MAX: usize = 16;

pub struct PortMapper {
    request: PortRequest,
    cadence: Cadence,
    told: Recipient<Tell<Peers>>,
    /// Set when the actor starts.
    refreshes: Option<mpsc::Sender<Refresh>>,
    /// Dropping this sender closes the port.
    open: Option<oneshot::Sender<()>>,
    /// Dropping this sender answers [`Stop`]. This happens when the actor ends.
    stopping: Option<oneshot::Sender<()>>,
    lifeline: Lifeline,
}

impl PortMapper {
    /// Opens the port, and tells `told` what the router says.
    pub fn new(
        request: PortRequest,
        cadence: Cadence,
        told: Recipient<Tell<Peers>>,
        lifeline: Lifeline,
    ) -> PortMapper {
        PortMapper { request, cadence, told, refreshes: None, open: None, stopping: None, lifeline }
    }
}

/// The log line for a new answer of the router.
fn said(port: &RouterPort) -> String {
    let router = port.router;
    match &port.result {
        Ok(open) => {
            let protocol = open.protocol.as_str();
            format!("the router {router} forwards {} to this node ({protocol})", open.public)
        }
        Err(error) => {
            let error = escape_to(&error.to_string(), ERROR_COLUMNS_MAX);
            format!("the router {router} forwards no port to this node: {error}")
        }
    }
}

impl Actor for PortMapper {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Context<Self>) {
        let (open, closed) = oneshot::channel();
        self.open = Some(open);
        let (refresh, refreshes) = mpsc::channel(REFRESHES_MAX);
        self.refreshes = Some(refresh);
        let request = self.request;
        let cadence = self.cadence.clone();
        let told = self.told.clone();
        let keep = async move {
            let last = std::cell::RefCell::new(None);
            let tell = |port: Option<RouterPort>| {
                if *last.borrow() != port {
                    port.iter().for_each(|port| log::info!("{}", said(port)));
                    last.replace(port.clone());
                }
                // If this message is lost, the next renewal reports the state again.
                try_send(&told, Tell::new(Event::Router(port)));
            };
            let last_pinhole = std::cell::Cell::new(None);
            let tell_pinhole = |addr: Option<SocketAddr>| {
                if last_pinhole.replace(addr) != addr
                    && let Some(addr) = addr
                {
                    log::info!("the router's IPv6 firewall lets connections to {addr} in (PCP)");
                }
                try_send(&told, Tell::new(Event::Pinhole(addr)));
            };
            keep_open(request, cadence, tell, tell_pinhole, refreshes, closed).await;
        };
        ctx.spawn(keep.into_actor(self).map(|(), _, ctx| ctx.stop()));
    }

    fn stopped(&mut self, _: &mut Context<Self>) {
        self.lifeline.release();
    }
}

impl Handler<RefreshRouterPort> for PortMapper {
    type Result = ResponseFuture<Option<RouterPort>>;

    fn handle(&mut self, _: RefreshRouterPort, _: &mut Context<Self>) -> Self::Result {
        let (refresh, answer) = oneshot::channel();
        let queued = self.refreshes.as_ref().is_some_and(|queue| queue.try_send(refresh).is_ok());
        // If the queue is full, a refresh is due anyway.
        Box::pin(async move { if queued { answer.await.ok().flatten() } else { None } })
    }
}

impl Handler<Stop> for PortMapper {
    type Result = ResponseFuture<()>;

    fn handle(&mut self, _: Stop, _: &mut Context<Self>) -> Self::Result {
        self.open = None;
        let (stopping, stopped) = oneshot::channel();
        self.stopping = Some(stopping);
        Box::pin(async {
            // An error means that the actor has ended, as it should.
            let _ = stopped.await;
        })
    }
}
