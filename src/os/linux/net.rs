//! Routes and socket options.

use std::io;
use std::net::{Ipv6Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use procfs::net::RouteEntry;
use procfs::process::Process;
use socket2::Socket;

use crate::net::{DefaultRoute, Interface, Ipv6Router};
pub(crate) use crate::unix::sockets::{poll_connect, prepare_listener, share_port};

/// `MSG_EOR`.
pub(crate) const END_OF_RECORD: Option<i32> = Some(0x80);

pub(crate) fn default_route() -> Option<DefaultRoute> {
    default_in(Process::myself().ok()?.route().ok()?)
}

/// The default route with the lowest metric.
fn default_in(routes: Vec<RouteEntry>) -> Option<DefaultRoute> {
    let defaults = routes.into_iter().filter(|route| route.mask.is_unspecified());
    let best = defaults.min_by_key(|route| (route.metrics, route.iface.clone(), route.gateway))?;
    let gateway = Some(best.gateway).filter(|ip| !ip.is_unspecified());
    Some(DefaultRoute { interface: Interface::Name(best.iface), gateway })
}

pub(crate) fn ipv6_router() -> Option<Ipv6Router> {
    ipv6_router_in(&std::fs::read_to_string("/proc/self/net/ipv6_route").ok()?)
}

/// The router of the default route with the lowest metric. The crate `procfs` lacks this table.
fn ipv6_router_in(table: &str) -> Option<Ipv6Router> {
    let defaults = table.lines().filter_map(|line| {
        let fields = Vec::from_iter(line.split_whitespace());
        let [_, "00", _, _, gateway, metric, _, _, _, name] = fields[..] else { return None };
        let gateway = Ipv6Addr::from_bits(u128::from_str_radix(gateway, 16).ok()?);
        Some((u32::from_str_radix(metric, 16).ok()?, gateway, name))
    });
    let (_, gateway, name) = defaults.min()?;
    Some(Ipv6Router { interface: Interface::Name(name.into()), gateway })
}

pub(crate) fn is_bridge(interface: &str) -> bool {
    Path::new("/sys/class/net").join(interface).join("bridge").exists()
}

pub(crate) fn limit_segments(socket: &Socket, _peer: SocketAddr, bytes: u32) -> io::Result<()> {
    socket.set_tcp_mss(bytes)
}

pub(crate) fn limit_unsent(socket: &Socket, bytes: u32) -> io::Result<()> {
    socket.set_tcp_notsent_lowat(bytes)
}

pub(crate) fn limit_retransmission(socket: &Socket, time: Duration) -> io::Result<()> {
    socket.set_tcp_user_timeout(Some(time))
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use procfs::FromRead;
    use procfs::net::RouteEntries;

    use super::*;

    fn default_in(table: &str) -> Option<DefaultRoute> {
        super::default_in(RouteEntries::from_read(table.as_bytes()).unwrap().0)
    }

    #[test]
    fn the_ipv6_router_is_that_of_the_default_route_of_the_lowest_metric() {
        let any = "0".repeat(32);
        let route = |length: &str, last: u8, metric: u32, name: &str| {
            format!(
                "{any} {length} {any} 00 fe80{last:028x} {metric:08x} 00000001 00000000 00000003 {name}\n"
            )
        };
        let table =
            route("40", 1, 1, "lan") + &route("00", 2, 600, "wlan0") + &route("00", 3, 100, "eth0");
        let router = Ipv6Router {
            interface: Interface::Name("eth0".into()),
            gateway: "fe80::3".parse().unwrap(),
        };
        assert_eq!((ipv6_router_in(&table), ipv6_router_in("")), (Some(router), None));
    }

    #[test]
    fn the_way_to_the_internet_is_the_default_route_of_the_lowest_metric() {
        let table = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n\
                     wlan0\t00000000\t0101A8C0\t0003\t0\t0\t600\t00000000\t0\t0\t0\n\
                     eth0\t00000000\t0101A8C0\t0003\t0\t0\t100\t00000000\t0\t0\t0\n\
                     eth1\t0001A8C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n";
        let gateway = Some(Ipv4Addr::new(192, 168, 1, 1));
        assert_eq!(
            default_in(table),
            Some(DefaultRoute { interface: Interface::Name("eth0".into()), gateway })
        );
        assert_eq!(default_in(""), None);
        // A tunnel has no gateway.
        let tunnel = "Iface\nppp0\t00000000\t00000000\t0001\t0\t0\t0\t00000000\t0\t0\t0\n";
        assert_eq!(default_in(tunnel).map(|route| route.gateway), Some(None));
    }
}
