//! Listens on a TCP port without taking clients from another server.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};

use socket2::{Domain, Socket, Type};

use crate::sys::net::prepare_listener;

/// Whether the system lets a socket bind an address that another server covers with a wildcard.
const ALLOWS_OVERLAP: bool = !cfg!(target_os = "linux");

/// Opens a non-blocking listener. The address `::` includes all IPv4 addresses.
///
/// # Errors
/// `AddrInUse` if a server has this address, or a wildcard that covers it. Connections of an earlier listener do not count.
pub fn listen(addr: SocketAddr, backlog: i32) -> io::Result<TcpListener> {
    check_wildcards(addr)?;
    let socket = bind(addr, false)?;
    socket.set_nonblocking(true)?;
    socket.listen(backlog)?;
    Ok(socket.into())
}

/// As [`listen`] on 127.0.0.1, but also fails if a server answers on `::1`. Clients of `localhost` may try either address.
pub fn listen_on_localhost(port: u16, backlog: i32) -> io::Result<TcpListener> {
    let twin = (Ipv6Addr::LOCALHOST, port).into();
    check_unused(twin)?;
    listen((Ipv4Addr::LOCALHOST, port).into(), backlog)
}

fn check_wildcards(addr: SocketAddr) -> io::Result<()> {
    if !ALLOWS_OVERLAP {
        return Ok(());
    }
    overlapping_wildcards(addr.ip()).try_for_each(|ip| check_unused((ip, addr.port()).into()))
}

/// The other wildcard addresses whose servers may have clients at `ip`.
fn overlapping_wildcards(ip: IpAddr) -> impl Iterator<Item = IpAddr> {
    let v4 = (ip.is_ipv4() || ip.is_unspecified()).then_some(Ipv4Addr::UNSPECIFIED.into());
    v4.into_iter().chain([Ipv6Addr::UNSPECIFIED.into()]).filter(move |other| *other != ip)
}

/// Every system refuses to bind the exact address of a server. Unlike a trial connection, this neither waits nor disturbs
/// that server.
fn check_unused(addr: SocketAddr) -> io::Result<()> {
    match bind(addr, true) {
        Err(error) if error.kind() == ErrorKind::AddrInUse => {
            Err(io::Error::new(error.kind(), format!("the port is already in use on {addr}")))
        }
        // Other errors, such as a lack of IPv6, do not indicate a server.
        Ok(_) | Err(_) => Ok(()),
    }
}

fn bind(addr: SocketAddr, only_v6: bool) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(addr), Type::STREAM, None)?;
    prepare_listener(&socket)?;
    if addr.ip() == Ipv6Addr::UNSPECIFIED {
        socket.set_only_v6(only_v6)?;
    }
    socket.bind(&addr.into())?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(ip: &str, only_v6: bool) -> io::Result<(Socket, u16)> {
        let socket = bind(SocketAddr::new(ip.parse().unwrap(), 0), only_v6)?;
        socket.listen(1)?;
        socket.set_nonblocking(true)?;
        let port = socket.local_addr()?.as_socket().unwrap().port();
        Ok((socket, port))
    }

    #[test]
    fn a_server_on_any_address_of_localhost_keeps_its_port_and_sees_no_connection() {
        let mut servers = vec![("127.0.0.1", false), ("0.0.0.0", false)];
        match server("::1", true) {
            Ok(_) => servers.extend([("::1", true), ("::", true), ("::", false)]),
            Err(error) => eprintln!("SKIPPED: the servers on IPv6: {error}"),
        }
        for (ip, only_v6) in servers {
            let (server, port) = server(ip, only_v6).unwrap();
            let refused = listen_on_localhost(port, 1).expect_err(ip);
            assert_eq!(refused.kind(), ErrorKind::AddrInUse, "{ip}");
            assert_eq!(server.accept().unwrap_err().kind(), ErrorKind::WouldBlock, "{ip}");
        }
    }

    /// macOS has no 127.0.0.2, and Wine does not let a wildcard overlap it as Windows does.
    #[cfg(target_os = "linux")]
    #[test]
    fn a_server_on_another_address_does_not_block_the_port() {
        // Another test may have the same port on 127.0.0.1.
        assert!((0..8).any(|_| {
            let (_server, port) = server("127.0.0.2", false).unwrap();
            listen_on_localhost(port, 1).is_ok()
        }));
    }

    #[test]
    fn an_address_overlaps_the_wildcards_that_can_have_its_clients() {
        for (ip, expected) in
            [("127.0.0.1", "0.0.0.0 ::"), ("0.0.0.0", "::"), ("::", "0.0.0.0"), ("::1", "::")]
        {
            let found = overlapping_wildcards(ip.parse().unwrap()).map(|ip| ip.to_string());
            assert_eq!(Vec::from_iter(found).join(" "), expected);
        }
    }
}
