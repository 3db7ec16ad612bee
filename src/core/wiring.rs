//! Turns each effect of a core into events of other cores. The daemon's actors and the simulators both use this module.

use std::sync::Arc;

use kith_base::wire::bounded::Blob;
use kith_discovery::Invited;
use kith_folders::event as folders;
use kith_mail::event as courier;
use kith_mesh::access::Access;
use kith_mesh::query::QueryEvent;
use kith_mesh::{failure_detector, peers, topology};
use kith_pieces::event as exchange;
use kith_streams::forwarder;

#[derive(Clone, Debug)]
pub enum Signal {
    Peers(peers::Event),
    FailureDetector(failure_detector::Event),
    Topology(topology::Event),
    Exchange(exchange::Event),
    Courier(courier::Event),
    Forwarder(forwarder::Event),
    Folders(folders::Event),
    Members(kith_members::Event),
    Discovery(kith_discovery::Event),
}

impl Signal {
    /// Whether the signal must arrive even if its receiver's queue is full. Such signals are few: their number is
    /// bounded by the number of links and dials, or the sender pauses between them. All other signals may be lost.
    /// Comments in this file say what happens then.
    pub fn must_arrive(&self) -> bool {
        match self {
            Signal::Peers(event) => {
                use peers::Event::{
                    Absent, Discovery, Graph, LinkAdvice, LinkUse, Members, Silent, SpareLinks,
                };
                matches!(
                    event,
                    Absent(_)
                        | Discovery(_)
                        | Graph(_)
                        | LinkAdvice(_)
                        | LinkUse { .. }
                        | Members { .. }
                        | Silent { .. }
                        | SpareLinks(_)
                )
            }
            Signal::FailureDetector(event) => {
                use failure_detector::Event::{
                    Cards, DataSent, LinkDown, LinkUp, LinkUse, SpareLinks,
                };
                let link = matches!(event, LinkUp { .. } | LinkDown { .. });
                link || matches!(event, Cards(_) | SpareLinks(_) | LinkUse { .. } | DataSent { .. })
            }
            Signal::Topology(event) => {
                use topology::Event::{
                    Access, Introduced, Keys, LinkDown, LinkUp, MemberTags, Query, Reachable,
                    RequestNodes, Tags,
                };
                let link = matches!(event, LinkUp { .. } | LinkDown { .. });
                let card = matches!(event, Reachable { .. } | Tags(_) | MemberTags(_) | Keys(_));
                link || card
                    || matches!(
                        event,
                        RequestNodes { .. } | Access(_) | Query(_) | Introduced { .. }
                    )
            }
            Signal::Exchange(event) => {
                use exchange::Event::{Access, LinkDown, LinkUp};
                matches!(event, LinkUp { .. } | LinkDown { .. } | Access(_))
            }
            Signal::Courier(event) => {
                use courier::Event::{Access, LinkDown, LinkUp};
                matches!(event, LinkUp { .. } | LinkDown { .. } | Access(_))
            }
            Signal::Forwarder(event) => {
                use forwarder::Event::{Access, LinkDenied, LinkDown, LinkUp, Nodes};
                matches!(
                    event,
                    LinkUp { .. } | LinkDown { .. } | LinkDenied { .. } | Nodes(_) | Access(_)
                )
            }
            Signal::Members(event) => {
                use kith_members::Event::{Access, ClockDoubted, Handshake, LinkDown, LinkUp};
                let link = matches!(event, LinkUp { .. } | LinkDown { .. } | Handshake { .. });
                link || matches!(event, Access(_) | ClockDoubted(_))
            }
            Signal::Discovery(_) => true,
            Signal::Folders(event) => {
                use folders::Event::{Access, LinkDown, LinkUp};
                matches!(event, LinkUp { .. } | LinkDown { .. } | Access(_))
            }
        }
    }
}

/// The signals that make each service apply a new access check.
pub fn access(access: &Arc<Access>) -> Vec<Signal> {
    vec![
        Signal::Topology(topology::Event::Access(access.clone())),
        Signal::Exchange(exchange::Event::Access(access.clone())),
        Signal::Courier(courier::Event::Access(access.clone())),
        Signal::Forwarder(forwarder::Event::Access(access.clone())),
        Signal::Folders(folders::Event::Access(access.clone())),
        Signal::Members(kith_members::Event::Access(access.clone())),
        Signal::Discovery(kith_discovery::Event::Access(access.clone())),
    ]
}

/// The events of other cores that an effect of [`kith_members`] causes. The result is empty for an effect that the
/// caller performs itself.
pub fn members(effect: kith_members::Effect) -> Vec<Signal> {
    match effect {
        kith_members::Effect::Enforce { roster, hold } => {
            vec![Signal::Peers(peers::Event::Members { roster, hold })]
        }
        kith_members::Effect::Tags(tags) => {
            vec![Signal::Topology(topology::Event::MemberTags(tags))]
        }
        // If lost: a hold lasts until its time limit, and a comparison is tried again.
        kith_members::Effect::NeedLink(peer) => {
            vec![Signal::Peers(peers::Event::NeedLink { peer, addrs: Vec::new() })]
        }
        kith_members::Effect::Awaited(awaited) => {
            let invited =
                awaited.into_iter().map(|(token, newcomer)| Invited { token: token.0, newcomer });
            vec![Signal::Discovery(kith_discovery::Event::Invitations(invited.collect()))]
        }
        _ => Vec::new(),
    }
}

/// The events of other cores that an effect of [`kith_discovery`] causes.
pub fn discovery(effect: kith_discovery::Effect) -> Option<Signal> {
    use kith_discovery::Effect;
    match effect {
        // If lost: the next record of either device reports it again.
        Effect::Located(location) => Some(Signal::Peers(peers::Event::Located(location))),
        Effect::State(state) => Some(Signal::Peers(peers::Event::Discovery(state))),
        // These cause no events of other cores. The caller performs them.
        Effect::Send { .. } | Effect::CloseSockets | Effect::ResolveHosts => None,
    }
}

/// The events of other cores that an effect of [`kith_mesh::peers`] causes.
pub fn peers(effect: peers::Effect) -> Vec<Signal> {
    use peers::Effect;
    match effect {
        Effect::Up { peer, dir, rtt_us, addr, card, .. } => vec![
            Signal::FailureDetector(failure_detector::Event::LinkUp { peer, dir, rtt_us }),
            Signal::FailureDetector(failure_detector::Event::Cards(vec![card.clone()])),
            Signal::Members(kith_members::Event::LinkUp { peer }),
            Signal::Folders(folders::Event::LinkUp { peer, relayed: false }),
            Signal::Forwarder(forwarder::Event::LinkUp { peer, card: card.clone(), direct: true }),
            Signal::Topology(topology::Event::LinkUp { peer, dir, rtt_us, addr, card }),
            Signal::Exchange(exchange::Event::LinkUp { peer, rtt_us }),
            Signal::Courier(courier::Event::LinkUp { peer }),
        ],
        Effect::Down { peer, why } => vec![
            Signal::FailureDetector(failure_detector::Event::LinkDown { peer }),
            Signal::Topology(topology::Event::LinkDown { peer, lost: why.is_loss() }),
            Signal::Exchange(exchange::Event::LinkDown { peer }),
            Signal::Courier(courier::Event::LinkDown { peer }),
            Signal::Forwarder(forwarder::Event::LinkDown { peer }),
            Signal::Folders(folders::Event::LinkDown { peer }),
            Signal::Members(kith_members::Event::LinkDown { peer }),
        ],
        // If lost: the registry asks again for as long as it needs the link.
        Effect::RequestDialBack(target) => {
            vec![Signal::Topology(topology::Event::RequestDialBack { target })]
        }
        // If lost: a new search begins after a while if a service still needs the peer.
        Effect::FindWays(to) => vec![Signal::Topology(topology::Event::FindWays { to })],
        // The graph and letters only use direct links, so the courier is not told, and the topology only for queries.
        Effect::CarriedUp { peer, dir, card, .. } => vec![
            Signal::FailureDetector(failure_detector::Event::LinkUp { peer, dir, rtt_us: 0 }),
            Signal::FailureDetector(failure_detector::Event::Cards(vec![card.clone()])),
            Signal::Exchange(exchange::Event::LinkUp { peer, rtt_us: 0 }),
            Signal::Members(kith_members::Event::LinkUp { peer }),
            Signal::Folders(folders::Event::LinkUp { peer, relayed: true }),
            Signal::Topology(topology::Event::Query(QueryEvent::RelayedUp(peer))),
            Signal::Forwarder(forwarder::Event::LinkUp { peer, card, direct: false }),
        ],
        Effect::CarriedDown { peer } => vec![
            Signal::Topology(topology::Event::Query(QueryEvent::RelayedDown(peer))),
            Signal::FailureDetector(failure_detector::Event::LinkDown { peer }),
            Signal::Exchange(exchange::Event::LinkDown { peer }),
            Signal::Forwarder(forwarder::Event::LinkDown { peer }),
            Signal::Folders(folders::Event::LinkDown { peer }),
            Signal::Members(kith_members::Event::LinkDown { peer }),
        ],
        // If lost: a connection that fails does not name the relay.
        Effect::RelayFailed { peer, why } => {
            vec![Signal::Forwarder(forwarder::Event::RelayFailed { peer, why })]
        }
        Effect::LinkDenied { peer, why } => {
            vec![Signal::Forwarder(forwarder::Event::LinkDenied { peer, why })]
        }
        Effect::RequestNodes(ids) => vec![Signal::Topology(topology::Event::RequestNodes { ids })],
        Effect::Reachable(addrs) => vec![Signal::Topology(topology::Event::Reachable { addrs })],
        Effect::Tags(tags) => vec![Signal::Topology(topology::Event::Tags(tags))],
        Effect::Introduced { crowd } => {
            vec![Signal::Topology(topology::Event::Introduced { crowd })]
        }
        // If lost: gossip brings the card, too.
        Effect::Learned(record) => vec![Signal::Topology(topology::Event::Learned { record })],
        // These cause no events of other cores. The caller performs them.
        Effect::Dial { .. }
        | Effect::DialOver { .. }
        | Effect::MeetAt { .. }
        | Effect::Tell { .. }
        | Effect::Admit(_)
        | Effect::Keep(_)
        | Effect::Wait(_)
        | Effect::Introduce { .. }
        | Effect::Close { .. }
        | Effect::Double(_)
        | Effect::Remember { .. }
        | Effect::Connected { .. }
        | Effect::LookUp { .. }
        | Effect::Notice(_)
        | Effect::AskRouter => Vec::new(),
    }
}

/// The events of other cores that an effect of [`kith_mesh::failure_detector`] causes.
pub fn failure_detector(effect: failure_detector::Effect) -> Vec<Signal> {
    use failure_detector::Effect;
    match effect {
        // If lost: the next heartbeat measures again.
        Effect::Measured { peer, rtt_us } => vec![
            Signal::Peers(peers::Event::Measured { peer, rtt_us }),
            Signal::Topology(topology::Event::Measured { peer, rtt_us }),
            Signal::Exchange(exchange::Event::Measured { peer, rtt_us }),
        ],
        Effect::Silent { peer, silent, vouched } => {
            vec![Signal::Peers(peers::Event::Silent { peer, silent, vouched })]
        }
        // If lost: the peer's other neighbors check it only after our verdict.
        Effect::Overdue { peer } => vec![Signal::Topology(topology::Event::Overdue { peer })],
        // If lost: `node why` has one line less.
        Effect::Evidence { peer, text } => vec![Signal::Peers(peers::Event::Note { peer, text })],
        // If lost: `node status` shows the old value until the next change.
        Effect::Health(health) => vec![Signal::Peers(peers::Event::Health(health))],
        // These cause no events of other cores. The caller performs them.
        Effect::Send { .. } | Effect::Witnesses { .. } | Effect::Probed { .. } => Vec::new(),
    }
}

/// The events of other cores that an effect of [`kith_mesh::topology`] causes.
pub fn topology(effect: topology::Effect) -> Vec<Signal> {
    use topology::Effect;
    match effect {
        Effect::Changed(nodes) | Effect::NodeStates(nodes) if nodes.is_empty() => Vec::new(),
        Effect::Changed(nodes) | Effect::NodeStates(nodes) => {
            let for_tunnels = Signal::Forwarder(forwarder::Event::Nodes(nodes.clone()));
            let cards = nodes.iter().filter_map(|node| node.card.clone()).collect();
            let for_heartbeats = Signal::FailureDetector(failure_detector::Event::Cards(cards));
            vec![Signal::Peers(peers::Event::Graph(nodes)), for_tunnels, for_heartbeats]
        }
        // If lost: the rare heartbeats of low-power links reveal a difference later.
        Effect::CompareGraphs => {
            vec![Signal::FailureDetector(failure_detector::Event::CompareGraphs)]
        }
        Effect::SpareLinks(peers) => {
            vec![
                Signal::Peers(peers::Event::SpareLinks(peers.clone())),
                Signal::FailureDetector(failure_detector::Event::SpareLinks(peers)),
            ]
        }
        // If lost: the rare heartbeats of the link find a failure or a difference later.
        Effect::Watch { peer } => {
            vec![Signal::FailureDetector(failure_detector::Event::Watch { peer })]
        }
        Effect::Absent(members) => vec![Signal::Peers(peers::Event::Absent(members))],
        Effect::LinkAdvice(advice) => vec![Signal::Peers(peers::Event::LinkAdvice(advice))],
        // If lost: the failure detector does not check the peer at once, but notices later if the peer has failed.
        Effect::LostByOther { peer } => {
            vec![Signal::FailureDetector(failure_detector::Event::LostByOther { peer })]
        }
        Effect::LostByPeer { peer } => {
            vec![Signal::FailureDetector(failure_detector::Event::LostByPeer { peer })]
        }
        // If lost: the link comes when the other end asks again.
        Effect::DialBackRequested { card } => {
            vec![Signal::Peers(peers::Event::DialBackRequested { card })]
        }
        // If lost: a new search begins after a while if a service still needs the peer.
        Effect::Ways { to, ways } => vec![Signal::Peers(peers::Event::Ways { peer: to, ways })],
        // If lost: the query asks again.
        Effect::NeedLink(peer) => {
            vec![Signal::Peers(peers::Event::NeedLink { peer, addrs: Vec::new() })]
        }
        // If lost: the epoch is not saved, so the next start may warn of a second daemon with this key.
        Effect::Epoch(epoch) => vec![Signal::Peers(peers::Event::Epoch(epoch))],
        // If lost: topology repeats the signal for as long as another daemon uses the same key.
        Effect::DuplicateKey => vec![Signal::Peers(peers::Event::DuplicateKey)],
        // These cause no events of other cores. The caller performs them.
        Effect::Send { .. }
        | Effect::SendWithHeartbeat { .. }
        | Effect::Root(_)
        | Effect::SaveDirectory { .. }
        | Effect::BroadcastReceived(_)
        | Effect::Shouted { .. }
        | Effect::ShoutAnswered { .. }
        | Effect::ShoutsMissed { .. }
        | Effect::Traced { .. }
        | Effect::Query(_)
        | Effect::Notice(_) => Vec::new(),
    }
}

/// The events of other cores that an effect of [`kith_pieces::exchange`] causes. The result is empty for an effect
/// that the caller performs itself.
pub fn exchange(effect: exchange::Effect) -> Vec<Signal> {
    match effect {
        // If lost: the transfer waits until the exchange asks again.
        exchange::Effect::NeedLink { peer, addrs } => {
            vec![Signal::Peers(peers::Event::NeedLink { peer, addrs })]
        }
        _ => Vec::new(),
    }
}

/// The events of other cores that an effect of [`kith_folders`] causes. The result is empty for an effect that the
/// caller performs itself.
pub fn folders(effect: folders::Effect) -> Vec<Signal> {
    match effect {
        // If lost: the folders core asks again.
        folders::Effect::NeedLink { peer } => {
            vec![Signal::Peers(peers::Event::NeedLink { peer, addrs: Vec::new() })]
        }
        _ => Vec::new(),
    }
}

/// The events of other cores that an effect of [`kith_streams::forwarder`] causes. The result is empty for an effect
/// that the caller performs itself.
pub fn forwarder(effect: forwarder::Effect) -> Vec<Signal> {
    match effect {
        // If lost: the forwarder asks again.
        forwarder::Effect::NeedLink(peer) => {
            vec![Signal::Peers(peers::Event::NeedLink { peer, addrs: Vec::new() })]
        }
        // If lost: the forwarder asks again.
        forwarder::Effect::Recover => vec![Signal::Peers(peers::Event::Recover)],
        forwarder::Effect::LinkUse { peer, usage } => {
            let used = usage != peers::LinkUse::Unused;
            vec![
                Signal::Peers(peers::Event::LinkUse { peer, usage }),
                Signal::FailureDetector(failure_detector::Event::LinkUse { peer, used }),
            ]
        }
        _ => Vec::new(),
    }
}

/// The events of other cores that an effect of [`kith_mail::courier`] causes. The result is empty for an effect that
/// the caller performs itself.
pub fn courier(effect: courier::Effect) -> Vec<Signal> {
    match effect {
        // If lost: letters that need this link wait until the courier tries again.
        courier::Effect::NeedLink(peer) => {
            vec![Signal::Peers(peers::Event::NeedLink { peer, addrs: Vec::new() })]
        }
        courier::Effect::Publish(keys) => {
            let keys = Blob::new(keys).expect("they come from a card's field of this size");
            vec![Signal::Topology(topology::Event::Keys(keys))]
        }
        courier::Effect::Clock(alarm) => {
            vec![Signal::Members(kith_members::Event::ClockDoubted(alarm.is_some()))]
        }
        _ => Vec::new(),
    }
}
