//! Routes and socket options.
#![allow(unsafe_code)]

use std::ffi::c_int;
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::process::Command;
use std::time::Duration;

use socket2::Socket;

use crate::net::{DefaultRoute, Ipv6Router, parse_ipv6_route_get, parse_route_get};
use crate::timeout::within;
use crate::unix::command::output;
pub(crate) use crate::unix::sockets::{poll_connect, prepare_listener, share_port};

pub(crate) const END_OF_RECORD: Option<i32> = None;
/// Options from `netinet/tcp.h` that the crate `libc` lacks.
const TCP_RXT_CONNDROPTIME: c_int = 0x80;
const TCP_NOTSENT_LOWAT: c_int = 0x201;
/// Timeout for `route`.
const ROUTE_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) fn default_route() -> Option<DefaultRoute> {
    let ask = || output(Command::new("/sbin/route").args(["-n", "get", "default"]));
    parse_route_get(&within(ROUTE_TIMEOUT, ask)?.ok()?)
}

pub(crate) fn ipv6_router() -> Option<Ipv6Router> {
    let ask = || output(Command::new("/sbin/route").args(["-n", "get", "-inet6", "default"]));
    parse_ipv6_route_get(&within(ROUTE_TIMEOUT, ask)?.ok()?)
}

pub(crate) fn is_bridge(interface: &str) -> bool {
    interface.starts_with("bridge")
}

/// macOS announces the segment size of the route, whatever `TCP_MAXSEG` says. Without TCP options it announces none, and the
/// peer assumes 536 bytes, or 1,220 for IPv6. The connection also loses window scaling.
pub(crate) fn limit_segments(socket: &Socket, _peer: SocketAddr, _bytes: u32) -> io::Result<()> {
    set_tcp_option(socket, libc::TCP_NOOPT, 1)
}

/// `TCP_MAXSEG` can only be lowered, and the handshake overwrites it.
pub(crate) fn limit_sent_segments(connected: &Socket, bytes: u32) -> io::Result<()> {
    connected.set_tcp_mss(bytes.min(connected.tcp_mss()?))
}

pub(crate) fn limit_unsent(socket: &Socket, bytes: u32) -> io::Result<()> {
    set_tcp_option(socket, TCP_NOTSENT_LOWAT, bytes.into())
}

pub(crate) fn limit_retransmission(socket: &Socket, time: Duration) -> io::Result<()> {
    set_tcp_option(socket, TCP_RXT_CONNDROPTIME, time.as_secs())
}

fn set_tcp_option(socket: &Socket, option: c_int, value: u64) -> io::Result<()> {
    let value = c_int::try_from(value).unwrap_or(c_int::MAX);
    let size = size_of::<c_int>() as libc::socklen_t;
    // SAFETY: the socket is open, and the value has the given size.
    let result = unsafe {
        libc::setsockopt(
            socket.as_raw_fd(),
            libc::IPPROTO_TCP,
            option,
            (&raw const value).cast(),
            size,
        )
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
