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
    /// An open host without IPv4.
    OnlyIpv6,
    /// A host without IPv4, whose router translates nothing and lets in only answers. Hosts at all
    /// other places have IPv4.
    Ipv6Firewall,
}

impl Place {
    /// Whether a direct connection is possible: one of the two can be dialled, or both routers keep
    /// ports.
    pub fn can_be_direct(self, other: Place) -> bool {
        use Place::{DoubleNat, Home, Ipv6Firewall, OnlyIpv6, Open, RandomPorts};
        match (self, other) {
            (OnlyIpv6 | Ipv6Firewall, OnlyIpv6 | Ipv6Firewall) => true,
            (OnlyIpv6 | Ipv6Firewall, _) | (_, OnlyIpv6 | Ipv6Firewall) => false,
            (Open, _) | (_, Open) => true,
            (RandomPorts, _) | (_, RandomPorts) => false,
            (Home | DoubleNat, Home | DoubleNat) => true,
        }
    }
}

/// The open network, 198.51.100.0/24 and 2001:db8::/64. Homes have other networks of 2001:db8::/32.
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
             ip addr add 2001:db8::1/64 dev open nodad
             echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding",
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
            Place::Home | Place::RandomPorts | Place::Ipv6Firewall => vec![Machine::new()],
            Place::DoubleNat => vec![Machine::new(), Machine::new()],
        };
        let outermost = routers.last().unwrap_or(&machine);
        let pid = outermost.pid();
        self.hub.script(&format!(
            "ip link add p{n} type veth peer name wan netns {pid}; ip link set p{n} master open up"
        ));
        if place == Place::Ipv6Firewall {
            self.connect_over_ipv6(&machine, outermost, n);
            return Host { machine, routers, public };
        }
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

    /// Puts a machine into the network 2001:db8:N::/64 of a router.
    fn connect_over_ipv6(&self, inner: &Machine, router: &Machine, n: u8) {
        let pid = inner.pid();
        self.hub.run(&format!("ip route add 2001:db8:{n:x}::/64 via 2001:db8::{n:x}"));
        router.script(&format!(
            "echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding
             ip link set wan up; ip addr add 2001:db8::{n:x}/64 dev wan nodad; ip route add default via 2001:db8::1
             ip link add lan up type veth peer name wan netns {pid}
             ip addr add 2001:db8:{n:x}::1/64 dev lan; ip addr add fe80::1/64 dev lan
             nft -f - <<END
             table inet filter {{
                 chain miniupnpd {{ }}
                 chain through {{
                     type filter hook forward priority 0; policy drop;
                     ct state established,related accept; iifname \"lan\" accept; jump miniupnpd;
                 }}
             }}
END"
        ));
        inner.script(&format!(
            "echo 0 >/proc/sys/net/ipv6/conf/wan/accept_dad; ip link set wan up
             ip addr add 2001:db8:{n:x}::2/64 dev wan; ip route add default via fe80::1 dev wan"
        ));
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
             ip link set wan up; ip addr add {ip}/64 dev wan nodad
             ip route add 2001:db8::/32 via 2001:db8::1"
        ));
    }
}

impl Host {
    /// Gives its outermost router another address in the open network, as a provider does.
    pub fn readdress(&self, public: Ipv4Addr) {
        self.routers.last().expect("a router").script(&format!(
            "ip addr flush dev wan; ip addr add {public}/24 dev wan; ip route add default via 198.51.100.1"
        ));
    }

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
