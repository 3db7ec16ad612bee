//! Ports on loopback that stay available to one test, while others run beside it.
//!
//! A reservation is a socket that is bound and does not listen. Linux gives its port to nobody who asks for any free port,
//! but lets a server with `SO_REUSEADDR` listen on it. It lasts until the process ends.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use socket2::{Domain, Socket, Type};

/// Reserves a port on which nothing listens.
pub fn free_port() -> u16 {
    reserve(0).expect("a free port")
}

/// Reserves this port, or any for 0, and returns it.
pub fn reserve(port: u16) -> io::Result<u16> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, port)).into())?;
    let bound = socket.local_addr()?.as_socket().expect("an IP address");
    std::mem::forget(socket);
    Ok(bound.port())
}
