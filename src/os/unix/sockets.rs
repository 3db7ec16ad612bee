//! Socket options.

use std::io;
use std::net::SocketAddr;

use rustix::io::Errno;
use socket2::Socket;

pub(crate) fn prepare_listener(socket: &Socket) -> io::Result<()> {
    socket.set_reuse_address(true)
}

pub(crate) fn share_port(socket: &Socket) -> io::Result<()> {
    socket.set_reuse_address(true)?;
    socket.set_reuse_port(true)
}

pub(crate) fn poll_connect(socket: &Socket, addr: SocketAddr) -> io::Result<bool> {
    let Err(error) = socket.connect(&addr.into()) else { return Ok(true) };
    match Errno::from_io_error(&error) {
        Some(Errno::ISCONN) => Ok(true),
        Some(Errno::INPROGRESS | Errno::ALREADY) => Ok(false),
        // After a failure, macOS answers EINVAL and keeps the cause in the socket.
        _ => Err(socket.take_error()?.unwrap_or(error)),
    }
}
