//! Decides where streams go: which ports other nodes may open here, which streams this node carries for others, and
//! which link a forwarded connection takes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::frame::StreamTarget;
use super::offer::Offer;
use crate::mesh::record::{Record, STREAMS};
use crate::mesh::{Core, NodeId, Time};
use crate::wire::bounded::List;

/// How long a forwarded connection waits for a link.
pub const LINK_WITHIN: Duration = Duration::from_secs(10);
/// Time between two requests for a missing link while a connection waits for it.
const ASK_EVERY: Duration = Duration::from_secs(2);
/// Maximum number of connections that wait for a link.
const WAITING_MAX: usize = 256;

/// Identifies a stream, or a connection that is to be forwarded. The driver chooses this number. It has nothing to do
/// with the ticket of a file.
pub type Ticket = u64;

/// The settings of the forwarder.
#[derive(Clone, Debug, Default)]
pub struct Policy {
    /// The ports that others may reach.
    pub offers: Vec<Offer>,
    /// Maximum number of streams that this node carries for others at once; 0: none.
    pub carried_max: usize,
}

/// What the forwarder handles.
#[derive(Clone, Debug)]
pub enum Event {
    /// A link to a peer is up, direct or carried.
    LinkUp {
        /// The peer.
        peer: NodeId,
        /// The card of the peer.
        card: Record,
        /// Whether the link is direct: no other node carries it.
        direct: bool,
    },
    /// There is no link to the peer any more.
    LinkDown {
        /// The peer.
        peer: NodeId,
    },
    /// A peer opens a stream here.
    Opened {
        /// The stream.
        ticket: Ticket,
        /// The peer.
        peer: NodeId,
        /// Where the stream is to lead.
        to: StreamTarget,
    },
    /// A connection from this machine needs a stream to a port of another node.
    Wanted {
        /// The connection.
        ticket: Ticket,
        /// The node.
        to: NodeId,
        /// The port of that node.
        port: u16,
    },
    /// A stream or connection is over, or nobody waits for it any more.
    Ended {
        /// The stream or connection.
        ticket: Ticket,
    },
    /// New settings.
    Configure(Policy),
}

/// What the driver of the forwarder must do.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Accept a link that runs inside the stream.
    HandToAcceptor(Ticket),
    /// Connect the stream with this TCP port of this machine.
    Connect {
        /// The stream.
        ticket: Ticket,
        /// The port.
        port: u16,
    },
    /// Open a stream to the neighbor `next`, and pass bytes between the new stream and the stream `ticket` in both
    /// directions.
    PassOn {
        /// The stream that a peer has opened.
        ticket: Ticket,
        /// The neighbor.
        next: NodeId,
        /// Where the new stream is to lead.
        to: StreamTarget,
    },
    /// Open a stream to a port of a peer, for the connection of an earlier [`Event::Wanted`].
    Open {
        /// The connection.
        ticket: Ticket,
        /// The peer.
        peer: NodeId,
        /// The port of the peer.
        port: u16,
    },
    /// End the stream or connection.
    Refuse {
        /// The stream or connection.
        ticket: Ticket,
        /// The reason, for people at the other end.
        why: String,
    },
    /// Request a link to the node with this id.
    NeedLink(NodeId),
}

/// A connection that waits for a link.
#[derive(Debug)]
struct Waiting {
    to: NodeId,
    port: u16,
    until: Time,
    ask_at: Time,
}

/// What is known of a linked peer.
#[derive(Debug)]
struct Peer {
    label: String,
    streams: bool,
    direct: bool,
}

/// The core that decides where streams go.
#[derive(Debug)]
pub struct Forwarder {
    me: NodeId,
    policy: Policy,
    peers: BTreeMap<NodeId, Peer>,
    waiting: BTreeMap<Ticket, Waiting>,
    /// Streams that this node carries for others.
    carried: BTreeSet<Ticket>,
}

impl Forwarder {
    /// A forwarder without links.
    pub fn new(me: NodeId, policy: Policy) -> Forwarder {
        Forwarder {
            me,
            policy,
            peers: BTreeMap::new(),
            waiting: BTreeMap::new(),
            carried: BTreeSet::new(),
        }
    }

    /// How many streams this node carries for others.
    pub fn carried(&self) -> usize {
        self.carried.len()
    }

    fn opened(&mut self, ticket: Ticket, peer: &NodeId, to: StreamTarget) -> Effect {
        let refuse = |why: String| Effect::Refuse { ticket, why };
        match to {
            StreamTarget::Link => Effect::HandToAcceptor(ticket),
            StreamTarget::Port(port) => {
                let label = self.peers.get(peer).map_or("", |peer| &peer.label);
                match self.policy.offers.iter().any(|offer| offer.allows(port, peer, label)) {
                    true => Effect::Connect { ticket, port },
                    false => refuse(format!(
                        "port {port} is not offered to this node there (its setting: forward.offer)"
                    )),
                }
            }
            StreamTarget::Tunnel(_) => refuse("this node has not announced tunnels".into()),
            StreamTarget::Carry(path) => {
                let Some((next, rest)) = path.split_first() else {
                    return refuse("it names no node to carry to".into());
                };
                if self.carried.len() >= self.policy.carried_max {
                    return refuse("it carries no more for others (carry.links_max)".into());
                }
                // A node that cannot carry the stream refuses at once, so that the peer tries another node. The link to
                // the next node must be direct, because a path over carried links could lead in a circle.
                let carries = self.peers.get(next).is_some_and(|peer| peer.streams && peer.direct);
                if !carries || next == peer || *next == self.me {
                    return refuse(format!("it has no link to {} that carries", next.short()));
                }
                self.carried.insert(ticket);
                let rest = List::first_of(rest.iter().copied());
                let to =
                    if rest.is_empty() { StreamTarget::Link } else { StreamTarget::Carry(rest) };
                Effect::PassOn { ticket, next: *next, to }
            }
        }
    }

    fn wanted(&mut self, now: Time, ticket: Ticket, to: NodeId, port: u16, out: &mut Vec<Effect>) {
        let refuse = |why: &str| Effect::Refuse { ticket, why: why.into() };
        match self.peers.get(&to) {
            _ if to == self.me => out.push(refuse("that is this node itself")),
            Some(Peer { streams: true, .. }) => out.push(Effect::Open { ticket, peer: to, port }),
            Some(_) => out.push(refuse("its version of kith knows no forwarded ports")),
            None if self.waiting.len() >= WAITING_MAX => {
                out.push(refuse("too many connections wait for a link already"));
            }
            None => {
                let (until, ask_at) = (now + LINK_WITHIN, now + ASK_EVERY);
                self.waiting.insert(ticket, Waiting { to, port, until, ask_at });
                out.push(Effect::NeedLink(to));
            }
        }
    }

    fn linked(&mut self, now: Time, peer: NodeId, out: &mut Vec<Effect>) {
        let due: Vec<Ticket> =
            self.waiting.iter().filter(|(_, w)| w.to == peer).map(|(ticket, _)| *ticket).collect();
        for ticket in due {
            if let Some(Waiting { to, port, .. }) = self.waiting.remove(&ticket) {
                self.wanted(now, ticket, to, port, out);
            }
        }
    }
}

impl Core for Forwarder {
    type Event = Event;
    type Effect = Effect;

    fn handle(&mut self, now: Time, event: Event, out: &mut Vec<Effect>) {
        match event {
            Event::LinkUp { peer, card, direct } => {
                let Some(card) = card.card() else { return };
                let (label, streams) = (card.label.to_string(), card.speaks(STREAMS));
                self.peers.insert(peer, Peer { label, streams, direct });
                self.linked(now, peer, out);
            }
            Event::LinkDown { peer } => drop(self.peers.remove(&peer)),
            Event::Opened { ticket, peer, to } => out.push(self.opened(ticket, &peer, to)),
            Event::Wanted { ticket, to, port } => self.wanted(now, ticket, to, port, out),
            Event::Ended { ticket } => {
                self.waiting.remove(&ticket);
                self.carried.remove(&ticket);
            }
            Event::Configure(policy) => self.policy = policy,
        }
    }

    fn next_wake(&self) -> Option<Time> {
        self.waiting.values().map(|waiting| waiting.until.min(waiting.ask_at)).min()
    }

    fn wake(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.waiting.retain(|ticket, waiting| {
            let over = waiting.until <= now;
            if over {
                let why = "no link to it came in time".into();
                out.push(Effect::Refuse { ticket: *ticket, why });
            }
            !over
        });
        for waiting in self.waiting.values_mut().filter(|waiting| waiting.ask_at <= now) {
            waiting.ask_at = now + ASK_EVERY;
            out.push(Effect::NeedLink(waiting.to));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::record::Card;
    use crate::mesh::tests::{card, id, node};
    use crate::wire::bounded::Text;

    const NOW: Time = Time::from_ms(1000);

    fn up(n: u8, tags: &str, direct: bool) -> Event {
        let tags = Text::new(tags).expect("short");
        let label = Text::new(format!("n{n}")).expect("short");
        let card = Card { tags, label, ..Card::clone(card(n, 1).card().expect("a card")) };
        let card = Record::sign(card.into(), &node(n));
        Event::LinkUp { peer: id(n), card, direct }
    }

    fn tell(forwarder: &mut Forwarder, event: Event) -> Vec<Effect> {
        let mut out = Vec::new();
        forwarder.handle(NOW, event, &mut out);
        out
    }

    fn forwarder(offers: &[&str], carried_max: usize) -> Forwarder {
        let offers = offers.iter().map(|offer| offer.parse().expect("an offer")).collect();
        Forwarder::new(id(1), Policy { offers, carried_max })
    }

    fn carry(ticket: Ticket, path: &[u8]) -> Event {
        let to = StreamTarget::Carry(List::first_of(path.iter().map(|n| id(*n))));
        Event::Opened { ticket, peer: id(2), to }
    }

    #[test]
    fn a_port_is_reached_by_whom_it_is_offered_to_and_a_refusal_names_the_setting() {
        let mut forwarder = forwarder(&["22 for n2"], 0);
        tell(&mut forwarder, up(2, STREAMS, true));
        tell(&mut forwarder, up(3, STREAMS, true));
        let mut open = |n, port| {
            let to = StreamTarget::Port(port);
            tell(&mut forwarder, Event::Opened { ticket: 7, peer: id(n), to })
        };
        assert_eq!(open(2, 22), [Effect::Connect { ticket: 7, port: 22 }]);
        for refused in [open(3, 22), open(2, 23)] {
            let [Effect::Refuse { ticket: 7, why }] = &refused[..] else { panic!("{refused:?}") };
            assert!(why.contains("forward.offer"), "{why}");
        }
    }

    #[test]
    fn streams_are_carried_to_linked_nodes_that_know_them_and_only_so_many() {
        let mut forwarder = forwarder(&[], 2);
        tell(&mut forwarder, up(3, STREAMS, true));
        tell(&mut forwarder, up(4, "", true));
        tell(&mut forwarder, up(7, STREAMS, false));
        let refused = |out: Vec<Effect>| matches!(out[..], [Effect::Refuse { .. }]);
        let next = id(3);
        let to = StreamTarget::Link;
        assert_eq!(tell(&mut forwarder, carry(1, &[3])), [Effect::PassOn { ticket: 1, next, to }]);
        for path in [&[4][..], &[5], &[1], &[2], &[7], &[]] {
            assert!(refused(tell(&mut forwarder, carry(9, path))), "{path:?}");
        }
        let to = StreamTarget::Carry(List::first_of([id(6)]));
        let passed = tell(&mut forwarder, carry(2, &[3, 6]));
        assert_eq!(passed, [Effect::PassOn { ticket: 2, next, to }]);
        assert!(refused(tell(&mut forwarder, carry(3, &[3]))), "two are the most");
        tell(&mut forwarder, Event::Ended { ticket: 1 });
        assert!(!refused(tell(&mut forwarder, carry(3, &[3]))));
    }

    #[test]
    fn a_connection_waits_for_its_link_and_not_for_ever() {
        let mut forwarder = forwarder(&[], 0);
        let wanted = |ticket| Event::Wanted { ticket, to: id(2), port: 80 };
        assert_eq!(tell(&mut forwarder, wanted(1)), [Effect::NeedLink(id(2))]);
        let open = Effect::Open { ticket: 1, peer: id(2), port: 80 };
        assert_eq!(tell(&mut forwarder, up(2, STREAMS, false)), [open]);
        tell(&mut forwarder, Event::LinkDown { peer: id(2) });
        tell(&mut forwarder, wanted(2));
        let mut out = Vec::new();
        forwarder.wake(NOW + ASK_EVERY, &mut out);
        assert_eq!(out, [Effect::NeedLink(id(2))]);
        forwarder.wake(NOW + LINK_WITHIN, &mut out);
        assert!(matches!(out[1..], [Effect::Refuse { ticket: 2, .. }]), "{out:?}");
        assert_eq!(forwarder.next_wake(), None);
        tell(&mut forwarder, wanted(3));
        let old = tell(&mut forwarder, up(2, "", true));
        assert!(matches!(old[..], [Effect::Refuse { ticket: 3, .. }]), "{old:?}");
    }
}
