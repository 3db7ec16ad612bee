//! Opens the node's port in the router's IPv6 firewall, by PCP (RFC 6887).
//!
//! The request must come from the public address that it is about. The library for PCP cannot
//! choose its address, and would use the link-local one, like the router's.

use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::time::Duration;

use kith_mesh::peers::{ForwardedPort, PortError, PortProtocol};
use kith_mesh::port_lease::{GrantedMapping, PortLease};
use kith_os::clock::sleep;
use kith_os::net::Ipv6Router;
use tokio::net::UdpSocket;
use tokio::time::timeout;

use super::{LEASE, LOOK_EVERY, Nonce, PortRequest, now};
use crate::cadence::{self, Cadence};
use crate::interfaces::{index_of, is_public};

const VERSION: u8 = 2;
const MAP: u8 = 1;
/// The bit that marks the operation in an answer.
const ANSWER: u8 = 0x80;
const TCP: u8 = 6;
/// The length of a request for a mapping, and of its answer without options.
const PACKET_BYTES: usize = 60;
/// The limit of RFC 6887.
const ANSWER_BYTES_MAX: usize = 1_100;
/// The waits for an answer. They are short, because the router is one hop away.
const WAITS_MS: [u64; 3] = [250, 500, 1_000];
/// Any address in the internet, to learn which of ours leads there. It is one for documentation.
const FAR_AWAY: Ipv6Addr = Ipv6Addr::new(0x3fff, 0, 0, 0, 0, 0, 0, 1);

/// A port of this machine, and the router in front of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Pinhole {
    router: SocketAddrV6,
    local: Ipv6Addr,
    port: u16,
    nonce: Nonce,
}

/// The public address from which this machine reaches the internet, if the node listens there.
fn public_address(listen: SocketAddr) -> Option<Ipv6Addr> {
    let IpAddr::V6(listens_on) = listen.ip().to_canonical() else { return None };
    // Connecting a UDP socket only chooses the route. Nothing is sent.
    let socket = std::net::UdpSocket::bind((listens_on, 0)).ok()?;
    socket.connect((FAR_AWAY, 9)).ok()?;
    let IpAddr::V6(local) = socket.local_addr().ok()?.ip() else { return None };
    is_public(local.into()).then_some(local)
}

impl Pinhole {
    fn of(local: Ipv6Addr, request: &PortRequest) -> Option<Pinhole> {
        let Ipv6Router { interface, gateway } = Ipv6Router::find()?;
        let zone = if gateway.is_unicast_link_local() { index_of(&interface)? } else { 0 };
        let router = SocketAddrV6::new(gateway, crab_nat::GATEWAY_PORT, 0, zone);
        Some(Pinhole { router, local, port: request.listen.port(), nonce: request.nonce })
    }

    /// What a request and its answer have in common: the nonce, the protocol and our port.
    fn subject(&self) -> Vec<u8> {
        let nonce = self.nonce.map(u32::to_be_bytes);
        [nonce.as_flattened(), &[TCP, 0, 0, 0], &self.port.to_be_bytes()].concat()
    }

    /// A lifetime of zero closes the port.
    fn packet(&self, lifetime: Duration) -> Vec<u8> {
        let seconds = u32::try_from(lifetime.as_secs()).unwrap_or(u32::MAX).to_be_bytes();
        let (ip, port) = (self.local.octets(), self.port.to_be_bytes());
        [&[VERSION, MAP, 0, 0][..], &seconds, &ip, &self.subject(), &port, &ip].concat()
    }

    /// None unless the packet answers our request.
    fn read(&self, packet: &[u8]) -> Option<Result<GrantedMapping, PortError>> {
        let packet: &[u8; PACKET_BYTES] = packet.first_chunk()?;
        if packet[..2] != [VERSION, ANSWER | MAP] || packet[24..42] != *self.subject() {
            return None;
        }
        let (result, seconds) = (packet[3], u32::from_be_bytes(*packet[4..].first_chunk()?));
        if result != 0 || seconds == 0 {
            return Some(Err(PortError::Refused(format!("PCP: result code {result}"))));
        }
        // A firewall translates nothing, and some name no address in their answer.
        let port =
            ForwardedPort { public: (self.local, self.port).into(), protocol: PortProtocol::Pcp };
        Some(Ok(GrantedMapping { port, lifetime: LEASE.min(Duration::from_secs(seconds.into())) }))
    }

    async fn request(&self, lifetime: Duration) -> Result<GrantedMapping, PortError> {
        let exchange = async {
            let socket = UdpSocket::bind((self.local, 0)).await?;
            let mut answer = [0; ANSWER_BYTES_MAX];
            for wait in WAITS_MS.map(Duration::from_millis) {
                socket.send_to(&self.packet(lifetime), self.router).await?;
                // The router may answer from another of its addresses. The nonce proves it.
                if let Ok(length) = timeout(wait, socket.recv(&mut answer)).await
                    && let Some(result) = self.read(&answer[..length?])
                {
                    return Ok(result);
                }
            }
            io::Result::Ok(Err(PortError::Silent))
        };
        exchange.await.unwrap_or_else(|error| {
            log::debug!("cannot ask {} for an IPv6 port: {error}", self.router);
            Err(PortError::Silent)
        })
    }
}

/// The port in the firewall of the current router.
#[derive(Default)]
pub(super) struct PinholeKeeper(Option<(Pinhole, PortLease)>);

impl PinholeKeeper {
    /// Keeps the port open. `tell` is called with its address, or none, after each request.
    pub async fn run(
        &mut self,
        request: PortRequest,
        cadence: &Cadence,
        tell: impl Fn(Option<SocketAddr>),
    ) {
        loop {
            let local = public_address(request.listen);
            if local != self.0.as_ref().map(|(pinhole, _)| pinhole.local) {
                // The port of the old address closes when its lease ends.
                if self.0.take().is_some() {
                    tell(None);
                }
                let pinhole = local.and_then(|local| Pinhole::of(local, &request));
                self.0 = pinhole.map(|pinhole| (pinhole, PortLease::new(false)));
            }
            let sent = now();
            if let Some((pinhole, lease)) = &mut self.0
                && sent >= lease.next_request()
            {
                let result = pinhole.request(LEASE).await;
                lease.set_low_power(cadence.is_low_power());
                lease.record(sent, now(), result);
                tell(lease.state().and_then(|state| Some(state.as_ref().ok()?.public)));
            }
            sleep(cadence.wait(LOOK_EVERY, cadence::LONG)).await;
        }
    }

    /// Closes the port. If that fails, it closes when its lease ends.
    pub async fn close(self) {
        if let Some((pinhole, lease)) = self.0
            && matches!(lease.state(), Some(Ok(_)))
            && pinhole.request(Duration::ZERO).await == Err(PortError::Silent)
        {
            log::debug!("the router did not confirm that the IPv6 port is closed");
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn pinhole() -> Pinhole {
        let router = "[fe80::1%2]:5351".parse().unwrap();
        Pinhole { router, local: "2001:db8::5".parse().unwrap(), port: 8100, nonce: [1, 2, 3] }
    }

    fn answer(result: u8, seconds: u64) -> Vec<u8> {
        let mut packet = pinhole().packet(Duration::from_secs(seconds));
        (packet[1], packet[3]) = (ANSWER | MAP, result);
        packet
    }

    #[test]
    fn only_a_grant_for_our_nonce_and_port_counts() {
        let granted = pinhole().read(&answer(0, 1_000_000)).unwrap().unwrap();
        assert_eq!(
            (granted.port.public, granted.lifetime),
            ("[2001:db8::5]:8100".parse().unwrap(), LEASE)
        );
        assert!(matches!(pinhole().read(&answer(2, 60)), Some(Err(PortError::Refused(_)))));
        assert_eq!(pinhole().read(&pinhole().packet(LEASE)), None);
        for other in [Pinhole { port: 1, ..pinhole() }, Pinhole { nonce: [0; 3], ..pinhole() }] {
            assert_eq!(other.read(&answer(0, 60)), None);
        }
    }

    proptest! {
        #[test]
        fn other_packets_are_ignored(packet in any::<Vec<u8>>()) {
            prop_assert_eq!(pinhole().read(&packet), None);
        }
    }
}
