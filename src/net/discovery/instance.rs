//! Reads mDNS announcements, and writes the public form of their TXT record: `v=1`, `id=<64 hex digits>`,
//! `n=<32 hex digits>`.
//!
//! This module is pure and knows no socket. Any announcement may be forged.

use std::net::{IpAddr, SocketAddr, SocketAddrV6};

use kith_mesh::NodeId;
use kith_mesh::peers::LanEvent;
use kith_mesh::record::ADDRS_MAX;
use mdns_sd::{ResolvedService, ScopedIp, ServiceEvent};
use sha2::{Digest, Sha256};

use super::private::{self, DiscoveryKey};

const VERSION: &str = "1";
/// Maximum length of the name of an announcement, in bytes: the limit of DNS.
const NAME_BYTES_MAX: usize = 255;

/// A hash of the network's name: the first 16 bytes of SHA-256("kith mDNS 1" ‖ id ‖ name) in hex. Only nodes that know
/// the name can check it. The hash also covers the id and differs from node to node, so an outsider cannot tell which
/// nodes belong to the same network.
pub(super) fn tag(id: NodeId, network: &str) -> String {
    let mut hash = Sha256::new();
    hash.update(b"kith mDNS 1");
    hash.update(id.0);
    hash.update(network.as_bytes());
    data_encoding::HEXLOWER.encode(&hash.finalize()[..16])
}

/// The TXT record of a node.
pub(super) fn txt(id: NodeId, network: &str) -> [(&'static str, String); 3] {
    [("v", VERSION.into()), ("id", id.to_string()), ("n", tag(id, network))]
}

/// Translates an event of the mDNS library for the peer registry of node `me`.
pub(super) fn lan_event(
    event: ServiceEvent,
    me: NodeId,
    network: &str,
    key: Option<&DiscoveryKey>,
) -> Option<LanEvent> {
    let sighting = match event {
        ServiceEvent::ServiceResolved(service) => {
            let name = service.get_fullname().to_owned();
            match read(&service, network, key).filter(|(id, _)| *id != me) {
                Some((peer, addrs)) => LanEvent::Here { name, peer, addrs },
                // Another node of this network may have had this name before, so the name is reported as gone.
                None => LanEvent::Away { name },
            }
        }
        ServiceEvent::ServiceRemoved(_, name) => LanEvent::Away { name },
        _ => return None,
    };
    match &sighting {
        LanEvent::Here { name, .. } | LanEvent::Away { name } if name.len() > NAME_BYTES_MAX => {
            None
        }
        _ => Some(sighting),
    }
}

/// The announced node and its addresses, link-local ones last. `None` if the record is malformed or of
/// another network.
pub(super) fn read(
    service: &ResolvedService,
    network: &str,
    key: Option<&DiscoveryKey>,
) -> Option<(NodeId, Vec<SocketAddr>)> {
    let text = |key: &str| service.get_property_val_str(key);
    let id = match text("v").filter(|_| service.get_port() != 0)? {
        VERSION => text("id")?.parse().ok().filter(|id| text("n") == Some(&tag(*id, network)))?,
        private::VERSION => key?.read(text)?,
        _ => return None,
    };
    let mut addrs: Vec<SocketAddr> =
        service.get_addresses().iter().filter_map(|ip| addr(ip, service.get_port())).collect();
    addrs.sort_unstable_by_key(|addr| (is_link_local(addr), *addr));
    addrs.truncate(ADDRS_MAX);
    if addrs.is_empty() { None } else { Some((id, addrs)) }
}

fn addr(ip: &ScopedIp, port: u16) -> Option<SocketAddr> {
    let addr = match ip {
        ScopedIp::V6(v6) if v6.addr().is_unicast_link_local() => {
            SocketAddrV6::new(*v6.addr(), port, 0, v6.scope_id().index).into()
        }
        ip => SocketAddr::new(ip.to_ip_addr(), port),
    };
    let ip = addr.ip().to_canonical();
    let dialable = !ip.is_loopback() && !ip.is_unspecified() && !ip.is_multicast();
    dialable.then_some(addr)
}

fn is_link_local(addr: &SocketAddr) -> bool {
    match addr.ip() {
        IpAddr::V4(v4) => v4.is_link_local(),
        IpAddr::V6(v6) => v6.is_unicast_link_local(),
    }
}
