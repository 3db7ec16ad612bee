//! Finds other nodes of the network on the local network, and announces this node there, by multicast DNS (RFC 6762,
//! 6763).
//!
//! Anybody on the local network can forge an announcement. An announcement is only a hint of an address to dial: TLS
//! proves who answers there. The PeerRegistry keeps at most 64 announcements.

mod instance;
mod private;
mod sightings;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use kith_mesh::NodeId;
use kith_mesh::peers::LanEvent;
use mdns_sd::{
    DaemonEvent, IP_CHECK_INTERVAL_IN_SECS_DEFAULT, IfKind, Receiver, RecvTimeoutError,
    ServiceDaemon, ServiceEvent, ServiceInfo,
};
use socket2::{Domain, Socket, Type};

pub use self::private::DiscoveryKey;
use self::sightings::Sightings;
use crate::cadence::{self, Cadence};
use crate::interfaces;

/// The service type in DNS-SD.
const SERVICE: &str = "_kith._tcp.local.";
/// The port of multicast DNS.
const PORT: u16 = 5353;
/// How often discovery looks at the time until the announcement is out.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// In low-power mode, the seconds between two reads of this machine's addresses by the library.
const LOW_POWER_ADDRESS_CHECK_S: u32 = 60;
/// Wait before discovery reports that no interface has accepted the announcement. Probing alone takes 0.75 s.
const ANNOUNCED_IN: Duration = Duration::from_secs(5);
/// Interval at which the current announcements are reported again. This sends no packet.
const REPEAT_EVERY: Duration = Duration::from_secs(120);
/// How long a node browses in a crowd. The library first refreshes a record after 96 s.
const BROWSE_FOR: Duration = Duration::from_secs(80);
/// How long one private announcement is used, and when a node in a crowd browses again.
const RENEW_EVERY: Duration = Duration::from_hours(1);
/// Maximum time for asking the library to shut down.
const SHUTDOWN_PATIENCE: Duration = Duration::from_secs(10);
/// Pause between two requests to shut down.
const SHUTDOWN_RETRY_EVERY: Duration = Duration::from_millis(20);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Announcement {
    pub id: NodeId,
    /// The network's name; only a hash of it is announced.
    pub network: String,
    /// The port to dial.
    pub port: u16,
    /// The addresses to announce.
    pub at: AnnouncedAddrs,
    /// The key with which private announcements are read; none without a member list.
    pub key: Option<DiscoveryKey>,
    /// Whether this node's own announcement is private, which needs the key.
    pub is_private: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AnnouncedAddrs {
    /// All addresses of this machine, updated as they change.
    Every,
    /// All IPv4 addresses of this machine.
    EveryV4,
    /// Only these addresses, while this machine has them.
    These(Vec<IpAddr>),
}

/// The node cannot be reached from other machines, so there is nothing to announce.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "mDNS has no effect: this node listens only on {0}, which other machines cannot reach; set \
     network.controller.listen.addr = \"::\", or network.discovery.mdns = false"
)]
pub struct LoopbackOnly(pub IpAddr);

/// Why discovery cannot start. Nothing is left running.
#[derive(Debug, thiserror::Error)]
pub enum DiscoveryError {
    /// Another program holds the port exclusively.
    #[error(
        "another program has exclusive use of UDP port {PORT} ({0}); stop it, or have it share the port"
    )]
    Taken(std::io::Error),
    /// The operating system refuses.
    #[error("cannot use multicast: {0}")]
    System(String),
}

impl Announcement {
    /// The public announcement of a node at its `advertise` addresses, or at `listen` if there are none. DNS-SD has one port
    /// for all addresses, so only addresses with the port of the first address are announced.
    pub fn of(
        id: NodeId,
        network: &str,
        listen: SocketAddr,
        advertise: &[SocketAddr],
    ) -> Result<Announcement, LoopbackOnly> {
        let ip = listen.ip().to_canonical();
        if ip.is_loopback() {
            return Err(LoopbackOnly(ip));
        }
        let (port, at) = match advertise.first() {
            Some(first) => {
                let same = advertise.iter().filter(|addr| addr.port() == first.port());
                (first.port(), AnnouncedAddrs::These(same.map(SocketAddr::ip).collect()))
            }
            None if !ip.is_unspecified() => (listen.port(), AnnouncedAddrs::These(vec![ip])),
            None if listen.is_ipv4() => (listen.port(), AnnouncedAddrs::EveryV4),
            None => (listen.port(), AnnouncedAddrs::Every),
        };
        Ok(Announcement { id, network: network.into(), port, at, key: None, is_private: false })
    }
}

/// Announces this node and watches for other nodes.
pub struct Discovery {
    library: ServiceDaemon,
    seen: Receiver<ServiceEvent>,
    /// Receives the events of a new browse. This receiver replaces `seen` once the library has closed the old channel.
    next_browse: Option<Receiver<ServiceEvent>>,
    library_events: Receiver<DaemonEvent>,
    told: Announcement,
    /// The addresses of this machine when a private announcement was made; none for a public one.
    addresses: Option<BTreeSet<IpAddr>>,
    sightings: Sightings,
    repeat_every: Duration,
    cadence: Cadence,
    /// How long the daemon had slept when discovery began.
    paused: Duration,
    /// Whether shutdown was requested while the library's queue was full.
    ending: Arc<AtomicBool>,
}

/// Keeps a [`Discovery`] running. Dropping this guard ends the discovery without blocking: the library sends a goodbye
/// to the local network, and [`Discovery::watch`] returns soon after.
pub struct DiscoveryGuard {
    library: ServiceDaemon,
    ending: Arc<AtomicBool>,
}

impl Drop for DiscoveryGuard {
    fn drop(&mut self) {
        // If the library's queue is full, `watch` repeats the request: `watch` may block, but this function may not.
        if !has_taken(&self.library.shutdown()) {
            self.ending.store(true, Ordering::Relaxed);
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiscoveryEvent {
    /// Another node appeared or left.
    Lan(LanEvent),
    /// This node's announcement is out.
    Announced,
    /// No interface has accepted the announcement so far. The text says whether another program holds the port.
    NotAnnounced(Option<String>),
    /// The name of the announcement was taken, so the library chose this name.
    Renamed(String),
}

/// Why [`Discovery::watch`] returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchEnd {
    Stopped,
    /// The library's cache or channel is full, so it would miss new nodes. The caller should forget
    /// all LAN peers and start over.
    Overrun,
    /// The private announcement or the last browse is old, or this machine has moved or slept. The
    /// caller should start over.
    Outdated,
    /// The library does not react to the shutdown and goes on announcing.
    Stuck,
}

/// Whether the library accepted the shutdown. Any error but a full queue means that the library has ended already.
fn has_taken<T>(shutdown: &mdns_sd::Result<T>) -> bool {
    !matches!(shutdown, Err(mdns_sd::Error::Again))
}

/// Repeats the shutdown until the library accepts it, at most for `patience`. Returns whether the library accepted it.
fn shut_down<T>(patience: Duration, mut shutdown: impl FnMut() -> mdns_sd::Result<T>) -> bool {
    let begun = Instant::now();
    while !has_taken(&shutdown()) {
        if begun.elapsed() >= patience {
            return false;
        }
        std::thread::park_timeout(SHUTDOWN_RETRY_EVERY);
    }
    true
}

fn failed(error: impl ToString) -> DiscoveryError {
    DiscoveryError::System(error.to_string())
}

impl Discovery {
    /// Starts to announce and to browse.
    pub fn start(
        told: &Announcement,
        cadence: Cadence,
    ) -> Result<(Discovery, DiscoveryGuard), DiscoveryError> {
        try_port(PORT)?;
        Discovery::start_with(ServiceDaemon::new().map_err(failed)?, told, cadence)
    }

    fn start_with(
        library: ServiceDaemon,
        told: &Announcement,
        cadence: Cadence,
    ) -> Result<(Discovery, DiscoveryGuard), DiscoveryError> {
        let ending = Arc::new(AtomicBool::new(false));
        let running = DiscoveryGuard { library: library.clone(), ending: ending.clone() };
        // Addresses that only this machine can reach are useless to others.
        let loopback = vec![IfKind::LoopbackV4, IfKind::LoopbackV6];
        library.disable_interface(loopback).map_err(failed)?;
        let news = library.monitor().map_err(failed)?;
        let (service, addresses) = match told.key.as_ref().filter(|_| told.is_private) {
            Some(key) => {
                let addresses = interfaces::addresses().map_err(failed)?;
                let mut nonce = private::Nonce::default();
                aws_lc_rs::rand::fill(&mut nonce)
                    .map_err(|_| failed("there are no random numbers"))?;
                (private_announcement(told, key, &nonce, &addresses), Some(addresses))
            }
            None => (announcement(told), None),
        };
        library.register(service.map_err(failed)?).map_err(failed)?;
        let seen = library.browse(SERVICE).map_err(failed)?;
        Ok((
            Discovery {
                library,
                seen,
                next_browse: None,
                library_events: news,
                told: told.clone(),
                addresses,
                sightings: Sightings::default(),
                repeat_every: REPEAT_EVERY,
                paused: cadence.paused(),
                cadence,
                ending,
            },
            running,
        ))
    }

    /// Reports events until discovery ends, then shuts the library down. This call blocks.
    pub fn watch(mut self, tell: impl FnMut(DiscoveryEvent)) -> WatchEnd {
        let over = self.watch_on(tell);
        if shut_down(SHUTDOWN_PATIENCE, || self.library.shutdown()) {
            over
        } else {
            WatchEnd::Stuck
        }
    }

    fn watch_on(&mut self, mut tell: impl FnMut(DiscoveryEvent)) -> WatchEnd {
        let begun = Instant::now();
        let mut repeated = begun;
        let (mut announced, mut unheard) = (false, false);
        let mut low_power = false;
        loop {
            // A request that does not fit into the library's queue is repeated in the next round.
            let wanted = self.cadence.is_low_power();
            if wanted != low_power && self.set_address_checks(wanted).is_ok() {
                low_power = wanted;
            }
            let starting = !announced && !unheard;
            let wait = if starting {
                CHECK_EVERY
            } else {
                self.cadence.wait(cadence::TICK, cadence::SHORT)
            };
            let (seen, news) = self.next_event(wait);
            match seen {
                Ok(ServiceEvent::SearchStopped(_)) => return WatchEnd::Stopped,
                Ok(ServiceEvent::CacheFull(_)) => return WatchEnd::Overrun,
                Ok(event) => {
                    let Announcement { id, network, key, .. } = &self.told;
                    if let Some(sighting) = instance::lan_event(event, *id, network, key.as_ref()) {
                        self.sightings.record(&sighting);
                        tell(DiscoveryEvent::Lan(sighting));
                    }
                }
                Err(RecvTimeoutError::Timeout) => {}
                // The library closes a channel when a new browse replaces it, and when the channel is full.
                Err(RecvTimeoutError::Disconnected) => match self.next_browse.take() {
                    Some(anew) => self.seen = anew,
                    None => return WatchEnd::Overrun,
                },
            }
            if self.ending.load(Ordering::Relaxed) {
                return WatchEnd::Stopped;
            }
            let mut moved = false;
            for news in news.into_iter().chain(self.library_events.try_iter()) {
                match news {
                    DaemonEvent::Announce(..) if !std::mem::replace(&mut announced, true) => {
                        tell(DiscoveryEvent::Announced);
                    }
                    DaemonEvent::NameChange(change) => {
                        tell(DiscoveryEvent::Renamed(change.new_name))
                    }
                    // An address that this machine had before counts, too: another network may use the same one.
                    DaemonEvent::IpAdd(ip) => {
                        let is_new = self.addresses.as_ref().is_some_and(|all| !all.contains(&ip));
                        moved |= is_new || announced || unheard;
                    }
                    _ => {}
                }
            }
            if !announced && !unheard && begun.elapsed() >= ANNOUNCED_IN {
                unheard = true;
                tell(DiscoveryEvent::NotAnnounced(port_conflict(PORT).map(|why| why.to_string())));
            }
            if self.addresses.is_some() && (moved || begun.elapsed() >= RENEW_EVERY) {
                return WatchEnd::Outdated;
            }
            // Announcements were missed during a sleep, and ours has expired (RFC 6762, 8).
            if self.cadence.paused() != self.paused {
                return WatchEnd::Outdated;
            }
            if moved && self.next_browse.is_none() {
                self.browse_again();
            }
            if repeated.elapsed() >= self.repeat_every {
                repeated = Instant::now();
                self.sightings.current().map(DiscoveryEvent::Lan).for_each(&mut tell);
            }
            if begun.elapsed() >= BROWSE_FOR
                && self.sightings.others_browse(self.told.id)
                && self.library.stop_browse(SERVICE).is_ok()
            {
                return self.answer_until(begun + RENEW_EVERY);
            }
        }
    }

    /// Waits for the next event of the browse, or of the library itself.
    fn next_event(
        &self,
        wait: Duration,
    ) -> (Result<ServiceEvent, RecvTimeoutError>, Option<DaemonEvent>) {
        let mut either = flume::Selector::new()
            .recv(&self.seen, |seen| (seen.map_err(|_| RecvTimeoutError::Disconnected), None));
        if !self.library_events.is_disconnected() {
            either = either
                .recv(&self.library_events, |news| (Err(RecvTimeoutError::Timeout), news.ok()));
        }
        either.wait_timeout(wait).unwrap_or((Err(RecvTimeoutError::Timeout), None))
    }

    /// Only answers the queries of others, until there is a reason to browse again.
    fn answer_until(&self, end: Instant) -> WatchEnd {
        while Instant::now() < end && self.cadence.paused() == self.paused {
            match self.library_events.recv_timeout(self.cadence.wait(cadence::TICK, cadence::SHORT))
            {
                Err(RecvTimeoutError::Disconnected) => return WatchEnd::Stopped,
                _ if self.ending.load(Ordering::Relaxed) => return WatchEnd::Stopped,
                Ok(DaemonEvent::IpAdd(_)) => break,
                _ => {}
            }
        }
        WatchEnd::Outdated
    }

    /// Sets how often the library reads the addresses of this machine.
    fn set_address_checks(&self, low_power: bool) -> mdns_sd::Result<()> {
        let seconds =
            if low_power { LOW_POWER_ADDRESS_CHECK_S } else { IP_CHECK_INTERVAL_IN_SECS_DEFAULT };
        self.library.set_ip_check_interval(seconds)
    }

    /// Restarts the backoff of queries. By itself, the library asks only once in a new network.
    fn browse_again(&mut self) {
        match self.library.browse(SERVICE) {
            Ok(events) => self.next_browse = Some(events),
            Err(error) => log::debug!("mDNS: cannot query the new network again: {error}"),
        }
    }
}

/// Binds the port for IPv4 and IPv6 as the library does. The library itself does not report errors.
fn bind_both(port: u16) -> [std::io::Result<()>; 2] {
    let bind = |domain: Domain, addr: SocketAddr| {
        let socket = Socket::new(domain, Type::DGRAM, None)?;
        kith_os::net::share_port(&socket)?;
        if domain == Domain::IPV6 {
            socket.set_only_v6(true)?;
        }
        socket.bind(&addr.into())
    };
    let v4 = bind(Domain::IPV4, SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, port).into());
    let v6 = bind(Domain::IPV6, SocketAddrV6::new(Ipv6Addr::UNSPECIFIED, port, 0, 0).into());
    [v4, v6]
}

/// The error if another program holds the port exclusively, for IPv4 or IPv6.
fn port_conflict(port: u16) -> Option<DiscoveryError> {
    let mut errors = bind_both(port).into_iter().filter_map(Result::err);
    errors.find(|e| e.kind() == std::io::ErrorKind::AddrInUse).map(DiscoveryError::Taken)
}

/// Whether the port can be used for IPv4 or IPv6.
fn try_port(port: u16) -> Result<(), DiscoveryError> {
    let [v4, v6] = bind_both(port);
    match (v4, v6) {
        (Err(error), Err(_)) if error.kind() == std::io::ErrorKind::AddrInUse => {
            Err(DiscoveryError::Taken(error))
        }
        (Err(error), Err(_)) => Err(DiscoveryError::System(error.to_string())),
        _ => Ok(()),
    }
}

/// The DNS-SD service of this node. Neither its name nor its host name reveals the label or the machine's name.
fn announcement(told: &Announcement) -> mdns_sd::Result<ServiceInfo> {
    let short = told.id.short();
    let host = format!("kith-{short}.local.");
    let txt = instance::txt(told.id, &told.network);
    let info = ServiceInfo::new(SERVICE, &short, &host, (), told.port, &txt[..])?;
    // Fixed addresses need this, too: otherwise they are not announced again when an interface comes back.
    let mut info = info.enable_addr_auto();
    info.set_interfaces(match &told.at {
        AnnouncedAddrs::Every => vec![IfKind::All],
        AnnouncedAddrs::EveryV4 => vec![IfKind::IPv4],
        AnnouncedAddrs::These(ips) => ips.iter().copied().map(IfKind::Addr).collect(),
    });
    Ok(info)
}

/// The private DNS-SD service of this node. Its addresses are fixed, so that it is not repeated in another network.
fn private_announcement(
    told: &Announcement,
    key: &DiscoveryKey,
    nonce: &private::Nonce,
    addresses: &BTreeSet<IpAddr>,
) -> mdns_sd::Result<ServiceInfo> {
    let name = data_encoding::HEXLOWER.encode(&nonce[..6]);
    let listens = |ip: &IpAddr| match &told.at {
        AnnouncedAddrs::Every => true,
        AnnouncedAddrs::EveryV4 => ip.is_ipv4(),
        AnnouncedAddrs::These(ips) => ips.contains(ip),
    };
    let ips: Vec<IpAddr> =
        addresses.iter().copied().filter(|ip| !ip.is_loopback() && listens(ip)).collect();
    let host = format!("kith-{name}.local.");
    ServiceInfo::new(SERVICE, &name, &host, &ips[..], told.port, &key.txt(told.id, nonce)[..])
}

#[cfg(test)]
mod tests;
