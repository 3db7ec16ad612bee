//! Routes, and the socket options that differ between systems.
//!
//! Callers may rely only on this:
//!
//! - **Binding.** A plain `bind` fails only if a server has exactly the same address. [`listen()`] also respects servers on
//!   a wildcard address. Only Linux keeps a later server from binding an overlapping address.
//! - **Options.** Setting one may fail once a connection is reset or shut down in both directions, which can be before
//!   `accept` returns it. A connection must work without the options that only tune it.
//! - **Accepting.** `ConnectionAborted` concerns one client, not the listener.
//! - **Closing.** After [`reset_on_close`], the peer sees an EOF only through [`send_eof`]. A reset may discard data that is
//!   not yet sent or not yet read.
//! - **Connecting.** A refusal may take seconds, even on loopback. A socket that has failed to connect cannot be used again,
//!   and may hold its port until it is closed.

pub mod hints;
mod listen;

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr};
use std::time::Duration;

use socket2::{SockRef, Socket};
use tokio::net::{TcpSocket, TcpStream};

pub use self::listen::{listen, listen_on_localhost};
use crate::sys::net as sys;

/// The flag for `sendmsg` that keeps later writes out of the kernel buffer of this write. Only Linux has one for TCP.
pub const END_OF_RECORD: Option<i32> = sys::END_OF_RECORD;

/// Whether a UDP port must be known to be open before tokio reads its answers. Wine reports an ICMP error as the end of the
/// connection, and tokio then retries the read forever without yielding.
pub const UDP_NEEDS_PROBE: bool = cfg!(windows);

/// A network interface, as the routing table names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Interface {
    Name(String),
    Index(u32),
}

/// The IPv4 route to the internet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DefaultRoute {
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

/// The router of the IPv6 route to the internet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ipv6Router {
    pub interface: Interface,
    /// Usually a link-local address.
    pub gateway: Ipv6Addr,
}

impl Ipv6Router {
    /// `None` if there is no such route, if it has no router, or if the routing table cannot be
    /// read.
    pub fn find() -> Option<Ipv6Router> {
        sys::ipv6_router().filter(|router| !router.gateway.is_unspecified())
    }
}

/// Whether an interface is a bridge or virtual switch, which usually leads to containers and virtual machines.
pub fn is_bridge(interface: &str) -> bool {
    sys::is_bridge(interface)
}

/// Makes closing a connected socket reset the connection, even if this process crashes.
pub fn reset_on_close(socket: &Socket) -> io::Result<()> {
    set_linger(socket, Some(Duration::ZERO))
}

/// Sends an EOF after the written bytes, which are then delivered even if the socket is closed.
pub fn send_eof(socket: &Socket) -> io::Result<()> {
    // The shutdown may end the last open direction, so the option comes first. A crash between them sends the same EOF.
    set_linger(socket, None)?;
    socket.shutdown(Shutdown::Write)
}

fn set_linger(socket: &Socket, time: Option<Duration>) -> io::Result<()> {
    match socket.set_linger(time) {
        // The connection has ended, and the next read or write reports how.
        Err(_) if socket.peer_addr().is_err() => Ok(()),
        set => set,
    }
}

/// Lets a UDP socket share its port with other programs, as multicast needs.
pub fn share_port(socket: &Socket) -> io::Result<()> {
    sys::share_port(socket)
}

/// Starts or continues to connect a non-blocking socket. Returns whether it is connected.
pub fn poll_connect(socket: &Socket, addr: SocketAddr) -> io::Result<bool> {
    sys::poll_connect(socket, addr)
}

/// Connects with packets whose payload is at most `bytes` in both directions, or the minimum of IPv6 if that is more.
pub async fn connect_with_small_segments(peer: SocketAddr, bytes: u32) -> io::Result<TcpStream> {
    let socket = if peer.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    sys::limit_segments(&SockRef::from(&socket), peer, bytes)?;
    let stream = socket.connect(peer).await?;
    #[cfg(target_os = "macos")]
    sys::limit_sent_segments(&SockRef::from(&stream), bytes)?;
    Ok(stream)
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

/// The router in the output of `route -n get -inet6 default` on macOS.
#[cfg(any(test, target_os = "macos"))]
pub(crate) fn parse_ipv6_route_get(output: &str) -> Option<Ipv6Router> {
    let gateway = output.lines().find_map(|line| line.trim().strip_prefix("gateway:"))?;
    let gateway = gateway.trim().split('%').next()?.parse().ok()?;
    Some(Ipv6Router { interface: parse_route_get(output)?.interface, gateway })
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use socket2::{Domain, Type};

    use super::*;

    fn tcp() -> Socket {
        Socket::new(Domain::IPV4, Type::STREAM, None).unwrap()
    }

    fn bound(addr: SocketAddr) -> io::Result<(Socket, SocketAddr)> {
        let socket = tcp();
        sys::prepare_listener(&socket)?;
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

    /// A client, and the accepted end of its connection, which resets when it is closed.
    fn pair() -> (std::net::TcpStream, Socket) {
        let (listener, addr) = bound((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        listener.listen(1).unwrap();
        let client = std::net::TcpStream::connect(addr).unwrap();
        let (accepted, _) = listener.accept().unwrap();
        reset_on_close(&accepted).unwrap();
        (client, accepted)
    }

    #[test]
    #[cfg_attr(windows, ignore = "under Wine, the reset arrives as an EOF")]
    fn closing_without_an_eof_is_a_reset() {
        let (mut client, accepted) = pair();
        drop(accepted);
        assert_eq!(client.read(&mut [0]).unwrap_err().kind(), io::ErrorKind::ConnectionReset);
    }

    #[test]
    fn a_client_that_has_finished_sending_gets_the_answer_and_an_eof() {
        let (client, mut accepted) = pair();
        client.shutdown(Shutdown::Write).unwrap();
        assert_eq!(accepted.read(&mut [0]).unwrap(), 0);
        accepted.send(b"answer").unwrap();
        send_eof(&accepted).unwrap();
        assert_eq!(accepted.linger().unwrap(), None);
        drop(accepted);
        assert_eq!(io::read_to_string(client).unwrap(), "answer");
    }

    #[test]
    #[cfg_attr(windows, ignore = "under Wine, the reset arrives as an EOF")]
    fn a_connection_that_the_peer_has_reset_can_still_be_set_up() {
        let (mut client, accepted) = pair();
        drop(accepted);
        client.read(&mut [0]).unwrap_err();
        reset_on_close(&SockRef::from(&client)).unwrap();
    }

    #[test]
    fn the_route_of_macos_may_lack_a_gateway() {
        let output = "   route to: default\n    gateway: 192.168.1.1\n  interface: en0\n";
        let route = parse_route_get(output).unwrap();
        assert!(route.uses("en0", None) && !route.uses("en1", Some(1)));
        assert_eq!(route.gateway, Some(Ipv4Addr::new(192, 168, 1, 1)));
        assert_eq!(parse_route_get("  interface: utun3\n").unwrap().gateway, None);
        assert_eq!(parse_route_get("route: not in table"), None);
        let router = parse_ipv6_route_get("    gateway: fe80::1%en0\n  interface: en0\n").unwrap();
        assert_eq!(router.gateway, Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 1));
    }
}
