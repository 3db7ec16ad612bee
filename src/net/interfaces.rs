//! The addresses of this machine, and which of them other machines can dial.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};

use kith_mesh::ip_scope::is_link_local;
pub use kith_mesh::ip_scope::is_public;
use kith_os::net::{DefaultRoute, Interface, is_bridge};

/// Maximum number of addresses shown to a user who wants to join from another machine.
const SHOWN_MAX: usize = 4;

/// The addresses of all interfaces that are up, loopback included.
pub fn addresses() -> io::Result<BTreeSet<IpAddr>> {
    let up = if_addrs::get_if_addrs()?.into_iter().filter(|interface| interface.is_oper_up());
    Ok(up.map(|interface| interface.ip()).collect())
}

/// The indexes of the interfaces that are up and have a link-local IPv6 address.
pub fn link_local_zones() -> io::Result<BTreeSet<u32>> {
    let up = if_addrs::get_if_addrs()?.into_iter().filter(|interface| interface.is_oper_up());
    let scoped = up.filter(|interface| interface.ip().is_ipv6() && is_link_local(interface.ip()));
    Ok(scoped.filter_map(|interface| interface.index).collect())
}

/// The index of an interface, which is the zone of its link-local addresses.
pub(crate) fn index_of(interface: &Interface) -> Option<u32> {
    match interface {
        Interface::Index(index) => Some(*index),
        Interface::Name(name) => {
            if_addrs::get_if_addrs().ok()?.into_iter().find(|one| one.name == *name)?.index
        }
    }
}

/// The addresses at which other machines can dial a node that listens at `listen`, best first: the advertised
/// addresses, else the listen address, else all addresses of this machine. Empty if only this machine can reach the
/// node.
pub fn dialable(listen: SocketAddr, advertise: &[SocketAddr]) -> io::Result<Vec<SocketAddr>> {
    if !advertise.is_empty() {
        return Ok(advertise.to_vec());
    }
    if !listen.ip().is_unspecified() {
        return Ok(Some(listen).filter(|addr| is_dialable(addr.ip())).into_iter().collect());
    }
    let up = if_addrs::get_if_addrs()?.into_iter().filter(|interface| interface.is_oper_up());
    // Without the routing table the addresses stay in the order of the interfaces.
    let outward = DefaultRoute::find();
    let own = up.map(|interface| LocalAddress {
        ip: interface.ip(),
        outward: outward.as_ref().is_some_and(|route| route.uses(&interface.name, interface.index)),
        bridge: is_bridge(&interface.name),
    });
    let ips = ranked(own.collect(), listen.is_ipv4());
    Ok(ips.into_iter().map(|ip| SocketAddr::new(ip, listen.port())).collect())
}

struct LocalAddress {
    ip: IpAddr,
    /// Whether the default route uses the interface of the address.
    outward: bool,
    /// Whether the interface of the address is a bridge.
    bridge: bool,
}

/// Whether other machines can dial the address: neither loopback nor link-local.
fn is_dialable(ip: IpAddr) -> bool {
    !ip.is_loopback() && !is_link_local(ip)
}

/// Sorts the addresses: the default route's address first, then IPv4 before IPv6. Bridges without the default route are
/// left out, because they only lead to containers and virtual machines on this machine.
fn ranked(mut own: Vec<LocalAddress>, only_v4: bool) -> Vec<IpAddr> {
    own.retain(|own| is_dialable(own.ip) && (own.outward || !own.bridge));
    own.retain(|own| own.ip.is_ipv4() || !only_v4);
    own.sort_by_key(|own| (!own.outward, own.ip.is_ipv6()));
    own.into_iter().map(|own| own.ip).take(SHOWN_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_on_the_way_to_the_internet_is_told_first() {
        let own =
            |ip: &str, outward, bridge| LocalAddress { ip: ip.parse().unwrap(), outward, bridge };
        let machine = || {
            vec![
                own("127.0.0.1", false, false),
                own("::1", false, false),
                own("172.17.0.1", false, true),
                own("100.64.0.9", false, false),
                own("2001:db8::5", true, false),
                own("fe80::5", true, false),
                own("192.168.1.5", true, false),
                own("169.254.3.4", false, false),
            ]
        };
        let told = |only_v4| -> Vec<String> {
            ranked(machine(), only_v4).iter().map(ToString::to_string).collect()
        };
        assert_eq!(told(false), ["192.168.1.5", "2001:db8::5", "100.64.0.9"]);
        assert_eq!(told(true), ["192.168.1.5", "100.64.0.9"]);
        // On a host of virtual machines the bridge has the machine's own address.
        assert_eq!(ranked(vec![own("10.0.0.2", true, true)], false).len(), 1);
    }

    #[test]
    fn addresses_of_private_networks_are_not_public() {
        let public = |ip: &str| is_public(ip.parse().unwrap());
        assert!(public("203.0.113.7") && public("2001:db8::7") && public("100.128.0.1"));
        for ip in ["10.0.0.1", "192.168.1.5", "100.64.0.9", "127.0.0.1", "fd00::2", "fe80::1"] {
            assert!(!public(ip), "{ip}");
        }
    }

    #[test]
    fn what_is_advertised_or_listened_on_is_all_that_is_told() {
        let addr = |text: &str| text.parse::<SocketAddr>().unwrap();
        let public = addr("203.0.113.7:8100");
        assert_eq!(dialable(addr("127.0.0.1:1"), &[public]).unwrap(), [public]);
        assert_eq!(dialable(addr("192.0.2.1:9"), &[]).unwrap(), [addr("192.0.2.1:9")]);
        assert_eq!(dialable(addr("127.0.0.1:9"), &[]).unwrap(), []);
        assert_eq!(dialable(addr("[fe80::1]:9"), &[]).unwrap(), []);
    }
}
