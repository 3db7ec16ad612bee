//! Has the router in front of this machine forward the node's port, so that nodes elsewhere can dial it.
//!
//! [`PortLease`] decides when requests are sent. The caller of [`keep_open`] must make sure that the router may be
//! asked.

mod gateway;
mod mapping;
mod pcp;
mod pinhole;
mod upnp;
mod upnp_services;

use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;
use std::time::Duration;

use futures_util::future::{OptionFuture, join};
use gateway::Gateway;
use kith_mesh::Time;
use kith_mesh::peers::{PortError, RouterPort};
use kith_mesh::port_lease::PortLease;
use kith_os::clock::sleep;
use kith_store::boot_ms;
use mapping::Mapping;
pub use pcp::Nonce;
use pinhole::PinholeKeeper;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::cadence::{self, Cadence};

/// The lease that is requested: how long the router keeps the port open without a renewal, for example after a crash.
const LEASE: Duration = Duration::from_hours(1);
/// How often the route to the router is read.
const LOOK_EVERY: Duration = cadence::TICK;
/// Maximum duration of one request, over all protocols.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the router may take to close the port at the end.
const CLOSE: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub struct PortRequest {
    /// The address that the node listens on.
    pub listen: SocketAddr,
    /// Proves to the router that the port is ours. It must be the same after a restart.
    pub nonce: Nonce,
    /// The external port that was last granted, which is requested first.
    pub previous: Option<NonZeroU16>,
}

/// Asks for an early renewal. Receives the router's latest answer, or `None` if there is no router to ask.
pub type Refresh = oneshot::Sender<Option<RouterPort>>;

/// Keeps the port open on the router until `stop` resolves, and then closes it. `tell` is called
/// with the state after each request, and with `None` at the end or when the router changes.
/// `tell_pinhole` is the same for the router's IPv6 firewall.
pub async fn keep_open(
    request: PortRequest,
    cadence: Cadence,
    tell: impl Fn(Option<RouterPort>),
    tell_pinhole: impl Fn(Option<SocketAddr>),
    refreshes: mpsc::Receiver<Refresh>,
    stop: oneshot::Receiver<()>,
) {
    let mut keeper = Keeper { request, cadence: cadence.clone(), router: None };
    let mut pinhole = PinholeKeeper::default();
    // A request under way is cancelled, so that a slow router cannot use up the time for closing the port.
    tokio::select! {
        biased;
        _ = stop => {}
        () = keeper.run(&tell, refreshes) => {}
        () = pinhole.run(request, &cadence, &tell_pinhole) => {}
    }
    tell(None);
    tell_pinhole(None);
    let mapping = OptionFuture::from(keeper.router.as_mut().map(|(mapping, _)| mapping.close()));
    if timeout(CLOSE, join(mapping, pinhole.close())).await.is_err() {
        log::debug!("the router did not confirm in time that the port is closed");
    }
}

/// The public IPv4 address of the router in front of a node, if it tells. No port is opened.
pub async fn router_address(listen: SocketAddr) -> Option<IpAddr> {
    let gateway = Gateway::of(listen)?;
    match pcp::external_address(gateway).await {
        Some(ip) => Some(ip),
        None => upnp::external_address(gateway).await.ok(),
    }
}

/// The mapping on the current router.
struct Keeper {
    request: PortRequest,
    cadence: Cadence,
    router: Option<(Mapping, PortLease)>,
}

impl Keeper {
    async fn run(
        &mut self,
        tell: &impl Fn(Option<RouterPort>),
        mut refreshes: mpsc::Receiver<Refresh>,
    ) {
        let mut refresh: Option<Refresh> = None;
        loop {
            if self.follow_route() {
                tell(None);
            }
            if self.request_if_due().await {
                tell(self.state());
            }
            if let Some(refresh) = refresh.take() {
                // The caller may have stopped waiting.
                drop(refresh.send(self.state()));
            }
            let due_in = self.router.as_ref().map(|(_, lease)| lease.next_request().since(now()));
            let look_in = self.cadence.wait(LOOK_EVERY, cadence::LONG);
            tokio::select! {
                Some(received) = refreshes.recv() => refresh = Some(received),
                () = sleep(due_in.map_or(look_in, |wait| wait.min(look_in))) => {}
            }
            if let (Some(_), Some((_, lease))) = (&refresh, &mut self.router) {
                lease.hurry();
            }
        }
    }

    /// Switches to the gateway of the default route. Returns whether it has changed.
    fn follow_route(&mut self) -> bool {
        let gateway = Gateway::of(self.request.listen);
        if gateway == self.router.as_ref().map(|(mapping, _)| mapping.gateway) {
            return false;
        }
        // The port on the old router cannot be closed from here. It closes when its lease ends.
        let PortRequest { nonce, previous, .. } = self.request;
        self.router = gateway
            .map(|gateway| (Mapping::new(gateway, nonce), PortLease::new(previous.is_some())));
        true
    }

    /// Opens or renews the port if that is due. Returns whether it was.
    async fn request_if_due(&mut self) -> bool {
        let sent = now();
        let Some((mapping, lease)) = &mut self.router else { return false };
        if sent < lease.next_request() {
            return false;
        }
        let result = timeout(REQUEST_TIMEOUT, mapping.request(self.request.previous)).await;
        lease.set_low_power(self.cadence.is_low_power());
        lease.record(sent, now(), result.unwrap_or(Err(PortError::Silent)));
        match lease.state() {
            Some(Ok(port)) => self.request.previous = NonZeroU16::new(port.public.port()),
            Some(Err(PortError::Silent)) => mapping.expire(),
            Some(Err(_)) | None => mapping.close().await,
        }
        true
    }

    fn state(&self) -> Option<RouterPort> {
        let (mapping, lease) = self.router.as_ref()?;
        Some(RouterPort { router: mapping.gateway.router.into(), result: lease.state()?.clone() })
    }
}

/// The time since boot. Like a lease, it goes on while this machine is suspended.
fn now() -> Time {
    Time::from_ms(boot_ms())
}
