//! Opens outgoing connections: directly, through a proxy, or by hole punching.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::future::select_ok;
use kith_mesh::NodeId;
use kith_mesh::peers::{ConnectionEnd, MEET_FOR};
use kith_mesh::proxy::Proxy;
use kith_os::net::{connect_with_small_segments, hints, poll_connect};
use socket2::{Domain, Socket, Type};
use tokio::net::TcpStream;

use super::tuning::configure;
use super::{Encrypted, LinkContext, tls_error};
use crate::stream::Stream;
use crate::transport::Transport;
use crate::{interfaces, proxy};

/// How long a handshake with packets of full size runs alone. After this time, a second handshake with small packets
/// starts beside it. Some routers silently drop large packets: the connection opens, and the handshake hangs.
const FULL_SIZE_FOR: Duration = Duration::from_secs(3);
/// Once both handshakes run, one of them must succeed within this time.
const SMALL_SIZE_FOR: Duration = Duration::from_secs(5);
/// Bytes in a small packet, without its headers: what Linux itself falls back to (`tcp_base_mss`).
const SMALL_SEGMENT: u32 = 1024;
/// The shortest and the longest interval between two calls of `connect` while two nodes dial each
/// other. It grows, because the other node may not dial for a long time.
const MEET_EVERY: (Duration, Duration) = (Duration::from_millis(3), Duration::from_millis(500));
/// Maximum number of interfaces on which a link-local address without a zone is dialled.
const ZONES_MAX: usize = 16;

/// An outgoing connection after its TLS handshake.
pub(super) struct Dialled {
    pub stream: Encrypted,
    /// The address of our end.
    pub local: SocketAddr,
    /// The round trip to the peer in microseconds; 0 if it is unknown.
    pub rtt_us: u32,
}

/// Connects to `addr` and performs the TLS handshake. If a proxy is given and fails, there is no direct attempt. The
/// caller limits the time.
pub(super) async fn dial(
    shared: &LinkContext,
    addr: SocketAddr,
    expect: Option<NodeId>,
    proxy: Option<&Proxy>,
    answered: &(dyn Fn() + Sync),
) -> Result<Dialled, ConnectionEnd> {
    // The rare cases are boxed, so that their memory is not reserved in each handshake.
    match (proxy, addr) {
        (Some(proxy), _) => Box::pin(dial_through(shared, proxy, addr, expect, answered)).await,
        (None, SocketAddr::V6(addr)) if addr.ip().is_unicast_link_local() => {
            Box::pin(dial_link_local(shared, addr, expect, answered)).await
        }
        (None, _) => dial_directly(shared, addr, expect, answered).await,
    }
}

async fn dial_directly(
    shared: &LinkContext,
    addr: SocketAddr,
    expect: Option<NodeId>,
    answered: &(dyn Fn() + Sync),
) -> Result<Dialled, ConnectionEnd> {
    let begun = Instant::now();
    let tcp = TcpStream::connect(addr)
        .await
        .map_err(|e| dial_error(&hints::explain_connect(e, Some(addr.ip()))))?;
    answered();
    let rtt_us = u32::try_from(begun.elapsed().as_micros()).unwrap_or(u32::MAX).max(1);
    let full = pin!(encrypt(shared, tcp, expect));
    let small = async || {
        let tcp =
            connect_with_small_segments(addr, SMALL_SEGMENT).await.map_err(|e| dial_error(&e))?;
        let done = encrypt(shared, tcp, expect).await?;
        log::info!(
            "{addr} is reachable only with small packets: a router on the path drops large ones (MTU black hole)"
        );
        Ok(done)
    };
    let (stream, local) = full_or_small(FULL_SIZE_FOR, full, small).await?;
    Ok(Dialled { stream, local, rtt_us })
}

async fn dial_through(
    shared: &LinkContext,
    proxy: &Proxy,
    addr: SocketAddr,
    expect: Option<NodeId>,
    answered: &(dyn Fn() + Sync),
) -> Result<Dialled, ConnectionEnd> {
    // No error of a proxy becomes `ConnectionEnd::Refused`, which would prove that the peer has stopped.
    let failed = |error| ConnectionEnd::Broken(format!("the proxy {proxy} {error}"));
    let tcp = proxy::connect(proxy, addr).await.map_err(failed)?;
    answered();
    let (stream, local) = encrypt(shared, tcp, expect).await?;
    Ok(Dialled { stream, local, rtt_us: 0 })
}

/// Dials a link-local address on each interface that it may belong to. The first completed handshake wins.
async fn dial_link_local(
    shared: &LinkContext,
    addr: SocketAddrV6,
    expect: Option<NodeId>,
    answered: &(dyn Fn() + Sync),
) -> Result<Dialled, ConnectionEnd> {
    let zones = interfaces::link_local_zones().map_err(|e| dial_error(&e))?;
    let candidates = with_zones(addr, &zones).into_iter();
    let dials =
        candidates.map(|addr| Box::pin(dial_directly(shared, addr.into(), expect, answered)));
    select_ok(dials).await.map(|(dialled, _)| dialled)
}

/// The addresses to dial for a link-local address, at least one. A zone is an interface index, which changes when the
/// machine reboots or the interface is plugged in again. So zones are not stored, and an address without a current
/// zone is tried in all `zones`.
fn with_zones(addr: SocketAddrV6, zones: &BTreeSet<u32>) -> Vec<SocketAddrV6> {
    if zones.is_empty() || zones.contains(&addr.scope_id()) {
        return vec![addr];
    }
    let scoped = |zone: &u32| SocketAddrV6::new(*addr.ip(), addr.port(), 0, *zone);
    zones.iter().take(ZONES_MAX).map(scoped).collect()
}

/// The dialler's TLS handshake over an open connection. Returns the stream and the local address.
async fn encrypt(
    shared: &LinkContext,
    tcp: TcpStream,
    expect: Option<NodeId>,
) -> Result<(Encrypted, SocketAddr), ConnectionEnd> {
    let local = configure(&tcp)?;
    let tcp = Transport::Tcp(tcp, shared.counters.clone());
    let stream = Stream::dial(shared.tls.client(expect), tcp).await.map_err(|e| tls_error(&e))?;
    Ok((stream, local))
}

/// Dials a peer that dials us at the same moment. The routers of both nodes then let the packets in, and the kernel
/// joins the two dials into one connection.
pub(super) async fn meet(port: u16, addr: SocketAddr) -> Result<TcpStream, ConnectionEnd> {
    connect_simultaneously(port, addr).await.map_err(|e| dial_error(&e))
}

async fn connect_simultaneously(port: u16, addr: SocketAddr) -> io::Result<TcpStream> {
    let begun = Instant::now();
    let mut socket = meeting_socket(port, addr)?;
    loop {
        // This loop polls, because the kernel wakes no task when two dials cross.
        match poll_connect(&socket, addr) {
            Ok(true) => return TcpStream::from_std(socket.into()),
            Ok(false) => {}
            // A router that has not seen the other dial yet may answer with a reset.
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                drop(socket);
                socket = meeting_socket(port, addr)?;
            }
            Err(error) => return Err(error),
        }
        if begun.elapsed() >= MEET_FOR {
            return Err(io::ErrorKind::TimedOut.into());
        }
        tokio::time::sleep((begun.elapsed() / 2).clamp(MEET_EVERY.0, MEET_EVERY.1)).await;
    }
}

fn meeting_socket(port: u16, addr: SocketAddr) -> io::Result<Socket> {
    let any: IpAddr = match addr.is_ipv4() {
        true => Ipv4Addr::UNSPECIFIED.into(),
        false => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = Socket::new(Domain::for_address(addr), Type::STREAM, None)?;
    // The same port may be dialling with IPv4.
    if addr.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.set_nonblocking(true)?;
    socket.set_reuse_address(true)?;
    socket.bind(&SocketAddr::new(any, port).into())?;
    Ok(socket)
}

/// Returns the result of `full` if it comes within `patience`. After that `small` runs, too, and the first success
/// counts.
async fn full_or_small<T>(
    patience: Duration,
    mut full: impl Future<Output = Result<T, ConnectionEnd>> + Unpin,
    small: impl AsyncFnOnce() -> Result<T, ConnectionEnd>,
) -> Result<T, ConnectionEnd> {
    if let Ok(done) = tokio::time::timeout(patience, &mut full).await {
        return done;
    }
    // It is rare, so its memory is not reserved in each handshake.
    let mut small = Box::pin(small());
    let either = async {
        tokio::select! {
            done = &mut full => if done.is_ok() { done } else { (&mut small).await },
            done = &mut small => if done.is_ok() { done } else { (&mut full).await },
        }
    };
    let done = tokio::time::timeout(SMALL_SIZE_FOR, either).await;
    done.unwrap_or_else(|_| {
        let text = "it accepts connections, but the handshake stalls with both full-size and small packets; check \
             that it is a kith node, and that no firewall blocks its replies";
        Err(ConnectionEnd::Broken(text.into()))
    })
}

fn dial_error(error: &io::Error) -> ConnectionEnd {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => ConnectionEnd::Refused,
        io::ErrorKind::TimedOut => ConnectionEnd::TimedOut,
        io::ErrorKind::ConnectionReset => ConnectionEnd::Lost,
        _ => ConnectionEnd::Broken(format!("cannot connect: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use socket2::SockRef;

    use super::*;

    #[tokio::test]
    async fn a_handshake_that_hangs_is_begun_anew_with_small_packets() {
        let hangs = std::future::pending::<Result<u8, ConnectionEnd>>;
        let ends = |how: Result<u8, ConnectionEnd>| std::future::ready(how);
        let (now, later) = (Duration::ZERO, Duration::from_hours(1));
        assert_eq!(full_or_small(now, hangs(), || ends(Ok(2))).await, Ok(2));
        assert_eq!(full_or_small(later, ends(Ok(1)), hangs).await, Ok(1));
        assert_eq!(
            full_or_small(later, ends(Err(ConnectionEnd::Lost)), || ends(Ok(2))).await,
            Err(ConnectionEnd::Lost)
        );
    }

    #[tokio::test]
    async fn both_ends_of_a_connection_with_small_packets_send_small_ones() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let addr = listener.local_addr().expect("bound");
        let (dialled, accepted) =
            tokio::join!(connect_with_small_segments(addr, SMALL_SEGMENT), listener.accept());
        let (dialled, (accepted, _)) = (dialled.expect("connected"), accepted.expect("accepted"));
        for end in [SockRef::from(&dialled), SockRef::from(&accepted)] {
            let size = end.tcp_mss().expect("it has one");
            assert!(size <= SMALL_SEGMENT, "{size} bytes");
        }
    }

    #[test]
    fn a_link_local_address_without_a_current_zone_is_dialled_in_every_zone() {
        let zones = |addr: &str, zones: &[u32]| -> Vec<u32> {
            let addrs = with_zones(addr.parse().expect("valid"), &zones.iter().copied().collect());
            addrs.iter().map(SocketAddrV6::scope_id).collect()
        };
        assert_eq!(zones("[fe80::1%3]:8100", &[2, 3]), [3]);
        assert_eq!(zones("[fe80::1]:8100", &[2, 3]), [2, 3]);
        assert_eq!(zones("[fe80::1%9]:8100", &[2, 3]), [2, 3]);
        assert_eq!(zones("[fe80::1]:8100", &[]), [0]);
    }
}
