//! The port that a router forwards to this node, and when a router may be asked for one.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

/// The result of asking a router to forward a port to this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RouterPort {
    /// The router's address in the local network.
    pub router: IpAddr,
    /// The port that the router forwards, or why it forwards none.
    pub result: Result<ForwardedPort, PortError>,
}

impl RouterPort {
    /// The address at which others can dial this node, if there is one.
    pub fn public(&self) -> Option<SocketAddr> {
        self.result.as_ref().ok().map(|port| port.public)
    }
}

/// A port that a router forwards to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForwardedPort {
    /// Connections to this address reach the node.
    pub public: SocketAddr,
    /// The protocol that the router understood.
    pub protocol: PortProtocol,
}

/// A protocol for requesting a port from a router.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PortProtocol {
    /// RFC 6887.
    Pcp,
    /// RFC 6886.
    NatPmp,
    /// UPnP's Internet Gateway Device.
    Upnp,
}

impl PortProtocol {
    pub fn as_str(self) -> &'static str {
        match self {
            PortProtocol::Pcp => "PCP",
            PortProtocol::NatPmp => "NAT-PMP",
            PortProtocol::Upnp => "UPnP",
        }
    }
}

/// Why a router forwards no port.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PortError {
    /// The router supports none of the protocols, or they are switched off.
    #[error("it does not respond to PCP, NAT-PMP or UPnP")]
    Silent,
    /// The router declined, or its answer was invalid. The text may come from the router.
    #[error("{0}")]
    Refused(String),
    /// The router's own address is not public, so its port is of no use to others.
    #[error("its external address {0} is private, so it is behind another NAT")]
    Private(IpAddr),
    /// Many routers hide an address that is not public, and then answer as if they had none.
    #[error(
        "it names no external address, so it is behind carrier NAT or another router, or offline"
    )]
    NoAddress,
}

/// Whether a link with `peer` is a reason to ask a router for a port: the peer is on another machine, and this node
/// listens for other machines. So nodes that only talk to each other on one machine never send anything to a router.
pub(super) fn may_ask_router(listen: IpAddr, peer: IpAddr, own: Option<&BTreeSet<IpAddr>>) -> bool {
    let (listen, peer) = (listen.to_canonical(), peer.to_canonical());
    let elsewhere = !peer.is_loopback() && !peer.is_unspecified();
    elsewhere && !listen.is_loopback() && own.is_none_or(|own| !own.contains(&peer))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_router_is_only_asked_for_the_sake_of_another_machine() {
        let ip = |text: &str| text.parse::<IpAddr>().expect("an address");
        let own = BTreeSet::from([ip("127.0.0.1"), ip("::1"), ip("192.168.1.5")]);
        let may = |listen: &str, peer: &str| may_ask_router(ip(listen), ip(peer), Some(&own));
        for peer in ["198.51.100.9", "192.168.1.6", "::ffff:198.51.100.9", "2001:db8::9"] {
            assert!(may("::", peer) && may("0.0.0.0", peer) && may("192.168.1.5", peer), "{peer}");
            for loopback in ["127.0.0.1", "127.0.0.9", "::1", "::ffff:127.0.0.1"] {
                assert!(!may(loopback, peer), "listens on {loopback}");
            }
        }
        // Nodes on the same machine, at every address where they can dial each other.
        for peer in ["127.0.0.1", "127.0.0.2", "::1", "::ffff:127.0.0.1", "192.168.1.5", "0.0.0.0"]
        {
            assert!(!may("::", peer) && !may("192.168.1.5", peer), "{peer}");
        }
        assert!(!may_ask_router(ip("::"), ip("127.0.0.1"), None));
        assert!(may_ask_router(ip("::"), ip("198.51.100.9"), None));
    }
}
