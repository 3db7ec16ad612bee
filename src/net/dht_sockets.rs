//! The UDP sockets with which global discovery talks to the DHT.

use std::future::pending;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use socket2::{Domain, SockRef, Socket, Type};
use tokio::net::UdpSocket;

/// No packet of the DHT is longer than one frame of Ethernet.
const PACKET_BYTES_MAX: usize = 1_500;
/// Pause after a failed read, so that a lasting error cannot keep the thread busy.
const ERROR_PAUSE: Duration = Duration::from_millis(10);

pub struct Packet {
    pub from: SocketAddr,
    /// The port at which it has arrived.
    pub local_port: u16,
    pub bytes: Vec<u8>,
}

/// For IPv4 and IPv6, each with its port, if this machine has that version.
pub struct DhtSockets([Option<(UdpSocket, u16)>; 2]);

fn bind(any: IpAddr) -> io::Result<(UdpSocket, u16)> {
    let addr = SocketAddr::new(any, 0);
    let socket = Socket::new(Domain::for_address(addr), Type::DGRAM, None)?;
    if any.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&addr.into())?;
    let socket = UdpSocket::from_std(socket.into())?;
    let port = socket.local_addr()?.port();
    Ok((socket, port))
}

impl DhtSockets {
    /// Opens them on free ports. Without either, the DHT counts as blocked.
    pub fn open() -> DhtSockets {
        DhtSockets([Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into()].map(|any| {
            bind(any).inspect_err(|error| log::debug!("DHT: cannot open {any}: {error}")).ok()
        }))
    }

    /// Sends a packet without waiting. One that cannot be sent is like one that is lost.
    pub fn send(&self, to: SocketAddr, packet: &[u8]) {
        // tokio would refuse the first packet, because it has not seen the socket writable yet.
        if let Some((socket, _)) = &self.0[usize::from(to.is_ipv6())]
            && let Err(error) = SockRef::from(socket).send_to(packet, &to.into())
        {
            log::debug!("DHT: cannot send to {to}: {error}");
        }
    }

    /// Waits for the next packet. Dropping the future loses none.
    pub async fn receive(&self) -> Packet {
        let [v4, v6] = self.0.each_ref().map(|socket| receive_on(socket.as_ref()));
        tokio::select! {
            packet = v4 => packet,
            packet = v6 => packet,
        }
    }
}

async fn receive_on(socket: Option<&(UdpSocket, u16)>) -> Packet {
    let Some((socket, local_port)) = socket else { return pending().await };
    loop {
        let mut bytes = Vec::with_capacity(PACKET_BYTES_MAX);
        match socket.recv_buf_from(&mut bytes).await {
            Ok((_, from)) => return Packet { from, local_port: *local_port, bytes },
            // Windows reports here that an earlier packet was refused, or that one is too long.
            Err(error) => log::debug!("DHT: cannot receive: {error}"),
        }
        tokio::time::sleep(ERROR_PAUSE).await;
    }
}
