//! Events and effects of the peers' core.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::Text;
use serde::{Deserialize, Serialize};

use super::lan::LanEvent;
use super::located::{DiscoveryState, Location};
use super::meeting::AddressFrame;
use super::policy::Policy;
use super::router_port::RouterPort;
use super::stream_links::LinkUse;
use crate::access::{AccessHold, Roster};
use crate::graph::NodeChange;
use crate::neighbor_selection::LinkAdvice;
use crate::proxy::Proxy;
use crate::record::{Direction, Record};
use crate::view::NodeView;
use crate::{ConnId, NodeId};

/// Why a link is closed, as sent to the other end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CloseReason {
    /// The node stops.
    Leaving,
    /// Another link to the same peer is kept.
    Duplicate,
    /// A newer boot of the same node is already linked.
    Superseded,
    /// There is no room for another link. Cards of other nodes are sent with this reason.
    Full,
    /// The other end is banned or on the deny list.
    Banned,
    /// Only nodes that the owner has named may link.
    NotNamed,
    /// The label of the other end is pinned to another node.
    LabelTaken,
    /// The other end is of another network, or has another secret.
    WrongNetwork,
    /// A person closed the link.
    Disconnected,
    /// Nothing was heard from the other end for too long.
    Silent,
    /// The node dialled itself.
    Myself,
    /// The other end has broken the protocol.
    Protocol,
    /// The outgoing lanes stayed full for too long.
    Stalled,
    /// There are enough links without this one. Cards of other nodes are sent with this reason.
    Surplus,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ConnectionEnd {
    /// Nobody listens at the address.
    Refused,
    /// The dial or the handshake took too long.
    TimedOut,
    /// The connection ended or was reset without a goodbye.
    Lost,
    /// The other end gave a reason, perhaps with cards of other nodes.
    Said(CloseReason, Vec<Record>),
    /// The node that answered is not the expected one.
    WrongIdentity {
        /// The node that answered.
        found: NodeId,
    },
    /// The other end is of another network or does not know the secret.
    WrongNetwork,
    /// The other end speaks only protocol 1.
    Outdated {
        /// The node that TLS has proven.
        found: NodeId,
    },
    /// The handshake or a frame was invalid.
    Broken(String),
    /// Our outgoing lanes stayed full for too long.
    Stalled,
    /// This node closed the connection.
    Ours,
}

/// Why a link went down, for the services and the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LinkDownReason {
    /// The peer said goodbye.
    #[error("it shut down")]
    Left,
    /// The link broke, and nobody listens at the peer's address any more.
    #[error("connection lost, and kith isn't running there any more")]
    Gone,
    /// The link broke and could not be made again at once.
    #[error("connection lost, and reconnecting failed")]
    Lost,
    /// The peer was silent for too long.
    #[error("it stopped responding")]
    Silent,
    /// One end closed the link on purpose.
    #[error("closed deliberately")]
    Closed,
}

impl LinkDownReason {
    /// Whether the link was lost and not closed on purpose. The peer may have failed then.
    pub fn is_loss(self) -> bool {
        match self {
            LinkDownReason::Gone | LinkDownReason::Lost | LinkDownReason::Silent => true,
            LinkDownReason::Left | LinkDownReason::Closed => false,
        }
    }
}

#[derive(Clone, Debug)]
pub enum Event {
    /// Start dialling known nodes.
    Start,
    Arrived {
        conn: ConnId,
        from: SocketAddr,
    },
    /// A neighbor carries a connection from another node to us.
    CarriedArrived {
        conn: ConnId,
        /// The neighbor.
        carrier: NodeId,
    },
    /// A message from a peer that helps to make a direct link with it.
    FromPeer {
        peer: NodeId,
        frame: AddressFrame,
    },
    /// The answer to [`Effect::FindWays`].
    Ways {
        peer: NodeId,
        /// The ways, best first. Each is a list of the nodes in between.
        ways: Vec<Vec<NodeId>>,
    },
    /// The handshake is complete: TLS, hello and, if the peer dialled us, its decision to link.
    Handshaken {
        conn: ConnId,
        /// The peer's verified card; its author is the node that TLS has authenticated.
        card: Record,
        /// First measured round trip, microseconds; 0 if there is none.
        rtt_us: u32,
        /// Our own address; none if other nodes carry the connection.
        local: Option<SocketAddr>,
    },
    Closed {
        conn: ConnId,
        how: ConnectionEnd,
    },
    /// The states or cards of these nodes have changed in the graph.
    Graph(Vec<NodeChange>),
    /// The members that are offline, the latest contact first.
    Absent(Vec<NodeView>),
    /// A person has connected to a peer by a host name.
    AnsweredAt {
        peer: NodeId,
        /// The name, as `host:port`.
        host: String,
    },
    /// The failure detector has given up a linked peer.
    Silent {
        peer: NodeId,
        silent: Duration,
        /// A neighbor still hears the peer, so only our link is bad.
        vouched: bool,
    },
    /// An observation that `node why` shows.
    Note {
        peer: NodeId,
        text: String,
    },
    /// The estimated round trip of a link.
    Measured {
        peer: NodeId,
        rtt_us: u32,
    },
    /// How slowly this machine runs the daemon: 0 is well, 8 is worst.
    Health(u32),
    /// Another daemon has signed a record with our key.
    DuplicateKey,
    /// The epoch of this node has changed. It must be saved, because the next boot must have a higher one.
    Epoch(u64),
    Command(Command),
    /// This machine's addresses.
    Interfaces(BTreeSet<IpAddr>),
    /// The answer to [`Effect::LookUp`].
    LookedUp {
        name: String,
        found: Result<Vec<SocketAddr>, String>,
    },
    /// A service needs a link to another node. Dial that node now.
    NeedLink {
        peer: NodeId,
        /// Addresses to dial if no better ones are known; at most 8 are used.
        addrs: Vec<SocketAddr>,
    },
    /// The streams that depend on the link to a peer have changed.
    LinkUse {
        peer: NodeId,
        /// What depends on the link now.
        usage: LinkUse,
    },
    /// An interrupted tunnel waits for the network to return. This event is repeated while it waits.
    Recover,
    /// A node that cannot dial us asks through other nodes to be dialled.
    DialBackRequested {
        /// The newest verified card of the node.
        card: Record,
    },
    /// An announcement on the local network has come or gone.
    Sighted(LanEvent),
    /// Topology's advice on which links to make or to give up.
    LinkAdvice(Box<LinkAdvice>),
    /// The peers of spare links. Both ends of such a link have other links.
    SpareLinks(BTreeSet<NodeId>),
    Configure(Policy),
    /// The member list has changed, or the members that have to wait.
    Members {
        /// What the list says; none if this node uses no list.
        roster: Option<Arc<Roster>>,
        /// The members that have to wait.
        hold: AccessHold,
    },
    /// The node is stopping, so nothing more is dialled.
    Leave {
        /// Forget all known nodes except pins and bans, so that the next start only dials the seeds.
        forget: bool,
    },
    /// The result of asking the router in front of this machine to forward our port; none if no router is asked. The
    /// event is repeated every few minutes.
    Router(Option<RouterPort>),
    /// The same for the router's IPv6 firewall: the address at which it lets connections in.
    Pinhole(Option<SocketAddr>),
    /// Global discovery has found a record of a device.
    Located(Location),
    Discovery(DiscoveryState),
}

#[derive(Clone, Debug)]
pub enum Command {
    /// Dial these addresses of one node now, until one answers. The result is [`Effect::Connected`].
    Connect {
        /// The addresses, best first.
        addrs: Vec<SocketAddr>,
        /// How long the caller waits for the answer.
        within: Duration,
        /// The number that [`Effect::Connected`] repeats.
        ticket: u64,
    },
    /// Close the link and keep it closed.
    Disconnect(NodeId),
    /// Trust the node.
    Pin(NodeId),
    /// Remove all pins of the node.
    Unpin(NodeId),
    /// Remove the pin of a label.
    UnpinLabel(String),
    /// Close the link and refuse the node.
    Ban(NodeId),
    Unban(NodeId),
}

impl Command {
    /// The state of the node after the command, in words for people. `None` if the command changes nothing that is
    /// stored about a node.
    #[must_use]
    pub fn verdict(&self) -> Option<&'static str> {
        match self {
            Self::Pin(_) => Some("pinned"),
            Self::Unpin(_) => Some("not pinned"),
            Self::Ban(_) => Some("banned"),
            Self::Unban(_) => Some("not banned"),
            Self::Connect { .. } | Self::Disconnect(_) | Self::UnpinLabel(_) => None,
        }
    }
}

/// Why a requested dial has not led to a link.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub struct DialError {
    /// The error of each address.
    pub why: String,
    /// Some dials are still under way and may lead to a link.
    pub goes_on: bool,
}

#[derive(Clone, Debug)]
pub enum Effect {
    Dial {
        conn: ConnId,
        addr: SocketAddr,
        /// The node that must answer. If none, any node may answer.
        expect: Option<NodeId>,
        /// The proxy to connect through; none for a direct connection.
        proxy: Option<Arc<Proxy>>,
    },
    /// Find ways to a peer over nodes that carry streams. [`Event::Ways`] answers.
    FindWays(NodeId),
    /// Open a connection to a peer over these nodes.
    DialOver {
        conn: ConnId,
        /// The node that must answer.
        peer: NodeId,
        /// The nodes in between, our neighbor first.
        carriers: Vec<NodeId>,
    },
    Tell {
        peer: NodeId,
        frame: AddressFrame,
    },
    /// Dial a peer that dials us at the same moment.
    MeetAt {
        conn: ConnId,
        /// The node that must answer.
        peer: NodeId,
        /// Our port to dial from.
        port: u16,
        /// The address from which the peer dials, as this node sees it.
        addr: SocketAddr,
        /// Which end counts as the dialler.
        dir: Direction,
    },
    /// Begin the handshake of a connection that has arrived.
    Admit(ConnId),
    /// Keep a handshaken connection as the link to its peer.
    Keep(ConnId),
    /// Leave a handshaken connection unanswered. [`Effect::Keep`], [`Effect::Close`] or [`Effect::Introduce`] follows.
    Wait(ConnId),
    /// Send a frame over a waiting connection, and close it as surplus, without cards.
    Introduce {
        conn: ConnId,
        /// The [`AddressFrame::Introduce`].
        frame: AddressFrame,
    },
    /// This node is one of a crowd that joins at once.
    Introduced {
        crowd: u8,
    },
    /// Close a connection and send the reason.
    Close {
        conn: ConnId,
        bye: CloseReason,
    },
    /// The link to a peer is up. It replaces an earlier link to the same peer.
    Up {
        peer: NodeId,
        conn: ConnId,
        /// Which end dialled.
        dir: Direction,
        /// First measured round trip, microseconds; 0 if there is none.
        rtt_us: u32,
        addr: SocketAddr,
        card: Record,
    },
    Down {
        peer: NodeId,
        why: LinkDownReason,
    },
    /// A link that other nodes carry is up. It replaces an earlier carried link to the same peer.
    CarriedUp {
        peer: NodeId,
        conn: ConnId,
        /// Which end dialled.
        dir: Direction,
        card: Record,
    },
    /// The carried link to a peer is gone, and no direct one has replaced it.
    CarriedDown {
        peer: NodeId,
    },
    /// A relay did not connect this node with a peer.
    RelayFailed {
        peer: NodeId,
        /// The relay and its reason.
        why: String,
    },
    /// The owner of this node or of a peer has decided against a link between the two.
    LinkDenied {
        peer: NodeId,
        /// The decision.
        why: String,
    },
    /// Have a neighbor ask a node to dial us, because a service needs that node and dials to it fail.
    RequestDialBack(NodeId),
    /// Request the states and cards of these nodes from the graph. [`Event::Graph`] answers.
    RequestNodes(Vec<NodeId>),
    /// Announce that this node can be dialled at these addresses.
    Reachable(Vec<SocketAddr>),
    Tags(Text<1024>),
    /// Raise (true) or clear (false) the alarm about a second daemon with our key.
    Double(bool),
    /// Add this card to the graph. It came with a handshake or with the reason for closing a connection, not by gossip.
    Learned(Record),
    /// The address book has changed and must be saved.
    Remember {
        /// The change must survive a crash right after it: a pin, a ban or a new node.
        urgent: bool,
    },
    /// The answer to [`Command::Connect`].
    Connected {
        ticket: u64,
        /// The node that answered and its address, or the error.
        result: Result<(NodeId, SocketAddr), DialError>,
    },
    /// Resolve this name with its port. [`Event::LookedUp`] is the answer and may take long.
    LookUp {
        name: String,
    },
    Notice(String),
    /// The router may be asked to forward our port, because this node has or had a link with another machine, or had a
    /// forwarded port. The effect is repeated when such a link comes up after all links were lost: the router may have
    /// restarted.
    AskRouter,
}

/// The identity and addresses of this node, and the nodes to dial first. Fixed for one run.
#[derive(Clone, Debug)]
pub struct LocalNode {
    pub me: NodeId,
    /// Unix milliseconds at time 0.
    pub start_ms: u64,
    pub listen: SocketAddr,
    /// The addresses to announce. If empty, the node finds them out itself.
    pub advertise: Vec<SocketAddr>,
    /// Addresses to dial for as long as the node runs.
    pub seeds: Vec<SocketAddr>,
    /// Host names that lead to more addresses to dial, each with a port. There are no duplicates.
    pub names: Vec<String>,
}
