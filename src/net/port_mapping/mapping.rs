//! The mapping on one router, by whichever protocol the router understands.
//!
//! PCP and NAT-PMP are tried before UPnP, because they only need one packet each way. Whatever the router has granted
//! is stored before the next await, so that it can be closed even if a request fails later or is cancelled.

use std::net::IpAddr;
use std::num::NonZeroU16;

use kith_mesh::ip_scope::is_public;
use kith_mesh::peers::PortError;
use kith_mesh::port_lease::GrantedMapping;

use super::gateway::Gateway;
use super::pcp::{self, Nonce};
use super::upnp;

/// What one router has granted.
#[derive(Debug)]
pub(super) struct Mapping {
    pub gateway: Gateway,
    nonce: Nonce,
    pcp: Option<pcp::Opened>,
    upnp: Option<upnp::Opened>,
}

impl Mapping {
    pub fn new(gateway: Gateway, nonce: Nonce) -> Mapping {
        Mapping { gateway, nonce, pcp: None, upnp: None }
    }

    /// Opens or renews the port. `previous` is the external port to prefer.
    pub async fn request(
        &mut self,
        previous: Option<NonZeroU16>,
    ) -> Result<GrantedMapping, PortError> {
        let wanted = previous.unwrap_or(self.gateway.port);
        if let Some(opened) = &self.upnp {
            match opened.renew().await {
                Ok(Some(grant)) => return Ok(grant),
                // The port is another host's now, so this node must not close it.
                Ok(None) => self.upnp = None,
                // After a restart, the router may have other URLs.
                Err(error) => log::debug!("UPnP renewal failed, searching again: {error}"),
            }
        }
        let pcp_error = match pcp::open(self.gateway, self.nonce, wanted).await {
            Ok(opened) => return self.pcp.insert(opened).grant(),
            Err(error) => error,
        };
        match upnp::open(self.gateway, wanted, &mut self.upnp).await {
            Err(PortError::Silent) if self.upnp.is_none() => Err(pcp_error),
            result => result,
        }
    }

    /// Forgets mappings whose lease has ended, because their port may be another host's by now.
    pub fn expire(&mut self) {
        self.pcp = None;
        self.upnp.take_if(|opened| !opened.is_permanent());
    }

    /// Closes the port. If that fails, the port stays open until its lease ends.
    pub async fn close(&mut self) {
        if let Some(opened) = self.upnp.take() {
            opened.close().await;
        }
        if let Some(opened) = self.pcp.take() {
            opened.close().await;
        }
    }
}

/// Checks that the router's external address can be dialled from the internet.
pub(super) fn check_external(ip: IpAddr) -> Result<IpAddr, PortError> {
    match ip.to_canonical() {
        ip if ip.is_unspecified() => Err(PortError::NoAddress),
        ip if is_public(ip) => Ok(ip),
        ip => Err(PortError::Private(ip)),
    }
}
