//! Opens the socket on which other nodes reach this one.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use socket2::{Domain, Socket, Type};

/// Maximum number of connections waiting to be accepted.
const BACKLOG: i32 = 1024;

/// Listens without blocking. The address `::` includes all IPv4 addresses, also on a machine without IPv6.
pub fn bind(addr: SocketAddr) -> io::Result<TcpListener> {
    bind_exactly(addr).or_else(|error| {
        if is_dual_stack(addr) && error.kind() != io::ErrorKind::AddrInUse {
            bind_exactly((Ipv4Addr::UNSPECIFIED, addr.port()).into())
        } else {
            Err(error)
        }
    })
}

fn is_dual_stack(addr: SocketAddr) -> bool {
    addr.is_ipv6() && addr.ip().is_unspecified()
}

fn bind_exactly(addr: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(addr), Type::STREAM, None)?;
    crate::os::net::prepare_listener(&socket)?;
    if is_dual_stack(addr) {
        socket.set_only_v6(false)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&addr.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}
