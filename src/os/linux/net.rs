//! Routes and socket options.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use procfs::net::RouteEntry;
use procfs::process::Process;
use socket2::Socket;

use crate::net::{DefaultRoute, Interface};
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
