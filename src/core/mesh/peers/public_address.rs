//! The addresses at which nodes in other networks see this node, and what its router does with ports.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::NodeId;
use crate::neighbor_selection::prefix;

/// Maximum number of sightings kept, one for each neighbor.
const SIGHTINGS_MAX: usize = 64;

/// Whether a router changes the ports of a node's connections, according to the node's neighbors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = NatWord)]
pub enum Nat {
    /// No neighbor in another network has said at which address it sees this node.
    #[default]
    Unknown,
    /// No router changes the addresses of connections.
    None,
    /// The router keeps the ports of connections. Two nodes behind such routers can link by dialling each other at the
    /// same moment.
    KeepsPorts,
    /// The router gives each connection a new port, which nobody knows in advance. So dialling from both ends at once
    /// does not get through such a router.
    ChangesPorts,
}

/// The address at which a neighbor sees a connection of this node.
#[derive(Clone, Copy, Debug)]
struct Sighting {
    seen: SocketAddr,
    /// The address of our end of the connection.
    local: SocketAddr,
    /// The [`prefix`] of the neighbor's address.
    from: [u8; 6],
}

/// The addresses at which neighbors in other networks see this node.
#[derive(Debug, Default)]
pub(super) struct PublicAddress(BTreeMap<NodeId, Sighting>);

impl PublicAddress {
    /// Records that the neighbor at the address `at` sees our connection at the address `seen`. The address of our end
    /// is `local`. Sightings by nodes without a link are dropped, because the router may have another address by now.
    pub(super) fn seen(
        &mut self,
        peer: NodeId,
        at: &SocketAddr,
        local: SocketAddr,
        seen: SocketAddr,
        is_linked: impl Fn(&NodeId) -> bool,
    ) {
        let canonical = |addr: SocketAddr| SocketAddr::new(addr.ip().to_canonical(), addr.port());
        let (local, seen) = (canonical(local), canonical(seen));
        // Private addresses are ignored, because they can only be dialled from inside their network.
        let (Some(from), Some(_)) = (prefix(at), prefix(&seen)) else { return };
        self.0.retain(|peer, _| is_linked(peer));
        if self.0.len() < SIGHTINGS_MAX || self.0.contains_key(&peer) {
            self.0.insert(peer, Sighting { seen, local, from });
        }
    }

    /// Drops all sightings, because this machine's addresses have changed.
    pub(super) fn forget(&mut self) {
        self.0.clear();
    }

    /// What a router does to the connections between this node and other networks.
    pub(super) fn nat(&self) -> Nat {
        let all = |fits: fn(&Sighting) -> bool| self.0.values().all(fits);
        match () {
            () if self.0.is_empty() => Nat::Unknown,
            () if all(|s| s.seen == s.local) => Nat::None,
            () if all(|s| s.seen.port() == s.local.port()) => Nat::KeepsPorts,
            () => Nat::ChangesPorts,
        }
    }

    /// The addresses at which others will see a new connection from our port `port`, IPv6 first. Empty if they are
    /// unknown, or if the router changes ports.
    pub(super) fn outside(&self, port: u16) -> Vec<SocketAddr> {
        if self.nat() == Nat::ChangesPorts {
            return Vec::new();
        }
        let mut ips: Vec<IpAddr> = self.0.values().map(|s| s.seen.ip()).collect();
        ips.sort_unstable_by_key(|ip| (ip.is_ipv4(), *ip));
        ips.dedup();
        ips.into_iter().map(|ip| SocketAddr::new(ip, port)).collect()
    }

    /// The public address of our router, if two neighbors in different networks see this node there. Others can dial
    /// this address if the router forwards our port.
    pub(super) fn agreed(&self) -> Option<IpAddr> {
        let translated = self.0.values().filter(|s| s.seen.ip() != s.local.ip());
        let mut first: BTreeMap<IpAddr, [u8; 6]> = BTreeMap::new();
        translated.into_iter().find_map(|s| {
            let from = first.entry(s.seen.ip()).or_insert(s.from);
            (*from != s.from).then_some(s.seen.ip())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::id;

    fn addr(text: &str) -> SocketAddr {
        text.parse().expect("an address")
    }

    #[test]
    fn routers_are_told_apart_by_what_they_do_with_ports() {
        let mut public = PublicAddress::default();
        let all = |_: &NodeId| true;
        assert_eq!((public.nat(), public.outside(7)), (Nat::Unknown, Vec::new()));
        let (one, two) = (addr("192.0.2.1:8100"), addr("203.0.113.1:8100"));
        public.seen(id(9), &addr("10.0.0.3:8100"), addr("10.0.0.2:9"), addr("10.0.0.2:9"), all);
        assert_eq!(public.nat(), Nat::Unknown, "a neighbor at home knows nothing of the outside");
        public.seen(id(1), &one, addr("10.0.0.2:5000"), addr("[::ffff:198.51.100.7]:5000"), all);
        assert_eq!((public.nat(), public.agreed()), (Nat::KeepsPorts, None));
        assert_eq!(public.outside(7), [addr("198.51.100.7:7")]);
        public.seen(id(2), &two, addr("10.0.0.2:5001"), addr("198.51.100.7:6001"), all);
        assert_eq!(public.nat(), Nat::ChangesPorts);
        assert_eq!(public.outside(7), []);
        assert_eq!(public.agreed(), Some(addr("198.51.100.7:0").ip()));
        public.forget();
        public.seen(id(1), &one, addr("198.51.100.7:5"), addr("198.51.100.7:5"), all);
        assert_eq!((public.nat(), public.agreed()), (Nat::None, None));
    }

    #[test]
    fn a_new_address_of_the_router_takes_the_place_of_the_old_one() {
        let mut public = PublicAddress::default();
        let own = addr("10.0.0.2:5000");
        let (one, two) = (addr("192.0.2.1:8100"), addr("203.0.113.1:8100"));
        public.seen(id(1), &one, own, addr("198.51.100.7:5000"), |_| true);
        public.seen(id(2), &two, own, addr("198.51.100.8:5000"), |peer| *peer == id(2));
        assert_eq!(public.outside(7), [addr("198.51.100.8:7")]);
    }
}
