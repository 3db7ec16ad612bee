//! Routes and socket options.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::windows::io::AsRawSocket;
use std::ptr::null;
use std::time::Duration;

use socket2::Socket;
use windows_sys::Win32::NetworkManagement::IpHelper::{
    GetBestRoute, GetBestRoute2, MIB_IPFORWARD_ROW2, MIB_IPFORWARDROW, MIB_IPROUTE_TYPE_INDIRECT,
};
use windows_sys::Win32::Networking::WinSock::{
    AF_INET6, IP_USER_MTU, IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, IPV6_USER_MTU, SOCKADDR_INET,
    SOCKET, TCP_MAXRT, WSAEALREADY, WSAEINVAL, WSAEISCONN, WSAEWOULDBLOCK, setsockopt,
};

use crate::net::{DefaultRoute, Interface, Ipv6Router};

pub(crate) const END_OF_RECORD: Option<i32> = None;

pub(crate) fn default_route() -> Option<DefaultRoute> {
    let mut row = MIB_IPFORWARDROW::default();
    // SAFETY: the pointer is valid.
    if unsafe { GetBestRoute(0, 0, &mut row) } != 0 {
        return None;
    }
    // SAFETY: both members of the union are integers.
    let has_gateway = unsafe { row.Anonymous1.ForwardType } == MIB_IPROUTE_TYPE_INDIRECT;
    let gateway = Ipv4Addr::from(row.dwForwardNextHop.to_ne_bytes());
    Some(DefaultRoute {
        interface: Interface::Index(row.dwForwardIfIndex),
        gateway: Some(gateway).filter(|ip| has_gateway && !ip.is_unspecified()),
    })
}

pub(crate) fn ipv6_router() -> Option<Ipv6Router> {
    let anywhere = {
        let mut addr = SOCKADDR_INET::default();
        addr.si_family = AF_INET6;
        addr
    };
    let mut row = MIB_IPFORWARD_ROW2::default();
    let mut source = SOCKADDR_INET::default();
    // SAFETY: the pointers are valid, and the null ones are optional.
    if unsafe { GetBestRoute2(null(), 0, null(), &anywhere, 0, &mut row, &mut source) } != 0 {
        return None;
    }
    // SAFETY: the next hop of an IPv6 route is an IPv6 address, and any bytes are a valid one.
    let gateway = Ipv6Addr::from(unsafe { row.NextHop.Ipv6.sin6_addr.u.Byte });
    Some(Ipv6Router { interface: Interface::Index(row.InterfaceIndex), gateway })
}

/// The switches of Hyper-V, which WSL and Docker use too.
pub(crate) fn is_bridge(interface: &str) -> bool {
    interface.starts_with("vEthernet")
}

/// Lingering connections do not block a port here, and `SO_REUSEADDR` would allow binding one that is in use.
pub(crate) fn prepare_listener(_socket: &Socket) -> io::Result<()> {
    Ok(())
}

pub(crate) fn share_port(socket: &Socket) -> io::Result<()> {
    socket.set_reuse_address(true)
}

pub(crate) fn poll_connect(socket: &Socket, addr: SocketAddr) -> io::Result<bool> {
    // After a failure, `connect` would start again instead of reporting it.
    if let Some(error) = socket.take_error()? {
        return Err(error);
    }
    let Err(error) = socket.connect(&addr.into()) else { return Ok(true) };
    match error.raw_os_error() {
        Some(WSAEISCONN) => Ok(true),
        // Winsock documents all three for a pending connection.
        Some(WSAEWOULDBLOCK | WSAEALREADY | WSAEINVAL) => Ok(false),
        _ => Err(error),
    }
}

/// The segment size cannot be set, but follows from the MTU. IPv6 allows none below 1,280 bytes.
pub(crate) fn limit_segments(socket: &Socket, peer: SocketAddr, bytes: u32) -> io::Result<()> {
    match peer {
        SocketAddr::V4(_) => set_option(socket, IPPROTO_IP, IP_USER_MTU, bytes + 40),
        SocketAddr::V6(_) => {
            set_option(socket, IPPROTO_IPV6, IPV6_USER_MTU, (bytes + 60).max(1280))
        }
    }
}

pub(crate) fn limit_unsent(_socket: &Socket, _bytes: u32) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn limit_retransmission(socket: &Socket, time: Duration) -> io::Result<()> {
    set_option(socket, IPPROTO_TCP, TCP_MAXRT, u32::try_from(time.as_secs()).unwrap_or(u32::MAX))
}

fn set_option(socket: &Socket, level: i32, option: i32, value: u32) -> io::Result<()> {
    let bytes = value.to_ne_bytes();
    // SAFETY: the socket is open, and the value has the given size.
    let result = unsafe {
        setsockopt(
            socket.as_raw_socket() as SOCKET,
            level,
            option,
            bytes.as_ptr(),
            bytes.len() as i32,
        )
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
