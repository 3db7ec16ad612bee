//! Requests the port by UPnP.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::num::NonZeroU16;
use std::time::Duration;

use igd_next::PortMappingProtocol::TCP;
use igd_next::aio::tokio::search_gateway;
use igd_next::{
    AddAnyPortError, AddPortError, GetExternalIpError, GetGenericPortMappingEntryError,
    RemovePortError, RequestError, SearchOptions,
};
use kith_mesh::peers::{ForwardedPort, PortError, PortProtocol};
use kith_mesh::port_lease::GrantedMapping;

use super::LEASE;
use super::gateway::Gateway;
use super::mapping::check_external;
use super::upnp_services::{Service, other_services};

/// The multicast address at which UPnP devices receive searches.
const DEVICES: (Ipv4Addr, u16) = (Ipv4Addr::new(239, 255, 255, 250), 1900);
/// Maximum wait for an answer. Devices answer within the 3 s that the search allows.
const PATIENCE: Duration = Duration::from_secs(4);
/// The name of the port in the router's list.
const NAME: &str = "kith";
/// Maximum number of entries of the router's list that are read.
const LISTED_MAX: u32 = 128;
/// Maximum number of characters that are quoted from an error of the router.
const ERROR_MAX: usize = 80;
/// The lease that never ends. Some routers support no other.
const PERMANENT: u32 = 0;

/// A port that the router has opened.
#[derive(Debug)]
pub(super) struct Opened {
    forwarding: Forwarding,
    port: u16,
    /// The lease that the router accepts, in seconds.
    lease: u32,
}

/// A service of the router, and the address of this node to which it is to forward.
#[derive(Clone, Debug)]
struct Forwarding {
    service: Service,
    local: SocketAddr,
}

/// What the router's list says about this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Listed {
    /// This external port is forwarded to this node.
    Port(u16),
    /// No port is forwarded to this node.
    Nothing,
    /// The list cannot be read to its end.
    Unknown,
}

/// Finds the router and opens a port, preferably `wanted`. The port is stored in `opened`.
pub(super) async fn open(
    gateway: Gateway,
    wanted: NonZeroU16,
    opened: &mut Option<Opened>,
) -> Result<GrantedMapping, PortError> {
    // The address is requested first, so that no failure can leave a port open.
    let (service, ip) = connected_service(find(gateway).await?).await?;
    let local = SocketAddr::new(gateway.local.into(), gateway.port.get());
    let forwarding = Forwarding { service, local };
    let (port, lease) = forwarding.add_free_port(wanted.get()).await?;
    Ok(opened.insert(Opened { forwarding, port, lease }).grant(ip))
}

/// The router's public address.
pub(super) async fn external_address(gateway: Gateway) -> Result<IpAddr, PortError> {
    Ok(connected_service(find(gateway).await?).await?.1)
}

impl Opened {
    /// Renews the port. Its public address may have changed. Returns `None` if the router has given the port to another
    /// host.
    pub async fn renew(&self) -> Result<Option<GrantedMapping>, PortError> {
        let ip = external_ip(&self.forwarding.service).await?;
        match self.forwarding.add(self.port).await {
            Ok(_) => {}
            // Some routers report a conflict even with the host's own mapping.
            Err(AddPortError::PortInUse) => match self.forwarding.listed().await {
                Listed::Port(port) if port == self.port && !self.is_permanent() => {
                    self.forwarding.replace(port).await?;
                }
                Listed::Port(port) if port == self.port => {}
                // The conflict is most likely with our own mapping. Opening another port at each renewal would fill
                // the router's table.
                Listed::Unknown => {}
                Listed::Port(_) | Listed::Nothing => return Ok(None),
            },
            Err(error) => return Err(add_error(error)),
        }
        Ok(Some(self.grant(ip)))
    }

    /// Whether the port stays open until it is closed.
    pub fn is_permanent(&self) -> bool {
        self.lease == PERMANENT
    }

    /// Closes the port. If that fails, the port stays open until its lease ends. A permanent lease never ends, but the
    /// next start uses the port again.
    pub async fn close(self) {
        if let Err(error) = self.forwarding.remove(self.port).await {
            log::debug!("the router did not close port {}: {error}", self.port);
        }
    }

    fn grant(&self, ip: IpAddr) -> GrantedMapping {
        let public = SocketAddr::new(ip, self.port);
        GrantedMapping {
            port: ForwardedPort { public, protocol: PortProtocol::Upnp },
            lifetime: LEASE,
        }
    }
}

impl Forwarding {
    /// Opens `wanted`, else a port that a crash has left open, else the local port, else any. Returns the port and its
    /// lease.
    async fn add_free_port(&self, wanted: u16) -> Result<(u16, u32), PortError> {
        let mut ports = vec![wanted, self.local.port()];
        ports.dedup();
        for port in ports {
            match self.add(port).await {
                Ok(lease) => return Ok((port, lease)),
                Err(AddPortError::PortInUse | AddPortError::SamePortValuesRequired) => {}
                Err(error) => return Err(add_error(error)),
            }
            if port == wanted
                && let Listed::Port(port) = self.listed().await
            {
                return Ok((port, self.replace(port).await?));
            }
        }
        self.add_any().await.map_err(|error| match error {
            AddAnyPortError::RequestError(error) => request_error(error),
            error => refusal(error),
        })
    }

    /// Opens or renews a port, and returns its lease.
    async fn add(&self, port: u16) -> Result<u32, AddPortError> {
        let add = async |lease| {
            self.service.add_port(TCP, port, self.local, lease, NAME).await.map(|()| lease)
        };
        match add(lease_seconds()).await {
            Err(AddPortError::OnlyPermanentLeasesSupported) => add(PERMANENT).await,
            added => added,
        }
    }

    /// Opens a port that the router chooses. Returns the port and its lease.
    async fn add_any(&self) -> Result<(u16, u32), AddAnyPortError> {
        let add = async |lease| {
            self.service.add_any_port(TCP, self.local, lease, NAME).await.map(|port| (port, lease))
        };
        match add(lease_seconds()).await {
            Err(
                AddAnyPortError::OnlyPermanentLeasesSupported
                | AddAnyPortError::RequestError(RequestError::ErrorCode(725, _)),
            ) => add(PERMANENT).await,
            added => added,
        }
    }

    /// Gives one of our own mappings a new lease on a router that does not add a port twice. Returns the lease.
    async fn replace(&self, port: u16) -> Result<u32, PortError> {
        self.remove(port).await?;
        self.add(port).await.map_err(add_error)
    }

    async fn remove(&self, port: u16) -> Result<(), PortError> {
        match self.service.remove_port(TCP, port).await {
            Ok(()) | Err(RemovePortError::NoSuchPortMapping) => Ok(()),
            Err(RemovePortError::RequestError(error)) => Err(request_error(error)),
            Err(error) => Err(refusal(error)),
        }
    }

    /// Searches the router's list for a mapping of this node.
    async fn listed(&self) -> Listed {
        let host = self.local.ip().to_string();
        for index in 0..LISTED_MAX {
            let entry = match self.service.get_generic_port_mapping_entry(index).await {
                Ok(entry) => entry,
                Err(GetGenericPortMappingEntryError::SpecifiedArrayIndexInvalid) => {
                    return Listed::Nothing;
                }
                Err(_) => break,
            };
            if entry.port_mapping_description == NAME
                && entry.protocol == TCP
                && (&entry.internal_client, entry.internal_port) == (&host, self.local.port())
            {
                return Listed::Port(entry.external_port);
            }
        }
        Listed::Unknown
    }
}

/// Searches for the router. If another device answers first, a second search goes to the router alone.
async fn find(gateway: Gateway) -> Result<Service, PortError> {
    for place in [DEVICES, (gateway.router, DEVICES.1)] {
        let mut options = SearchOptions::default();
        options.bind_addr = SocketAddr::new(gateway.local.into(), 0);
        options.broadcast_address = place.into();
        options.timeout = Some(PATIENCE);
        match search_gateway(options).await {
            Ok(device) if device.addr.ip() == IpAddr::V4(gateway.router) => return Ok(device),
            Ok(other) => log::debug!("UPnP: {} is not the router", other.addr),
            Err(_) => break,
        }
    }
    Err(PortError::Silent)
}

/// The router's first service with a public address, and that address. DSL routers list an IP and a PPP service, of
/// which only one is connected.
async fn connected_service(first: Service) -> Result<(Service, IpAddr), PortError> {
    let mut problem = match external_ip(&first).await {
        Ok(ip) => return Ok((first, ip)),
        Err(error) => error,
    };
    for service in other_services(&first).await {
        match external_ip(&service).await {
            Ok(ip) => return Ok((service, ip)),
            // This service is the connected one, so its problem is the one to report.
            Err(error @ PortError::Private(_)) => problem = error,
            Err(error) => log::debug!("UPnP service {}: {error}", service.service_type),
        }
    }
    Err(problem)
}

async fn external_ip(service: &Service) -> Result<IpAddr, PortError> {
    match service.get_external_ip().await {
        Ok(ip) => check_external(ip),
        // A router that is offline, or hides a private address, answers with an empty one.
        Err(GetExternalIpError::RequestError(RequestError::InvalidResponse(response)))
            if response.contains("NewExternalIPAddress") =>
        {
            Err(PortError::NoAddress)
        }
        Err(GetExternalIpError::RequestError(error)) => Err(request_error(error)),
        Err(error) => Err(refusal(error)),
    }
}

fn lease_seconds() -> u32 {
    u32::try_from(LEASE.as_secs()).unwrap_or(u32::MAX)
}

fn add_error(error: AddPortError) -> PortError {
    match error {
        AddPortError::RequestError(error) => request_error(error),
        error => refusal(error),
    }
}

/// The library's own texts are not used here, because they quote the router's whole response.
fn request_error(error: RequestError) -> PortError {
    match error {
        RequestError::ErrorCode(code, text) => {
            refusal(format!("error {code} ({})", text.chars().take(ERROR_MAX).collect::<String>()))
        }
        RequestError::UnsupportedAction(action) => refusal(format!("it does not support {action}")),
        RequestError::IoError(_)
        | RequestError::HyperError(_)
        | RequestError::HyperClientError(_) => PortError::Silent,
        _ => refusal("its response is invalid"),
    }
}

fn refusal(error: impl std::fmt::Display) -> PortError {
    PortError::Refused(format!("UPnP: {error}"))
}
