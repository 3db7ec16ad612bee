//! The addresses at which this node can be dialled.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use super::router_port::{RouterPort, may_ask_router};
use super::{Effect, LocalNode};
use crate::address_book::AddressBook;
use crate::record::ADDRS_MAX;

/// The addresses on our card, and those of this machine.
#[derive(Debug, Default)]
pub(super) struct LocalAddresses {
    /// The addresses that were announced last.
    announced: Vec<SocketAddr>,
    /// This machine's addresses that links have used, newest first, but loopback addresses last.
    used: Vec<SocketAddr>,
    /// The result of asking the router to forward our port.
    router: Option<RouterPort>,
    /// The address at which the router's IPv6 firewall lets connections in.
    pub(super) pinhole: Option<SocketAddr>,
    /// The public address of the router, if nodes in different networks see this node there.
    seen: Option<IpAddr>,
    /// The core has pushed [`Effect::AskRouter`], so the actors may ask a router.
    may_ask_router: bool,
    /// This machine's addresses; none until they have been read.
    interfaces: Option<BTreeSet<IpAddr>>,
}

impl LocalAddresses {
    /// Announces the addresses at which this node can be dialled, if they have changed. `found` is the address of our
    /// end of a new link; `in_use` tells whether a connection uses an address.
    pub(super) fn update(
        &mut self,
        home: &LocalNode,
        found: Option<SocketAddr>,
        in_use: impl Fn(IpAddr) -> bool,
        out: &mut Vec<Effect>,
    ) {
        let addrs = if !home.advertise.is_empty() {
            home.advertise.clone()
        } else if home.listen.ip().is_unspecified() {
            let port = home.listen.port();
            self.reachable(found.map(|l| SocketAddr::new(l.ip().to_canonical(), port)), in_use)
        } else if is_link_local(&home.listen) {
            Vec::new()
        } else {
            vec![home.listen]
        };
        // A router may forward the port although it was not asked to.
        let seen = self.seen.map(|ip| SocketAddr::new(ip, home.listen.port()));
        let public = self.router.as_ref().and_then(RouterPort::public).or(seen);
        let opened = public.into_iter().chain(self.pinhole).filter(|_| home.advertise.is_empty());
        let addrs = opened.fold(addrs, with_public);
        if addrs != self.announced {
            self.announced.clone_from(&addrs);
            out.push(Effect::Reachable(addrs));
        }
    }

    /// This machine's addresses that links have used, newest first, but loopback addresses last. Addresses that this
    /// machine has lost are forgotten, unless no other address is left.
    fn reachable(
        &mut self,
        found: Option<SocketAddr>,
        in_use: impl Fn(IpAddr) -> bool,
    ) -> Vec<SocketAddr> {
        let mut addrs = self.used.clone();
        // A known address keeps its position, because every change of the card is sent to all nodes.
        if let Some(found) = found.filter(|found| !addrs.contains(found)) {
            addrs.insert(0, found);
        }
        if let (Some(interfaces), Some(found)) = (&mut self.interfaces, found) {
            // The list of interfaces is a few seconds old, so a new address may be missing in it.
            interfaces.insert(found.ip());
        }
        addrs.retain(|addr| !is_link_local(addr));
        if let Some(interfaces) = &self.interfaces {
            let here = |addr: &SocketAddr| interfaces.contains(&addr.ip()) || in_use(addr.ip());
            if addrs.iter().any(here) {
                addrs.retain(here);
            }
        }
        addrs.sort_by_key(|addr| addr.ip().is_loopback());
        addrs.truncate(ADDRS_MAX);
        self.used.clone_from(&addrs);
        addrs
    }

    /// Allows the actors to ask a router for a forwarded port, if the new link to `peer` is a reason for that. `first`
    /// means that this link is the only one.
    pub(super) fn linked(
        &mut self,
        home: &LocalNode,
        peer: SocketAddr,
        first: bool,
        out: &mut Vec<Effect>,
    ) {
        let may = may_ask_router(home.listen.ip(), peer.ip(), self.interfaces.as_ref());
        if may && (first || !self.may_ask_router) {
            self.may_ask_router = true;
            out.push(Effect::AskRouter);
        }
    }

    /// Allows the actors to ask a router at the start, if this node had a forwarded port or knows a node on another
    /// machine. Waiting for a link is not enough, because the forwarded port may be the only way to get one.
    pub(super) fn started(&mut self, home: &LocalNode, book: &AddressBook, out: &mut Vec<Effect>) {
        let listen = home.listen.ip();
        let mut peers = book.entries.values().filter_map(|entry| entry.addrs.first());
        let had_port = book.forwarded_port.is_some() && !listen.to_canonical().is_loopback();
        if had_port || peers.any(|peer| may_ask_router(listen, peer.ip(), self.interfaces.as_ref()))
        {
            self.may_ask_router = true;
            out.push(Effect::AskRouter);
        }
    }

    /// Sets the address at which others see this node.
    pub(super) fn set_seen(&mut self, ip: Option<IpAddr>) {
        self.seen = ip;
    }

    /// Stores the result of asking the router to forward our port.
    pub(super) fn set_router(&mut self, port: Option<RouterPort>) {
        self.router = port;
    }

    /// The result of asking the router to forward our port; none if no router was asked.
    pub(super) fn router(&self) -> Option<&RouterPort> {
        self.router.as_ref()
    }

    /// Stores this machine's addresses, and returns whether there is a new one.
    pub(super) fn set_interfaces(&mut self, addrs: BTreeSet<IpAddr>) -> bool {
        let gained = self.interfaces.as_ref().is_some_and(|before| !addrs.is_subset(before));
        self.interfaces = Some(addrs);
        gained
    }
}

/// Adds the public address that a router forwards to this node. It comes after the addresses in the local network,
/// which are nearer, and before loopback addresses.
fn with_public(mut addrs: Vec<SocketAddr>, public: SocketAddr) -> Vec<SocketAddr> {
    if !addrs.contains(&public) {
        addrs.truncate(ADDRS_MAX - 1);
        let at = addrs.iter().position(|addr| addr.ip().is_loopback()).unwrap_or(addrs.len());
        addrs.insert(at, public);
    }
    addrs
}

/// Whether an address is link-local, which makes it useless without its interface.
fn is_link_local(addr: &SocketAddr) -> bool {
    matches!(addr.ip(), IpAddr::V6(v6) if v6.is_unicast_link_local())
}

#[cfg(test)]
mod tests {
    use super::super::{ForwardedPort, PortError, PortProtocol};
    use super::*;
    use crate::NodeId;

    fn addr(text: &str) -> SocketAddr {
        text.parse().expect("an address")
    }

    fn node(listen: &str, advertise: &[&str]) -> LocalNode {
        LocalNode {
            me: NodeId([1; 32]),
            start_ms: 0,
            listen: addr(listen),
            advertise: advertise.iter().map(|text| addr(text)).collect(),
            seeds: Vec::new(),
            names: Vec::new(),
        }
    }

    fn forwarded(public: &str) -> Option<RouterPort> {
        let port = ForwardedPort { public: addr(public), protocol: PortProtocol::Pcp };
        Some(RouterPort { router: addr("192.168.1.1:0").ip(), result: Ok(port) })
    }

    #[test]
    fn the_routers_address_comes_behind_the_others_and_goes_with_its_port() {
        let announced = |node: &LocalNode, router: &[Option<RouterPort>]| {
            let (mut local, mut out) = (LocalAddresses::default(), Vec::new());
            for own in ["127.0.0.1:9", "192.168.1.5:9"] {
                local.update(node, Some(addr(own)), |_| false, &mut out);
            }
            for router in router {
                local.set_router(router.clone());
                local.update(node, None, |_| false, &mut out);
            }
            local.announced.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        let everywhere = node("0.0.0.0:8100", &[]);
        let (first, second) = (forwarded("198.51.100.2:8100"), forwarded("198.51.100.7:8101"));
        let own = ["192.168.1.5:8100", "127.0.0.1:8100"];
        assert_eq!(
            announced(&everywhere, std::slice::from_ref(&first)),
            [own[0], "198.51.100.2:8100", own[1]]
        );
        assert_eq!(
            announced(&everywhere, &[first.clone(), second]),
            [own[0], "198.51.100.7:8101", own[1]]
        );
        let silent = RouterPort { result: Err(PortError::Silent), ..first.clone().expect("some") };
        assert_eq!(announced(&everywhere, &[first.clone(), Some(silent)]), own);
        assert_eq!(announced(&everywhere, &[first.clone(), None]), own);
        let one = node("192.168.1.5:8100", &[]);
        assert_eq!(announced(&one, std::slice::from_ref(&first)), [own[0], "198.51.100.2:8100"]);
        let told = node("0.0.0.0:8100", &["203.0.113.7:1"]);
        assert_eq!(announced(&told, &[first]), ["203.0.113.7:1"], "a person knows better");
    }

    #[test]
    fn a_router_is_asked_with_the_first_link_and_after_all_were_lost() {
        let (mut local, mut out) = (LocalAddresses::default(), Vec::new());
        let home = node("0.0.0.0:8100", &[]);
        let mut asks = |peer: &str, first| {
            out.clear();
            local.linked(&home, addr(peer), first, &mut out);
            !out.is_empty()
        };
        assert!(!asks("127.0.0.1:9", true));
        assert!(asks("198.51.100.9:9", false));
        assert!(!asks("198.51.100.8:9", false));
        assert!(!asks("127.0.0.1:9", true));
        assert!(asks("198.51.100.9:9", true), "the router may have restarted");
    }

    #[test]
    fn an_address_that_the_machine_has_lost_is_withdrawn_when_another_is_known() {
        let (office, home) = (addr("192.0.2.1:8100"), addr("198.51.100.1:8100"));
        let node = node("0.0.0.0:8100", &[]);
        let (mut local, mut out) = (LocalAddresses::default(), Vec::new());
        assert!(!local.set_interfaces([office.ip()].into()), "nothing was known before");
        local.update(&node, Some(addr("192.0.2.1:40000")), |_| false, &mut out);
        assert!(local.set_interfaces([home.ip()].into()));
        local.update(&node, None, |_| false, &mut out);
        local.update(&node, Some(addr("198.51.100.1:40001")), |_| false, &mut out);
        let [Effect::Reachable(first), Effect::Reachable(second)] = &out[..] else {
            panic!("{out:?}")
        };
        assert_eq!((&first[..], &second[..]), (&[office][..], &[home][..]));
    }
}
