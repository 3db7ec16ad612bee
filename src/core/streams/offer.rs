//! The TCP ports that other nodes may reach through this one, as people write them: `22`, `8080 for laptop, desk`,
//! `printer.lan:631`, or `8631=printer.lan:631` to offer a service under another port number.

use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use kith_mesh::NodeId;
use serde_with::{DeserializeFromStr, SerializeDisplay};

/// Maximum length of a host name in bytes (RFC 1035).
const HOST_BYTES_MAX: usize = 253;

#[derive(Clone, Debug, PartialEq, Eq, SerializeDisplay, DeserializeFromStr)]
pub struct PortOffer {
    /// The port that other nodes ask for.
    port: u16,
    service: Service,
    /// Nodes that may use the port; all nodes if empty.
    to: Vec<Who>,
}

/// Where an offered port leads. Only the owner chooses it: other nodes name nothing but the offered port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    /// A host name or an IP address; none for this machine.
    pub host: Option<String>,
    /// The port of the host.
    pub port: u16,
}

/// A node as the settings name it.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Who {
    Id(NodeId),
    /// The label of a node. It grants nothing until [`Grants`](super::grants::Grants) has bound it to a key.
    Label(String),
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OfferError {
    /// The port is not a number from 1 to 65535.
    #[error("{0:?} is not a valid port: write 22, or a host and its port such as printer.lan:631")]
    Port(String),
    /// The host is neither a host name nor an IP address.
    #[error("{0:?} is not a host name or an IP address; write an IPv6 address in brackets")]
    Host(String),
    /// No node is named behind `for`.
    #[error("no device is named after \"for\"")]
    Nobody,
    /// Only a part of an id is given. Another node could have an id with the same part.
    #[error(
        "{0} is part of an id, which another device could imitate: write all 64 digits, or its name"
    )]
    ShortId(String),
}

impl PortOffer {
    /// Offers a service, written as in an offer without `for`, to these nodes; to all nodes if there are none.
    pub fn to_nodes(service: &str, mut nodes: Vec<NodeId>) -> Result<PortOffer, OfferError> {
        let port = |text: &str| {
            let port = text.trim().parse().ok().filter(|port| *port != 0);
            port.ok_or_else(|| OfferError::Port(service.to_owned()))
        };
        let (offered, target) = match service.split_once('=') {
            Some((offered, target)) => (Some(port(offered)?), target),
            None => (None, service),
        };
        let service = match target.rsplit_once(':') {
            Some((name, number)) => Service { host: host(name.trim())?, port: port(number)? },
            None => Service { host: None, port: port(target)? },
        };
        nodes.sort_unstable();
        nodes.dedup();
        let to = nodes.into_iter().map(Who::Id).collect();
        Ok(PortOffer { port: offered.unwrap_or(service.port), service, to })
    }

    /// The port that other nodes ask for.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Where the port leads.
    pub fn service(&self) -> &Service {
        &self.service
    }

    /// The nodes that may use the port; empty if all may. `name` says how an id is written.
    pub fn names(&self, name: impl Fn(&NodeId) -> String) -> Vec<String> {
        let names = self.to.iter().map(|who| match who {
            Who::Id(id) => name(id),
            Who::Label(label) => label.clone(),
        });
        names.collect()
    }

    /// The offer to its own nodes and to those of an earlier one. None if they lead to different
    /// services, because the earlier nodes were never offered this one.
    pub fn joined(&self, earlier: &PortOffer) -> Option<PortOffer> {
        let mut to = earlier.to.clone();
        to.extend(self.to.iter().filter(|who| !earlier.to.contains(who)).cloned());
        if self.is_for_all() || earlier.is_for_all() {
            to.clear();
        }
        (self.service == earlier.service).then(|| PortOffer { to, ..self.clone() })
    }

    /// Whether it names no node.
    pub fn is_for_all(&self) -> bool {
        self.to.is_empty()
    }

    /// Whether the node with this id may reach this port.
    pub fn allows(&self, port: u16, id: &NodeId) -> bool {
        self.port == port && (self.is_for_all() || self.to.contains(&Who::Id(*id)))
    }

    /// The nodes that the offer names by label.
    pub(super) fn labels(&self) -> impl Iterator<Item = &str> {
        self.to.iter().filter_map(|who| match who {
            Who::Label(label) => Some(label.as_str()),
            Who::Id(_) => None,
        })
    }

    /// The offer with each id replaced by its successor.
    pub fn inherited(&self, successor: impl Fn(NodeId) -> NodeId) -> PortOffer {
        self.bound(|_| None, successor)
    }

    /// The offer with each label that has a key replaced by it, and each id by its successor.
    pub(super) fn bound(
        &self,
        key: impl Fn(&str) -> Option<NodeId>,
        successor: impl Fn(NodeId) -> NodeId,
    ) -> PortOffer {
        let bind = |who: &Who| match who {
            Who::Id(id) => Who::Id(successor(*id)),
            Who::Label(label) => key(label).map_or(who.clone(), |id| Who::Id(successor(id))),
        };
        PortOffer { to: self.to.iter().map(bind).collect(), ..self.clone() }
    }
}

impl FromStr for PortOffer {
    type Err = OfferError;

    fn from_str(text: &str) -> Result<PortOffer, OfferError> {
        let (service, to) = match text.split_once(" for ") {
            Some((service, to)) => (service, Some(to)),
            None => (text, None),
        };
        let offer = PortOffer::to_nodes(service, Vec::new())?;
        let names = to.into_iter().flat_map(|to| to.split(',')).map(str::trim);
        let to: Vec<Who> =
            names.filter(|name| !name.is_empty()).map(Who::from_text).collect::<Result<_, _>>()?;
        match text.contains(" for ") && to.is_empty() {
            true => Err(OfferError::Nobody),
            false => Ok(PortOffer { to, ..offer }),
        }
    }
}

/// Checks the host of a service. `localhost` is this machine.
fn host(text: &str) -> Result<Option<String>, OfferError> {
    let invalid = || OfferError::Host(text.to_owned());
    if let Some(address) = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        return Ok(Some(address.parse::<Ipv6Addr>().map_err(|_| invalid())?.to_string()));
    }
    let is_label = |label: &str| {
        !label.is_empty() && label.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_".contains(&b))
    };
    // The resolver would read a mistyped address such as 192.168.1 as another one.
    let numeric = text.bytes().all(|b| b.is_ascii_digit() || b == b'.');
    let valid = if numeric {
        text.parse::<Ipv4Addr>().is_ok()
    } else {
        text.len() <= HOST_BYTES_MAX && text.trim_end_matches('.').split('.').all(is_label)
    };
    if !valid {
        return Err(invalid());
    }
    Ok((!text.eq_ignore_ascii_case("localhost")).then(|| text.to_owned()))
}

impl fmt::Display for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.as_deref().unwrap_or("localhost") {
            host if host.contains(':') => write!(f, "[{host}]:{}", self.port),
            host => write!(f, "{host}:{}", self.port),
        }
    }
}

impl Who {
    fn from_text(name: &str) -> Result<Who, OfferError> {
        if let Ok(id) = name.parse() {
            return Ok(Who::Id(id));
        }
        let is_part_of_id = name.len() >= 8 && name.bytes().all(|b| b.is_ascii_hexdigit());
        if is_part_of_id {
            Err(OfferError::ShortId(name.into()))
        } else {
            Ok(Who::Label(name.into()))
        }
    }
}

impl fmt::Display for PortOffer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PortOffer { port, service, .. } = self;
        let service = match service.host {
            _ if service.port != *port => format!("{port}={service}"),
            Some(_) => service.to_string(),
            None => port.to_string(),
        };
        match &self.names(NodeId::to_string)[..] {
            [] => f.write_str(&service),
            names => write!(f, "{service} for {}", names.join(", ")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_joined_offer_keeps_its_nodes_and_never_gives_them_another_service() {
        let [one, two] = [NodeId([7; 32]), NodeId([8; 32])];
        let offer = |service, to: &[NodeId]| PortOffer::to_nodes(service, to.to_vec()).unwrap();
        let earlier = offer("80", &[one]);
        assert_eq!(offer("80", &[two, one]).joined(&earlier), Some(offer("80", &[one, two])));
        assert_eq!(earlier.joined(&offer("80", &[])), Some(offer("80", &[])));
        assert_eq!(offer("router.lan:80", &[two]).joined(&earlier), None);
    }

    #[test]
    fn an_offer_names_a_port_and_perhaps_who_may_reach_it() {
        let (id, other) = (NodeId([7; 32]), NodeId([8; 32]));
        let all: PortOffer = " 22 ".parse().expect("an offer");
        assert!(all.allows(22, &id) && !all.allows(23, &id));
        let some: PortOffer = format!("8080 for Laptop, {other}").parse().expect("an offer");
        assert!(!some.allows(8080, &id), "a label grants nothing until it is bound");
        let bound = some.bound(|label| (label == "Laptop").then_some(id), |id| id);
        assert!(bound.allows(8080, &id) && bound.allows(8080, &other));
        assert!(!bound.allows(8080, &NodeId([99; 32])) && !bound.allows(22, &id));
        assert_eq!(some.to_string().parse(), Ok(some));
    }

    #[test]
    fn an_offer_may_lead_to_one_port_of_another_host() {
        for (text, port, service) in [
            ("22", 22, "localhost:22"),
            ("2222=localhost:22", 2222, "localhost:22"),
            ("printer.lan:631 for desk", 631, "printer.lan:631"),
            ("8631=192.168.1.9:631", 8631, "192.168.1.9:631"),
            ("[fd00::9]:80", 80, "[fd00::9]:80"),
        ] {
            let offer: PortOffer = text.parse().expect(text);
            assert_eq!((offer.port(), offer.service().to_string()), (port, service.into()));
            assert_eq!(offer.to_string(), text);
        }
        for host in ["", "192.168.1", "10.0.0.0/8", "*", "fd00::9", "a b", "a..b", "http://a"] {
            assert_eq!(
                format!("{host}:80").parse::<PortOffer>(),
                Err(OfferError::Host(host.into()))
            );
        }
    }

    proptest::proptest! {
        #[test]
        fn an_accepted_offer_keeps_its_meaning_when_it_is_saved(
            text in r"([0-9]{1,5}=)?([a-c0-9.:\[\] ]{0,8}:)?[0-9]{1,5}( for [a-c, ]{0,6})?",
        ) {
            if let Ok(offer) = text.parse::<PortOffer>() {
                proptest::prop_assert_eq!(offer.to_string().parse(), Ok(offer));
            }
        }
    }

    #[test]
    fn what_is_no_offer_is_refused_with_a_reason() {
        for text in ["", "0", "ssh", "70000", "22 laptop", "-1"] {
            assert_eq!(text.parse::<PortOffer>(), Err(OfferError::Port(text.into())), "{text}");
        }
        assert_eq!("22 for ,".parse::<PortOffer>(), Err(OfferError::Nobody));
        let short = "22 for 07070707".parse::<PortOffer>();
        assert_eq!(short, Err(OfferError::ShortId("07070707".into())));
    }
}
