//! Requests the port by PCP, and by NAT-PMP from older routers.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::num::NonZeroU16;
use std::time::Duration;

use crab_nat::pcp::{self, BaseMapRequest};
use crab_nat::{
    InternetProtocol, PortMapping, PortMappingOptions, PortMappingType, TimeoutConfig, natpmp,
};
use kith_mesh::peers::{ForwardedPort, PortError, PortProtocol};
use kith_mesh::port_lease::GrantedMapping;
use kith_os::net::UDP_NEEDS_PROBE;
use tokio::task::spawn_blocking;

use super::LEASE;
use super::gateway::Gateway;
use super::mapping::check_external;

/// Identifies this node to the router. The router changes or closes a port only if the request has the nonce that
/// opened it.
pub type Nonce = pcp::Nonce;

/// The timeouts of a request, 1.75 s in all. This is enough, because the router is one hop away.
const PATIENCE: TimeoutConfig = TimeoutConfig {
    initial_timeout: Duration::from_millis(250),
    max_retries: 2,
    max_retry_timeout: None,
};
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
/// The limit of RFC 6887.
const ANSWER_BYTES_MAX: usize = 1_100;

/// A port that the router has opened.
#[derive(Debug)]
pub(super) struct Opened {
    public: SocketAddr,
    protocol: PortProtocol,
    mapping: PortMapping,
}

impl Opened {
    fn new(mapping: PortMapping, ip: IpAddr, protocol: PortProtocol) -> Opened {
        let public = SocketAddr::new(ip.to_canonical(), mapping.external_port().get());
        Opened { public, protocol, mapping }
    }

    /// The port and its lease, if the port is of use.
    pub fn grant(&self) -> Result<GrantedMapping, PortError> {
        let Opened { public, protocol, .. } = *self;
        check_external(public.ip())?;
        let lifetime = Duration::from_secs(self.mapping.lifetime().into());
        if lifetime.is_zero() {
            return Err(PortError::Refused(format!("{}: the lease is empty", protocol.as_str())));
        }
        Ok(GrantedMapping {
            port: ForwardedPort { public, protocol },
            lifetime: lifetime.min(LEASE),
        })
    }

    /// Closes the port. If that fails, the port closes at the end of its lease.
    pub async fn close(self) {
        if let Err((error, _)) = self.mapping.try_drop().await {
            log::debug!("the router did not close {}: {error}", self.public);
        }
    }
}

/// Opens the port, or renews it if it is open. `wanted` is the external port to prefer.
pub(super) async fn open(
    gateway: Gateway,
    nonce: Nonce,
    wanted: NonZeroU16,
) -> Result<Opened, PortError> {
    let Gateway { router, local, port } = gateway;
    if UDP_NEEDS_PROBE
        && !spawn_blocking(move || responds((router, crab_nat::GATEWAY_PORT).into()))
            .await
            .is_ok_and(|yes| yes)
    {
        return Err(PortError::Silent);
    }
    let options = options(wanted);
    let request = BaseMapRequest::new(router.into(), local.into(), InternetProtocol::Tcp, port);
    let refused = match pcp::port_mapping(request, Some(nonce), None, options).await {
        Ok(mapping) => {
            let PortMappingType::Pcp { external_ip, .. } = mapping.mapping_type() else {
                return Err(PortError::Refused("PCP: no address in the answer".into()));
            };
            return Ok(Opened::new(mapping, external_ip, PortProtocol::Pcp));
        }
        // Nothing listens on the router's port for PCP. NAT-PMP uses the same port, so trying it would be useless.
        Err(pcp::Failure::Socket(_)) => return Err(PortError::Silent),
        // An older router may be silent instead of naming its version.
        Err(pcp::Failure::UnsupportedVersion(_) | pcp::Failure::Timeout) => None,
        Err(pcp::Failure::NetworkFailure(_)) => Some(PortError::NoAddress),
        Err(error) => Some(refusal(PortProtocol::Pcp, &error)),
    };
    let opened = async {
        // The address is requested first, so that no failure can leave a port open.
        let ip = natpmp::external_address(router.into(), Some(PATIENCE)).await?;
        let mapping =
            natpmp::port_mapping(router.into(), InternetProtocol::Tcp, port, options).await?;
        Ok(Opened::new(mapping, ip.into(), PortProtocol::NatPmp))
    };
    opened.await.map_err(|error| match (refused, error) {
        // The router's answer to PCP explains more than its answer to NAT-PMP.
        (Some(refused), _) => refused,
        (None, natpmp::Failure::Timeout | natpmp::Failure::Socket(_)) => PortError::Silent,
        (None, natpmp::Failure::NetworkFailure) => PortError::NoAddress,
        (None, error) => refusal(PortProtocol::NatPmp, &error),
    })
}

/// The router's public address, if it speaks NAT-PMP. PCP tells it only with a mapping.
pub(super) async fn external_address(gateway: Gateway) -> Option<IpAddr> {
    let ip = natpmp::external_address(gateway.router.into(), Some(PATIENCE)).await.ok()?;
    check_external(ip.into()).ok()
}

fn options(wanted: NonZeroU16) -> PortMappingOptions {
    PortMappingOptions {
        external_port: Some(wanted),
        lifetime_seconds: u32::try_from(LEASE.as_secs()).ok(),
        timeout_config: Some(PATIENCE),
    }
}

/// The router's error code in the library's words. The library's details about an invalid answer are left out.
fn refusal(protocol: PortProtocol, error: &dyn std::fmt::Display) -> PortError {
    let error = error.to_string();
    let code = error.strip_prefix("Server responded with code: ");
    let error = code.unwrap_or("its response is invalid");
    PortError::Refused(format!("{}: {error}", protocol.as_str()))
}

/// Whether a server answers NAT-PMP's request for the external address. One that only knows PCP answers with its version.
fn responds(server: SocketAddr) -> bool {
    let ask = || {
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
        socket.connect(server)?;
        socket.set_read_timeout(Some(PROBE_TIMEOUT))?;
        socket.send(&[0, 0])?;
        socket.recv(&mut [0; ANSWER_BYTES_MAX])
    };
    (0..=PATIENCE.max_retries).any(|_| ask().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_server_that_answers_responds() {
        let server = UdpSocket::bind("127.0.0.1:0").unwrap();
        let addr = server.local_addr().unwrap();
        let answering = std::thread::spawn(move || {
            let (_, client) = server.recv_from(&mut [0; 2]).unwrap();
            server.send_to(&[2, 128, 0, 1], client).unwrap();
        });
        assert!(responds(addr));
        answering.join().unwrap();
        assert!(!responds(addr));
    }
}
