//! Routes, and the socket options that differ between systems.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use socket2::Socket;

use crate::sys::net as sys;

/// The flag for `sendmsg` that keeps later writes out of the kernel buffer of this write. Only Linux has one for TCP.
pub const END_OF_RECORD: Option<i32> = sys::END_OF_RECORD;

/// Whether a UDP port must be known to be open before tokio reads its answers. Wine reports an ICMP error as the end of the
/// connection, and tokio then retries the read forever without yielding.
pub const UDP_NEEDS_PROBE: bool = cfg!(windows);

/// A network interface, as the routing table names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Interface {
    /// By its name.
    Name(String),
    /// By its index.
    Index(u32),
}

/// The IPv4 route to the internet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DefaultRoute {
    /// The interface that it leaves by.
    pub interface: Interface,
    /// The router; none on a point-to-point interface.
    pub gateway: Option<Ipv4Addr>,
}

impl DefaultRoute {
    /// The default route with the lowest metric. `None` if there is none, or if the routing table cannot be read.
    pub fn find() -> Option<DefaultRoute> {
        sys::default_route()
    }

    /// Whether the route leaves by the interface with this name and index.
    pub fn uses(&self, name: &str, index: Option<u32>) -> bool {
        match &self.interface {
            Interface::Name(own) => own == name,
            Interface::Index(own) => Some(*own) == index,
        }
    }
}

/// Whether an interface is a bridge or virtual switch, which usually leads to containers and virtual machines.
pub fn is_bridge(interface: &str) -> bool {
    sys::is_bridge(interface)
}

/// Lets a TCP socket listen on a port whose earlier connections still linger, but not on one that is in use.
pub fn prepare_listener(socket: &Socket) -> io::Result<()> {
    sys::prepare_listener(socket)
}

/// Lets a UDP socket share its port with other programs, as multicast needs.
pub fn share_port(socket: &Socket) -> io::Result<()> {
    sys::share_port(socket)
}

/// Starts or continues to connect a non-blocking socket. Returns whether it is connected.
pub fn poll_connect(socket: &Socket, addr: SocketAddr) -> io::Result<bool> {
    sys::poll_connect(socket, addr)
}

/// Limits the payload of the packets of a TCP socket, before it connects to `peer`.
pub fn limit_segments(socket: &Socket, peer: SocketAddr, bytes: u32) -> io::Result<()> {
    sys::limit_segments(socket, peer, bytes)
}

/// Makes a TCP socket writable only while fewer bytes than this are unsent. Windows does not support it.
pub fn limit_unsent(socket: &Socket, bytes: u32) -> io::Result<()> {
    sys::limit_unsent(socket, bytes)
}

/// Ends a TCP connection whose data stays unacknowledged for this long.
pub fn limit_retransmission(socket: &Socket, time: Duration) -> io::Result<()> {
    sys::limit_retransmission(socket, time)
}

/// The route in the output of `route -n get default` on macOS.
#[cfg(any(test, target_os = "macos"))]
pub(crate) fn parse_route_get(output: &str) -> Option<DefaultRoute> {
    let field = |name: &str| output.lines().find_map(|line| line.trim().strip_prefix(name));
    Some(DefaultRoute {
        interface: Interface::Name(field("interface:")?.trim().to_owned()),
        gateway: field("gateway:").and_then(|gateway| gateway.trim().parse().ok()),
    })
}

#[cfg(test)]
mod tests {
    use socket2::{Domain, Type};

    use super::*;

    fn tcp() -> Socket {
        Socket::new(Domain::IPV4, Type::STREAM, None).unwrap()
    }

    fn bound(addr: SocketAddr) -> io::Result<(Socket, SocketAddr)> {
        let socket = tcp();
        prepare_listener(&socket)?;
        socket.bind(&addr.into())?;
        let addr = socket.local_addr()?.as_socket().unwrap();
        Ok((socket, addr))
    }

    fn connect(addr: SocketAddr) -> io::Result<()> {
        let socket = tcp();
        socket.set_nonblocking(true)?;
        for _ in 0..3000 {
            if poll_connect(&socket, addr)? {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        Err(io::ErrorKind::TimedOut.into())
    }

    #[test]
    fn two_listeners_cannot_share_a_port() {
        let (first, addr) = bound((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        first.listen(1).unwrap();
        let second = bound(addr).and_then(|(second, _)| second.listen(1));
        assert_eq!(second.unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }

    #[test]
    fn a_pending_connection_ends_as_connected_or_refused() {
        let (socket, addr) = bound((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        assert_eq!(connect(addr).unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
        socket.listen(1).unwrap();
        connect(addr).unwrap();
    }

    #[test]
    fn the_route_of_macos_may_lack_a_gateway() {
        let output = "   route to: default\n    gateway: 192.168.1.1\n  interface: en0\n";
        let route = parse_route_get(output).unwrap();
        assert!(route.uses("en0", None) && !route.uses("en1", Some(1)));
        assert_eq!(route.gateway, Some(Ipv4Addr::new(192, 168, 1, 1)));
        assert_eq!(parse_route_get("  interface: utun3\n").unwrap().gateway, None);
        assert_eq!(parse_route_get("route: not in table"), None);
    }
}
