//! What other machines need to join this network.

use std::net::SocketAddr;

use kith_base::wire::bounded::Text;
use kith_mesh::invitation::{DialAddress, PLACES_MAX};
use kith_mesh::record::{Card, HOSTS_MAX};
use kith_mesh::view::View;
use kith_settings::{Loaded, Secret};
use kith_text::address::is_host;

/// Maximum number of other nodes whose addresses are in an invitation.
const OTHERS_MAX: usize = 2;

/// The constant parts of an invitation.
#[derive(Clone, Debug)]
pub struct JoinInfo {
    pub network: String,
    pub secret: Secret,
    /// The configured addresses of this node.
    pub advertise: Vec<SocketAddr>,
    /// Host names from the settings at which the network can be joined, as `host:port`; this node's own come first.
    pub hosts: Vec<String>,
}

impl JoinInfo {
    pub fn of(loaded: &Loaded) -> JoinInfo {
        let network = &loaded.settings.network;
        let mut hosts = network.controller.listen.advertise.hosts();
        hosts.extend(loaded.targets.iter().filter(|target| is_host(target)).cloned());
        JoinInfo {
            network: network.name.clone(),
            secret: network.secret.clone(),
            advertise: network.controller.listen.advertise.addrs(),
            hosts,
        }
    }

    /// The places at which new nodes can dial the network, the best first: the addresses of this node (`own`), the
    /// configured host names, and a few other nodes that can be dialled even if this one is behind a router. Host names
    /// outlast addresses, so they always get room.
    pub fn places(&self, own: impl Iterator<Item = SocketAddr>, view: &View) -> Vec<DialAddress> {
        let room = PLACES_MAX - self.hosts.len().min(HOSTS_MAX);
        let mut places: Vec<DialAddress> = own.take(room).map(DialAddress::Addr).collect();
        let hosts = self.hosts.iter().filter_map(|name| host(name));
        let others = view.alive().filter(|node| node.id != view.me);
        let others = others.filter_map(|node| public_place(&node.card)).take(OTHERS_MAX);
        for place in hosts.chain(others) {
            if !places.contains(&place) {
                places.push(place);
            }
        }
        places
    }
}

fn host(name: &str) -> Option<DialAddress> {
    Text::new(name).ok().map(DialAddress::Host)
}

/// Where a node may be reachable from the internet, preferably by name.
pub(crate) fn public_place(card: &Card) -> Option<DialAddress> {
    let addrs = card.addrs.iter().copied().map(DialAddress::Addr);
    card.hosts().filter_map(host).chain(addrs).find(DialAddress::may_be_public)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kith_base::wire::bounded::List;
    use kith_mesh::view::NodeView;

    use super::*;
    use crate::samples;

    /// Replaces the addresses on a node's card.
    fn dialled_at(node: &mut NodeView, ips: impl IntoIterator<Item = [u8; 4]>) {
        let addrs = ips.into_iter().map(|ip| SocketAddr::from((ip, 8100)));
        Arc::make_mut(&mut node.card).addrs = List::first_of(addrs);
    }

    /// The places of a node with these addresses and one host name.
    fn places(own: &[SocketAddr], view: &View) -> Vec<String> {
        let entrance = JoinInfo {
            network: "home".into(),
            secret: Secret::default(),
            advertise: Vec::new(),
            hosts: vec!["home.example:8100".into()],
        };
        entrance.places(own.iter().copied(), view).iter().map(DialAddress::to_string).collect()
    }

    #[test]
    fn nodes_that_the_internet_reaches_are_named_behind_this_one() {
        let mut view = samples::view();
        let own = [SocketAddr::from(([192, 168, 1, 5], 8100))];
        let me = view.me;
        for node in &mut view.nodes {
            let public = (node.id == me).then_some([203, 0, 113, 1]);
            dialled_at(node, [[10, 0, 0, 7]].into_iter().chain(public));
        }
        assert_eq!(places(&own, &view), ["192.168.1.5:8100", "home.example:8100"]);
        let other = view
            .nodes
            .iter_mut()
            .find(|node| node.id != me && node.state == kith_mesh::view::NodeState::Alive);
        dialled_at(other.unwrap(), [[10, 0, 0, 7], [203, 0, 113, 7]]);
        assert_eq!(
            places(&own, &view),
            ["192.168.1.5:8100", "home.example:8100", "203.0.113.7:8100"]
        );
    }

    #[test]
    fn host_names_are_preferred_and_never_crowded_out() {
        let mut view = samples::view();
        let me = view.me;
        for node in view.nodes.iter_mut().filter(|node| node.id != me) {
            dialled_at(node, [[203, 0, 113, 7]]);
            Arc::make_mut(&mut node.card).tags = Text::first_of("host=vps.example:8100");
        }
        let own = Vec::from_iter((1..9).map(|n| SocketAddr::from(([192, 168, n, 5], 8100))));
        let places = places(&own, &view);
        assert_eq!(places[PLACES_MAX - 1..], ["home.example:8100", "vps.example:8100"]);
    }
}
