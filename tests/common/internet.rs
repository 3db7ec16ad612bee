//! An internet on this machine: an open network and homes behind routers, without any connection to the real network.

use std::net::{Ipv4Addr, Ipv6Addr};
use std::process::Command;

use super::namespace::Machine;
use super::skipped;

/// What separates a host from the open network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    /// No router: the host itself is in the open network.
    Open,
    /// A router that keeps the source port of a connection if this port is free.
    Home,
    /// A router that gives each connection a new port.
    RandomPorts,
    /// A home whose router is behind a router of the provider.
    DoubleNat,
    /// An open host without IPv4. Hosts at all other places have IPv4.
    OnlyIpv6,
}

/// The open network, 198.51.100.0/24 and 2001:db8::/64.
pub struct Internet {
    hub: Machine,
    hosts: u8,
}

/// A host, and the routers in front of it.
pub struct Host {
    pub machine: Machine,
    /// The routers, the nearest one first.
    pub routers: Vec<Machine>,
    /// The address of the host in the open network, or the address of its outermost router.
    pub public: Ipv4Addr,
}

impl Internet {
    /// Creates the open network. If this process may not do that, prints a reason and returns `None`.
    pub fn new() -> Option<Internet> {
        if !Machine::allowed() {
            return None;
        }
        let there = |program: &str| Command::new(program).arg("--version").output().is_ok();
        if !there("nft") || !there("curl") {
            skipped("routers need nft, and pages curl");
            return None;
        }
        let hub = Machine::new();
        // Packets to private addresses are dropped without an error message.
        hub.script(
            "ip link add open type bridge; ip link set open up; ip addr add 198.51.100.1/24 dev open
             ip route add blackhole 10.0.0.0/8; ip route add blackhole 192.168.0.0/16
             echo 1 >/proc/sys/net/ipv4/ip_forward",
        );
        Some(Internet { hub, hosts: 1 })
    }

    /// A new host.
    pub fn host(&mut self, place: Place) -> Host {
        self.hosts += 1;
        let n = self.hosts;
        let (machine, public) = (Machine::new(), Ipv4Addr::new(198, 51, 100, n));
        let routers = match place {
            Place::Open | Place::OnlyIpv6 => Vec::new(),
            Place::Home | Place::RandomPorts => vec![Machine::new()],
            Place::DoubleNat => vec![Machine::new(), Machine::new()],
        };
        let outermost = routers.last().unwrap_or(&machine);
        let pid = outermost.pid();
        self.hub.script(&format!(
            "ip link add p{n} type veth peer name wan netns {pid}; ip link set p{n} master open up"
        ));
        if place != Place::OnlyIpv6 {
            outermost.script(&format!(
                "ip addr add {public}/24 dev wan; ip link set wan up; ip route add default via 198.51.100.1"
            ));
        }
        let mut networks = [format!("10.{n}.0"), format!("192.168.{n}")].into_iter();
        let inside = std::iter::once(&machine).chain(&routers);
        for (inner, router) in inside.zip(&routers).collect::<Vec<_>>().into_iter().rev() {
            let network = networks.next().expect("two are enough");
            let how = if place == Place::RandomPorts { "fully-random" } else { "" };
            connect(inner, router, &network, how);
        }
        let host = Host { machine, routers, public };
        match place {
            Place::OnlyIpv6 => self.add_ipv6(&host),
            _ => host.machine.script("echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6"),
        }
        host
    }

    /// Silently drops all packets between a host and the open network.
    pub fn disconnect(&self, host: &Host) {
        self.hub.run(&format!("ip link set p{} nomaster", host.public.octets()[3]));
    }

    /// Ends the outage that [`Internet::disconnect`] began.
    pub fn reconnect(&self, host: &Host) {
        self.hub.run(&format!("ip link set p{} master open", host.public.octets()[3]));
    }

    /// Gives an open host an IPv6 address.
    pub fn add_ipv6(&self, host: &Host) {
        let ip = host.ipv6();
        host.machine.script(&format!(
            "echo 0 >/proc/sys/net/ipv6/conf/all/disable_ipv6
             ip link set wan up; ip addr add {ip}/64 dev wan nodad"
        ));
    }
}

impl Host {
    /// The IPv6 address that [`Internet::add_ipv6`] gives to the host.
    pub fn ipv6(&self) -> Ipv6Addr {
        Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, self.public.octets()[3].into())
    }
}

/// Puts `inner` into the local network of a router.
fn connect(inner: &Machine, router: &Machine, network: &str, how: &str) {
    let pid = inner.pid();
    // As in most homes, the router lets in answers, and connections to ports that it was asked to open.
    router.script(&format!(
        "ip link add lan type veth peer name wan netns {pid}; ip addr add {network}.1/24 dev lan; ip link set lan up
         echo 1 >/proc/sys/net/ipv4/ip_forward
         nft -f - <<END
         table ip home {{
             map ports {{ type inet_service : ipv4_addr . inet_service; }}
             chain out {{ type nat hook postrouting priority 100; oifname \"wan\" masquerade {how}; }}
             chain opened {{
                 type nat hook prerouting priority -100;
                 iifname \"wan\" dnat ip to tcp dport map @ports;
             }}
             chain self {{ type filter hook input priority 0; iifname \"wan\" ct state {{ new, invalid }} drop; }}
             chain through {{
                 type filter hook forward priority 0; policy drop;
                 ct state established,related accept; iifname \"lan\" accept; ct status dnat accept;
             }}
         }}
END"
    ));
    inner.script(&format!(
        "ip addr add {network}.2/24 dev wan; ip link set wan up; ip route add default via {network}.1"
    ));
}
